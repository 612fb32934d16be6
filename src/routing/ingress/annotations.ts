/**
 * Reads those annotations of other controllers that have an effect here. What should keep somebody out and is not understood closes the
 * Ingress. Pure.
 */
import type { Ingress } from '../../machinery/kind-types.ts';
import type { KubeObject, Service } from '../../machinery/types.ts';
import { classAnnotation, classNameOf } from '../class-name.ts';
import { applyPlugins, type KongView, noKong } from '../kong/view.ts';
import { applyMiddlewares, applyOptions, noTraefik, referenceOf, type TraefikView } from '../traefik/view.ts';
import { type Draft, draftFor, finished, type Wishes } from '../wishes.ts';
import { type Dialect, dialects } from './dialects.ts';

/** What annotations are called that may keep somebody out. */
const guards =
  /auth|oidc|openid|saml|jwt|ldap|allow|deny|white|black|block|cidr|source|acl|restrict|protect|forbid|waf|modsecurity|owasp|security|polic|plugin|key|client-c|client-auth|verify|middleware|entry-?point|method|protocols|snis|header-match|http-header|headers\.|override|pathmatcher|router\.tls/i;
/** They tell browsers whose scripts may read answers, and turn nobody away. */
const cors = /^cors-|^enable-cors$/;
/** They say that nothing of the kind is wanted. */
const nothing = /^(false|off|no|none|disabled?)$/i;

const snippets = /snippet|^config-/;
/**
 * Words of nginx and haproxy that turn clients away. Snippets without them change headers and the like. Each line is searched once, since
 * thousands of empty ones would take the square of that.
 */
const turnsAway =
  /(^|[;{}\n])[^\S\n]*((deny|satisfy|auth_\w+|access_by_lua\w*|limit_except|valid_referers|secure_link\w*|modsecurity\w*|internal|ssl_verify_client)\b|return\s+[145]|(http|tcp)-request\s+(\w+\s+)?(deny|reject|tarpit|silent-drop|auth|return|lua))/;

function mayGuard({ harmless }: Dialect, name: string, value: string): boolean {
  if (snippets.test(name)) return turnsAway.test(value);
  return guards.test(name) && !cors.test(name) && !harmless?.test(name) && !nothing.test(value);
}

/** Does what the objects say that Traefik's annotations name. */
function followTraefik(draft: Draft, traefik: TraefikView): void {
  const found = (kind: string, id: string, all: Parameters<typeof referenceOf>[1]) => {
    const reference = referenceOf(id, all);
    if (!reference) draft.refusals.push(`${kind} ${id}@kubernetescrd does not exist, or the name is ambiguous`);
    return reference ?? [];
  };
  applyMiddlewares(
    draft.middlewares.flatMap((id) => found('Middleware', id, traefik.middlewares)),
    traefik,
    draft,
  );
  for (const one of draft.options === undefined ? [] : [found('TLSOption', draft.options, traefik.options)].flat())
    applyOptions(one, traefik, draft);
}

const ofServices = dialects.filter((one) => one.ofServices);

/** Whether a Service has annotations that an Ingress controller reads. */
export const hasDialectAnnotations = ({ metadata }: KubeObject): boolean =>
  Object.keys(metadata.annotations ?? {}).some((name) => ofServices.some(({ prefix }) => prefix.test(name)));

/** Sets what the annotations say. */
function read({ metadata }: Pick<KubeObject, 'metadata'>, draft: Draft, known: readonly Dialect[]): void {
  for (const [name, text] of Object.entries(metadata.annotations ?? {})) {
    const dialect = known.find(({ prefix }) => prefix.test(name));
    if (!dialect || name === classAnnotation) continue;
    const short = name.replace(dialect.prefix, '');
    const value = text.trim();
    draft.prefix = name.slice(0, name.length - short.length);
    const reader = Object.hasOwn(dialect.readers, short) ? dialect.readers[short] : undefined;
    if (!reader?.(value, draft)) (mayGuard(dialect, short, value) ? draft.closing : draft.ignored).push(name);
  }
}

/** Objects of other controllers, to which annotations may refer. */
export interface Referred {
  traefik?: TraefikView;
  kong?: KongView;
}

/** `service`: one that the Ingress leads to, since some controllers read the annotations of both. */
export function wishesOf(ingress: Ingress, { traefik = noTraefik, kong = noKong }: Referred = {}, service?: Service): Wishes {
  const draft = draftFor(ingress.metadata.namespace ?? '');
  read(ingress, draft, dialects);
  followTraefik(draft, traefik);
  if (service) {
    const { wanted } = draft.login;
    read(service, draft, ofServices);
    // The server reads the Secrets that Ingresses name, and no others.
    if (draft.login.wanted && !wanted) draft.closing.push(draft.login.wanted);
  }
  applyPlugins(draft, classNameOf(ingress), kong);
  return finished(draft);
}

/** `service`: the name of the Service that has them. Left out: the Ingress has. */
export const ignoredText = (names: readonly string[], service?: string): string =>
  `These annotations${service ? ` of Service ${service}` : ''} or their values are not supported and have no effect: ${names.join(', ')}`;

export const closingText = (names: readonly string[]): string =>
  `All requests are refused, because these annotations are not supported: ${names.join(', ')}`;
