/** Generates the rules that drop the headers which clients must not send to pods. Pure. */
import type { Routing } from '../../routing/model.ts';

/** CGI, WSGI and PHP read `_` and `.` like `-`, so such a name can pass for any that a proxy or an auth server sets. */
const misspelt = '[^,]*[^a-z0-9,-][^,]*';
const isMisspelt = (name: string) => /[^a-z\d-]/i.test(name);

/** CGI turns `Proxy` into HTTP_PROXY. With `HTTP2-Settings`, a pod may upgrade to a connection whose requests pass no rule. */
const harmful = `${misspelt}|proxy|proxy-connection|http2-settings`;

/** Some routes, ingress-nginx or Traefik set these, so applications believe them, also on a route that does not. */
const ofProxies = [
  'x-(?:scheme|original-forwarded-(?:for|host)|forwarded-(?:prefix|server|scheme|uri|method))',
  '(?:(?:x-)?ssl-client-|x-forwarded-tls-client-cert)[^,]*',
  'x-(?:consumer-username|credential-identifier)',
].join('|');

/** Most requests have none of them, and pay for one search of their names. */
const dropRule = (names: string, tests = '') =>
  `http-request del-header '^(?:${names})$' -m reg if ${tests}{ req.hdr_names -m reg '(?:^|,)(?:${names})(?:,|$)' }`;

const savedAs = (name: string) => `txn.header_${Buffer.from(name.toLowerCase()).toString('hex')}`;

/** The sample for a header by which requests are routed or authenticated, also if it is dropped. */
export const clientHeader = (name: string): string => (isMisspelt(name) ? `var(${savedAs(name)})` : `req.fhdr(${name})`);

/** `fromProxy`: conditions, each of which shows that the sender may describe the original request. */
export function dropRules({ routes, backends }: Pick<Routing, 'routes' | 'backends'>, fromProxy: readonly string[]): string[] {
  const read = [
    ...routes.flatMap(({ when = [] }) => when.flatMap((one) => (one.what === 'header' ? one.name : []))),
    ...backends.flatMap(({ backendOptions: { key } }) => key?.names ?? []),
  ];
  const drops =
    fromProxy.length > 0
      ? [dropRule(harmful), dropRule(ofProxies, fromProxy.map((test) => `!${test} `).join(''))]
      : [dropRule(`${harmful}|${ofProxies}`)];
  return [
    ...[...new Set(read.filter(isMisspelt))].sort().map((name) => `http-request set-var(${savedAs(name)}) req.fhdr(${name})`),
    ...drops,
    // A proxy in the pod would remove the headers that the client names here, also ours.
    "http-request replace-value Connection '(?i)^(?!(?:upgrade|close)$).*' keep-alive",
  ];
}
