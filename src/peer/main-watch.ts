/** The peer's watchdog over the main thread. If that hangs, it transfers leadership and ends the process. Containers keep running. */

import type { Logger } from '../lib/logging/logger.ts';
import type { ThreadStack } from '../lib/process/thread-stack.ts';
import { silenceMsMax, Watchdog, type WatchdogOptions } from '../lib/process/watchdog.ts';
import type { Clock } from '../lib/time/clock.ts';

export interface MainWatchOptions extends Pick<WatchdogOptions, 'activity'> {
  /** Resolves when the main thread has responded. */
  request: () => Promise<unknown>;
  /** Resolves when the I/O threads have responded. */
  pingThreadPool?: () => Promise<unknown>;
  /** The main thread hangs in its own code, and not on a disk. Called before the process ends. */
  onSpinning?: () => void;
  readStack: () => Promise<ThreadStack | undefined>;
  /** The kernel's view of the main thread, for when its stack cannot be read. */
  state: () => string;
  yieldLeadership: () => Promise<void>;
  endProcess: () => void;
  clock: Clock;
  logger: Logger;
}

export function watchMainThread({
  request,
  pingThreadPool,
  onSpinning,
  activity,
  readStack,
  state,
  yieldLeadership,
  endProcess,
  clock,
  logger,
}: MainWatchOptions): Watchdog {
  let hasResponded = false;
  const pingMain = async () => {
    hasResponded = false;
    await request();
    hasResponded = true;
  };
  const onSilent = async () => {
    // Reading the stack pauses the thread.
    const isRunnable = activity?.()?.isRunnable;
    const seen = await readStack();
    // The main thread may have responded meanwhile.
    if (seen?.debugged || watch.silentMs < silenceMsMax) return;
    const where = seen ? { stack: seen.stack } : { state: state() };
    logger.error(
      { code: 'MainThreadUnresponsive', ...where },
      `the main thread has been unresponsive for ${watch.silentMs / 1000} s: exiting; containers keep running`,
    );
    await yieldLeadership();
    // A spinning thread may just be waiting for its garbage collector. One that waits for a disk has no stack to read.
    if ((isRunnable || seen) && !hasResponded) onSpinning?.();
    endProcess();
  };
  const watch = new Watchdog({ clock, request: () => Promise.all([pingMain(), pingThreadPool?.()]), activity, onSilent });
  watch.start();
  return watch;
}
