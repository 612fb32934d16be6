/** Observes a pod's failover to another node, and times each step from the failure. */
import { delay, systemClock } from '../../src/lib/time/clock.ts';
import type { Pod } from '../../src/machinery/kinds/types.ts';
import { persistentVolumeClaims, persistentVolumes, pods } from '../../src/machinery/resources/resources.ts';
import { type ReplicaRecord, replicaRecordOf } from '../../src/machinery/volumes/replica-record.ts';
import type { Lab } from './lab.ts';

const pollIntervalMs = 50;
const timeoutMs = 120_000;
const responseMs = 1_000;
const namespace = 'default';

export interface Failover {
  ms: number;
  /** The steps with their times, human-readable. */
  text: string;
}

/** A pod with a mirrored volume. Its replacement has the same labels, and perhaps another name. */
export interface LeavingPod {
  labelSelector: string;
  volume: string;
  /** The node that fails. */
  from: string;
}

export const volumeOf = (lab: Lab, claim: string): Promise<string> =>
  lab.request(async (client) => (await client.get(persistentVolumeClaims, claim, { namespace })).spec?.volumeName ?? '');

/** Resolves when the replacement pod is ready on another node. `peer`: the peer to query. */
export async function failover(lab: Lab, { labelSelector, volume, from }: LeavingPod, peer: number): Promise<Failover> {
  const sinceMs = performance.now();
  const steps = new Map<string, number>();
  const reached = (step: string, isReached: boolean) => {
    if (isReached && !steps.has(step)) steps.set(step, performance.now() - sinceMs);
  };
  const client = lab.client(peer);
  const list = async (signal?: AbortSignal): Promise<Pod[]> =>
    (await client.list(pods, { namespace, labelSelector, ...(signal && { signal }) })).items;
  const former = new Set((await list()).map(({ metadata }) => metadata.uid));
  const checkSteps = async () => {
    const signal = AbortSignal.timeout(responseMs);
    const [found, copies] = await Promise.all([
      list(signal),
      client.get(persistentVolumes, volume, { signal }).then((each) => replicaRecordOf(each) as ReplicaRecord),
    ]);
    const pod = found.find(({ metadata }) => !former.has(metadata.uid) && !metadata.deletionTimestamp);
    const to = pod?.spec?.nodeName;
    const isReady = pod?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
    reached('term over', copies.writer !== from);
    reached('new pod', pod !== undefined);
    reached('scheduled', to !== undefined);
    reached('term begun', to !== undefined && copies.writer === to);
    reached('started', pod?.status?.phase === 'Running');
    reached('ready', to !== from && isReady);
  };
  try {
    while (!steps.has('ready')) {
      // Requests may fail during a leader election.
      const failure = await checkSteps().catch((error: unknown) => error);
      if (performance.now() - sinceMs > timeoutMs)
        throw new Error(`${labelSelector} did not get away from ${from}: ${textOf(steps)}; last: ${failure}\n${lab.logs()}`);
      await delay(systemClock, pollIntervalMs);
    }
  } finally {
    client.close();
  }
  return { ms: steps.get('ready') as number, text: textOf(steps) };
}

const textOf = (steps: ReadonlyMap<string, number>) =>
  [...steps].map(([step, ms]) => `${step} ${(ms / 1_000).toFixed(2)}`).join(', ');
