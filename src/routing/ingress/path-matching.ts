/** Decides which requests a path of an Ingress gets. Pure. Source: ingress-nginx documentation, "Ingress Path Matching". */
import { attempt, RoutingError } from '../errors.ts';
import type { Condition, PathChange } from '../model.ts';
import { hasOperators, pathMatches, pathRewrite, pathStarts } from '../nginx/expressions.ts';
import { pathOf, type RoutedPath } from '../paths.ts';
import { invalidRoute, type RoutingProblem } from '../problems.ts';
import type { RouteOptions } from '../route-options.ts';

export interface PathContext {
  options: RouteOptions;
  /** Whether the path has an access rule. */
  isGuarded: boolean;
  /** Whether an Ingress of its namespace makes all paths of the host regular expressions. */
  isOnExpressionHost: boolean;
}

/** At least one of `segments` and `expression` is set. */
export interface PathMatch {
  exact: boolean;
  /** The path as a prefix of whole segments, or as an exact one. */
  segments?: RoutedPath;
  expression?: {
    condition: Condition;
    change?: PathChange;
    /** Whether it may need backtracking. */
    isCostly: boolean;
    /** `whole`: it alone decides. `widens`: `segments` keeps its requests, and it adds to them. */
    role: 'whole' | 'widens';
  };
}

/** ingress-nginx then reads all paths of the host as regular expressions. */
export const needsExpressions = ({ regular, rewrite, isNginx }: RouteOptions, path: string): boolean =>
  regular === true || (isNginx === true && rewrite !== undefined && rewrite !== path);

/** What may follow a literal prefix, so that the expression matches all paths of that prefix. */
const coveringEnd = /(\(\/\|\$\)|\/\?)?(\(\.\*\)|\.\*)$/;

export const coversSegments = (written: string, { path }: RoutedPath): boolean => written.replace(coveringEnd, '') === path;

export function matchOf(written: string, pathType: string | undefined, context: PathContext): PathMatch | RoutingProblem {
  const { options, isGuarded, isOnExpressionHost } = context;
  const isSpecific = pathType !== 'Exact' && pathType !== 'Prefix';
  const exact = pathType === 'Exact' || (isSpecific && options.exact === true);
  const found = segmentsOf(written, exact, options);
  const segments = 'reason' in found ? {} : { segments: found };
  const bySegments = 'reason' in found ? found : { exact, ...segments };

  if (written === '/' && !exact && 'segments' in bySegments) return bySegments;
  if (!isOnExpressionHost && !isGuarded) return bySegments;

  // Other controllers have expressions and wildcards of their own, such as Kong's `/~`. Only a wildcard at the end is clear.
  const isCostly = hasOperators(written.replace(coveringEnd, '').replace(/\/\*$/, ''));
  const isExpression = isOnExpressionHost || (!exact && hasOperators(written));
  if (!exact && !isOnExpressionHost && (written.startsWith('/~/') || (isCostly && !options.isNginx)))
    return notSupported(written, 'only the regular expressions of ingress-nginx are read');

  // All other controllers take such a path as a prefix of characters, so `/admin` also guards `/admin.php`. Traefik does so for `Prefix` too.
  const isCharacterPrefix = (isSpecific || (options.isTraefik && 'segments' in bySegments)) && !exact && !written.endsWith('/');
  if (!isExpression && !isCharacterPrefix) return bySegments;

  const expression = attempt(() => ({
    condition: isExpression ? pathMatches(`^${written}`, 'any-case') : pathStarts(written),
    ...(options.rewrite !== undefined && { change: pathRewrite(`^${written}`, 'any-case', options.rewrite) }),
  }));
  if (expression instanceof RoutingError) return notSupported(written, expression.message);
  return { exact, ...segments, expression: { ...expression, isCostly, role: isOnExpressionHost ? 'whole' : 'widens' } };
}

const notSupported = (written: string, why: string): RoutingProblem => ({
  reason: 'PathNotSupported',
  message: `Path ${written} is not supported: ${why}`,
});

function segmentsOf(written: string, exact: boolean, options: RouteOptions): RoutedPath | RoutingProblem {
  const found = attempt(() => pathOf(written, exact, options));
  if (found instanceof RoutingError) return { reason: invalidRoute, message: `A path is not served: ${found.message}` };
  return 'problem' in found ? { reason: 'PathNotSupported', message: found.problem } : found;
}
