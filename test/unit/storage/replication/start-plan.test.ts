import * as assert from 'uvu/assert';
import { changedReplicaRecord, type ReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { planStart, planUnlisted } from '../../../../src/storage/replication/agent/start-plan.ts';
import { branch, covers, nextCheckpoint, type ReplicaState } from '../../../../src/storage/replication/protocol/history.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('reconciling the record with the disks');
const at = '2026-12-27T00:00:00.000Z';

/** The replica after a term with that many checkpoints. */
function used(before: ReplicaState, id: string, checkpoints: number): ReplicaState {
  const term = before.term + 1;
  let history = branch({ ...before, term }, id, 0);
  for (let left = checkpoints; left > 0; left--) history = nextCheckpoint(history, 0);
  return { ...before, term, history, common: before.common + 2 };
}

const blank: ReplicaState = { term: 0, line: 1, common: 1 };
const old = used(blank, 'first', 10);
const newer = used(old, 'second', 2);
const record: ReplicaRecord = { wanted: 2, step: 5, term: 1, current: ['a', 'b'], behind: {}, line: 1 };
const restored = changedReplicaRecord(record, { type: 'restore' })!;

/** Plans on node a until a term begins or it has to wait. */
function start(first: ReplicaRecord, disks: Record<string, ReplicaState | undefined>) {
  for (let copies = first; ;) {
    const next = planStart(copies, 'a', new Map(Object.entries(disks)), at);
    if (next.step === 'wait') return { copies, waits: next.obstacle.type };
    copies = changedReplicaRecord(copies, next.change)!;
    if (next.step === 'begin') return { copies };
  }
}

test('one checkpoint of difference is normal after a crash, two prove newer data', () => {
  assert.ok(covers(old, used(old, 'second', 1)));
  assert.not.ok(covers(old, newer));
  assert.ok(covers(newer, old));
  assert.not.ok(covers(used(old, 'other', 50), newer));
});

test('a replica that has missed more terms than the history holds is older', () => {
  let latest = old;
  for (let term = 0; term < 200; term++) latest = used(latest, `t${term}`, 2);
  assert.equal([covers(latest, old), covers(old, latest)], [true, false]);
});

test('a disk from before the first checkpoint does not cover what was written since, whatever its term', () => {
  const rolledBack = { ...blank, term: 5 };
  assert.not.ok(covers(rolledBack, old));
  assert.not.ok(covers(used(rolledBack, 'other', 50), old));
  assert.not.ok(covers(old, { ...used(blank, 'same term', 2), common: blank.common }));
});

test('a replica of release 0.2.0 that has taken over covers its former writer, also after its upgrade', () => {
  const successor = { term: old.term + 1, line: 1, common: old.common - 1 };
  assert.ok(covers(successor, old));
  assert.ok(covers(used(successor, 'other', 2), old));
});

test('a failover does not wait for the node that is down', () => {
  assert.is(start(record, { a: old }).copies.writer, 'a');
});

test('a restored record waits for all of its nodes, then the newest replica wins', () => {
  assert.is(start(restored, { a: old }).waits, 'unverified');
  const { copies, waits } = start(restored, { a: old, b: newer });
  assert.equal([waits, copies.current, copies.unverified], ['behind', ['b'], undefined]);
});

test('a replica wins although a restored record calls it incomplete', () => {
  const behind = { b: { since: at, mixed: true } };
  assert.equal(start({ ...restored, current: ['a'], behind }, { a: old, b: newer }).copies.current, ['b']);
});

test('after a restore, a replica that was out of sync does not silently replace a lost one', () => {
  const stale = { ...restored, current: ['a'], behind: { b: { since: at } } };
  const { copies, waits } = start(stale, { a: undefined, b: old });
  assert.equal([waits, copies.current, Object.keys(copies.behind)], ['lost', ['a'], ['b']]);
  assert.equal(start(stale, { a: undefined, b: newer }).copies.current, ['b']);
});

test('a replica wins although a restored record calls it given up', () => {
  const decided = { ...restored, current: ['a'], behind: { b: { since: at } }, line: 2 };
  assert.equal(start(decided, { a: old, b: newer }).copies.current, ['b']);
});

test('the term and the line go on above those on the disks', () => {
  const { copies } = start(restored, { a: { ...newer, term: 7, line: 3 }, b: { ...newer, term: 8, line: 3 } });
  assert.equal([copies.writer, copies.term, copies.line], ['a', 9, 3]);
});

test('a disk that was put back yields without a restore of the record', () => {
  assert.equal(start({ ...record, term: 2 }, { a: old, b: newer }).copies.current, ['b']);
});

test('diverged replicas wait for a person, whose choice stands', () => {
  const disks = { a: used(old, 'other', 2), b: { ...newer, line: 4 } };
  const { copies, waits } = start(record, disks);
  assert.equal([waits, Object.keys(copies.conflict!)], ['conflict', ['a', 'b']]);
  assert.is(start(changedReplicaRecord(copies, { type: 'choose', node: 'a', at })!, disks).copies.writer, 'a');
});

test('a lost or partial replica begins no term, and an older one does not step in by itself', () => {
  for (const a of [undefined, { ...newer, common: 0 }, { ...newer, partial: true }]) {
    assert.equal(start(record, { a, b: newer }).copies.current, ['b']);
    assert.is(start({ ...record, current: ['a'], behind: { b: { since: at } } }, { a, b: old }).waits, 'lost');
  }
});

test('replicas of release 0.2.0 are compared by their terms', () => {
  assert.equal(start(restored, { a: { ...blank, term: 1 }, b: { ...blank, term: 2 } }).copies.current, ['b']);
  assert.is(start(restored, { a: { ...blank, term: 2 }, b: { ...blank, term: 1 } }).copies.writer, 'a');
  const filling = { ...record, term: 2, current: ['a'], behind: { b: { since: at, mixed: true } } };
  assert.is(start(filling, { a: { ...blank, term: 1 }, b: { ...blank, term: 2 } }).copies.writer, 'a');
  for (const ahead of [{ term: 3 }, { term: 2, common: 9 }]) {
    assert.equal(start(filling, { a: { ...blank, term: 1 }, b: { ...blank, ...ahead } }).copies.current, ['b']);
  }
});

test('a replica that the record does not name is deleted only when another one has its data', () => {
  const plan = (own: ReplicaState, disks: Record<string, ReplicaState | undefined>) =>
    planUnlisted(own, { ...record, term: 2 }, new Map(Object.entries(disks))).step;
  assert.is(plan(old, { b: newer }), 'delete');
  assert.is(plan(old, {}), 'wait');
  assert.is(plan(old, { a: undefined, b: { ...newer, partial: true } }), 'orphan');
  assert.is(plan(newer, { a: old, b: old }), 'orphan');
  assert.is(plan(used(newer, 'third', 2), {}), 'orphan');
});

test.run();
