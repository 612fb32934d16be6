/** Ports, addresses and endpoints multiply. One namespace's Services cost a node only so much, in rules and in DNS. */
import { decode, encode, type RecordType } from 'dns-packet';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { systemClock as clock } from '../../../../src/lib/time/clock.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import { serviceNameLabel } from '../../../../src/machinery/network/slice-labels.ts';
import { checkService } from '../../../../src/machinery/network-checks/services.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { AnswerCache } from '../../../../src/network/dns/cache.ts';
import { Resolver } from '../../../../src/network/dns/resolver.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { ServiceRules } from '../../../../src/network/pod/services/service-rules.ts';
import type { ServiceFrontend } from '../../../../src/network/pod/types.ts';
import { ServiceProxy } from '../../../../src/network/services/service-proxy.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';

const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));
const ports = (count: number) => times(count, (index) => ({ name: `p${index}`, port: 1 + index }));
const ips = (count: number) => times(count, (index) => `198.18.${index >> 8}.${index & 255}`);

const serviceOf = (name: string, spec: object, namespace = 'team') => ({ metadata: { name, namespace }, spec }) as Service;
const sliceOf = ({ metadata }: Service, addresses: string[], portCount = 0) =>
  ({
    metadata: { ...metadata, labels: { [serviceNameLabel]: metadata.name } },
    addressType: 'IPv4',
    ports: ports(portCount),
    endpoints: addresses.map((ip) => ({ addresses: [ip] })),
  }) as unknown as EndpointSlice;

test("a namespace's largest Service gives way, and returns when there is room", async () => {
  const client = await bareTestClient({ namespaces: ['team', 'other'] });
  const sizes = [
    ['largest', 'team', 90],
    ['large', 'team', 80],
    ['small', 'team', 1],
    ['largest', 'other', 120],
  ] as const;
  for (const [index, [name, namespace, count]] of sizes.entries()) {
    const service = serviceOf(name, { clusterIP: `10.43.0.${index}`, ports: ports(count) }, namespace);
    await client.put(r.services, service);
    await client.put(r.endpointSlices, sliceOf(service, ips(1_000)));
  }

  const common = { client, clock, random: seededRandom(1), logger: silentLogger };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  let forwarded = '';
  const setServices = async (frontends: readonly ServiceFrontend[]) => {
    forwarded = [...new Set(frontends.map(({ ip }) => ip))].sort().join();
  };
  const proxy = new ServiceProxy({
    ...{ services, slices, network: { setServices }, nodeName: 'm', logger: silentLogger, retry: () => {} },
    node: () => ({ metadata: { name: 'm' } }) as never,
    ranges: async () => [],
  });
  const stopping = new AbortController();
  const watching = [services.start(stopping.signal), slices.start(stopping.signal)];
  try {
    await proxy.start(stopping.signal);
    assert.is(forwarded, '10.43.0.1,10.43.0.2,10.43.0.3');

    await client.erase(r.services, 'large', 'team');
    await until(() => forwarded === '10.43.0.0,10.43.0.2,10.43.0.3');
  } finally {
    stopping.abort(new Error('end of test'));
    await Promise.all(watching);
  }
});

test('a Service that is too large without endpoints is left out, and one without a valid source range', () => {
  const applied = (more: object) => {
    const service = serviceOf('web', { clusterIP: '10.43.0.1', ports: ports(600), ...more });
    return checkService({ ...service, status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } } }).object.spec;
  };
  assert.is(applied({ externalIPs: ips(50) }), undefined);
  assert.is(applied({ loadBalancerSourceRanges: ips(20) }), undefined);
  assert.is(applied({ loadBalancerSourceRanges: ['office'] }), undefined);
  assert.equal(applied({ loadBalancerSourceRanges: ['office', ' 010.1.2.3/8'] })?.loadBalancerSourceRanges, ['10.0.0.0/8']);
});

const elementsOf = (frontends: ServiceFrontend[], name: string) => {
  const { sets, maps } = new ServiceRules().change(frontends, []).part;
  return [...(sets?.get(name) ?? maps?.get(name) ?? [])].map((element) => element.join(' ').trim());
};

test('two Services at one address and port do not mix their source ranges', () => {
  const at = (range: string) => ({ ip: '192.0.2.1', protocol: 'tcp', port: 80, backends: [], sources: [range] }) as const;
  assert.equal(elementsOf([at('10.0.0.0/8'), at('10.1.0.0/16')], 'guarded_for'), ['192.0.2.1 . tcp . 80 . 10.1.0.0/16']);
});

test("an endpoint does not take the affinity id of another Service's pod", () => {
  const sticky = (ip: string, pod: string) =>
    ({ ip, protocol: 'tcp', port: 80, backends: [{ ip: pod, port: 80 }], stickySeconds: 60 }) as const;
  const own = sticky('10.43.0.1', '10.42.0.5');
  assert.is(elementsOf([own, sticky('10.43.0.2', '1.1.0.5')], 'sticky_targets')[0], elementsOf([own], 'sticky_targets')[0]);
});

function request(zone: Zone, name: string, type: RecordType) {
  const options = { zone, hosts: new Map(), cache: new AnswerCache(clock), forwarder: {} as never, random: seededRandom(1) };
  const response = new Resolver(options).answer(encode({ type: 'query', questions: [{ name, type }] }), { tcp: true }) as Buffer;
  assert.ok(response.length <= 65_535);
  return decode(response);
}

test('a DNS answer is cut to what a message holds', () => {
  const zone = new Zone('cluster.local');
  const service = serviceOf('wide', { clusterIP: 'None' });
  zone.set(service, [sliceOf(service, ips(5_000), 20_000)]);

  for (const type of ['A', 'SRV'] as const) {
    const { answers = [], flag_tc } = request(zone, 'wide.team.svc.cluster.local', type);
    assert.ok(flag_tc && answers.length > 500, type);
  }
});

test("an endpoint adds no name to another Service's cluster IP", () => {
  const zone = new Zone('cluster.local');
  const headless = serviceOf('mine', { clusterIP: 'None' });
  zone.set(headless, [sliceOf(headless, ['10.43.0.7'])]);
  zone.set(serviceOf('web', { clusterIP: '10.43.0.7' }, 'other'), []);

  const { answers = [] } = request(zone, '7.0.43.10.in-addr.arpa', 'PTR');
  assert.equal(
    answers.map((response) => 'data' in response && response.data),
    ['web.other.svc.cluster.local'],
  );
});

test.run();
