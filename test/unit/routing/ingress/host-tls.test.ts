import * as assert from 'uvu/assert';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { test } from '../../../support/uvu.ts';
import { type Site, siteIngress } from './sites.ts';

function redirects(main: Partial<Site>, hosts: string[] | undefined, second: Partial<Site>): boolean | undefined {
  const first = siteIngress('a', { paths: ['/'], ...main });
  const secured = { ...first, spec: { ...first.spec, tls: [{ secretName: 'tls', hosts }] } } as Ingress;
  const { routes } = routingOf([secured, siteIngress('b', { paths: ['/login'], ...second })], () => undefined);
  return routes.find(({ backend }) => backend.includes('_b_'))?.toTls;
}

test('a further Ingress of a host with TLS redirects to HTTPS', () => {
  for (const hosts of [['a.test'], ['*.test'], undefined]) assert.is(redirects({}, hosts, {}), true);
  assert.is(redirects({ host: 'b.test' }, ['a.test'], {}), true);
  assert.is(redirects({ host: '*.test' }, ['*.test'], {}), true);
  assert.is(redirects({ annotations: { 'ssl-redirect': 'false' } }, ['a.test'], {}), true);
});

test('other hosts and namespaces, ACME challenges and Ingresses that ask for HTTP keep it', () => {
  for (const second of [
    { host: 'b.test' },
    { namespace: 'other' },
    { paths: ['/.well-known/acme-challenge/token'] },
    { annotations: { 'ssl-redirect': 'false' } },
    { annotations: { 'traefik.ingress.kubernetes.io/router.entrypoints': 'web' } },
  ] as Partial<Site>[])
    assert.is(redirects({}, ['a.test', '*.test'], second), false, JSON.stringify(second));
});

test.run();
