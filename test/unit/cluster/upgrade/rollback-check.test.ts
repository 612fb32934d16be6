/** `upgrade rollback` asks the nodes first. */

import * as assert from 'uvu/assert';
import { upgradeHandlers, upgradeReport } from '../../../../src/cluster/upgrade/calls.ts';
import { upgradeRecord } from '../../../../src/cluster/upgrade/record.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { type Clock, systemClock } from '../../../../src/lib/time/clock.ts';
import { memberRecords, type ProgramFacts } from '../../../../src/records/cluster-records.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const test = suite('rollback check');
const { signal } = new AbortController();

/** One upgraded node. It gives `response` while the check waits, and each wait takes ten seconds. */
async function cluster(response: { version: string; problem?: string } | 'silent' | 'dead') {
  const { store } = await storeOfOne();
  const report = (facts: Partial<ProgramFacts>) => {
    const program: ProgramFacts = { owner: 'kontiki', architecture: 'amd64', build: 'new', ...facts };
    return memberRecords.at('a').write(store, { id: 'a', nodeName: 'a', addresses: [], apiAddress: '', apiPort: 1, program });
  };
  const files = { amd64: { build: 'new', sha256: '', bytes: 1 } };
  await upgradeRecord.write(store, { id: 'o', version: '2', files, holder: 'a', to: 'new', changed: ['a'], endedMs: 1 });
  await report({});

  let nowMs = 0;
  const setTimer: Clock['setTimer'] = (_delayMs, callback) => {
    nowMs += 10_000;
    const check = upgradeRecord.get(store)?.rollbackCheck ?? '';
    void report(typeof response === 'string' ? {} : { rollback: { check, ...response } }).then(callback);
    return { cancel: () => undefined };
  };
  const clock = { ...systemClock, monotonicMs: () => nowMs, setTimer };
  const isDead = () => response === 'dead';
  const binaries = {
    finish: async (version: string) => ({ version, architecture: 'amd64', build: version }),
    keepOnly: async () => {},
  };
  const handlers = upgradeHandlers({ ownId: 'a', store, files: binaries as never, random: systemRandom, clock, isDead });

  /** Resolves with the new direction, or the refusal. */
  const rollBack = (force = false) =>
    handlers['POST /upgrade/change']({ undo: true, force }, signal).then(({ upgrade }) => String(upgrade?.to), errorMessage);
  const start = (version: string, force = false) =>
    handlers['POST /upgrade']({ files: [version], force }, signal).then(() => 'started', errorMessage);
  return { store, report, rollBack, start };
}

test('a node that objects or stays silent stops it, unless it is forced', async () => {
  for (const response of [{ version: '1.3.0', problem: 'backup.keepYearly' }, 'silent'] as const) {
    const { store, rollBack } = await cluster(response);
    const before = upgradeRecord.get(store);

    assert.match(await rollBack(), response === 'silent' ? 'node a' : response.problem);
    assert.equal(upgradeRecord.get(store), before);
    assert.is(await rollBack(true), 'old');
    assert.ok(upgradeRecord.get(store)?.force);
  }
});

test('a dead node does not stop it', async () => {
  assert.is(await (await cluster('dead')).rollBack(), 'old');
});

test('a node that could not roll back is reported, and gets another turn', async () => {
  const { store, report, rollBack } = await cluster({ version: '1.3.0' });
  await rollBack();
  await report({ failed: { order: 'o', what: 'stuck', detail: 'a key' } });
  assert.equal(upgradeReport(store)?.failure, { node: 'a', what: 'stuck', detail: 'a key' });

  assert.is(await rollBack(true), 'old');
  assert.is.not(upgradeRecord.get(store)?.id, 'o');
});

test('a downgrade goes at most to 1.3.0, also by force', async () => {
  const { store, start, rollBack } = await cluster('dead');

  assert.is.not(await start('1.2.0', true), 'started');
  assert.is(upgradeRecord.get(store)?.id, 'o');

  assert.equal([await start('1.3.0', true), upgradeRecord.get(store)?.force], ['started', true]);
  assert.equal([await rollBack(), upgradeRecord.get(store)?.force], ['old', undefined]);
});

test.run();
