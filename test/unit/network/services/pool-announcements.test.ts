/** Which nodes answer for the pool's addresses while they have no quorum, and afterwards. */

import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { AddressPool } from '../../../../src/machinery/network/address-pool.ts';
import { QuorumContact, recoveryMs } from '../../../../src/network/quorum-contact.ts';
import { PoolAnnouncements } from '../../../../src/network/services/pool-announcements.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const names = ['a', 'b', 'c'];
const ips = Array.from({ length: 12 }, (_, index) => `10.0.0.${10 + index}`);
const ranges = ['10.0.0.0/24'];

const nodeNamed = (name: string, status = 'True') => ({
  metadata: { name },
  spec: { podCIDR: '10.42.0.0/24' },
  status: { conditions: [{ type: 'Ready', status }] },
});
const informerOf = (objects: object[]) =>
  ({ onChange() {}, addIndex() {}, async synced() {}, list: () => objects, byIndex: () => objects }) as never;

/** A node with its own caches. It hears the hosts of `lan` that are on the same segment. */
class Host {
  segment = 'lan';
  held: readonly string[] = [];
  readonly repeated = new Set<string>();
  readonly contact: QuorumContact;
  readonly announcements: PoolAnnouncements;
  readonly #nodes = names.map((name) => nodeNamed(name));

  constructor(nodeName: string, lan: readonly Host[], clock: ManualClock, externalTrafficPolicy: string) {
    const status = { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } };
    const neighbours = () => lan.filter((host) => host !== this && host.segment === this.segment);
    this.contact = new QuorumContact(clock);
    this.announcements = new PoolAnnouncements({
      ...{ nodeName, pool: new AddressPool(ranges), contact: this.contact, clock, logger: silentLogger, retry() {} },
      services: informerOf([{ metadata: { name: 'web' }, spec: { type: 'LoadBalancer', externalTrafficPolicy }, status }]),
      slices: informerOf([{ endpoints: [{ nodeName: 'a' }, { nodeName: 'b' }] }]),
      nodes: informerOf(this.#nodes),
      announcer: {
        set: async (addresses) => {
          this.held = addresses.toSorted();
        },
        repeat: async (addresses) => {
          for (const ip of addresses) this.repeated.add(ip);
        },
        claimedElsewhere: async () => new Set(neighbours().flatMap(({ held }) => held)),
      },
    });
  }

  sees(name: string, status: string): void {
    this.#nodes[names.indexOf(name)] = nodeNamed(name, status);
    this.announcements.setPool(ranges);
  }
}

async function threeHosts(externalTrafficPolicy = 'Cluster') {
  const clock = new ManualClock();
  const hosts: Host[] = [];
  for (const name of names) hosts.push(new Host(name, hosts, clock, externalTrafficPolicy));
  for (const { announcements } of hosts) await announcements.start(new AbortController().signal);
  const [a, b, c] = hosts as [Host, Host, Host];
  return { clock, hosts, a, b, c, shares: sharesOf(hosts) };
}

const sharesOf = (hosts: readonly Host[]) => hosts.map(({ held }) => held);
const replySource = (...hosts: Host[]) => sharesOf(hosts).flat().sort();

test('ten minutes without quorum move no address', async () => {
  const { clock, hosts, shares } = await threeHosts();
  for (const { contact } of hosts) contact.lost();
  for (let second = 0; second < 600; second++) {
    await clock.advance(1_000);
    assert.equal(sharesOf(hosts), shares);
  }
});

test('a survivor takes over the addresses of dead nodes, and keeps each until its node answers again', async () => {
  const { clock, a, b, c, shares } = await threeHosts();
  a.segment = 'off';
  b.segment = 'off';
  c.contact.lost();
  await clock.advance(3_000);
  assert.equal(c.held, ips);

  c.contact.regained();
  await clock.advance(5_000);
  assert.equal(c.held, ips, 'the Nodes are still Ready, but nothing answers there');
  a.segment = 'lan';
  await clock.advance(1_000);
  assert.equal(replySource(a, c), ips);
  await clock.advance(recoveryMs);
  assert.equal(c.held, shares[2]);
});

test('with the policy Local, only a node with a pod takes over', async () => {
  const { clock, a, b, c } = await threeHosts('Local');
  a.segment = 'off';
  c.contact.lost();
  await clock.advance(5_000);
  b.contact.lost();
  await clock.advance(5_000);
  assert.equal(sharesOf([b, c]), [ips, []]);
});

test('a conflict after a partition ends within seconds, also without quorum', async () => {
  const { clock, hosts, shares } = await threeHosts();
  for (const [index, host] of hosts.entries()) {
    host.segment = String(index);
    host.contact.lost();
  }
  await clock.advance(10_000);
  assert.equal(sharesOf(hosts), [ips, ips, ips]);

  for (const host of hosts) host.segment = 'lan';
  await clock.advance(2_000);
  assert.equal(sharesOf(hosts), shares);
});

test('a node without a lease yields to those with one, which repeat their announcements until it is back', async () => {
  const { clock, a, b, c } = await threeHosts();
  a.contact.lost();
  for (const host of [b, c]) host.sees('a', 'Unknown');
  await clock.advance(3_000);
  assert.equal([a.held, replySource(b, c)], [[], ips]);
  assert.equal([...a.repeated, ...b.repeated, ...c.repeated].sort(), ips);

  b.sees('a', 'True');
  await clock.advance(15_000);
  b.repeated.clear();
  await clock.advance(60_000);
  assert.is(b.repeated.size, 0);
});

test.run();
