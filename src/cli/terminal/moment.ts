/** Parses points in time: `1h`, `yesterday 14:00`, `2026-03-01 09:30`, or a revision. Pure. */
import { usageError } from './errors.ts';

export type RequestedMoment = { atMs: number } | { revision: number };

const unitMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 7 * 86_400_000 };
const examples = '30m, 2d, "yesterday 14:00", "2026-03-01 09:30" or a revision such as 48213';

/** Times without a zone are local. Throws CliError 'Usage'. */
export function momentOf(text: string, nowMs: number): RequestedMoment {
  const words = text.trim().toLowerCase().replace(/ ago$/, '');
  if (/^(revision |r)?\d{1,15}$/.test(words)) return { revision: Number(words.replace(/^\D+/, '')) };
  const span = spanOf(words);
  const atMs = span === undefined ? (dayTimeOf(words, nowMs) ?? dateOf(text.trim())) : nowMs - span;
  if (Number.isNaN(atMs)) throw usageError(`invalid time ${JSON.stringify(text)}; use a value such as ${examples}`);
  if (atMs > nowMs) throw usageError(`${JSON.stringify(text)} is in the future`);
  return { atMs };
}

/** Parses a duration such as `1h30m` or `2 days` to milliseconds; undefined for other text. */
export function spanOf(words: string): number | undefined {
  const parts = [...words.matchAll(/(\d{1,6}) ?(s|m|h|d|w)(?:ec(?:ond)?s?|in(?:ute)?s?|ours?|ays?|eeks?)? ?/g)];
  if (parts.length === 0 || parts.map(([whole]) => whole).join('') !== words) return undefined;
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitMs[unit as keyof typeof unitMs], 0);
}

/** `yesterday`, `today 9:00`, or `14:00`, which means its most recent occurrence. */
function dayTimeOf(words: string, nowMs: number): number | undefined {
  const [, day, hour, minute, second] =
    /^(today|yesterday)?(?:(?:^| (?:at )?)(\d{1,2}):(\d{2})(?::(\d{2}))?)?$/.exec(words) ?? [];
  if (day === undefined && hour === undefined) return undefined;
  if (Number(hour ?? 0) > 23 || Number(minute ?? 0) > 59) return Number.NaN;
  const at = new Date(nowMs);
  if (day === 'yesterday') at.setDate(at.getDate() - 1);
  if (hour !== undefined || day === 'today') at.setHours(Number(hour ?? 0), Number(minute ?? 0), Number(second ?? 0), 0);
  if (day === undefined && at.getTime() > nowMs) at.setDate(at.getDate() - 1);
  return at.getTime();
}

/** A day or month alone means its start in local time, not UTC. */
function dateOf(text: string): number {
  const [, year, month, day = 1, rest] = /^(\d{4})-(\d{1,2})(?:-(\d{1,2}))?(.*)$/.exec(text) ?? [];
  const begin = new Date(Number(year), Number(month) - 1, Number(day));
  // Otherwise February 30 would be March 2.
  if (begin.getMonth() !== Number(month) - 1) return Number.NaN;
  return rest === '' ? begin.getTime() : Date.parse(text);
}

/** Reads a time for `--since` or a similar option. Throws CliError 'Usage'. */
export function sinceOf(text: string, nowMs: number, option = '--since'): number {
  const requested = momentOf(text, nowMs);
  if ('atMs' in requested) return requested.atMs;
  throw usageError(`${option} must be a time, not a revision`);
}

/** The moment as part of a query. */
export const queryOf = (requested: RequestedMoment): Record<string, string> =>
  'revision' in requested ? { revision: String(requested.revision) } : { at: String(requested.atMs) };
