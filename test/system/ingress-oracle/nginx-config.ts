/**
 * Configures Debian's nginx to serve Ingresses as ingress-nginx 1.15 does with its default settings. It knows only what the generators
 * produce, and lacks session affinity. Pure. Sources: ingress-nginx's documentation, and its controller for what that leaves open.
 */
import { outside, podIps, ports, proxyIp } from './layout.ts';
import { annotationOf, hostOf, type IngressPath, pathsOf, type Site, type SiteIngress } from './site.ts';

/** A response header that tells which location has responded: `INGRESS INDEX_OF_PATH`, or `INGRESS default`. */
export const ruleHeader = 'x-oracle-rule';

interface Location extends Pick<IngressPath, 'path'> {
  isExact: boolean;
  ingress: SiteIngress;
  /** Undefined for the location that takes the requests without a rule. */
  rule?: IngressPath;
  backend: IngressPath['backend'] | undefined;
}

/** The files that the configuration needs in its directory. */
export const nginxFiles = {
  passwords: 'passwords',
  clientCa: 'clients.pem',
  defaultCertificate: 'default.pem',
  certificate: (namespace: string, secret: string) => `${namespace}.${secret}.pem`,
};

const isCanary = (ingress: SiteIngress) => annotationOf(ingress, 'canary') === 'true';
const wildcardOf = (host: string) => host.replace(/^[^.]+/, '*');

const usesExpressions = (ingress: SiteIngress) =>
  annotationOf(ingress, 'use-regex') === 'true' || annotationOf(ingress, 'rewrite-target') !== undefined;

export function nginxConfig(sites: readonly Site[], dir: string): string {
  const ingresses = sites.flatMap((site) => (site.controller === 'ingress-nginx' ? site.ingresses : []));
  const { canaries = [], others = [] } = Object.groupBy(ingresses, (one) => (isCanary(one) ? 'canaries' : 'others'));
  const byHost = Map.groupBy(others, hostOf);
  const backends = ingresses.flatMap((one) =>
    [...pathsOf(one).map(({ backend }) => backend), one.spec.defaultBackend ?? []].flat(),
  );

  return `daemon off; user root; pid ${dir}/nginx.pid; error_log ${dir}/nginx.log;
events { worker_connections 4096; }
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((use) => `${use}_temp_path ${dir}/${use};`).join(' ')}
  server_names_hash_max_size 8192; server_names_hash_bucket_size 128; port_in_redirect off;
  proxy_http_version 1.1; proxy_buffering off; proxy_redirect off; proxy_next_upstream_tries 3;
  map $http_upgrade $connection_option { default upgrade; '' ''; }
  map $scheme $hsts { https "max-age=31536000; includeSubDomains"; }
  map $scheme $public_port { http 80; https 443; }
  ${[404, 503].map((status) => `server { listen unix:${dir}/${status}; client_max_body_size 0; return ${status}; }`).join('\n  ')}
  ${[404, 503].map((status) => `upstream status-${status} { server unix:${dir}/${status}; }`).join('\n  ')}
  ${others.flatMap(zoneLine).join('\n  ')} limit_req_log_level info;
  map $request_uri $trimmed_uri { ~^(?<trimmed>.*)/$ $trimmed; default $request_uri; }
  ${[...new Set(backends.flatMap(upstreamOf))].join('\n  ')}
  server { ${listenLines(' default_server')} ${certificateLines(nginxFiles.defaultCertificate)} return 404; }
  ${[...byHost.keys()].map((host) => serverOf(host, byHost, canaries)).join('\n  ')}
}
`;
}

const zoneOf = ({ metadata }: SiteIngress) => `${metadata.namespace}_${metadata.name}`;

function zoneLine(ingress: SiteIngress): string[] {
  const rate = annotationOf(ingress, 'limit-rpm');
  return rate ? [`limit_req_zone $binary_remote_addr zone=${zoneOf(ingress)}:1m rate=${rate}r/m;`] : [];
}

const listenLines = (options = '') =>
  `listen ${proxyIp}:${ports.nginx.http}${options}; listen ${proxyIp}:${ports.nginx.https} ssl http2${options};`;

const certificateLines = (file: string) => `ssl_certificate ${file}; ssl_certificate_key ${file};`;

const ipsOf = ({ service }: IngressPath['backend']) => (service.name === 'outside' ? [outside.ip] : (podIps[service.name] ?? []));
const upstreamName = ({ service }: IngressPath['backend']) => `${service.name}-${service.port.number}`;

/** ingress-nginx makes up to three tries, also to a single pod. */
function upstreamOf(backend: IngressPath['backend']): string[] {
  const ips = ipsOf(backend);
  const tried = ips.length === 1 ? [ips, ips, ips].flat() : ips;
  const servers = tried.map((ip) => `server ${ip}:${backend.service.port.number} max_fails=0;`);
  return ips.length > 0 ? [`upstream ${upstreamName(backend)} { ${servers.join(' ')} }`] : [];
}

/** The certificate comes from the oldest Ingress that has a rule for the host, and a `tls` section. */
function certificateOf(ingresses: readonly SiteIngress[] = []): string | undefined {
  const owner = ingresses.find(({ spec }) => spec.tls);
  const secret = owner?.spec.tls?.[0].secretName;
  if (!owner || !secret) return undefined;

  return secret === 'missing' ? nginxFiles.defaultCertificate : nginxFiles.certificate(owner.metadata.namespace, secret);
}

function serverOf(host: string, byHost: ReadonlyMap<string, SiteIngress[]>, canaries: readonly SiteIngress[]): string {
  const ingresses = byHost.get(host)!;
  const first = (name: string) => ingresses.map((one) => annotationOf(one, name)).find(Boolean);
  const certificate = certificateOf(ingresses) ?? certificateOf(byHost.get(wildcardOf(host)));
  const name = host.startsWith('*.') ? `~^[\\w-]+${host.slice(1).replaceAll('.', '\\.')}$` : host;

  const locations = locationsOf(ingresses);
  const appRoot = locations.map(({ ingress }) => annotationOf(ingress, 'app-root')).find(Boolean);
  const server = {
    hasCertificate: certificate !== undefined,
    checksClients: first('auth-tls-secret') !== undefined,
    hasExpressions: locations.some(({ ingress }) => usesExpressions(ingress)),
    canary: canaries.find((one) => hostOf(one) === host),
  };

  return [
    `server { ${listenLines()} server_name ${name} ${first('server-alias') ?? ''};`,
    certificateLines(certificate ?? nginxFiles.defaultCertificate),
    server.checksClients ? `ssl_client_certificate ${nginxFiles.clientCa}; ssl_verify_client on;` : '',
    first('server-snippet') ?? '',
    appRoot ? `if ($uri = /) { return 302 $scheme://$http_host${appRoot}; }` : '',
    ...ingresses.flatMap(authLocations),
    ...withoutDuplicates(locations, server.hasExpressions).map((location) => locationText(location, server)),
    '}',
    ...(ingresses.some((one) => annotationOf(one, 'from-to-www-redirect') === 'true') ? [redirectingServer(host)] : []),
  ].join('\n    ');
}

const redirectingServer = (host: string) =>
  `server { ${listenLines()} server_name ${host.replace('www.', '')}; return 308 $scheme://${host}$trimmed_uri; }`;

/** Longest path first, which is the order of regular expressions. The oldest Ingress gets a path, and the requests without a rule. */
function locationsOf(ingresses: readonly SiteIngress[]): Location[] {
  const written = ingresses.flatMap((ingress) =>
    pathsOf(ingress).map((rule) => ({
      ingress,
      rule,
      path: rule.path,
      isExact: rule.pathType === 'Exact',
      backend: rule.backend,
    })),
  );
  written.sort((a, b) => b.path.length - a.path.length || Number(a.path < b.path) - Number(a.path > b.path));
  const hasExact = (path: string) => written.some((one) => one.isExact && one.path === path);

  const all = written.flatMap((one): Location[] => {
    if (one.rule.pathType !== 'Prefix' || one.path === '/' || usesExpressions(one.ingress)) return [one];
    return [{ ...one, path: one.path.replace(/\/?$/, '/') }, ...(hasExact(one.path) ? [] : [{ ...one, isExact: true }])];
  });
  const oldest = ingresses[0]!;
  if (!all.some(({ path, isExact }) => path === '/' && !isExact))
    all.push({ ingress: oldest, path: '/', isExact: false, backend: oldest.spec.defaultBackend });

  return all;
}

/** One Ingress with regular expressions turns all paths of its host into them. */
function matcherOf({ path, isExact }: Location, hasExpressions: boolean): string {
  if (hasExpressions) return `~* "^${path}"`;
  return isExact ? `= ${path}` : path;
}

function withoutDuplicates(locations: readonly Location[], hasExpressions: boolean): Location[] {
  return [...Map.groupBy(locations, (one) => matcherOf(one, hasExpressions)).values()].map(([oldest]) => oldest!);
}

interface Server {
  hasCertificate: boolean;
  checksClients: boolean;
  hasExpressions: boolean;
  canary: SiteIngress | undefined;
}

function locationText(location: Location, server: Server): string {
  const { ingress, rule } = location;
  const value = (name: string) => annotationOf(ingress, name);
  const line = (name: string, text: (value: string) => string) => (value(name) === undefined ? [] : [text(value(name)!)]);
  const redirectsToTls = value('force-ssl-redirect') === 'true' || (server.hasCertificate && value('ssl-redirect') !== 'false');
  const described = `${ingress.metadata.name} ${rule ? pathsOf(ingress).indexOf(rule) : 'default'}`;

  const lines = [
    `set $rule "${described}"; add_header ${ruleHeader} "${described}" always;`,
    'add_header Strict-Transport-Security $hsts always;',
    ...line('denylist-source-range', (range) => `deny ${range};`),
    ...['whitelist-source-range', 'allowlist-source-range'].flatMap((name) =>
      line(name, (ranges) => `allow ${ranges.replaceAll(',', '; allow')}; deny all;`),
    ),
    ...(value('enable-cors') ? corsLines(ingress) : []),
    ...line('auth-type', () => `auth_basic "${value('auth-realm') ?? ''}"; auth_basic_user_file ${nginxFiles.passwords};`),
    ...(value('auth-url') ? externalAuthLines(ingress) : []),
    ...line('limit-rpm', (rate) => `limit_req zone=${zoneOf(ingress)} burst=${5 * Number(rate)} nodelay;`),
    `client_max_body_size ${value('proxy-body-size') ?? '1m'};`,
    `proxy_connect_timeout ${value('proxy-connect-timeout') ?? 5}s; proxy_read_timeout ${value('proxy-read-timeout') ?? 60}s;`,
    ...requestHeaderLines(ingress, server),
    // Debian's nginx lacks the module that has more_set_headers.
    ...line('configuration-snippet', (text) => text.replace(/more_set_headers "(.+?): (.+)";/, 'add_header $1 "$2" always;')),
    ...line('temporal-redirect', (url) => `return 302 ${url};`),
    ...line('permanent-redirect', (url) => `return 301 ${url};`),
    ...(redirectsToTls ? ['if ($scheme = http) { return 308 https://$host$trimmed_uri; }'] : []),
    ...canaryLines(location, server.canary),
    ...line('rewrite-target', (target) => `rewrite "(?i)${location.path}" ${target} break;`),
    passLine(location, server.canary),
  ];
  return `location ${matcherOf(location, server.hasExpressions)} {\n      ${lines.join('\n      ')}\n    }`;
}

const isGrpc = (ingress: SiteIngress) => annotationOf(ingress, 'backend-protocol') === 'GRPC';
const setHeader = (ingress: SiteIngress) => (isGrpc(ingress) ? 'grpc_set_header' : 'proxy_set_header');

function requestHeaderLines(ingress: SiteIngress, { checksClients }: Server): string[] {
  const headers = {
    Host: annotationOf(ingress, 'upstream-vhost') ?? '$http_host',
    Upgrade: '$http_upgrade',
    Connection: '$connection_option',
    Proxy: '',
    'X-Request-ID': '$request_id',
    'X-Real-IP': '$remote_addr',
    'X-Forwarded-For': '$remote_addr',
    'X-Forwarded-Host': '$http_host',
    'X-Forwarded-Port': '$public_port',
    'X-Forwarded-Proto': '$scheme',
    'X-Forwarded-Scheme': '$scheme',
    'X-Scheme': '$scheme',
    'X-Original-Forwarded-For': '$http_x_forwarded_for',
    'X-Original-Forwarded-Host': '$http_x_forwarded_host',
    ...(annotationOf(ingress, 'auth-type') && { Authorization: '' }),
    ...(checksClients && {
      'ssl-client-verify': '$ssl_client_verify',
      'ssl-client-subject-dn': '$ssl_client_s_dn',
      'ssl-client-issuer-dn': '$ssl_client_i_dn',
    }),
  };
  return Object.entries(headers).map(([name, text]) => `${setHeader(ingress)} ${name} "${text}";`);
}

function corsLines(ingress: SiteIngress): string[] {
  const value = (name: string) => annotationOf(ingress, `cors-${name}`);
  const allowed = value('allow-origin')?.replaceAll('.', '\\.').replace('*', '[a-z0-9-]+').replaceAll(', ', '|');
  const headers = {
    'Allow-Origin': allowed ? '$http_origin' : '*',
    'Allow-Credentials': value('allow-credentials') === 'false' ? '' : 'true',
    'Allow-Methods': value('allow-methods') ?? 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
    'Allow-Headers':
      value('allow-headers') ??
      'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization',
    'Expose-Headers': value('expose-headers') ?? '',
    'Max-Age': value('max-age') ?? '1728000',
  };

  const settings = Object.values(headers).map((text, index) => `set $cors${index} "${text}";`);
  const condition = allowed ? `$http_origin ~* "(${allowed})$"` : '$request_method';
  return [
    `if (${condition}) { ${settings.join(' ')} set $cors_method $request_method; }`,
    ...Object.keys(headers).map((name, index) => `add_header Access-Control-${name} $cors${index} always;`),
    'if ($cors_method = OPTIONS) { return 204; }',
  ];
}

const authPath = ({ metadata }: SiteIngress) => `/_auth-${metadata.name}`;

function externalAuthLines(ingress: SiteIngress): string[] {
  const copiesUser = annotationOf(ingress, 'auth-response-headers') !== undefined;
  return [
    `auth_request ${authPath(ingress)}; auth_request_set $auth_cookie $upstream_http_set_cookie; add_header Set-Cookie $auth_cookie;`,
    ...(copiesUser ? [`auth_request_set $auth_user $upstream_http_x_user; ${setHeader(ingress)} X-User $auth_user;`] : []),
    ...(annotationOf(ingress, 'auth-signin') ? [`error_page 401 = @sign-in-${ingress.metadata.name};`] : []),
  ];
}

function authLocations(ingress: SiteIngress): string[] {
  const [url, method, page] = ['auth-url', 'auth-method', 'auth-signin'].map((name) => annotationOf(ingress, name));
  if (!url) return [];

  const headers = {
    Host: new URL(url).hostname,
    'Content-Length': '',
    'X-Forwarded-Proto': '',
    'X-Request-ID': '$request_id',
    'X-Original-URL': '$scheme://$http_host$request_uri',
    'X-Original-Method': '$request_method',
    'X-Sent-From': 'nginx-ingress-controller',
    'X-Real-IP': '$remote_addr',
    'X-Forwarded-For': '$remote_addr',
    'X-Auth-Request-Redirect': '$request_uri',
    ...(method && { 'X-Original-URI': '$request_uri', 'X-Scheme': '$scheme' }),
  };
  const asking = [
    `location = ${authPath(ingress)} { internal; client_max_body_size 0; proxy_pass_request_body off;`,
    ...(method ? [`proxy_method ${method};`] : []),
    ...Object.entries(headers).map(([name, text]) => `proxy_set_header ${name} "${text}";`),
    `proxy_pass ${url.replace(headers.Host, podIps.auth![0]!)}; }`,
  ];
  if (!page) return asking;

  // Debian's nginx cannot escape the URI, so the comparison decodes the parameter.
  const target = (page.includes('rd=') ? page : `${page}?rd=$scheme://$http_host$escaped_request_uri`).replace('escaped_', '');
  const cors = annotationOf(ingress, 'enable-cors') ? corsLines(ingress) : [];
  const described = `add_header ${ruleHeader} $rule always;`;
  return [...asking, `location @sign-in-${ingress.metadata.name} {`, described, ...cors, `return 302 ${target}; }`];
}

/** The canary's rule for the same path. */
function canaryRuleOf({ rule, ingress }: Location, canary: SiteIngress | undefined): IngressPath | undefined {
  if (!canary || !rule || ingress.metadata.name !== 'i1') return undefined;
  return pathsOf(canary).find(({ path, pathType }) => path === rule.path && pathType === rule.pathType);
}

/** Later lines win: the header over the cookie, and the cookie over the weight, which is all or nothing. */
function canaryLines(location: Location, canary: SiteIngress | undefined): string[] {
  const rule = canaryRuleOf(location, canary);
  if (!rule || !canary || !location.backend || ipsOf(location.backend).length === 0) return [];

  const value = (name: string) => annotationOf(canary, `canary-${name}`);
  const [main, other] = [upstreamName(location.backend), upstreamName(rule.backend)];
  const when = (variable: string, text: string, upstream: string) => `if (${variable} = ${text}) { set $chosen ${upstream}; }`;
  const byWord = (variable: string) => [when(variable, 'always', other), when(variable, 'never', main)];
  const headerValue = value('by-header-value');

  return [
    `set $chosen ${value('weight') === '100' ? other : main};`,
    ...(value('by-cookie') ? byWord('$cookie_beta') : []),
    ...(value('by-header') ? (headerValue ? [when('$http_x_beta', headerValue, other)] : byWord('$http_x_beta')) : []),
  ];
}

function passLine(location: Location, canary: SiteIngress | undefined): string {
  const { backend, ingress } = location;
  // Unlike `return`, these let the access rules come first.
  if (!backend) return 'proxy_pass http://status-404;';
  if (ipsOf(backend).length === 0) return 'proxy_pass http://status-503;';

  const upstream = canaryRuleOf(location, canary) ? '$chosen' : upstreamName(backend);
  if (isGrpc(ingress)) return `grpc_pass grpc://${upstream};`;
  return `proxy_pass ${annotationOf(ingress, 'backend-protocol') === 'HTTPS' ? 'https' : 'http'}://${upstream};`;
}
