import { LoopHealth } from '../../lib/async/loop-health.ts';
import { retryUntilAborted } from '../../lib/async/retry.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';

const retryMs = 500;
/** Some tasks run for a whole term. One that has not failed for this long works. */
const workingMs = 60_000;

export interface Repeated {
  run(): Promise<void>;
  signal: AbortSignal;
  clock: Clock;
  logger: Logger;
}

/** Logs a failure and retries, until `run` succeeds or the signal aborts. Never rejects. */
export async function repeatUntilDone(what: string, { run, signal, clock, logger }: Repeated): Promise<void> {
  const health = new LoopHealth(`leader task ${what}`, logger);
  let working: Timer | undefined;
  const onRetry = (error: unknown) => {
    health.failed(error);
    working?.cancel();
    working = clock.setTimer(workingMs, () => health.succeeded());
    logger.warn({ error, what }, 'leader task failed; retrying');
  };

  await retryUntilAborted({ clock, delayMs: retryMs, onRetry, signal }, run);
  working?.cancel();
  health.stopped();
}
