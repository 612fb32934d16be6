/** No access rule is dropped, whatever leaves out its path, rule or object. */
import { rootCertificates } from 'node:tls';
import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { routeOptionsOf } from '../../../src/routing/ingress/annotations.ts';
import { differencesIn } from '../../../src/routing/ingress/differences.ts';
import { ignoredRoutingOptions } from '../../../src/routing/ingress/ignored-options.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import type { Routing } from '../../../src/routing/model.ts';
import { closedBy } from '../../../src/routing/outcomes.ts';
import { hostsInRule } from '../../../src/routing/unreadable.ts';
import { test } from '../../support/uvu.ts';
import { gateway, route, to } from './gateway/gateway-view.ts';
import { type Site, siteIngress } from './ingress/sites.ts';
import { classes, routingOfNode } from './node-objects.ts';

const range = '192.0.2.0/24';
const office = { 'whitelist-source-range': range };
const middleware = {
  kind: 'Middleware',
  metadata: { name: 'office', namespace: 'shop' },
  spec: { ipAllowList: { sourceRange: [range] } },
};

const open = siteIngress('a-open', { paths: ['/', '/taken'] });
const elsewhere = siteIngress('elsewhere', { paths: ['/'], host: 'b.test' });
const stranger = siteIngress('stranger', { paths: ['/stranger'], namespace: 'other' });
const solver = siteIngress('solver', { paths: ['/.well-known/acme-challenge/token'] });

const fromAll = { allowedRoutes: { namespaces: { from: 'All' as const } } };
const served = (objects: readonly object[], listeners: object[] = [fromAll]) =>
  routingOfNode([{ ...gateway('gw', listeners), kind: 'Gateway' }, middleware, ...objects] as KubeObject[]);

/** The Services that anybody can reach. */
function openServices({ routes, backends }: Routing): string[] {
  const used = backends.filter(({ name }) => routes.some(({ backend }) => backend === name));
  return [...new Set(used.flatMap(({ service, backendOptions }) => (backendOptions.sources ? [] : service || [])))].sort();
}

const warningsOf = (object: KubeObject) =>
  ignoredRoutingOptions(object.kind!, object, {
    classes: () => classes as never,
    ingresses: () => [open],
    service: () => undefined,
  });

const guard = (site: Site) => siteIngress('guard', site);
const metadata = { name: 'guard', namespace: 'shop' };
const ingressRoute = (match: string, more: object = {}) => ({
  kind: 'IngressRoute',
  metadata,
  spec: { routes: [{ match, middlewares: [{ name: 'office' }] }], ...more },
});
const httpRoute = (rule: object) => {
  const filters = [{ type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'sign-in' } }];
  const { spec } = route('guard', 'gw', [{ ...to('web'), filters, ...rule }]);
  const parentRefs = [{ name: 'gw', namespace: gateway('gw', []).metadata.namespace }];
  return { kind: 'HTTPRoute', metadata, spec: { ...spec, parentRefs, hostnames: ['a.test'] } };
};

const leftOut: Record<string, object> = {
  'an unsupported expression': guard({ paths: ['/(?<=a)b'], annotations: { ...office, 'use-regex': 'true' } }),
  'a path that is too long': guard({ paths: [`/${'a'.repeat(9_000)}`], annotations: office, pathType: 'Prefix' }),
  'too many expressions': guard({ paths: Array.from({ length: 101 }, (_, at) => `/${at}/[a-z]`), annotations: office }),
  'too many prefixes': guard({ paths: Array.from({ length: 1_001 }, (_, at) => `/${at}`), annotations: office }),
  "Kong's expression": guard({ paths: ['/~/admin'], annotations: { 'konghq.com/plugins': 'login' } }),
  "HAProxy's expression": guard({ paths: ['/a[0-9]'], annotations: { 'haproxy.org/allow-list': range } }),
  'another kind of path': guard({ paths: ['/a'], annotations: { ...office, 'nginx.org/path-regex': 'case_insensitive' } }),
  'an unknown server snippet': guard({ paths: ['/a'], annotations: { 'server-snippet': 'if ($http_a) { return 403; }' } }),
  'optional client certificates': guard({ paths: ['/a'], annotations: { 'auth-tls-verify-client': 'optional' } }),
  'a canary without a primary': guard({ paths: ['/a'], annotations: { ...office, canary: 'true' } }),
  'a Traefik rule that cannot be read': ingressRoute("Host('a.test') && PathPrefix('/admin')"),
  'an unknown entry point': ingressRoute('Host(`a.test`)', { entryPoints: ['internal'] }),
  'a mistyped IngressRoute': ingressRoute('Host(`a.test`)', { entryPoints: 'web' }),
  'an unsupported match of an HTTPRoute': httpRoute({ matches: [{ path: { type: 'RegularExpression', value: '/(?=a)' } }] }),
  'a mistyped HTTPRoute': httpRoute({ matches: 'all' }),
};

for (const [name, written] of Object.entries(leftOut)) {
  test(`${name} closes its namespace's paths on the host, with a warning`, () => {
    const object = written as KubeObject;
    const objects = [open, elsewhere, stranger, solver, object];

    assert.equal(openServices(served(objects)), ['elsewhere', 'solver', 'stranger']);
    assert.ok(warningsOf(object).length > 0);
  });
}

test('a rule whose host is unknown closes all hosts of its namespace', () => {
  const objects = [open, elsewhere, stranger, ingressRoute('HostRegexp(`(?i)a.test`)')];
  assert.equal(openServices(served(objects as never)), ['stranger']);
});

test('a rule that cannot be read names its hosts only if each alternative has one', () => {
  const rules = {
    "Host('a.test') && (Path('/a') || Path('/b'))": ['a.test'],
    "(Host('a.test') || Host('b.test')) && Path('/a'": ['a.test', 'b.test'],
    "Host('a.test') || PathPrefix('/admin')": [],
    "(Host('a.test') || Path('/a')) && Method('GET')": [],
    "!(Host('a.test'))": [],
  };
  for (const [rule, hosts] of Object.entries(rules)) assert.equal(hostsInRule(rule), hosts, rule);
});

test('a listener that cannot serve a guarded route closes only its own port', () => {
  const uncertified = { ...fromAll, port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'none' }] } };
  const { routes } = served([open, httpRoute({ matches: [{ path: { value: '/admin' } }] })], [fromAll, uncertified]);
  assert.equal(
    routes.flatMap(({ port, path, backend }) => (path === '' ? `${port} ${backend}` : [])),
    ['80 shop_a-open_80', '443 access_closed'],
  );
});

test("a wildcard of the namespace is closed for the rule's host only", () => {
  const wildcard = siteIngress('wildcard', { paths: ['/'], host: '*.test' });
  const { routes } = served([wildcard, leftOut["Kong's expression"] as Ingress]);
  assert.equal(
    routes.map(({ when, backend }) => [when, backend]),
    [
      [[{ what: 'host', value: 'a.test' }], 'access_closed'],
      [undefined, 'shop_wildcard_80'],
    ],
  );
});

test('what has no access rule closes nothing', () => {
  const unsupported = siteIngress('b', { paths: ['/(?<=a)b'], annotations: { 'use-regex': 'true' } });
  assert.equal(openServices(served([open, unsupported])), ['a-open']);
});

test('a path that an older Ingress has without the access rule is closed, unless that is in another namespace', () => {
  const backendsAt = (namespace: string) =>
    served([open, guard({ paths: ['/taken'], annotations: office, pathType: 'Prefix', namespace })]).routes.map(
      (one) => one.backend,
    );
  assert.equal(backendsAt('shop'), ['shop_a-open_80', 'access_closed']);
  assert.equal(backendsAt('xenon'), ['shop_a-open_80', 'shop_a-open_80']);
  assert.is(warningsOf(guard({ paths: ['/taken'], annotations: office })).length, 1);
});

test('a guarded path without a Service is closed, and so is a canary with rules of its own', () => {
  const resource = guard({ paths: ['/files'], annotations: office, pathType: 'Prefix' });
  resource.spec!.rules![0]!.http!.paths![0]!.backend = { resource: { kind: 'Bucket', name: 'files' } };
  assert.is(served([open, resource]).routes.find(({ path }) => path === '/files')?.backend, 'access_closed');

  const canary = guard({ paths: ['/'], annotations: { ...office, canary: 'true', 'canary-by-header': 'x-new' } });
  assert.equal(openServices(served([open, canary])), ['a-open']);
});

test('ssl-passthrough bypasses no access rule of its host', () => {
  const passing = siteIngress('passing', { paths: ['/'], annotations: { 'ssl-passthrough': 'true' } });
  const others = [
    [],
    [guard({ paths: ['/a'], annotations: office })],
    [ingressRoute('Host(`a.test`) && Path(`/a`)')],
    [stranger],
  ];
  assert.equal(
    others.map((more) => served([passing, ...more] as never).streams.length),
    [1, 0, 0, 0],
  );
});

test("an alias takes neither a named host nor another namespace's wildcard", () => {
  const greedy = siteIngress('aliased', { paths: ['/'], annotations: { 'server-alias': 'b.test, x.c.test, free.test' } });
  const wildcard = siteIngress('wildcard', { paths: ['/'], host: '*.c.test', namespace: 'other' });
  const { routes } = served([greedy, elsewhere, wildcard]);
  assert.equal(
    routes.flatMap(({ isAlias, host }) => (isAlias ? host : [])),
    ['free.test'],
  );
});

const aliased = siteIngress('aliased', { paths: ['/'], annotations: { 'server-alias': 'much-longer.example, *.example' } });
const routesAt = ({ routes }: Routing, host: string) => routes.filter((one) => one.host === host);

test("an alias has the guards of its host's IngressRoutes and HTTPRoutes, and a wildcard alias is closed", () => {
  const guards = [
    ingressRoute('Host(`a.test`) && PathPrefix(`/admin`)'),
    ingressRoute('PathPrefix(`/admin`)'),
    httpRoute({ matches: [{ path: { value: '/admin' } }] }),
  ];
  for (const object of guards) {
    const routing = served([aliased, object] as never);
    const written = routing.routes.findLast(({ isAlias }) => !isAlias)!;
    const { backend, priority } = routesAt(routing, 'much-longer.example').at(-1)!;
    assert.equal([backend, priority], [written.backend, written.priority && written.priority + 13]);
    assert.equal(
      routesAt(routing, '*.example').map((one) => one.backend),
      ['access_closed'],
    );
  }
});

test('an alias is closed with its host, by any kind of object', () => {
  for (const object of Object.values(leftOut)) assert.equal(openServices(served([aliased, object] as never)), []);
});

test("a guarded host's alias that has no effect is closed in the namespace's wildcard", () => {
  const wildcard = siteIngress('wildcard', { paths: ['/'], host: '*.example' });
  const withAlias = (alias: string) => guard({ paths: ['/'], annotations: { ...office, 'server-alias': alias } });
  const first = (alias: string) => routesAt(served([wildcard, withAlias(alias)]), '*.example')[0]!;

  assert.equal([first('~^b').backend, first('b.other').backend], ['access_closed', 'shop_wildcard_80']);
});

test("an ExternalName names neither a Service of the cluster nor a node's own address", () => {
  const ingress = siteIngress('x', { paths: ['/'] });
  const serviceTo = (externalName: string) => ({
    ...{ apiVersion: 'v1', kind: 'Service', metadata: { name: 'x', namespace: 'shop' } },
    spec: { type: 'ExternalName', externalName },
  });
  const outcome = (externalName: string) => {
    const { backends, problems } = routingOf(
      [ingress],
      () => undefined,
      () => serviceTo(externalName),
    );
    return backends[0]?.external ?? problems[0]?.reason;
  };

  assert.equal(outcome('NAS.example.'), { name: 'nas.example', port: 80 });
  for (const name of ['web.other.svc.cluster.local.', 'kubernetes.default.svc', '127.0.0.1', `${'x'.repeat(64)}.example`])
    assert.is(outcome(name), 'BackendMissing', name);
});

test("custom-http-errors is reported without the administrator's Service", () => {
  const ingress = siteIngress('x', { paths: ['/'], annotations: { 'custom-http-errors': '503' } });
  assert.is(differencesIn([ingress])[0]?.differences[0]?.reason, 'ErrorPagesMissing');
});

test('an IngressRoute has no timeout for responses', () => {
  const plain = { apiVersion: 'traefik.io/v1alpha1', ...ingressRoute('Host(`a.test`)') };
  assert.ok(served([plain]).backends.some((one) => one.backendOptions.mayBeQuiet));
});

test('a snippet applies whole or not at all', () => {
  const reasonsOf = (snippet: string) =>
    differencesIn([siteIngress('x', { paths: ['/'], annotations: { 'configuration-snippet': snippet } })])[0]?.differences.map(
      ({ reason }) => reason,
    );
  assert.equal(reasonsOf('more_set_headers "X-A: b" "X-C: d"; # deny'), []);
  for (const snippet of ['add_header X-A $host;', 'add_header Content-Length 1;'])
    assert.equal(reasonsOf(snippet), ['AnnotationIgnored'], snippet);
  for (const snippet of [
    'deny all; sub_filter a b;',
    'deny office;',
    'add_header X-A "b',
    'add_header a b; }',
    'deny all',
    'rewrite_by_lua_block { ngx.exit(403) }',
  ])
    assert.equal(reasonsOf(snippet), ['AccessClosed'], snippet);
});

const withAnnotation = (name: string, value: string) => siteIngress('x', { paths: ['/'], annotations: { [name]: value } });
const isClosed = (ingress: Ingress) => routeOptionsOf(ingress).closing.length > 0;

test('a snippet that is left out closes if it diverts some clients', () => {
  for (const ingress of [
    withAnnotation('configuration-snippet', 'if ($http_x_token != "s") { return 302 https://login.test; }'),
    withAnnotation('configuration-snippet', 'if ($remote_addr != 10.0.0.1) { rewrite ^ / redirect; }'),
    withAnnotation('server-snippet', 'location /admin { if ($cookie_user = "") { return 302 /login; } }'),
  ]) {
    assert.ok(isClosed(ingress));
  }
});

test('a snippet that is left out and answers for some pages closes its Ingress', () => {
  for (const ingress of [
    withAnnotation('server-snippet', 'location = /healthz { return 200 ok; }'),
    withAnnotation('configuration-snippet', 'rewrite ^/old-page$ /new-page permanent; expires 1h;'),
    withAnnotation('configuration-snippet', 'if ($request_uri ~* ^/blog) { rewrite ^ https://blog.test/ redirect; }'),
    withAnnotation('configuration-snippet', 'if ($http_user_agent ~* Mobile) { return 302 https://m.test/; }'),
    withAnnotation('server-snippet', 'location /admin { return 301 /; } gzip on; keepalive_timeout 5;'),
  ]) {
    assert.ok(isClosed(ingress));
  }
});

test('an unknown directive and a mistyped access rule close their Ingress', () => {
  for (const ingress of [
    withAnnotation('server-snippet', 'location /admin { dney all; }'),
    withAnnotation('configuration-snippet', 'retrun 403;'),
    withAnnotation('configuration-snippet', 'proxy_set_header X-User $remote_user;'),
    withAnnotation('haproxy.org/backend-config-snippet', 'http-request redirect location / if { path /admin }'),
    withAnnotation('auht-url', 'http://login.test'),
    withAnnotation('server-snipet', 'deny all;'),
    withAnnotation('nginx.ingress.kubernete.io/whitelist-source-range', range),
  ]) {
    assert.ok(isClosed(ingress));
  }
});

test('harmless idioms that are left out close nothing', () => {
  for (const snippet of [
    "if ($host = 'www.a.test') { rewrite ^ https://a.test$request_uri permanent; }",
    'if ($http_x_forwarded_proto = http) { return 301 https://$host$request_uri; }',
    "if ($request_method = 'OPTIONS') { add_header Access-Control-Max-Age 5; return 204; }",
    'rewrite ^/api/(.*)$ /$1 break; gzip on;',
    'location = /.well-known/caldav { return 301 /dav; } keepalive_timeout 5;',
    'proxy_set_header Accept-Encoding ""; sub_filter a b; proxy_set_header Authorization $http_authorization;',
  ])
    assert.not(isClosed(withAnnotation('server-snippet', snippet)), snippet);
});

test('a snippet that is left out still removes request headers, and the warning names its line', () => {
  const ingress = withAnnotation(
    'configuration-snippet',
    'proxy_set_header X-User "";\n\nmore_set_headers "Request-Id: $req_id";',
  );
  assert.equal(routeOptionsOf(ingress).backendOptions, { requestHeaders: [{ verb: 'del', name: 'X-User', value: '' }] });
  assert.match(differencesIn([ingress])[0]!.differences[0]!.message, 'line 3: more_set_headers Request-Id: $req_id');
});

test('the warning for a mistyped annotation names the likely one', () => {
  for (const name of ['rewrite-targt', 'nginx.ingress.kubernete.io/rewrite-target']) {
    const ingress = withAnnotation(name, '/');
    assert.not(isClosed(ingress));
    assert.match(differencesIn([ingress])[0]!.differences[0]!.message, 'nginx.ingress.kubernetes.io/rewrite-target');
  }
});

test("client certificates on another namespace's host close only the newcomer's paths", () => {
  const [pem = ''] = rootCertificates;
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'ca' },
    data: { 'ca.crt': Buffer.from(pem).toString('base64') },
  };
  const newcomer = siteIngress('new', { paths: ['/team'], namespace: 'team', annotations: { 'auth-tls-secret': 'team/ca' } });
  newcomer.spec!.tls = [{ hosts: ['a.test'] }];
  const closedOf = (ingresses: Ingress[]) => closedBy(routingOf(ingresses, () => secret).refused ?? []);

  assert.equal(closedOf([open, newcomer]), [{ namespace: 'team', host: 'a.test' }]);
  assert.equal(closedOf([newcomer]), []);
});

test('kubectl apply warns of what the check of manifests reports', () => {
  for (const ingress of [
    guard({ paths: ['/admin(/|$(.*)'], annotations: { 'use-regex': 'true' } }),
    guard({ paths: ['/'], annotations: { ...office, 'ssl-passthrough': 'true' } }),
  ]) {
    const reported = differencesIn([ingress])[0]!.differences.map(({ message }) => message);
    const lookups = { classes: () => classes as never, ingresses: () => [], service: () => undefined };
    assert.is(reported.length, 1);
    assert.equal(ignoredRoutingOptions('Ingress', ingress, lookups), reported);
  }
});

test.run();
