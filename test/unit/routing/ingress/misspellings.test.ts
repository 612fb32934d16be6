import * as assert from 'uvu/assert';
import { differencesIn } from '../../../../src/routing/ingress/differences.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { test } from '../../../support/uvu.ts';
import { siteIngress } from './sites.ts';

function outcomeWith(name: string, value = '10.0.0.0/8') {
  const site = siteIngress('site', { paths: ['/'] });
  const ingress = { ...site, kind: 'Ingress', metadata: { ...site.metadata, annotations: { [name]: value } } };
  const { sources } = routingOf([ingress], () => undefined).backends[0]!.backendOptions;
  return { isClosed: sources?.length === 0, problems: differencesIn([ingress])[0]!.differences };
}

const allowList = 'nginx.ingress.kubernetes.io/whitelist-source-range';

for (const [written, meant] of Object.entries({
  'nginx.ingress.k8s.io/whitelist-source-range': allowList,
  'ngnix.ingress.k8s.io/whitelist-source-ranges': allowList,
  'whitelist-source-range': allowList,
  'nginx.kubernetes.io/whitelist-source-range': allowList,
  'ingress.nginx.kubernetes.io/whitelist-source-range': allowList,
  'nginx.ingress.kubernetes.com/whitelist-source-range': allowList,
  'nginx.ingress.kubernetes.io.whitelist-source-range': allowList,
  'nginx.ingress.k8s.io/enable-modsecurity': 'nginx.ingress.kubernetes.io/enable-modsecurity',
  'traefik.ingress.k8s.io/router.middlewares': 'traefik.ingress.kubernetes.io/router.middlewares',
  'traefik.ingress.kubernetes.io/router.midlewares': 'traefik.ingress.kubernetes.io/router.middlewares',
  'traefik.io/router.middlewares': 'traefik.ingress.kubernetes.io/router.middlewares',
  'haproxy.org/alow-list': 'haproxy.org/allow-list',
  'kong.com/plugins': 'konghq.com/plugins',
}))
  test(`${written} closes its paths, and the problem names the right annotation`, () => {
    const { isClosed, problems } = outcomeWith(written);
    assert.equal([isClosed, problems.map(({ reason }) => reason)], [true, ['AccessClosed']]);
    assert.match(problems[0]!.message, meant);
  });

test("other programs' annotations close nothing, and cause no warning", () => {
  for (const name of [
    'higress.io/whitelist-source-range',
    'ingress.cilium.io/auth-url',
    'haproxy.router.openshift.io/ip_whitelist',
    'example.com/auth-url',
    'kubernetes.io/description',
    'author-url',
    'plugins',
  ])
    assert.equal(outcomeWith(name), { isClosed: false, problems: [] }, name);
});

test('a mistyped annotation that is no access rule is only reported', () => {
  for (const name of ['rewrite-target', 'nginx.ingress.k8s.io/rewrite-target']) {
    const { isClosed, problems } = outcomeWith(name, '/');
    assert.equal([isClosed, problems.map(({ reason }) => reason)], [false, ['AnnotationIgnored']]);
  }
});

test('basic auth without a Secret asks for the missing annotation', () => {
  const { isClosed, problems } = outcomeWith('nginx.ingress.kubernetes.io/auth-type', 'basic');
  const { message } = problems.find(({ reason }) => reason === 'AccessClosed')!;
  assert.ok(isClosed);
  assert.match(message, 'add the annotation nginx.ingress.kubernetes.io/auth-secret');
  assert.not.match(message, 'not supported');
});

test.run();
