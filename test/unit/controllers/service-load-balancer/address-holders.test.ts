/** An address stays with its holder, in the allocator and in a node's rules, whatever another namespace asks for. */
import * as assert from 'uvu/assert';
import { allocate } from '../../../../src/controllers/service-load-balancer/allocation.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { canonical } from '../../../../src/lib/net/addresses.ts';
import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { AddressHolders } from '../../../../src/machinery/network/address-holders.ts';
import { AddressPool } from '../../../../src/machinery/network/address-pool.ts';
import { addressesOf } from '../../../../src/machinery/network/address-requests.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { ServiceFrontend } from '../../../../src/network/pod/types.ts';
import { ServiceProxy } from '../../../../src/network/services/service-proxy.ts';
import { test } from '../../../support/uvu.ts';
import { type World, withControllers } from '../real-controllers.ts';

const [first, second] = ['192.0.2.10', '192.0.2.11'];
const balancerAddresses = [first, second];
const [nodeIp, vip, routed] = ['192.0.2.1', '192.0.2.2', '198.51.100.1'];
const node = {
  metadata: { name: 'one', annotations: { 'kontiki.io/served-ports': '443', 'kontiki.io/taken-ports': '22,6443' } },
  spec: { podCIDR: '10.42.0.0/24' },
  status: { addresses: [{ type: 'InternalIP', address: nodeIp }], conditions: [{ type: 'Ready', status: 'True' }] },
} as unknown as Node;
const on = (...ports: number[]) => ({ ports: ports.map((port) => ({ name: `p${port}`, port })) });

/** The namespaces to which a node forwards this address and port. */
async function receivers(all: Service[], ip: string, port: number): Promise<string> {
  const backendOf = (index: number) => [`10.42.0.${index}`, `fd42::${index}`];
  const informer = { synced: async () => {}, addIndex: () => {}, byIndex: () => [] };
  const get = (namespace: string, name: string) =>
    all.find(({ metadata }) => metadata.namespace === namespace && metadata.name === name);
  function slicesOf(_index: string, key: string) {
    const index = all.findIndex(({ metadata }) => `${metadata.namespace}/${metadata.name}` === key);
    return backendOf(index).map((address, family) => ({
      addressType: family ? 'IPv6' : 'IPv4',
      ports: all[index]?.spec?.ports,
      endpoints: [{ addresses: [address] }],
    }));
  }

  const written: ServiceFrontend[] = [];
  let emit = (_change: { object: Service }) => {};
  const proxy = new ServiceProxy({
    services: { ...informer, get, list: () => all, onChange: (listener: typeof emit) => (emit = listener) } as never,
    slices: { ...informer, byIndex: slicesOf, onChange: () => {} } as never,
    ...{ nodeName: 'one', node: () => node, logger: silentLogger, retry: () => {}, ranges: async () => [] },
    network: { setServices: async (frontends) => void written.push(...frontends) },
  });
  for (const object of all) emit({ object });
  await proxy.start(new AbortController().signal);

  const matching = written.filter((one) => one.port === port && canonical(one.ip ?? ip) === ip);
  const owners = matching.map(({ backends }) => all.find((_, index) => backendOf(index).includes(backends[0]?.ip ?? '')));
  return [...new Set(owners.map((owner) => owner?.metadata.namespace))].join();
}

function stored(namespace: string, spec: object, more: { ip?: string; annotations?: object; name?: string } = {}): Service {
  const { ip, annotations, name = 'web' } = more;
  // The guest is the older one.
  const creationTimestamp = namespace === 'guest' ? '2026-01-01T00:00:00Z' : '2026-06-01T00:00:00Z';
  const clusterIPs = namespace === 'guest' ? ['10.43.0.6', 'fd43::6'] : ['10.43.0.5', 'fd43::5'];
  return {
    metadata: { namespace, name, creationTimestamp, annotations },
    spec: { clusterIP: clusterIPs[0], clusterIPs, ...spec },
    status: { loadBalancer: { ingress: ip ? [{ ip }] : [] } },
  } as Service;
}

test('a stored external IP takes nothing that the cluster has assigned, and still gets a free port', async () => {
  const owner = stored('owner', { type: 'LoadBalancer', ports: [{ name: 'web', port: 80, nodePort: 30080 }] }, { ip: first });
  const api = stored('default', { clusterIPs: ['10.43.0.1'], clusterIP: '10.43.0.1', ...on(443) }, { name: 'kubernetes' });
  api.metadata.annotations = { 'kontiki.io/api-address': vip };
  const cases: [ip: string, port: number, receiver: string][] = [
    [first, 80, 'owner'],
    [first, 81, ''],
    ['10.43.0.5', 80, 'owner'],
    ['FD43:0::5', 80, 'owner'],
    ['10.43.0.1', 443, 'default'],
    ['10.42.0.77', 80, ''],
    [nodeIp, 30080, 'owner'],
    [nodeIp, 443, ''],
    [nodeIp, 22, ''],
    [vip, 6443, ''],
    [nodeIp, 8080, 'guest'],
    [vip, 8080, 'guest'],
    [routed, 80, 'guest'],
  ];
  for (const [ip, port, receiver] of cases) {
    const guest = stored('guest', { externalIPs: [ip], ...on(port) });
    assert.is(await receivers([owner, api, guest], canonical(ip), port), receiver, `${ip} ${port}`);
  }
});

test("an external IP gets a free port of a pool address in the holder's namespace, or with its sharing key", async () => {
  const annotations = { 'metallb.io/allow-shared-ip': 'both' };
  const owner = stored('owner', { type: 'LoadBalancer', ...on(80) }, { ip: first, annotations });
  const asking = { externalIPs: [first], ...on(81) };
  assert.is(await receivers([owner, stored('guest', asking, { annotations })], first, 81), 'guest');
  assert.is(await receivers([owner, stored('owner', asking, { name: 'mail' })], first, 81), 'owner');
});

test('the search for obstacles is bounded, however many addresses and ports a Service lists', () => {
  const numbers = Array.from({ length: 200 }, (_, index) => index + 1);
  const guest = stored('guest', { externalIPs: numbers.map((number) => `10.42.0.${number}`), ...on(...numbers) });
  assert.is([...new AddressHolders([guest], [node]).externalIpObstacles(guest)].length, 5);
});

async function teams({ client, make, check, clock }: World) {
  for (const name of ['guest', 'owner']) await make('Namespace', { metadata: { name } });
  await make('Node', node);
  const ips = async (namespace: string) => addressesOf(await client.get(r.services, 'web', { namespace })).join();
  return {
    ips,
    async create(namespace: string, spec: object, metadata = {}) {
      await make('Service', { metadata: { name: 'web', ...metadata }, spec }, namespace);
      await clock.advance(3_000);
    },
    edit: (namespace: string, patch: object) => client.patch(r.services, 'web', 'merge', patch, { namespace }),
    has: (namespace: string, ip: string) => check(async () => (await ips(namespace)) === ip, `${namespace} has [${ip}]`),
    at: async (ip: string, port: number) => receivers((await client.list(r.services)).items, ip, port),
  };
}

test("an older Service that is edited does not take another's external IP; it gets an Event, and then the free port", () =>
  withControllers(async (world) => {
    const { create, edit, at } = await teams(world);
    await create('guest', on(80));
    await create('owner', { externalIPs: [routed], ...on(80) });
    await edit('guest', { spec: { externalIPs: [routed] } });
    await edit('guest', { metadata: { annotations: null } });
    await edit('owner', { spec: on(80, 81) });
    assert.is(await at(routed, 80), 'owner');

    const events = async () =>
      (await world.client.list(r.events)).items.filter(({ reason }) => reason === 'ExternalIPUnavailable');
    await world.check(async () => (await events()).length > 0, 'the Event');
    const [event, ...others] = await events();
    assert.equal([event?.metadata.namespace, event?.message?.includes('owner'), others], ['guest', false, []]);

    await world.client.delete(r.services, 'web', { namespace: 'owner' });
    assert.is(await at(routed, 80), 'guest');
  }));

test("on the nodes' addresses, a port stays with its first Service, whatever the type of the other", () =>
  withControllers(async (world) => {
    const { create, edit, has, at } = await teams(world);
    await create('guest', { type: 'LoadBalancer', ...on(81) });
    await create('owner', { type: 'LoadBalancer', ...on(80) });
    await has('owner', nodeIp);
    await edit('guest', { spec: on(80) });
    assert.is(await at(nodeIp, 80), 'owner');
    await has('guest', '');

    await edit('guest', { spec: on(81) });
    await edit('owner', { spec: { type: 'ClusterIP', externalIPs: [nodeIp] } });
    await has('guest', nodeIp);
    await edit('guest', { spec: on(80) });
    await has('guest', '');
    assert.is(await at(nodeIp, 80), 'owner');
  }));

test('a Service that cannot get the nodes’ addresses reserves none of its ports', () =>
  withControllers(async (world) => {
    const { create, has } = await teams(world);
    await create('guest', { type: 'LoadBalancer', ...on(80, 443) });
    await create('owner', { type: 'LoadBalancer', ...on(80) });
    await has('owner', nodeIp);
  }));

const sharingKey = { 'metallb.io/loadBalancerIPs': first, 'metallb.io/allow-shared-ip': 'both' };
const kubeVip = { 'kube-vip.io/loadbalancerIPs': first };
const breaks: [string, object, string, object][] = [
  ["adds the holder's port", sharingKey, 'guest', { spec: on(80) }],
  ['changes its key', sharingKey, 'guest', { metadata: { annotations: { 'metallb.io/allow-shared-ip': 'mine' } } }],
  ['has a port that the holder adds, without a key', kubeVip, 'owner', { spec: on(80, 81) }],
];
for (const [what, annotations, editor, patch] of breaks) {
  test(`an older Service that has joined an address leaves it when it ${what}`, () =>
    withControllers(
      async (world) => {
        const { create, edit, has, ips, at } = await teams(world);
        await create('guest', on(81));
        await create('owner', { type: 'LoadBalancer', ...on(80) }, { annotations });
        await edit('guest', { metadata: { annotations }, spec: { type: 'LoadBalancer' } });
        await has('guest', first);

        await edit(editor, patch);
        assert.is(await at(first, 80), 'owner');
        await has('guest', '');
        assert.is(await ips('owner'), first);
      },
      { balancerAddresses },
    ));
}

test('a Service that is being deleted holds its address until it is gone', () =>
  withControllers(
    async (world) => {
      const { create, edit, has, ips } = await teams(world);
      await create('guest', { type: 'LoadBalancer', ...on(80) }, { finalizers: ['example.com/stay'] });
      await has('guest', first);
      await world.client.delete(r.services, 'web', { namespace: 'guest' });
      await create('owner', { type: 'LoadBalancer', ...on(80) });
      assert.is(await ips('owner'), '');

      await edit('guest', { metadata: { finalizers: null } });
      await has('owner', first);
    },
    { balancerAddresses: [first] },
  ));

test('a Service takes one address per family, and a request that cannot be met reserves none', () => {
  const state = { pool: new AddressPool(balancerAddresses), others: [], nodeIps: [] };
  const asking = (ips: string) => stored('guest', on(80), { annotations: { 'metallb.io/loadBalancerIPs': ips } });
  const greedy = asking(`${first},${second}`);
  const late = { service: stored('owner', on(80)), addresses: [] };
  const beside = (service: Service) => allocate(late, { ...state, others: [{ service, addresses: [] }] }).addresses;

  assert.equal(allocate({ service: greedy, addresses: [first, second] }, state).addresses, [first]);
  assert.equal(allocate({ service: greedy, addresses: [second] }, state).addresses, [second]);
  const others = [{ ...late, addresses: [second] }];
  assert.equal(allocate({ service: greedy, addresses: [first] }, { ...state, others }).addresses, [first]);
  assert.equal([beside(greedy), beside(asking(`${first},${second},192.0.2.99`))], [[second], [first]]);

  greedy.metadata.labels = { 'service.kubernetes.io/service-proxy-name': 'kontiki-ingress' };
  greedy.metadata.annotations = { 'kontiki.io/address': `${first},${second}` };
  assert.equal(allocate({ service: greedy, addresses: [] }, state).addresses, [first], "a Gateway's Service");

  assert.equal(allocate(late, { ...state, externalIps: [first] }).addresses, [second]);
  assert.equal(allocate(late, { ...state, externalIps: balancerAddresses }).addresses, [first]);
});

test('the administrator can deny new external IPs; existing ones stay, and can be removed', () =>
  withControllers(async (world) => {
    const { create, edit } = await teams(world);
    await create('owner', { externalIPs: [routed, nodeIp], ...on(80) });
    const spec = { admission: { denyServiceExternalIPs: true } };
    await world.make('ClusterSettings', { metadata: { name: 'cluster' }, spec });

    await world.refusedWith(create('guest', { externalIPs: [routed], ...on(81) }));
    await world.refusedWith(edit('owner', { spec: { externalIPs: [routed, first] } }));
    await edit('owner', { spec: { externalIPs: [routed], ...on(81) } });
  }));

test("nodes learn the API's VIP from the Service kubernetes", () =>
  withControllers(
    async ({ client, make, check }) => {
      const noted = async () =>
        (await client.get(r.services, 'kubernetes', { namespace: 'default' })).metadata.annotations?.['kontiki.io/api-address'];
      await make('ClusterSettings', { metadata: { name: 'cluster' }, spec: { api: { sharedAddress: vip } } });
      await check(async () => (await noted()) === vip, 'the VIP');
    },
    { apiAddresses: () => [{ ip: nodeIp, port: 6443 }] },
  ));

test.run();
