import * as assert from 'uvu/assert';
import { affinityKeyOf, withDistinctCookies } from '../../../src/routing/affinity.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { test } from '../../support/uvu.ts';
import { type Site, siteIngress } from './ingress/sites.ts';

const sticky = (name: string, { annotations, ...site }: Partial<Site> = {}) =>
  siteIngress(name, { paths: [`/${name}`], ...site, annotations: { affinity: 'cookie', ...annotations } });

const backendsOf = (...ingresses: ReturnType<typeof sticky>[]) =>
  withDistinctCookies(routingOf(ingresses, () => undefined)).backends;
const namesOf = (...ingresses: ReturnType<typeof sticky>[]) =>
  backendsOf(...ingresses).map(({ backendOptions }) => backendOptions.cookie?.name);

test('Services that can get requests for one host have different cookies, and the first keeps its name', () => {
  const canary = { paths: ['/a'], annotations: { canary: 'true', 'canary-weight': '50' } };
  for (const [first, second] of [
    [{}, {}],
    [{}, { host: '*.test' }],
    [{ host: '*.test' }, {}],
    [{}, { host: '' }],
    [{}, canary],
  ]) {
    const [own, other] = namesOf(sticky('a', first), sticky('b', second));
    assert.is(own, 'INGRESSCOOKIE');
    assert.match(other!, /^INGRESSCOOKIE_\w+$/);
  }
  assert.is(new Set(namesOf(sticky('a'), sticky('b'), sticky('c'))).size, 3);
});

test('Services of different hosts keep their names', () => {
  assert.equal(namesOf(sticky('a'), sticky('b', { host: 'b.test' })), ['INGRESSCOOKIE', 'INGRESSCOOKIE']);
});

test("a Service's backends with different settings share one cookie", () => {
  const upload = sticky('a', { paths: ['/upload'], annotations: { 'proxy-body-size': '1g' } });
  const backends = backendsOf(sticky('a'), upload);
  assert.is(backends.length, 2);
  assert.is(new Set(backends.map((one) => `${one.backendOptions.cookie?.name} ${affinityKeyOf(one)}`)).size, 1);
});

test.run();
