/** Regular expressions and replacements in the proxy's syntax. Pure. */
import { asExpression, asText } from './checked.ts';
import { problemIn as problemOfAll } from './expressions.ts';
import type { MovedAddress, PathChange } from './model.ts';
import type { Draft } from './route-options.ts';

export const problemIn = (expression: string) => (expression === '' ? 'has no regex' : problemOfAll(expression));

/** Escapes text for a regular expression. */
export const literal = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

/** URL-encodes replacement text. */
export const plainPath = (text: string) => encodeURI(text.toWellFormed()).replaceAll('%25', '%').replaceAll("'", '%27');

/** `$1` and `${1}` stand for groups. Returns the reason if unsupported. */
export function replacementOf(regex = '', replacement = ''): PathChange | string {
  const problem = problemIn(regex);
  if (problem) return problem;
  const groups = [...replacement.matchAll(/\$(?:\{(\w+)\}|(\w+))/g)].map(([, braced, bare]) => braced ?? bare ?? '');
  const odd = groups.find((one) => !/^\d$/.test(one));
  if (odd) return `has a replacement that references ${odd}, which is not a capture group number`;
  if (replacement.length > lengthMax || !/^[\x20-\x7e]*$/.test(replacement) || /['\\]/.test(replacement))
    return 'has a replacement that is not a URL';
  return { match: asExpression(regex), to: asText(replacement.replace(/\$(?:\{(\d)\}|(\d))/g, '\\$1$2')) };
}

/** Bounded by the proxy's buffer. */
const lengthMax = 2_000;

/** Returns the reason if unsupported. */
export function changePath(
  { backendOptions }: Draft,
  change: { match: string; to: string; forwardsPrefix?: true; replacesPrefix?: true },
): string | undefined {
  if (change.match.length + change.to.length > lengthMax) return `is longer than ${lengthMax} characters`;
  backendOptions.paths ??= [];
  backendOptions.paths.push({ ...change, match: asExpression(change.match), to: asText(change.to) });
  return undefined;
}

export function redirect({ backendOptions }: Draft, to: MovedAddress): void {
  backendOptions.redirects ??= [];
  backendOptions.redirects.push(to);
}
