/**
 * Lets clients go elsewhere before a pod is told to end. A program that is told closes its connections at once, while proxies may just be
 * sending a request to it, which they must not send twice if it changes something.
 */
import { type Clock, delay } from '../../lib/clock.ts';
import type { EndpointSlice, Pod } from '../../machinery/types.ts';

/**
 * The limit for all of it. Three machines took 0.5 s, and up to 1.1 s, with a dozen times as much work as their processors could do. One that has failed
 * counts as dead after 2.5 s.
 */
export const patienceMs = 3_000;
/** Time for what clients have begun: a connection that the program has not accepted yet, or a request on its way. */
const settleMs = 200;
const lookMs = 20;

export interface DepartureParts {
  /** The EndpointSlices of the pod's namespace, as far as this machine knows. */
  slices: () => readonly EndpointSlice[];
  /** Resolves when every living machine leads new connections by what slices said at this revision. */
  ledEverywhere: (revision: number, signal: AbortSignal) => Promise<void>;
  clock: Clock;
}

/** Resolves when services have stopped leading new connections to the pod, at once if none has. */
export async function departed(pod: Pod, { slices, ledEverywhere, clock }: DepartureParts, signal: AbortSignal): Promise<void> {
  if (!slices().some((slice) => leadsTo(pod, slice, isServing))) return;
  // Half of a short grace period is the program's own.
  const graceMs = Number(pod.metadata.deletionGracePeriodSeconds ?? 30) * 1_000;
  const over = new AbortController();
  const timer = clock.setTimer(Math.min(patienceMs, graceMs / 2), () =>
    over.abort(new Error('timed out waiting for endpoint removal')),
  );
  const inTime = AbortSignal.any([signal, over.signal]);
  try {
    while (slices().some((slice) => leadsTo(pod, slice, isOffered))) await delay(clock, lookMs, inTime);
    const revision = Math.max(0, ...slices().map(({ metadata }) => Number(metadata.resourceVersion ?? 0)));
    await ledEverywhere(revision, inTime);
  } catch {
    // The time is over, or the daemon that knows the others has just ended. The pod ends all the same.
    signal.throwIfAborted();
  } finally {
    timer.cancel();
  }
  await delay(clock, Math.min(settleMs, graceMs / 2), signal);
}

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];

const leadsTo = ({ metadata: { uid } }: Pod, { endpoints }: EndpointSlice, test: (endpoint: Endpoint) => boolean) =>
  endpoints?.some((endpoint) => endpoint.targetRef?.uid === uid && test(endpoint)) ?? false;

const isOffered = ({ conditions }: Endpoint) => conditions?.ready !== false && conditions?.terminating !== true;
/** An endpoint that is leaving counts, too: this machine may hear of that before it hears that the pod is deleted, and before others do. */
const isServing = ({ conditions }: Endpoint) => (conditions?.serving ?? conditions?.ready) !== false;
