import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import * as assert from 'uvu/assert';
import { BorrowedLog, FileLogStorage } from '../../../src/consensus/index.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { test } from '../../support/uvu.ts';
import { codeOf, entries, entry, hard, loaded, meta, newDir, readFiles, removeDirs } from './log-files.ts';

test.after(removeDirs);

async function opened() {
  const dir = newDir();
  const storage = await FileLogStorage.open(dir, { segmentBytes: 16_384, mayBlock: () => true });
  await storage.load();
  await storage.write({ hardState: hard(1), entries: [entry(1, 1)] });
  return { dir, storage };
}

// So the tests of torn and corrupt records cover borrowed writes too.
test('a borrower leaves the same bytes as the log itself, also in files that are used again', async () => {
  const random = seededRandom(1);
  const [own, lent] = [await opened(), await opened()];
  const seen = { borrowed: 0, inUsedFiles: 0 };
  for (let last = 1; last < 400;) {
    // `close` ends the log's background work, which gets no time to run from the next write on.
    for (const { storage } of [own, lent]) await storage.close();
    await lent.storage.write({});
    const loan = lent.storage.lend();
    const log = loan && new BorrowedLog(loan);
    const appended = Array.from({ length: random.int(5) }, () => Buffer.alloc(random.int(2_000), random.int(2))).flatMap(
      (data) => log?.append(data) ?? [],
    );
    if (log) lent.storage.takeBack(log.close());
    last += appended.length + 1;
    const batch = { entries: [entry(last, 1)], compactTo: meta(last - 1, 1) };
    await lent.storage.write(batch);
    await own.storage.write({});
    for (const one of appended) await own.storage.write({ hardState: hard(1, one.index - 1), entries: [one] });
    await own.storage.write(batch);
    seen.borrowed += appended.length;
    if (loan?.former) seen.inUsedFiles += appended.length;
  }
  for (const { storage } of [own, lent]) await storage.close();
  assert.ok(seen.borrowed > 100 && seen.inUsedFiles > 50, JSON.stringify(seen));
  assert.equal(readFiles(lent.dir), readFiles(own.dir));
});

test('what a borrower has confirmed is there after a crash, although it never gave the log back', async () => {
  const { dir, storage } = await opened();
  const log = new BorrowedLog(storage.lend()!);
  for (const { data } of entries(2, 6, 1)) log.append(data);
  assert.equal((await loaded(dir))?.entries, entries(1, 6, 1));
  assert.match(await storage.write({}).then(String, String), 'while it is lent');
  log.close();
  await storage.close();
});

test('after a write of the borrower has failed nothing more is written, unless the disk has refused it whole', async () => {
  for (const code of ['EIO', 'EINVAL']) {
    const { dir, storage } = await opened();
    const log = new BorrowedLog(storage.lend()!);
    log.append(entry(2, 1).data);
    const { writeSync } = fs;
    fs.writeSync = () => {
      throw Object.assign(new Error('the disk says no'), { code });
    };
    syncBuiltinESMExports();
    try {
      assert.is(log.append(entry(3, 1).data), undefined);
    } finally {
      fs.writeSync = writeSync;
      syncBuiltinESMExports();
    }
    if (code === 'EIO') assert.is(log.append(entry(3, 1).data), undefined);
    storage.takeBack(log.close());
    const next = storage.write({ entries: [entry(3, 1)] });
    if (code === 'EIO') assert.is(await codeOf(next), 'StorageFailed');
    else await next;
    await storage.close();
    assert.equal((await loaded(dir))?.entries, entries(1, code === 'EIO' ? 2 : 3, 1));
  }
});

test.run();
