/** Reconnects watches and other streaming responses. */
import { Backoff } from '../../lib/time/backoff.ts';
import { ServerFailure } from './call.ts';
import { interruptions } from './connection.ts';

/** A stream that lasted this long is restarted without delay. */
const lastedMs = 5_000;

/**
 * Reruns `round` whenever it ends, until the signal aborts. The stream counts as interrupted until the next round calls `resumed`.
 * Rejects when the server denies it.
 */
export async function keepReconnecting(signal: AbortSignal, round: (resumed: () => void) => Promise<void>): Promise<void> {
  const backoff = new Backoff(250, 5_000);
  const resumed = () => endInterruption(signal);
  signal.addEventListener('abort', resumed);

  while (!signal.aborted) {
    const startedMs = performance.now();
    let reason = 'the node has ended the response';
    try {
      await round(resumed);
    } catch (error) {
      if (!signal.aborted && error instanceof ServerFailure && isRefusal(error)) {
        resumed();
        throw error;
      }
      reason = (error as Error).message;
    }
    if (signal.aborted) return;

    interrupt(signal, reason);
    if (performance.now() - startedMs >= lastedMs) backoff.reset();
    else await new Promise((resolve) => setTimeout(resolve, backoff.nextMs()));
  }
}

function interrupt(stream: object, reason: string): void {
  const sinceMs = interruptions.value.get(stream)?.sinceMs ?? Date.now();
  interruptions.value = new Map(interruptions.value).set(stream, { sinceMs, reason });
}

function endInterruption(stream: object): void {
  const others = new Map(interruptions.value);
  if (others.delete(stream)) interruptions.value = others;
}

/** Other failures are transient: the server is busy, has just started, or requires a relist. */
const isRefusal = ({ code }: ServerFailure) => code < 500 && code !== 410 && code !== 429;
