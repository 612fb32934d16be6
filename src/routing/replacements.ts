/** Regular expressions and what they are replaced by, as the server takes them. Pure. */
import { problemIn as problemOfAll } from './expressions.ts';
import type { MovedAddress, PathChange } from './model.ts';
import type { Draft } from './wishes.ts';

export const problemIn = (expression: string) => (expression === '' ? 'has no regex' : problemOfAll(expression));

/** An expression that stands for this text. */
export const literal = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

/** Text that replaces something, in the form that clients send. */
export const plainPath = (text: string) => encodeURI(text.toWellFormed()).replaceAll('%25', '%').replaceAll("'", '%27');

/** `$1` and `${1}` stand for groups. Or why it cannot be done. */
export function replacementOf(regex = '', replacement = ''): PathChange | string {
  const problem = problemIn(regex);
  if (problem) return problem;
  const groups = [...replacement.matchAll(/\$(?:\{(\w+)\}|(\w+))/g)].map(([, braced, bare]) => braced ?? bare ?? '');
  const odd = groups.find((one) => !/^\d$/.test(one));
  if (odd) return `has a replacement that references ${odd}, which is not a capture group number`;
  if (replacement.length > lengthMax || !/^[\x20-\x7e]*$/.test(replacement) || /['\\]/.test(replacement))
    return 'has a replacement that is not a URL';
  return { match: regex, to: replacement.replace(/\$(?:\{(\d)\}|(\d))/g, '\\$1$2') };
}

/** The server's buffer bounds what it can compute with. */
const lengthMax = 2_000;

/** Returns why it cannot be done. */
export function changePath({ treatment }: Draft, change: PathChange): string | undefined {
  if (change.match.length + change.to.length > lengthMax) return `is longer than ${lengthMax} characters`;
  treatment.paths = [...(treatment.paths ?? []), change];
  return undefined;
}

export function redirect({ treatment }: Draft, to: MovedAddress): void {
  treatment.redirects = [...(treatment.redirects ?? []), to];
}
