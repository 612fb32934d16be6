import * as assert from 'uvu/assert';
import { changed } from '../../../../src/cluster/reboot/calls.ts';
import { type ClusterView, planningObstacle, type RebootNode } from '../../../../src/cluster/reboot/obstacles.ts';
import { nextRecord, type Situation, timeoutMs, windowRecord } from '../../../../src/cluster/reboot/plan.ts';
import { unreadyCounts, worsePods } from '../../../../src/cluster/reboot/workloads.ts';
import type { RebootRecord } from '../../../../src/cluster/reboot-record.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import type { RebootPhase } from '../../../../src/rpc/messages/reboot.ts';
import { test } from '../../../support/uvu.ts';
import { member, three, viewOf, volume } from './views.ts';

const target = (name: string) => ({ id: name, name, bootId: 'old' });
const waiting: RebootRecord = { id: 'r', left: ['a', 'b', 'c'].map(target), done: [] };
const inTurn = (phase: RebootPhase, fields: Partial<RebootRecord> = {}): RebootRecord => ({
  ...{ id: 'r', left: [target('a')], done: [], turn: { ...target('b'), phase, before: {} } },
  ...fields,
});
const next = (record: RebootRecord, view: ClusterView, fields: Partial<Situation> = {}) =>
  nextRecord(record, { ...view, window: undefined, pending: undefined, waitedMs: () => 0, nowMs: 7, ...fields });
const after = (ms: number) => ({ waitedMs: () => ms });

const healthy = viewOf(three());
const rebooted = { host: { bootId: 'new' } };
const worker = (name: string, fields: Partial<RebootNode> = {}) =>
  member(name, { role: 'client', inControlPlane: false, ...fields });
const refused = (...members: RebootNode[]) =>
  members.filter((node) => planningObstacle(node, viewOf(members))).map(({ name }) => name);

test('no voter is rebooted that the quorum needs, unless its vote moves or it is the only node', () => {
  const learner = member('b', { role: 'learner' });
  assert.equal(refused(...three()), []);
  assert.equal(refused(member('a')), []);
  assert.equal(refused(member('a'), { ...learner, isWitness: true }), []);
  assert.equal(refused(member('a'), learner), []);
  assert.equal(refused(member('a', { wanted: 'voter' }), learner), ['a']);
  assert.equal(refused(member('a'), worker('b')), ['a']);
  assert.equal(refused(member('a'), worker('b'), { ...learner, name: 'w', isWitness: true }), ['a']);
  assert.equal(refused(member('a'), member('b')), ['a', 'b']);
  assert.equal(refused(...three({ c: { isReady: false } })), ['a', 'b', 'c']);
  assert.equal(refused(...three(), worker('d', { isReady: false })), ['d']);
});

test('a member of 1.3.0 refuses all reboots, and a host only its own', () => {
  assert.equal(refused(...three(), worker('d', { version: '1.3.0' })), ['a', 'b', 'c', 'd']);
  assert.equal(refused(...three({ b: { host: undefined }, c: { host: { bootId: 'old', refusal: 'no' } } })), ['b', 'c']);
});

test('the leader waits for all others, and a node that has rebooted meanwhile is done', () => {
  assert.is(next(waiting, healthy).turn?.name, 'b');
  const blocked = next(waiting, viewOf(three({ b: rebooted, c: { host: undefined } })));
  assert.equal([blocked.turn, blocked.done, blocked.left.length], [undefined, ['b'], 2]);
  assert.is(next(waiting, viewOf(three({ b: rebooted, c: rebooted }))).turn?.name, 'a');
  assert.is(next(waiting, viewOf(three({ a: rebooted, b: rebooted, c: rebooted }))).endedMs, 7);
});

test('a phase keeps the time at which it began', () => {
  const draining = next(inTurn('preparing'), healthy);
  assert.equal([draining.turn?.sinceMs, next(draining, healthy, { pending: 'pods', nowMs: 9 }).turn?.sinceMs], [7, 7]);
});

test('a drain waits for images, but not for ever', () => {
  const pending = 'images';
  assert.is(next(inTurn('preparing'), healthy, { pending }).turn?.phase, 'preparing');
  assert.is(next(inTurn('preparing'), healthy, { pending, ...after(timeoutMs.images) }).turn?.phase, 'draining');
});

test('a node with a last replica stays in its drain, and is released if the other replica is down', () => {
  for (const phase of ['draining', 'drained'] as const) {
    assert.is(next(inTurn(phase), viewOf(three(), volume(['b', 'c']))).turn?.phase, 'drained');
    assert.is(next(inTurn(phase), viewOf(three(), volume(['b'], ['c']))).turn?.phase, 'draining');
    assert.not(next(inTurn(phase), viewOf([...three(), worker('d', { isReady: false })], volume(['b'], ['d']))).turn);
    assert.not(next(inTurn(phase), viewOf(three({ c: { isReady: false } }))).turn);
  }
});

test('only another boot ends a reboot: time only stops the others', () => {
  for (const b of [{}, { isReady: false }, { host: undefined }, { ...rebooted, isReady: false }]) {
    const view = viewOf(three({ b }));
    assert.equal(next(inTurn('rebooting'), view, after(timeoutMs.rebooting - 1)), {
      ...inTurn('rebooting'),
      waitingFor: undefined,
    });
    assert.is(next(inTurn('rebooting'), view, after(timeoutMs.rebooting)).failure?.node, 'b');
  }
  assert.is(next(inTurn('rebooting'), viewOf(three({ b: rebooted }))).turn?.phase, 'recovering');
});

test('a turn ends when the node is stable and its replicas are in sync; unready pods stop the reboots until they are accepted', () => {
  const members = three({ b: rebooted });
  const long = after(timeoutMs.unhealthy);
  assert.equal(next(inTurn('recovering'), viewOf(members)).done, []);
  assert.equal(next(inTurn('recovering'), viewOf(members, volume(['c'], ['b'])), long).done, []);
  assert.equal(next(inTurn('recovering'), viewOf(members), long).done, ['b']);

  const turn = { ...target('b'), phase: 'recovering', before: { web: 0 } } as const;
  const stopped = next(inTurn('recovering', { turn }), viewOf(members), { ...long, pending: 'pods' });
  assert.equal(next(stopped, viewOf(members), long).failure, { node: 'b', cause: 'pods' });
  assert.equal([changed(stopped, 'resume').failure, changed(stopped, 'resume').turn?.before], [undefined, {}]);
});

test('a cancellation and the end of a window wait only for a node that has its order', () => {
  for (const fields of [{ request: 'cancel' }, { window: 'closed' }] as const) {
    assert.is(next(next(inTurn('drained', fields), healthy), healthy).endedMs, 7);
    assert.is(next(inTurn('rebooting', fields), healthy).turn?.phase, 'rebooting');
  }
  assert.not(next(inTurn('rebooting', { request: 'cancel', failure: { node: 'b', cause: '' } }), healthy).turn);
});

test('a window takes the nodes that need and allow it, once each, and none after a cancellation', () => {
  const host = { bootId: 'old', needsReboot: true } as const;
  const view = viewOf(three({ a: { host }, c: { host: { ...host, refusal: 'no' } } }));
  const taken = (last?: Partial<RebootRecord>) => windowRecord(last && { ...waiting, ...last }, 'today', view)?.left;
  assert.equal([taken(), taken({ window: 'earlier', done: ['a'], request: 'cancel' })], [[target('a')], [target('a')]]);
  assert.equal([taken({ window: 'today', done: ['a'] }), taken({ window: 'today', request: 'cancel' })], [undefined, undefined]);
});

test('only pods that the turn has made worse count', () => {
  const pod = (name: string, nodeName: string, status: 'True' | 'False') =>
    ({
      metadata: { name, namespace: 'n', ownerReferences: [{ controller: true, uid: name.split('-')[0] }] },
      spec: { nodeName },
      status: { conditions: [{ type: 'Ready', status }] },
    }) as Pod;
  const before = unreadyCounts('b', [pod('web-1', 'b', 'True'), pod('web-2', 'c', 'False'), pod('broken-1', 'b', 'False')]);
  const others = [pod('web-2', 'c', 'False'), pod('broken-2', 'a', 'False'), pod('new-1', 'b', 'False')];
  assert.equal(worsePods(before, [...others, pod('web-3', 'a', 'True')]), []);
  assert.equal(worsePods(before, [...others, pod('web-3', 'a', 'False')]), ['n/web-2', 'n/web-3']);
});

test.run();
