/** Computes when a CronJob is due. Pure except for the runtime's time zone data. */
import { Cron } from 'croner';
import { durationMs } from '../../machinery/duration.ts';

export interface Schedule {
  /** The next time after the given one; undefined when there is none. Wall time in milliseconds. */
  next: (afterMs: number) => number | undefined;
}

/**
 * The API has validated the text. The default zone is UTC, so that a leader change does not shift the times. `sinceMs` anchors
 * `@every`; it defaults to the time passed to `next`.
 */
export function parseSchedule(text: string, timeZone: string | undefined, sinceMs?: number): Schedule {
  if (text.startsWith('@every ')) {
    const intervalMs = Math.max(1_000, Math.floor(durationMs(text.slice('@every '.length)) / 1000) * 1000);
    return {
      next(afterMs) {
        const firstMs = Math.floor((sinceMs ?? afterMs) / 1000) * 1000;
        return firstMs + (Math.floor((afterMs - firstMs) / intervalMs) + 1) * intervalMs;
      },
    };
  }
  const named = text.startsWith('@');
  // `*/1` must leave a day field unrestricted, like `*`. Otherwise a match of either day field would suffice.
  const plain = text.replace(/(?<!\S)[*?]\/0*1(?!\S)/g, '*');
  // Kubernetes allows `5/15`: every 15th, starting at 5.
  const cron = new Cron(plain, {
    paused: true,
    // A named zone is twice as slow.
    ...(timeZone ? { timezone: timeZone } : { utcOffset: 0 }),
    sloppyRanges: true,
    ...(named ? {} : { mode: '5-part' }),
  });
  return { next: (afterMs) => cron.nextRun(new Date(afterMs))?.getTime() };
}

export interface Due {
  /** The latest time that was due. */
  atMs: number;
  /** The number of due times, counted up to `missedMax` + 1. */
  count: number;
}

/** Beyond this many missed times, only the last one runs and a TooManyMissedTimes event is recorded. */
export const missedMax = 100;

/** The times due after `sinceMs` until now; undefined when there are none. */
export function dueBetween({ next }: Schedule, sinceMs: number, nowMs: number): Due | undefined {
  let atMs: number | undefined;
  let count = 0;
  for (let run = next(sinceMs); run !== undefined && run <= nowMs; run = next(run)) {
    atMs = run;
    count += 1;
    if (count > missedMax) return { atMs: latest(next, run, nowMs), count };
  }
  return atMs === undefined ? undefined : { atMs, count };
}

/** Finds the last time between `from` and `to` by bisection. */
function latest(next: Schedule['next'], fromMs: number, toMs: number): number {
  let [low, high] = [fromMs, toMs];
  while (high - low > 1_000) {
    const middle = Math.floor((low + high) / 2);
    const run = next(middle);
    if (run !== undefined && run <= toMs) low = run;
    else high = middle;
  }
  return low;
}
