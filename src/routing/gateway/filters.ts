/** Reads the filters and timeouts of a rule. Pure. Source: Gateway API specification, "HTTPRouteFilter" and "HTTPRouteTimeouts". */

import { trimTrailingSlashes } from '../../lib/text/slashes.ts';
import { asAuthority, asExpression, asName, asText, type Path } from '../checked.ts';
import type { BackendOptions, Cors, HeaderChange, Redirect } from '../model.ts';
import type { Rewrite } from '../paths.ts';
import { headerChange } from '../route-options.ts';
import { secondsIn } from '../values.ts';
import { isGuard } from './external-auth.ts';
import type { Filter, HeaderChanges, ReplacedPath, RouteRule } from './types.ts';

export interface Filtered {
  backendOptions: BackendOptions;
  rewrite?: Rewrite;
}

/** Returns the result, or what is unsupported. Throws RoutingError. `prefix`: the rule's path, without a trailing slash. `port`: the listener's. */
export function filtered(filters: readonly Filter[], prefix: Path, port: number): Filtered | { problem: string } {
  const result: Filtered = { backendOptions: {} };
  const { backendOptions } = result;
  for (const filter of filters) {
    const { requestRedirect: redirect, urlRewrite } = filter;
    const path = redirect?.path ?? urlRewrite?.path;
    if (path) result.rewrite = rewriteOf(path, prefix);
    if (filter.requestHeaderModifier) backendOptions.requestHeaders = changesOf(filter.requestHeaderModifier);
    else if (filter.responseHeaderModifier) backendOptions.responseHeaders = changesOf(filter.responseHeaderModifier);
    else if (urlRewrite?.hostname) backendOptions.host = asAuthority(urlRewrite.hostname);
    else if (filter.cors) backendOptions.cors = corsOf(filter.cors);
    else if (redirect) backendOptions.answer = redirectOf(redirect, port);
    // Mirrors and external auth are added where the backends are known.
    else if (!urlRewrite && !filter.requestMirror && !isGuard(filter))
      return { problem: `filter ${filter.type} is not supported` };
  }
  return result;
}

const changesOf = ({ set = [], add = [], remove = [] }: HeaderChanges): HeaderChange[] => [
  ...set.map(({ name, value }) => headerChange('set', name, value)),
  ...add.map(({ name, value }) => headerChange('add', name, value)),
  // An empty name stands for no header.
  ...remove.filter(Boolean).map((name) => headerChange('del', name)),
];

const rewriteOf = ({ replaceFullPath, replacePrefixMatch = '' }: ReplacedPath, from: Path): Rewrite =>
  replaceFullPath === undefined
    ? { from, to: asText(trimTrailingSlashes(replacePrefixMatch)), segments: true }
    : { to: asText(replaceFullPath || '/') };

const usualPorts = { http: 80, https: 443 };

function redirectOf({ scheme, hostname, port, statusCode = 302 }: NonNullable<Filter['requestRedirect']>, at: number): Redirect {
  // The port defaults to the scheme's if one is given, otherwise to the listener's.
  const wanted = port ?? (scheme ? usualPorts[scheme] : at);
  const usual = scheme ? wanted === usualPorts[scheme] : wanted === 80 || wanted === 443;
  return {
    status: statusCode,
    ...(scheme ? { scheme } : {}),
    ...(hostname ? { host: asName(hostname) } : {}),
    ...(usual ? {} : { port: wanted }),
  };
}

/** With credentials, browsers refuse the origin `*`, so the response must name the request's. */
const originsOf = (origins: readonly string[], withCredentials = false): Pick<Cors, 'origins' | 'originPatterns'> =>
  withCredentials && origins.includes('*')
    ? { origins: [], originPatterns: [asExpression('.')] }
    : { origins: origins.map(asText) };

const corsOf = ({ allowOrigins = [], allowMethods = [], allowHeaders = [], ...more }: NonNullable<Filter['cors']>): Cors => ({
  ...originsOf(allowOrigins, more.allowCredentials),
  answersOthers: true,
  methods: asText(allowMethods.join(', ')),
  headers: asText(allowHeaders.join(', ')),
  ...(more.exposeHeaders?.length ? { exposed: asText(more.exposeHeaders.join(', ')) } : {}),
  credentials: more.allowCredentials ?? false,
  maxAgeSeconds: more.maxAge ?? 5,
});

/** A rule's response timeout. A duration of 0 disables it. */
export function timeoutOf({ timeouts = {} }: RouteRule): Pick<BackendOptions, 'answerSeconds'> {
  const given = [timeouts.request, timeouts.backendRequest].flatMap((one) => (one === undefined ? [] : (secondsIn(one) ?? 0)));
  if (given.length === 0) return {};
  const limits = given.filter((seconds) => seconds > 0);
  return { answerSeconds: limits.length > 0 ? Math.min(...limits) : 86_400 };
}
