/** Parses external auth settings: the auth server and the request sent to it. Pure. */

import { isIP } from 'node:net';
import { unreachable } from '../lib/net/unreachable-addresses.ts';
import { type Authority, asAuthority, asId, asName, asText, type HeaderName, type Id, type Text } from './checked.ts';
import type { FindService } from './finders.ts';
import type { AuthServer, RequestPart, SignIn, Template } from './model.ts';

export interface AuthAddress {
  scheme: 'http' | 'https';
  /** Default: the request's host. */
  name?: Id;
  port: number;
  /** The path with the query. */
  path: string;
}

/** External auth settings before the server is resolved to a Service. */
export interface ExternalAuthSpec extends Omit<SignIn, 'server'> {
  /** The configuring object's namespace; names without dots are Services in it. */
  namespace: string;
  address: AuthAddress;
  /** Skips certificate verification. */
  trustsAny?: true;
}

const usualPorts = { http: 80, https: 443 };
/** Bounded by the proxy's buffer. */
const lengthMax = 2_000;

export const authorityOf = ({ scheme, name = '', port }: Pick<AuthAddress, 'scheme' | 'port'> & { name?: string }): Authority =>
  asAuthority((isIP(name) === 6 ? `[${name}]` : name) + (port === usualPorts[scheme] ? '' : `:${port}`));

/** Undefined if the text is no server URL. `own`: placeholders for the request's host. */
export function addressIn(text: string, own: readonly string[] = []): AuthAddress | undefined {
  const [, scheme, authority = '', rest = ''] = /^(https?):\/\/([^/?#@]+)([^\s#\p{Cc}]*)(?:#.*)?$/u.exec(text) ?? [];
  if ((scheme !== 'http' && scheme !== 'https') || text.length > lengthMax) return undefined;
  const path = rest.startsWith('/') ? rest : `/${rest}`;
  if (own.includes(authority)) return { scheme, port: usualPorts[scheme], path };
  const [, bare, sixth, given] = /^(?:([\w.-]{1,253})|\[([\da-f:.]+)\])(?::(\d{1,5}))?$/i.exec(authority) ?? [];
  const port = Number(given ?? usualPorts[scheme]);
  const name = (bare ?? sixth ?? '').replace(/\.$/, '').toLowerCase();
  const isGood = (bare ? name.split('.').every(Boolean) : isIP(name) === 6) && port >= 1 && port <= 65_535;
  return isGood ? { scheme, name: asId(name), port, path } : undefined;
}

/** nginx's request variables. */
const variables: Record<string, RequestPart | undefined> = {
  host: 'host',
  http_host: 'authority',
  best_http_host: 'authority',
  scheme: 'scheme',
  pass_access_scheme: 'scheme',
  request_method: 'method',
  request_uri: 'uri',
  escaped_request_uri: 'encoded-uri',
  remote_addr: 'client',
};

/** Parses text with nginx variables. Undefined if one is unknown, unless `mayBeEmpty`. */
export function templateIn(text: string, mayBeEmpty = false): Template | undefined {
  const found: Template = [];
  for (const [, braced, bare, plain] of text.matchAll(/\$\{(\w+)\}|\$(\w+)|([^$]+|\$)/g)) {
    const name = braced ?? bare ?? '';
    const part = Object.hasOwn(variables, name) ? variables[name] : undefined;
    if (part) found.push({ part });
    else if (plain && plain !== '$') found.push(asText(plain));
    else if (!mayBeEmpty) return undefined;
  }
  return found;
}

/**
 * The resolved settings, and any problem that denies all requests. The owners of the route's namespace read the problem, so there is none
 * that depends on another namespace's Services. Requests are denied all the same, since the server then has no endpoints.
 */
export function signInOf(
  spec: ExternalAuthSpec,
  routeNamespace: string,
  findService: FindService,
): { signIn: SignIn; problem?: string } {
  const { namespace, address, trustsAny, ...signIn } = spec;
  let isOwn = true;
  const { at, problem } = resolveServer(address, namespace, (serviceNamespace, name) => {
    isOwn &&= serviceNamespace === routeNamespace;
    return findService(serviceNamespace, name);
  });
  const server: AuthServer = {
    at,
    ...(address.name === undefined ? {} : { host: authorityOf(address) }),
    ...(address.scheme === 'https' ? { tls: trustsAny ? 'unchecked' : 'checked' } : {}),
  };
  return { signIn: { ...signIn, server }, ...(problem && isOwn ? { problem: `External auth is unavailable: ${problem}` } : {}) };
}

/** An ExternalName Service may point to another. */
const hopsMax = 3;

function resolveServer(
  { name, port, scheme }: AuthAddress,
  namespace: string,
  findService: FindService,
  hops = 0,
): { at: AuthServer['at']; problem?: string } {
  if (name === undefined) return { at: { here: scheme === 'https' ? 443 : 80 } };
  const family = isIP(name);
  const isBarred = family > 0 && unreachable.check(name, family === 6 ? 'ipv6' : 'ipv4');
  if (family > 0)
    return { at: { name, port }, ...(isBarred ? { problem: `${name} cannot be the IP address of a pod or a remote host` } : {}) };
  const short = name.replace(/\.svc(\.cluster\.local)?$/, '');
  const [service = '', serviceNamespace = namespace, ...more] = short.split('.');
  const found = more.length === 0 ? findService(serviceNamespace, service) : undefined;
  if (!found && short === name && name.includes('.')) return { at: { name, port } };
  const at = { namespace: asName(serviceNamespace), service: asName(service), port };
  const failed = (problem: string) => ({ at, problem });
  if (!found) return failed(`Service ${serviceNamespace}/${service} does not exist`);
  const { type, externalName = '', ports = [] } = found.spec ?? {};
  if (type === 'ExternalName') {
    const next = addressIn(`${scheme}://${externalName}:${port}`);
    if (!next || hops >= hopsMax)
      return failed(`the externalName of Service ${serviceNamespace}/${service} is invalid or forms a loop`);
    return resolveServer(next, serviceNamespace, findService, hops + 1);
  }
  return ports.some((one) => one.port === port) ? { at } : failed(`Service ${serviceNamespace}/${service} has no port ${port}`);
}

/** The ingress-nginx auth annotations, which apply only with an address. */
export interface AuthAnnotations {
  address?: AuthAddress;
  path?: Template;
  method?: Text;
  responseHeaders?: HeaderName[];
  page?: string;
  /** The query parameter that passes the original URL to the sign-in page. */
  parameter?: string;
  returnsTo?: Template;
  always?: boolean;
}

/** Undefined without an auth server. Source: documentation of ingress-nginx, "External Authentication". */
export function externalAuthOf(annotations: AuthAnnotations, namespace: string): ExternalAuthSpec | undefined {
  const { address, path = [], method, responseHeaders = [], returnsTo = [{ part: 'uri' }], always } = annotations;
  if (!address) return undefined;
  const page = annotations.page === undefined ? undefined : pageIn(annotations.page, annotations.parameter);
  return {
    namespace,
    address,
    path,
    responseHeaders,
    returnsTo,
    trustsAny: true,
    cookies: always ? 'all' : 'unless-error',
    ...(method ? { method: [method] } : {}),
    ...(page ? { page } : {}),
  };
}

/** Undefined if the text is no URL. */
export function pageIn(text: string, parameter = 'rd'): Template | undefined {
  if (!/^(https?:\/\/|\/)[^\s"'\\\p{Cc}]{0,2000}$/u.test(text)) return undefined;
  const [, query] = /\?([^#]*)/.exec(text) ?? [];
  const names = (query ?? '').split('&').map((one) => one.split('=')[0]);
  const wanted = `${parameter}=$scheme://$http_host$escaped_request_uri`;
  return templateIn(names.includes(parameter) ? text : `${text}${query === undefined ? '?' : '&'}${wanted}`, true);
}
