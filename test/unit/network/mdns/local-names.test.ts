/** Which node announces which names, and how name conflicts are handled. */

import * as assert from 'uvu/assert';
import type { Executor } from '../../../../src/host/executor.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { LocalNames } from '../../../../src/network/mdns/local-names.ts';
import type { NameState, NameWithAddresses } from '../../../../src/network/mdns/types.ts';
import { namesOf, routedNames, serviceNames } from '../../../../src/network/mdns/wanted.ts';
import { QuorumContact, recoveryMs } from '../../../../src/network/quorum-contact.ts';
import type { AttachedRoute } from '../../../../src/routing/gateway/attachment.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const node = (name: string, ...ips: string[]): Node => ({
  ...{ apiVersion: 'v1', kind: 'Node' },
  metadata: { name },
  status: {
    conditions: [{ type: 'Ready', status: 'True' }],
    addresses: ips.map((address) => ({ type: 'InternalIP', address })),
  },
});
const nodes = [node('a', '192.0.2.1', 'fd00::1'), node('b', '192.0.2.2'), node('c', '192.0.2.3')];
const statusWithIps = (...ips: string[]) => ({ loadBalancer: { ingress: ips.map((ip) => ({ ip })) } });
const ingress = (host: string, ...ips: string[]): Ingress => ({
  ...{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' },
  metadata: { name: 'photos', namespace: 'default' },
  spec: { rules: [{ host }] },
  status: statusWithIps(...ips),
});
const service = (name: string, ...ips: string[]): Service => ({
  ...{ apiVersion: 'v1', kind: 'Service' },
  metadata: { name: 'music', annotations: { 'kontiki.io/local-name': name } },
  status: statusWithIps(...ips),
});
const all = ['192.0.2.1', '192.0.2.2', '192.0.2.3', 'fd00::1'];

const shares = (names: ReturnType<typeof routedNames>, hosts = nodes) =>
  hosts.flatMap(({ metadata }) =>
    namesOf(metadata.name, names, hosts).map(({ name, addresses }) => [metadata.name, name, ...addresses]),
  );

test('one node announces a name, with its own addresses; the next takes over when it is gone', () => {
  const names = routedNames([ingress('Photos.local', ...all)], []);
  const [share, ...others] = shares(names);
  assert.equal(others, []);
  const [owner, name, ...addresses] = share!;
  assert.is(name, 'photos.local');
  assert.equal(
    addresses,
    nodes.find(({ metadata }) => metadata.name === owner)!.status!.addresses!.map(({ address }) => address),
  );
  const rest = nodes.filter(({ metadata }) => metadata.name !== owner);
  const left = shares(names, rest);
  assert.is(left.length, 1);
  assert.not.equal(left[0]?.[0], owner);
});

test('hosts of routes count by their Gateway, and a service by its annotation, with an address of the pool', () => {
  const gateway = { status: { addresses: [{ value: '192.0.2.2' }] } };
  const route = {
    kind: 'HTTPRoute',
    route: { metadata: { name: 'r' } },
    attachments: [{ listeners: [{ held: { gateway }, hostnames: ['films.local', '*.local'] }] }],
  };
  assert.equal(shares(routedNames([], [route as unknown as AttachedRoute])), [['b', 'films.local', '192.0.2.2']]);
  for (const requested of ['music', 'music.local']) {
    const [share, ...others] = shares(serviceNames([service(requested, '192.0.2.200', 'fd00::200')]));
    assert.equal([share?.slice(1), others], [['music.local', '192.0.2.200', 'fd00::200'], []]);
  }
});

test('other names, wildcards and what has no address yet are not announced', () => {
  const hosts = ['photos.example', '*.local', 'local', 'a_b.local', ''].map((host) => ingress(host, ...all));
  assert.equal(routedNames([...hosts, ingress('photos.local')], []), []);
});

test('only what fits into a message is announced, and a bounded number of names', () => {
  const hostile = [ingress(`${'a.'.repeat(200)}local`, ...all), ingress('photos.local', 'gateway.example')];
  const wrongTypes = [
    { spec: { rules: {} } },
    { spec: { rules: [null, { host: 7 }] } },
    { status: { loadBalancer: { ingress: 7 } } },
  ];
  const damaged = wrongTypes.map((fields) => ({ ...ingress('photos.local', ...all), ...fields }) as Ingress);
  assert.equal(routedNames([...hostile, ...damaged], []), []);

  const rules = Array.from({ length: 1_000 }, (_, index) => ({ host: `h${index}.local` }));
  assert.is(routedNames([{ ...ingress('', ...all), spec: { rules } }], []).length, 256);
});

test('a name that cannot be published does not keep the next one back', async () => {
  const clock = new ManualClock();
  const published: string[] = [];
  const link = { ifindex: 2, ifname: 'eth0', addr_info: [{ local: '192.0.2.1', prefixlen: 24 }] };
  const informerOf = (items: readonly object[]) =>
    ({ list: () => items, byIndex: () => items, addIndex() {}, onChange() {}, synced: async () => {} }) as never;
  const publish = async ({ name }: NameWithAddresses) => {
    if (name === 'refused.local') throw new Error('too many entries');
    published.push(name);
    return { end: async () => {} };
  };
  const failed = Promise.withResolvers<void>();
  const names = new LocalNames({
    ...{ nodeName: 'a', nodeIp: '192.0.2.1', clock, random: seededRandom(1), logger: silentLogger },
    services: informerOf(['refused', 'music'].map((name) => service(name, '192.0.2.1'))),
    nodes: informerOf([nodes[0]!]),
    executor: { run: async () => ({ exitCode: 0, stdout: JSON.stringify([link]), stderr: '' }) } as unknown as Executor,
    events: { record() {} },
    contact: new QuorumContact(clock),
    publisher: async () => ({ publish, close: async () => {} }),
    retry: () => failed.resolve(),
  });

  await names.start(new AbortController().signal);
  await failed.promise;
  assert.equal(published, ['music.local']);
});

test('a conflicting name is probed again, reported if the conflict lasts, and reported again when it is free', async () => {
  const clock = new ManualClock();
  const events: unknown[][] = [];
  const published: NameWithAddresses[] = [];
  let ended = 0;
  let report: (state: NameState) => void = () => {};
  const link = { ifindex: 2, ifname: 'eth0', addr_info: [{ local: '192.0.2.1', prefixlen: 24 }] };
  const fakeInformer = (items: readonly object[]) =>
    ({ list: () => items, byIndex: () => items, addIndex() {}, onChange: () => () => {}, synced: async () => {} }) as never;
  const contact = new QuorumContact(clock);
  const known = [nodes[0]!];
  const names = new LocalNames({
    nodeName: 'a',
    nodeIp: '192.0.2.1',
    services: fakeInformer([]),
    nodes: fakeInformer(known),
    executor: { run: async () => ({ exitCode: 0, stdout: JSON.stringify([link]), stderr: '' }) } as unknown as Executor,
    events: {
      record: (about, type, reason, message, _, finding) =>
        void events.push([about.metadata.name, type, reason, message, finding]),
    },
    contact,
    publisher: async () => ({
      async publish(named, _, onState) {
        published.push(named);
        report = onState;
        return { end: async () => void ended++ };
      },
      async close() {},
    }),
    clock,
    random: seededRandom(1),
    logger: silentLogger,
    retry: (again) => void clock.setTimer(1_000, again),
  });
  await names.start(new AbortController().signal);
  names.setRouted(routedNames([ingress('photos.local', '192.0.2.1')], []));
  await clock.advance(1);
  assert.equal(
    published.map(({ name, addresses }) => [name, addresses]),
    [['photos.local', ['192.0.2.1']]],
  );
  for (const pauseMs of [2_000, 5_000, 60_000]) {
    assert.equal(events, [], 'another node of the cluster may be giving it up');
    report({ type: 'taken', by: '192.0.2.77' });
    await clock.advance(pauseMs);
  }
  assert.is(published.length, 4);
  const taken = { type: 'name-taken', name: 'photos.local', by: '192.0.2.77' };
  const message = 'mDNS name conflict: photos.local is already used by another host on the network (192.0.2.77)';
  assert.equal(events, [['photos', 'Warning', 'NameTaken', message, taken]]);
  report({ type: 'announced' });
  assert.equal(events[1]?.slice(1, 3), ['Normal', 'NameAnnounced']);
  ended = 0;
  contact.lost();
  await clock.advance(600_000);
  assert.is(ended, 0, 'the name stays without quorum');

  known.push(...nodes.slice(1));
  const candidates = ['films', 'music', 'books', 'notes'].map((name) => routedNames([ingress(`${name}.local`, ...all)], []));
  published.length = 0;
  names.setRouted(candidates.find((named) => namesOf('a', named, nodes).length === 0)!);
  await clock.advance(1);
  for (let count = 0; count < 5; count++) {
    report({ type: 'taken', by: '192.0.2.2' });
    await clock.advance(2_000);
  }
  assert.equal([published.length, events.length], [6, 2], "without quorum it keeps trying another node's name, silently");

  report({ type: 'announced' });
  ended = 0;
  contact.regained();
  await clock.advance(recoveryMs - 1);
  assert.is(ended, 0);
  await clock.advance(2);
  assert.is(ended, 1, 'it hands the name back');
});

test.run();
