/** Requests through a real haproxy to routes that are protected or defined in Traefik's syntax. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { Secret, Service } from '../../../src/machinery/kinds/types.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { merged } from '../../../src/routing/merged.ts';
import { traefikRouting } from '../../../src/routing/traefik/routing.ts';
import type { TraefikView } from '../../../src/routing/traefik/view.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { type HttpResponse, type Request, requestVia } from './gateway-world.ts';

const services = ['web', 'other'];
const created = (name: string, more: object = {}) => ({ metadata: { name, namespace: 'default', ...more } });

function ingress(host: string, annotations: Record<string, string> = {}, path = '/'): Ingress {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  return {
    ...created(host + path, { annotations }),
    spec: { rules: [{ host, http: { paths: [{ path, pathType: 'Prefix', backend }] } }] },
  } as unknown as Ingress;
}
const traefik = (what: string, value: string) => ({ [`traefik.ingress.kubernetes.io/router.${what}`]: value });
const by = (...names: string[]) => traefik('middlewares', names.map((name) => `default-${name}@kubernetescrd`).join());

interface Rule {
  match: string;
  middlewares?: { name: string }[];
  services?: object[];
  priority?: number;
}
const to = (...names: string[]) => ({ services: names.map((name) => ({ name, port: 80 })) });
const route = (name: string, rules: Rule[], more: object = {}) => ({ ...created(name), spec: { routes: rules, ...more } });

const middlewares = {
  auth: { basicAuth: { secret: 'users', removeHeader: true, headerField: 'X-User' } },
  office: { ipAllowList: { sourceRange: ['10.0.0.0/8'] } },
  here: { ipAllowList: { sourceRange: ['127.0.0.0/8', '::1'] } },
  forward: { forwardAuth: { address: 'http://sign-in', forwardBody: true } },
  https: { redirectScheme: { scheme: 'https' } },
  www: { redirectRegex: { regex: '^https?://www\\.([^/]+)/(.*)', replacement: 'https://$1/x,(y)/$2' } },
  strip: { stripPrefix: { prefixes: ['/api', '/v1'] } },
  add: { addPrefix: { prefix: '/new' } },
  regex: { replacePathRegex: { regex: "^/a'?b/(.*)$", replacement: '/c/$1' } },
  headers: { headers: { customRequestHeaders: { 'X-A': 'a "b" %[src]\n#c' }, frameDeny: true, stsSeconds: 9 } },
  compress: { compress: {} },
  small: { buffering: { maxRequestBodyBytes: 20_000 } },
  slow: { rateLimit: { average: 2, burst: 1, period: '1h' } },
};

const ingresses = [
  ingress('auth.test', by('auth')),
  ingress('office.test', by('office')),
  ingress('here.test', by('here', 'headers', 'compress')),
  ingress('denied.test', { 'haproxy.org/deny-list': '127.0.0.0/8' }),
  ingress('forward.test', by('forward')),
  ingress('missing.test', by('missing')),
  ingress('safe.test', traefik('entrypoints', 'websecure')),
  ingress('both.test', traefik('entrypoints', 'websecure')),
  ingress('both.test', { ...traefik('entrypoints', 'web') }, '/open'),
  ingress('www.a.test', by('www')),
  ingress('paths.test', by('strip', 'add')),
  ingress('regex.test', by('regex')),
  ingress('small.test', by('small')),
  ingress('slow.test', by('slow')),
  ingress('kong.test', { 'konghq.com/methods': 'GET,PUT', 'konghq.com/strip-path': 'true' }, '/x'),
  ingress('mixed.test'),
  ingress('mixed.test', {}, '/api'),
];

const routes = [
  route('plain', [
    { match: 'Host(`routes.test`)', ...to('web') },
    { match: 'Host(`routes.test`) && PathPrefix(`/admin`)', middlewares: [{ name: 'auth' }], ...to('web') },
    { match: 'Host(`routes.test`) && Path(`/one`) && !Method(`PUT`)', ...to('other') },
    { match: 'Host(`routes.test`) && (Headers(`X-B`, `yes`) || Query(`b=yes`))', priority: 100, ...to('other') },
    { match: 'Host(`routes.test`) && PathPrefix(`/far`) && ClientIP(`10.0.0.0/8`)', ...to('other') },
    { match: 'HostRegexp(`^[a-z]+\\.any\\.test$`) && PathRegexp(`\\.png$`)', ...to('other') },
    { match: 'Host(`odd.test`) && Lua(`x`)', ...to('web') },
    { match: 'Host(`other.test`)', ...to('elsewhere') },
  ]),
  route('general', [{ match: 'Path(`/api/general`) && Header(`X-C`, `}`)', priority: 1_000, ...to('other') }]),
  route('mixed', [{ match: 'Host(`mixed.test`) && PathPrefix(`/api/admin`)', middlewares: [{ name: 'auth' }], ...to('other') }]),
  route('http', [{ match: 'Host(`moved.test`)', middlewares: [{ name: 'https' }], ...to('web') }], { entryPoints: ['web'] }),
  route('https', [{ match: 'Host(`moved.test`)', ...to('web') }], { entryPoints: ['websecure'], tls: {} }),
  route('safe', [{ match: 'Host(`only.test`)', ...to('web') }], { tls: {} }),
  route('dashboard', [{ match: 'Host(`only.test`) && PathPrefix(`/dashboard`)', ...to('web') }], { entryPoints: ['traefik'] }),
];

const users = {
  data: { users: Buffer.from('ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/').toString('base64') },
} as unknown as Secret;
const login = { authorization: `Basic ${Buffer.from('ann:secret').toString('base64')}` };

const summarize = ({ status, seen, headers, text }: HttpResponse) =>
  [status, seen ? `${seen.service} ${seen.path}` : (headers.location ?? (text?.startsWith('<') ? '' : text?.trim()))]
    .join(' ')
    .trim();

const small = 'a'.repeat(10_000);
const closed = '403';
const cases: [Request, string][] = [
  [{ host: 'auth.test' }, '401'],
  [{ host: 'auth.test', headers: { authorization: 'Basic YW5uOng=' } }, '401'],
  [{ host: 'auth.test', headers: login }, '200 web /'],
  [{ host: 'office.test' }, closed],
  [{ host: 'here.test' }, '200 web /'],
  [{ host: 'denied.test' }, closed],
  [{ host: 'forward.test' }, closed],
  [{ host: 'missing.test' }, closed],
  [{ host: 'safe.test', path: '/x' }, '308 https://safe.test/x'],
  [{ host: 'safe.test', path: '/x', port: 443, tls: 'safe.test' }, '200 web /x'],
  [{ host: 'both.test', path: '/open/x' }, '200 web /open/x'],
  [{ host: 'both.test', path: '/x' }, '308 https://both.test/x'],
  [{ host: 'www.a.test', path: '/z' }, '302 https://a.test/x,(y)/z'],
  [{ host: 'paths.test', path: '/api/x?y' }, '200 web /new/x?y'],
  [{ host: 'paths.test', path: '/v1' }, '200 web /new'],
  [{ host: 'paths.test', path: '/v1/' }, '200 web /new/'],
  [{ host: 'paths.test', path: '/x' }, '200 web /new/x'],
  [{ host: 'regex.test', path: "/a'b/1?x" }, '200 web /c/1?x'],
  [{ host: 'small.test', method: 'POST', body: small }, '200 web /'],
  // This backend responds only after the whole body. An earlier response could arrive before haproxy finds the body too large.
  [{ host: 'small.test', path: '/mirror', method: 'POST', body: small, chunked: true }, '200 web /mirror'],
  [{ host: 'small.test', method: 'POST', body: small.repeat(3) }, '413'],
  [
    { host: 'small.test', path: '/mirror', method: 'POST', body: small.repeat(300), chunked: true },
    '413 The request body is too large.',
  ],
  [{ host: 'slow.test' }, '200 web /'],
  [{ host: 'slow.test' }, '200 web /'],
  [{ host: 'slow.test' }, '429'],
  [{ host: 'kong.test', path: '/x/y' }, '200 web /y'],
  [{ host: 'kong.test', path: '/x', method: 'DELETE' }, '404'],
  [{ host: 'routes.test', path: '/x' }, '200 web /x'],
  [{ host: 'routes.test', path: '/administrator' }, '401'],
  [{ host: 'routes.test', path: '/x/../admin' }, '401'],
  [{ host: 'routes.test', path: '//admin' }, '401'],
  [{ host: 'routes.test', path: '/admin', headers: login }, '200 web /admin'],
  [{ host: 'routes.test', path: '/one' }, '200 other /one'],
  [{ host: 'routes.test', path: '/one', method: 'PUT' }, '200 web /one'],
  [{ host: 'routes.test', path: '/one/two' }, '200 web /one/two'],
  [{ host: 'routes.test', path: '/admin', headers: { 'x-b': 'yes' } }, '200 other /admin'],
  [{ host: 'routes.test', path: '/x?b=yes' }, '200 other /x?b=yes'],
  [{ host: 'routes.test', path: '/far' }, '200 web /far'],
  [{ host: 'one.any.test', path: '/a.png' }, '200 other /a.png'],
  [{ host: 'one.any.test', path: '/a.jpg' }, '404 No Ingress or route matches this host and path.'],
  [{ host: 'odd.test' }, closed],
  [{ host: 'other.test' }, '503 No backend is available for this route.'],
  [{ host: 'mixed.test', path: '/api/x' }, '200 web /api/x'],
  [{ host: 'mixed.test', path: '/api/admin/x' }, '401'],
  [{ host: 'mixed.test', path: '/x' }, '200 web /x'],
  [{ host: 'mixed.test', path: '/api/general' }, '200 web /api/general'],
  [{ host: 'mixed.test', path: '/api/general', headers: { 'x-c': '}' } }, '200 other /api/general'],
  [{ host: 'moved.test', path: '/x?y' }, '307 https://moved.test/x?y'],
  [{ host: 'moved.test', path: '/x?y', port: 443, tls: 'moved.test' }, '200 web /x?y'],
  [{ host: 'only.test' }, '308 https://only.test/'],
  [{ host: 'only.test', port: 443, tls: 'only.test' }, '200 web /'],
];

test('passwords, addresses, entry points, paths, limits and routes', async () => {
  const view = {
    routes,
    middlewares: Object.entries(middlewares).map(([name, spec]) => ({ ...created(name), spec })),
    options: [],
  } as unknown as TraefikView;
  const service = { spec: { ports: [{ port: 80 }] }, metadata: {} } as unknown as Service;
  const findService = (_: string, name: string) => (services.includes(name) ? service : undefined);
  const routing = merged(
    routingOf(ingresses, () => users, findService, { traefik: view }),
    traefikRouting(view, () => users, findService),
  );
  const responses = await requestVia(
    routing,
    cases.map(([request]) => request),
    services,
    await testCa(),
  );
  const found = responses.map((response, index) =>
    [JSON.stringify(cases[index]![0]).slice(0, 200), summarize(response)].join(' → '),
  );
  const expected = cases.map(([request, wanted]) => [JSON.stringify(request).slice(0, 200), wanted].join(' → '));
  assert.equal(found, expected);
  const responseOf = (host: string, status = 200) =>
    responses[cases.findIndex(([one], at) => one.host === host && responses[at]!.status === status)]!;
  const { seen } = responseOf('auth.test');
  assert.equal([seen?.headers['x-user'], seen?.headers.authorization], ['ann', undefined]);
  const here = responseOf('here.test');
  assert.equal([here.seen?.headers['x-a'], here.headers['x-frame-options']], ['a "b" %[src] #c', 'DENY']);
  assert.is(responseOf('paths.test').seen?.headers['x-forwarded-prefix'], '/api');
});

test("a certificate without hosts serves its names and is the default, but replaces no host's own", async () => {
  const ca = await testCa();
  const encoded = (text: string) => Buffer.from(text).toString('base64');
  const secretOf = async (team: string, names: string[]) => {
    const { cert, key } = await ca.issue(`CN=${team}`, names);
    return [team, { metadata: {}, data: { 'tls.crt': encoded(cert), 'tls.key': encoded(key) } }] as const;
  };
  const secrets = new Map([
    await secretOf('first', ['shop.test', 'a.blog.test']),
    await secretOf('second', ['second.test']),
    await secretOf('owner', ['shop.test', '*.blog.test']),
  ]);
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  const all = [...secrets.keys()].map((namespace) => {
    const tls = [{ secretName: 'cert', hosts: namespace === 'owner' ? ['shop.test', '*.blog.test'] : [] }];
    return { metadata: { name: 'web', namespace }, spec: { tls, defaultBackend } };
  });

  const routing = routingOf(all as never, (namespace) => secrets.get(namespace) as never);
  const requests = ['shop.test', 'a.blog.test', 'second.test', 'other.test'].map((host) => ({ host, port: 443, tls: host }));
  const responses = await requestVia(routing, requests, services, ca);
  assert.equal(
    responses.map(({ by }) => by),
    ['owner', 'owner', 'second', 'first'],
  );
});

test.run();
