/** Requested and shared pool addresses, of Services and of IngressClasses. */
import * as assert from 'uvu/assert';
import { addressDetector } from '../../../../src/cluster/problems/detectors/addresses.ts';
import { allocate } from '../../../../src/controllers/service-load-balancer/allocation.ts';
import type { Service } from '../../../../src/machinery/kinds/types.ts';
import { AddressPool } from '../../../../src/machinery/network/address-pool.ts';
import { addressesOf, addressProblemOf } from '../../../../src/machinery/network/address-requests.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { inShop } from '../../cluster/problems/cases.ts';
import { problemCluster } from '../../cluster/problems/cluster.ts';
import { type World, withControllers } from '../real-controllers.ts';

const [first, second] = ['192.0.2.10', '192.0.2.11'];
const balancerAddresses = [first, second];
const state = { pool: new AddressPool(balancerAddresses), others: [], nodeIps: [] };
const requesting = (ip: string) => ({ 'metallb.io/loadBalancerIPs': ip });
const serviceOf = (name: string, annotations = {}, spec = {}, namespace = 'default'): Service => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name, namespace, annotations },
  spec: { type: 'LoadBalancer', ports: [{ port: 53 }], ...spec },
});
const read = ({ client }: World, name: string, namespace = 'default') => client.get(r.services, name, { namespace });

test('each dialect requests an address; a request that cannot be met gets no other', () => {
  const ofMetalLb = ['metallb.io/loadBalancerIPs', 'metallb.universe.tf/loadBalancerIPs'];
  for (const key of [...ofMetalLb, 'kube-vip.io/loadbalancerIPs', 'lbipam.cilium.io/ips', 'io.cilium/lb-ipam-ips']) {
    const outcome = (text: string) => allocate({ service: serviceOf('a', { [key]: text }), addresses: [first] }, state);
    assert.equal(outcome(` ${second},`), { addresses: [second] });
    for (const { addresses, problem } of ['192.0.2.99', 'nonsense', `${second},fd00::1`].map(outcome))
      assert.ok(addresses.length === 0 && problem, key);
  }
});

test('a changed request replaces the one that kube-vip or an import has written', () => {
  const imported = { 'kontiki.io/address': first };
  const services = [
    serviceOf('a', { 'kube-vip.io/loadbalancerIPs': second }, { loadBalancerIP: first }),
    serviceOf('a', imported, { loadBalancerIP: second }),
    serviceOf('a', { ...imported, ...requesting(second) }),
  ];
  for (const service of services) assert.equal(allocate({ service, addresses: [first] }, state), { addresses: [second] });
});

test("kube-vip's request for DHCP gets an address of the pool", () => {
  const service = serviceOf('a', { 'kube-vip.io/loadbalancerIPs': '0.0.0.0' }, { loadBalancerIP: '0.0.0.0' });
  assert.equal(allocate({ service, addresses: [] }, state), { addresses: [first] });
});

test('sharing follows the rules of each load balancer', () => {
  const metalLb = { 'metallb.universe.tf/allow-shared-ip': 'dns' };
  const cilium = { 'lbipam.cilium.io/sharing-key': 'dns' };
  const local = (app: string) => ({ externalTrafficPolicy: 'Local', selector: { app } });
  const cases: [boolean, object, { holder?: object; spec?: object; namespace?: string }][] = [
    [false, requesting(first), {}],
    [true, metalLb, { namespace: 'other' }],
    [false, metalLb, { spec: { ports: [{ port: 53 }] } }],
    [false, metalLb, { spec: local('a') }],
    [false, metalLb, { holder: local('a'), spec: local('b') }],
    [true, metalLb, { holder: local('a'), spec: local('a') }],
    [true, cilium, {}],
    [false, cilium, { namespace: 'other' }],
    [false, { ...cilium, 'lbipam.cilium.io/sharing-cross-namespace': 'default' }, { namespace: 'other' }],
    [true, { ...cilium, 'io.cilium/lb-ipam-sharing-cross-namespace': '*' }, { namespace: 'other' }],
    [true, { 'kube-vip.io/loadbalancerIPs': first }, {}],
  ];
  for (const [index, [shares, annotations, { holder, spec, namespace }]] of cases.entries()) {
    const others = [{ service: serviceOf('tcp', annotations, holder), addresses: [first] }];
    const service = serviceOf('udp', annotations, { ports: [{ port: 53, protocol: 'UDP' }], ...spec }, namespace);
    assert.is(allocate({ service, addresses: [] }, { ...state, others }).addresses.includes(first), shares, `case ${index}`);
  }
});

test('a requested address is not given to a Service that arrives just before; a rival waits for it', () =>
  withControllers(
    async (world) => {
      const { client, make, check, clock } = world;
      const has = (name: string, ip: string) => check(async () => addressesOf(await read(world, name)).join() === ip, name);
      await clock.advance(5_000);
      await make('Service', serviceOf('plain'));
      await clock.advance(500);
      await make('Service', serviceOf('asks', requesting(first)));
      await has('asks', first);
      await has('plain', second);

      await make('Service', serviceOf('rival', requesting(first)));
      await check(async () => Boolean(addressProblemOf(await read(world, 'rival'))), 'the condition');
      await client.delete(r.services, 'asks', { namespace: 'default' });
      await has('rival', first);
      assert.not(addressProblemOf(await read(world, 'rival')));
    },
    { balancerAddresses },
  ));

const internal = {
  metadata: { name: 'internal', annotations: { 'kontiki.io/address': 'auto' } },
  spec: { controller: 'kontiki.io/ingress' },
};
const nodeOf = (version: string) => ({
  metadata: { name: 'one' },
  status: {
    addresses: [{ type: 'InternalIP', address: '192.0.2.1' }],
    conditions: [{ type: 'Ready', status: 'True' }],
    nodeInfo: { kubeletVersion: `v1.37.0+kontiki${version}` },
  },
});

for (const pool of [[first], []]) {
  test(`an Ingress has only its class's address, with a pool of ${pool.length}`, () =>
    withControllers(
      async ({ client, make, check }) => {
        const addresses = async () =>
          addressesOf((await client.get(r.ingresses, 'web', { namespace: 'default' })) as Service).join();
        await make('Node', nodeOf('1.1.0'));
        await client.create(r.ingressClasses, { ...internal, metadata: { name: 'internal' } });
        const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
        await make('Ingress', { metadata: { name: 'web' }, spec: { ingressClassName: 'internal', defaultBackend } });
        await check(async () => (await addresses()) === '192.0.2.1', "the node's address");

        await client.patch(r.ingressClasses, 'internal', 'merge', internal);
        await check(async () => (await addresses()) === pool.join(), "the class's address");

        await client.patch(r.ingressClasses, 'internal', 'merge', { metadata: { annotations: null } });
        await check(async () => (await addresses()) === '192.0.2.1', "the node's address again");
      },
      { balancerAddresses: pool },
    ));
}

const unmetRequests: [title: string, service: Service, pool: string[]][] = [
  ["MetalLB's annotation", serviceOf('web', requesting(second)), [first]],
  ["MetalLB's annotation without a pool", serviceOf('web', requesting(second)), []],
  ['loadBalancerIP without a pool', serviceOf('web', {}, { loadBalancerIP: second }), []],
  ['loadBalancerIP', serviceOf('web', {}, { loadBalancerIP: second }), [first]],
  ['our annotation', serviceOf('web', { 'kontiki.io/address': second }), []],
];
for (const [title, service, pool] of unmetRequests) {
  test(`an unmet request by ${title} is a problem`, () =>
    withControllers(
      async (world) => {
        await world.make('Node', nodeOf('1.1.0'));
        await world.make('Service', service);
        await world.check(async () => Boolean((await read(world, 'web')).status?.conditions?.length), 'the condition');

        const { spec, status } = await read(world, 'web');
        await using cluster = await problemCluster([inShop(r.services, { spec, status })], [addressDetector], {});
        const { causes = [], why } = await cluster.why('owner', 'service/web');
        assert.ok(causes.some(({ code }) => code === 'address-not-assigned'));
        assert.is((await cluster.problems()).items.length, 1);
        assert.match(why.join(), second);
      },
      { balancerAddresses: pool },
    ));
}

test.run();
