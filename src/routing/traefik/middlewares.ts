/**
 * Applies Traefik middlewares. A reference to an unsupported or missing one denies all requests. Pure. Source: Traefik's
 * documentation, "HTTP middlewares".
 */

import { asExpression, asName, asText, isCidr, isName } from '../checked.ts';
import { attempt, RoutingError, refusalOf } from '../errors.ts';
import { deniedText } from '../problems.ts';
import * as e from '../replacements.ts';
import { addRate, admit, changeHeaders, type Draft, draftFor, headerChange } from '../route-options.ts';
import {
  accessListIn,
  areOrigins,
  type Fields,
  fieldsIn,
  isMapping,
  realmIn,
  secondsIn,
  textIn,
  textsIn,
  wholeIn,
} from '../values.ts';
import { errorPages } from './error-pages.ts';
import { forwardAuth } from './forward-auth.ts';
import { corsOf, headersOf } from './headers.ts';
import { ignoredTraefikFields } from './ignored.ts';
import type { Middleware, Reference } from './types.ts';

export type FindMiddleware = (namespace: string, name: string) => Middleware | undefined;

/** Chains may nest. */
const depthMax = 10;
/** What following a reference costs, also to a middleware that is tiny or missing. */
const referenceBytes = 100;

/** Returns the reason if unsupported, or throws RoutingError. */
type Setting = (fields: Fields, draft: Draft, of: Middleware) => string | undefined;

const cannot: Setting = () => 'is not supported';
const harmless: Setting = () => undefined;

const allowList: Setting = ({ sourceRange, ipStrategy }, draft) => {
  const { depth, excludedIPs } = fieldsIn(ipStrategy);
  // Clients can spoof the header that this relies on.
  if (wholeIn(depth) || textsIn(excludedIPs).length > 0)
    return 'reads the client IP address from headers (ipStrategy), which is not supported';
  const ranges = textsIn(sourceRange).map((one) => one.trim());
  if (ranges.length === 0 || !ranges.every(isCidr)) return 'has a sourceRange that is not a list of IP addresses or CIDRs';
  admit(draft, ranges);
  return undefined;
};

const settings: Record<string, Setting | undefined> = {
  basicAuth: ({ secret, realm, removeHeader, headerField }, draft, { metadata }) => {
    const name = textIn(secret);
    const { namespace = '' } = metadata;
    const { login } = draft;
    if (!name || !isName(name)) return 'references no Secret';
    if (login.wanted && (login.secret !== name || login.namespace !== namespace))
      return 'adds a second basic auth Secret, but only one is supported';
    const header = textIn(headerField);
    if (header && !/^[\w-]+$/.test(header)) return 'has a headerField that is not a valid header name';
    Object.assign(login, { namespace, secret: name, form: 'any', wanted: 'basicAuth', realm: realmIn(realm, 'traefik') });
    if (header) login.header = asName(header);
    if (removeHeader === true) changeHeaders(draft, 'request', [headerChange('del', 'Authorization')]);
    return undefined;
  },
  ipAllowList: allowList,
  ipWhiteList: allowList,
  digestAuth: cannot,
  forwardAuth: (fields, draft, { metadata }) => forwardAuth(fields, draft, metadata.namespace ?? ''),
  plugin: cannot,
  // A broken error page is no access control, so the route stays open.
  errors: (fields, draft, { metadata: { namespace = '', name } }) => {
    const problem = errorPages(fields, draft, namespace);
    if (problem) draft.ignoredFields.push(`Middleware ${namespace}/${name} has no effect: errors ${problem}`);
    return undefined;
  },
  redirectScheme: ({ scheme, port, permanent }, draft) => {
    const [to, at] = [textIn(scheme)?.toLowerCase(), textIn(port) || undefined];
    if ((to !== 'https' && to !== 'http') || (at && !/^\d{1,5}$/.test(at))) return 'has an unsupported scheme or port';
    if (to === 'https' && (!at || at === '443')) {
      draft.toTls = true;
      if (permanent !== true) draft.toTlsStatus = 307;
    } else {
      const [match, start] = [`^${to === 'https' ? 'http' : 'https'}://([^/:]+)(?::[0-9]+)?(.*)$`, `${to}://\\1`];
      const status = permanent === true ? 301 : 302;
      e.redirect(draft, { match: asExpression(match), to: asText(`${start}${at ? `:${at}` : ''}\\2`), status });
    }
    return undefined;
  },
  redirectRegex: ({ regex, replacement, permanent }, draft) => {
    const found = e.replacementOf(textIn(regex), textIn(replacement));
    if (typeof found === 'string') return found;
    e.redirect(draft, { ...found, status: permanent === true ? 301 : 302 });
    return undefined;
  },
  headers: (fields, draft) => {
    const { request, response, host } = headersOf(fields);
    changeHeaders(draft, 'request', request);
    changeHeaders(draft, 'response', response);
    if (host) draft.backendOptions.host = host;
    const hosts = accessListIn(fields.allowedHosts, 'allowedHosts');
    if (hosts.length > 50 || !hosts.every((one) => /^[\w.-]+$/.test(one))) return 'has invalid or too many allowedHosts';
    if (hosts.length > 0) draft.backendOptions.hosts = hosts.map((one) => asName(one.toLowerCase()));
    if (fields.sslRedirect === true) draft.toTls = true;
    const cors = corsOf(fields);
    if (cors && !areOrigins([...cors.origins, ...(cors.originPatterns ?? [])]))
      return 'has too many origins, or one that is too long';
    const problem = cors?.originPatterns?.map(e.problemIn).find(Boolean);
    if (cors && !problem) draft.backendOptions.cors = cors;
    return problem;
  },
  stripPrefix: ({ prefixes }, draft) => {
    const match = textsIn(prefixes).map(e.literal).join('|');
    return match ? e.changePath(draft, { match: `^(?:${match})/?`, to: '/', forwardsPrefix: true }) : undefined;
  },
  stripPrefixRegex: ({ regex }, draft) => {
    for (const one of textsIn(regex)) {
      const change = { match: `^(?:${one.replace(/^\^/, '')})/?`, to: '/', forwardsPrefix: true } as const;
      const problem = e.problemIn(one) ?? e.changePath(draft, change);
      if (problem) return problem;
    }
    return undefined;
  },
  addPrefix: ({ prefix }, draft) => {
    const to = e.plainPath(textIn(prefix) ?? '');
    const followsStrip = draft.backendOptions.paths?.at(-1)?.forwardsPrefix && to !== '';
    return e.changePath(draft, { match: '^', to, ...(followsStrip && { replacesPrefix: true }) });
  },
  replacePath: ({ path }, draft) => e.changePath(draft, { match: '^.*$', to: e.plainPath(textIn(path) || '/') }),
  replacePathRegex: ({ regex, replacement }, draft) => {
    const found = e.replacementOf(textIn(regex), textIn(replacement));
    return typeof found === 'string' ? found : e.changePath(draft, found);
  },
  compress: (_, { backendOptions }) => {
    backendOptions.compresses = true;
    return undefined;
  },
  buffering: ({ maxRequestBodyBytes }, { backendOptions }) => {
    const most = wholeIn(maxRequestBodyBytes);
    if (most) backendOptions.bodyBytesMax = Math.min(most, backendOptions.bodyBytesMax ?? most);
    return undefined;
  },
  rateLimit: ({ average, period, burst }, draft) => {
    const count = wholeIn(average);
    if (!count) return undefined;

    // A larger burst gets a longer window, so that the average holds.
    const perSecond = count / (secondsIn(period) || 1);
    const most = Math.min(Math.max(count, wholeIn(burst) ?? 1, Math.ceil(perSecond)), 2 ** 31 - 1);
    addRate(draft, { most, seconds: Math.min(Math.max(Math.round(most / perSecond), 1), 86_400) });
    return undefined;
  },
  inFlightReq: ({ amount }, { backendOptions }) => {
    const most = wholeIn(amount);
    if (most) backendOptions.underWayMax = most;
    return undefined;
  },
  // Only the proxy may set these headers.
  passTLSClientCert: (_, draft) => {
    const names = ['X-Forwarded-Tls-Client-Cert', 'X-Forwarded-Tls-Client-Cert-Info'];
    for (const name of names) changeHeaders(draft, 'request', [headerChange('del', name)]);
    return undefined;
  },
  circuitBreaker: harmless,
  contentType: harmless,
  encodedCharacters: harmless,
  grpcWeb: harmless,
  retry: harmless,
};

/** Applies the middleware, or records why all requests are denied. */
export function apply(reference: Required<Reference>, find: FindMiddleware, draft: Draft): void {
  const error = attempt(() => applyNested(reference, find, draft, 0));
  if (error) draft.refusals.push(`Middleware ${reference.namespace}/${reference.name} cannot be applied: ${error.message}`);
}

/** Throws RoutingError to end the whole chain: one that names itself several times would otherwise grow exponentially. */
function applyNested(reference: Required<Reference>, find: FindMiddleware, draft: Draft, depth: number): undefined {
  const { namespace, name } = reference;
  const refuse = (why: string) => void draft.refusals.push(`Middleware ${namespace}/${name} ${why}`);
  const found = find(namespace, name);
  draft.budget.spendBytes(referenceBytes);
  const entries = Object.entries(draft.budget.spend(found?.spec ?? {}));
  if (!found || entries.length === 0) return refuse(found ? 'is empty' : 'does not exist');
  if (depth > depthMax) throw new RoutingError('TooLarge', 'it is a chain that loops or is nested too deeply');

  draft.ignoredFields.push(...ignoredTraefikFields('Middleware', found));
  for (const [key, value] of entries) {
    const problem =
      key === 'chain'
        ? applyChain(value, namespace, (link) => applyNested(link, find, draft, depth + 1))
        : applyType(key, value, draft, found);
    if (problem) refuse(`cannot be applied: ${key} ${problem}`);
  }
}

function applyChain(value: unknown, own: string, applyLink: (link: Required<Reference>) => void): string | undefined {
  const links = isMapping(value) ? (value.middlewares ?? []) : undefined;
  // Skipping them would drop their access control.
  if (!Array.isArray(links)) return 'has middlewares that are not a list';

  for (const { name, namespace } of links.map(fieldsIn))
    applyLink({ name: textIn(name) ?? '', namespace: textIn(namespace) || own });
  return undefined;
}

function applyType(type: string, value: unknown, draft: Draft, middleware: Middleware): string | undefined {
  const setting = Object.hasOwn(settings, type) ? settings[type] : undefined;
  if (!setting) return 'is not a known middleware type';
  if (Array.isArray(value) && value.length > 0) return 'is a list, but must be a mapping';
  return refusalOf(() => setting(fieldsIn(value), draft, middleware));
}

/** This middleware's ignored fields, and why routes that use it would deny all requests. Does not descend into chains. */
export function middlewareProblems(middleware: Middleware): string[] {
  const { name, namespace = '' } = middleware.metadata;
  if (middleware.spec?.chain) return ignoredTraefikFields('Middleware', middleware);
  const draft = draftFor(namespace);
  apply({ namespace, name }, () => middleware, draft);
  return draft.refusals.length > 0 ? draft.refusals.map(deniedText) : draft.ignoredFields;
}
