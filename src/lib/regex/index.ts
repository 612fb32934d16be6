/** Regular expressions with RE2's syntax, as Go has them. Matching takes linear time, so users may write the patterns. */

import { ByteCache } from '../collections/byte-cache.ts';
import { countSteps } from '../step-limit.ts';
import { hasMatch } from './lazy-dfa.ts';
import { PikeVm, type Program, programOf } from './pike-vm.ts';
import { PatternError, parsePattern } from './syntax.ts';

const cacheBytesMax = 4 << 20;
/** An estimate of the heap that a step, or a character of a class, takes. */
const stepBytes = 100;
/** A shorter text does not repay the DFA's states. */
const longTextMin = 4_096;
const programs = new ByteCache<string, Program>(cacheBytesMax);

/** Throws PatternError for an invalid pattern. */
export function compiled(pattern: string): Program {
  countSteps(pattern.length / 16);
  const known = programs.get(pattern);
  if (known) return known;
  const program = programOf(parsePattern(pattern), pattern);
  programs.set(pattern, program, (program.steps.length + pattern.length) * stepBytes);
  return program;
}

/** Go's error message for an invalid pattern; undefined for a valid one. */
export function patternComplaint(pattern: string): string | undefined {
  try {
    compiled(pattern);
    return undefined;
  } catch (error) {
    if (error instanceof PatternError) return error.message;
    throw error;
  }
}

export function codePointsOf(text: string): Int32Array {
  const points = new Int32Array(text.length);
  let count = 0;
  for (let at = 0; at < text.length; at++) {
    const point = text.codePointAt(at) as number;
    points[count++] = point;
    if (point > 0xffff) at++;
  }
  return count === text.length ? points : points.slice(0, count);
}

/** Whether the text contains a match. Throws PatternError for an invalid pattern. */
export function containsMatch(text: string, pattern: string): boolean {
  const [program, points] = [compiled(pattern), codePointsOf(text)];
  return points.length >= longTextMin ? hasMatch(program, points) : new PikeVm(program).search(points, 0, true) !== undefined;
}
