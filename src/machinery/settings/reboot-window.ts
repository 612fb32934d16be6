/** The setting `reboots.window`, such as "Sat,Sun 03:00-05:00 Europe/Berlin". Pure. */

import { isTimeZone } from '../../lib/time/time-zone.ts';

const dayNames = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const time = /(?:[01]\d|2[0-3]):[0-5]\d/.source;
const form = new RegExp(`^([A-Za-z,]+) (${time})-(${time}) (\\S+)$`);

interface RebootWindow {
  /** Monday is 1. */
  days: number[];
  /** HH:MM. An end before the start is on the next day. */
  start: string;
  end: string;
  timeZone: string;
}

/** Undefined if the text is invalid. */
export function parseWindow(text: string): RebootWindow | undefined {
  const [, names, start, end, timeZone] = form.exec(text) ?? [];
  if (!names || !start || !end || !timeZone || start === end) return undefined;
  const days = names.split(',').map((name) => dayNames.indexOf(name) + 1);
  return days.includes(0) || !isTimeZone(timeZone) ? undefined : { days, start, end, timeZone };
}

/** The local date on which the window opened, if it is open. */
export function windowOpening(text: string | undefined, nowMs: number): string | undefined {
  const window = text === undefined ? undefined : parseWindow(text);
  if (!window) return undefined;

  const { days, start, end, timeZone } = window;
  const today = Temporal.Instant.fromEpochMilliseconds(Math.floor(nowMs)).toZonedDateTimeISO(timeZone).toPlainDate();
  const opening = [today, today.subtract({ days: 1 })].find((day) => {
    // A change of the clocks moves a start that it skips, and must not shorten the window to nothing.
    const startMs = day.toZonedDateTime({ timeZone, plainTime: start }).epochMilliseconds;
    const lengthMs = (msOfDay(end) - msOfDay(start) + dayMs) % dayMs;
    return days.includes(day.dayOfWeek) && nowMs >= startMs && nowMs < startMs + lengthMs;
  });
  return opening?.toString();
}

const dayMs = 24 * 3_600_000;
const msOfDay = (time: string) => Date.parse(`1970-01-01T${time}Z`);
