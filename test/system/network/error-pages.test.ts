/** Traefik's middleware `errors`, through a real haproxy. */

import * as assert from 'uvu/assert';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { traefikRouting } from '../../../src/routing/traefik/routing.ts';
import type { TraefikView } from '../../../src/routing/traefik/view.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { type HttpResponse, type Request, requestVia } from './gateway-world.ts';

const created = (name: string, spec: object) => ({ metadata: { name, namespace: 'default' }, spec });
const errors = (status: string[], query: string, more = {}) => ({
  errors: { status, query, service: { name: 'pages', port: 'http' }, ...more },
});
const middlewares = [
  created('auth', { forwardAuth: { address: 'http://sign-in/verify' } }),
  created('login', errors(['401-403'], '/oauth2/sign_in?rd={url}')),
  created('pages', errors(['404', '500-599'], '{status}/{originalStatus}.html', { statusRewrites: { '502-503': 500 } })),
  created('huge', errors(['500'], '/huge')),
  created('away', errors(['500'], '/', { service: { name: 'down', port: 80 } })),
];
const route = (host: string, names: string[], service = 'web') =>
  created(host, {
    routes: [
      { match: `Host(\`${host}\`)`, middlewares: names.map((name) => ({ name })), services: [{ name: service, port: 80 }] },
    ],
  });
const routes = [
  route('login.test', ['login', 'pages', 'auth']),
  route('late.test', ['auth', 'login']),
  route('pages.test', ['pages']),
  route('down.test', ['pages'], 'down'),
  route('huge.test', ['huge']),
  route('away.test', ['away']),
];

const cookie = { cookie: 'user=ann' };
const cases: [Request, string][] = [
  [{ host: 'login.test', path: '/?a=1&b=2' }, '401 pages GET /oauth2/sign_in?rd=http%3A%2F%2Flogin.test%2F%3Fa%3D1%26b%3D2'],
  [{ host: 'login.test', headers: cookie }, '200 web GET /'],
  [{ host: 'login.test', path: '/fail/404', headers: cookie }, '404 pages GET /404/404.html'],
  // A middleware sees only the responses of what comes after it.
  [{ host: 'late.test' }, '401 Who are you?'],
  [
    { host: 'late.test', path: '/fail/403', headers: cookie },
    '403 pages GET /oauth2/sign_in?rd=http%3A%2F%2Flate.test%2Ffail%2F403',
  ],
  [{ host: 'pages.test', path: '/fail/502', method: 'POST', body: 'x' }, '500 pages GET /500/502.html'],
  [{ host: 'pages.test', path: '/fail/504', h2: true }, '504 pages GET /504/504.html'],
  [{ host: 'pages.test', path: '/fail/418' }, '418 web GET /fail/418'],
  [{ host: 'down.test' }, '500 pages GET /500/503.html'],
  // Without a page, clients get the original response.
  [{ host: 'huge.test', path: '/fail/500' }, '500 web GET /fail/500'],
  [{ host: 'away.test', path: '/fail/500' }, '500 web GET /fail/500'],
];

const shown = ({ status, seen, text }: HttpResponse) =>
  `${status} ${seen ? `${seen.service} ${seen.method} ${seen.path}` : text}`;

test('error responses of pods and of the auth server are replaced by the pages of a Service', async () => {
  const service = { spec: { ports: [{ name: 'http', port: 80 }] }, metadata: {} } as Service;
  const view = { routes, middlewares, options: [] } as unknown as TraefikView;
  const routing = traefikRouting(
    view,
    () => undefined,
    () => service,
  );
  assert.equal(routing.problems, []);
  const requests = cases.map(([request]) => request);
  const responses = await requestVia(routing, requests, ['web', 'pages', 'sign-in'], await testCa());
  assert.equal(
    responses.map(shown),
    cases.map(([, expected]) => expected),
  );
  const { seen, headers } = responses[2]!;
  assert.equal([seen?.headers.host, seen?.headers.cookie], ['login.test', 'user=ann']);
  assert.equal([headers['x-page'], headers['x-asked-complete']], ['yes', undefined]);
});

test.run();
