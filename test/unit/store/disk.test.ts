import { spawn } from 'node:child_process';
import * as assert from 'uvu/assert';
import { StoreDisk } from '../../../src/store/disk.ts';
import { Store } from '../../../src/store/store.ts';
import { joinTransactions } from '../../../src/store/transaction.ts';
import { countSynced } from '../../support/database-writes.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { bytes, entry, put, randomEntries, text, withDir, write } from './entries.ts';

test('what was flushed is there after reopening, with the request ids', async () => {
  await withDir(async (dir) => {
    const entries = randomEntries(31, 800);
    const memory = await Store.open({ requestIdsMax: 100 });
    memory.apply(entries);
    let store = await Store.open({ dir, requestIdsMax: 100 });
    // Reopened in between, so that request ids are evicted from a window that was loaded.
    for (let i = 0; i < entries.length; i += 200) {
      store.apply(entries.slice(i, i + 150));
      await store.flush();
      assert.equal(store.durable(), store.applied);
      store.apply(entries.slice(i + 150, i + 200));
      await store.close();
      store = await Store.open({ dir, requestIdsMax: 100 });
      assert.is(store.applied.index, i + 200);
    }
    assert.is(store.stateHash(), memory.stateHash());
    await store.close();
  });
});

test('a reopened store serves no history from before, but watches from its revision on', async () => {
  await withDir(async (dir) => {
    const first = await Store.open({ dir });
    write(first, [put('/a', '1')]);
    write(first, [put('/a', '2')]);
    await first.close();
    const store = await Store.open({ dir });
    assert.is(store.revision, 2);
    assert.is(store.compactedRevision, 2);
    const values: (string | undefined)[] = [];
    store.watch('/', 2, { onEvents: (events) => values.push(text(events[0]?.record.value)), onEnd() {} });
    write(store, [put('/a', '3')]);
    assert.equal(values, ['3']);
    await store.close();
  });
});

test('the durable index is reported to listeners and never runs ahead of the applied one', async () => {
  await withDir(async (dir) => {
    const store = await Store.open({ dir });
    const seen: number[] = [];
    store.onDurable(({ index }) => {
      seen.push(index);
      assert.ok(index <= store.applied.index);
    });
    for (const entry of randomEntries(32, 200)) {
      store.apply([entry]);
      if (entry.index % 50 === 0) await store.flush();
    }
    assert.is(seen.at(-1), 200);
    assert.equal(
      seen,
      seen.toSorted((a, b) => a - b),
    );
    await store.close();
  });
});

test('much that waits for the disk is written at once, and settled waits for it', async () => {
  await withDir(async (dir) => {
    const store = await Store.open({ dir, flushIntervalMs: 3_600_000 });
    for (let i = 0; i < 20; i++) write(store, [put(`/${i}`, 'x'.repeat(2_500_000))]);
    await store.settled();
    assert.ok(store.stats().pendingBytes <= 32 * 1024 * 1024);
    assert.ok(store.durable().index > 0);
    await store.close();
  });
});

/** Runs a child that applies the same random log, prints each durable index, and is killed right after the n-th. */
async function killWriter(dir: string, seed: number, reports: number): Promise<number> {
  const child = spawn(process.execPath, [new URL('./killed-writer.ts', import.meta.url).pathname, dir, String(seed)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let durable = 0;
  let seen = 0;
  let rest = '';
  child.stdout.on('data', (chunk: Buffer) => {
    const lines = (rest + chunk.toString()).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      durable = Number(line);
      seen++;
    }
    if (seen >= reports) child.kill('SIGKILL');
  });
  const signal = await new Promise((resolve) => child.once('close', (_code, name) => resolve(name)));
  assert.is(signal, 'SIGKILL');
  return durable;
}

test('whatever the store writes is synced, also a snapshot that replaces it', async () => {
  await withDir(async (dir) => {
    const other = await Store.open();
    other.apply(randomEntries(33, 300));
    const { synced, unsynced } = await countSynced(async () => {
      const store = await Store.open({ dir });
      write(store, [put('/a', '1')]);
      await store.flush();
      const { index, term, chunks } = other.snapshot();
      await store.restore({ index, term }, chunks);
      await store.close();
    });
    assert.is(unsynced, 0);
    assert.ok(synced >= 3);
  });
});

test('a large batch is put together over several rounds of the event loop', async () => {
  await withDir(async (dir) => {
    const disk = await StoreDisk.open(dir);
    const count = 2_000;
    let inspected = 0;
    const value = bytes('x');
    const records = new Map(
      Array.from({ length: count }, (_, index) => {
        const key = `/${String(index).padStart(4, '0')}`;
        const record = {
          ...{ key, createRevision: 1, modRevision: 1 },
          get value() {
            inspected++;
            return value;
          },
        };
        return [key, record];
      }),
    );
    const applied = { index: 1, term: 1, revision: 1, hash: '' };
    const written = disk.write({ applied, records, requests: [], requestsFrom: 0, firstRequest: 0 });
    assert.ok(inspected < count, `${inspected} were encoded at once`);
    await written;
    let loaded = 0;
    assert.is((await disk.load(() => void loaded++))?.applied.index, 1);
    assert.is(loaded, count);
    await disk.close();
  });
});

test('after kill -9 the disk holds the state of some applied index, which the log then continues', async () => {
  await withDir(async (dir) => {
    const seed = 40;
    // Two writers of 10,000 entries, and some for afterwards.
    const entries = randomEntries(seed, 20_100);
    for (const reports of [1, 4]) {
      const durable = await killWriter(dir, seed, reports);
      const store = await Store.open({ dir });
      const { index } = store.applied;
      assert.ok(index >= durable, `what was told durable (${durable}) is there (${index})`);
      const expected = await Store.open();
      expected.apply(entries.slice(0, index));
      assert.is(store.stateHash(), expected.stateHash());
      const more = entries.slice(index, index + 100);
      store.apply(more);
      expected.apply(more);
      assert.is(store.stateHash(), expected.stateHash());
      await store.close();
    }
  });
});

test('killed amid a restore, the disk holds the old state', async () => {
  await withDir(async (dir) => {
    const store = await Store.open({ dir });
    store.apply(randomEntries(50, 100));
    const before = store.stateHash();
    await store.close();
    const child = spawn(process.execPath, [new URL('./killed-restore.ts', import.meta.url).pathname, dir], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    child.stdout.once('data', () => child.kill('SIGKILL'));
    const signal = await new Promise((resolve) => child.once('close', (_code, name) => resolve(name)));
    assert.is(signal, 'SIGKILL');
    const reopened = await Store.open({ dir });
    assert.is(reopened.stateHash(), before);
    await reopened.close();
  });
});

test('after an error within an entry, the store fails and the disk gets no part of that entry', async () => {
  await withDir(async (dir) => {
    const failures: string[] = [];
    const store = await Store.open({ dir, onFailure: ({ code }) => failures.push(code) });
    write(store, [put('/a', '1')]);
    await store.flush();
    const hash = store.stateHash();

    write(store, [put('/b', '1')]);
    const data = joinTransactions([entry(3, [put('/c', '1')]).data, entry(4, [put('/d', '1')]).data]);
    const bug = () => {
      throw new Error('a bug');
    };
    assert.throws(() => store.apply([{ index: 3, term: 1, kind: 'normal', data }], bug), /a bug/);
    await store.close();

    await using reopened = await Store.open({ dir });
    assert.equal([reopened.applied.index, reopened.stateHash(), reopened.damage], [1, hash, undefined]);
    assert.equal(failures, ['StorageFailed']);
  });
});

test('a flush during a restore does not switch the disk back to the replaced state', async () => {
  await withDir(async (dir) => {
    const source = await Store.open();
    source.apply(randomEntries(5, 50));
    const { chunks, ...position } = source.snapshot();
    const store = await Store.open({ dir, clock: new ManualClock() });
    write(store, [put('/old', '1')]);

    const { write: original } = StoreDisk.prototype;
    let flushed: Promise<void> | undefined;
    const restored: Promise<void> = store.restore(position, chunksThenFlush());
    async function* chunksThenFlush() {
      yield* chunks;
      // A batch that starts now lands after the commit.
      StoreDisk.prototype.write = function (dirty) {
        return restored.then(() => original.call(this, dirty));
      };
      flushed = store.flush();
    }
    await restored;
    await flushed;
    StoreDisk.prototype.write = original;
    await store.close();

    await using reopened = await Store.open({ dir });
    assert.equal([reopened.stateHash(), reopened.damage], [source.stateHash(), undefined]);
  });
});

test.run();
