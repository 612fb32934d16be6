/**
 * JSON that preserves 64-bit integers, as Kubernetes does: those that a double cannot hold exactly are bigints. Objects are
 * passed on as their user wrote them; arithmetic on such a field must convert it with Number, as its type requires (`LongField`
 * in types.ts). This module also makes JSON.stringify write bigints.
 */

import { isDeep } from './depth.ts';

declare global {
  interface JSON {
    rawJSON(text: string): object;
  }
  interface BigInt {
    toJSON(): unknown;
  }
}

Object.defineProperty(BigInt.prototype, 'toJSON', {
  value(this: bigint) {
    return JSON.rawJSON(String(this));
  },
  configurable: true,
  writable: true,
});

const [int64Min, int64Max] = [-(2n ** 63n), 2n ** 63n - 1n];
/** The largest and smallest int64, as rounded by a client that has only doubles. */
const rounded = new Map([
  ['9223372036854776000', int64Max],
  ['-9223372036854776000', int64Min],
]);

/** A number if that is exact, or if the value is no int64. */
export function jsonInteger(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) || value > int64Max || value < int64Min ? number : value;
}

/** Like JSON.parse. Throws SyntaxError. */
export function readJson(text: string): unknown {
  const plain: unknown = JSON.parse(text);
  // Visiting every member is recursive, so deep values are skipped.
  if (!mayHoldLong(text) || isDeep(plain)) return plain;
  return JSON.parse(text, (_name, value: unknown, { source }: { source?: string } = {}) => {
    if (typeof value !== 'number' || Number.isSafeInteger(value) || source === undefined || !/^-?\d{1,19}$/.test(source))
      return value;
    return rounded.get(source) ?? jsonInteger(BigInt(source));
  });
}

/** The length of 2^53: shorter integers are exact. */
const longDigits = 16;

/**
 * Whether the text may contain a number with that many digits. Such a run covers one of every 16 characters, so most of the text
 * is skipped and other bodies parse at full speed.
 */
export function mayHoldLong(text: string): boolean {
  for (let at = longDigits - 1; at < text.length; at += longDigits) {
    if (!isDigit(text, at)) continue;
    let start = at;
    while (isDigit(text, start - 1)) start--;
    let end = at + 1;
    while (isDigit(text, end)) end++;
    if (end - start < longDigits) continue;
    if (beforeIntegers.has(text[text[start - 1] === '-' ? start - 2 : start - 1]) && afterIntegers.has(text[end])) return true;
    at = end;
  }
  return false;
}

/** What can surround an integer in JSON. Digits in fractions, and in strings such as `sha256:1234…`, mostly have other neighbours. */
const separators = [undefined, ',', ' ', '\t', '\n', '\r'];
const beforeIntegers = new Set([...separators, ':', '[']);
const afterIntegers = new Set([...separators, '}', ']']);

function isDigit(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 0x30 && code <= 0x39;
}

/** Escapes what Go's encoder escapes. It matters where clients compare embedded JSON byte by byte. */
export function goEscaped(json: string): string {
  return json.replace(/[<>&\u2028\u2029]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
