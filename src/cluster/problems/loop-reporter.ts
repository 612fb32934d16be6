/** Tells the cluster which loops of this node keep failing. It sends nothing while that does not change. */
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import { failingMs, type LoopFailure, type RecentFailure, withinLimit } from '../../machinery/diagnosis/failing-loops.ts';

export interface LoopReporterOptions {
  /** Those of all the node's processes and threads. */
  failures: () => readonly RecentFailure[];
  hasQuorum: () => boolean;
  send: (failures: LoopFailure[], signal: AbortSignal) => Promise<unknown>;
  clock: Clock;
  logger: Logger;
}

const intervalMs = 6_000;
/** Errors often contain generated names. A change of only the texts or counts is sent this rarely. */
const refreshMs = 60_000;
const sendTimeoutMs = 10_000;

export function loopReporter({ failures, hasQuorum, send, clock, logger }: LoopReporterOptions): RepeatingTask {
  let quorumSinceMs = clock.monotonicMs();
  /** Undefined at first: an earlier node of this name may have left a record. */
  let sent: { loops: string; whole: string; atMs: number } | undefined;

  async function report(signal: AbortSignal): Promise<void> {
    const nowMs = clock.monotonicMs();
    if (!hasQuorum()) {
      quorumSinceMs = nowMs;
      return;
    }

    // A lost quorum makes many loops fail, and is a problem of its own.
    const lasting = failures().filter(({ agoMs }) => nowMs - agoMs - quorumSinceMs >= failingMs);
    const current = withinLimit(lasting).map(({ agoMs: _, ...failure }) => failure);
    const loops = JSON.stringify(current.map(({ loop, object }) => [loop, object?.namespace]).sort());
    const whole = JSON.stringify(current);
    if (sent?.loops === loops && (sent.whole === whole || nowMs - sent.atMs < refreshMs)) return;

    // A call that fails may still take effect.
    sent = undefined;
    await send(current, timeoutSignal(clock, sendTimeoutMs, signal));
    sent = { loops, whole, atMs: nowMs };
  }

  // Control-plane nodes of 1.1 refuse the call. Each loop logs its own failures.
  const onError = (error: unknown) => logger.debug({ error }, 'failed to report the failing loops; retrying');
  return new RepeatingTask({ health: undefined, clock, intervalMs, run: report, onError });
}
