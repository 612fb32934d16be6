/** A state machine that stops persisting must not let the log grow without bound. */
import { setImmediate as turn } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { ConsensusError, type ConsensusNode } from '../../../src/consensus/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { Cluster, text, until } from './cluster.ts';

const open: Cluster[] = [];
test.after.each(async () => {
  for (const group of open.splice(0)) await group.stop();
});
function cluster(options: object): Cluster {
  const group = new Cluster(options);
  open.push(group);
  return group;
}

const bytes = 1000;
const options = { logFullBytes: 20 * bytes, logBytesMax: 5 * bytes, logEntriesMax: 5 };

/** Logs are compacted only once per tick, so the leader may refuse now and then. */
async function proposeAll(node: ConsensusNode, count: number): Promise<void> {
  for (let accepted = 0; accepted < count;) {
    const took = await node.propose(text('x'.repeat(bytes))).then(
      () => true,
      (error: unknown) => {
        assert.is((error as ConsensusError).code, 'Busy');
        return false;
      },
    );
    if (took) accepted++;
    else await turn();
  }
}

test('a leader whose state machine is stuck refuses proposals, and stops if that persists', async () => {
  const clock = new ManualClock();
  const group = cluster({ ...options, stuckMsMax: 200, clock });
  const { node, stateMachine, fatal } = await group.start('a', true);
  await clock.until(() => node.status().role === 'leader', 'it leads');
  stateMachine.durable = () => ({ index: 0, term: 0 });
  let refused: unknown;
  while (!refused) await node.propose(text('x'.repeat(bytes))).catch((error: unknown) => (refused = error));
  assert.instance(refused, ConsensusError);
  assert.is((refused as ConsensusError).code, 'Busy');
  assert.ok(stateMachine.items.length <= 20);
  await clock.until(() => fatal.length > 0, 'it stops');
  assert.is((fatal[0] as ConsensusError).code, 'StateMachineStuck');
});

test('a follower whose state machine is stuck keeps a bounded log while the others continue; it catches up afterwards', async () => {
  const group = cluster(options);
  const [a, , c] = await group.startVoters('a', 'b', 'c');
  const stuckAt = c!.stateMachine.durable();
  c!.stateMachine.durable = () => stuckAt;
  await proposeAll(a!.node, 60);
  assert.ok(c!.node.status().lastIndex - c!.node.status().firstIndex < 30, 'its log grew on');
  assert.is(a!.node.status().role, 'leader');
  delete (c!.stateMachine as { durable?: unknown }).durable;
  await until(() => c!.stateMachine.items.length === 60);
  assert.equal(c!.fatal, []);
});

test('a follower that is slow to install a snapshot blocks no writes, and gets another one', async () => {
  const group = cluster(options);
  const a = await group.start('a', true);
  for (let n = 0; n < 20; n++) await a.node.propose(text(`${n}`));
  await until(() => a.node.status().firstIndex > 5);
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
  await proposeAll(a.node, 60);
  held.resolve();
  await until(() => b.stateMachine.items.length === 80);
  assert.ok(b.stateMachine.restores > 1);
  assert.equal(a.fatal, []);
});

test.run();
