/**
 * Reads the supported annotations of other ingress controllers. An unsupported access control annotation makes the Ingress fail
 * closed. Pure.
 */

import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import type { Budget } from '../budget.ts';
import { classAnnotation, classNameOf } from '../class-name.ts';
import { attempt, RoutingError } from '../errors.ts';
import { applyPlugins, type KongView, noKong } from '../kong/view.ts';
import { nginxClass, nginxDefaults } from '../nginx/defaults.ts';
import { haproxyRestriction, nginxRestriction, type Restriction } from '../nginx/restrictions.ts';
import { applyRequestHeaders } from '../nginx/snippets.ts';
import { changeHeaders, type Draft, draftFor, finishDraft, headerChange, type RouteOptions } from '../route-options.ts';
import { applyMiddlewares, applyOptions, noTraefik, referenceOf, type TraefikView } from '../traefik/view.ts';
import { type Dialect, dialects, nginx } from './dialects.ts';
import { meantBy, suggestionOf } from './misspellings.ts';

/** Names of annotations that may restrict access. */
const guards =
  /auth|oidc|openid|saml|jwt|ldap|allow|deny|white|black|block|cidr|source|acl|restrict|protect|forbid|waf|modsecurity|owasp|security|polic|plugin|key|client-c|client-auth|verify|middleware|entry-?point|method|protocols|snis|header-match|http-header|headers\.|override|pathmatcher|router\.tls/i;
/** CORS annotations only instruct browsers, and deny no requests. */
const cors = /^cors-|^enable-cors$/;
/** Values that disable a feature. */
const nothing = /^(false|off|no|none|disabled?)$/i;

const snippets = /snippet|^config-/;
/**
 * nginx and haproxy directives that deny requests, also in a snippet that cannot be parsed. Each line is scanned
 * once, since thousands of empty lines would take quadratic time.
 */
const denyDirectives =
  /(^|[;{}\n])[^\S\n]*((deny|satisfy|auth_\w+|access_by_lua\w*|limit_except|valid_referers|secure_link\w*|modsecurity\w*|internal|ssl_verify_client)\b|return\s+["']?[145]|(http|tcp)-request\s+(\w+\s+)?(deny|reject|tarpit|silent-drop|auth|return|lua))|ngx\.exit/;

function mayGuard({ harmless }: Dialect, name: string, value: string): boolean {
  if (snippets.test(name)) return denyDirectives.test(value);
  return guards.test(name) && !cors.test(name) && !harmless?.test(name) && !nothing.test(value);
}

const nginxSnippets = /^(configuration|server|location)-snippets?$/;

function restrictionOf(name: string, value: string): Restriction {
  if (nginxSnippets.test(name)) return nginxRestriction(value);
  return /config-snippet$|^config-/.test(name) ? haproxyRestriction(value) : 'none';
}

/** Applies the objects that Traefik's annotations reference. */
function applyTraefikRefs(draft: Draft, traefik: TraefikView): void {
  const found = (kind: string, id: string, all: Parameters<typeof referenceOf>[1]) => {
    const reference = referenceOf(id, all, draft.namespace);
    if (!reference) draft.refusals.push(`${kind} ${id}@kubernetescrd does not exist, or the name is ambiguous`);
    return reference ?? [];
  };
  const middlewares = draft.middlewares.flatMap((id) => found('Middleware', id, traefik.middlewares));
  applyMiddlewares(middlewares, traefik, draft);
  for (const one of draft.options === undefined ? [] : [found('TLSOption', draft.options, traefik.options)].flat())
    applyOptions(one, traefik, draft);
}

const ofServices = dialects.filter((one) => one.ofServices);

/** Whether a Service has annotations that an Ingress controller reads. */
export const hasDialectAnnotations = ({ metadata }: KubeObject): boolean =>
  Object.keys(metadata.annotations ?? {}).some((name) => ofServices.some(({ prefix }) => prefix.test(name)));

/** The length of the annotations that may be an Ingress controller's. */
export const dialectBytesOf = ({ metadata }: KubeObject): number =>
  Object.entries(metadata.annotations ?? {}).reduce(
    (sum, [name, value]) => sum + name.length + (dialects.some(({ prefix }) => prefix.test(name)) ? value.length : 0),
    0,
  );

/** Applies the annotations to the draft. */
function read({ metadata }: Pick<KubeObject, 'metadata'>, draft: Draft, known: readonly Dialect[]): void {
  for (const [name, text] of Object.entries(metadata.annotations ?? {})) {
    const dialect = known.find(({ prefix }) => prefix.test(name));
    const value = text.trim();
    const meant = known.includes(nginx) ? meantBy(name) : undefined;
    if (meant) addReason(draft, name, suggestionOf(meant));
    const isMistypedGuard =
      meant && (mayGuard(meant.dialect, meant.short, value) || restrictionOf(meant.short, value) !== 'none');
    if (!dialect && meant) (isMistypedGuard ? draft.closing : draft.ignored).push(name);
    if (!dialect || name === classAnnotation) continue;

    const short = name.replace(dialect.prefix, '');
    draft.prefix = name.slice(0, name.length - short.length);
    if (dialect === nginx) draft.isNginx = true;

    const reader = readerIn(dialect.readers, short);
    const isGuard = mayGuard(dialect, short, value);
    const result = attempt(() => reader?.(value, draft));
    if (result === true) continue;

    if (result instanceof RoutingError && snippets.test(short)) addReason(draft, name, result.message);
    if (nginxSnippets.test(short)) applyRequestHeaders(value, draft);
    const restriction = restrictionOf(short, value);
    const closes = isGuard || isMistypedGuard || restriction === 'diverts' || restriction === 'unknown';
    (closes ? draft.closing : draft.ignored).push(name);
  }
}

function addReason(draft: Draft, annotation: string, reason: string): void {
  draft.reasons ??= {};
  draft.reasons[annotation] = reason;
}

const readerIn = (readers: Dialect['readers'] = {}, name: string) => (Object.hasOwn(readers, name) ? readers[name] : undefined);

/** Annotations whose access rules hold for all paths of a host. */
const ofHost = /server-snippets?$|\/auth-tls-|config-(frontend|host)/;
/** Annotations that change what a path matches. */
const ofPaths = /path-?(regex|type|matcher)$|rule-type$|use-regex$|regex-prefix$/;

/** The unsupported annotations that make an Ingress's access rules reach beyond the paths that Kontiki reads. */
export const beyondPaths = ({ closing, ignored }: RouteOptions): string[] => [
  ...closing.filter((name) => ofHost.test(name) || ofHost.test(`/${meantBy(name)?.short}`)),
  ...[...closing, ...ignored].filter((name) => ofPaths.test(name)),
];

/** Objects of other controllers, to which annotations may refer. */
export interface Referred {
  traefik?: TraefikView;
  kong?: KongView;
}

/** `service`: a backend of the Ingress, since some controllers read the annotations of both. What cannot be read denies all requests. */
export function routeOptionsOf(ingress: Ingress, referred: Referred = {}, service?: Service, budget?: Budget): RouteOptions {
  const { traefik = noTraefik, kong = noKong } = referred;
  const draft = draftFor(ingress.metadata.namespace ?? '', budget);
  read(ingress, draft, dialects);
  // ingress-nginx keeps the password from pods.
  if (nginx.prefix.test(draft.login.wanted ?? '')) changeHeaders(draft, 'request', [headerChange('del', 'Authorization')]);
  applyTraefikRefs(draft, traefik);
  if (service) {
    const { wanted } = draft.login;
    read(service, draft, ofServices);
    // The proxy reads only Secrets that Ingresses reference.
    if (draft.login.wanted && !wanted) draft.closing.push(draft.login.wanted);
  }
  applyPlugins(draft, classNameOf(ingress), kong);
  if (classNameOf(ingress) === nginxClass) draft.backendOptions = { ...nginxDefaults, ...draft.backendOptions };
  return finishDraft(draft, ['Ingress', ingress.metadata.name]);
}

export const withReasons = (names: readonly string[], { reasons = {} }: RouteOptions): string[] =>
  names.map((name) => (Object.hasOwn(reasons, name) ? `${name} (${reasons[name]})` : name));

/** `service`: the Service that has the annotations; omitted if the Ingress has them. */
export const ignoredText = (names: readonly string[], service?: string): string =>
  `These annotations${service ? ` of Service ${service}` : ''} or their values are not supported and have no effect: ${names.join(', ')}`;

/** Why its annotations deny all requests. */
export function closingTexts(options: RouteOptions): string[] {
  const { closing, missing } = options;
  const unsupported = withReasons(
    closing.filter((name) => name !== missing),
    options,
  );
  const causes = [
    unsupported.length > 0 ? `these annotations or their values are not supported: ${unsupported.join(', ')}` : [],
    missing ? `basic auth has no users: add the annotation ${missing}, with the name of their Secret` : [],
  ];
  return causes.flat().map((cause) => `All requests are refused, because ${cause}`);
}
