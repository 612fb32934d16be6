/** Regular expressions with RE2's syntax, as Go has them. Matching takes linear time, so users may write the patterns. */
import { PikeVm, type Program, programOf } from './pike-vm.ts';
import { PatternError, parsePattern } from './syntax.ts';

const programsMax = 64;
/** Recently used patterns, oldest first. */
const programs = new Map<string, Program>();

/** Throws PatternError for an invalid pattern. */
export function compiled(pattern: string): Program {
  const known = programs.get(pattern);
  if (known) return known;
  const program = programOf(parsePattern(pattern), pattern);
  if (programs.size >= programsMax) programs.delete(programs.keys().next().value as string);
  programs.set(pattern, program);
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

export const codePointsOf = (text: string): Int32Array =>
  Int32Array.from(text, (character) => character.codePointAt(0) as number);

/** Whether the text contains a match. Throws PatternError for an invalid pattern. */
export function containsMatch(text: string, pattern: string): boolean {
  return new PikeVm(compiled(pattern)).search(codePointsOf(text), 0, true) !== undefined;
}
