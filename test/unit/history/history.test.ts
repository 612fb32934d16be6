import * as assert from 'uvu/assert';
import { Archive } from '../../../src/history/archive.ts';
import { backfill } from '../../../src/history/backfill.ts';
import { ChangeBatch } from '../../../src/history/changes.ts';
import { changesFromLog } from '../../../src/history/from-log.ts';
import { latestChanges } from '../../../src/history/latest.ts';
import { HistoryReader, type Version } from '../../../src/history/reader.ts';
import { Recorder } from '../../../src/history/recorder.ts';
import { expired, oldestSegment } from '../../../src/history/retention.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { encodeTransaction, joinTransactions, type LogEntry, Store } from '../../../src/store/index.ts';
import { originCondition } from '../../../src/store/origin.ts';
import type { StoreRecord } from '../../../src/store/types.ts';
import { test } from '../../support/uvu.ts';
import { MemoryDirectory } from './memory-directory.ts';

const shown = (records: readonly StoreRecord[]) =>
  records.map(({ key, value, createRevision, modRevision }) => `${key}=${Buffer.from(value)} ${createRevision} ${modRevision}`);

/** A store under random writes, with the state as observed at each revision. */
class Busy {
  readonly dir = new MemoryDirectory();
  readonly log: LogEntry[] = [];
  readonly seen = new Map<number, string[]>([[0, []]]);
  readonly #random;
  store!: Store;
  archive!: Archive;
  recorder!: Recorder;
  reader!: HistoryReader;
  nowMs = 1_000_000;
  #requests = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
  }

  /** The store has lost its latest entries, and applies them again, as after a crash. */
  async start(onDisk = this.log.length): Promise<this> {
    this.store = await Store.open();
    this.store.apply(this.log.slice(0, onDisk));
    this.archive = await Archive.open(this.dir);
    const [from, to] = [this.archive.last ?? 0, this.store.revision];
    const missed = from < to ? changesFromLog(this.log, (id) => this.store.resultOf(id), { from, to }) : [];
    const { store, archive } = this;
    this.recorder = new Recorder({ store, archive, wallMs: () => this.nowMs }, missed);
    this.reader = new HistoryReader(archive, () => this.recorder.recent);
    await this.recorder.flush();
    this.store.apply(this.log.slice(onDisk));
    return this;
  }

  write(): void {
    const random = this.#random;
    const one = () => {
      const conditions = random.int(4) === 0 ? [{ key: `k${random.int(9)}`, modRevision: 0 }] : [];
      const keys = new Set(Array.from({ length: 1 + random.int(3) }, () => `k${random.int(9)}`));
      const operations = [...keys].map((key) =>
        random.int(3) === 0
          ? { type: 'delete' as const, key }
          : { type: 'put' as const, key, value: Buffer.from(`${random.int(1e6)}`) },
      );
      const again = random.int(10) === 0 && this.#requests > 0;
      const requestId = `r${again ? this.#requests : ++this.#requests}`;
      const origin = originCondition({ atMs: this.nowMs, user: 'ann', program: 'kubectl' });
      return encodeTransaction({ requestId, conditions: [...conditions, origin], operations });
    };
    this.nowMs += 1 + random.int(1_000);
    const data = joinTransactions(Array.from({ length: 1 + random.int(2) }, one));
    const entry: LogEntry = { index: this.log.length + 1, term: 1, kind: 'normal', data };
    this.log.push(entry);
    const before = this.store.revision;
    this.store.apply([entry]);
    if (this.store.revision > before) this.seen.set(this.store.revision, shown(this.store.list('').records));
  }
}

test('the state as of each revision is what was seen then, also after crashes', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed);
    const busy = await new Busy(seed).start();
    for (let step = 0; step < 150; step++) {
      busy.write();
      if (random.int(15) === 0) await busy.recorder.flush();
      if (random.int(30) === 0) await busy.start(busy.log.length - random.int(Math.min(5, busy.log.length)));
    }
    for (const [revision, records] of busy.seen) {
      if (random.int(8) > 0) continue;
      assert.equal(shown((await busy.reader.stateAt(revision)).list('').records), records, `seed ${seed}, revision ${revision}`);
    }
  }
});

test('a key lists its versions, newest first, with author and time', async () => {
  const busy = await new Busy(5).start();
  const expected: string[] = [];
  for (let step = 0; step < 100; step++) {
    const before = busy.store.get('k3');
    busy.write();
    const now = busy.store.get('k3');
    if (now !== before) expected.unshift(now ? String(now.value) : 'deleted');
    if (step % 30 === 0) await busy.recorder.flush();
  }
  const versions: Version[] = [];
  for await (const version of busy.reader.versionsOf('k3')) versions.push(version);
  assert.ok(expected.length > 10);
  // Within one entry it may have changed twice.
  const values = versions.map(({ value }) => (value ? Buffer.from(value).toString() : 'deleted'));
  assert.equal(
    expected.filter((value) => !values.includes(value)),
    [],
  );
  for (const { user, program, atMs } of versions) {
    assert.equal([user, program], ['ann', 'kubectl']);
    assert.ok(atMs >= 1_000_000 && atMs <= busy.nowMs);
  }
});

test('the latest changes have what was there before, from memory and from files', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const busy = await new Busy(seed).start();
    const random = seededRandom(seed);
    const values = new Map<string, string>([['', '']]);
    const expected: string[] = [];
    let afterRevision = 0;
    for (let step = 0; step < 120; step++) {
      busy.write();
      if (random.int(20) === 0) await busy.recorder.flush();
      if (random.int(60) === 0) afterRevision = busy.store.revision;
    }
    for (const [revision, records] of busy.seen) {
      const now = new Map(records.map((text) => [text.split('=')[0] ?? '', text.split(/[= ]/)[1] ?? '']));
      for (const key of ['k1', 'k2']) {
        const [before, after] = [values.get(key), now.get(key)];
        if (before !== after && revision > afterRevision) expected.unshift(`${revision} ${key} ${before} ${after}`);
      }
      values.clear();
      for (const [key, value] of now) values.set(key, value);
    }
    const isWanted = (_: unknown, key: string) => key === 'k1' || key === 'k2';
    const latestChanges = async (most: number) => {
      const found = await busy.reader.latest({ afterRevision, isWanted, most });
      const text = (value: Uint8Array | undefined) => value && Buffer.from(value).toString();
      return found.map(({ revision, key, value, before }) => `${revision} ${key} ${text(before)} ${text(value)}`);
    };
    const all = await latestChanges(1_000);
    // A write of several transactions is seen only as a whole.
    assert.equal(
      expected.filter((one) => !all.includes(one) && busy.seen.has(Number(one.split(' ')[0]) - 1)),
      [],
      `seed ${seed}`,
    );
    assert.equal(await latestChanges(5), all.slice(0, 5));
  }
});

test('a program that fills files all day does not hide an earlier change', async () => {
  const archive = await Archive.open(new MemoryDirectory());
  const batch = new ChangeBatch();
  for (let file = 0; file < 100; file++) {
    batch.begin(file * 2 + 1, file);
    for (const value of ['old', 'new']) {
      batch.add(file, originCondition({ atMs: file, user: 'ann', program: 'x' }).key, 1);
      batch.write(file === 0 ? 'web' : 'state', Buffer.from(value), null);
    }
    await archive.addChanges(batch);
  }
  const found = await latestChanges(archive, [], { afterRevision: 0, isWanted: (_, key) => key === 'web', most: 9 });
  assert.equal(
    found.map(({ revision, value, before }) => [revision, String(value), String(before)]),
    [[2, 'new', 'old']],
  );
});

test('a time resolves to the last revision made by then', async () => {
  const busy = await new Busy(3).start();
  const made = new Map<number, number>();
  for (let step = 0; step < 60; step++) {
    busy.write();
    made.set(busy.store.revision, busy.nowMs);
    if (step % 25 === 0) await busy.recorder.flush();
  }
  for (const [revision, atMs] of made) {
    const next = made.get(revision + 1);
    if (next !== atMs) assert.is((await busy.reader.momentAt(atMs)).revision, revision);
  }
  const refusal = (pending: Promise<unknown>) => pending.then(() => 'none', errorMessage);
  assert.match(await refusal(busy.reader.momentAt(999)), /^the history on this node starts at 1970/);
  assert.is(await refusal(busy.reader.stateAt(10_000)), 'revision 10000 does not exist yet');
});

test('a disk that refuses loses nothing as long as it recovers soon', async () => {
  const busy = await new Busy(4).start();
  for (let step = 0; step < 40; step++) {
    busy.write();
    busy.dir.failure = step % 4 === 1 ? undefined : new Error('the disk is full');
    await busy.recorder.flush().catch(() => undefined);
  }
  const { first } = busy.reader;
  for (const [revision, records] of busy.seen) {
    if (revision >= first!.revision) assert.equal(shown((await busy.reader.stateAt(revision)).list('').records), records);
  }
});

/** Damages a byte of the file, and returns its name. */
function damage({ files }: MemoryDirectory, name: string, at: number): string {
  const file = Buffer.from(files.get(name) ?? []);
  const byteOffset = at < 0 ? file.length + at : at;
  file.writeUInt8(file.readUInt8(byteOffset) ^ 0x10, byteOffset);
  files.set(name, file);
  return name;
}

test('one corrupt byte, anywhere, fails no query: the readable part is returned, and the gap reported', async () => {
  for (const at of [0, 4, 7, 20, -9]) {
    const busy = await new Busy(6).start();
    for (let step = 0; step < 60; step++) {
      busy.write();
      if (step % 20 === 19) await busy.recorder.flush();
    }
    const versions = async () => {
      const found: Version[] = [];
      for await (const version of busy.reader.versionsOf('k3')) found.push(version);
      return found;
    };
    const whole = await versions();
    const damaged = [...busy.dir.files.keys()].filter((name) => name.startsWith('changes'))[1]!;
    const [, from = 0, to = 0] = damaged.split('-').map(Number);
    damage(busy.dir, damaged, at);
    let reports = 0;
    busy.archive.onDamaged = () => void reports++;
    const left = await versions();
    assert.is(reports, 1);
    const isOutside = ({ revision }: Version) => revision < from || revision > to;
    assert.equal(
      left.filter(({ missing }) => !missing).map(({ revision }) => revision),
      whole.filter(isOutside).map(({ revision }) => revision),
      `byte ${at}`,
    );
    const gap = left.find(({ missing }) => missing);
    assert.is(gap?.revision, to);
    assert.ok(gap!.missing!.fromMs < gap!.missing!.toMs);
    assert.equal(await versions(), left, 'it is told the next time, too');
    const latest = await busy.reader.latest({ afterRevision: 0, isWanted: (_, key) => key === 'k3', most: 1_000 });
    assert.ok(latest.every(({ revision }) => revision < from || revision > to));
    const changes: number[] = [];
    for await (const { revision } of busy.reader.changesSince(0)) changes.push(revision);
    assert.is(changes.length, busy.store.revision - (to - from + 1));
    assert.ok(await busy.reader.momentAt(busy.nowMs));
  }
});

test('a damaged state is replaced by an earlier one and the changes since then', async () => {
  const busy = await new Busy(7).start();
  for (let step = 0; step < 30; step++) busy.write();
  await busy.recorder.flush();
  busy.nowMs += 86_400_000;
  busy.write();
  await busy.recorder.flush();
  for (let step = 0; step < 10; step++) busy.write();
  const states = [...busy.dir.files.keys()].filter((name) => name.startsWith('index'));
  assert.is(states.length, 2);
  damage(busy.dir, states[1]!, -9);
  const { revision } = busy.store;
  assert.equal(shown((await busy.reader.stateAt(revision)).list('').records), busy.seen.get(revision));
  assert.not.ok(busy.dir.files.has(states[1]!));
});

test('old parts go with their state; changes whose state was damaged stay as long as others', () => {
  const file = (kind: 'state' | 'changes', from: number, to: number) => ({
    ...{ name: `${kind}-${from}`, kind, format: kind, bytes: 1, from, to, fromMs: from, toMs: to },
  });
  const files = [file('state', 0, 0), file('changes', 1, 100), file('state', 100, 100), file('changes', 101, 200)];
  const gone = (of: typeof files, sinceMs: number) => expired(of, sinceMs).map(({ name }) => name);
  assert.equal([gone(files, 50), gone(files, 150)], [[], ['state-0', 'changes-1']]);
  assert.equal([gone(files.slice(1), 50), gone(files.slice(1), 150)], [[], ['changes-1']]);
  assert.equal(gone([files[1]!], 50), []);
  assert.equal([files, files.slice(1), files.slice(2)].map(oldestSegment), [files.slice(0, 2), [files[1]], []]);
});

test('a file that the disk cannot read now is not deleted', async () => {
  const dir = new MemoryDirectory();
  const archive = await Archive.open(dir);
  const file = await archive.add('changes-1-2-0-0', [Buffer.from('content')]);
  dir.read = () => Promise.reject(Object.assign(new Error('i/o error'), { code: 'EIO' }));
  assert.is(await archive.changesIn(file).catch(({ code }) => code), 'HistoryFileGone');
  assert.equal([archive.files, [...dir.files.keys()]], [[], [file.name]]);
});

test('a file in a newer format is reported as such, and neither deleted nor replaced', async () => {
  const dir = new MemoryDirectory();
  const archive = await Archive.open(dir);
  const content = await new ChangeBatch().begin(1, 0).encode();
  content[3]!++;
  const file = await archive.add('changes-1-2-0-0', [content]);
  const reports: string[] = [];
  archive.onDamaged = () => void reports.push('damaged');
  archive.onNewer = () => void reports.push('newer');
  assert.is(await archive.changesIn(file).catch(({ code }) => code), 'HistoryFileGone');

  const other = { files: async () => [file], read: async (name: string) => dir.stream(name) };
  for (const into of [archive, await Archive.open(new MemoryDirectory())]) {
    const result = await backfill({ archive: into }, other, { sinceMs: 0, bytesMax: 1e6 }, new AbortController().signal);
    assert.equal(result, { fetched: 0, damaged: [] });
  }
  assert.equal([reports, dir.files.get(file.name)], [['newer'], content]);
});

test.run();
