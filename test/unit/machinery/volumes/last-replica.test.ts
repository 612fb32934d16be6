import * as assert from 'uvu/assert';
import { drainBlockers, drainBlockerText, lastReplicasOn } from '../../../../src/machinery/volumes/last-replica.ts';
import { test } from '../../../support/uvu.ts';
import { nodesIn, replicatedVolume } from './replicated-volume.ts';

const behind = { b: { since: '2026-12-23T12:00:00Z' } };
const both = ['a', 'b'];

/** The record, the other nodes, and whether a drain and a removal of node a are blocked. */
const cases: [string, Parameters<typeof replicatedVolume>[1], Parameters<typeof nodesIn>[0], boolean, boolean][] = [
  ['the other replica is in sync', { current: both }, { b: 'ready' }, false, false],
  ['the other replica is out of sync', { current: ['a'], behind }, { b: 'ready' }, true, true],
  ['the other replica is on a node that is down', { current: both }, { b: 'down', c: 'ready' }, true, true],
  ['the other replica is on a removed node', { current: both }, { c: 'ready' }, true, true],
  ['the other replica is on a cordoned node', { current: both }, { b: 'cordoned', c: 'ready' }, true, false],
  ['the whole cluster is drained', { current: both }, { b: 'cordoned', c: 'cordoned' }, false, false],
  ['the whole cluster is drained and out of sync', { current: ['a'], behind }, { b: 'cordoned' }, true, true],
  ['the volume wants one replica', { current: ['a'], wanted: 1 }, { b: 'ready' }, true, true],
  ['there is no other node', { current: ['a'] }, {}, false, true],
  ['the node itself is out of sync', { current: ['b'], behind: { a: behind.b } }, { b: 'ready' }, false, false],
  ['the record is unverified', { current: ['b'], behind: { a: behind.b }, unverified: both }, { b: 'ready' }, true, true],
];

for (const [name, record, others, holdsDrain, holdsRemoval] of cases) {
  test(`drain and removal when ${name}`, () => {
    const [volumes, nodes] = [[replicatedVolume('data', record)], nodesIn({ a: 'cordoned', ...others })];
    const held = [drainBlockers, lastReplicasOn].map((find) => find('a', volumes, nodes).length > 0);
    assert.equal(held, [holdsDrain, holdsRemoval]);
  });
}

test('a drain names the cordoned node whose in-sync replica it does not count', () => {
  const nodes = nodesIn({ a: 'cordoned', east: 'cordoned', c: 'ready' });
  const text = (current: string[]) => drainBlockerText('a', [replicatedVolume('data', { current })], nodes);
  assert.match(text(['a', 'east']), 'east');
  assert.not.match(text(['a']), 'east');
});

test.run();
