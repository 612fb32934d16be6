/** User input in Ingresses and routes. If haproxy rejected one of these texts, no further change would be applied for anyone. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { haproxyState, mapText, wholeText } from '../../../src/network/ingress/haproxy-config.ts';
import { configErrorOf } from '../../../src/network/ingress/haproxy-config-check.ts';
import { findRejectedParts, withoutParts } from '../../../src/network/ingress/rejected-parts.ts';
import { gatewayRouting } from '../../../src/routing/gateway/routing.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import type { Routing } from '../../../src/routing/model.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { gateway, route, to, view } from '../../unit/routing/gateway/gateway-view.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-haproxy-'));
const scripts = fileURLToPath(new URL('../../../src/network/ingress/', import.meta.url));
const file = join(dir, 'haproxy.cfg');
let executor: Executor;
let certificate: { cert: string; key: string };
test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
  certificate = await (await testCa()).issue('CN=test');
});
test.after(() => {
  executor.close();
  rmSync(dir, { recursive: true });
});

function problem(routing: Routing): Promise<string | undefined> {
  const sockets = { socket: `${dir}/s`, metricsSocket: `${dir}/m`, inner: '/i' };
  const settings = { dir, ...sockets, scripts, balancers: [], accessLog: false, systemCaFile: () => certificate.cert };
  const state = haproxyState(routing, () => [], settings);
  const maps = [...state.maps].map(([name, map]) => [name, mapText(map)] as const);
  const pem = certificate.key + certificate.cert;
  for (const [name, text] of [...maps, ...state.files, ...state.certificates, ['default.pem', pem] as const])
    writeFileSync(join(dir, name), text);
  writeFileSync(file, wholeText(state, 'key'));
  return configErrorOf(file, executor);
}

const cors = (more: object) => ({ filters: [{ type: 'CORS', cors: { allowOrigins: ['https://a.test'], ...more } }] });
const changed = (requestHeaderModifier: object) => ({ filters: [{ type: 'RequestHeaderModifier', requestHeaderModifier }] });
const named = (count: number) => Array.from({ length: count }, (_, index) => ({ name: `x-${index}`, value: 'a' }));
const rules: [string, object][] = [
  [
    'origins with spaces, lines and brackets',
    cors({ allowOrigins: ['https://a b', 'https://a }\n  http-request deny\n', 'https://a('] }),
  ],
  ['names of headers with signs of haproxy', cors({ allowHeaders: ['X%B', "X'"], exposeHeaders: ['X$%B', 'X#'] })],
  ['values with signs of haproxy', changed({ set: [{ name: "a%$'`|", value: '%[ "\'$X\\ #' }] })],
  ['an empty name', changed({ remove: [''] })],
  ['the character NUL', changed({ set: [{ name: 'a', value: '\0' }] })],
  ['as many conditions as there may be', { matches: [{ headers: named(16), queryParams: named(16), method: 'GET' }] }],
  ['a timeout of more than 24 days', { timeouts: { request: '1000h' } }],
];
for (const [name, rule] of rules) {
  test(`routes may have ${name}`, async () => {
    const routes = { HTTPRoute: [route('r', 'gw', [{ ...to('web'), ...rule }])] };
    assert.is(await problem(gatewayRouting(view([gateway('gw', [{}])], routes)).routing), undefined);
  });
}

const sources: [string, string][] = [
  ['hundreds of ranges', Array.from({ length: 200 }, (_, index) => `10.0.${index}.0/24`).join()],
  ['addresses in forms that few programs know', '10.1, fe80::1%eth0, 0xa.1.1.1'],
];
for (const [name, ranges] of sources) {
  test(`clients may be limited to ${name}`, async () => {
    const annotations = { 'nginx.ingress.kubernetes.io/whitelist-source-range': ranges };
    const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
    const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec };
    assert.is(await problem(routingOf([ingress as never], () => undefined)), undefined);
  });
}

const encoded = (data: Record<string, string>) =>
  Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString('base64')]));

const odd = 'a "b" \'c\' %[src] $X \\ # é\n  http-request allow\n';
const long = odd.repeat(2_000);
const oddUrl = 'a="b"&c=\'d\'%[src]%20\\{e}(f),;|`#g';
const annotated: [string, Record<string, string>][] = [
  [
    'servers for sign-in',
    {
      'nginx.ingress.kubernetes.io/auth-url': `http://a.test/?${oddUrl}`,
      'nginx.ingress.kubernetes.io/auth-signin': 'https://$host/%[src](a),b;c|`{}',
      'nginx.ingress.kubernetes.io/auth-request-redirect': `${odd.replace('$X', '')}$scheme`,
    },
  ],
  ['headers', { 'haproxy.org/request-set-header': `X-A ${odd}`, 'haproxy-ingress.github.io/headers': `X-B: "${long}"` }],
  ['realms and hosts', { 'nginx.org/basic-auth-secret': 'x', 'nginx.org/basic-auth-realm': odd, 'haproxy.org/set-host': odd }],
  ['redirects', { 'nginx.ingress.kubernetes.io/permanent-redirect': 'https://a.test/%20x{a},(b)&c=d?e#f$request_uri' }],
  [
    'methods and sizes',
    { 'konghq.com/methods': 'GET,PUT', 'nginx.org/client-max-body-size': '1m', 'haproxy.org/deny-list': '::1' },
  ],
  ['paths', { 'haproxy.org/path-rewrite': '/x', 'konghq.com/strip-path': 'true', 'ingress.kubernetes.io/rule-type': odd }],
];
for (const [name, annotations] of annotated) {
  test(`annotations may have odd ${name}`, async () => {
    const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
    const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec };
    assert.is(await problem(routingOf([ingress as never], () => undefined)), undefined);
    assert.not.match(readFileSync(file, 'utf8'), /^\s*http-request allow$/m);
  });
}

test('clients need a certificate at the hosts of an Ingress that names CAs, and only there', async () => {
  const { ca } = await testCa();
  const secrets: Record<string, object> = {
    ca: { data: encoded({ 'ca.crt': ca }) },
    shown: { type: 'kubernetes.io/tls', data: encoded({ 'tls.crt': certificate.cert, 'tls.key': certificate.key }) },
  };
  const ingress = (name: string, host: string, annotations: object) => {
    const paths = [{ path: `/${name}`, pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
    const tls = [{ secretName: 'shown', hosts: ['*.a.test'] }];
    return { metadata: { name, namespace: 'default', annotations }, spec: { rules: [{ host, http: { paths } }], tls } };
  };
  const requests = { 'nginx.ingress.kubernetes.io/auth-tls-secret': 'default/ca' };
  const ingresses = [
    ingress('one', 'x.a.test', requests),
    ingress('two', 'y.a.test', {}),
    ingress('other', 'z.b.test', requests),
  ];
  const routing = routingOf(ingresses as never[], (_, name) => secrets[name] as never);
  assert.equal(
    routing.certificates.map(({ hosts, clients }) => [hosts, clients !== undefined]),
    [
      [['*.a.test'], false],
      [['x.a.test'], true],
    ],
  );
  assert.equal(
    routing.backends.map(({ backendOptions }) => [backendOptions.isChecked === true, backendOptions.sources]),
    [
      [true, undefined],
      [true, []],
      [false, undefined],
    ],
  );
  assert.match(
    routing.problems.map(({ message }) => message).join(),
    /only for hosts listed in spec\.tls, and z\.b\.test is not listed/,
  );
  assert.is(await problem(routing), undefined);
});

const middlewares: [string, object][] = [
  [
    'server for sign-in',
    {
      forwardAuth: {
        address: `https://[fd00::1]:81/x?${oddUrl}$X`,
        authResponseHeaders: ["x!#$%&'*+.^`|~"],
        authRequestHeaders: ['__proto__'],
        authResponseHeadersRegex: "^x-(a|b)[^']+$",
        addAuthCookiesToResponse: [odd],
        authSigninURL: `https://a.test/${oddUrl}$X`,
      },
    },
  ],
  ['name of a server', { forwardAuth: { address: `https://-a_.${'b'.repeat(249)}/` } }],
  ['header', { headers: { customRequestHeaders: { 'X-A': odd, "x!#$%&'*+.^`|~": 'b' }, contentSecurityPolicy: long } }],
  ['realm', { basicAuth: { secret: 'x', realm: odd, headerField: 'X-User' } }],
  ['prefix', { stripPrefix: { prefixes: [odd, '/a(b', '/x'.repeat(600)] } }],
  ['path', { replacePath: { path: odd } }],
  ['path in front', { addPrefix: { prefix: `/${'%20'.repeat(600)}` } }],
  ['expression for paths', { replacePathRegex: { regex: "^/a'(b|\\\\)[^'\\]]+,x$", replacement: '/$1,(x) "y" %[src]$1' } }],
  ['expression for origins', { headers: { accessControlAllowOriginListRegex: ["^https://(a|b)[^']+\\.test$", 'x y'] } }],
  ['expression for prefixes', { stripPrefixRegex: { regex: ["/[a-z']+", '^/x{1,3}'] } }],
  ['expression for addresses', { redirectRegex: { regex: '^https?://www\\.(.*)', replacement: 'https://$1#a,b)' } }],
  ['port', { redirectScheme: { scheme: 'https', port: '8443' } }],
  ['host', { headers: { allowedHosts: ['A.test', 'b.test'] } }],
  [
    'limit',
    { rateLimit: { average: 1, period: '1h' }, inFlightReq: { amount: 1 }, buffering: { maxRequestBodyBytes: 1 }, compress: {} },
  ],
];
for (const [name, said] of middlewares) {
  test(`middlewares may have an odd ${name}`, async () => {
    const annotations = { 'traefik.ingress.kubernetes.io/router.middlewares': 'default-m@kubernetescrd' };
    const view = {
      routes: [],
      middlewares: [{ metadata: { name: 'm', namespace: 'default' }, spec: said }],
      options: [],
    } as never;
    const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
    const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec };
    const routing = routingOf([ingress as never], () => undefined, undefined, { traefik: view });
    assert.equal(routing.backends[0]?.backendOptions.sources, undefined, JSON.stringify(routing.problems));
    assert.is(await problem(routing), undefined);
    assert.not.match(readFileSync(file, 'utf8'), /^\s*http-request allow$/m);
  });
}

test('plugins and consumers may have odd texts', async () => {
  const plugin = (name: string, config: object) => ({ metadata: { name, namespace: 'default' }, plugin: name, config });
  const changes = { rename: { headers: ['a.b:c'] }, add: { headers: [`x-a:${odd}`] }, append: { headers: [`x-b:${long}`] } };
  const plugins = [
    ...[plugin('basic-auth', { realm: odd }), plugin('key-auth', { hide_credentials: true, run_on_preflight: false })],
    ...[plugin('request-transformer', changes), plugin('response-transformer', changes), plugin('acl', { deny: [odd] })],
    ...[plugin('cors', { origins: ["(a|b)[^']+\\.test"], preflight_continue: true }), plugin('rate-limiting', { hour: 5 })],
  ];
  const secrets: Record<string, object> = {
    user: { kongCredType: 'basic-auth', username: '#%[src]$X', password: odd },
    key: { kongCredType: 'key-auth', key: '"%[src]$X\\' },
  };
  const findSecret = (_: string, name: string) => ({ metadata: {}, data: encoded(secrets[name] as never) }) as never;
  const consumers = [{ metadata: { name: 'a', namespace: 'default' }, username: odd, credentials: ['user', 'key'] }];
  const annotations = { 'konghq.com/plugins': plugins.map(({ metadata }) => metadata.name).join() };
  const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
  const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec };
  const kong = { plugins, consumers, clusterPlugins: [], classes: [] } as never;
  const routing = routingOf([ingress as never], findSecret, undefined, { kong });
  assert.equal([routing.problems, routing.userLists[0]?.users.size, routing.userLists[0]?.keys?.size], [[], 1, 1]);
  assert.is(await problem(routing), undefined);
  assert.not.match(readFileSync(file, 'utf8'), /^\s*http-request allow$/m);
});

test('browsers learn without a password that they may send one', async () => {
  const ingressAnnotations = {
    ...{ 'enable-cors': 'true', 'cors-allow-origin': 'https://*.a.test, capacitor://localhost', 'cors-expose-headers': '*' },
    ...{ 'auth-type': 'basic', 'auth-secret': 'users' },
  };
  const annotations = Object.fromEntries(
    Object.entries(ingressAnnotations).map(([name, value]) => [`nginx.ingress.kubernetes.io/${name}`, value]),
  );
  const spec = { defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
  const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec };
  assert.is(await problem(routingOf([ingress as never], () => undefined)), undefined);
  assert.match(readFileSync(file, 'utf8'), /return status 204 .*http-request auth realm/s);
});

test('a certificate may be for thousands of hosts', async () => {
  const secret = { data: encoded({ 'tls.crt': certificate.cert, 'tls.key': certificate.key }) };
  const hosts = Array.from({ length: 3_000 }, (_, index) => `customer-${index}.example.com`);
  const ingress = { metadata: { name: 'web', namespace: 'default' }, spec: { tls: [{ secretName: 'all', hosts }] } };
  assert.is(await problem(routingOf([ingress as never], () => secret as never)), undefined);
});

test("haproxy's configuration errors are reported", async () => {
  writeFileSync(file, 'global\n  no-such-word\n');
  assert.match((await configErrorOf(file, executor)) ?? '', /no-such-word/);
});

test('the parts that haproxy rejects are found, and deny their requests while all others are served', async () => {
  const ingresses = Array.from({ length: 20 }, (_, index) => {
    const backend = { service: { name: `web-${index}`, port: { number: 80 } } };
    const rules = [{ host: `${index}.test`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
    return { metadata: { name: `web-${index}`, namespace: 'default' }, spec: { rules } };
  });
  const routing = routingOf(ingresses as never, () => undefined);
  // These stand for whatever the checks of src/routing overlook.
  const broken = routing.backends.find(({ service }) => service === 'web-7')!;
  broken.backendOptions = { methods: ['}'], host: 'a b c' } as never;
  routing.certificates.push({ name: 'default_damaged', pem: 'no certificate', hosts: ['3.test'] } as never);
  routing.routes.unshift({ ...routing.routes[0]!, when: [{ what: 'path', value: '(' as never }] });
  assert.ok(await problem(routing));
  const parts = (await findRejectedParts(routing, problem)) ?? [];
  assert.equal(
    parts.map(({ name }) => name),
    ['the rules for Service default/web-7', 'the certificate in Secret default/damaged', 'the route for 0.test'],
  );
  const served = withoutParts(routing, new Set(parts.map(({ id }) => id)));
  assert.is(await problem(served), undefined);
  const denying: string[] = served.backends.filter(({ backendOptions }) => backendOptions.answer).map(({ name }) => name);
  assert.equal(
    served.routes.filter(({ backend }) => denying.includes(backend)).map(({ host }) => host),
    ['0.test', '7.test'],
  );
});

test('a namespace with any number of rejected parts costs the others nothing', async () => {
  const ingresses = Array.from({ length: 300 }, (_, index) => {
    const backend = { service: { name: `web-${index}`, port: { number: 80 } } };
    const rules = [{ host: `${index}.test`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
    return { metadata: { name: `web-${index}`, namespace: index % 2 === 0 ? 'calm' : 'odd' }, spec: { rules } };
  });
  const rejectsOdd = async ({ backends }: Routing) => (backends.some(({ namespace }) => namespace === 'odd') ? 'no' : undefined);

  const parts = await findRejectedParts(
    routingOf(ingresses as never, () => undefined),
    rejectsOdd,
  );
  assert.equal([parts?.length, parts?.every(({ name }) => name.includes('odd/'))], [150, true]);
});

test('no part is blamed when haproxy rejects everything', async () => {
  assert.is(
    await findRejectedParts(
      routingOf([], () => undefined),
      async () => 'out of memory',
    ),
    undefined,
  );
});

test.run();
