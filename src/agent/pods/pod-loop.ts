/** Runs a pod's steps in sequence, sleeping between them until a deadline or an event. */

import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { Backoff } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ObjectLocator } from '../../machinery/client/loop-progress.ts';
import { observeDuration } from '../../machinery/metrics/agent-metrics.ts';
import { pods } from '../../machinery/resources/resources.ts';
import type { Waker } from '../pod-facts/waker.ts';

const errorRetryMsMin = 250;
const errorRetryMsMax = 10_000;

export interface PodLoopOptions {
  /** Does what is possible now. Returns when to check again (wall time), or 'gone' when nothing is left to do. */
  step: () => Promise<number | 'gone'>;
  terminating: () => boolean;
  /** The step was cancelled, and the next one starts from the new state at once. */
  isCancelled: (error: unknown) => boolean;
  pod: Pick<ObjectLocator, 'namespace' | 'name'>;
  waker: Waker;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

export async function repeatSteps(options: PodLoopOptions): Promise<void> {
  const { step, terminating, isCancelled, pod, waker, clock, logger, signal } = options;
  const backoff = new Backoff(errorRetryMsMin, errorRetryMsMax);
  const health = new LoopHealth('pods', logger);
  while (!signal.aborted) {
    const seen = waker.count;
    try {
      const beganMs = clock.monotonicMs();
      const operation_type = terminating() ? 'terminate' : 'sync';
      const next = await step();
      observeDuration('podWorker', { operation_type }, (clock.monotonicMs() - beganMs) / 1_000);
      if (next === 'gone') break;
      backoff.reset();
      health.succeeded();
      await waker.sleep(seen, next, signal);
    } catch (error) {
      if (signal.aborted) break;
      if (isCancelled(error)) continue;
      health.failed(error, { subject: { resource: pods, ...pod } });
      logger.warn({ error }, 'failed to sync pod; retrying');
      await waker.sleep(waker.count, clock.wallMs() + backoff.nextMs(), signal);
    }
  }
  health.stopped();
}
