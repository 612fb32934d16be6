/** The nftables maps and sets for Services. */

import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import type { Service } from '../../../../../src/machinery/kinds/types.ts';
import { type Part, updateOf } from '../../../../../src/network/pod/nftables/elements.ts';
import { ServiceRules } from '../../../../../src/network/pod/services/service-rules.ts';
import type { ServiceFrontend } from '../../../../../src/network/pod/types.ts';
import { ServiceProxy } from '../../../../../src/network/services/service-proxy.ts';
import { test } from '../../../../support/uvu.ts';

const backends = [
  { ip: '10.42.0.5', port: 80 },
  { ip: '10.42.1.6', port: 80 },
];
const balanced: ServiceFrontend = { ip: '192.168.1.240', protocol: 'tcp', port: 80, public: true, backends };
const partOf = (frontend: ServiceFrontend, ranges: string[] = []) => new ServiceRules().change([frontend], ranges).part;

test('ranges that lie in others are left out, since the kernel takes none that overlap', () => {
  const sources = ['10.0.0.0/8', '10.1.0.0/16', '192.0.2.7/32', '10.0.0.0/8', '192.0.2.0/24', '198.51.100.1/32'];
  const { sets } = partOf({ ...balanced, sources }, ['10.43.0.0/28', '10.43.0.0/24', '10.44.0.0/16']);
  const key = '192.168.1.240 . tcp . 80';
  const guarded = [...(sets?.get('guarded_for')?.keys() ?? [])].sort();
  assert.equal(guarded, [`${key} . 10.0.0.0/8`, `${key} . 192.0.2.0/24`, `${key} . 198.51.100.1`]);
  assert.equal([...(sets?.get('service_ranges')?.keys() ?? [])].sort(), ['10.43.0.0/24', '10.44.0.0/16']);
});

test('two services that want one address in different spellings do not both get it', () => {
  const six = (ip: string, count: number) => ({ ...balanced, ip, backends: [{ ip: 'fd42::5', port: 80 }].slice(0, count) });
  const { part } = new ServiceRules().change([six('fd99::1', 1), six('FD99:0::1', 0)], []);
  assert.equal([...(part.maps?.get('service_ports') ?? [])], [['fd99::1 . tcp . 80', 'goto service_refuse']]);
});

test('an external client sticks to its pod among those on the node that it reached', () => {
  const [here] = backends;
  const nodePort: ServiceFrontend = { protocol: 'tcp', port: 30080, public: true, backends };
  for (const frontend of [balanced, nodePort]) {
    const { maps, lines } = partOf({ ...frontend, outside: [here!], stickySeconds: 60 });
    const [prefix, node] = frontend.ip ? ['service', ''] : ['node', '_node'];
    const chain = `stick${node}_outside_1_60`;
    assert.equal([...(maps?.get(`${prefix}_ports_outside`)?.values() ?? [])], [`goto ${chain}`]);
    assert.ok(lines.some((line) => line.includes(` ${chain} update @sticky`)));
    assert.equal([...(maps?.get(`sticky${node}_targets_outside`)?.values() ?? [])], ['10.42.0.5 . 80']);
    assert.equal([...new Set(maps?.get(`sticky${node}_targets`)?.values())], ['10.42.0.5 . 80', '10.42.1.6 . 80']);
  }
});

test('clients are remembered by numbers that all pods of a large cluster have, whichever others come and go', () => {
  const numbers = (ips: string[]) => {
    const { maps } = partOf({ ...balanced, backends: ips.map((ip) => ({ ip, port: 80 })), stickySeconds: 60 });
    const found = [...(maps?.get('sticky_targets') ?? [])].map(([key, pod]) => [pod, Number(key.split(' . ')[3])] as const);
    return new Map(found);
  };
  for (const ofNode of [(node: number) => `10.42.${node}.`, (node: number) => `fd42:0:0:${node.toString(16)}::`]) {
    const ips = Array.from({ length: 256 * 70 }, (_, index) => `${ofNode(index >> 8)}${index & 255}`);
    const all = numbers(ips);
    assert.is(new Set(all.values()).size, ips.length);
    assert.ok([...all.values()].every((number) => number & 0x4000 && number < 2 ** 31));
    for (const [pod, number] of numbers(ips.slice(-300))) assert.is(all.get(pod), number, pod);
  }
});

const contentOf = ({ sets, maps }: Part) => new Map([...(sets ?? []), ...(maps ?? [])]);

/** Applies the lines to `kernel`, and rejects what nftables rejects. */
function apply(kernel: Map<string, string>, lines: readonly string[]): void {
  for (const line of lines) {
    const [, verb, listed = ''] = /^(\w+) [^{]*(?:\{ (.*) \})?$/.exec(line) ?? [];
    if (verb === 'flush') kernel.clear();
    for (const [key = '', value = ''] of listed ? listed.split(', ').map((element) => element.split(' : ')) : []) {
      assert.is(kernel.has(key), verb === 'delete', line);
      if (verb === 'delete') kernel.delete(key);
      else kernel.set(key, value);
    }
  }
}

test('after any changes the kernel has what a new agent would write, also when some were not written', async () => {
  const maybe = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 });
  // The last two have the same session affinity number.
  const pods = fc.subarray(['10.42.0.5', '10.42.1.6', '10.9.1.6']).map((ips) => ips.map((ip) => ({ ip, port: 80 })));
  const frontend = fc.record({
    ip: maybe(fc.constantFrom('10.43.0.1', '10.43.0.2')),
    protocol: fc.constant('tcp'),
    port: fc.constantFrom(80, 81),
    public: fc.boolean(),
    backends: pods,
    outside: maybe(pods),
    sources: maybe(fc.constant(['10.0.0.0/8'])),
    stickySeconds: fc.constantFrom(undefined, undefined, undefined, 60),
  });
  const step = fc.record({ at: fc.nat(4), gone: fc.nat(2), come: fc.array(frontend, { maxLength: 3 }), isWritten: fc.boolean() });
  const staysInSync = (steps: { at: number; gone: number; come: object[]; isWritten: boolean }[]) => {
    const rules = new ServiceRules();
    const kernel = new Map<string, Map<string, string>>();
    const declared: string[] = [];
    let written = new Map<string, ReadonlyMap<string, string>>();
    let frontends: ServiceFrontend[] = [];
    for (const { at, gone, come, isWritten } of steps) {
      frontends = frontends.toSpliced(at, gone, ...(come as ServiceFrontend[]));
      const { part, done } = rules.change(frontends, []);
      if (!isWritten) continue;
      for (const [name, elements] of contentOf(part)) {
        kernel.set(name, kernel.get(name) ?? new Map());
        apply(kernel.get(name)!, updateOf('map', name, elements, written.get(name)));
      }
      written = contentOf(part);
      declared.push(...part.lines);
      done();
      const anew = new ServiceRules().change(frontends, []).part;
      for (const [name, elements] of contentOf(anew)) assert.equal([...kernel.get(name)!].sort(), [...elements].sort(), name);
      for (const line of anew.lines) assert.ok(declared.includes(line), line);
    }
  };
  await fc.assert(fc.property(fc.array(step, { minLength: 6, maxLength: 12 }), staysInSync), { seed: 1, numRuns: 150 });
});

test('a changed Service does not read the backends of other Services', () => {
  let reads = 0;
  const other = Object.defineProperty({ ...balanced, port: 81 }, 'backends', { get: () => ++reads && backends });
  const rules = new ServiceRules();
  const before = rules.change([other, balanced], []).part.maps!.get('service_slots')!;
  updateOf('map', 'service_slots', before);
  reads = 0;
  const now = rules.change([other, { ...balanced, backends: backends.slice(0, 1) }], []).part.maps!.get('service_slots')!;
  const lines = updateOf('map', 'service_slots', now, before);
  assert.equal([reads, lines], [0, ['delete element ip kontiki service_slots { 192.168.1.240 . tcp . 80 . 16385 }']]);
});

test('a service in a range that came later gets this range a way, one with an address of its own does not', async () => {
  let given = ['10.43.0.0/16'];
  let requests = 0;
  const serviceAt = (name: string, clusterIP: string, more = {}) =>
    ({ metadata: { namespace: 'x', name }, spec: { clusterIP, ports: [{ port: 80 }], ...more } }) as unknown as Service;
  const known = new Map([['a', serviceAt('a', '10.43.0.5', { externalIPs: ['192.0.2.1'] })]]);
  let emit = (_: { object: Service }) => {};
  const services = {
    ...{ synced: async () => {}, get: (_: string, name: string) => known.get(name), list: () => [...known.values()] },
    addIndex: () => {},
    byIndex: () => [],
    onChange: (call: typeof emit) => {
      emit = call;
    },
  };
  const slices = { synced: async () => {}, addIndex: () => {}, onChange: () => {}, byIndex: () => [] };
  const written: string[] = [];
  const proxy = new ServiceProxy({
    ...{ services: services as never, slices: slices as never, nodeName: 'm', logger: silentLogger, retry: () => {} },
    node: () => ({ metadata: { name: 'm' } }) as never,
    network: { setServices: async (_, ranges) => void written.push(ranges.join()) },
    ranges: async () => {
      requests++;
      return given;
    },
  });
  const { signal } = new AbortController();
  await proxy.start(signal);
  const later = serviceAt('b', '10.44.0.5');
  known.set('b', later);
  given = [...given, '10.44.0.0/24'];
  emit({ object: later });
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal([written, requests], [['10.43.0.0/16', '10.43.0.0/16,10.44.0.0/24'], 2]);
});

test("a node that gets a zone prefers that zone's pods at once", async () => {
  const service = { metadata: { namespace: 'x', name: 'web' }, spec: { clusterIP: '10.43.0.5', ports: [{ port: 80 }] } };
  const endpoints = ['a', 'b'].map((name, index) => ({ addresses: [`10.42.0.${index + 1}`], hints: { forZones: [{ name }] } }));
  const slice = { addressType: 'IPv4', ports: [{ name: '', port: 80, protocol: 'TCP' }], endpoints };
  const fakeInformer = { synced: async () => {}, addIndex: () => {}, onChange: () => {} };
  const labels = { 'topology.kubernetes.io/zone': 'elsewhere' };
  const written: string[] = [];
  const proxy = new ServiceProxy({
    services: { ...fakeInformer, get: () => service, list: () => [service] } as never,
    slices: { ...fakeInformer, byIndex: () => [slice] } as never,
    ...{ nodeName: 'm', logger: silentLogger, retry: () => {}, ranges: async () => [] },
    node: () => ({ metadata: { name: 'm', labels } }) as never,
    network: { setServices: async ([frontend]) => void written.push(`${frontend?.backends.map(({ ip }) => ip)}`) },
  });
  await proxy.start(new AbortController().signal);
  labels['topology.kubernetes.io/zone'] = 'b';
  proxy.labelsChanged();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(written, ['10.42.0.1,10.42.0.2', '10.42.0.2']);
});

test('a node is judged by source ranges again when its IP address changes', async () => {
  const spec = { clusterIP: '10.43.0.5', ports: [{ port: 80 }], loadBalancerSourceRanges: ['192.0.2.0/24'] };
  const service = {
    metadata: { namespace: 'x', name: 'web' },
    spec,
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.9' }] } },
  };
  const fakeInformer = { synced: async () => {}, addIndex: () => {}, onChange: () => {}, byIndex: () => [] };
  const own = { type: 'InternalIP', address: '192.0.2.1' };
  const written: unknown[] = [];
  const proxy = new ServiceProxy({
    services: { ...fakeInformer, get: () => service, list: () => [service] } as never,
    slices: fakeInformer as never,
    ...{ nodeName: 'm', logger: silentLogger, retry: () => {}, ranges: async () => [] },
    node: () => ({ metadata: { name: 'm' }, status: { addresses: [own] } }) as never,
    network: { setServices: async (frontends) => void written.push(frontends.at(-1)?.allowsNode) },
  });
  await proxy.start(new AbortController().signal);
  own.address = '198.51.100.1';
  proxy.holdersChanged();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(written, [true, false]);
});

test('a node that returns from a partition keeps routing to its own pods while their endpoints catch up', async () => {
  const service = { metadata: { namespace: 'x', name: 'web' }, spec: { clusterIP: '10.43.0.5', ports: [{ port: 80 }] } };
  const endpoints = ['m', 'm', 'other'].map((nodeName, index) => ({
    ...{ nodeName, addresses: [`10.42.0.${index + 1}`], targetRef: { uid: `pod-${index}` } },
    conditions: { ready: index !== 1 },
  }));
  const slice = { addressType: 'IPv4', ports: [{ name: '', port: 80, protocol: 'TCP' }], endpoints };
  let emit = (_: object) => {};
  const onChange = (listener: typeof emit) => {
    emit = listener;
  };
  const fakeInformer = { synced: async () => {}, addIndex: () => {}, onChange: () => {} };
  const written: string[] = [];
  const proxy = new ServiceProxy({
    services: { ...fakeInformer, onChange, get: () => service, list: () => [service], byIndex: () => [] } as never,
    slices: { ...fakeInformer, byIndex: () => [slice], list: () => [slice] } as never,
    ...{ nodeName: 'm', logger: silentLogger, retry: () => {}, ranges: async () => [] },
    node: () => ({ metadata: { name: 'm' } }) as never,
    network: { setServices: async ([frontend]) => void written.push(`${frontend?.backends.map(({ ip }) => ip)}`) },
  });
  emit({ object: service });
  await proxy.start(new AbortController().signal);

  proxy.contactChanged('lost');
  proxy.contactChanged('recovering');
  for (const { conditions } of endpoints) conditions.ready = false;
  emit({ object: service });
  await new Promise((resolve) => setImmediate(resolve));
  proxy.contactChanged('steady');
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(written, ['10.42.0.1,10.42.0.3', '10.42.0.1', '']);
});

test.run();
