/** A terminal progress line for commands that take more than a second. */

import { printableLine } from '../../lib/text/printable.ts';
import { type Clock, systemClock, type Timer } from '../../lib/time/clock.ts';

const tickMs = 1_000;
const clearLine = '\r\u001b[K';

/** Replaces the progress line, if standard error is a terminal. */
export function showProgress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(clearLine + printableLine(line));
}

/** Returns the result of `work`, showing the activity and elapsed time on standard error meanwhile. `work` must not print anything. */
export async function withProgress<T>(
  what: string | (() => string),
  work: Promise<T>,
  to: Pick<NodeJS.WriteStream, 'isTTY' | 'write'> = process.stderr,
  clock: Clock = systemClock,
): Promise<T> {
  if (!to.isTTY) return work;
  let timer: Timer | undefined;
  let seconds = 0;
  const wait = () => {
    timer = clock.setTimer(tickMs, () => {
      to.write(`\r${printableLine(typeof what === 'string' ? what : what())} … ${++seconds} s`);
      wait();
    });
  };
  wait();
  try {
    return await work;
  } finally {
    timer?.cancel();
    if (seconds > 0) to.write(clearLine);
  }
}
