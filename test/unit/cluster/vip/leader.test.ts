/** The virtual IP (VIP) under simulated time: when a node takes it, and that no two nodes hold it. */

import * as assert from 'uvu/assert';
import { VipHolder } from '../../../../src/cluster/vip/leader.ts';
import { successorFor } from '../../../../src/cluster/vip/plan.ts';
import type { ConsensusStatus } from '../../../../src/consensus/types.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { Link } from '../../../../src/network/pod/kernel/ip-tool.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const ip = '192.0.2.10';
/** The kernel removes an address up to 250 ms late. */
const kernelMs = 1_250;

/** One network with two nodes. `term` is the quorum's; a partitioned node gets no confirmation. */
class Network {
  readonly clock = new ManualClock();
  readonly log: string[] = [];
  readonly until = { a: 0, b: 0, stranger: 0 };
  readonly reaches = { a: true, b: true };
  term = 0;
  /** How long a node's kernel takes to add an address. */
  busyMs = 0;
  /** How long the quorum takes to confirm. */
  confirmsMs = 0;
  /** How often a node has probed for the address. */
  asked = 0;
  readonly a = this.#node('a');
  readonly b = this.#node('b');

  #node(name: 'a' | 'b'): VipHolder {
    const { clock, until, reaches, log } = this;
    const others = () => (['a', 'b', 'stranger'] as const).filter((one) => one !== name && until[one] > clock.monotonicMs());
    const node = new VipHolder({
      leads: async (term) => {
        await delay(clock, reaches[name] ? this.confirmsMs : 1_000);
        return reaches[name] && term === this.term;
      },
      assigner: {
        prepare() {},
        linkTo: async () => ({ ifname: 'eth0' }) as Link,
        responderOf: async () => {
          this.asked++;
          await delay(clock, 250);
          return others().find((other) => other === 'stranger' || reaches[other]);
        },
        assign: async () => {
          await delay(clock, this.busyMs);
          const nowMs = clock.monotonicMs();
          if (until[name] <= nowMs) log.push(`${name} after ${nowMs}`);
          assert.equal(others(), [], `${name} takes it at ${nowMs}`);
          until[name] = nowMs + kernelMs;
        },
        async release() {
          until[name] = 0;
          log.push(`not ${name}`);
        },
        async announce() {},
      },
      transferLeadership: async () => {},
      serve: async () => () => log.push(`${name} serves no more`),
      nodeName: name,
      clock,
      logger: silentLogger,
    });
    node.setVip(ip);
    node.start();
    return node;
  }

  elect(node: 'a' | 'b'): void {
    this.term++;
    this[node].lead({ role: 'leader', term: this.term });
  }

  end = () => Promise.all([this.clock.advance(3_000), this.a.stop(), this.b.stop()]);
}

test('a partitioned leader loses the VIP before the next one has it, within three seconds', async () => {
  for (const electedMs of [0, 400, 800]) {
    const network = new Network();
    network.elect('a');
    await network.clock.until(() => network.until.a > 0, 'a has it');
    await network.clock.advance(5_000);
    const brokenMs = network.clock.monotonicMs();
    network.reaches.a = false;
    await network.clock.advance(electedMs);
    network.elect('b');
    await network.clock.until(() => network.until.b > 0, 'b has it');
    const tookMs = network.clock.monotonicMs() - brokenMs;
    assert.ok(tookMs < 2_600, `${tookMs} ms`);
    network.a.lead({ role: 'follower', term: network.term });
    await network.end();
  }
});

test('a leader that steps down releases it at once, and stops serving on it', async () => {
  const network = new Network();
  network.elect('a');
  await network.clock.until(() => network.until.a > 0, 'a has it');
  network.log.length = 0;
  network.term++;
  network.a.lead({ role: 'follower', term: network.term });
  await network.clock.advance(1);
  assert.equal(network.log, ['not a', 'a serves no more']);
  await network.end();
});

test('an overloaded node keeps it only while a quorum still confirms its leadership', async () => {
  const network = new Network();
  network.busyMs = 400;
  network.elect('a');
  await network.clock.until(() => network.until.a > 0, 'a has it');
  await network.clock.advance(5_000);
  assert.is(network.log.length, 1, 'without a break');
  await network.end();
});

test('a continuing leader does not probe again, after late confirmations or when the address has expired', async () => {
  const network = new Network();
  network.confirmsMs = 400;
  network.elect('a');
  await network.clock.advance(5_000);
  assert.equal(network.log, [], 'no confirmation was in time');
  network.confirmsMs = 100;
  await network.clock.until(() => network.until.a > 0, 'a has it');
  network.reaches.a = false;
  await network.clock.advance(3_000);
  assert.is(network.log.at(-1), 'not a');
  network.reaches.a = true;
  await network.clock.until(() => network.until.a > 0, 'a has it again');
  assert.is(network.asked, 1);
  await network.end();
});

test('clients keep their connections through a late renewal, but not beyond the term', async () => {
  const network = new Network();
  const expire = () => {
    network.confirmsMs = 400;
    return network.clock.until(() => network.until.a === 0, 'it expires');
  };
  network.elect('a');
  await network.clock.until(() => network.until.a > 0, 'a has it');

  await expire();
  network.confirmsMs = 0;
  await network.clock.until(() => network.until.a > 0, 'a has it again');
  assert.not.ok(network.log.includes('a serves no more'));

  await expire();
  network.a.lead({ role: 'follower', term: ++network.term });
  await network.clock.advance(1_000);
  assert.is(network.log.at(-1), 'a serves no more');
  await network.end();
});

test('an address in use by another host is left alone, and taken when that host is gone', async () => {
  const network = new Network();
  network.until.stranger = 20_000;
  network.elect('a');
  await network.clock.advance(10_000);
  assert.equal([network.a.problem, network.log], [{ type: 'taken', by: 'stranger' }, []]);
  await network.clock.advance(16_000);
  assert.equal([network.a.problem, network.log.length], [undefined, 1]);
  await network.end();
});

test("a leader in another subnet transfers leadership to a live voter in the VIP's subnet", () => {
  const members = [
    { id: 'far', apiAddress: '198.51.100.1' },
    ...['a', 'b', 'worker'].map((id, index) => ({ id, apiAddress: `192.0.2.${index + 1}` })),
  ];
  const progress = { a: { active: false, match: 9 }, b: { active: true, match: 7 } };
  const status = { id: 'far', membership: { voters: ['far', 'a', 'b'] }, progress } as unknown as ConsensusStatus;
  assert.is(successorFor(ip, status, members), 'b');
  assert.is(successorFor('203.0.113.5', status, members), undefined, 'nobody is there');
  assert.is(successorFor('2001:db8::5', status, members), undefined);
});

test.run();
