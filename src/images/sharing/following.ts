/** Follows another node's download of a blob, for as long as that is no slower than the registry would be. */
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';

/** Continues the blob's file until it is complete and verified. It reports 0 bytes when it is ready for the first. */
export type Transfer = (signal: AbortSignal, onReceived: (bytes: number) => void) => Promise<void>;

export interface Following {
  fromNode: Transfer;
  fromRegistry: Transfer;
  missingBytes(): number;
  clock: Clock;
}

/** `failed`: the node has stopped, or is silent. `slow`: the registry is faster. */
export type Followed = { outcome: 'complete' | 'slow' } | { outcome: 'failed'; why: unknown };

/** The node's speed is measured over this time. */
const periodMs = 5_000;
/** The registry is tried only if the rest would take longer, which limits the bytes that two nodes download. */
const remainingMsMin = 20_000;
/** From the registry's first byte on. */
const trialMs = 1_500;
/** On a line that the nodes share, each transfer has about the same speed. */
const fasterFactor = 2;
/** The time between trials grows by this factor. */
const trialSpacing = 4;

export async function follow(following: Following, signal: AbortSignal): Promise<Followed> {
  const { fromNode, fromRegistry, missingBytes, clock } = following;
  for (let periodsMin = 1; ; periodsMin *= trialSpacing) {
    let periods = 0;
    const isDue = (rate: number) => rate === 0 || (++periods >= periodsMin && missingBytes() / rate > remainingMsMin);
    const node = await measure(fromNode, { periodMs, isDue }, clock, signal);
    if ('error' in node) return { outcome: 'failed', why: node.error };
    if (node.rate === undefined) return { outcome: 'complete' };
    if (node.rate === 0) return { outcome: 'failed', why: new Error(`no data received for ${periodMs} ms`) };

    // A registry that fails here is no reason to leave the node.
    const registry = await measure(fromRegistry, { periodMs: trialMs, isDue: () => true, latencyMs: periodMs }, clock, signal);
    if ('error' in registry) continue;
    if (registry.rate === undefined) return { outcome: 'complete' };
    if (registry.rate > fasterFactor * node.rate) return { outcome: 'slow' };
  }
}

interface Measuring {
  periodMs: number;
  /** Whether to stop after a period with these bytes per millisecond. */
  isDue(rate: number): boolean;
  /** The first period begins with the first byte, or after this time. */
  latencyMs?: number;
}

/** Runs the transfer until it ends or is due. The rate is that of the last period, and undefined if the blob is complete. */
async function measure(
  transfer: Transfer,
  { periodMs, isDue, latencyMs = 0 }: Measuring,
  clock: Clock,
  signal: AbortSignal,
): Promise<{ rate: number | undefined } | { error: unknown }> {
  const [stop, begun] = [new AbortController(), new AbortController()];
  const ready = Promise.withResolvers<void>();
  let receivedBytes = 0;
  let rate: number | undefined;

  const watch = async () => {
    await ready.promise;
    if (latencyMs > 0) await delayUnlessAborted(clock, latencyMs, AbortSignal.any([begun.signal, stop.signal]));
    while (!stop.signal.aborted) {
      const before = receivedBytes;
      await delayUnlessAborted(clock, periodMs, stop.signal);
      if (stop.signal.aborted || !isDue((receivedBytes - before) / periodMs)) continue;

      rate = (receivedBytes - before) / periodMs;
      stop.abort();
    }
  };
  const watching = watch();

  try {
    await transfer(AbortSignal.any([signal, stop.signal]), (bytes) => {
      ready.resolve();
      receivedBytes += bytes;
      if (bytes > 0) begun.abort();
    });
    return { rate: undefined };
  } catch (error) {
    signal.throwIfAborted();
    return rate === undefined ? { error } : { rate };
  } finally {
    stop.abort();
    ready.resolve();
    await watching;
  }
}
