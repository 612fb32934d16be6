import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { EndpointSlice, Node, Service } from '../../../../src/machinery/kinds/types.ts';
import { QuorumContact, recoveryMs } from '../../../../src/network/quorum-contact.ts';
import { backendsOf, frontendsOf } from '../../../../src/network/services/frontends.ts';
import { returnMs, UnreachableNodes } from '../../../../src/network/services/unreachable-nodes.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const roundMs = 1_500;

/** The view of the node n0. */
function cluster(size: number) {
  const clock = new ManualClock();
  const contact = new QuorumContact(clock);
  const nodes = Array.from({ length: size }, (_, index) => {
    const addresses = [{ type: 'InternalIP', address: `10.0.0.${index}` }];
    return { metadata: { name: `n${index}` }, status: { addresses } } as Node;
  });
  const world = { clock, contact, attempts: 0, avoided: [] as string[], answers: async (name: string) => name !== 'n1' };

  const unreachable = new UnreachableNodes({
    nodeName: 'n0',
    nodes: () => nodes,
    contact,
    responds: ({ metadata }) => {
      world.attempts++;
      return world.answers(metadata.name);
    },
    onChange: (avoided) => {
      world.avoided = [...avoided];
    },
    clock,
    logger: silentLogger,
  });
  contact.onDoubt(() => void unreachable.watch(new AbortController().signal));
  return world;
}

test('a silent node is avoided until the leader has had time to decide; then nothing is sent', async () => {
  const world = cluster(3);
  world.contact.setDoubt(true);
  await world.clock.advance(roundMs);
  assert.equal(world.avoided, ['n1', '10.0.0.1']);

  await world.clock.advance(recoveryMs);
  world.contact.setDoubt(false);
  await world.clock.advance(recoveryMs - roundMs);
  assert.equal(world.avoided, ['n1', '10.0.0.1']);
  await world.clock.advance(2 * roundMs);
  assert.equal(world.avoided, []);

  const { attempts } = world;
  await world.clock.advance(recoveryMs);
  assert.is(world.attempts, attempts);
});

test('a node that answers again is used after a while, also without a quorum', async () => {
  const world = cluster(3);
  world.contact.setDoubt(true);
  await world.clock.advance(roundMs);
  world.answers = async () => true;
  await world.clock.advance(returnMs - roundMs);
  assert.equal(world.avoided, ['n1', '10.0.0.1']);
  await world.clock.advance(roundMs);
  assert.equal(world.avoided, []);
});

test('neither a slow link nor one that loses most packets makes a node unreachable', async () => {
  const world = cluster(3);
  let sent = 0;
  world.answers = async (name) => (name === 'n1' ? ++sent % 5 === 0 : delay(world.clock, 1_400).then(() => true));
  world.contact.setDoubt(true);
  await world.clock.advance(3 * roundMs);
  assert.equal(world.avoided, []);
});

test('a large cluster is probed in parts', async () => {
  const world = cluster(200);
  world.answers = async (name) => name !== 'n199';
  world.contact.setDoubt(true);
  await world.clock.advance(roundMs - 1);
  assert.is(world.attempts, 128);
  await world.clock.advance(roundMs + 1);
  assert.equal(world.avoided, ['n199', '10.0.0.199']);
});

test('Services and Ingresses use endpoints on unreachable nodes only if no others are left', () => {
  const hints = (name: string) => ({ forZones: [{ name }] });
  const endpoints = [
    { addresses: ['10.42.1.2'], nodeName: 'n1', hints: hints('here') },
    { addresses: ['10.42.2.2'], nodeName: 'n2', hints: hints('there') },
    { addresses: ['10.0.0.3'], hints: hints('there') },
  ];
  const port = { port: 80 };
  const slices = [{ addressType: 'IPv4', ports: [port], endpoints } as EndpointSlice];
  const service = { metadata: { name: 'web' }, spec: { clusterIP: '10.43.0.2', ports: [port] } } as Service;
  const without = (...unreachable: string[]) => {
    const topology = { nodeName: 'n0', zone: 'here', unreachable: new Set(unreachable) };
    const { backends } = frontendsOf(service, slices, topology)[0]!;
    assert.equal(backendsOf(port, slices, topology).flat(), backends);
    return backends.map(({ ip }) => ip);
  };

  assert.equal(without(), ['10.42.1.2']);
  assert.equal(without('n1'), ['10.0.0.3', '10.42.2.2']);
  assert.equal(without('n1', '10.0.0.3'), ['10.42.2.2']);
  assert.equal(without('n1', 'n2', '10.0.0.3'), ['10.42.1.2']);
});

test('a node that was cut off does not prefer its evicted pod to ready pods on the nodes that it still avoids', () => {
  const port = { port: 80 };
  const service = { metadata: { name: 'web' }, spec: { clusterIP: '10.43.0.2', ports: [port] } } as Service;
  const topology = { nodeName: 'n0', zone: undefined, unreachable: new Set(['n1']), readyBeforeOutage: new Set(['own']) };
  const chosen = (own: object, other: object) => {
    const endpoints = [
      { addresses: ['10.42.0.2'], nodeName: 'n0', conditions: own, targetRef: { uid: 'own' } },
      { addresses: ['10.42.1.2'], nodeName: 'n1', conditions: other },
    ];
    const slices = [{ addressType: 'IPv4', ports: [port], endpoints } as EndpointSlice];
    return frontendsOf(service, slices, topology)[0]!.backends.map(({ ip }) => ip);
  };

  const terminating = { ready: false, serving: true, terminating: true };
  assert.equal(chosen(terminating, { ready: true }), ['10.42.1.2']);
  assert.equal(chosen(terminating, terminating), ['10.42.0.2'], 'no pod is ready');
  assert.equal(chosen({ ready: false }, { ready: true }), ['10.42.0.2'], 'its pod was not evicted');
});

test.run();
