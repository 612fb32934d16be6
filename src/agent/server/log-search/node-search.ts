/** `POST /log-search`: searches the logs of this node's running and deleted pods, in a thread. */
import { once } from 'node:events';
import { abortable } from '../../../lib/async/deferred.ts';
import { Semaphore } from '../../../lib/async/semaphore.ts';
import { endThread, startThread } from '../../../lib/process/entry-points.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import { type Findings, type NodeSearch, noFindings, searchLimits } from '../../../machinery/pods/log-search.ts';
import { isInScope, isSelected, ownersOf } from '../../../machinery/pods/retained-logs.ts';
import type { NamespaceUids } from '../../layout/namespace-uids.ts';
import { type RetainedLogs, runsOf } from '../../layout/retained-logs.ts';
import { type PodRecord, podPaths } from '../../pod-facts/record.ts';
import type { FileFindings, SearchedRun, SearchJob } from './search.ts';

/** Further searches wait, within their time limit. */
export const searchesMax = 2;
/** A thread that is this late is ended, as when a read hangs. */
const graceMs = 3_000;
const heapMbMax = 256;

export interface NodeLogSearchOptions {
  nodeName: string;
  dataDir: string;
  pods(): PodRecord[];
  namespaceUids: Pick<NamespaceUids, 'of'>;
  retainedLogs: RetainedLogs;
  clock: Clock;
}

interface PodLogs {
  namespace: string;
  name: string;
  runs: { container: string; attempt: number; logs: string[] }[];
}

export class NodeLogSearch {
  readonly #options: NodeLogSearchOptions;
  readonly #threads = new Semaphore(searchesMax);

  constructor(options: NodeLogSearchOptions) {
    this.#options = options;
  }

  async search(request: NodeSearch, signal: AbortSignal): Promise<Findings> {
    const { nodeName: node, clock } = this.#options;
    const { filter, size } = request;
    const deadlineMs = clock.monotonicMs() + searchLimits.ms;

    const all = (await this.#podsOf(request)).flatMap((pod) => searchedRuns(pod, request));
    const containers = [...new Set(all.map(({ container }) => container))];
    const runs = all.filter(({ container }) => !request.container || container === request.container);
    if (runs.length === 0) return { ...noFindings, containers };

    const overdue = timeoutSignal(clock, deadlineMs + graceMs - clock.monotonicMs(), signal);
    const start = () => {
      const ms = deadlineMs - clock.monotonicMs();
      return this.#inThread({ node, runs, filter, size, ms, readBytes: searchLimits.readBytes }, overdue);
    };
    try {
      return { ...(await abortable(this.#threads.run(overdue, start), overdue)), containers };
    } catch (error) {
      if (signal.aborted || !overdue.aborted) throw error;
      return { ...noFindings, containers, incomplete: [{ node, reason: 'TimeLimit' }] };
    }
  }

  /** A pod may be deleted at any step. So the running ones are listed first, each also with the names that its files then get. */
  async #podsOf({ scope, of }: NodeSearch): Promise<PodLogs[]> {
    const { dataDir, pods, namespaceUids, retainedLogs } = this.#options;
    const found = new Map<string, PodLogs>();
    // The permission for one pod does not cover the pods that it owns.
    const isWanted = (name: string, owners: string[]) =>
      isSelected({ name, owners: owners.filter((owner) => !owner.startsWith('pod/')) }, of);

    const addRunning = async (record: PodRecord) => {
      const { uid = '', name, namespace = '' } = record.pod.metadata;
      if (namespace !== (scope.name ?? namespace) || !isWanted(name, ownersOf(record.pod))) return;
      const namespaceUid = await namespaceUids.of(record);
      if (!namespaceUid || !isInScope(scope, namespace, namespaceUid)) return;

      const runs = runsOf(record).map((run) => {
        // What is retained under a static pod's UID is from an earlier life.
        const retained = record.static ? [] : [retainedLogs.logOf(uid, run)];
        return { ...run, logs: [...retained, podPaths(dataDir, uid).log(run.container, run.attempt)] };
      });
      found.set(record.static ? `static/${uid}` : uid, { namespace, name, runs });
    };
    await Promise.all(pods().map(addRunning));

    for (const pod of await retainedLogs.list(scope)) {
      if (found.has(pod.uid) || !isWanted(pod.name, pod.owners)) continue;
      found.set(pod.uid, { ...pod, runs: pod.runs.map((run) => ({ ...run, logs: [retainedLogs.logOf(pod.uid, run)] })) });
    }
    return [...found.values()];
  }

  async #inThread(job: SearchJob, signal: AbortSignal): Promise<FileFindings> {
    const resourceLimits = { maxOldGenerationSizeMb: heapMbMax };
    const thread = startThread('log-search', { workerData: job, youngSpaceMb: 4, resourceLimits });
    try {
      const [findings] = await once(thread, 'message', { signal });
      return findings as FileFindings;
    } finally {
      // Nobody waits for the result any more, and an error without a listener would end the agent.
      thread.on('error', () => undefined);
      await endThread(thread, this.#options.clock);
    }
  }
}

const searchedRuns = ({ namespace, name: pod, runs }: PodLogs, { scope }: NodeSearch): SearchedRun[] =>
  runs.map(({ container, attempt, logs }) => {
    const hasEarlier = runs.some((other) => other.container === container && other.attempt < attempt);
    return { ...(scope.name === undefined && { namespace }), pod, container, logs, followsLostRun: attempt > 0 && !hasEarlier };
  });
