/** Translates nginx's regular expressions for paths. Pure. Source: ingress-nginx documentation, "Ingress Path Matching". */
import { asExpression, asText } from '../checked.ts';
import { RoutingError } from '../errors.ts';
import { hasAlternatives, problemIn } from '../expressions.ts';
import type { Condition, PathChange } from '../model.ts';
import { literal } from '../replacements.ts';
import { unsupported } from './syntax.ts';

/** A dot alone does not count: it also matches itself. */
export const hasOperators = (path: string): boolean => /[[\]{}()*+?^$|\\]/.test(path);

/** The syntax that expressions.ts accepts, and lookaheads. Throws RoutingError. */
function checked(written: string): string {
  if (!hasOperators(written.replace(/^\^/, ''))) return written;

  // PCRE allows any punctuation to be escaped. An unclosed class takes the rest, or each bracket would scan it again.
  const expression = written.replace(/\[(?:\\.|[^\]\\])*\]?|\\([-_@~%=:,&#!])|\\./g, (part, plain) => plain ?? part);
  const problem = problemIn(expression.replace(/\(\?[=!]/g, '(?:'));
  if (problem) throw new RoutingError('InvalidValue', problem);
  return expression;
}

type Case = 'any-case' | 'same-case';

/** nginx searches the whole path, unless the expression is anchored. */
function fromStart(written: string, letters: Case): string {
  const expression = checked(written);
  const isAnchored = expression.startsWith('^') && !(expression.includes('|') && hasAlternatives(expression));
  return `${isAnchored ? '' : '[\\s\\S]*?'}(?${letters === 'any-case' ? 'i' : ''}:${expression})`;
}

/** `location ~` and `location ~*`. Throws RoutingError. */
export const pathMatches = (expression: string, letters: Case): Condition => ({
  what: 'location',
  value: asExpression(fromStart(expression, letters)),
});

export const pathStarts = (text: string): Condition => ({ what: 'location', value: asExpression(literal(text)) });
export const pathIs = (text: string): Condition => ({ what: 'location', value: asExpression(`${literal(text)}$`) });

/** `rewrite`: the target replaces the whole path, and its query precedes the client's. Throws RoutingError. */
export function pathRewrite(expression: string, letters: Case, target: string): PathChange {
  const [, path, query] = /^((?:[\w./~%:@=+,-]|\$[1-9]){1,1000})(?:\?([\w./~%:@=+,&-]{1,1000}))?$/.exec(target) ?? [];
  if (!path) unsupported(`the target ${target}`);

  const match = asExpression(`^${fromStart(expression, letters)}.*`);
  return { match, to: asText(path.replaceAll('$', '\\')), ...(query && { query: asText(query) }) };
}
