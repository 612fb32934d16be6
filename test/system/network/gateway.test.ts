/** Requests through a real haproxy, named after the Gateway API conformance tests. */

import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { boundLog } from '../../../src/network/ingress/access-log.ts';
import { datagramFrontends } from '../../../src/network/ingress/datagrams.ts';
import { asName } from '../../../src/routing/checked.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { gateway, policy, route, to, view } from '../../unit/routing/gateway/gateway-view.ts';
import { type HttpResponse, type Request, requestAll } from './gateway-world.ts';

const issuer = await testCa();
const encode = (text: string) => Buffer.from(text).toString('base64');
const secretFor = async (name: string) => {
  const { cert, key } = await issuer.issue(`CN=${name}`);
  return { data: { 'tls.crt': encode(cert), 'tls.key': encode(key) } } as never;
};
const secrets = { 'default/one': await secretFor('one'), 'default/two': await secretFor('two') };
const ended = (name: string) => ({ mode: 'Terminate' as const, certificateRefs: [{ name }] });

const path = (value: string, type = 'PathPrefix') => ({ path: { type, value } });
const header = (name: string, value: string) => ({ headers: [{ name, value }] });
const on = (host: string) => ({ hostnames: [host] });
const filter = (type: string, more: object) => ({ type, [type.replace(/^(URL|CORS|.)/, (first) => first.toLowerCase())]: more });
const redirect = (more: object) => ({ filters: [filter('RequestRedirect', more)] });
const rewrite = (more: object) => filter('URLRewrite', more);

/** The thumbprint of the ACME account. */
const mark = 'm'.repeat(43);
const mirror = (name: string, more: object = {}) => filter('RequestMirror', { backendRef: { name, port: 80 }, ...more });
const withFilter = (name: string, one: object) => to(name, { filters: [one] });
/** More accepted expressions, so that haproxy validates them too. */
const expressions = [
  '^/x/[^/\\]]+\\.(?:png|jpe?g)$',
  '/x/([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})',
  '/x/[\\w.-]+ "#\'\\$%\\{',
];

const clientsOf = (name: string) => ({
  tls: { frontend: { default: { validation: { caCertificateRefs: [{ kind: 'ConfigMap', name }] } } } },
});
const partner = await issuer.issue('CN=partner');
const untrustedIdentity = await (await testCa()).issue('CN=partner');

const httpRoutes = [
  route(
    'matching',
    'all',
    [
      { matches: [path('/'), header('version', 'one')], ...to('a') },
      { matches: [path('/v2'), header('version', 'two')], ...to('b') },
    ],
    on('matching.test'),
  ),
  route(
    'order',
    'all',
    [
      { matches: [{ ...path('/match/prefix/'), ...header('x', '1') }], ...to('c') },
      { matches: [path('/match/exact/one', 'Exact')], ...to('a') },
      { matches: [path('/match/prefix/')], ...to('b') },
      { matches: [path('/match'), { queryParams: [{ name: 'q', value: 'é x' }] }], ...to('a') },
      { matches: [{ ...path('/match'), method: 'POST' }], ...to('c') },
    ],
    on('order.test'),
  ),
  route(
    'filters',
    'all',
    [
      {
        matches: [path('/prefix/one')],
        filters: [rewrite({ path: { type: 'ReplacePrefixMatch', replacePrefixMatch: '/one' } })],
        ...to('a'),
      },
      {
        matches: [path('/strip')],
        filters: [rewrite({ path: { type: 'ReplacePrefixMatch', replacePrefixMatch: '/' } })],
        ...to('a'),
      },
      {
        matches: [path('/full')],
        filters: [rewrite({ hostname: 'new.test', path: { type: 'ReplaceFullPath', replaceFullPath: '/one' } })],
        ...to('a'),
      },
      {
        matches: [path('/headers')],
        filters: [
          filter('RequestHeaderModifier', {
            set: [{ name: 'X-Set', value: 'a "b" 100% \\ $HOME' }],
            add: [{ name: 'x-add', value: '2' }],
            remove: ['x-gone'],
          }),
          filter('ResponseHeaderModifier', { set: [{ name: 'x-answer', value: 'yes' }] }),
        ],
        ...to('a'),
      },
      { matches: [path('/missing')], ...to('missing') },
      { matches: [path('/slow')], timeouts: { request: '100ms' }, ...to('a') },
      { matches: [path('/h2c')], ...to('h2c') },
      {
        matches: [path('/cors')],
        filters: [
          filter('CORS', { allowOrigins: ['https://*.bar.com'], allowMethods: ['*'], allowCredentials: true, maxAge: 5 }),
        ],
        ...to('a'),
      },
      { matches: [path('/any-origin')], filters: [filter('CORS', { allowOrigins: ['*'], allowCredentials: true })], ...to('a') },
      { matches: [path('/trusted')], ...to('safe') },
      { matches: [path('/distrusted')], ...to('wrong') },
      { matches: [path('/none')] },
    ],
    on('filters.test'),
  ),
  route(
    'redirects',
    'all',
    [
      { matches: [path('/scheme')], ...redirect({ scheme: 'https' }) },
      { matches: [path('/port')], ...redirect({ port: 8083 }) },
      { matches: [path('/host')], ...redirect({ hostname: 'example.org', statusCode: 301 }) },
      { matches: [path('/path')], ...redirect({ path: { type: 'ReplacePrefixMatch', replacePrefixMatch: '/new' } }) },
      { matches: [path('/both')], ...redirect({ scheme: 'https', port: 8443 }) },
      ...[301, 302, 303, 307, 308].map((statusCode) => ({ matches: [path(`/${statusCode}`)], ...redirect({ statusCode }) })),
    ],
    on('redirects.test'),
  ),
  route(
    'backends',
    'all',
    [
      {
        matches: [path('/headers')],
        ...withFilter('a', filter('RequestHeaderModifier', { set: [{ name: 'x-one', value: '1' }] })),
      },
      {
        matches: [path('/answers')],
        ...withFilter('a', filter('ResponseHeaderModifier', { set: [{ name: 'x-one', value: '1' }] })),
      },
      {
        matches: [path('/rewrite')],
        ...withFilter('a', rewrite({ hostname: 'new.test', path: { type: 'ReplacePrefixMatch', replacePrefixMatch: '/new' } })),
      },
      { matches: [path('/redirect')], ...withFilter('a', filter('RequestRedirect', { hostname: 'new.test', statusCode: 307 })) },
      { matches: [path('/slow')], timeouts: { backendRequest: '100ms' }, ...to('a') },
    ],
    on('backends.test'),
  ),
  route(
    'regular',
    'all',
    [
      { matches: [{ path: { type: 'RegularExpression', value: '/api/v[0-9]+/(users|"groups")(/.*)?' } }], ...to('b') },
      { matches: [path('/api')], ...to('a') },
      { matches: [{ headers: [{ type: 'RegularExpression', name: 'x', value: 'a+ b' }] }], ...to('c') },
      { matches: [{ queryParams: [{ type: 'RegularExpression', name: 'q', value: '(a+)+' }] }], ...to('b') },
      ...expressions.map((value) => ({ matches: [{ path: { type: 'RegularExpression', value } }], ...to('h2c') })),
    ],
    on('regular.test'),
  ),
  // Of two routes with the same match the older wins, and a more specific match of any route comes first.
  route(
    'across-1',
    'all',
    [
      { matches: [path('/')], ...to('a') },
      { matches: [path('/same')], ...to('a') },
    ],
    on('across.test'),
  ),
  route(
    'across-2',
    'all',
    [
      { matches: [path('/v2')], ...to('b') },
      { matches: [path('/same')], ...to('b') },
    ],
    on('across.test'),
  ),
  route('inner', { name: 'isolated', sectionName: 'special' }, [{ matches: [path('/special')], ...to('a') }]),
  route('outer', { name: 'isolated', sectionName: 'wide' }, [{ ...to('b') }]),
  route(
    'weights',
    'all',
    [
      {
        backendRefs: [
          { name: 'a', port: 80, weight: 0 },
          { name: 'b', port: 80, weight: 3 },
          { name: 'c', port: 80, weight: 1 },
        ],
      },
    ],
    on('weights.test'),
  ),
  route(
    'mirrors',
    'all',
    [
      { matches: [path('/copies')], ...to('b') },
      {
        filters: [mirror('b'), mirror('c', { percent: 0 })],
        ...to('a', { filters: [mirror('b', { fraction: { numerator: 1, denominator: 1 } })] }),
      },
    ],
    on('mirrors.test'),
  ),
  route('secure', 'secure', [to('a'), { matches: [path('/shown')], ...to('safe') }], on('safe.test')),
  route('of-bar', { name: 'hosts', sectionName: 'bar' }, [to('a')]),
  route('of-wide-bar', { name: 'hosts', sectionName: 'wide-bar' }, [to('b')]),
  route('of-two', 'all', [to('c')], {
    parentRefs: [{ name: 'all' }, { name: 'isolated', sectionName: 'wide' }],
    ...on('both.test'),
  }),
  route('checked', 'checked', [to('a')]),
  route('partners', 'partners', [to('b')]),
];
const world = view(
  [
    gateway('all', [{}]),
    gateway('isolated', [
      { name: 'wide', port: 8080 },
      { name: 'special', port: 8080, hostname: '*.example.com' },
    ]),
    gateway(
      'secure',
      [
        { port: 443, protocol: 'HTTPS', tls: ended('one') },
        { name: 'passed', port: 443, protocol: 'TLS', hostname: 'passed.test', tls: { mode: 'Passthrough' } },
        { name: 'ended', port: 443, protocol: 'TLS', hostname: 'ended.test', tls: ended('two') },
        { name: 'again', port: 443, protocol: 'TLS', hostname: 'again.test', tls: ended('two') },
        { name: 'wide', port: 443, protocol: 'TLS', hostname: '*.wide.test', tls: { mode: 'Passthrough' } },
        { name: 'within', port: 443, protocol: 'HTTPS', hostname: 'web.wide.test', tls: ended('two') },
        { name: 'tcp', port: 5000, protocol: 'TCP' },
      ],
      { tls: { backend: { clientCertificateRef: { name: 'one' } } } },
    ),
    gateway('hosts', [
      { name: 'bar', port: 8085, hostname: 'bar.test' },
      { name: 'wide-bar', port: 8085, hostname: '*.bar.test' },
    ]),
    gateway('checked', [{ port: 8443, protocol: 'HTTPS', tls: ended('one') }], clientsOf('authority')),
    gateway('partners', [{ port: 443, protocol: 'HTTPS', hostname: 'partner.test', tls: ended('two') }], clientsOf('authority')),
  ],
  {
    HTTPRoute: httpRoutes,
    GRPCRoute: [
      route(
        'grpc',
        'all',
        [
          { matches: [{ method: { service: 'x.Echo', method: 'Say' } }], ...to('b') },
          { matches: [{ method: { method: 'Other' } }], ...to('c') },
          {
            matches: [
              { method: { type: 'RegularExpression', service: 'x[.].+', method: 'Do.*' }, headers: [{ name: 'v', value: '1' }] },
            ],
            filters: [filter('RequestHeaderModifier', { set: [{ name: 'x-one', value: '1' }] })],
            ...to('a'),
          },
          { matches: [{ method: { service: 'safe.Echo', method: 'Say' } }], ...to('safe') },
          { matches: [{ method: { service: 'mirror.Echo', method: 'Say' } }], filters: [mirror('b')], ...to('a') },
        ],
        on('grpc.test'),
      ),
    ],
    TLSRoute: [
      route('tls', 'secure', [to('tls')], on('passed.test')),
      route('wide', 'secure', [to('tls')], on('*.wide.test')),
      route('end', 'secure', [to('b')], on('ended.test')),
      route('again', 'secure', [to('safe')], on('again.test')),
    ],
    TCPRoute: [route('tcp', 'secure', [to('c')])],
  },
  {
    secrets,
    policies: [policy('safe', 'pods.test'), policy('wrong', 'other.test')],
    configMap: () => ({ data: { 'ca.crt': issuer.ca } }) as never,
  },
);

// The class orders certificates for this Gateway's hosts.
const orders = { 'kontiki.io/acme-directory': 'http://127.0.0.1:1/', 'kontiki.io/acme-thumbprint': mark };
world.classes[0]!.metadata.annotations = orders;
world.gateways[2]!.metadata.annotations = { 'kubernetes.io/tls-acme': 'true' };

const seen = ({ status, seen: got }: HttpResponse) => `${status} ${got?.service ?? '-'} ${got?.path ?? '-'}`;
const location = ({ status, headers }: HttpResponse) => `${status} ${headers.location}`;
const origin = { origin: 'https://x.bar.com', 'access-control-request-method': 'PUT' };

type Case = [name: string, request: Request, describe: (response: HttpResponse) => string, expected: string];
/** The expected responses, by test name. */
const cases: Case[] = [
  ['HTTPRouteMatching', { host: 'matching.test' }, seen, '200 a /'],
  ['HTTPRouteMatching: prefix', { host: 'matching.test', path: '/v2/x' }, seen, '200 b /v2/x'],
  ['HTTPRouteMatching: segments', { host: 'matching.test', path: '/v2x' }, seen, '200 a /v2x'],
  ['HTTPRouteMatching: header', { host: 'matching.test', headers: { version: 'two' } }, seen, '200 b /'],
  ['a host that holds a path', { host: 'order.test/match/exact', path: '/one' }, seen, '400 - -'],
  ['a host in another form', { host: 'ORDER.test:80', path: '/match/exact/one' }, seen, '200 a /match/exact/one'],
  ['HTTPRouteExactPathMatching', { host: 'order.test', path: '/match/exact/one' }, seen, '200 a /match/exact/one'],
  ['HTTPRoutePathMatchOrder', { host: 'order.test', path: '/match/prefix/two' }, seen, '200 b /match/prefix/two'],
  ['HTTPRouteHeaderMatching', { host: 'order.test', path: '/match/prefix', headers: { x: '1' } }, seen, '200 c /match/prefix'],
  ['HTTPRouteMethodMatching', { host: 'order.test', path: '/match', method: 'POST' }, seen, '200 c /match'],
  ['HTTPRouteQueryParamMatching', { host: 'order.test', path: '/x?q=%C3%A9+x' }, seen, '200 a /x?q=%C3%A9+x'],
  ['HTTPRouteQueryParamMatching: none', { host: 'order.test', path: '/x?q=e' }, seen, '404 - -'],
  ['HTTPRouteRewritePath', { host: 'filters.test', path: '/prefix/one/two?x' }, seen, '200 a /one/two?x'],
  ['HTTPRouteRewritePath: whole', { host: 'filters.test', path: '/prefix/one' }, seen, '200 a /one'],
  ['HTTPRouteRewritePath: stripped', { host: 'filters.test', path: '/strip/three' }, seen, '200 a /three'],
  ['HTTPRouteRewritePath: empty', { host: 'filters.test', path: '/strip' }, seen, '200 a /'],
  [
    'HTTPRouteRewriteHost',
    { host: 'filters.test', path: '/full/x' },
    ({ seen: got }) => `${got?.headers.host} ${got?.path}`,
    'new.test /one',
  ],
  [
    'HTTPRouteRequestHeaderModifier',
    { host: 'filters.test', path: '/headers', headers: { 'x-set': 'old', 'x-gone': '1', 'x-add': '1' } },
    ({ seen: got }) => JSON.stringify([got?.headers['x-set'], got?.headers['x-add'], got?.headers['x-gone'] ?? null]),
    JSON.stringify(['a "b" 100% \\ $HOME', '1, 2', null]),
  ],
  [
    'HTTPRouteResponseHeaderModifier',
    { host: 'filters.test', path: '/headers' },
    ({ headers }) => headers['x-answer'] ?? '',
    'yes',
  ],
  ['HTTPRouteInvalidNonExistentBackendRef', { host: 'filters.test', path: '/missing' }, seen, '500 - -'],
  ['HTTPRouteOmittedBackendRefs', { host: 'filters.test', path: '/none' }, seen, '500 - -'],
  ['HTTPRouteTimeoutRequest', { host: 'filters.test', path: '/slow?delay=60000' }, seen, '504 - -'],
  ['HTTPRouteBackendProtocolH2C', { host: 'filters.test', path: '/h2c' }, ({ seen: got }) => got?.version ?? '', '2.0'],
  ['BackendTLSPolicy', { host: 'filters.test', path: '/trusted' }, seen, '200 safe /trusted'],
  ['BackendTLSPolicy: another name', { host: 'filters.test', path: '/distrusted' }, seen, '503 - -'],
  [
    'HTTPRouteCORS',
    { host: 'filters.test', path: '/cors', method: 'OPTIONS', headers: origin },
    ({ headers }) => `${headers['access-control-allow-origin']} ${headers['access-control-allow-methods']}`,
    'https://x.bar.com PUT',
  ],
  [
    'HTTPRouteCORS: others',
    { host: 'filters.test', path: '/cors', headers: { origin: 'https://xbar.com' } },
    ({ headers }) => String(headers['access-control-allow-origin']),
    'undefined',
  ],
  [
    "HTTPRouteCORS: another origin's preflight request reaches no pod",
    { host: 'filters.test', path: '/cors', method: 'OPTIONS', headers: { ...origin, origin: 'https://xbar.com' } },
    ({ status, headers }) => `${status} ${headers['access-control-allow-origin']}`,
    '204 undefined',
  ],
  [
    'HTTPRouteCORS: any origin, with credentials',
    { host: 'filters.test', path: '/any-origin', headers: origin },
    ({ headers }) => `${headers['access-control-allow-origin']} ${headers['access-control-allow-credentials']}`,
    'https://x.bar.com true',
  ],
  ['HTTPRouteRedirectScheme', { host: 'redirects.test', path: '/scheme?x' }, location, '302 https://redirects.test/scheme?x'],
  ['HTTPRouteRedirectPort', { host: 'redirects.test', path: '/port' }, location, '302 http://redirects.test:8083/port'],
  ['HTTPRouteRedirectHostAndStatus', { host: 'redirects.test', path: '/host' }, location, '301 http://example.org/host'],
  ['HTTPRouteRedirectPath', { host: 'redirects.test', path: '/path/x' }, location, '302 http://redirects.test/new/x'],
  ['HTTPRouteRedirectPortAndScheme', { host: 'redirects.test', path: '/both' }, location, '302 https://redirects.test:8443/both'],
  ...[301, 302, 303, 307, 308].map(
    (code): Case => [
      `HTTPRoute${code}Redirect`,
      { host: 'redirects.test', path: `/${code}`, method: 'POST' },
      location,
      `${code} http://redirects.test/${code}`,
    ],
  ),
  [
    'HTTPRouteBackendRequestHeaderModifier',
    { host: 'backends.test', path: '/headers' },
    ({ seen: got }) => String(got?.headers['x-one']),
    '1',
  ],
  [
    'HTTPRouteBackendResponseHeaderModifier',
    { host: 'backends.test', path: '/answers' },
    ({ headers }) => String(headers['x-one']),
    '1',
  ],
  [
    'HTTPRouteBackendURLRewrite',
    { host: 'backends.test', path: '/rewrite/x' },
    ({ seen: got }) => `${got?.headers.host} ${got?.path}`,
    'new.test /new/x',
  ],
  ['HTTPRouteBackendRequestRedirect', { host: 'backends.test', path: '/redirect' }, location, '307 http://new.test/redirect'],
  ['HTTPRouteTimeoutBackendRequest', { host: 'backends.test', path: '/slow?delay=60000' }, seen, '504 - -'],
  ['HTTPRouteMatchingAcrossRoutes', { host: 'across.test', path: '/v2/x' }, seen, '200 b /v2/x'],
  ['HTTPRouteMatchingAcrossRoutes: same', { host: 'across.test', path: '/same' }, seen, '200 a /same'],
  ['expression', { host: 'regular.test', path: '/api/v12/users/1' }, seen, '200 b /api/v12/users/1'],
  ['expression: the whole path', { host: 'regular.test', path: '/api/v12/users1' }, seen, '200 a /api/v12/users1'],
  ['expression: header', { host: 'regular.test', headers: { x: 'aa b' } }, seen, '200 c /'],
  ['expression: part of a header', { host: 'regular.test', headers: { x: 'aa b!' } }, seen, '404 - -'],
  ['expression: parameter', { host: 'regular.test', path: '/?q=aaa' }, seen, '200 b /?q=aaa'],
  ['expression: endless search', { host: 'regular.test', path: `/?q=${'a'.repeat(2_000)}!` }, seen, '404 - -'],
  ['expression: file', { host: 'regular.test', path: '/x/a.jpg' }, seen, '200 h2c /x/a.jpg'],
  ['HTTPRouteRequestMirror', { host: 'mirrors.test', path: '/mirror/1?x' }, seen, '200 a /mirror/1?x'],
  [
    'HTTPRouteRequestMirror: body',
    { host: 'mirrors.test', path: '/mirror/2', method: 'POST', body: 'hello' },
    seen,
    '200 a /mirror/2',
  ],
  [
    'HTTPRouteRequestMultipleMirrors, HTTPRouteRequestPercentageMirror',
    { host: 'mirrors.test', path: '/copies/4' },
    ({ seen: got }) => String(got?.path),
    'GET /mirror/1?x 0, GET /mirror/1?x 0, POST /mirror/2 5, POST /mirror/2 5',
  ],
  ['GatewayHTTPListenerIsolation', { port: 8080, host: 'x.example.com', path: '/special' }, seen, '200 a /special'],
  ['GatewayHTTPListenerIsolation: end', { port: 8080, host: 'y.x.example.com' }, seen, '404 - -'],
  ['GatewayHTTPListenerIsolation: others', { port: 8080, host: 'example.com' }, seen, '200 b /'],
  ['HTTPRouteListenerPortMatching', { port: 8080, host: 'matching.test' }, seen, '200 b /'],
  [
    'HTTPRouteHTTPSListener',
    { port: 443, host: 'safe.test', tls: 'safe.test' },
    (one) => `${seen(one)} ${one.by}`,
    '200 a / one',
  ],
  [
    'GatewayFrontendClientCertificateValidation',
    { port: 8443, host: 'x.test', tls: 'x.test', identity: partner },
    seen,
    '200 a /',
  ],
  ['GatewayFrontendClientCertificateValidation: none', { port: 8443, host: 'x.test', tls: 'x.test' }, seen, '0 - -'],
  [
    'GatewayFrontendClientCertificateValidation: another CA',
    { port: 8443, host: 'x.test', tls: 'x.test', identity: untrustedIdentity },
    seen,
    '0 - -',
  ],
  ['clients of one host', { port: 443, host: 'partner.test', tls: 'partner.test', identity: partner }, seen, '200 b /'],
  ['clients of one host: none', { port: 443, host: 'partner.test', tls: 'partner.test' }, seen, '0 - -'],
  [
    'clients of one host: by way of another',
    { port: 443, host: 'partner.test', tls: 'safe.test', identity: partner },
    seen,
    '421 - -',
  ],
  [
    'ACME',
    { host: 'ended.test', path: '/.well-known/acme-challenge/a_B-9' },
    ({ status, text }) => `${status} ${text}`,
    `200 a_B-9.${mark}`,
  ],
  ['HTTPRouteHTTPSListener: HTTP/2', { port: 443, host: 'safe.test', tls: 'safe.test', h2: true }, seen, '200 a /'],
  [
    'GRPCExactMethodMatching',
    { host: 'grpc.test', path: '/x.Echo/Say', method: 'POST', h2: true },
    ({ seen: got }) => `${got?.service} ${got?.version}`,
    'b 2.0',
  ],
  [
    'GRPCExactMethodMatching: method',
    { host: 'grpc.test', path: '/y.Echo/Other', method: 'POST', h2: true },
    seen,
    '200 c /y.Echo/Other',
  ],
  [
    'GRPCRouteHeaderMatching, GRPCRouteRequestHeaderModifier',
    { host: 'grpc.test', path: '/x.Echo/DoIt', method: 'POST', headers: { v: '1' }, h2: true },
    ({ seen: got }) => `${got?.service} ${got?.headers['x-one']}`,
    'a 1',
  ],
  [
    'GRPCRoute: mirrored',
    { host: 'grpc.test', path: '/mirror.Echo/Say', method: 'POST', h2: true, body: 'hello' },
    seen,
    '200 a /mirror.Echo/Say',
  ],
  // The request ends only after the response, so no backend gets a partial mirror of it.
  [
    'GRPCRoute: a mirrored call that goes on',
    { host: 'grpc.test', path: '/mirror.Echo/Say?open', method: 'POST', h2: true },
    seen,
    '200 a /mirror.Echo/Say?open',
  ],
  [
    'HTTPRouteRequestMirror: a body of unknown length',
    { host: 'mirrors.test', path: '/mirror/3', method: 'POST', body: 'hello', headers: { 'transfer-encoding': 'chunked' } },
    seen,
    '200 a /mirror/3',
  ],
  [
    'mirrors: bodies of unknown length',
    { host: 'mirrors.test', path: '/copies/7' },
    ({ seen: got }) => String(got?.path.split(', ').filter((one) => /Echo|3/.test(one))),
    'POST /mirror.Echo/Say 5,POST /mirror/3 5,POST /mirror/3 5',
  ],
  ['GRPCRouteHeaderMatching: another', { host: 'grpc.test', path: '/x.Echo/DoIt', method: 'POST', h2: true }, seen, '404 - -'],
  [
    'TLSRouteSimpleSameNamespace',
    { port: 443, tls: 'passed.test' },
    ({ by, seen: got }) => `${by} ${got?.service}`,
    'pods.test tls',
  ],
  ['a wildcard TLSRoute', { port: 443, tls: 'other.wide.test' }, ({ by }) => String(by), 'pods.test'],
  ['an HTTPS host within it', { port: 443, host: 'web.wide.test', tls: 'web.wide.test' }, ({ by }) => String(by), 'two'],
  [
    'TLSRouteTerminateSimpleSameNamespace',
    { port: 443, tls: 'ended.test' },
    ({ by, seen: got }) => `${by} ${got?.service}`,
    'two b',
  ],
  [
    'BackendTLSPolicyTLSRouteTerminate, GatewayTLSBackendClientCertificate',
    { port: 443, tls: 'again.test', raw: true },
    ({ seen: got }) => `${got?.service} ${got?.by}`,
    'safe one',
  ],
  [
    'GatewayTLSBackendClientCertificate',
    { port: 443, host: 'safe.test', tls: 'safe.test', path: '/shown' },
    ({ seen: got }) => `${got?.service} ${got?.by}`,
    'safe one',
  ],
  [
    'BackendTLSPolicyGRPCRoute',
    { host: 'grpc.test', path: '/safe.Echo/Say', method: 'POST', h2: true },
    ({ seen: got }) => `${got?.service} ${got?.version} ${got?.by}`,
    'safe 2.0 undefined',
  ],
  ['HTTPRouteListenerHostnameMatching', { port: 8085, host: 'bar.test' }, seen, '200 a /'],
  ['HTTPRouteListenerHostnameMatching: below', { port: 8085, host: 'x.bar.test' }, seen, '200 b /'],
  ['HTTPRouteListenerHostnameMatching: others', { port: 8085, host: 'foo.test' }, seen, '404 - -'],
  ['HTTPRouteMultipleGateways', { host: 'both.test' }, seen, '200 c /'],
  ['HTTPRouteMultipleGateways: the other', { port: 8080, host: 'both.test' }, seen, '200 c /'],
  ['TCPRouteParentRefPortAndSectionName', { port: 5000, raw: true }, seen, '200 c /raw'],
];

test('a full access log is rotated, and the earlier content is kept', async () => {
  const dir = await mkdtemp('/tmp/kontiki-log-');
  const file = join(dir, 'log');
  await boundLog(file, 5);
  await writeFile(file, 'one\n');
  await boundLog(file, 5);
  assert.is(await readFile(file, 'utf8'), 'one\n');
  await appendFile(file, 'two\n');
  await boundLog(file, 5);
  assert.equal([await readFile(file, 'utf8'), await readFile(`${file}.1`, 'utf8')], ['', 'one\ntwo\n']);
  await rm(dir, { recursive: true });
});

test('what comes by UDP is shared among pods by weight, in each family', () => {
  const pods: Record<string, string[]> = { a: ['10.0.0.1', 'fd00::1'], b: ['10.0.0.2', '10.0.0.3'], none: [] };
  const backend = (service: string, weight: number) => ({
    namespace: asName('default'),
    service: asName(service),
    port: 53,
    weight,
  });
  const outcomeWith = (...backends: ReturnType<typeof backend>[]) =>
    datagramFrontends([{ port: 53, backends }], ({ service }) => (pods[service] ?? []).map((ip) => ({ ip, port: 53 }))).map(
      ({ family, port, backends: locations }) =>
        `${family} ${port} ${[...Map.groupBy(locations, ({ ip }) => ip)].map(([ip, all]) => `${ip}*${all.length}`)}`,
    );
  assert.equal(outcomeWith(backend('b', 1), backend('none', 1)), ['IPv4 53 10.0.0.2*1,10.0.0.3*1']);
  assert.equal(outcomeWith(backend('a', 3), backend('b', 1)), ['IPv4 53 10.0.0.1*48,10.0.0.2*8,10.0.0.3*8', 'IPv6 53 fd00::1*1']);
});

test('requests are routed by the routes, and modified by the filters', async () => {
  const weighted = Array.from({ length: 200 }, () => ({ host: 'weights.test' }));
  const requests = [...cases.map(([, request]) => request), ...weighted];
  const responses = await requestAll(world, requests, ['a', 'b', 'c', 'h2c', 'tls', 'safe', 'wrong'], issuer);
  const wrong = cases.flatMap(([name, , report, expected], index) => {
    const outcomeWith = report(responses[index] as HttpResponse);
    return outcomeWith === expected ? [] : [`${name}: ${outcomeWith}, not ${expected}`];
  });
  assert.equal(wrong, []);
  const counts = Map.groupBy(responses.slice(cases.length), (one) => one.seen?.service);
  assert.equal([...counts.keys()].sort(), ['b', 'c'], 'HTTPRouteWeight');
  // One in four; beyond these bounds less than once in a million runs.
  const part = counts.get('c')?.length ?? 0;
  assert.ok(part > 18 && part < 90, `HTTPRouteWeight: ${part} of 200`);
});

test.run();
