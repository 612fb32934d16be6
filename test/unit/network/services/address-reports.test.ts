/** Which node announces an address, given what the nodes report, and which addresses are probed first. */

import * as assert from 'uvu/assert';
import { networkPart } from '../../../../src/api/http/network-part.ts';
import type { Node } from '../../../../src/machinery/kinds/types.ts';
import { AddressPool } from '../../../../src/machinery/network/address-pool.ts';
import { addressReportAnnotation, addressReportOf } from '../../../../src/machinery/network/address-reports.ts';
import { subnetsIn } from '../../../../src/network/services/address-findings.ts';
import { addressRanks, rankOf } from '../../../../src/network/services/announced.ts';
import { UnprovenAddresses } from '../../../../src/network/services/unproven-addresses.ts';
import { test } from '../../../support/uvu.ts';
import { addressService, balanced, closed, ip, reportingNode, type State } from './reporting-nodes.ts';

const pool = new AddressPool([ip]);
/** In the order of their hashes. */
const names = ['a', 'b', 'c'].sort((x, y) => (rankOf(x, ip, [x, y]) === 0 ? -1 : 1));

/** The positions of the nodes that announce. */
function holders(states: readonly State[], service = balanced): number[] {
  const nodes = states.map((state, index) => reportingNode(names[index]!, state));
  const options = { pool, nodes, services: [service], slicesOf: () => [], served: [ip] };
  return names.flatMap((nodeName, index) => (addressRanks({ ...options, nodeName }).get(ip) === 0 ? index : []));
}

const partly = { closed: ['80/tcp'] };
const choices: [title: string, states: State[], holder: number][] = [
  ['healthy nodes keep the order of their hashes', [{}, {}, {}], 0],
  ['a closed firewall', [closed, {}, {}], 1],
  ['a pulled cable', ['no carrier', closed, {}], 2],
  ['no interface in the subnet', ['off subnet', partly, 'off subnet'], 1],
  ['one closed port', [partly, { isRestricted: true }, partly], 1],
  ['a firewall that admits only some', [{ isRestricted: true }, {}, {}], 1],
  ['a node that may work goes before one that cannot', ['no carrier', 'off subnet', closed], 1],
  ['it stays if it works nowhere', [closed, 'no carrier', closed], 0],
  ['it is not left to a node without a report', [{ isRestricted: true }, 'old', {}], 2],
  ['a report of another version does not count', ['rolled back', {}, {}], 0],
];
for (const [title, states, holder] of choices) {
  test(`the holder of an address: ${title}`, () => {
    for (const service of [balanced, addressService('Gateway')]) assert.equal(holders(states, service), [holder]);
  });
}

test('exactly one node announces, in every mix of states', () => {
  const all: State[] = [{}, closed, partly, { isRestricted: true }, 'no carrier', 'off subnet', 'old', 'rolled back'];
  for (const states of all.flatMap((a) => all.flatMap((b) => all.map((c) => [a, b, c])))) {
    for (const service of [balanced, addressService('Gateway')])
      assert.is(holders(states, service).length, 1, JSON.stringify(states));
  }
});

test('the reduced Node that agents watch has the report, unless it is of another version', () => {
  const reduced = (state: State) => addressReportOf(networkPart(reportingNode('a', state)) as Node);
  assert.equal([reduced(closed)?.addresses, reduced('rolled back')], [{ [ip]: closed }, undefined]);
});

test('a malformed report counts as none', () => {
  for (const text of ['', '{', 'null', '[]', '{"version": "a", "subnets": [1], "addresses": {}}'])
    assert.is(addressReportOf({ metadata: { name: 'a', annotations: { [addressReportAnnotation]: text } } } as never), undefined);
});

test('a subnet is remembered while its interface has lost both carrier and address', () => {
  const link = (flags: string[], ...addresses: string[]) => [
    { ifindex: 2, ifname: 'eth1', flags, addr_info: addresses.map((local) => ({ local, prefixlen: 24 })) },
  ];
  const before = subnetsIn(pool, link(['UP', 'LOWER_UP'], '10.0.0.1', '10.1.0.1'), []);
  assert.equal(before, [{ cidr: '10.0.0.0/24', device: 'eth1', hasCarrier: true }]);
  assert.equal(subnetsIn(pool, link(['UP']), before), [{ ...before[0], hasCarrier: false }]);
  assert.equal(subnetsIn(pool, link(['UP', 'LOWER_UP']), before), []);
});

test('an address is probed while it is new or in conflict, and not in a failover or when a node returns', () => {
  const minute = 60_000;
  const used = (...announcers: string[]) => [{ ip, service: balanced, announcers }];
  const conflict: Node[] = [reportingNode('b', { usedBy: '02:00:00:00:00:01' })];

  const returned = new UnprovenAddresses('a');
  returned.update(used('a', 'b'), [], 0);
  assert.not(returned.has(ip, 0));
  const alone = new UnprovenAddresses('a');
  alone.update(used('a'), [], 0);
  assert.ok(alone.has(ip, 0));

  const running = new UnprovenAddresses('a');
  running.update([], [], 0);
  running.update(used(), [], 0);
  running.update(used('b', 'a'), [], minute);
  assert.ok(running.has(ip, minute), 'its first pod has just started');
  running.update(used('b', 'a'), conflict, minute);
  running.update(used('a'), [], 2 * minute);
  assert.ok(running.has(ip, 2 * minute), 'the node that found the device has left');
  running.update(used(), [], 3 * minute);
  running.update(used('a'), [], 3 * minute);
  assert.not(running.has(ip, 3 * minute), 'its pod has moved');
});

test.run();
