import * as assert from 'uvu/assert';
import { nodeForReplica, type ReplicaCandidate, siteFor } from '../../../../src/controllers/volume-replicas/placement.ts';
import { type Nodes, planVolumeReplicas, type ReplicatedVolume } from '../../../../src/controllers/volume-replicas/plan.ts';
import { replicaEvents } from '../../../../src/controllers/volume-replicas/replica-events.ts';
import type { ReplicaRecord } from '../../../../src/machinery/volumes/replica-record.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('copies of volumes');
const at = '2026-12-23T12:00:00Z';
const minuteMs = 60_000;

const candidateOf = (name: string, fields: Partial<ReplicaCandidate> = {}): ReplicaCandidate => ({
  ...{ name, zone: undefined, others: 0, isOpen: true, diskBytes: 100, usedBytes: 0, promisedBytes: 0 },
  ...fields,
});

interface World {
  /** Minutes for which each node has been unreachable. */
  away?: Record<string, number>;
  stopped?: string[];
  gone?: string[];
  nodes?: string;
  wanted?: number;
  cordoned?: string;
  record?: Partial<ReplicaRecord>;
  volume?: Partial<ReplicatedVolume>;
}

/** The plan as text. `current` begins with the writer, unless a dot precedes it. */
function plan(current: string, behind: Record<string, { since: string; mixed?: boolean }> = {}, world: World = {}): string {
  const { away = {}, stopped = [], gone = [], nodes = 'abcd', wanted = 2, cordoned = '' } = world;
  const names = [...current.replace('.', '')];
  const record: ReplicaRecord = { wanted, step: 5, term: 3, current: names, behind, line: 1, ...world.record };
  if (!current.startsWith('.')) record.writer = names[0] as string;
  const volume: ReplicatedVolume = {
    group: 'v',
    record,
    size: 10,
    used: 5,
    replaceAfterMs: 10 * minuteMs,
    usedOn: record.writer ? [record.writer] : [],
    isAwaited: false,
    leaving: [],
    ...world.volume,
  };
  const known: Nodes = {
    candidates: () =>
      [...nodes]
        .filter((name) => !gone.includes(name))
        .map((name) => candidateOf(name, { isOpen: !away[name] && !cordoned.includes(name) })),
    awayMs: (name) => (gone.includes(name) ? Number.POSITIVE_INFINITY : (away[name] ?? 0) * minuteMs),
    hasStopped: (name) => stopped.includes(name) || gone.includes(name),
    isGone: (name) => gone.includes(name),
    isCordoned: (name) => cordoned.includes(name),
  };
  const next = planVolumeReplicas(volume, known, at);
  if (next.step === 'wait') return `wait ${next.ms / minuteMs}`;
  if (next.step !== 'change') return next.step;
  const { type, ...details } = next.change;
  return `${type} ${'node' in details ? details.node : JSON.stringify(details)}`;
}

const old = { since: '2026-12-23T10:00:00Z' };
const late = { since: '2026-12-23T11:00:00Z' };

test('a stalled replica is replaced, but not without end', () => {
  const stalled = (minutes: number) => ({
    volume: { stalledMs: { b: minutes * minuteMs, c: minutes * minuteMs, d: minutes * minuteMs } },
    nodes: 'abcde',
  });
  assert.is(plan('a', { b: old }, stalled(3)), 'wait 7');
  assert.match(plan('a', { b: old, c: late }, stalled(10)), /^place [de]$/);
  assert.is(plan('a', { b: old, c: late, d: late }, stalled(10)), 'none');
});

test('a volume with too few replicas gets another node, and one with enough is left alone', () => {
  assert.match(plan('a'), /^place [bcd]$/);
  assert.is(plan('a', {}, { nodes: 'a' }), 'lack');
  assert.is(plan('ab'), 'none');
  assert.is(plan('a', { b: late }), 'none');
  assert.match(plan('ab', {}, { wanted: 3 }), /^place [cd]$/);
});

test('a writer’s term ends when its node has certainly stopped, not when it is silent', () => {
  assert.is(plan('ab', {}, { away: { a: 1 } }), 'wait 9');
  assert.is(plan('ab', {}, { away: { a: 1 }, stopped: ['a'] }), 'end {"term":3,"equal":false}');
  assert.is(plan('.ba', {}, { away: { a: 1 }, stopped: ['a'] }), 'wait 9');
});

test('a live node becomes responsible for a volume without a writer', () => {
  assert.is(plan('.abc', {}, { wanted: 3, away: { a: 1 } }), 'lead b');
  assert.is(plan('abc', {}, { wanted: 3, away: { a: 1 } }), 'wait 9');
  assert.is(plan('.ab', {}, { away: { a: 1, b: 1 } }), 'no-source');
});

test('a replica is rebuilt when its node stays unreachable, and at once when the node was removed', () => {
  assert.is(plan('a', { b: late }, { away: { b: 4 } }), 'wait 6');
  assert.match(plan('a', { b: late }, { away: { b: 10 } }), /^place [cd]$/);
  assert.is(plan('a', { b: late }, { gone: ['b'] }), 'drop b');
  assert.is(plan('ab', {}, { gone: ['b'] }), 'drop b');
});

test('nothing is dropped or placed while no in-sync replica is on a live node', () => {
  assert.is(plan('.ab', {}, { gone: ['a', 'b'] }), 'no-source');
  assert.is(plan('.ab', {}, { gone: ['b'], away: { a: 30 } }), 'no-source');
  assert.is(plan('.a', { b: late }, { gone: ['a', 'b'] }), 'no-source');
  assert.is(plan('.a', { b: late, c: late }, { gone: ['a'] }), 'no-source');
});

test('the replica of a removed node stays in the record until another one is written or replaces it', () => {
  assert.is(plan('.ab', {}, { gone: ['a'], nodes: 'ab' }), 'lead b');
  assert.is(plan('.ba', {}, { gone: ['a'], nodes: 'ab' }), 'lack');
  assert.match(plan('.ba', {}, { gone: ['a'] }), /^place [cd]$/);
  assert.is(plan('ba', {}, { gone: ['a'] }), 'drop a');
  assert.is(plan('.bac', {}, { gone: ['a'] }), 'drop a');
});

test('nothing is dropped or placed while the record is unverified or in conflict', () => {
  const diverged = { line: 1, usedAt: at };
  for (const record of [{ unverified: ['a', 'b'] }, { conflict: { a: diverged, b: diverged } }]) {
    assert.is(plan('.ab', {}, { record, wanted: 1, gone: ['b'] }), 'hold');
    assert.is(plan('.ab', {}, { record, wanted: 3 }), 'hold');
    assert.is(plan('.ab', {}, { record, volume: { move: { to: 'c', from: undefined, isSwitching: false } } }), 'hold');
    assert.is(plan('.ab', {}, { record, gone: ['a'] }), 'lead b');
  }
});

test('the only live replica is no surplus while the writer is unreachable', () => {
  assert.is(plan('ab', {}, { wanted: 1, away: { a: 1 } }), 'wait 9');
});

test('of too many replicas the worst is dropped first, but only when enough others are in sync', () => {
  assert.is(plan('a', { b: old, c: late }), 'none');
  assert.is(plan('ab', { c: late, d: old }), 'drop d');
  assert.is(plan('ab', { c: { ...late, mixed: true }, d: old }), 'drop c');
  assert.is(plan('abc'), 'drop c');
  assert.is(plan('abc', {}, { away: { b: 1 } }), 'drop b');
  assert.is(plan('ab', { c: late }, { away: { b: 1 } }), 'wait 9');
  assert.is(plan('.ba', {}, { wanted: 1, away: { a: 1 } }), 'drop a');
  assert.is(plan('ab', {}, { wanted: 1 }), 'drop b');
});

test('a volume whose replicas are all on cordoned nodes gets one on a schedulable node, and keeps it', () => {
  assert.is(plan('ab', {}, { cordoned: 'a' }), 'none');
  assert.is(plan('a', { b: late }, { cordoned: 'a' }), 'none');
  assert.is(plan('a', { b: late }, { cordoned: 'ad', away: { b: 1 } }), 'place c');
  assert.is(plan('ab', {}, { cordoned: 'abd' }), 'place c');
  assert.is(plan('ab', { c: { ...late, mixed: true } }, { cordoned: 'abd' }), 'none');
  assert.is(plan('abc', {}, { cordoned: 'abd' }), 'drop b');
  assert.is(plan('ab', {}, { cordoned: 'abcd' }), 'none');
  assert.is(plan('a', {}, { wanted: 1, cordoned: 'acd' }), 'place b');
  assert.is(plan('ab', {}, { wanted: 1, cordoned: 'acd' }), 'none');
  assert.is(plan('ba', {}, { wanted: 1, cordoned: 'acd' }), 'drop a');
});

test('a replica that was built for a pending pod stays until the pod has started', () => {
  assert.is(plan('.ab', {}, { volume: { isAwaited: true, neededOn: 'c' } }), 'place c');
  assert.is(plan('ab', { c: { ...late, mixed: true } }, { volume: { isAwaited: true, neededOn: 'c' } }), 'none');
  assert.is(plan('.abc', {}, { volume: { isAwaited: true } }), 'none');
  assert.is(plan('.abc', {}, { volume: { usedOn: ['c'] } }), 'drop b');
  assert.is(plan('.abcd', {}, { volume: { isAwaited: true, neededOn: 'd' } }), 'drop c');
});

test('an evacuated node gives up its replica only when enough others are in sync', () => {
  const leaving = (names: string, more: World = {}): World => ({ cordoned: names, volume: { leaving: [...names] }, ...more });
  assert.is(plan('ab', {}, leaving('b', { nodes: 'abc' })), 'place c');
  assert.is(plan('ab', {}, leaving('b', { nodes: 'ab' })), 'lack');
  assert.is(plan('ab', { c: late }, leaving('b')), 'none');
  assert.is(plan('abc', {}, leaving('b')), 'drop b');
  assert.is(plan('abc', {}, leaving('a')), 'evict');
  assert.is(plan('abc', {}, leaving('ab')), 'place d');
  assert.is(plan('abc', { d: late }, leaving('ab')), 'none');
});

test('the volumes of a pending pod go together to a node that can take them all', () => {
  const candidateNodes = [candidateOf('c', { usedBytes: 70 }), candidateOf('d'), candidateOf('e')];
  const volume = (...holders: string[]) => ({ size: 50, used: 20, holders, candidates: candidateNodes });
  assert.is(siteFor(['c', 'd'], [volume('a')]), 'c');
  assert.is(siteFor(['c', 'd'], [volume('a'), volume('a')]), 'd');
  assert.is(siteFor(['d', 'e'], [volume('a'), volume('a', 'e')]), 'e');
  assert.is(siteFor(['c'], [volume('a'), volume('a')]), undefined);
});

test('a replica prefers its pods’ other volumes, another zone and the emptier disk, and goes only where it fits', () => {
  const volume = { group: 'v', size: 50, used: 20 };
  const here = candidateOf('a', { zone: 'x' });
  const to = (...others: ReplicaCandidate[]) => nodeForReplica(volume, ['a'], [here, ...others]);
  assert.is(to(candidateOf('b', { zone: 'x' }), candidateOf('c', { zone: 'y', promisedBytes: 90 })), 'c');
  assert.is(to(candidateOf('b', { promisedBytes: 10 }), candidateOf('c', { promisedBytes: 9 })), 'c');
  assert.is(to(candidateOf('b', { zone: 'x', promisedBytes: 90, others: 1 }), candidateOf('c', { zone: 'y' })), 'b');
  assert.is(
    to(candidateOf('b', { diskBytes: 49 }), candidateOf('c', { usedBytes: 81 }), candidateOf('d', { isOpen: false })),
    undefined,
  );
});

test('equal nodes share the volumes', () => {
  const chosen = Array.from({ length: 40 }, (_, index) =>
    nodeForReplica({ group: `v${index}`, size: 1, used: 0 }, ['a'], [candidateOf('b'), candidateOf('c')]),
  );
  const count = chosen.filter((name) => name === 'b').length;
  assert.ok(count > 8 && count < 32, `${count} of 40`);
});

test('replicas that fall out of sync and recover are reported', () => {
  const before: ReplicaRecord = { wanted: 2, step: 1, term: 1, writer: 'a', current: ['a', 'b'], behind: {}, line: 1 };
  const now: ReplicaRecord = { ...before, current: ['a'], behind: { b: late } };
  const reportedChanges = (one: ReplicaRecord, other: ReplicaRecord) =>
    replicaEvents(one, other).map(({ reason, message }) => `${reason}: ${message}`);
  assert.equal(reportedChanges(before, now), ['CopyLost: The replica on b is out of sync: 1 of 2 replicas is in sync']);
  assert.equal(reportedChanges(now, before), ['CopyRestored: The replica on b is in sync: 2 of 2 replicas are in sync']);
  assert.equal(reportedChanges(before, { ...before, current: ['a'] }), []);
  const { writer: _, ...ended } = before;
  assert.equal(reportedChanges(before, ended), []);
  assert.equal(reportedChanges(before, { ...ended, current: ['b'] }), [
    'DiskFailed: The disk of a failed, and its replica was removed: 1 of 2 replicas is in sync',
  ]);
  const more = { ...before, current: ['a', 'b', 'c'] };
  assert.equal(reportedChanges({ ...before, behind: { c: late } }, more), [
    'CopyRestored: The replica on c is in sync: 3 replicas are in sync',
  ]);
});

test.run();
