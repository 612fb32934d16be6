/** Sites that every round needs: for timeouts, streams and dying pods, and for what the generators produce too seldom. Pure. */
import { authUrl, basicAuthorization, office, password, podPorts, visitorIp } from './layout.ts';
import { forged, origins } from './probes.ts';
import { type Act, backendOf, type IngressPath, ingressOf, type Probe, type Site, type SiteIngress, withPrefix } from './site.ts';
import { traefikObject } from './traefik-sites.ts';

type Request = Pick<Probe, 'method'> & Partial<Probe>;

const withBothMethods = (act?: Act): Request[] => ['GET', 'POST'].map((method) => ({ method, ...(act && { act }) }));

const dying = (['closes', 'resets', 'dies-in-body', 'dies-in-stream'] as const).flatMap(withBothMethods);
const stalling = (['hangs', 'stalls-in-stream'] as const).flatMap(withBothMethods);
/** Long enough for the pods to act on a busy host. */
const readTimeout = { 'proxy-read-timeout': '10' };
/** Twice, so that each pod is tried first. */
const plain = [...withBothMethods(), ...withBothMethods()];

const quiet = (quietSeconds: number): Request[] =>
  (['streams', 'upgrades'] as const).map((act) => ({ method: 'GET', act, quietSeconds }));

/** Longer than the default timeouts of all three proxies. */
const longQuietSeconds = 70;

/** Each request with HTTP/1.1 and HTTP/2; a WebSocket with and without TLS. */
function probesOf(site: string, requests: readonly Request[]): Probe[] {
  return requests.flatMap((request) =>
    (request.act === 'upgrades' ? (['http', 'https'] as const) : (['http', 'h2'] as const)).map((protocol) => ({
      ...{
        protocol,
        host: `www.${site}.test`,
        target: '/',
        headers: { 'user-agent': 'oracle', 'accept-encoding': 'gzip' },
        source: visitorIp,
      },
      ...(request.method === 'POST' && { body: { bytes: 10, isChunked: false } }),
      ...request,
    })),
  );
}

export function ingressSite(
  name: string,
  service: string,
  annotations: Record<string, string>,
  requests: readonly Request[],
): Site {
  const paths = [{ path: '/', pathType: 'Prefix' as const, backend: backendOf(service) }];
  const ingress = ingressOf(
    { name: 'web', namespace: name, annotations: withPrefix(annotations) },
    { ingressClassName: 'nginx', rules: [{ host: `www.${name}.test`, http: { paths } }] },
  );
  return { name, controller: 'ingress-nginx', ingresses: [ingress], others: [], probes: probesOf(name, requests) };
}

export function routeSite(name: string, service: string, middleware: object | undefined, requests: readonly Request[]): Site {
  const route = {
    kind: 'Rule',
    match: `Host(\`www.${name}.test\`)`,
    services: [{ name: service, port: podPorts.http }],
    middlewares: middleware ? [{ name: 'only' }] : [],
  };
  const others = [
    ...(middleware ? [traefikObject('Middleware', name, 'only', middleware)] : []),
    traefikObject('IngressRoute', name, 'web', { routes: [route] }),
  ];
  return { name, controller: 'traefik', ingresses: [], others, probes: probesOf(name, requests) };
}

/** The usual way to guard a part of a site: a second Ingress. */
function guardedSite(name: string): Site {
  const targets = ['/', '/admin', '/wp-login.php', '/Private/x'];
  const site = ingressSite(
    name,
    'a',
    {},
    targets.map((target) => ({ method: 'GET', target })),
  );

  const paths = ['/(admin|metrics)', '/wp-login.*', '/private/.*'].map(
    (path): IngressPath => ({ path, pathType: 'ImplementationSpecific', backend: backendOf('a') }),
  );
  const annotations = withPrefix({ 'use-regex': 'true', 'whitelist-source-range': office.cidr });
  const rules: SiteIngress['spec']['rules'] = [{ host: `www.${name}.test`, http: { paths } }];
  site.ingresses.push(ingressOf({ name: 'office', namespace: name, annotations }, { ingressClassName: 'nginx', rules }));
  return site;
}

/** Only the first Ingress of the host has `tls`, and these annotations. */
function splitSite(name: string, annotations: Record<string, string>): Site {
  const headers = { 'ssl-client-subject-dn': 'CN=forged' };
  const requests = ['/', '/login'].map((target) => ({ method: 'GET', target, headers, showsCertificate: true }));
  const site = ingressSite(name, 'a', annotations, requests);

  const { metadata, spec } = site.ingresses[0]!;
  const paths: IngressPath[] = [{ path: '/login', pathType: 'Prefix', backend: backendOf('b') }];
  const ingresses = [
    ingressOf(metadata, { ...spec, tls: [{ secretName: 'first' }] }),
    ingressOf(
      { name: 'with-login', namespace: name, annotations: {} },
      { ...spec, rules: [{ ...spec.rules[0], http: { paths } }] },
    ),
  ];
  return { ...site, ingresses };
}

/** Three namespaces have a host each, and their own certificate for the same wildcard. */
function teamsSite(name: string): Site {
  const teams = Object.entries({ blog: 'blog', shop: 'shop', wiki: '*' }).map(([team, label]) => ({
    team,
    host: `${label}.${name}.test`,
  }));
  const site = ingressSite(
    name,
    'a',
    {},
    teams.map(({ host }) => ({ method: 'GET', host: host.replace('*', 'any') })),
  );

  const { spec } = site.ingresses[0]!;
  const ingresses = teams.map(({ team, host }) =>
    ingressOf(
      { name: team, namespace: `${name}-${team}`, annotations: {} },
      { ...spec, tls: [{ hosts: [`*.${name}.test`], secretName: 'first' }], rules: [{ ...spec.rules[0], host }] },
    ),
  );
  return { ...site, ingresses };
}

/** Debian's nginx-light cannot pass TLS through, so Traefik decides. */
function passthroughSite(name: string): Site {
  const site = ingressSite(name, 'single', { 'ssl-passthrough': 'true' }, []);
  site.ingresses[0]!.spec.rules[0].http.paths[0]!.backend = backendOf('single', podPorts.https);

  const probes = probesOf(name, [{ method: 'GET', protocol: 'https' }]);
  return { ...site, controller: 'traefik', probes };
}

/** The auth server must see what earlier middlewares have changed. */
function chainSite(name: string): Site {
  const links = {
    tenant: { headers: { customRequestHeaders: { 'X-Tenant': 'blue' } } },
    inner: { addPrefix: { prefix: '/inner' } },
    login: { forwardAuth: { address: authUrl } },
  };
  const headers = { cookie: 'user=ada', 'x-tenant': 'forged', 'accept-encoding': 'gzip', 'user-agent': 'oracle' };
  const chain = { middlewares: Object.keys(links).map((link) => ({ name: link })) };
  const site = routeSite(name, 'a', { chain }, [{ method: 'GET', headers }]);
  const objects = Object.entries(links).map(([link, spec]) => traefikObject('Middleware', name, link, spec));
  return { ...site, others: [...objects, ...site.others] };
}

/** Traefik's `Prefix` compares characters, so `/admin` guards `/admin.php`. */
function guardedPrefixSite(name: string): Site {
  const site = traefikIngressSite(name);
  const { metadata, spec } = site.ingresses[0]!;
  const annotations = {
    ...metadata.annotations,
    'traefik.ingress.kubernetes.io/router.middlewares': `${name}-office@kubernetescrd`,
  };
  const paths: IngressPath[] = [{ path: '/admin', pathType: 'Prefix', backend: backendOf('b') }];
  const guard = ingressOf({ ...metadata, name: 'admin', annotations }, { rules: [{ ...spec.rules[0], http: { paths } }] });
  return {
    ...site,
    ingresses: [...site.ingresses, guard],
    others: [traefikObject('Middleware', name, 'office', { ipAllowList: { sourceRange: [office.cidr] } })],
    probes: probesOf(name, [{ method: 'GET', target: '/admin.php' }]),
  };
}

/** Each has shown a fault that the generators find only in some rounds. */
function rareSites(): Site[] {
  const login = { 'auth-type': 'basic', 'auth-secret': 'users' };
  const withHeaders = { 'enable-cors': 'true', 'configuration-snippet': 'more_set_headers "X-Frame-Options: DENY";' };
  const authorized = { method: 'GET', headers: { authorization: basicAuthorization(password) } };
  const chunked = [1024, 1025].map((bytes) => ({ method: 'POST', body: { bytes, isChunked: true } }));
  const moved = { 'rewrite-target': '/inner', 'temporal-redirect': 'https://new.example.test$request_uri' };
  const wildcard = { 'enable-cors': 'true', 'cors-allow-origin': 'https://*.example.test' };
  const cors = { accessControlAllowOriginList: ['*'], addVaryHeader: true };

  return [
    ingressSite('login', 'a', { ...login, ...withHeaders }, [{ method: 'GET' }, authorized]),
    ingressSite('sized', 'a', { 'proxy-body-size': '1k' }, chunked),
    ingressSite('secure', 'a', { 'force-ssl-redirect': 'true' }, [{ method: 'GET', host: 'www.secure.test:8080', target: '/a' }]),
    ingressSite('dotted', 'a', {}, [{ method: 'GET', host: 'www.dotted.test.' }]),
    ingressSite('forged', 'a', {}, [{ method: 'GET', headers: forged }]),
    routeSite('forged-route', 'a', undefined, [{ method: 'GET', headers: { ...forged, 'accept-encoding': 'gzip' } }]),
    ingressSite('moved', 'a', moved, [{ method: 'GET', target: '/a?b' }]),
    ingressSite(
      'origins',
      'a',
      wildcard,
      origins.map((origin) => ({ method: 'GET', headers: { origin } })),
    ),
    chainSite('chained-route'),
    guardedPrefixSite('guarded-prefix'),
    routeSite('moved-route', 'a', { redirectRegex: { regex: '//www', replacement: '//new' } }, withBothMethods()),
    routeSite('secure-route', 'a', { redirectScheme: { scheme: 'https' } }, withBothMethods()),
    routeSite('varying-route', 'a', { headers: cors }, [{ method: 'GET' }]),
  ];
}

/** With `waitsLong`, streams are quiet for more than a minute. */
export function fixedSites(waitsLong: boolean): Site[] {
  const streams = quiet(waitsLong ? longQuietSeconds : 0);
  const patient = { 'proxy-read-timeout': '3600' };

  const waiting = [
    ingressSite('dying', 'single', {}, dying),
    ingressSite('dying-limited', 'single', { 'proxy-body-size': '1m' }, dying),
    ingressSite('stalling', 'single', readTimeout, waitsLong ? stalling : stalling.filter(({ method }) => method === 'POST')),
    ingressSite('refusing', 'refusing', {}, withBothMethods()),
    ingressSite('half-refusing', 'half-refusing', {}, plain),
    ingressSite('half-silent', 'half-silent', { 'proxy-connect-timeout': '2' }, plain),
    ingressSite('quiet', 'single', patient, streams),
    ingressSite('quiet-limited', 'single', { ...patient, 'proxy-body-size': '1m' }, streams),
    ingressSite('quiet-default', 'single', {}, streams),
    routeSite('dying-route', 'single', undefined, dying),
    routeSite('quiet-route', 'single', undefined, streams),
    routeSite('quiet-compressed', 'single', { compress: {} }, streams),
  ];

  return [
    guardedSite('guarded'),
    teamsSite('teams'),
    passthroughSite('passthrough'),
    splitSite('split', {}),
    splitSite('split-mutual', { 'auth-tls-secret': 'split-mutual/clients' }),
    ...rareSites(),
    ...waiting.map((site): Site => ({ ...site, waits: true })),
  ];
}

function traefikIngressSite(name: string): Site {
  const site = ingressSite(name, 'a', {}, [{ method: 'GET' }]);
  const { metadata, spec } = site.ingresses[0]!;
  const annotations = { 'kubernetes.io/ingress.class': 'traefik' };
  return { ...site, controller: 'traefik', ingresses: [ingressOf({ ...metadata, annotations }, { rules: spec.rules })] };
}

/** One for each of Traefik's providers. A proxy that serves them has read all objects. */
export const readySites = [
  ingressSite('ready-nginx', 'a', {}, [{ method: 'GET' }]),
  routeSite('ready-route', 'a', undefined, [{ method: 'GET' }]),
  traefikIngressSite('ready-ingress'),
];
