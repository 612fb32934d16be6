/** Which Ingresses are ours, and the combined routing of all of them. */

import * as assert from 'uvu/assert';
import type { Ingress, IngressClass } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Secret } from '../../../../src/machinery/kinds/types.ts';
import { certificateIn } from '../../../../src/routing/certificate.ts';
import { isServed } from '../../../../src/routing/ingress/classes.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { usersIn } from '../../../../src/routing/users.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';

type Rule = [host: string | undefined, path: string, type: string, service: string];
const service = (name: string) => ({ service: { name, port: { number: 80 } } });

/** The longer its name, the newer the Ingress. */
function ingressOf(name: string, rules: Rule[], spec: object = {}, annotations: Record<string, string> = {}): Ingress {
  const creationTimestamp = `2026-01-01T00:00:${String(name.length).padStart(2, '0')}Z`;
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name, namespace: 'default', creationTimestamp, annotations },
    spec: {
      rules: rules.map(([host, path, pathType, to]) => ({ host, http: { paths: [{ path, pathType, backend: service(to) }] } })),
      ...spec,
    },
  } as unknown as Ingress;
}

const annotated = (annotations: Record<string, string>) =>
  Object.fromEntries(Object.entries(annotations).map(([name, value]) => [`nginx.ingress.kubernetes.io/${name}`, value]));

const classOf = (name: string, controller: string, isDefault = false) =>
  ({
    metadata: { name, annotations: isDefault ? { 'ingressclass.kubernetes.io/is-default-class': 'true' } : {} },
    spec: { controller },
  }) as unknown as IngressClass;

test('an Ingress is served by whom its class names; the old annotation goes before the field', () => {
  const ours = classOf('kontiki', 'kontiki.io/ingress');
  const other = classOf('nginx', 'k8s.io/ingress-nginx');
  const annotation = 'kubernetes.io/ingress.class';
  const table: [string | undefined, string | undefined, boolean][] = [
    ['kontiki', undefined, true],
    ['nginx', undefined, false],
    ['unknown', undefined, false],
    [undefined, 'kontiki', true],
    [undefined, 'nginx', false],
    ['nginx', 'kontiki', true],
    [undefined, undefined, false],
  ];
  for (const [ingressClassName, annotated, expected] of table) {
    const ingress = ingressOf('a', [], { ingressClassName }, annotated ? { [annotation]: annotated } : {});
    assert.is(isServed(ingress, [ours, other]), expected, `${ingressClassName} ${annotated}`);
  }
  assert.is(isServed(ingressOf('a', []), [classOf('kontiki', 'kontiki.io/ingress', true), other]), true);
  assert.is(isServed(ingressOf('a', []), [ours, classOf('nginx', 'k8s.io/ingress-nginx', true)]), false);
});

const reported = (ingresses: Ingress[]) => {
  const { routes, problems } = routingOf(ingresses, () => undefined);
  const lines = routes.map(({ host, exact, path, toTls, backend }) =>
    [host, exact ? '=' : '~', path, toTls ? 'tls' : '', backend.split('_')[1]].join(' '),
  );
  return { lines, problems: problems.map(({ ingress, reason }) => `${ingress.metadata.name} ${reason}`) };
};

test('several Ingresses make one table: the older has a path that two want, and defaults come last', () => {
  const { lines, problems } = reported([
    ingressOf('younger', [
      ['a.test', '/', 'Prefix', 'late'],
      ['a.test', '/.well-known/acme-challenge/x', 'ImplementationSpecific', 'solver'],
      ['b.test', '/', 'Prefix', 'b'],
    ]),
    ingressOf('old', [['a.test', '/', 'Prefix', 'early']]),
    ingressOf('o', [['b.test', '/x/', 'Exact', 'x']], { defaultBackend: service('rest') }),
    ingressOf('all', [], { defaultBackend: service('all') }),
  ]);
  assert.equal(lines, [
    'b.test = /x/  x',
    'b.test ~   b',
    'a.test ~   early',
    'a.test ~ /.well-known/acme-challenge/x  solver',
    '* ~   all',
  ]);
  assert.equal(problems, ['younger PathTaken']);
});

test('paths are written as clients send them; what cannot be served is reported', () => {
  const rules: Rule[] = [
    ['a.test', '/café au lait/', 'Prefix', 'a'],
    ['a.test', '/100%25', 'Exact', 'a'],
    [undefined, '/x\ny', 'Prefix', 'a'],
  ];
  const odd = ingressOf('odd', rules, {}, { 'nginx.ingress.kubernetes.io/server-snippet': 'gzip on;' });
  odd.spec?.rules?.push({
    http: { paths: [{ path: '/r', pathType: 'Exact', backend: { resource: { kind: 'X', name: 'x' } } }] },
  });
  const { lines, problems } = reported([odd]);
  assert.equal(lines, ['a.test ~ /caf%C3%A9%20au%20lait  a', 'a.test = /100%25  a', '* ~ /x%0Ay  a']);
  assert.equal(problems, ['odd AnnotationIgnored', 'odd BackendNotSupported']);
});

test('ingress-nginx annotations are parsed carefully, and reported where they are not understood', () => {
  const requestHeaders = [{ verb: 'del', name: 'Authorization', value: '' }];
  const rewriting = (expression: string, to: string) => ({ path: '', paths: [{ match: `^(?i:^${expression}).*`, to }] });
  const table: [path: string, annotations: Record<string, string>, expected: object][] = [
    ['/app(/|$)(.*)', { 'rewrite-target': '/$2', 'use-regex': 'true' }, rewriting('/app(/|$)(.*)', '/\\2')],
    ['/app/(.*)', { 'rewrite-target': '/new/$1' }, rewriting('/app/(.*)', '/new/\\1')],
    ['/app', { 'rewrite-target': '/' }, rewriting('/app', '/')],
    ['/v[0-9]+/.*', { 'use-regex': 'true' }, { path: '' }],
    ['/a(b|c)/(.*)', {}, { problem: 'PathNotSupported' }],
    ['/(.*)', {}, { path: '' }],
    ['/.*', {}, { path: '' }],
    ['/', { 'rewrite-target': '/x if TRUE\n  http-request deny' }, { path: '', problem: 'AnnotationIgnored' }],
    ['/', { 'proxy-body-size': '8m', 'proxy-read-timeout': '120' }, { path: '', bodyBytesMax: 8_388_608, answerSeconds: 120 }],
    ['/', { 'proxy-read-timeout': '3600', 'proxy-send-timeout': '60' }, { path: '', answerSeconds: 3_600 }],
    ['/', { affinity: 'cookie', 'session-cookie-name': 'route' }, { path: '', cookie: { name: 'route', httpOnly: true } }],
    ['/', { 'session-cookie-name': 'route' }, { path: '' }],
    ['/', { 'whitelist-source-range': '10.0.0.0/8, 192.0.2.1' }, { path: '', sources: ['10.0.0.0/8', '192.0.2.1'] }],
    // An unparsable range fails closed.
    ['/', { 'whitelist-source-range': 'office' }, { path: '', sources: [], problem: 'AccessClosed' }],
    ['/', { 'auth-url': 'sign-in:80' }, { path: '', sources: [], problem: 'AccessClosed' }],
    [
      '/',
      { 'auth-type': 'digest', 'auth-secret': 'users' },
      { path: '', requestHeaders, sources: [], login: 'default_users_auth-file', problem: 'AccessClosed' },
    ],
    [
      '/',
      { 'auth-type': 'basic', 'auth-secret': 'other/users' },
      { path: '', requestHeaders, sources: [], login: 'default_users_auth-file', problem: 'AccessClosed' },
    ],
    [
      '/',
      { 'auth-type': 'basic', 'auth-secret': 'default/users' },
      { path: '', requestHeaders, login: 'default_users_auth-file', problem: 'UsersMissing' },
    ],
    [
      '/',
      {
        'enable-cors': 'true',
        'cors-allow-origin': 'https://*.a.test:8443, capacitor://localhost',
        'cors-expose-headers': '*, X-A',
      },
      { path: '', origins: ['https://*.a.test:8443', 'capacitor://localhost'], exposed: '*, X-A' },
    ],
    ['/', { 'backend-protocol': 'GRPC' }, { path: '', protocol: 'h2c' }],
    ['/', { 'backend-protocol': 'FCGI' }, { path: '', problem: 'AnnotationIgnored' }],
  ];
  for (const [path, annotations, expected] of table) {
    const { routes, backends, problems } = routingOf(
      [ingressOf('a', [['a.test', path, 'Prefix', 'a']], {}, annotated(annotations))],
      () => undefined,
    );
    const [backend] = backends;
    const { login, cors, ...backendOptions } = backend?.backendOptions ?? {};
    const [problem] = problems;
    const found = {
      path: routes[0]?.path,
      rewrite: backend?.rewrite,
      ...backendOptions,
      login: login?.users,
      origins: cors?.origins,
      exposed: cors?.exposed,
      problem: problem?.reason,
    };
    assert.equal(JSON.parse(JSON.stringify(found)), expected, `${path} ${JSON.stringify(annotations)}`);
  }
});

test('clients are redirected to TLS where a certificate is meant for the host, unless an annotation overrides it', () => {
  const rules: Rule[] = [
    ['a.test', '/', 'Prefix', 'a'],
    ['b.test', '/', 'Prefix', 'b'],
  ];
  const toTls = (spec: object, annotations = {}) =>
    routingOf([ingressOf('a', rules, spec, annotations)], () => undefined).routes.map((route) => route.toTls);
  assert.equal(toTls({}), [false, false]);
  assert.equal(toTls({ tls: [{ hosts: ['a.test'] }] }), [true, false]);
  assert.equal(toTls({ tls: [{ hosts: ['*.test'] }] }), [true, true]);
  assert.equal(toTls({ tls: [{ secretName: 'x' }] }), [true, true]);
  assert.equal(toTls({ tls: [{}] }, annotated({ 'ssl-redirect': 'false' })), [false, false]);
  assert.equal(toTls({}, annotated({ 'force-ssl-redirect': 'true' })), [true, true]);
});

test('a canary gets the requests for another Ingress’s path that its header, cookie or weight selects', () => {
  const main = ingressOf('main', [['a.test', '/', 'Prefix', 'main']], {}, annotated({ 'proxy-body-size': '1m' }));
  const reported = (annotations: Record<string, string>, path = '/') => {
    const canary = ingressOf('c', [['a.test', path, 'Prefix', 'new']], {}, annotated({ canary: 'true', ...annotations }));
    const { routes, backends, problems } = routingOf([canary, main], () => undefined);
    assert.ok(backends.every(({ backendOptions }) => backendOptions.bodyBytesMax === 2 ** 20));
    const lines = routes.map(({ when = [], backend }) => [
      ...when.map((one) => Object.values(one).join(' ')),
      backend.split('_')[1],
    ]);
    return [...lines.map((line) => line.join(' > ')), ...problems.map(({ message }) => message)];
  };
  assert.equal(reported({ 'canary-by-header': 'x', 'canary-by-cookie': 'y', 'canary-weight': '30' }), [
    ...['header x always > new', 'header x never > main', 'cookie y always > new', 'cookie y never > main'],
    ...['share 30 100 > new', 'main'],
  ]);
  assert.equal(reported({ 'canary-by-header': 'x', 'canary-by-header-value': 'it' }), ['header x it > new', 'main']);
  assert.equal(reported({ 'canary-weight': '5', 'canary-weight-total': '1000' }), ['share 5 1000 > new', 'main']);
  const alone = 'This canary Ingress gets no requests for path /other of a.test: no primary Ingress serves it';
  assert.equal(reported({ 'canary-weight': '5' }, '/other'), ['main', alone]);
});

test('users are read from both forms of their Secret', () => {
  const secretOf = (data: Record<string, string>) =>
    ({
      data: Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text).toString('base64')])),
    }) as never;
  const [apache, bcrypt] = ['$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/', `$2y$05$${'a'.repeat(53)}`];
  const table: [Record<string, string>, 'auth-file' | 'auth-map', object][] = [
    [
      { auth: `ann:${apache}\r\nbob:${bcrypt}\nwrong\neve:secret` },
      'auth-file',
      [
        ['ann', apache],
        ['bob', bcrypt],
      ],
    ],
    [{ ann: `${apache}\n`, 'b"': bcrypt }, 'auth-map', [['ann', apache]]],
    [{ ann: apache }, 'auth-file', { why: 'it has no "auth" key' }],
    [{ auth: 'eve:secret' }, 'auth-file', { why: 'it has no user with an htpasswd password hash' }],
  ];
  for (const [data, form, expected] of table) {
    const found = usersIn(secretOf(data), form);
    assert.equal('users' in found ? [...found.users] : found, expected);
  }
});

test('a certificate is served for the hosts it is meant for; a missing or broken one is reported', async () => {
  const issuer = await testCa();
  const [one, two] = [await issuer.issue('CN=one'), await issuer.issue('CN=two')];
  const secretOf = (cert?: string, key?: string) => {
    const encode = (text?: string) => text && Buffer.from(text).toString('base64');
    return { data: { 'tls.crt': encode(cert), 'tls.key': encode(key) } } as unknown as Secret;
  };
  const table: [Secret | undefined, RegExp | undefined][] = [
    [secretOf(one.cert, one.key), undefined],
    [secretOf(`Bag Attributes\n${one.cert}\n\n${issuer.ca}`, `\r\n${one.key}`), undefined],
    [undefined, /Secret cert has no usable certificate: it does not exist/],
    [secretOf(one.cert), /it has no tls.key/],
    [secretOf('nonsense', one.key), /its tls.crt contains no PEM certificate/],
    [secretOf(one.cert, two.key), /its tls.key does not match its tls.crt/],
    [secretOf(one.cert, 'nonsense'), /its certificate or key cannot be parsed/],
  ];
  const ingress = ingressOf('a', [['a.test', '/', 'Prefix', 'a']], { tls: [{ secretName: 'cert' }] });
  for (const [secret, expected] of table) {
    const { certificates, problems } = routingOf([ingress], () => secret);
    if (expected) assert.match(problems[0]?.message ?? '', expected);
    else assert.equal([certificates[0]?.name, certificates[0]?.hosts, problems], ['default_cert', ['a.test'], []]);
    assert.not.match(certificates[0]?.pem ?? '', /\n\n|Bag Attributes/);
  }
  assert.is(certificateIn(table[0]![0]), certificateIn(table[0]![0]), 'a Secret is parsed once');
  const forAll = ['a', 'bb'].map((name) =>
    ingressOf(name, [[undefined, `/${name}`, 'Prefix', name]], { tls: [{ secretName: name }] }),
  );
  const { certificates } = routingOf(forAll, () => secretOf(one.cert, one.key));
  assert.equal(
    certificates.map(({ name, hosts }) => [name, hosts]),
    [
      ['default_a', ['*']],
      ['default_bb', ['*']],
    ],
  );
});

test.run();
