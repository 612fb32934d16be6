/** Paths from outside to the pods, by Ingress, Gateway route or Service alone, and what is broken on them. */

import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { gateways, httpRoutes } from '../../../../src/routing/gateway/resources.ts';
import { ingressController } from '../../../../src/routing/ingress/classes.ts';
import { type AccessPathsResponse, explainer } from '../../../../src/why/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { serviceNamed } from '../../controllers/cluster.ts';

const home = (name: string, more: object = {}) => ({ name, namespace: 'default', ...more });

async function accessPathsAmong(...objects: [r.Resource, object][]): Promise<AccessPathsResponse & { text: string }> {
  const clock = new ManualClock();
  const client = await testClient();
  for (const [resource, object] of objects) await client.put(resource, object);
  const explain = explainer({
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => [],
    clock,
  });
  const response = await explain({ query: new URLSearchParams({ of: 'ways' }), client, signal: new AbortController().signal });
  return response as unknown as AccessPathsResponse & { text: string };
}

const web: [r.Resource, object][] = [
  [r.services, serviceNamed('web')],
  [
    r.endpointSlices,
    {
      metadata: home('web', { labels: { 'kubernetes.io/service-name': 'web' } }),
      addressType: 'IPv4',
      ports: [{ name: 'web', port: 80 }],
      endpoints: [{ addresses: ['10.1.1.1'] }, { addresses: ['10.1.1.2'], conditions: { ready: false } }],
    },
  ],
];
const ingressTo = (name: string, host: string, port: object, tls?: object): [r.Resource, object] => [
  r.ingresses,
  {
    metadata: home(name),
    spec: {
      ingressClassName: 'own',
      rules: [{ host, http: { paths: [{ path: '/cart', pathType: 'Prefix', backend: { service: { name: 'web', port } } }] } }],
      ...(tls && { tls: [tls] }),
    },
  },
];
const ownClass: [r.Resource, object] = [r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } }];

test('an Ingress routes through its service to ready pods; a wrong port and a missing certificate are reported', async () => {
  const { entrances, text } = await accessPathsAmong(
    ownClass,
    ...web,
    ingressTo('good', 'shop.example', { name: 'web' }),
    ingressTo('wrong', 'wrong.example', { name: 'http' }),
    ingressTo('secret', 'secret.example', { number: 80 }, { hosts: ['secret.example'], secretName: 'none' }),
  );
  const [good, secret, wrong] = entrances;
  assert.equal(good?.ways, [
    { address: 'http://shop.example/cart', namespace: 'default', service: 'web', port: 'web', ready: 1 },
  ]);
  assert.equal(good?.problems, []);
  assert.is(wrong?.ways[0]?.ready, 0);
  assert.match(wrong?.problems.join() ?? '', /Service web has no port/);
  assert.equal(wrong?.problemsOf, { web: wrong?.problems });
  assert.is(secret?.ways[0]?.address, 'https://secret.example/cart');
  assert.match(secret?.problems.join() ?? '', /Secret none has no usable certificate/);
  assert.equal(secret?.problemsOf, {}, 'it is about all ways');
  assert.match(text, 'http://shop.example/cart routes through Service web:web to 1 ready pod\n');
});

test('a route has the scheme, port and refusals of its listener; an open Service has its own address', async () => {
  const condition = (type: string, status: string, message = '') => ({ type, status, message, reason: 'x' });
  const open = { ...serviceNamed('open', 'nobody'), status: { loadBalancer: { ingress: [{ ip: '192.0.2.7' }] } } };
  const { entrances } = await accessPathsAmong(
    ...web,
    [r.services, { ...open, spec: { ...open.spec, type: 'LoadBalancer' } }],
    [
      gateways,
      {
        metadata: home('edge'),
        spec: { gatewayClassName: 'own', listeners: [{ name: 'tls', protocol: 'HTTPS', port: 8443 }] },
        status: {
          conditions: [{ ...condition('Programmed', 'False', 'no node can serve it'), reason: 'AddressNotUsable' }],
          listeners: [
            {
              name: 'tls',
              conditions: [condition('ResolvedRefs', 'False', 'no certificate.'), condition('Conflicted', 'False', 'fine')],
            },
          ],
        },
      },
    ],
    [
      httpRoutes,
      {
        metadata: home('web'),
        spec: {
          parentRefs: [{ name: 'edge' }],
          hostnames: ['shop.example'],
          rules: [{ matches: [{ path: { value: '/a' } }], backendRefs: [{ name: 'web', port: 80 }] }],
        },
      },
    ],
  );
  const [route, service] = entrances;
  assert.equal(route?.ways, [
    { address: 'https://shop.example:8443/a', namespace: 'default', service: 'web', port: '80', ready: 1 },
  ]);
  assert.equal(route?.problems, ['listener tls of Gateway edge: no certificate', 'Gateway edge: no node can serve it']);
  assert.equal([service?.ways[0]?.address, service?.ways[0]?.ready], ['tcp://192.0.2.7:80', 0]);
  assert.equal(service?.problems, ['no ready pod: no pod in default has the labels app=nobody']);
});

test('ready pods whose EndpointSlice is refused are not called unready', async () => {
  const status = { phase: 'Running', podIP: '10.42.0.5', conditions: [{ type: 'Ready', status: 'True' }] };
  const spec = { type: 'NodePort', selector: { app: 'web' }, ports: [{ port: 80, targetPort: 80, nodePort: 30_080 }] };
  const involvedObject = { kind: 'Service', ...home('web') };
  const { text } = await accessPathsAmong(
    [r.services, { metadata: home('web'), spec }],
    [r.pods, { metadata: home('web', { labels: spec.selector }), spec: { containers: [{ name: 'web' }] }, status }],
    [r.events, { metadata: home('web.1'), involvedObject, reason: 'FailedToUpdateEndpointSlices', message: 'over its quota' }],
  );
  assert.match(text, 'over its quota');
});

test('paths beyond the limit are only counted', async () => {
  const ports = Array.from({ length: 50 }, (_, index) => ({ name: `p${index}`, port: index + 1 }));
  const status = { loadBalancer: { ingress: ports.map(({ port }) => ({ ip: `192.0.2.${port}` })) } };
  const { entrances } = await accessPathsAmong([
    r.services,
    { metadata: home('web'), spec: { type: 'LoadBalancer', ports }, status },
  ]);
  assert.equal([entrances[0]?.ways.length, entrances[0]?.moreWays], [1_000, 1_500]);
});

test.run();
