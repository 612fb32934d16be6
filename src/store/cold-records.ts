/**
 * Large Secrets and ConfigMaps, such as Helm releases, are most of a state's bytes and are rarely read. Their values are in memory
 * only while the disk does not have them: before they are written, and after they were replaced.
 */
import { crc32 } from 'node:zlib';
import { ByteCache } from '../lib/collections/byte-cache.ts';
import { StoreError } from './errors.ts';
import { LazyRecord, smallValueBytesMax } from './lazy-record.ts';
import type { StoreRecord } from './types.ts';

const coldKeys = /^\/registry\/core\/(secrets|configmaps)\//;
/** Recently read values, since one request uses a value several times. Older ones are read again. */
const cacheBytesMax = 2 * 1024 * 1024;
const startBytes = 64;

interface RecordDisk {
  readonly isOpen: boolean;
  read(key: string): StoreRecord | undefined;
}

/** The cold records of one generation on disk. */
export class ColdRecords {
  readonly #disk: RecordDisk;
  readonly #cache = new ByteCache<ColdRecord, Uint8Array>(cacheBytesMax);
  readonly #fail: (error: StoreError) => void;
  #isReplaced = false;

  /** `fail` is called when the disk does not return what was written. */
  constructor(disk: RecordDisk, fail: (error: StoreError) => void) {
    this.#disk = disk;
    this.#fail = fail;
  }

  /** What the state keeps of a record that is not on disk yet. */
  unwritten(record: StoreRecord): StoreRecord {
    return record.value.length > smallValueBytesMax && coldKeys.test(record.key) ? new ColdRecord(record, this) : record;
  }

  /** What the state keeps of a record that is on disk. */
  written(record: StoreRecord): StoreRecord {
    const kept = this.unwritten(record);
    if (kept instanceof ColdRecord) kept.onWritten();
    return kept;
  }

  /** A snapshot replaces the generation. Only records that it has not changed remain readable. */
  onReplaced(): void {
    this.#isReplaced = true;
  }

  /** Throws StoreError 'Closed', 'Compacted' or 'StorageFailed'. */
  read(record: ColdRecord): Uint8Array {
    const cached = this.#cache.get(record);
    if (cached) return cached;

    const { key } = record;
    const stored = this.#stored(key);
    if (!stored || checksumOf(stored) !== record.checksum) {
      if (this.#isReplaced) throw new StoreError('Compacted', `a snapshot has replaced ${key}`, { key });
      throw this.#failure(key, new Error('checksum mismatch'));
    }

    this.#cache.set(record, stored.value, record.size);
    return stored.value;
  }

  #stored(key: string): StoreRecord | undefined {
    if (!this.#disk.isOpen) throw new StoreError('Closed', 'the store is closed');
    try {
      return this.#disk.read(key);
    } catch (cause) {
      throw this.#failure(key, cause);
    }
  }

  #failure(key: string, cause: unknown): StoreError {
    const error = new StoreError('StorageFailed', `the store cannot read ${key} from its disk`, { key }, cause);
    this.#fail(error);
    return error;
  }
}

export class ColdRecord extends LazyRecord {
  readonly checksum: number;
  /** The first bytes of the value, which name its encryption key. */
  readonly start: Uint8Array;
  readonly #size: number;
  readonly #source: ColdRecords;
  /** Invariant: it is dropped only after it was written, and is back before its key is overwritten or deleted. */
  #value: Uint8Array | undefined;
  #isReplaced = false;

  constructor(record: StoreRecord, source: ColdRecords) {
    super(record);
    this.checksum = checksumOf(record);
    this.start = new Uint8Array(record.value.subarray(0, startBytes));
    this.#size = record.value.length;
    this.#source = source;
    this.#value = record.value;
  }

  get value(): Uint8Array {
    return this.#value ?? this.#source.read(this);
  }

  get size(): number {
    return this.#size;
  }

  onWritten(): void {
    if (!this.#isReplaced) this.#value = undefined;
  }

  /** Must be called before the key is overwritten or deleted on disk: watches, lists and snapshots may still need this value. */
  onReplaced(): void {
    this.#value = this.value;
    this.#isReplaced = true;
  }
}

/** The checksum of a record without its value. Like `checksumOf`, it is part of the state hash and must not change. */
export function headChecksumOf({ key, createRevision, modRevision }: StoreRecord): number {
  return crc32(`${key.length} ${key} ${createRevision} ${modRevision} `);
}

/** The checksum of the whole record, without reading a cold value. */
export function checksumOf(record: StoreRecord, head = headChecksumOf(record)): number {
  return record instanceof ColdRecord ? record.checksum : crc32(record.value, head);
}
