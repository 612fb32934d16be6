/** Finds and saves the values that checkpoints refer to. Each is in the file of its change, or else in a file of values. */
import { StoreError } from '../store/errors.ts';
import { LazyRecord, smallValueBytesMax } from '../store/lazy-record.ts';
import type { StoreReader, StoreRecord } from '../store/types.ts';
import { type Archive, again } from './archive.ts';
import { ChangeBatch, type HistoryChange } from './changes.ts';
import type { RecordRef } from './checkpoint.ts';
import { coverage, type HistoryFile } from './files.ts';

/** The current state. It supplies the values that have not changed since. */
export type LiveState = Pick<StoreReader, 'get'> & { readonly damage?: string | undefined };

/** A query holds this much of large values. It reads further ones from disk on each use. */
const largeBytesHeldMax = 32 << 20;

export const versionId = (key: string, revision: number): string => `${revision} ${key}`;

export function liveRecord(live: LiveState | undefined, key: string, revision: number): StoreRecord | undefined {
  const record = live?.damage === undefined ? live?.get(key) : undefined;
  return record?.modRevision === revision ? record : undefined;
}

/** The records whose values are still sought. */
export class Sought<T extends RecordRef> {
  readonly #byRevision = new Map<number, Map<string, T>>();
  readonly #revisions: Float64Array;

  constructor(records: readonly T[]) {
    // After a cluster restore, all records have the same revision.
    for (const record of records) {
      const byKey = this.#byRevision.get(record.modRevision) ?? new Map<string, T>();
      this.#byRevision.set(record.modRevision, byKey.set(record.key, record));
    }
    this.#revisions = Float64Array.from(this.#byRevision.keys()).sort();
  }

  /** By revision. */
  get left(): T[] {
    return [...this.#revisions].flatMap((revision) => [...(this.#byRevision.get(revision)?.values() ?? [])]);
  }

  mayBeIn({ kind, from, to }: HistoryFile): boolean {
    if (kind !== 'changes' && kind !== 'values') return false;

    const revisions = this.#revisions;
    let [low, high] = [0, revisions.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (revisions[middle]! < from) low = middle + 1;
      else high = middle;
    }
    for (; low < revisions.length && revisions[low]! <= to; low++) if (this.#byRevision.has(revisions[low]!)) return true;
    return false;
  }

  /** Removes and returns the records that these changes wrote. */
  take<V>(changes: readonly HistoryChange<V>[]): [T, V][] {
    const found: [T, V][] = [];
    for (const { revision, writes } of changes) {
      for (const [key, value] of writes) {
        if (value === undefined) continue;
        const record = this.takeOne(key, revision);
        if (record) found.push([record, value]);
      }
    }
    return found;
  }

  takeOne(key: string, revision: number): T | undefined {
    const byKey = this.#byRevision.get(revision);
    const record = byKey?.get(key);
    byKey?.delete(key);
    if (byKey?.size === 0) this.#byRevision.delete(revision);
    return record;
  }
}

/** The records whose values no file has, by revision. Reads no values. */
export function unsaved<T extends RecordRef>(archive: Archive, records: readonly T[]): Promise<T[]> {
  return again(async () => {
    const files = archive.all.filter((file) => !archive.leaving.has(file));
    const isRecorded = coverage(files.filter(({ format }) => format === 'changes'));
    const sought = new Sought(records.filter(({ modRevision }) => !isRecorded(modRevision)));
    for (const file of files) if (sought.mayBeIn(file)) sought.take(await archive.listedIn(file));
    return sought.left;
  });
}

/** Writes files of values, and holds one file's worth at a time. */
export class ValueWriter {
  readonly #archive: Archive;
  #batch: ChangeBatch | undefined;
  #isEmpty = true;
  /** The size of the files so far. */
  bytes = 0;

  constructor(archive: Archive) {
    this.#archive = archive;
  }

  /** Returns whether everything so far is on disk. */
  async add(key: string, revision: number, value: Uint8Array): Promise<boolean> {
    this.#batch ??= new ChangeBatch();
    if (this.#isEmpty) this.#batch.begin(revision, 0);
    this.#isEmpty = false;

    this.#batch.addAt(revision, 0, '', 1);
    this.#batch.write(key, value, null);
    if (this.#batch.isFull) await this.flush();
    return this.#isEmpty;
  }

  async flush(): Promise<void> {
    if (this.#batch && !this.#isEmpty) this.bytes += await this.#archive.addValues(this.#batch);
    this.#isEmpty = true;
  }
}

/** Saves the values that no file has. Returns the bytes written. */
export async function saveValues(archive: Archive, records: readonly StoreRecord[]): Promise<number> {
  if (records.length === 0) return 0;

  const writer = new ValueWriter(archive);
  for (const { key, modRevision, value } of await unsaved(archive, records)) await writer.add(key, modRevision, value);
  await writer.flush();
  return writer.bytes;
}

export interface Resolved {
  records: Map<string, StoreRecord>;
  /** The keys whose values are nowhere. Reading such a value throws StoreError 'Compacted'. */
  lost: Set<string>;
}

/** Gives each record its value, unless it has one. `live` is tried first, which shares memory and reads no file. */
export async function withValues(archive: Archive, live: LiveState | undefined, refs: Iterable<RecordRef>): Promise<Resolved> {
  const records = new Map<string, StoreRecord>();
  const changed: RecordRef[] = [];
  for (const ref of refs) {
    const known = 'value' in ref ? (ref as StoreRecord) : liveRecord(live, ref.key, ref.modRevision);
    if (known) records.set(ref.key, known);
    else changed.push(ref);
  }
  const sought = new Sought(changed);
  // These have left the store, and may not have reached a file yet.
  for (const record of archive.unwritten()) if (sought.takeOne(record.key, record.modRevision)) records.set(record.key, record);

  let largeBytes = 0;
  for (const file of archive.all) {
    if (!sought.mayBeIn(file)) continue;

    const held: RecordRef[] = [];
    for (const [ref, bytes] of sought.take(await archive.listedIn(file))) {
      if (bytes > smallValueBytesMax) largeBytes += bytes;
      if (bytes <= smallValueBytesMax || largeBytes <= largeBytesHeldMax) held.push(ref);
      else records.set(ref.key, new ArchivedRecord(archive, ref, bytes));
    }
    if (held.length === 0) continue;

    // Copied, since a view would keep the whole file in memory.
    for (const [ref, value] of new Sought(held).take(await archive.changesIn(file)))
      records.set(ref.key, { ...ref, value: Buffer.from(value) });
  }

  const { left } = sought;
  for (const ref of left) records.set(ref.key, new ArchivedRecord(archive, ref));
  return { records, lost: new Set(left.map(({ key }) => key)) };
}

/** The file is looked up on each use, since compaction moves values. */
class ArchivedRecord extends LazyRecord {
  readonly #archive: Archive;
  readonly #size: number | undefined;

  constructor(archive: Archive, ref: RecordRef, size?: number) {
    super(ref);
    this.#archive = archive;
    this.#size = size;
  }

  get value(): Uint8Array {
    const { key, modRevision: revision } = this;
    const value = this.#archive.valueNow(key, revision);
    if (value) return value;
    throw new StoreError('Compacted', `the history on this node lacks ${key} as of revision ${revision}`, { revision });
  }

  get size(): number {
    return this.#size ?? this.value.length;
  }
}

/** The values of some keys at a checkpoint. */
export async function checkpointValues(
  archive: Archive,
  live: LiveState | undefined,
  file: HistoryFile,
  keys: Pick<ReadonlySet<string>, 'has'>,
): Promise<Resolved> {
  const refs: RecordRef[] = [];
  await archive.recordsIn(file, (record) => {
    if (keys.has(record.key)) refs.push(record);
  });
  return withValues(archive, live, refs);
}
