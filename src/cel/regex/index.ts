/** CEL's functions for regular expressions: matches, find, findAll. */

import { codePointsOf, compiled, containsMatch, patternComplaint } from '../../lib/regex/index.ts';
import { PikeVm } from '../../lib/regex/pike-vm.ts';
import { countSteps } from '../../lib/step-limit.ts';
import { costExceeded } from '../budget.ts';
import { CelError, evaluationError } from '../errors.ts';

export { patternComplaint };

/** The number of steps in the compiled pattern, from which costs are computed; 0 for an invalid one. */
export function programSize(pattern: string): number {
  return patternComplaint(pattern) === undefined ? compiled(pattern).steps.length : 0;
}

function checkPattern(pattern: string, prefix: string): void {
  const problem = patternComplaint(pattern);
  if (problem !== undefined) throw evaluationError(prefix + problem);
}

function matcherFor(pattern: string): PikeVm {
  checkPattern(pattern, 'Illegal regex: ');
  return new PikeVm(compiled(pattern));
}

const textOf = (points: Int32Array, start: number, end: number) => {
  countSteps(10 + 3 * (end - start));
  let text = '';
  for (let at = start; at < end; at++) text += String.fromCodePoint(points[at] as number);
  return text;
};

/** Whether the text contains a match. Throws CelError for an invalid pattern. */
export function matches(text: string, pattern: string): boolean {
  checkPattern(pattern, '');
  return containsMatch(text, pattern);
}

/** The first match, or an empty string. */
export function find(text: string, pattern: string): string {
  const points = codePointsOf(text);
  const match = matcherFor(pattern).search(points, 0, false);
  return match ? textOf(points, match.start, match.end) : '';
}

/** Finds at most `most` matches without overlap; all if it is negative. */
export function findAll(text: string, pattern: string, most: number): string[] {
  const points = codePointsOf(text);
  const matcher = matcherFor(pattern);
  const found: string[] = [];
  let previousEnd = -1;
  for (let from = 0; from <= points.length && (most < 0 || found.length < most);) {
    const match = matcher.search(points, from, false);
    if (!match) break;
    // Patterns that look far ahead for every short match would take quadratic time.
    if (matcher.scanned > 8 * points.length + 1024) throw new CelError('CallCost', costExceeded);
    const empty = match.start === match.end;
    if (!empty || match.start !== previousEnd) found.push(textOf(points, match.start, match.end));
    previousEnd = match.end;
    from = empty ? match.end + 1 : match.end;
  }
  return found;
}
