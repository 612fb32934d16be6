/** The IP addresses that load balancers may get, and which node announces them. */

import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { AddressPool, isPoolRange } from '../../../../src/machinery/network/address-pool.ts';
import { QuorumContact } from '../../../../src/network/quorum-contact.ts';
import { type AnnouncedOptions, addressRanks } from '../../../../src/network/services/announced.ts';
import { PoolAnnouncements } from '../../../../src/network/services/pool-announcements.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('address pool');

const announcedHere = (options: AnnouncedOptions) => [...addressRanks(options)].flatMap(([ip, rank]) => (rank === 0 ? ip : []));

test('ranges, prefixes and single addresses of both families', () => {
  for (const range of [
    '192.168.1.240-192.168.1.250',
    '192.168.1.240 - 192.168.1.250',
    '10.0.0.0/30',
    '10.0.0.7',
    'fd00::10-fd00::1f',
    'fd00::/120',
  ])
    assert.ok(isPoolRange(range), range);
  for (const range of [
    '',
    'web',
    '10.0.0.9-10.0.0.1',
    '10.0.0.1-fd00::1',
    '10.0.0.0/33',
    '10.0.0.0/',
    '10.0.0.1-10.0.0.2-10.0.0.3x',
    '10.0.0.0/x',
  ])
    assert.not.ok(isPoolRange(range), range);
  const pool = new AddressPool(['10.0.0.1-10.0.0.2', 'fd00::1', '10.0.0.7']);
  assert.equal([pool.has('10.0.0.2'), pool.has('10.0.0.3'), pool.has('fd00:0::1'), pool.has('web')], [true, false, true, false]);
  assert.is(pool.free('IPv4', new Set()), '10.0.0.1');
  assert.is(pool.free('IPv4', new Set(['10.0.0.1', '10.0.0.2'])), '10.0.0.7');
  assert.is(pool.free('IPv6', new Set(['fd00::1'])), undefined);
});

test('each address is announced by one eligible node, and stays when another node leaves', () => {
  const pool = new AddressPool(['10.0.0.0/24']);
  const node = (name: string, ready = true, labels = {}) => ({
    metadata: { name, labels },
    spec: { podCIDR: '10.42.0.0/24' },
    status: { conditions: [{ type: 'Ready', status: ready ? 'True' : 'Unknown' }] },
  });
  const services = Array.from({ length: 60 }, (_, index) => ({
    metadata: { name: `s${index}` },
    spec: { type: 'LoadBalancer', ...(index === 0 && { externalTrafficPolicy: 'Local' }) },
    status: { loadBalancer: { ingress: [{ ip: `10.0.0.${index}` }, { ip: '192.0.2.1' }] } },
  }));
  const names = ['a', 'b', 'c', 'd'];
  const slicesOf = () => [{ endpoints: [{ addresses: [], nodeName: 'c', conditions: { ready: true } }] }];
  const shares = (nodes: object[]): Record<string, string[]> =>
    Object.fromEntries(
      names.map((nodeName) => [nodeName, announcedHere({ nodeName, pool, services, slicesOf, nodes } as never)]),
    );
  const excluded = node('d', true, { 'node.kubernetes.io/exclude-from-external-load-balancers': '' });
  const before = shares([node('a'), node('b'), node('c'), excluded]);
  assert.equal(Object.values(before).flat().length, 60);
  assert.equal(before.d, []);
  assert.ok(before.c!.includes('10.0.0.0'), 'the only node with a pod');
  for (const name of ['a', 'b', 'c']) assert.ok(before[name]!.length >= 10, name);
  const after = shares([node('a', false), node('b'), node('c')]);
  assert.equal(after.a, []);
  for (const name of ['b', 'c']) assert.ok(before[name]!.every((ip) => after[name]!.includes(ip)));
  assert.is(after.b!.length + after.c!.length, 60);
});

test('a node releases addresses that leave the pool, also while it starts to announce', async () => {
  const written: string[] = [];
  const slow = Promise.withResolvers<void>();
  const clock = new ManualClock();
  const announcer = {
    repeat: async () => {},
    claimedElsewhere: async () => new Set<string>(),
    async set(ips: readonly string[]) {
      written.push(ips.join());
      await slow.promise;
    },
  };
  const service = { spec: { type: 'LoadBalancer' }, status: { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } } };
  const node = { metadata: { name: 'a' }, spec: { podCIDR: 'x' }, status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const following = (...objects: object[]) =>
    ({ onChange() {}, addIndex() {}, async synced() {}, list: () => objects, byIndex: () => objects }) as never;
  const announcements = new PoolAnnouncements({
    ...{ pool: new AddressPool(['10.0.0.1']), nodeName: 'a', announcer, clock, logger: silentLogger, retry: () => {} },
    contact: new QuorumContact(clock),
    ...{ services: following(service), slices: following(), nodes: following(node) },
  });
  await announcements.start(new AbortController().signal);
  announcements.setPool([]);
  slow.resolve();
  await new Promise((resolve) => setImmediate(resolve));
  announcements.setPool(['10.0.0.1']);
  await new Promise((resolve) => setImmediate(resolve));
  announcements.setPool(['10.0.0.2']);
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(written, ['10.0.0.1', '', '10.0.0.1', '']);
});

test('a node’s own address is never announced, even while that node is unreachable', () => {
  const ips = Array.from({ length: 8 }, (_, index) => `10.0.0.${index}`);
  const nodes = ips.map((address, index) => ({
    metadata: { name: `m${index}` },
    spec: { podCIDR: '10.42.0.0/24' },
    status: { addresses: [{ type: 'InternalIP', address }], conditions: [{ type: 'Ready', status: index ? 'True' : 'Unknown' }] },
  }));
  const ingress = [...ips, '10.0.0.200'].map((ip) => ({ ip }));
  const services = [{ metadata: { name: 'web' }, spec: { type: 'LoadBalancer' }, status: { loadBalancer: { ingress } } }];
  const pool = new AddressPool(['10.0.0.0/24']);
  const announced = nodes.flatMap(({ metadata }) => announcedHere({ nodeName: metadata.name, pool, services, nodes } as never));
  assert.equal(announced, ['10.0.0.200']);
});

test.run();
