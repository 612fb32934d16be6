/** The syntax of a CronJob's schedule: five fields, or a name such as `@daily`. Validation and the controller both use it. */
import { durationMs } from '../values/duration.ts';

/** `*` differs from a list of all values: if both day fields are lists, a match of either suffices. */
export type CronField = '*' | number[];
export type CronSchedule = { fields: CronField[] } | { everyMs: number };

interface FieldRange {
  min: number;
  max: number;
  names?: string[];
}

const months = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const days = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];
const fields: FieldRange[] = [
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: months },
  { min: 0, max: 6, names: days },
];
const named = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
]);
const every = /^@every (\d+(\.\d+)?(ns|us|\u00b5s|ms|s|m|h))+$/;

/** The schedule, or why it is invalid. */
export function parseCron(text: string): CronSchedule | string {
  const schedule = named.get(text) ?? text;
  if (every.test(schedule)) return { everyMs: Math.max(1, Math.floor(durationMs(schedule) / 1000)) * 1000 };
  if (schedule.startsWith('@')) {
    return schedule.startsWith('@every ')
      ? `failed to parse duration ${schedule}: time: invalid duration ${JSON.stringify(schedule.slice(7))}`
      : `unrecognized descriptor: ${schedule}`;
  }

  const parts = schedule.split(/\s+/).filter((part) => part !== '');
  if (parts.length === 0) return 'empty spec string';
  if (parts.length !== fields.length) {
    return `expected exactly ${fields.length} fields, found ${parts.length}: [${parts.join(' ')}]`;
  }

  const parsed: CronField[] = [];
  for (const [index, range] of fields.entries()) {
    const terms = [...new Set((parts[index] as string).split(','))].filter((term) => term !== '');
    const values = new Set<number>();
    for (const term of terms) {
      const found = parseTerm(term, range);
      if (typeof found === 'string') return found;
      for (const value of found) values.add(value);
    }
    parsed.push(terms.some(isWildcard) ? '*' : [...values]);
  }
  return { fields: parsed };
}

const isWildcard = (term: string) => /^[*?](\/0*1)?$/.test(term);

/** A term is `*`, `5` or `1-5`, each with an optional `/step`. */
function parseTerm(term: string, range: FieldRange): number[] | string {
  const [span = '', step, ...more] = term.split('/');
  if (more.length > 0) return `too many slashes: ${term}`;
  if (step !== undefined && !/^\d+$/.test(step)) return notNumber(step);
  if (step !== undefined && Number(step) === 0) return `step of range should be a positive number: ${term}`;
  if (span === '*' || span === '?') return valuesBetween(range.min, range.max, step);

  const [from = '', to, ...rest] = span.split('-');
  if (rest.length > 0) return `too many hyphens: ${term}`;
  const low = numberOf(from, range);
  if (low === undefined) return notNumber(from);
  const high = to === undefined ? (step === undefined ? low : range.max) : numberOf(to, range);
  if (high === undefined) return notNumber(to ?? '');
  if (low < range.min) return `beginning of range (${low}) below minimum (${range.min}): ${term}`;
  if (high > range.max) return `end of range (${high}) above maximum (${range.max}): ${term}`;
  if (low > high) return `beginning of range (${low}) beyond end of range (${high}): ${term}`;
  return valuesBetween(low, high, step);
}

function valuesBetween(low: number, high: number, step = '1'): number[] {
  const values: number[] = [];
  for (let value = low; value <= high; value += Number(step)) values.push(value);
  return values;
}

function numberOf(text: string, { names, min }: FieldRange): number | undefined {
  const index = names?.indexOf(text.toLowerCase()) ?? -1;
  if (index >= 0) return min + index;
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

const notNumber = (text: string) =>
  `failed to parse int from ${text}: strconv.Atoi: parsing ${JSON.stringify(text)}: invalid syntax`;
