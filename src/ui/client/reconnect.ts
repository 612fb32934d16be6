/** Reconnects watches and other streaming responses. */
import { Backoff } from '../../lib/time/backoff.ts';
import { ServerFailure } from './call.ts';

/** A stream that lasted this long is restarted without delay. */
const lastedMs = 5_000;

/** Reruns `round` whenever it ends, until the signal aborts. Rejects when the server denies it. */
export async function keepReconnecting(signal: AbortSignal, round: () => Promise<void>): Promise<void> {
  const backoff = new Backoff(250, 5_000);
  while (!signal.aborted) {
    const startedMs = performance.now();
    try {
      await round();
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof ServerFailure && isRefusal(error)) throw error;
    }
    if (performance.now() - startedMs >= lastedMs) backoff.reset();
    else await new Promise((resolve) => setTimeout(resolve, backoff.nextMs()));
  }
}

/** Other failures are transient: the server is busy, has just started, or requires a relist. */
const isRefusal = ({ code }: ServerFailure) => code < 500 && code !== 410 && code !== 429;
