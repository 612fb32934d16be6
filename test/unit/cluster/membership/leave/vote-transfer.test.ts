import * as assert from 'uvu/assert';
import { transferSoleVote, type VoteTransferOptions } from '../../../../../src/cluster/membership/leave/vote-transfer.ts';
import { plannedRestartRecords } from '../../../../../src/cluster/membership/planned-restart.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { memberRecords } from '../../../../../src/records/cluster-records.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const record = ({ key }: { key: string }, value: object) => ({ key, value: Buffer.from(JSON.stringify(value)) });

/** The voters after the only voter `a` has tried to hand over to `b`, which the arguments describe. */
async function votersAfter({ answers = true, ready = 'True', verdict = 'alive', stoppedIncarnation = 1 }): Promise<string[]> {
  const members = ['a', 'b'].map((id) => record(memberRecords.at(id), { id, nodeName: id }));
  const records = [...members, record(plannedRestartRecords.at('b'), { incarnation: stoppedIncarnation })];
  const membership = { voters: ['a'], votersOutgoing: [], learners: ['b'] };
  const unreachable = new Error('unreachable');
  const options = {
    state: {
      status: async () => ({ id: 'a', role: 'leader', membership, lastIndex: 9, progress: { b: { match: 9, active: true } } }),
      local: { list: () => ({ records: members }), get: (key: string) => records.find((one) => one.key === key) },
      peer: {
        call: async () => answers || Promise.reject(unreachable),
        changeMembership: async (change: object) => Object.assign(membership, change),
      },
    },
    health: new Map([['b', { verdict, incarnation: 2 }]]),
    client: { get: async () => ({ status: { conditions: [{ type: 'Ready', status: ready }] } }) },
    clock: new ManualClock(),
    logger: silentLogger,
  };

  await transferSoleVote(options as unknown as VoteTransferOptions).catch((error) => assert.is(error, unreachable));
  return membership.voters;
}

test('the only vote goes to a healthy learner', async () => {
  assert.equal(await votersAfter({}), ['b']);
});

const unfit = {
  'looks alive but does not answer': { answers: false },
  'is not Ready': { ready: 'False' },
  'is suspect': { verdict: 'suspect' },
  'has announced its stop': { stoppedIncarnation: 2 },
};
for (const [state, successor] of Object.entries(unfit)) {
  test(`the only vote stays when the learner ${state}`, async () => {
    assert.equal(await votersAfter(successor), ['a']);
  });
}

test.run();
