/** Parses free-form values in other controllers' objects. Pure. */
import { asLine, type Line } from './checked.ts';
import { RoutingError } from './errors.ts';

export type Fields = Readonly<Record<string, unknown>>;

export const isMapping = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const fieldsIn = (value: unknown): Fields => (isMapping(value) ? value : {});

export const textIn = (value: unknown): string | undefined =>
  typeof value === 'string' ? value : typeof value === 'number' ? String(value) : undefined;

/** Browsers send no longer origins. More or longer ones would yield an expression that the proxy rejects, breaking all routes. */
const originLengthMax = 500;
const originsMax = 100;
export const areOrigins = (origins: readonly string[]): boolean =>
  origins.length <= originsMax && origins.every(({ length }) => length <= originLengthMax);

export const textsIn = (value: unknown): string[] => (Array.isArray(value) ? value.flatMap((one) => textIn(one) ?? []) : []);

/** For the list of an access rule, of which nothing may be skipped. Throws RoutingError. */
export function accessListIn(value: unknown, field: string): string[] {
  const texts = textsIn(value);
  // A template that renders nothing leaves an empty string.
  if (value == null || value === '' || (Array.isArray(value) && texts.length === value.length)) return texts;
  throw new RoutingError('InvalidValue', `${field} must be a list of strings`);
}

/** 0 for what is no number. */
export const numberIn = (value: unknown): number => Number(textIn(value)) || 0;

/** Undefined for 0 and less. */
export function wholeIn(value: unknown): number | undefined {
  const found = Number(textIn(value));
  return Number.isSafeInteger(found) && found > 0 ? found : undefined;
}

const unitSeconds: Record<string, number> = { ms: 0.001, s: 1, m: 60, h: 3600 };

/** Parses a duration such as `1m30s`, or a number of seconds. */
export function secondsIn(value: unknown): number | undefined {
  const text = textIn(value) ?? '';
  if (/^\d{1,9}$/.test(text)) return Number(text);
  // Match each number from its start only; otherwise a long one takes quadratic time.
  const parts = [...text.matchAll(/(?<!\d)(\d+)(ms|h|m|s)/g)];
  return parts.length > 0 ? parts.reduce((sum, [, count, unit]) => sum + Number(count) * unitSeconds[unit!]!, 0) : undefined;
}

/** Parses a comma-separated list. */
export const namesIn = (text = '') => text.split(',').flatMap((one) => one.trim() || []);

export const realmIn = (realm: unknown, usual: string): Line =>
  asLine(/^[^\p{Cc}"\\]{1,200}$/u.exec(textIn(realm) ?? '')?.[0] ?? usual);
