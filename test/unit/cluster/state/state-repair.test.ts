import * as assert from 'uvu/assert';
import { StateRepair, type StateRepairOptions } from '../../../../src/cluster/state/state-repair.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { Store } from '../../../../src/store/index.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { randomEntries } from '../../store/entries.ts';

const entries = randomEntries(7, 300);

/** A store that has diverged from the log, and one that has applied the log up to `healthyIndex`. */
async function odd(healthyIndex: number, options: Partial<StateRepairOptions> = {}) {
  const [store, healthy] = [await Store.open(), await Store.open()];
  store.apply(randomEntries(8, 100));
  healthy.apply(entries.slice(0, healthyIndex));
  const reasons: (string | undefined)[] = [];
  const clock = new ManualClock();
  let fetches = 0;
  const repair = new StateRepair({
    store,
    apply: async (next) => void store.apply(next),
    fetch: async () => {
      fetches++;
      return { from: 'two', ...healthy.snapshot() };
    },
    onChange: (reason) => void reasons.push(reason),
    clock,
    logger: silentLogger,
    ...options,
  });
  return { store, healthy, repair, reasons, clock, fetches: () => fetches };
}

test('a snapshot of an entry that came already replaces the state at once', async () => {
  const { store, healthy, repair, reasons } = await odd(100);
  repair.distrust('odd');
  await repair.settled();
  assert.is(store.stateHash(), healthy.stateHash());
  assert.equal(reasons, ['odd', undefined]);
});

test('a snapshot that is ahead of the log waits for it, and the entries behind it are applied', async () => {
  const { store, healthy, repair } = await odd(200);
  repair.distrust('odd');
  await repair.take(entries.slice(100, 150));
  await settle();
  assert.is(store.applied.index, 100);
  assert.is(repair.reason, 'odd');
  await repair.take(entries.slice(150, 250));
  await repair.settled();
  healthy.apply(entries.slice(200, 250));
  assert.is(store.stateHash(), healthy.stateHash());
  await repair.take(entries.slice(250));
  healthy.apply(entries.slice(250));
  assert.is(store.stateHash(), healthy.stateHash());
});

test('a snapshot from before what is applied is refused, and another is fetched later', async () => {
  const { store, healthy, repair, clock, fetches } = await odd(50);
  repair.distrust('odd');
  await settle();
  assert.is(store.applied.index, 100);
  healthy.apply(entries.slice(50, 100));
  while (repair.reason !== undefined) {
    await clock.advance(1_000);
  }
  assert.is(fetches(), 2);
  assert.is(store.stateHash(), healthy.stateHash());
});

test('after an attempt that failed the old state has taken what came meanwhile', async () => {
  const broken = Promise.withResolvers<never>();
  const { store, repair } = await odd(100, { fetch: () => broken.promise });
  repair.distrust('odd');
  await repair.take(entries.slice(100, 120));
  assert.is(store.applied.index, 100);
  broken.reject(new Error('cut'));
  await settle();
  assert.is(store.applied.index, 120);
  assert.is(repair.reason, 'odd');
  await repair.stop();
});

test('an attempt during which too much comes is given up, and consensus goes on', async () => {
  const { store, repair } = await odd(100, {
    fetch: (signal) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  });
  repair.distrust('odd');
  const many = Array.from({ length: 20_001 }, (_, n) => ({
    index: 101 + n,
    term: 1,
    kind: 'empty' as const,
    data: new Uint8Array(0),
  }));
  await repair.take(many);
  assert.is(store.applied.index, 20_101);
  assert.is(repair.reason, 'odd');
  await repair.stop();
});

test('an unsolicited snapshot from the leader takes precedence and counts as the repair', async () => {
  const { store, healthy, repair, reasons } = await odd(100, {
    fetch: (signal) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  });
  repair.distrust('odd');
  await repair.beforeRestore();
  const { index, term, chunks } = healthy.snapshot();
  await store.restore({ index, term }, chunks);
  repair.afterRestore(true);
  assert.is(repair.reason, undefined);
  assert.equal(reasons, ['odd', undefined]);
  await repair.stop();
});

test('a slow snapshot may take as long as it needs', async () => {
  async function* slowly(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      for (const part of [chunk.subarray(0, 1), chunk.subarray(1)]) {
        await delay(clock, 100_000);
        yield part;
      }
    }
  }
  const fetch: StateRepairOptions['fetch'] = async () => {
    const { index, term, chunks } = healthy.snapshot();
    return { from: 'two', index, term, chunks: slowly(chunks) };
  };
  const { store, healthy, repair, clock } = await odd(100, { fetch });

  repair.distrust('odd');
  await clock.until(() => repair.reason === undefined, 'the repair', 3_600_000);
  assert.is(store.stateHash(), healthy.stateHash());
});

test.run();
