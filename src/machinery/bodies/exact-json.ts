/**
 * JSON whose whole numbers keep every digit, as Kubernetes keeps them in its 64-bit integers: those that a double does not hold exactly
 * are bigints. Whoever reads an object hands it on as its user wrote it; who calculates with such a field takes its Number, as its type
 * demands (`LongField` in types.ts). This module also teaches JSON.stringify to write bigints.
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
/** How a program that has only doubles writes the largest and the smallest integer that it was given. */
const rounded = new Map([
  ['9223372036854776000', int64Max],
  ['-9223372036854776000', int64Min],
]);

/** A number where it says the same, and where there is no such integer. */
export function jsonInteger(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) || value > int64Max || value < int64Min ? number : value;
}

/** Works like JSON.parse. Throws SyntaxError. */
export function readJson(text: string): unknown {
  const plain: unknown = JSON.parse(text);
  // Whoever looks at every member does it by recursion.
  if (!mayHoldLong(text) || isDeep(plain)) return plain;
  return JSON.parse(text, (_name, value: unknown, { source }: { source?: string } = {}) => {
    if (typeof value !== 'number' || Number.isSafeInteger(value) || source === undefined || !/^-?\d+$/.test(source)) return value;
    return rounded.get(source) ?? jsonInteger(BigInt(source));
  });
}

/** The length of 2^53: shorter integers are exact. */
const longDigits = 16;

/**
 * Whether a number may stand there that has so many digits. Such a run covers one of every 16 characters, so most of the text is not
 * looked at: bodies without one are read as quickly as ever.
 */
export function mayHoldLong(text: string): boolean {
  for (let at = longDigits - 1; at < text.length; at += longDigits) {
    if (!isDigit(text, at)) continue;
    let start = at;
    while (isDigit(text, start - 1)) start--;
    let end = at + 1;
    while (isDigit(text, end)) end++;
    if (end - start >= longDigits && beforeNumbers.has(text[text[start - 1] === '-' ? start - 2 : start - 1])) return true;
  }
  return false;
}

/** What can stand before a number in JSON; within text and after a decimal point it is mostly something else. */
const beforeNumbers = new Set([undefined, ':', ',', '[', ' ', '\t', '\n', '\r']);

function isDigit(text: string, at: number): boolean {
  const code = text.charCodeAt(at);
  return code >= 0x30 && code <= 0x39;
}

/** Escapes what Go's encoder escapes. It matters where clients compare embedded JSON byte by byte. */
export function goEscaped(json: string): string {
  return json.replace(/[<>&\u2028\u2029]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
