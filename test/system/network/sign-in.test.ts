/** Requests through a real haproxy with external authentication. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { gatewayRouting } from '../../../src/routing/gateway/routing.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { merged } from '../../../src/routing/merged.ts';
import { traefikRouting } from '../../../src/routing/traefik/routing.ts';
import type { TraefikView } from '../../../src/routing/traefik/view.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { gateway, route, to, view } from '../../unit/routing/gateway/gateway-view.ts';
import { type HttpResponse, type Request, requestVia, servicePorts } from './gateway-world.ts';

const services = ['web', 'sign-in'];
const server = 'http://sign-in.default.svc.cluster.local';

/** The name and address of an external host, to which no Service routes. */
const elsewhere = (scheme: string, name: string) =>
  `${scheme}://${name}:${servicePorts('sign-in') + (scheme === 'https' ? 2 : 0)}/verify`;

function ingress(host: string, annotations: Record<string, string> = {}, path = '/', service = 'web'): Ingress {
  const backend = { service: { name: service, port: { number: 80 } } };
  const named = Object.entries(annotations).map(([name, value]) => [
    name.includes('/') ? name : `nginx.ingress.kubernetes.io/${name}`,
    value,
  ]);
  return {
    metadata: { name: host + path, namespace: 'default', annotations: Object.fromEntries(named) },
    spec: { rules: [{ host, http: { paths: [{ path, pathType: 'Prefix', backend }] } }] },
  } as unknown as Ingress;
}

const responseHeaders = { 'auth-response-headers': 'X-User, X-Asked' };
const page = { 'auth-signin': 'https://login.test/start?rm=$request_method' };
const ingresses = [
  ingress('plain.test', { 'auth-url': `${server}/verify?a=b`, ...responseHeaders }),
  ingress('page.test', { 'auth-url': `${server}/verify`, 'auth-method': 'POST', ...responseHeaders, ...page }),
  ingress('own.test', {
    'auth-url': 'https://$host/oauth2/auth',
    'auth-signin': 'https://$host/oauth2/start?rd=$escaped_request_uri',
    ...responseHeaders,
  }),
  ingress('own.test', {}, '/oauth2', 'sign-in'),
  ingress('loop.test', { 'auth-url': 'http://$host/auth' }),
  ...['silent', 'ended', 'endless', 'closes', 'closes-never', 'cut', 'status/302', 'status/404', 'status/500'].map((path) =>
    ingress(`${path.replace('/', '-')}.test`, { 'auth-url': `${server}/${path}`, ...page }),
  ),
  ingress('away.test', { 'auth-url': 'http://away.default.svc/' }),
  ingress('name.test', { 'auth-url': elsewhere('http', 'auth.outside.test') }),
  ingress('tls.test', { 'auth-url': elsewhere('https', 'auth.outside.test') }),
  ingress('address.test', { 'auth-url': elsewhere('http', '10.99.0.1') }),
  ingress('inside.test', { 'auth-url': elsewhere('http', 'loopback.outside.test') }),
  ingress('local.test', { 'auth-url': elsewhere('http', '127.0.0.1') }),
  ingress('traefik.test', { 'traefik.ingress.kubernetes.io/router.middlewares': 'default-forward@kubernetescrd' }),
];

const created = (name: string, spec: object) => ({ metadata: { name, namespace: 'default' }, spec });
const forward = { address: `${server}/moves`, trustForwardHeader: true, authResponseHeaders: ['X-User'] };
const middlewares = [
  created('forward', { forwardAuth: { ...forward, addAuthCookiesToResponse: ['more'] } }),
  created('short', {
    forwardAuth: { address: 'http://sign-in/verify', authResponseHeadersRegex: '^x-', authRequestHeaders: ['Cookie'] },
  }),
  created('valid', { forwardAuth: { address: elsewhere('https', 'auth.outside.test') } }),
  created('other', { compress: {} }),
];
const traefikRoute = (host: string, middleware: string) => {
  const services = [{ name: 'web', port: 80 }];
  return created(host, { routes: [{ match: `Host(\`${host}\`)`, middlewares: [{ name: middleware }], services }] });
};
const routes = [traefikRoute('short.test', 'short'), traefikRoute('valid.test', 'valid')];

const by = (name: string) => ({
  filters: [{ type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name } }],
});
const at = (value: string) => ({ matches: [{ path: { type: 'PathPrefix', value } }] });
const gatewayRules = [
  { ...at('/'), ...to('web') },
  { ...at('/admin'), ...to('web'), ...by('forward') },
  { ...at('/other'), ...to('web'), ...by('other') },
  { ...at('/missing'), ...to('web'), ...by('missing') },
];

const cookie = { cookie: 'user=ann' };
const long = 'x'.repeat(60_000);
const cases: [Request, string][] = [
  [{ host: 'plain.test' }, '401 Bearer'],
  [{ host: 'plain.test', path: '/x?y', method: 'POST', body: long, headers: cookie }, '200 web /x?y'],
  [{ host: 'plain.test', headers: { ...cookie, 'x-long': long } }, '200 web /'],
  [{ host: 'page.test', path: '/x?y=1&z' }, '302 https://login.test/start?rm=GET&rd=http://page.test%2Fx%3Fy%3D1%26z'],
  [{ host: 'page.test', headers: cookie }, '200 web /'],
  [{ host: 'own.test', path: '/x' }, '302 https://own.test/oauth2/start?rd=%2Fx'],
  [{ host: 'own.test', path: '/x', headers: cookie }, '200 web /x'],
  [{ host: 'own.test', path: '/oauth2/start' }, '401 Bearer'],
  [{ host: 'loop.test', headers: cookie }, '503'],
  [{ host: 'silent.test', headers: cookie }, '503'],
  [{ host: 'ended.test', headers: cookie }, '503'],
  [{ host: 'endless.test', headers: cookie }, '503'],
  [{ host: 'closes.test', headers: cookie }, '200 web /'],
  [{ host: 'closes.test' }, '302 https://login.test/start?rm=GET&rd=http://closes.test%2F'],
  [{ host: 'closes-never.test', headers: cookie }, '503'],
  [{ host: 'cut.test', headers: cookie }, '503'],
  [{ host: 'status-302.test', headers: cookie }, '503'],
  [{ host: 'status-404.test', headers: cookie }, '503'],
  [{ host: 'status-500.test', headers: cookie }, '503'],
  [{ host: 'away.test', headers: cookie }, '503'],
  [{ host: 'name.test', headers: cookie }, '200 web /'],
  [{ host: 'name.test' }, '401 Bearer'],
  [{ host: 'tls.test', headers: cookie }, '200 web /'],
  [{ host: 'address.test', headers: cookie }, '200 web /'],
  [{ host: 'inside.test', headers: cookie }, '503'],
  [{ host: 'local.test', headers: cookie }, '503'],
  [{ host: 'traefik.test' }, '302 http://sign-in.default.svc.cluster.local/login'],
  [{ host: 'traefik.test', headers: { ...cookie, 'x-user': 'root', X_User: 'root', 'x-other': 'kept' } }, '200 web /'],
  [{ host: 'short.test' }, '401 Bearer'],
  [{ host: 'short.test', headers: { ...cookie, 'x-other': 'gone', accept: 'a/b' } }, '200 web /'],
  [{ host: 'valid.test', headers: cookie }, '503'],
  [{ host: 'gateway.test', path: '/' }, '200 web /'],
  [{ host: 'gateway.test', path: '/admin' }, '302 http://sign-in.default.svc.cluster.local/login'],
  [{ host: 'gateway.test', path: '/admin', headers: cookie }, '200 web /admin'],
  [{ host: 'gateway.test', path: '/other', headers: cookie }, '500'],
  [{ host: 'gateway.test', path: '/missing', headers: cookie }, '500'],
];

const shown = ({ status, seen, headers }: HttpResponse) =>
  [status, seen ? `${seen.service} ${seen.path}` : (headers.location ?? headers['www-authenticate'])].join(' ').trim();

test('another server decides who gets in', async () => {
  const traefik = { routes, middlewares, options: [] } as unknown as TraefikView;
  const service = {
    spec: { ports: [80, servicePorts('sign-in')].map((port) => ({ port })) },
    metadata: {},
  } as unknown as Service;
  const findService = (_: string, name: string) => (services.includes(name) ? service : undefined);
  const httpRoute = route('gateway', 'gw', gatewayRules, { hostnames: ['gateway.test'] });
  const gateways = view([gateway('gw', [{}])], { HTTPRoute: [httpRoute] }, { middlewares: middlewares as never });
  const routing = merged(
    routingOf(ingresses, () => undefined, findService, { traefik }),
    traefikRouting(traefik, () => undefined, findService),
    gatewayRouting(gateways).routing,
  );
  const requests = cases.map(([request]) => request);
  const responses = await requestVia(routing, requests, services, await testCa());
  const found = responses.map((response, index) => [JSON.stringify(cases[index]![0]).slice(0, 200), shown(response)].join(' → '));
  const expected = cases.map(([request, wanted]) => [JSON.stringify(request).slice(0, 200), wanted].join(' → '));
  assert.equal(found, expected);
  const responseOf = (host: string, status = 200) =>
    responses[cases.findIndex(([one], index) => one.host === host && responses[index]!.status === status)]!;
  const requested = (host: string) => JSON.parse(responseOf(host).seen?.headers['x-asked'] ?? '{}');

  // The auth server gets the request's metadata, but no body.
  const { method, path, size, headers } = requested('plain.test');
  assert.equal([method, path, size, headers['content-length']], ['GET', '/verify?a=b', 0, undefined]);
  assert.equal(
    ['x-original-method', 'x-original-url', 'x-forwarded-uri', 'x-forwarded-for', 'x-auth-request-redirect', 'host'].map(
      (name) => headers[name],
    ),
    ['POST', 'http://plain.test/x?y', '/x?y', '127.0.0.1', '/x?y', 'sign-in.default.svc.cluster.local'],
  );
  assert.is(requested('page.test').method, 'POST');
  assert.equal([requested('short.test').headers.cookie, requested('short.test').headers.accept], ['user=ann', '*/*']);

  // Pods get the user's identity only from the auth server, and clients get its cookies.
  const { seen, headers: given } = responseOf('traefik.test');
  assert.equal(
    ['x-user', 'x_user', 'x-asked', 'x-other'].map((name) => seen?.headers[name]),
    ['ann', undefined, undefined, 'kept'],
  );
  assert.equal(given['set-cookie'], ['more=2']);
  assert.is(responseOf('short.test').seen?.headers['x-other'], undefined);
  assert.equal(responseOf('plain.test').headers['set-cookie'], ['fresh=1; Path=/', 'more=2']);
  assert.is(responseOf('traefik.test', 302).text, 'Who are you?');
});

test("an auth server's certificate is verified by the host's CAs, wherever haproxy's distribution keeps them", async () => {
  const ca = await testCa();
  const verified = created('valid', { forwardAuth: { address: elsewhere('https', 'pods.test') } });
  const view = { routes: [traefikRoute('valid.test', 'valid')], middlewares: [verified], options: [] } as unknown as TraefikView;
  const web = { spec: { ports: [{ port: 80 }] }, metadata: {} } as Service;
  const routing = traefikRouting(
    view,
    () => undefined,
    (_, name) => (name === 'web' ? web : undefined),
  );
  const responses = await requestVia(routing, [{ host: 'valid.test', headers: cookie }], services, ca, ca.ca);
  assert.equal(responses.map(shown), ['200 web /']);
});

test.run();
