/**
 * Drains a pod's Service traffic before its stop signal. A signalled process closes its connections at once, while a proxy may be
 * sending it a request that is not safe to retry.
 */

import { poll } from '../../lib/async/poll.ts';
import { type Clock, delay, timeoutSignal } from '../../lib/time/clock.ts';
import type { EndpointSlice, Pod } from '../../machinery/kinds/types.ts';

/**
 * The overall limit. Three nodes took 0.5 s, and up to 1.1 s with their CPUs overloaded twelvefold. A failed node counts as dead
 * after 2.5 s.
 */
export const timeoutMs = 3_000;
/** The limit for a pod that has stopped, whose replacement may be waiting. */
export const withdrawalMs = 1_000;
/** Time for connections that are not accepted yet, and for requests in flight. */
const settleMs = 200;
const pollIntervalMs = 20;

export interface EndpointDrainParts {
  /** The EndpointSlices of the pod's namespace, from the informer cache. */
  slices: () => readonly EndpointSlice[];
  /** Resolves when every live node has programmed its Service rules up to this revision. */
  awaitEndpointSync: (revision: number, signal: AbortSignal) => Promise<void>;
  clock: Clock;
}

/** Resolves when Services have stopped routing new connections to the pod; at once if none has it. */
export async function drainEndpoints(pod: Pod, parts: EndpointDrainParts, signal: AbortSignal): Promise<void> {
  // Its conditions do not count: a node that returns learns at once that the pod is deleted and has long been unready, while its
  // proxies still route to it.
  if (!parts.slices().some((slice) => routesTo(pod, slice))) return;
  // Leave half of a short grace period to the application.
  const graceMs = Number(pod.metadata.deletionGracePeriodSeconds ?? 30) * 1_000;
  await awaitNoSlice(parts, (slice) => routesTo(pod, slice, isOffered), Math.min(timeoutMs, graceMs / 2), signal);
  await delay(parts.clock, Math.min(settleMs, graceMs / 2), signal);
}

/**
 * Call this between the end of a pod's containers and that of its network. A Service without ready pods uses terminating ones until
 * they `report` their end. The pod's network refuses connections at once; without it, they would hang for seconds.
 */
export async function withdrawEndpoints(
  pod: Pod,
  report: () => void,
  parts: EndpointDrainParts,
  signal: AbortSignal,
): Promise<void> {
  const isLastResort = (slice: EndpointSlice) => routesTo(pod, slice, isServing) && !slice.endpoints?.some(isReady);
  if (!parts.slices().some(isLastResort)) return;
  report();
  await awaitNoSlice(parts, isLastResort, withdrawalMs, signal);
}

/** Resolves when no node routes by a slice that `matches`, or after `ms`. */
async function awaitNoSlice(
  { slices, awaitEndpointSync, clock }: EndpointDrainParts,
  matches: (slice: EndpointSlice) => boolean,
  ms: number,
  signal: AbortSignal,
): Promise<void> {
  const inTime = timeoutSignal(clock, ms, signal);
  try {
    await poll({ clock, intervalMs: pollIntervalMs, signal: inTime }, () => !slices().some(matches));
    const revision = Math.max(0, ...slices().map(({ metadata }) => Number(metadata.resourceVersion ?? 0)));
    await awaitEndpointSync(revision, inTime);
  } catch {
    // Timed out, or the daemon that tracks the other nodes has just exited. The pod terminates anyway.
    signal.throwIfAborted();
  }
}

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];

const routesTo = ({ metadata: { uid } }: Pod, { endpoints }: EndpointSlice, test = (_: Endpoint) => true) =>
  endpoints?.some((endpoint) => endpoint.targetRef?.uid === uid && test(endpoint)) ?? false;

const isReady = ({ conditions }: Endpoint) => conditions?.ready !== false;
const isOffered = (endpoint: Endpoint) => isReady(endpoint) && endpoint.conditions?.terminating !== true;
const isServing = ({ conditions }: Endpoint) => (conditions?.serving ?? conditions?.ready) !== false;
