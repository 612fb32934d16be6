/** Which pods a Service routes to from one node: readiness, traffic policies, hints. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import type { HealthCheck } from '../../../../src/network/services/frontends.ts';
import { backendsOf, frontendsOf, healthCheckOf } from '../../../../src/network/services/frontends.ts';
import { HealthChecks } from '../../../../src/network/services/health-checks.ts';
import { test } from '../../../support/uvu.ts';

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];
type Spec = NonNullable<Service['spec']>;
const topology = { nodeName: 'one', zone: 'west' };

const service = (spec: Partial<Spec>, labels?: Record<string, string>): Service => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'web', namespace: 'default', ...(labels ? { labels } : {}) },
  spec: { clusterIP: '10.43.0.9', ports: [{ name: 'http', port: 80 }], ...spec },
});
/** `a` is on node one in the west, `b` on two, `c` on three in the east. */
const slice = (endpoints: Record<string, Partial<Endpoint>>, port = 8080): EndpointSlice => ({
  apiVersion: 'discovery.k8s.io/v1',
  kind: 'EndpointSlice',
  metadata: { name: 'web-1', namespace: 'default' },
  addressType: 'IPv4',
  ports: [{ name: 'http', port, protocol: 'TCP' }],
  endpoints: Object.entries(endpoints).map(([name, more]) => ({
    addresses: [`10.42.0.${name}`],
    nodeName: { a: 'one', b: 'two', c: 'three' }[name],
    ...more,
  })),
});
const ready = { conditions: { ready: true } };
const stopping = { conditions: { ready: false, serving: true, terminating: true } };
const broken = { conditions: { ready: false } };
const names = (backends: readonly { ip: string }[] | undefined) =>
  backends?.map(({ ip }) => ip.slice('10.42.0.'.length)).join('');
const inside = (spec: Partial<Spec>, endpoints: Record<string, Partial<Endpoint>>) =>
  frontendsOf(service(spec), [slice(endpoints)], topology)[0];

test('the ready ones; when there are none, those that stop and still answer', () => {
  assert.is(names(inside({}, { a: ready, b: broken, c: stopping })?.backends), 'a');
  assert.is(names(inside({}, { a: broken, b: broken, c: stopping })?.backends), 'c');
  assert.is(names(inside({}, { a: broken })?.backends), '');
  // Endpoints are ready by default.
  assert.is(names(inside({}, { a: {}, b: { conditions: {} } })?.backends), 'ab');
});

test('proxies get the pods of both families, also where one has none', () => {
  const four = slice({ a: ready, b: broken });
  const six = { ...four, addressType: 'IPv6', endpoints: [{ addresses: ['fd42::5'], ...ready }] };
  const ips = (...slices: EndpointSlice[]) =>
    backendsOf({ name: 'http', port: 80 }, slices, topology).map((all) => all.map(({ ip }) => ip));
  assert.equal(ips(four, six), [['10.42.0.a'], ['fd42::5']]);
  assert.equal(ips(slice({}), six), [[], ['fd42::5']]);
});

test('load balancers get the number of ready pods on this node', async () => {
  const holder = createServer().listen(0);
  await once(holder, 'listening');
  const { port } = holder.address() as AddressInfo;
  holder.close();
  await once(holder, 'close');
  const spec = { externalTrafficPolicy: 'Local', healthCheckNodePort: port };
  const check = (endpoints: Record<string, Partial<Endpoint>>) => healthCheckOf(service(spec), [slice(endpoints)], topology);
  assert.is(healthCheckOf(service({}), [slice({ a: ready })], topology), undefined);
  const servers = new HealthChecks(silentLogger);
  const requested = async (endpoints: Record<string, Partial<Endpoint>>) => {
    await servers.set([check(endpoints) as HealthCheck]);
    const response = await fetch(`http://127.0.0.1:${port}/`);
    return { status: response.status, ...((await response.json()) as object) };
  };
  const common = { service: { namespace: 'default', name: 'web' }, serviceProxyHealthy: true };
  try {
    assert.equal(await requested({ a: ready, b: ready }), { status: 200, ...common, localEndpoints: 1 });
    assert.equal(await requested({ a: stopping, b: ready }), { status: 503, ...common, localEndpoints: 0 });
  } finally {
    servers.close();
  }
});

test("Local traffic policies choose this node's pods, and distinguish drop from reject", () => {
  const internal = (endpoints: Record<string, Partial<Endpoint>>) => {
    const frontend = inside({ internalTrafficPolicy: 'Local' }, endpoints);
    return [names(frontend?.backends), frontend?.drop];
  };
  assert.equal(internal({ a: ready, b: ready }), ['a', true]);
  assert.equal(internal({ a: stopping, b: ready }), ['a', true], 'the one here still answers');
  assert.equal(internal({ b: ready }), ['', true]);
  assert.equal(internal({}), ['', false]);
  const ports = [{ name: 'http', port: 80, nodePort: 30080 }];
  const [, node] = frontendsOf(
    service({ type: 'NodePort', externalTrafficPolicy: 'Local', ports }),
    [slice({ a: ready, b: ready })],
    topology,
  );
  assert.equal([names(node?.backends), names(node?.outside), node?.port, node?.ip], ['ab', 'a', 30080, undefined]);
});

test('hints count when every endpoint has them', () => {
  const near = (zone: string, node?: string) => ({
    ...ready,
    hints: { forZones: [{ name: zone }], ...(node ? { forNodes: [{ name: node }] } : {}) },
  });
  assert.is(names(inside({}, { a: near('west'), b: near('west'), c: near('east') })?.backends), 'ab');
  assert.is(names(inside({}, { a: near('west'), b: near('west'), c: ready })?.backends), 'abc');
  assert.is(names(inside({}, { b: near('east'), c: near('east') })?.backends), 'bc');
  assert.is(names(inside({}, { a: near('west', 'one'), b: near('west', 'two') })?.backends), 'a');
});

test('Services that are handled elsewhere or have no address are ignored', () => {
  const slices = [slice({ a: ready })];
  for (const spec of [{ clusterIP: 'None' }, { type: 'ExternalName', clusterIP: '' }])
    assert.equal(frontendsOf(service(spec), slices, topology), []);
  assert.equal(frontendsOf(service({}, { 'service.kubernetes.io/service-proxy-name': 'mine' }), slices, topology), []);
});

test('a load balancer has its addresses, and its ranges hold for these alone', () => {
  const balanced = service({
    type: 'LoadBalancer',
    externalIPs: ['192.0.2.1'],
    loadBalancerSourceRanges: ['10.0.0.0/8'],
    sessionAffinity: 'ClientIP',
  });
  balanced.status = { loadBalancer: { ingress: [{ ip: '192.0.2.2' }, { ip: '192.0.2.3', ipMode: 'Proxy' }] } };
  const found = frontendsOf(balanced, [slice({ a: ready })], topology);
  assert.equal(
    found.map(({ ip, sources, stickySeconds }) => [ip, sources?.join(), stickySeconds]),
    [
      ['10.43.0.9', undefined, 10_800],
      ['192.0.2.1', undefined, 10_800],
      ['192.0.2.2', '10.0.0.0/8', 10_800],
    ],
  );
});

test('each IP family of a Service routes to addresses of that family', () => {
  const both = { clusterIPs: ['10.43.0.9', 'fd43::9'], type: 'NodePort', ports: [{ name: 'http', port: 80, nodePort: 30_080 }] };
  const six: EndpointSlice = { ...slice({}), addressType: 'IPv6', endpoints: [{ addresses: ['fd42::a'], ...ready }] };
  const found = frontendsOf(service(both), [slice({ a: ready }), six], topology);
  const shown = found.map(({ ip, family, backends }) => `${ip ?? family ?? 'IPv4'}: ${backends.map((backend) => backend.ip)}`);
  assert.equal(shown, ['10.43.0.9: 10.42.0.a', 'IPv4: 10.42.0.a', 'fd43::9: fd42::a', 'IPv6: fd42::a']);
});

test('with prefer-local, a node keeps external clients for its own ready pods, and forwards them if it has none', () => {
  const preferring = service({ ports: [{ name: 'http', port: 80, nodePort: 30_080 }] });
  preferring.metadata.annotations = { 'kontiki.io/prefer-local': 'true' };
  const outside = (a: Partial<Endpoint>) => names(frontendsOf(preferring, [slice({ a, b: ready })], topology).at(-1)?.outside);
  assert.equal([ready, stopping, broken].map(outside), ['a', undefined, undefined]);
});

test.run();
