/** After any torn last write or bit flip, a log is complete, is as it was before that write, or is refused. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { emptyState } from '../../../src/consensus/core.ts';
import { sectorBytes } from '../../../src/consensus/former-content.ts';
import type { LogBatch, StoredLog } from '../../../src/consensus/index.ts';
import { storedAfter } from '../../../src/consensus/log-batch.ts';
import { readHeader } from '../../../src/consensus/log-record.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { test } from '../../support/uvu.ts';
import {
  type DiskWrite,
  dirOf,
  entries,
  entry,
  type Files,
  loaded,
  newDir,
  randomBatch,
  readFiles,
  removeDirs,
  writesDuring,
  written,
} from './log-files.ts';

test.after.each(removeDirs);

/** A batch with entries of several sectors, some of which are blank. */
function roughBatch(log: StoredLog, random: Random): LogBatch {
  const batch = randomBatch(log, random);
  for (const each of batch.entries ?? []) {
    if (random.int(3) > 0) continue;
    const { data } = entry(each.index, each.term, 'x'.repeat(random.int(2000)));
    each.data = data.fill(0, random.int(data.length + 1), random.int(data.length + 1));
  }
  return batch;
}

/** Where the last record begins and ends. */
function lastRecord(files: Files): { name: string; at: number; end: number } {
  let last: { name: string; at: number; end: number } | undefined;
  for (const [name, bytes] of files) {
    for (let at = 0; at < bytes.length;) {
      const header = readHeader(bytes, at);
      if (!header) break;
      last = { name, at, end: at + header.bytes };
      at += header.bytes;
    }
  }
  assert.ok(last);
  return last!;
}

/** The files after a crash during `write`: some of its sectors keep their old content. */
function crashed({ before, name, at, bytes }: DiskWrite, random: Random): { files: Files; isWhole: boolean } {
  const files: Files = new Map(before);
  const file = Buffer.from(files.get(name)!);
  files.set(name, file);
  // Often only one sector is missing, or only one is written.
  const part = random.int(4);
  const chosen = random.int(bytes.length / sectorBytes);
  for (let sector = 0; sector < bytes.length; sector += sectorBytes) {
    const isChosen = sector / sectorBytes === chosen;
    const isThere = part === 0 ? isChosen : part === 1 ? !isChosen : random.int(2) === 0;
    if (isThere) bytes.copy(file, at + sector, sector, sector + sectorBytes);
  }
  // A blank sector may follow the record.
  const length = readHeader(bytes, 0)?.bytes ?? bytes.length;
  return { files, isWhole: file.compare(bytes, 0, length, at, at + length) === 0 };
}

test('a crash at any point of a write leaves the log as before or after it, and it goes on from there', async () => {
  const seen = { whole: 0, torn: 0, usedAgain: 0 };
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed);
    let path = newDir();
    let model: StoredLog | undefined;
    for (let round = 0; round < 25; round++) {
      // These writes succeed, so that files become free.
      for (let n = random.int(4); model && n > 0; n--) {
        const batch = randomBatch(model, random);
        await written(path, batch);
        model = storedAfter(model, batch);
      }
      const start = model ?? { ...emptyState(), restoring: undefined };
      const batch = roughBatch(start, random);
      const writes = await writesDuring(path, () => written(path, batch));
      // The last write has the batch. Earlier ones prepare space for it.
      const write = writes[random.int(3) === 0 ? random.int(writes.length) : writes.length - 1]!;
      const { files, isWhole } = crashed(write, random);
      path = dirOf(files);
      if (isWhole && write === writes.at(-1)) model = storedAfter(start, batch);
      seen[isWhole ? 'whole' : 'torn']++;
      if (readHeader(files.get(write.name)!, 0)?.opensUsed) seen.usedAgain++;
      assert.equal(await loaded(path), model, `seed ${seed} round ${round}: ${write.name} at ${write.at}`);
    }
  }
  assert.ok(seen.whole > 30 && seen.torn > 80 && seen.usedAgain > 30, JSON.stringify(seen));
});

/** Kills a writer after it has printed `lines` confirmations, and returns the last one. */
async function killWriter(path: string, lines: number): Promise<number> {
  const writer = new URL('./killed-writer.ts', import.meta.url).pathname;
  const child = spawn(process.execPath, ['--disable-warning=ExperimentalWarning', writer, path], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let printed = '';
  child.stdout.on('data', (chunk: Buffer) => {
    printed += chunk;
    if (printed.split('\n').length > lines) child.kill('SIGKILL');
  });
  const [, signal] = await once(child, 'close');
  assert.is(signal, 'SIGKILL');
  return Number(printed.split('\n').at(-2));
}

test('after kill -9 all that was confirmed is there, and at most the write that was under way', async () => {
  const path = newDir();
  for (const lines of [1, 7, 60]) {
    const confirmed = await killWriter(path, lines);
    const log = await loaded(path);
    const last = log!.base.index + log!.entries.length;
    assert.ok(last === confirmed || last === confirmed + 1, `${last} is the last entry, ${confirmed} was confirmed`);
    assert.equal(log!.entries, entries(log!.base.index + 1, last, 1));
  }
});

test('flipped bits, lost sectors, lost and shortened files never make another log of what was confirmed', async () => {
  const seen = { refused: 0, harmless: 0 };
  for (let seed = 1; seed <= 5; seed++) {
    const random = seededRandom(seed);
    const path = newDir();
    let model: StoredLog = { ...emptyState(), restoring: undefined };
    for (let round = 0; round < 8; round++) {
      const batches: LogBatch[] = [];
      for (let n = random.int(5); n >= 0; n--) {
        const batch = roughBatch(model, random);
        batches.push(batch);
        model = storedAfter(model, batch);
      }
      await written(path, ...batches);
      const whole = readFiles(path);
      for (let attempt = 0; attempt < 20; attempt++) {
        const files = new Map(whole);
        const name = [...files.keys()][random.int(files.size)]!;
        const bytes = Buffer.from(files.get(name)!);
        files.set(name, bytes);
        const kind = random.int(10);
        const last = lastRecord(files);
        const { at, end } = last;
        // Mostly in the last write, where it could be mistaken for a torn record.
        const offset = name === last.name && random.int(2) ? at + random.int(end - at) : random.int(bytes.length);
        if (kind === 0) files.delete(name);
        else if (kind === 1) files.set(name, bytes.subarray(0, offset));
        else if (kind === 2) {
          // A sector is lost, but not of the last record: that would look torn.
          const sector = offset - (offset % sectorBytes);
          if (name !== last.name || sector < at) bytes.fill(0, sector, sector + sectorBytes);
        } else for (let flips = random.int(3); flips >= 0; flips--) bytes[offset + flips]! ^= 1 << random.int(8);
        if (![...files.keys()].some((each) => each.endsWith('.log'))) continue;
        const damaged = dirOf(files);
        const outcome = await loaded(damaged).catch((error: { code: string }) => error.code);
        const where = `seed ${seed} round ${round} attempt ${attempt}: kind ${kind} at ${offset} of ${join(damaged, name)}`;
        if (outcome === 'LogCorrupt') seen.refused++;
        else {
          assert.equal(outcome, model, where);
          seen.harmless++;
        }
      }
    }
  }
  assert.ok(seen.refused > 300 && seen.harmless > 50, JSON.stringify(seen));
});

test.run();
