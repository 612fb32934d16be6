/** Traefik middlewares on Ingresses: their effect here, and that unsupported ones fail closed. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Secret } from '../../../../src/machinery/kinds/types.ts';
import { backendName } from '../../../../src/routing/backend-name.ts';
import { secretsOf } from '../../../../src/routing/ingress/classes.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { middlewareProblems } from '../../../../src/routing/traefik/middlewares.ts';
import type { Middleware } from '../../../../src/routing/traefik/types.ts';
import type { TraefikView } from '../../../../src/routing/traefik/view.ts';
import { test } from '../../../support/uvu.ts';

const object = (name: string, spec: object, namespace = 'default') =>
  ({ metadata: { name, namespace }, spec }) as unknown as Middleware;
const ingressOf = (annotations: Record<string, string>) =>
  ({
    metadata: {
      name: 'a',
      namespace: 'default',
      annotations: Object.fromEntries(
        Object.entries(annotations).map(([name, value]) => [`traefik.ingress.kubernetes.io/router.${name}`, value]),
      ),
    },
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  }) as unknown as Ingress;

const users = {
  data: { users: Buffer.from('ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/').toString('base64') },
} as unknown as Secret;

function found(annotations: Record<string, string>, middlewares: Middleware[], options: Middleware[] = []) {
  const view = { routes: [], middlewares, options } as unknown as TraefikView;
  const ingress = ingressOf(annotations);
  const { routes, backends, problems, userLists } = routingOf([ingress], () => users, undefined, { traefik: view });
  const reported = problems.map(({ reason, message }) => `${reason}: ${message}`);
  return {
    backendOptions: backends[0]!.backendOptions,
    toTls: routes[0]!.toTls,
    toTlsStatus: routes[0]!.toTlsStatus,
    responseHeaders: reported,
    userLists,
    secrets: secretsOf(ingress, { traefik: view }),
  };
}

test("another namespace's middleware with the same NAMESPACE-NAME does not close a route", () => {
  const colliding = [object('b', { compress: {} }, 'default-a'), object('a-b', { ipAllowList: { sourceRange: ['10.0.0.0/8'] } })];
  assert.equal(found({ middlewares: 'default-a-b@kubernetescrd' }, colliding).backendOptions, { sources: ['10.0.0.0/8'] });
});

test('a password of a middleware, also of another namespace, is asked for', () => {
  const auth = object('basic-auth', { basicAuth: { secret: 'users', removeHeader: true, headerField: 'X-User' } }, 'other-ns');
  const { backendOptions, responseHeaders, userLists, secrets } = found({ middlewares: 'other-ns-basic-auth@kubernetescrd' }, [
    auth,
  ]);
  assert.equal(backendOptions, {
    login: { users: 'other-ns_users_any', realm: 'traefik', header: 'X-User' },
    requestHeaders: [{ verb: 'del', name: 'Authorization', value: '' }],
  });
  assert.equal([responseHeaders, userLists[0]?.users.size, secrets], [[], 1, ['other-ns/users']]);
});

const requests = object('asks', { forwardAuth: { address: 'http://sign-in' } });
const closed: [string, object | undefined][] = [
  ['Middleware default-m@kubernetescrd does not exist, or the name is ambiguous', undefined],
  ['is empty', {}],
  ['forwardAuth requires an address', { forwardAuth: { address: 'sign-in:80' } }],
  ['sets forwardBody', { forwardAuth: { address: 'http://sign-in', forwardBody: true } }],
  ['sets caSecret or certSecret', { forwardAuth: { address: 'https://sign-in', tls: { caSecret: 'ca' } } }],
  ['lists invalid header names', { forwardAuth: { address: 'http://sign-in', authResponseHeaders: ['X A'] } }],
  ['adds a second auth server, but only one is supported', { chain: { middlewares: [{ name: 'asks' }, { name: 'asks' }] } }],
  ['digestAuth is not supported', { digestAuth: { secret: 'users' } }],
  ['plugin is not supported', { plugin: { crowdsec: {} } }],
  ['oidc is not a known middleware type', { oidc: { issuer: 'https://sign-in' } }],
  ['references no Secret', { basicAuth: {} }],
  ['has a sourceRange that is not a list', { ipAllowList: { sourceRange: ['office'] } }],
  ['has a sourceRange that is not a list', { ipWhiteList: {} }],
  ['reads the client IP address from headers', { ipAllowList: { sourceRange: ['10.0.0.0/8'], ipStrategy: { depth: 1 } } }],
  ['Middleware default/missing does not exist', { chain: { middlewares: [{ name: 'missing' }] } }],
  ['is a chain that loops or is nested too deeply', { chain: { middlewares: [{ name: 'm' }] } }],
  ['(?i)x is not a valid regular expression', { redirectRegex: { regex: '(?i)x', replacement: 'y' } }],
  ['is longer than 2000 characters', { addPrefix: { prefix: '/x'.repeat(1_001) } }],
  ['"X A" is not a valid header name', { headers: { customRequestHeaders: { 'X A': 'b' } } }],
];
for (const [why, spec] of closed) {
  test(`nobody gets in by a middleware: ${JSON.stringify(spec)}`, () => {
    const { backendOptions, responseHeaders } = found(
      { middlewares: 'default-m@kubernetescrd' },
      spec ? [object('m', spec), requests] : [],
    );
    assert.equal(backendOptions.sources, []);
    assert.match(responseHeaders.join(), /^AccessClosed: All requests are refused: /);
    assert.ok(responseHeaders.join().includes(why), responseHeaders.join());
  });
}

test('a name that two middlewares can have denies all requests', () => {
  const both = [object('b-c', { compress: {} }, 'a'), object('c', { compress: {} }, 'a-b')];
  assert.equal(found({ middlewares: 'a-b-c@kubernetescrd' }, both).backendOptions.sources, []);
  const groups = [object('m', { compress: {} }), object('m', { buffering: {} })];
  assert.equal(
    found({ middlewares: 'default-m@kubernetescrd' }, groups).backendOptions,
    { compresses: true },
    'the present group counts',
  );
});

test('where client certificates are required, all requests are denied', () => {
  const options = [
    object('mtls', { clientAuth: { clientAuthType: 'RequireAndVerifyClientCert' } }),
    object('modern', { minVersion: 'x' }),
  ];
  const names = ['mtls', 'modern', 'missing'].map((name) => `default-${name}@kubernetescrd`);
  assert.equal(
    names.map((name) => found({ 'tls.options': name }, [], options).backendOptions.sources),
    [[], undefined, []],
  );
});

test('a redirect to HTTPS is permanent only if asked', () => {
  const statusOf = (permanent: unknown) =>
    found({ middlewares: 'default-safe@kubernetescrd' }, [object('safe', { redirectScheme: { scheme: 'https', permanent } })])
      .toTlsStatus ?? 308;
  assert.equal([true, false, undefined].map(statusOf), [308, 307, 307]);
});

test('chains apply all their middlewares', () => {
  const { backendOptions, toTls, responseHeaders } = found({ middlewares: 'default-all@kubernetescrd' }, [
    object('all', {
      chain: { middlewares: [{ name: 'safe' }, { name: 'office' }, { name: 'home' }, { name: 'strip' }, { name: 'add' }] },
    }),
    object('safe', { redirectScheme: { scheme: 'https', permanent: true } }),
    object('office', { ipAllowList: { sourceRange: ['10.0.0.0/8', '192.0.2.0/24'] } }),
    object('home', { ipWhiteList: { sourceRange: ['10.1.0.0/16'] } }),
    object('strip', { stripPrefix: { prefixes: ['/a.b', '/c'] } }),
    object('add', { addPrefix: { prefix: "/it's new" } }),
  ]);
  assert.equal([toTls, responseHeaders, backendOptions.sources], [true, [], ['10.1.0.0/16']]);
  assert.equal(backendOptions.paths, [
    { match: '^(?:/a\\.b|/c)/?', to: '/', forwardsPrefix: true },
    { match: '^', to: '/it%27s%20new', replacesPrefix: true },
  ]);
});

test('headers are set, removed and added for safety; limits are kept', () => {
  const { backendOptions } = found({ middlewares: 'default-h@kubernetescrd,default-l@kubernetescrd' }, [
    object('h', {
      headers: {
        customRequestHeaders: { 'X-A': 'b', 'X-B': '', Host: 'inner.test' },
        ...{ stsSeconds: 60, stsPreload: true, frameDeny: true, contentTypeNosniff: true, allowedHosts: ['A.test'] },
        ...{
          accessControlAllowOriginList: ['https://a.test'],
          accessControlAllowOriginListRegex: ['^https://[a-z]+[.]b[.]test$'],
        },
        ...{ accessControlAllowMethods: ['GET', 'PUT'] },
      },
    }),
    object('l', {
      rateLimit: { average: 100, burst: 50, period: '1m' },
      inFlightReq: { amount: 5 },
      buffering: { maxRequestBodyBytes: 9 },
    }),
  ]);
  assert.equal(backendOptions, {
    requestHeaders: [
      { verb: 'set', name: 'X-A', value: 'b' },
      { verb: 'del', name: 'X-B', value: '' },
    ],
    responseHeaders: [
      { verb: 'set', name: 'Strict-Transport-Security', value: 'max-age=60; preload' },
      { verb: 'set', name: 'X-Frame-Options', value: 'DENY' },
      { verb: 'set', name: 'X-Content-Type-Options', value: 'nosniff' },
    ],
    ...{ host: 'inner.test', hosts: ['a.test'] },
    cors: {
      ...{ origins: ['https://a.test'], originPatterns: ['^https://[a-z]+[.]b[.]test$'] },
      ...{ methods: 'GET, PUT', headers: '', credentials: false, maxAgeSeconds: 0 },
    },
    ...{
      rates: [{ most: 100, seconds: 60 }],
      limitOwner: backendName(['owner'], ['default', 'Ingress', 'a']),
      underWayMax: 5,
      bodyBytesMax: 9,
    },
  });
});

test("a burst above the average lengthens a rate's window", () => {
  const ratesOf = (rateLimit: object) =>
    found({ middlewares: 'default-a@kubernetescrd' }, [object('a', { rateLimit })]).backendOptions.rates;
  assert.equal(ratesOf({ average: 10, burst: 50 }), [{ most: 50, seconds: 5 }]);
  assert.equal(ratesOf({ average: 10, period: '100ms' }), [{ most: 100, seconds: 1 }]);
});

test('an origin that contains an asterisk allows nobody', () => {
  const headers = { accessControlAllowOriginList: ['https://*.a.test', 'https://b.test'] };
  const { cors } = found({ middlewares: 'default-a@kubernetescrd' }, [object('a', { headers })]).backendOptions;
  assert.equal(cors?.origins, ['https://b.test']);
});

test('an invalid period and a negative burst get a warning', () => {
  const warnings = (more: object) => middlewareProblems(object('rate', { rateLimit: { average: 5, ...more } })).length;
  assert.equal([{}, { period: 60 }, { period: '1m30s', burst: 0 }, { period: '500ms' }].map(warnings), [0, 0, 0, 0]);
  assert.equal([{ period: '1min' }, { period: '1d' }, { period: -1 }, { burst: -1 }].map(warnings), [1, 1, 1, 1]);
});

test.run();
