/**
 * The state on disk, in LevelDB. Every batch is synced and holds the applied index with all that this index implies, so
 * after a crash the disk shows the state as of some applied index. A restore fills a new generation of keys beside the
 * current one; one last batch switches over, so a crash leaves either the old state or the new one.
 *
 * Keys: `state` → { format, generation, index, term, revision, hash, firstRequest, lastChanges? }; `<generation>!r!<key>` → record;
 * `<generation>!q!<sequence>` → the requests that were written together, from that sequence number on. Of the oldest group, those
 * before `firstRequest` have left the window. Generations and sequences are hexadecimal of fixed width.
 */

import { mkdir } from 'node:fs/promises';
import type { Level } from 'level';
import { Packr, Unpackr } from 'msgpackr';
import { assert } from '../lib/assert.ts';
import { StoreError } from './errors.ts';
import { packRequest, type RecordedRequest, unpackRequest } from './request-window.ts';
import type { AppliedState } from './state.ts';
import type { StoreRecord } from './types.ts';
import type { LastChanges } from './watch-window.ts';

/** Version 3 is the layout above. A directory with another format is refused. */
const storageFormat = 3;
const stateKey = 'state';
const recordHeaderBytes = 12;
const loadBatchLength = 1000;
/** LevelDB's default limit would end a batch after a few records, and each batch crosses threads. */
const loadBatchBytes = 1024 * 1024;
const requestGroupLength = 1000;
/** Yields to the event loop after preparing this many operations, about a millisecond of work. */
const operationsPerRound = 100;
/** LevelDB maps its open tables into memory, by default up to 2 GB. These are its minimums: 64 tables of 1 MiB. */
const tableLimits = { maxOpenFiles: 74, maxFileSize: 1024 * 1024 };
const uncached = { valueEncoding: 'buffer', fillCache: false };

const packer = new Packr({ useRecords: false });
const unpacker = new Unpackr({ useRecords: false, int64AsType: 'number' });

/** The hash covers the whole state, and is verified on load. */
export interface HashedState extends AppliedState {
  hash: string;
}

/** Changes since the last batch. */
export interface DirtyState {
  applied: HashedState;
  lastChanges?: LastChanges | undefined;
  /** The new record of each changed key; undefined when the key was deleted. */
  records: Map<string, StoreRecord | undefined>;
  requests: RecordedRequest[];
  /** Sequence number of the first of `requests`. */
  requestsFrom: number;
  /** Sequence number of the oldest request in the window. */
  firstRequest: number;
}

export interface LoadedState {
  applied: AppliedState;
  /** The hash as written; undefined when there is none to compare with. */
  hash: string | undefined;
  lastChanges: LastChanges | undefined;
  requests: RecordedRequest[];
  firstRequest: number;
}

interface DiskState extends AppliedState {
  format: number;
  hash?: string;
  lastChanges?: LastChanges;
  generation: number;
  firstRequest: number;
}

/** Requests under one key: those with sequence numbers from `first` up to, but not including, `next`. */
interface RequestGroup {
  first: number;
  next: number;
}

type BatchOperation = { type: 'put'; key: string; value: Buffer } | { type: 'del'; key: string };

export class StoreDisk {
  readonly #db: Level<string, Buffer>;
  /** Invariant: it is the generation that the `state` key names, and is never cleared. */
  #generation = 1;
  /** The groups on disk, oldest first. */
  #groups: RequestGroup[] = [];

  private constructor(db: Level<string, Buffer>) {
    this.#db = db;
  }

  /** Opens or creates the directory. Throws StoreError 'StorageFormat', or LevelDB's own errors. */
  static async open(dir: string): Promise<StoreDisk> {
    // LevelDB would otherwise create it accessible to all users of the host.
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const leveldb = await import('./leveldb.ts');
    const db = new leveldb.Level<string, Buffer>(dir, { keyEncoding: 'utf8', valueEncoding: 'buffer', ...tableLimits });
    await db.open();
    return new StoreDisk(db);
  }

  /** Reads everything, records in byte order. Undefined when the directory is new. */
  async load(onRecord: (record: StoreRecord) => void): Promise<LoadedState | undefined> {
    const bytes = await this.#db.get(stateKey);
    if (!bytes) {
      await this.#clearOthers(0);
      return undefined;
    }
    const state = unpacker.unpack(bytes) as Partial<DiskState>;
    if (state.format !== storageFormat) {
      throw new StoreError(
        'StorageFormat',
        `the store directory has format ${state.format}, but this version supports ${storageFormat}`,
      );
    }
    const { generation, index, term, revision, hash, firstRequest, lastChanges } = state as DiskState;
    this.#generation = generation;
    await this.#clearOthers(generation);
    const recordPrefix = `${generationName(generation)}!r!`;
    await this.#each(recordPrefix, (key, value) => onRecord(decodeRecord(key.slice(recordPrefix.length), value)));
    const requests: RecordedRequest[] = [];
    const requestPrefix = `${generationName(generation)}!q!`;
    await this.#each(requestPrefix, (key, value) => {
      const first = Number.parseInt(key.slice(requestPrefix.length), 16);
      const group = unpackGroup(value);
      if (!group) throw new StoreError('StorageFormat', `the store directory has unreadable request records at ${key}`);
      this.#groups.push({ first, next: first + group.length });
      requests.push(...group.slice(Math.max(0, firstRequest - first)));
    });
    return { applied: { index, term, revision }, hash, lastChanges, requests, firstRequest };
  }

  get isOpen(): boolean {
    return this.#db.status === 'open';
  }

  /** One record as it was last written. Blocks the thread. */
  read(key: string): StoreRecord | undefined {
    const bytes = this.#db.getSync<string, Buffer>(`${generationName(this.#generation)}!r!${key}`, uncached);
    return bytes && decodeRecord(key, bytes);
  }

  /** Writes everything atomically. Durable when it resolves; `dirty` must not change until then. */
  async write(dirty: DirtyState): Promise<void> {
    await using batch = this.#db.batch();
    for (const operation of this.#operations(this.#generation, dirty)) {
      if (operation.type === 'put') batch.put(operation.key, operation.value);
      else batch.del(operation.key);
      if (batch.length % operationsPerRound === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await batch.write({ sync: true });
  }

  /** Starts a new generation next to the current one. It has no effect before `commit`. */
  beginGeneration(): NewGeneration {
    const old = this.#generation;
    const next = old + 1;
    return {
      write: async (records) => {
        const operations: BatchOperation[] = records.map((record) => ({
          type: 'put',
          key: `${generationName(next)}!r!${record.key}`,
          value: encodeRecord(record),
        }));
        // Each batch is synced, because the last batch does not sync log files that LevelDB has already finished.
        await this.#db.batch(operations, { sync: true });
      },
      commit: async (applied, requests, firstRequest) => {
        // Written in parts that take a few milliseconds each. They have no effect before the last batch.
        const groups: RequestGroup[] = [];
        for (let from = 0; from < requests.length; from += requestGroupLength) {
          const part = requests.slice(from, from + requestGroupLength);
          const first = firstRequest + from;
          groups.push({ first, next: first + part.length });
          await this.#db.batch([groupOperation(next, first, part)], { sync: true });
        }
        await this.#db.batch([this.#stateOperation(next, applied, firstRequest)], { sync: true });
        this.#groups = groups;
        this.#generation = next;
      },
      abandon: () => this.#clear(next),
      clearOld: () => this.#clear(old),
    };
  }

  close(): Promise<void> {
    return this.#db.close();
  }

  *#operations(generation: number, dirty: DirtyState): Generator<BatchOperation> {
    for (const [key, record] of dirty.records) {
      const name = `${generationName(generation)}!r!${key}`;
      yield record ? { type: 'put', key: name, value: encodeRecord(record) } : { type: 'del', key: name };
    }
    const { requests, requestsFrom, firstRequest } = dirty;
    if (requests.length > 0) {
      yield groupOperation(generation, requestsFrom, requests);
      this.#groups.push({ first: requestsFrom, next: requestsFrom + requests.length });
    }
    const left = this.#groups.findIndex(({ next }) => next > firstRequest);
    for (const { first } of this.#groups.splice(0, left < 0 ? this.#groups.length : left)) {
      yield { type: 'del', key: groupName(generation, first) };
    }
    yield this.#stateOperation(generation, dirty.applied, firstRequest, dirty.lastChanges);
  }

  #stateOperation(generation: number, applied: HashedState, firstRequest: number, lastChanges?: LastChanges): BatchOperation {
    const { index, term, revision, hash } = applied;
    const state: DiskState = { format: storageFormat, generation, index, term, revision, hash, firstRequest };
    if (lastChanges) state.lastChanges = lastChanges;
    return { type: 'put', key: stateKey, value: packer.pack(state) };
  }

  async #each(prefix: string, visit: (key: string, value: Buffer) => void): Promise<void> {
    await using iterator = this.#db.iterator({ gte: prefix, lt: after(prefix), highWaterMarkBytes: loadBatchBytes });
    for (let entries = await iterator.nextv(loadBatchLength); entries.length > 0;) {
      const batch = entries;
      const visitAll = async () => {
        for (const [key, value] of batch) visit(key, value);
      };
      // LevelDB reads the next ones on another thread meanwhile.
      [entries] = await Promise.all([iterator.nextv(loadBatchLength), visitAll()]);
    }
  }

  /** Removes what an interrupted restore has left behind. */
  async #clearOthers(generation: number): Promise<void> {
    await this.#db.clear({ gte: generationName(0), lt: generationName(generation) });
    await this.#db.clear({ gte: generationName(generation + 1), lt: 'h' });
  }

  async #clear(generation: number): Promise<void> {
    assert(generation !== this.#generation, 'the current generation is never cleared');
    const prefix = `${generationName(generation)}!`;
    await this.#db.clear({ gte: prefix, lt: after(prefix) });
  }
}

export interface NewGeneration {
  write(records: readonly StoreRecord[]): Promise<void>;
  /** Makes the new generation the durable state. `firstRequest` is the sequence number of the first of `requests`. */
  commit(applied: HashedState, requests: readonly RecordedRequest[], firstRequest: number): Promise<void>;
  /** Removes the new generation when it was not committed. */
  abandon(): Promise<void>;
  /** Removes the old generation after `commit`. */
  clearOld(): Promise<void>;
}

function generationName(generation: number): string {
  return `g${generation.toString(16).padStart(8, '0')}`;
}

function groupName(generation: number, first: number): string {
  return `${generationName(generation)}!q!${first.toString(16).padStart(12, '0')}`;
}

function groupOperation(generation: number, first: number, requests: readonly RecordedRequest[]): BatchOperation {
  return { type: 'put', key: groupName(generation, first), value: packer.pack(requests.map(packRequest)) };
}

function unpackGroup(value: Buffer): RecordedRequest[] | undefined {
  const packed = unpacker.unpack(value) as unknown;
  const group = Array.isArray(packed) ? packed.map(unpackRequest) : [undefined];
  return group.every((request) => request !== undefined) ? group : undefined;
}

/** The smallest string after all that start with `prefix`, which ends with '!'. */
function after(prefix: string): string {
  return `${prefix.slice(0, -1)}"`;
}

function encodeRecord(record: StoreRecord): Buffer {
  const bytes = Buffer.allocUnsafe(recordHeaderBytes + record.value.length);
  bytes.writeUIntBE(record.createRevision, 0, 6);
  bytes.writeUIntBE(record.modRevision, 6, 6);
  bytes.set(record.value, recordHeaderBytes);
  return bytes;
}

function decodeRecord(key: string, bytes: Buffer): StoreRecord {
  return {
    key,
    value: bytes.subarray(recordHeaderBytes),
    createRevision: bytes.readUIntBE(0, 6),
    modRevision: bytes.readUIntBE(6, 6),
  };
}
