/** A real haproxy keeps the routes and certificates of dedicated addresses apart. */

import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import { asHost, asId, asName, type Pem } from '../../../src/routing/checked.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { merged } from '../../../src/routing/merged.ts';
import type { Routing } from '../../../src/routing/model.ts';
import { withScope } from '../../../src/routing/scopes.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { requestVia } from './gateway-world.ts';

function ingress(host: string, path: string, service: string, annotations = {}): Ingress {
  const paths = [{ path, pathType: 'Prefix', backend: { service: { name: service, port: { number: 80 } } } }];
  return {
    metadata: { name: service, namespace: 'default', annotations },
    spec: { rules: [{ host, http: { paths } }] },
  } as Ingress;
}

test('Host header, SNI, TLS passthrough and auth subrequests stay within the address', async () => {
  const ca = await testCa();
  async function site(name: string): Promise<Routing> {
    const host = `${name}.test`;
    const guarded = ingress(host, '/', 'web', { 'nginx.ingress.kubernetes.io/auth-url': 'http://$host/auth' });
    const routing = routingOf([guarded, ingress(host, '/auth', 'sign-in')], () => undefined);
    const { key, cert } = await ca.issue(`CN=${host}`);
    return {
      ...routing,
      backends: [
        ...routing.backends,
        { name: asId('raw'), namespace: asName('default'), service: asName('tls'), port: 1, backendOptions: { protocol: 'tcp' } },
      ],
      certificates: [{ name: asId(name), pem: (key + cert) as Pem, hosts: [asHost(host)] }],
      streams: [{ port: 443, host: asHost(`raw.${host}`), terminates: false, backends: [{ name: asId('raw'), weight: 1 }] }],
    };
  }

  const routing = merged(
    await site('nodes'),
    withScope(await site('asked'), asId('asked')),
    withScope(await site('other'), asId('other')),
  );
  const requests = ['asked.test', 'other.test', 'nodes.test'].flatMap((host) => {
    const request = { host, headers: { cookie: 'user=ann' } };
    return [request, { ...request, port: 443, tls: host }, { port: 443, tls: `raw.${host}` }];
  });
  const responses = await requestVia(routing, requests, ['web', 'sign-in', 'tls'], ca);

  const unknown = ['404 undefined', '404 pods.test', '404 pods.test'];
  assert.equal(
    responses.map(({ status, by }) => `${status} ${by}`),
    ['200 undefined', '200 asked.test', '200 pods.test', ...unknown, ...unknown],
  );
});

test.run();
