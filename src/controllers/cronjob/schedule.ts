/** Computes when a CronJob is due. Pure except for the runtime's time zone data. */
import { Cron } from 'croner';
import { isTimeZone } from '../../lib/time/time-zone.ts';
import { parseCron } from '../../machinery/workloads/cron-schedule.ts';

export interface Schedule {
  /** The next time after the given one; undefined when there is none. Wall time in milliseconds. */
  next: (afterMs: number) => number | undefined;
  /** Set if a stored schedule cannot be used, as after a change of the time zone data. */
  problem?: { reason: string; message: string };
}

const never = () => undefined;

/**
 * The default zone is UTC, so that a leader change does not shift the times. `sinceMs` anchors
 * `@every`; it defaults to the time passed to `next`.
 */
export function parseSchedule(text: string, timeZone: string | undefined, sinceMs?: number): Schedule {
  const parsed = parseCron(text);
  if (typeof parsed === 'string') {
    return { next: never, problem: { reason: 'UnparseableSchedule', message: `unparseable schedule "${text}": ${parsed}` } };
  }
  if (timeZone && !isTimeZone(timeZone)) {
    return { next: never, problem: { reason: 'UnknownTimeZone', message: `unknown time zone ${timeZone}` } };
  }
  if ('everyMs' in parsed) return interval(parsed.everyMs, sinceMs);
  if (parsed.fields.some((field) => field.length === 0)) return { next: never };

  // The library has another dialect, so it gets only lists of numbers.
  const cron = new Cron(parsed.fields.join(' '), {
    paused: true,
    // A named zone is twice as slow.
    ...(timeZone ? { timezone: timeZone } : { utcOffset: 0 }),
  });
  return { next: (afterMs) => cron.nextRun(new Date(afterMs))?.getTime() };
}

function interval(everyMs: number, sinceMs: number | undefined): Schedule {
  return {
    next(afterMs) {
      const firstMs = Math.floor((sinceMs ?? afterMs) / 1000) * 1000;
      return firstMs + (Math.floor((afterMs - firstMs) / everyMs) + 1) * everyMs;
    },
  };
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
