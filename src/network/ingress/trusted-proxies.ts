/** Finds a request's client and scheme, which a trusted proxy may state in X-Forwarded-For and X-Forwarded-Proto. Pure. */
import { asId } from '../../routing/checked.ts';
import type { Route, Routing } from '../../routing/model.ts';
import { dropRules } from './client-headers.ts';
import { inChunks } from './haproxy-text.ts';

/** With more trusted proxies in a row, the last one that is read counts as the client. */
const hopsMax = 6;
/** Haproxy allows 64 words per line. */
const rangesPerLine = 50;

/** Ports in map keys only, for requests whose client has used the other scheme than the proxy. */
const httpsAt80 = 70_080;
const httpAt443 = 70_443;

/** Sets `src`, txn.scheme and the headers that tell pods, and may change txn.port. `here`: matches subrequests. */
export function clientRules(routing: Pick<Routing, 'routes' | 'backends'>, trusted: readonly string[], here?: string): string[] {
  const headers = [
    'X-Forwarded-For %[src]',
    'X-Real-IP %[src]',
    'X-Forwarded-Host %[req.hdr(host)]',
    'X-Forwarded-Port %[dst_port]',
    'X-Forwarded-Proto %[var(txn.scheme)]',
  ];
  const isTrusting = trusted.length > 0;
  return [
    'http-request set-var(txn.scheme) ssl_fc,iif(https,http)',
    ...inChunks(trusted, rangesPerLine).map((part) => `acl is_trusted src ${part.join(' ')}`),
    ...dropRules(routing, [isTrusting ? 'is_trusted' : [], here ?? []].flat()),
    ...(isTrusting ? forwardedRules() : []),
    ...(here ? [`http-request set-src req.hdr(x-forwarded-for) if ${here}`] : []),
    ...headers.map((header) => `http-request set-header ${header}${here ? ` unless ${here}` : ''}`),
    ...(isTrusting ? otherSchemeRules : []),
  ];
}

const isOtherScheme = '{ var(txn.other_scheme) -m found }';

function forwardedRules(): string[] {
  // Only what a trusted proxy has appended counts, so the list is read from its end, up to an entry that is not trusted or no address.
  const hops = Array.from({ length: hopsMax }, (_, index) => `req.hdr_ip(x-forwarded-for,-${index + 1})`);
  const steps = hops.flatMap((hop, index) => [
    `acl has_hop_${index} ${hop} -m found`,
    `http-request set-src ${hop} if is_trusted${hops
      .slice(0, index)
      .map((_, earlier) => ` has_hop_${earlier}`)
      .join('')}`,
  ]);

  const stated = (scheme: string) => `{ req.hdr(x-forwarded-proto,-1) -i -m str ${scheme} }`;
  return [
    `http-request set-var(txn.other_scheme) str(https) if is_trusted !{ ssl_fc } ${stated('https wss')}`,
    `http-request set-var(txn.other_scheme) str(http) if is_trusted { ssl_fc } ${stated('http ws')}`,
    `http-request set-var(txn.scheme) var(txn.other_scheme) if ${isOtherScheme}`,
    // Some proxies append the client's port.
    String.raw`http-request replace-value X-Forwarded-For '^(?|([\d.]+):\d+|\[(.+)\](?::\d+)?)$' '\1' if is_trusted`,
    ...steps,
  ];
}

const otherSchemeRules = [
  `http-request set-header X-Forwarded-Port %[ssl_fc,iif(80,443)] if ${isOtherScheme}`,
  `http-request set-var(txn.port) int(${httpsAt80}) if ${isOtherScheme} { var(txn.port) -m int 80 } !{ ssl_fc }`,
  `http-request set-var(txn.port) int(${httpAt443}) if ${isOtherScheme} { var(txn.port) -m int 443 } { ssl_fc }`,
];

/** The additional routes for requests whose client has used the other scheme than the proxy. */
export function forwardedRoutes({ routes, backends }: Pick<Routing, 'routes' | 'backends'>): Route[] {
  const at = (wanted: number) => routes.filter(({ port = wanted }) => port === wanted);
  const secure = at(443);
  const secureHosts = new Set(secure.map(({ host }) => host));
  const redirectsToHttps = new Set<string>(
    backends.flatMap(({ name, backendOptions: { answer } }) =>
      answer && 'scheme' in answer && answer.scheme === 'https' && !answer.host ? name : [],
    ),
  );

  // A route that redirects to HTTPS may lack the access rules of its twin there.
  const plain = at(80).filter(({ port, host, toTls, backend }) => {
    if (port === undefined || redirectsToHttps.has(backend)) return false;
    return !toTls || (host !== '*' && !secureHosts.has(host));
  });
  const redirected = (one: Route) => (one.toTls ? { ...one, backend: asId(`tls${one.toTlsStatus ?? ''}`) } : one);
  return [
    ...[...secure, ...plain].map((one) => ({ ...one, port: httpsAt80, toTls: false })),
    ...secure.map((one) => ({ ...redirected(one), port: httpAt443, toTls: false })),
  ];
}
