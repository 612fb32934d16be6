import * as assert from 'uvu/assert';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('copies of a volume');
const at = '2026-12-23T12:00:00Z';

function after(...changes: ReplicaRecordChange[]): ReplicaRecord {
  let copies = initialReplicaRecord('a', 2);
  for (const change of changes) {
    const next = changedReplicaRecord(copies, change);
    if (!next) throw new Error(`not possible: ${change.type}`);
    copies = next;
  }
  return copies;
}

const running: ReplicaRecordChange[] = [
  { type: 'begin', node: 'a', at },
  { type: 'place', node: 'b', at },
  { type: 'join', term: 1, node: 'b' },
];

test('the next node writes when the writer has stopped, with only its replica in sync', () => {
  const copies = after(...running);
  assert.is(changedReplicaRecord(copies, { type: 'begin', node: 'b', at }), undefined);
  const next = after(...running, { type: 'end', term: 1, equal: false }, { type: 'begin', node: 'b', at });
  assert.equal([next.term, next.writer, next.current, next.behind], [2, 'b', ['b'], { a: { since: at } }]);
});

test('another node becomes responsible for the volume only while there is no writer', () => {
  const change: ReplicaRecordChange = { type: 'lead', node: 'b' };
  assert.is(changedReplicaRecord(after(...running), change), undefined);
  const ended = after(...running, { type: 'end', term: 1, equal: false });
  const next = changedReplicaRecord(ended, change);
  assert.equal([next?.current, next?.term, next?.equal], [['b', 'a'], 1, undefined]);
  assert.is(changedReplicaRecord(ended, { type: 'lead', node: 'a' }), undefined);
  assert.is(changedReplicaRecord(ended, { type: 'lead', node: 'c' }), undefined);
});

test('replicas that were equal when the last writer ended stay in sync', () => {
  const next = after(...running, { type: 'end', term: 1, equal: true }, { type: 'begin', node: 'b', at });
  assert.equal([next.current, next.behind, next.equal], [['b', 'a'], {}, undefined]);
});

test('a node that was removed from the in-sync set does not write', () => {
  const copies = after(...running, { type: 'strike', term: 1, nodes: ['b'], at }, { type: 'end', term: 1, equal: false });
  assert.is(changedReplicaRecord(copies, { type: 'begin', node: 'b', at }), undefined);
});

test('a former writer changes nothing', () => {
  const copies = after(...running, { type: 'end', term: 1, equal: false }, { type: 'begin', node: 'b', at });
  assert.is(changedReplicaRecord(copies, { type: 'strike', term: 1, nodes: ['b'], at }), undefined);
  assert.is(changedReplicaRecord(copies, { type: 'join', term: 1, node: 'a' }), undefined);
  assert.is(changedReplicaRecord(copies, { type: 'end', term: 1, equal: true }), undefined);
});

test('a writer whose disk has failed leaves the volume to the others, and begins anew without them', () => {
  const copies = after(...running, { type: 'fail', term: 1 });
  assert.equal([copies.writer, copies.current, copies.behind, copies.equal], [undefined, ['b'], {}, undefined]);
  const alone = after(...running, { type: 'strike', term: 1, nodes: ['b'], at }, { type: 'fail', term: 1 });
  assert.equal([alone.writer, alone.current, alone.behind], [undefined, ['a'], { b: { since: at } }]);
});

test('a node that has lost its replica gets a new one, unless it was the last', () => {
  const ended = after(...running, { type: 'end', term: 1, equal: true });
  const copies = changedReplicaRecord(ended, { type: 'lose', node: 'a', at });
  assert.equal([copies?.current, copies?.behind], [['b'], { a: { since: at, mixed: true } }]);
  assert.is(copies && changedReplicaRecord(copies, { type: 'lose', node: 'b', at }), undefined);
  assert.is(changedReplicaRecord(after(...running), { type: 'lose', node: 'a', at }), undefined);
});

test('a loss is accepted only for a replica with a readable file system', () => {
  const alone = after(...running, { type: 'strike', term: 1, nodes: ['b'], at }, { type: 'end', term: 1, equal: false });
  const accepted = changedReplicaRecord(alone, { type: 'accept-loss', node: 'b', at });
  assert.equal([accepted?.current, accepted?.line, accepted?.behind], [['b'], 2, { a: { since: at } }]);
  const mixed = after(
    ...running,
    { type: 'strike', term: 1, nodes: ['b'], at },
    { type: 'fill', term: 1, node: 'b' },
    { type: 'end', term: 1, equal: false },
  );
  assert.is(changedReplicaRecord(mixed, { type: 'accept-loss', node: 'b', at }), undefined);
});

test('the last in-sync replica and the writer’s are never dropped', () => {
  assert.is(changedReplicaRecord(initialReplicaRecord('a', 2), { type: 'drop', node: 'a' }), undefined);
  assert.is(changedReplicaRecord(after(...running), { type: 'drop', node: 'a' }), undefined);
  assert.equal(changedReplicaRecord(after(...running), { type: 'drop', node: 'b' })?.current, ['a']);
});

const version = { line: 1, usedAt: at };
const diverge: ReplicaRecordChange = { type: 'diverge', node: 'a', conflict: { a: version, b: version } };
const refusals: [name: string, before: ReplicaRecordChange, refused: ReplicaRecordChange][] = [
  [
    'a writer changes nothing after its term',
    { type: 'end', term: 1, equal: false },
    { type: 'strike', term: 1, nodes: ['b'], at },
  ],
  ['no term begins with a restored record', { type: 'restore' }, { type: 'begin', node: 'a', at }],
  ['no term begins during a conflict', diverge, { type: 'begin', node: 'a', at }],
  ['no node resolves a conflict', diverge, { type: 'reconcile', node: 'a', newest: 'a', line: 1, at }],
  ['a dropped replica cannot join', { type: 'drop', node: 'b' }, { type: 'join', term: 1, node: 'b' }],
  ['an incomplete replica cannot be chosen', { type: 'place', node: 'c', at }, { type: 'choose', node: 'c', at }],
];
for (const [name, before, refused] of refusals) {
  test(name, () => {
    assert.is(changedReplicaRecord(after(...running, before), refused), undefined);
  });
}

test('a new term is above those on the disks', () => {
  assert.is(after({ type: 'begin', node: 'a', at, after: 7 }).term, 8);
});

test('no replica is dropped from a restored record, since it may have the newest data', () => {
  const restored = changedReplicaRecord({ ...initialReplicaRecord('a', 2), current: ['a', 'b'] }, { type: 'restore' })!;
  assert.is(changedReplicaRecord(restored, { type: 'drop', node: 'b' }), undefined);
});

test('a stored record that is inconsistent can still be changed', () => {
  const stored = { ...initialReplicaRecord('a', 2), behind: { a: { since: at } } };
  assert.is(changedReplicaRecord(stored, { type: 'begin', node: 'a', at })?.writer, 'a');
});

test.run();
