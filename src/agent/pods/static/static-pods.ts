/**
 * Static pods, which run without the API but have a mirror pod there. Level-triggered: after every change the directory, the
 * workers and the mirror pods are reconciled. A mirror pod reflects its static pod, never the reverse. A changed manifest is a
 * new pod, which starts when the old one has terminated.
 */

import { abortable } from '../../../lib/async/deferred.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { succeeds } from '../../../lib/async/promises.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { Backoff } from '../../../lib/time/backoff.ts';
import type { Timer } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { keyOf } from '../../../machinery/client/informer-cache.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import { configHashAnnotation, isMirrorPod, mirrorAnnotation } from '../../../machinery/pods/mirror-pods.ts';
import { pods } from '../../../machinery/resources/resources.ts';
import { isReason, StatusError, unless } from '../../../machinery/values/status.ts';
import type { AgentOptions } from '../../agent-options.ts';
import { NodeProblemReporter, type ProblemParts } from '../node-problem-reporter.ts';
import type { PodWorker } from '../worker.ts';

export interface StaticPodSource {
  read(): Promise<Pod[]>;
  readonly problems: readonly string[];
}

export interface StaticPodParts extends ProblemParts {
  client: Client;
  staticDir(path: string): StaticPodSource;
  options: Pick<AgentOptions, 'nodeName' | 'staticPodPath'>;
  /** Resolves when this node's Node was seen in the API. */
  nodeKnown(signal: AbortSignal): Promise<void>;
}

/** The owner of the workers. */
export interface StaticPodsHost {
  workers(): PodWorker[];
  add(pod: Pod): void;
  /** This node's pods in the API; undefined before the first list. */
  seen(): Pod[] | undefined;
}

const dirMs = 1_000;
/** The delay before a mirror pod is written again, doubled after each failure. */
const retryMsMin = 1_000;
const retryMsMax = 30_000;

export class StaticPods {
  readonly #parts: StaticPodParts;
  readonly #host: StaticPodsHost;
  readonly #stop = new AbortController();
  readonly #reading: RepeatingTask | undefined;
  readonly #refusedMirrors: NodeProblemReporter;
  /** Keyed by namespace and name; undefined before the directory was read. */
  #wanted: Map<string, Pod> | undefined;
  #working: Promise<void> | undefined;
  #again = false;
  #retry: Timer | undefined;
  readonly #backoff = new Backoff(retryMsMin, retryMsMax);
  readonly #health: LoopHealth;
  readonly #started = Promise.withResolvers<void>();
  /** Resolves when the directory was read, and its pods have workers. */
  readonly started = this.#started.promise;

  constructor(parts: StaticPodParts, host: StaticPodsHost) {
    this.#parts = parts;
    this.#host = host;
    this.#health = new LoopHealth('mirror pods', parts.logger);
    this.#refusedMirrors = new NodeProblemReporter(parts, 'FailedMirrorPod');
    const { options, clock } = parts;
    const { staticPodPath: path } = options;
    if (!path) {
      this.#wanted = new Map();
      return;
    }
    const dir = parts.staticDir(path);
    const problems = new NodeProblemReporter(parts, 'InvalidStaticPod');
    this.#reading = new RepeatingTask({
      health: new LoopHealth('static pods', parts.logger),
      clock,
      intervalMs: dirMs,
      run: async (signal) => {
        this.#want(await abortable(dir.read(), signal));
        problems.report(dir.problems);
      },
      onError: (error) => problems.report([`failed to read ${path}: ${errorMessage(error)}`]),
    });
  }

  start(): void {
    this.#reading?.start();
    // The Node owns the mirror pods. Only agent shutdown cancels the wait.
    void succeeds(this.#parts.nodeKnown(this.#stop.signal)).then((isKnown) => isKnown && this.kick());
    this.kick();
  }

  async stop(): Promise<void> {
    this.#stop.abort(new Error('the agent is stopping'));
    this.#retry?.cancel();
    await this.#reading?.stop();
    await this.#working;
  }

  /** Reconciles again after the current operation. */
  kick(): void {
    this.#again = true;
    this.#working ??= this.#work().finally(() => {
      this.#working = undefined;
      if (this.#again) this.kick();
    });
  }

  #want(list: Pod[]): void {
    const wanted = new Map(list.map((pod) => [keyOf(pod), pod]));
    const same = wanted.size === this.#wanted?.size && [...wanted].every(([key, pod]) => this.#wanted!.get(key) === pod);
    this.#wanted = wanted;
    if (!same) this.kick();
  }

  async #work(): Promise<void> {
    const { clock, logger } = this.#parts;
    this.#again = false;
    this.#retry?.cancel();
    if (this.#stop.signal.aborted) return;
    try {
      this.#syncWorkers();
      await this.#mirror();
      this.#backoff.reset();
      this.#health.succeeded();
    } catch (error) {
      if (this.#stop.signal.aborted) return;
      this.#health.failed(error);
      logger.warn({ error }, 'failed to update mirror pods; retrying');
      this.#retry = clock.setTimer(this.#backoff.nextMs(), () => this.kick());
    }
  }

  /** Stops and starts pods. */
  #syncWorkers(): void {
    if (!this.#wanted) return;
    const workers = this.#workers();
    for (const [key, worker] of workers) if (this.#wanted.get(key)?.metadata.uid !== worker.uid) worker.manifestDeleted();
    for (const [key, pod] of this.#wanted) if (!workers.has(key)) this.#host.add(pod);
    this.#started.resolve();
  }

  #workers(): Map<string, PodWorker> {
    return new Map(this.#host.workers().map((worker) => [keyOf(worker.pod()), worker]));
  }

  /** Creates and deletes mirror pods, and points the workers' status at them. */
  async #mirror(): Promise<void> {
    const seen = this.#host.seen();
    if (!seen || !this.#wanted) return;
    const workers = this.#workers();
    const taken = new Map(seen.map((pod) => [keyOf(pod), pod]));
    const removals: Promise<void>[] = [];
    for (const mirror of seen.filter(isMirrorPod)) {
      const worker = workers.get(keyOf(mirror));
      const good = !mirror.metadata.deletionTimestamp && mirror.metadata.annotations![mirrorAnnotation] === worker?.uid;
      worker?.showOn(good ? mirror : undefined);
      if (!good) removals.push(this.#remove(mirror));
    }
    // A mirror pod that cannot be deleted must not block others.
    const removed = Promise.allSettled(removals);
    const refusals: StatusError[] = [];
    for (const [key, worker] of workers) {
      if (taken.has(key)) continue;
      worker.showOn(undefined);
      const refusal = worker.terminating ? undefined : await this.#create(worker.pod());
      if (refusal) refusals.push(refusal);
    }
    const problem = 'a static pod is running, but its mirror pod was rejected, so kubectl does not show it';
    this.#refusedMirrors.report(refusals.map(({ message }) => `${problem}: ${message}`));
    const kept = (await removed).find((result) => result.status === 'rejected');
    if (refusals[0] || kept) throw refusals[0] ?? kept?.reason;
  }

  /** Returns the API's error, if any. */
  async #create(pod: Pod): Promise<StatusError | undefined> {
    const { client, node } = this.#parts;
    const { name, uid } = node().metadata;
    if (!uid) return undefined;
    const { metadata, spec } = pod;
    const hash = metadata.annotations![configHashAnnotation]!;
    const mirror: Pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        name: metadata.name,
        namespace: metadata.namespace,
        ...(metadata.labels ? { labels: metadata.labels } : {}),
        annotations: { ...metadata.annotations, [mirrorAnnotation]: hash },
        ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name, uid, controller: true }],
      },
      spec: structuredClone(spec!),
    };
    try {
      await client.create(pods, mirror, { namespace: metadata.namespace, signal: this.#stop.signal });
      return undefined;
    } catch (error) {
      // Either the watch has not delivered it yet, or another pod has the name; then this one runs without a mirror.
      if (isReason(error, 'AlreadyExists')) return undefined;
      if (error instanceof StatusError && error.code < 500) return error;
      throw error;
    }
  }

  async #remove({ metadata: { name, namespace, uid } }: Pod): Promise<void> {
    const { client } = this.#parts;
    const options = { namespace, gracePeriodSeconds: 0, preconditions: { uid: uid! }, signal: this.#stop.signal };
    await unless(['NotFound', 'Conflict'], client.delete(pods, name, options));
  }
}
