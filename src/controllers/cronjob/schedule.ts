/** Computes when a CronJob is due. Pure except for the runtime's time zone data. */
import { Cron } from 'croner';
import { durationMs } from '../../machinery/duration.ts';

export interface Schedule {
  /** The next time after the given one; undefined when there is none. Wall time in milliseconds. */
  next: (afterMs: number) => number | undefined;
}

/**
 * The API has validated the text. Without a time zone the schedule is in UTC, so that a change of leaders does not change the times.
 * `sinceMs`: from when `@every` counts. Left out: from the time that `next` is given.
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
  // `*/1` leaves a day open as `*` does. Otherwise either field of days would be enough.
  const plain = text.replace(/(?<!\S)[*?]\/0*1(?!\S)/g, '*');
  // Kubernetes allows `5/15`: every 15th, starting at 5.
  const cron = new Cron(plain, {
    paused: true,
    // A zone's name takes twice as long.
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

/** Only the last one of more missed times runs, and the event TooManyMissedTimes says so. */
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
