/** Queues for the disk, peers and the state machine are bounded, and callers beyond the bound fail at once. */

import * as assert from 'uvu/assert';
import { bootstrapState, RaftCore } from '../../../src/consensus/core.ts';
import { Election } from '../../../src/consensus/election.ts';
import { ConsensusError } from '../../../src/consensus/index.ts';
import { Progress } from '../../../src/consensus/progress.ts';
import { ReadRounds } from '../../../src/consensus/read-rounds.ts';
import { test } from '../../support/uvu.ts';
import { Cluster, statusOf, text, until } from './cluster.ts';
import { startB } from './lone-node.ts';

const codeOf = (error: unknown) => (error instanceof ConsensusError ? error.code : String(error));

function codeIn(action: () => unknown): string {
  try {
    action();
    return 'none';
  } catch (error) {
    return codeOf(error);
  }
}

/** The leader of a single-node cluster, whose state machine has confirmed nothing since its election. */
function lone(unappliedBytesMax: number): RaftCore {
  const core = new RaftCore({
    id: 'a',
    state: bootstrapState('a'),
    applied: 1,
    random: { int: () => 0, float: () => 0 },
    ...{ electionTicks: 10, heartbeatTicks: 2, maxInflight: 4, appendBytesMax: 1000, committedBytesMax: 1 << 20 },
    ...{ fullBytes: 1 << 30, unappliedBytesMax },
  });
  core.tick();
  core.persisted(core.takeReady().sequence!);
  core.persisted(core.takeReady().sequence!);
  assert.is(core.role, 'leader');
  return core;
}

test('proposals are refused while the state machine is too far behind, and accepted again afterwards', () => {
  const core = lone(2_000);
  const propose = () => codeIn(() => core.propose(Buffer.alloc(1_000)));
  assert.equal([propose(), propose(), propose()], ['none', 'none', 'Busy']);
  core.persisted(core.takeReady().sequence!);
  core.applied(core.takeReady().committed.at(-1)!.index);
  assert.is(propose(), 'none');
});

test('reads that wait are bounded, and so are the rounds that confirm them', () => {
  const core = lone(1 << 20);
  for (let id = 0; id < 10_000; id++) core.readIndex(id);
  assert.is(
    codeIn(() => core.readIndex(10_000)),
    'Busy',
  );
  const rounds = new ReadRounds();
  const opened = Array.from({ length: 6 }, (_, id) => {
    rounds.add(id);
    return rounds.open(1);
  });
  assert.equal(opened, [true, true, true, true, false, false]);
  rounds.acknowledged('b', 1);
  const members = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [] };
  assert.equal(rounds.takeConfirmed(members, 'a'), [{ id: 0, index: 1 }]);
  assert.ok(rounds.open(1), 'those that gathered go together');
});

test('in-flight appends to a follower are bounded in number and in bytes', () => {
  const sent = (bytes: number) => {
    const progress = new Progress(1, 0, 64);
    progress.accepted(0);
    let count = 0;
    for (; progress.ready; count++) progress.sent(count + 1, bytes, 0);
    progress.accepted(1);
    assert.ok(progress.ready);
    return count;
  };
  assert.is(sent(1_000), 64);
  assert.is(sent(1 << 20), 4);
});

test('peers can all have different election timeouts, and none exceeds twice the minimum', () => {
  const dueAfter = (drawn: number) => {
    const election = new Election(10, { int: (below) => Math.min(drawn, below - 1), float: () => 0 });
    while (!election.isDue) election.elapsed++;
    return election.elapsed;
  };
  assert.equal([dueAfter(0), dueAfter(4), dueAfter(99)], [11, 15, 20]);
});

test('pending calls are bounded on the calling peer, and per peer on the leader', async () => {
  const { node, sent, report, until: holds, lead, failures } = await startB({ requestsMax: 3 });
  await lead();
  const own = Array.from({ length: 4 }, () => node.propose(text('own')).then(() => 'taken', codeOf));
  assert.is(await own[3], 'Busy');
  const refusals = () => sent.flatMap(({ to, wire }) => (wire.kind === 'refusal' ? `${to} ${wire.id} ${wire.code}` : []));
  const requested = (id: number) => ({
    kind: 'request' as const,
    id,
    request: { type: 'propose' as const, data: text('theirs') },
  });
  report('c', ...[1, 2, 3, 4].map(requested));
  report('a', requested(1));
  await holds(() => refusals().length > 0, 'the fourth is refused');
  assert.equal(refusals(), ['c 4 Busy']);
  await node.stop();
  await Promise.all(own);
  assert.equal(failures, []);
});

test('a compacted log keeps a tail for slow followers, counted in entries and in bytes', async () => {
  for (const { options, bytes, tail } of [
    { options: { logEntriesMax: 40 }, bytes: 10, tail: 20 },
    { options: { logBytesMax: 40_000 }, bytes: 968, tail: 19 },
  ]) {
    const group = new Cluster(options);
    const { node, stateMachine } = await group.start('a', true);
    let least = Number.POSITIVE_INFINITY;
    // Compaction runs on a clock tick, and many entries may arrive before one.
    while (stateMachine.items.length < 120 || (least === Number.POSITIVE_INFINITY && stateMachine.items.length < 2_000)) {
      await node.propose(Buffer.alloc(bytes, 'x'));
      const { firstIndex, lastIndex } = node.status();
      if (firstIndex > 1) least = Math.min(least, lastIndex - firstIndex + 1);
    }
    await group.stop();
    assert.ok(least >= tail && least < 60, `${least} entries were left`);
  }
});

test('while a snapshot is in flight the log keeps the entries after it', async () => {
  const group = new Cluster({ logEntriesMax: 20 });
  const a = await group.start('a', true);
  for (let n = 0; n < 100; n++) await a.node.propose(text(`${n}`));
  await until(() => statusOf(a).firstIndex > 20);
  const b = await group.start('b');
  const { restore } = b.stateMachine;
  const held = Promise.withResolvers<void>();
  let began = false;
  b.stateMachine.restore = async (meta, chunks) => {
    began = true;
    await held.promise;
    await restore.call(b.stateMachine, meta, chunks);
  };
  await a.node.changeMembership({ type: 'addLearner', peer: 'b' });
  await until(() => began);
  for (let n = 0; n < 100; n++) await a.node.propose(text(`later ${n}`));
  held.resolve();
  await until(() => b.stateMachine.items.length === 200);
  assert.is(b.stateMachine.restores, 1);
  await group.stop();
});

test.run();
