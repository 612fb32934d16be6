/** The paths of a peer's links, from its heartbeats to the columns of `kontiki member list`. */

import * as assert from 'uvu/assert';
import { pathCells, pathProblems } from '../../../src/cli/nodes/paths-text.ts';
import { memberPaths } from '../../../src/cluster/membership/member-paths.ts';
import { decodeHeartbeat, encodeHeartbeat } from '../../../src/gossip/index.ts';
import { LinkPaths } from '../../../src/gossip/link-paths.ts';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import { formatPodPaths, podPathsAnnotation } from '../../../src/machinery/network/pod-paths.ts';
import type { NodeHealthView } from '../../../src/machinery/nodes/node-health.ts';
import { isInLan } from '../../../src/peer/node-services.ts';
import type { LogRole, MemberRecord } from '../../../src/records/cluster-records.ts';
import { test } from '../../support/uvu.ts';
import { heartbeat } from '../gossip/cluster.ts';

const member = (id: string, log: LogRole = 'held'): MemberRecord => ({
  id,
  nodeName: id,
  addresses: [],
  apiAddress: '',
  apiPort: 1,
  log,
});

test('a heartbeat lists only the links that are not direct, and in a large cluster none to workers', () => {
  const relays: Record<string, string[]> = { b: [], c: ['b'] };
  const paths = new LinkPaths('a', { relaysTo: (peer) => relays[peer] });
  const voters = ['a', 'b', 'c', 'd'].map((id) => member(id));
  const workers = Array.from({ length: 20 }, (_, n) => member(`worker-${n}`, 'none'));
  paths.setMembers([...voters, workers[0]!]);
  assert.equal(paths.indirect(), { c: ['b'], d: [], 'worker-0': [] });
  paths.setMembers([...voters, ...workers]);
  const sent = decodeHeartbeat(encodeHeartbeat(heartbeat('a', 1, { paths: paths.indirect() })));
  assert.equal({ ...sent.paths }, { c: ['b'], d: [] });
  assert.throws(() => decodeHeartbeat(encodeHeartbeat(heartbeat('a', 1, { paths: { b: 'c' } as never }))), /invalid heartbeat/);
});

test('a relay does not hide a direct link that has failed, unless the member has moved', () => {
  let relays = ['c'];
  const paths = new LinkPaths('a', { relaysTo: () => relays });
  const lost = (address = 'home') => paths.hasLostDirect({ peer: 'b', addresses: [address] });
  assert.not.ok(lost());
  relays = [];
  assert.not.ok(lost());
  relays = ['c'];
  assert.ok(lost());
  assert.not.ok(lost('office'));
});

test('member list names each path that is not plain, and claims nothing of dead members or silent ones', () => {
  const records = [member('a'), member('b'), member('old'), member('w', 'witness')];
  const views: Record<string, Partial<NodeHealthView>> = {
    a: {
      verdict: 'alive',
      paths: [
        { to: 'b', via: ['w'] },
        { to: 'old', via: [] },
      ],
    },
    b: { verdict: 'dead', paths: [] },
    old: { verdict: 'alive' },
    w: { verdict: 'alive', paths: [] },
  };
  const annotation = formatPodPaths(
    new Map([
      ['b', 'relay:old'],
      ['old', 'wireguard'],
    ]),
    'load the module',
  );
  const nodes = ['a', 'b', 'old'].map(
    (name) => ({ apiVersion: 'v1', kind: 'Node', metadata: { name, annotations: { [podPathsAnnotation]: annotation } } }) as Node,
  );
  const listed = records.map(memberPaths(records, { get: (name) => views[name] as NodeHealthView }, nodes));
  assert.equal(listed[0]?.paths?.[0], { to: 'b', path: 'relayed', via: ['w'], pods: 'relay:old' });
  assert.equal(listed.map(pathCells), [
    ['b via w, old none, w direct', 'b via old, old wireguard'],
    ['-', '-'],
    ['-', '-'],
    ['direct', '-'],
  ]);
  assert.is(pathProblems([{ name: 'a', ...listed[0] }, { name: 'w' }]), 'a: load the module\n');
});

test('a node counts as in this LAN only if it connects from its own address there', () => {
  const networks = ['192.168.1.0/24', 'fd00::/64'].map((range) => ({ device: 'eth0', range }));
  const at = (ip: string, port = 7420) => `/ip${ip.includes(':') ? 6 : 4}/${ip}/tcp/${port}`;
  assert.ok(isInLan(at('192.168.1.5', 40_000), [at('192.168.1.5')], networks));
  assert.ok(isInLan(at('fd00::5'), [at('fd00::5')], networks));
  assert.not.ok(isInLan('/p2p/relay/p2p-circuit', [at('192.168.1.5')], networks), 'another home with this subnet');
  assert.not.ok(isInLan(at('192.168.1.1'), [at('10.0.0.5')], networks), 'a router that forwards the port');
  assert.not.ok(isInLan(at('2001:db8::5'), [at('2001:db8::5')], networks), 'a home with a stateful firewall');
  assert.not.ok(isInLan(undefined, [], networks));
});

test.run();
