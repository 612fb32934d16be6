import { setImmediate } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { LogBatch } from '../../../src/consensus/index.ts';
import { Persister } from '../../../src/consensus/persister.ts';
import { test } from '../../support/uvu.ts';

const batch = (term: number): LogBatch => ({ hardState: { term, vote: undefined, commit: 0 } });

test('writes never overlap, even when one is requested after a turn with nothing to write', async () => {
  const started: (number | undefined)[] = [];
  const disk = Promise.withResolvers<void>();
  const storage = {
    load: async () => undefined,
    write({ hardState }: LogBatch) {
      started.push(hardState?.term);
      return disk.promise;
    },
  };
  let turns = 0;
  const persister: Persister = new Persister(
    storage,
    (error) => {
      throw error;
    },
    () => {
      if (turns++ === 0) persister.enqueue(batch(1), () => undefined);
    },
  );
  persister.enqueue(undefined, () => undefined);
  // Each turn of the event loop lets the persister do all that it can while the disk holds the first write.
  await setImmediate();
  const second = persister.write(batch(2));
  await setImmediate();
  assert.equal(started, [1]);

  disk.resolve();
  await second;
  assert.equal(started, [1, 2]);
});

test.run();
