/** Reads the matches of HTTPRoutes and GRPCRoutes. Pure. Source: Gateway API specification, "HTTPRouteMatch" and "GRPCRouteMatch". */

import { trimTrailingSlashes } from '../../lib/text/slashes.ts';
import { asExpression, asName, asPath, asText, isName, type Path } from '../checked.ts';
import { literalPrefixOf, problemIn } from '../expressions.ts';
import type { Condition } from '../model.ts';
import type { NamedValue, RouteMatch } from './types.ts';

export interface Match {
  exact: boolean;
  /** A prefix has no trailing slash. */
  path: Path;
  when: Condition[];
}

/** The match of a route, or what of it is not supported. Throws RoutingError. */
export function matchOf({ path = {}, headers = [], queryParams = [], method }: RouteMatch): Match | { problem: string } {
  const calls = typeof method === 'object' ? method : undefined;
  const conditions = [...headers.map(condition('header')), ...queryParams.map(condition('query'))];
  const isRegular = (value: { type?: string }) => value.type === 'RegularExpression';
  const expressions = [path, ...headers, ...queryParams].filter(isRegular).map(({ value = '' }) => value);
  const wrong = [...expressions, ...(calls && isRegular(calls) ? [calls.service, calls.method] : [])]
    .map((one) => problemIn(one ?? ''))
    .find((one) => one !== undefined);
  if (wrong) return { problem: wrong };
  const odd = [...headers, ...queryParams].find(({ name }) => !isName(name));
  if (odd) return { problem: `cannot match on the name ${odd.name}` };
  const called = calls
    ? calledPath(calls)
    : isRegular(path)
      ? fitting(path.value ?? '')
      : { exact: path.type === 'Exact', path: asPath(path.value ?? '/'), when: [] };
  const when: Condition[] = [
    ...called.when,
    ...(typeof method === 'string' ? [{ what: 'method', value: asText(method) } as const] : []),
    ...conditions,
  ];
  return { exact: called.exact, path: called.exact ? called.path : asPath(trimTrailingSlashes(called.path)), when };
}

const condition =
  (what: 'header' | 'query') =>
  ({ name, value, type }: NamedValue): Condition => ({
    what,
    name: asName(name),
    ...(type === 'RegularExpression' ? { value: asExpression(value), regular: true } : { value: asText(value) }),
  });

/** Such a match is as specific as its expression's literal prefix. */
const fitting = (value: string): Match => ({
  exact: false,
  path: asPath(literalPrefixOf(value).replace(/^[^/].*/, '')),
  when: [{ what: 'path', value: asExpression(value) }],
});

function calledPath({ type, service, method }: { type?: string; service?: string; method?: string }): Match {
  if (type === 'RegularExpression') return fitting(`/(?:${service || '[^/]+'})/(?:${method || '[^/]+'})`);
  if (!service)
    return { exact: false, path: asPath('/'), when: method ? [{ what: 'path-end', value: asText(`/${method}`) }] : [] };
  return { exact: method !== undefined, path: asPath(`/${service}${method ? `/${method}` : ''}`), when: [] };
}

/** Orders matches with the same host and path, most specific first: by path condition, method, headers, then query parameters. */
export function bySpecificity(a: Match, b: Match): number {
  const count = ({ when }: Match, ...kinds: Condition['what'][]) => when.filter(({ what }) => kinds.includes(what)).length;
  return (
    count(b, 'path') - count(a, 'path') ||
    count(b, 'method', 'path-end') - count(a, 'method', 'path-end') ||
    count(b, 'header') - count(a, 'header') ||
    count(b, 'query') - count(a, 'query')
  );
}
