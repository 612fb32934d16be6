/**
 * This node's history files: full states, each at one revision, and the changes between them. Files of different nodes may
 * overlap, so gaps can be backfilled from another node: a revision is the same everywhere.
 */
import { Readable } from 'node:stream';
import { createZstdCompress, createZstdDecompress } from 'node:zlib';
import { errorCode } from '../lib/errors.ts';
import { StoreError } from '../store/errors.ts';
import { readSnapshot } from '../store/snapshot.ts';
import type { StoreRecord } from '../store/types.ts';
import {
  type ChangeBatch,
  compression,
  decodeChanges,
  expansion,
  type HistoryChange,
  headBytes,
  listBytesOf,
  listedChanges,
  namesKey,
} from './changes.ts';

export interface HistoryDirectory {
  list(): Promise<{ name: string; bytes: number }[]>;
  /** The first `bytes` of the file, or all of it. */
  read(name: string, bytes?: number): Promise<Buffer>;
  /** Atomic, and durable when it resolves. Returns the file's size. */
  write(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<number>;
  remove(name: string): Promise<void>;
}

export interface HistoryFile {
  name: string;
  bytes: number;
  kind: 'state' | 'changes';
  /** First and last revision; the same for a state. */
  from: number;
  to: number;
  fromMs: number;
  toMs: number;
}

/** Read together with the header: nearly all lists are shorter. */
const startBytes = 32 << 10;

/** Undefined when the name is not that of a history file. */
export function parseName(name: string, bytes: number): HistoryFile | undefined {
  const [, kind, ...numbers] = /^(state|changes)-(\d{1,15})-(\d{1,15})-(\d{1,15})-(\d{1,15})$/.exec(name) ?? [];
  if (kind === undefined) return undefined;
  const [from = 0, to = 0, fromMs = 0, toMs = 0] = numbers.map(Number);
  return { name, bytes, kind: kind as HistoryFile['kind'], from, to, fromMs, toMs };
}

const nameOf = (kind: HistoryFile['kind'], from: number, to: number, fromMs: number, toMs: number) =>
  `${kind}-${from}-${to}-${fromMs}-${toMs}`;

export class Archive {
  readonly #dir: HistoryDirectory;
  #files: HistoryFile[] = [];
  /** The last revision that any file has had since the archive was opened. */
  #end = 0;
  #repairing: Promise<void> | undefined;
  /** Called when a damaged file was dropped. It may backfill the gap; readers wait for it. */
  onDamaged: ((file: HistoryFile) => Promise<void> | void) | undefined;

  private constructor(dir: HistoryDirectory) {
    this.#dir = dir;
  }

  static async open(dir: HistoryDirectory): Promise<Archive> {
    const archive = new Archive(dir);
    for (const { name, bytes } of await dir.list()) {
      const file = parseName(name, bytes);
      if (file) archive.#files.push(file);
    }
    archive.#sort();
    return archive;
  }

  /** The files, by their last revision. */
  get files(): readonly HistoryFile[] {
    return this.#files;
  }

  get bytes(): number {
    return this.#files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The last revision that is kept; undefined when there is none. */
  get last(): number | undefined {
    return this.#files.at(-1)?.to;
  }

  /** Where the history ended, even when its last files are gone. */
  get end(): number {
    return this.#end;
  }

  async addChanges(batch: ChangeBatch): Promise<void> {
    await this.add(nameOf('changes', batch.from, batch.to, batch.fromMs, batch.toMs), [await batch.encode()]);
  }

  /** `chunks` are a snapshot of the store. Returns the size of the file. */
  async addState(revision: number, atMs: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const compressed = Readable.from(chunks, { objectMode: false }).pipe(createZstdCompress(compression));
    await this.add(nameOf('state', revision, revision, atMs, atMs), compressed);
  }

  /** Stores another node's file. False when it is damaged there too; it is then skipped. */
  async copy(name: string, content: AsyncIterable<Uint8Array>): Promise<boolean> {
    const file = await this.add(name, content);
    try {
      if (file.kind === 'changes') await decodeChanges(await this.read(file));
      // Reading verifies its checksums.
      else for await (const _ of this.#snapshotIn(file));
      return true;
    } catch (error) {
      if (!isDamage(error)) throw error;
      await this.remove(file);
      return false;
    }
  }

  async add(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<HistoryFile> {
    const file = parseName(name, 0);
    if (!file) throw new RangeError(`${name} is not a history file`);
    file.bytes = await this.#dir.write(name, content);
    this.#files = [...this.#files.filter((other) => other.name !== name), file];
    this.#sort();
    return file;
  }

  async remove(file: HistoryFile): Promise<void> {
    this.#files = this.#files.filter((other) => other !== file);
    await this.#dir.remove(file.name);
  }

  read(file: HistoryFile): Promise<Buffer> {
    return this.#dir.read(file.name);
  }

  changesIn(file: HistoryFile): Promise<HistoryChange[]> {
    return this.#checked(file, async () => decodeChanges(await this.read(file)));
  }

  /** Reads the records of a state file. */
  stateIn(file: HistoryFile, onRecords: (records: StoreRecord[]) => void): Promise<void> {
    const visitor = { onHeader: () => undefined, onRequest: () => undefined };
    return this.#checked(file, () =>
      readSnapshot(this.#snapshotIn(file), { ...visitor, onRecords: async (records) => onRecords(records) }),
    );
  }

  /** A damaged file is dropped, since other nodes may have it intact. Throws StoreError 'HistoryFileGone' then. */
  async #checked<T>(file: HistoryFile, read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (error) {
      const isGone = errorCode(error) === 'ENOENT';
      if (!isGone && !isDamage(error)) throw error;
      // Concurrent readers of the damaged file wait too.
      if (!isGone) this.#repairing ??= this.#repair(file, errorCode(error) === 'EIO');
      await this.#repairing;
      throw new StoreError('HistoryFileGone', 'a history file on this node is missing', { file: file.name }, error);
    }
  }

  /** An I/O error may be transient, so such a file stays on disk and is retried after the next start. */
  async #repair(file: HistoryFile, isUnreadable: boolean): Promise<void> {
    try {
      if (isUnreadable) this.#files = this.#files.filter((other) => other !== file);
      else await this.remove(file);
      await this.onDamaged?.(file);
    } finally {
      this.#repairing = undefined;
    }
  }

  async *#snapshotIn(file: HistoryFile): AsyncGenerator<Uint8Array> {
    yield* Readable.from([await this.read(file)]).pipe(createZstdDecompress(expansion)) as AsyncIterable<Uint8Array>;
  }

  /** Whether the file has a change of one of these keys. */
  async hasKey(file: HistoryFile, ...keys: readonly string[]): Promise<boolean> {
    return keys.length > 0 && this.#checked(file, async () => namesKey(await this.#listOf(file), keys));
  }

  /** The file's changes without their values, which is much cheaper. */
  listedIn(file: HistoryFile): Promise<HistoryChange[]> {
    return this.#checked(file, async () => listedChanges(await this.#listOf(file)));
  }

  async #listOf(file: HistoryFile): Promise<Buffer> {
    const start = await this.#dir.read(file.name, startBytes);
    const end = headBytes + listBytesOf(start);
    if (end > file.bytes) throw new RangeError('the list is longer than its file');
    const whole = end > start.length ? await this.#dir.read(file.name, end) : start;
    return whole.subarray(headBytes, end);
  }

  #sort(): void {
    this.#files.sort((a, b) => a.to - b.to || a.from - b.from);
    this.#end = Math.max(this.#end, this.#files.at(-1)?.to ?? 0);
  }
}

/** The errors of a corrupt or truncated file, or of an unreadable disk. */
function isDamage(error: unknown): boolean {
  const code = errorCode(error) ?? '';
  return ['SnapshotInvalid', 'EIO'].includes(code) || code.startsWith('ZSTD_') || error instanceof RangeError;
}
