/**
 * The records in byte order of their keys: a sorted list of sorted chunks, and a map. Exact gets take O(1) and searches O(log n);
 * an insert moves at most one chunk, and counting a prefix adds up chunk lengths without touching records.
 */

import { assert } from '../lib/assert.ts';
import { LargeMap } from '../lib/collections/large-map.ts';
import { sizeOf } from './lazy-record.ts';
import { SetHash } from './state-hash.ts';
import type { StoreRecord } from './types.ts';

const chunkLengthMax = 512;
const chunkLengthMin = 128;

/** The order of UTF-16 code units differs from that of UTF-8 bytes from surrogates on. */
const wideCharacter = /[\ud800-\uffff]/;

/** Compares two well-formed strings in the byte order of their UTF-8 forms. */
export function compareKeys(a: string, b: string): number {
  if (a === b) return 0;
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x === y) continue;
    // A surrogate belongs to a character above U+FFFF, whose UTF-8 form is greater than that of any other code unit.
    const xSurrogate = x >= 0xd800 && x <= 0xdfff;
    const ySurrogate = y >= 0xd800 && y <= 0xdfff;
    if (xSurrogate !== ySurrogate) return xSurrogate ? 1 : -1;
    return x - y;
  }
  return a.length - b.length;
}

interface RecordPosition {
  chunk: number;
  offset: number;
}

export class OrderedRecords {
  readonly hash = new SetHash();
  readonly #byKey = new LargeMap<StoreRecord>();
  /** Invariant: they have exactly the records of `#byKey`, in byte order. `hash` and `#valueBytes` cover the same. */
  readonly #chunks: StoreRecord[][] = [];
  /** Whether some key ever had a character for which plain string comparison is not byte order. */
  #wide = false;
  #valueBytes = 0;

  get size(): number {
    return this.#byKey.size;
  }

  /** The total length of all values. */
  get valueBytes(): number {
    return this.#valueBytes;
  }

  get(key: string): StoreRecord | undefined {
    return this.#byKey.get(key);
  }

  /** Returns the replaced record. */
  put(record: StoreRecord): StoreRecord | undefined {
    const previous = this.#byKey.get(record.key);
    this.#byKey.set(record.key, record);
    this.hash.toggleRecord(record);
    if (previous) this.hash.toggleRecord(previous);
    this.#valueBytes += sizeOf(record) - (previous ? sizeOf(previous) : 0);
    if (!previous && !this.#wide && wideCharacter.test(record.key)) this.#wide = true;
    const position = this.#lowerBound(record.key);
    const chunk = this.#chunks[position.chunk];
    if (previous) {
      assert(chunk?.[position.offset] === previous, 'a known key stands at its place');
      chunk[position.offset] = record;
    } else {
      this.#insert(position, record);
    }
    return previous;
  }

  delete(key: string): StoreRecord | undefined {
    const previous = this.#byKey.get(key);
    if (!previous) return undefined;
    this.#byKey.delete(key);
    this.hash.toggleRecord(previous);
    this.#valueBytes -= sizeOf(previous);
    const position = this.#lowerBound(key);
    const chunk = this.#chunks[position.chunk];
    assert(chunk?.[position.offset] === previous, 'a known key stands at its place');
    chunk.splice(position.offset, 1);
    if (chunk.length < chunkLengthMin) this.#merge(position.chunk);
    return previous;
  }

  /** Adds a record whose key is greater than all others. For loading. */
  append(record: StoreRecord): void {
    let last = this.#chunks.at(-1);
    const greatest = last?.at(-1);
    assert(!greatest || compareKeys(greatest.key, record.key) < 0, 'records are loaded in byte order');
    if (!this.#wide && wideCharacter.test(record.key)) this.#wide = true;
    if (!last || last.length >= chunkLengthMax / 2) {
      last = [];
      this.#chunks.push(last);
    }
    last.push(record);
    this.#byKey.set(record.key, record);
    this.hash.toggleRecord(record);
    this.#valueBytes += sizeOf(record);
  }

  /** Calls `visit` in order for keys with `prefix` that are greater than `startAfter`, until it returns false. */
  scan(prefix: string, startAfter: string | undefined, visit: (record: StoreRecord) => boolean): void {
    const start = this.#start(prefix, startAfter);
    for (let c = start.chunk; c < this.#chunks.length; c++) {
      const chunk = this.#chunks[c]!;
      for (let i = c === start.chunk ? start.offset : 0; i < chunk.length; i++) {
        const record = chunk[i]!;
        if (!record.key.startsWith(prefix) || !visit(record)) return;
      }
    }
  }

  /** The first `limit` records that `scan` would visit. Copies whole runs of chunks, and inspects only the first and last record. */
  range(prefix: string, startAfter: string | undefined, limit: number): StoreRecord[] {
    const from = this.#start(prefix, startAfter);
    // A shortcut: most lists of objects that may restrict a write are empty.
    if (!this.#chunks[from.chunk]?.[from.offset]?.key.startsWith(prefix)) return [];
    const to = this.#end(prefix);
    const records: StoreRecord[] = [];
    for (let c = from.chunk; c <= to.chunk && records.length < limit; c++) {
      const first = c === from.chunk ? from.offset : 0;
      const last = c === to.chunk ? to.offset : undefined;
      const run = this.#chunks[c]?.slice(first, last) ?? [];
      const remaining = limit - records.length;
      for (const record of run.length > remaining ? run.slice(0, remaining) : run) records.push(record);
    }
    return records;
  }

  /** How many keys `scan` would visit at most. */
  count(prefix: string, startAfter: string | undefined): number {
    const from = this.#start(prefix, startAfter);
    const to = this.#end(prefix);
    if (to.chunk < from.chunk || (to.chunk === from.chunk && to.offset <= from.offset)) return 0;
    let count = to.offset - from.offset;
    for (let c = from.chunk; c < to.chunk; c++) count += this.#chunks[c]!.length;
    return count;
  }

  /** A snapshot of the current records, in order. Costs one shallow copy. */
  freeze(): StoreRecord[][] {
    return this.#chunks.map((chunk) => chunk.slice());
  }

  /** The position after the last key with the prefix. */
  #end(prefix: string): RecordPosition {
    return this.#find((key) => this.#less(key, prefix) || key.startsWith(prefix));
  }

  #start(prefix: string, startAfter: string | undefined): RecordPosition {
    if (startAfter === undefined || this.#less(startAfter, prefix)) return this.#lowerBound(prefix);
    return this.#find((key) => !this.#less(startAfter, key));
  }

  #less(a: string, b: string): boolean {
    return this.#wide ? compareKeys(a, b) < 0 : a < b;
  }

  #lowerBound(key: string): RecordPosition {
    return this.#find((other) => this.#less(other, key));
  }

  /** The first position for whose key `before` is false. `before` must be true up to some key and false after it. */
  #find(before: (key: string) => boolean): RecordPosition {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const chunk = this.#chunks[middle]!;
      if (before(chunk[chunk.length - 1]!.key)) low = middle + 1;
      else high = middle;
    }
    const chunk = this.#chunks[low];
    if (!chunk) return { chunk: low, offset: 0 };
    let first = 0;
    let last = chunk.length;
    while (first < last) {
      const middle = (first + last) >>> 1;
      if (before(chunk[middle]!.key)) first = middle + 1;
      else last = middle;
    }
    return { chunk: low, offset: first };
  }

  #insert(position: RecordPosition, record: StoreRecord): void {
    let index = position.chunk;
    let chunk = this.#chunks[index];
    if (!chunk) {
      const last = this.#chunks.at(-1);
      if (!last) {
        this.#chunks.push([record]);
        return;
      }
      index = this.#chunks.length - 1;
      chunk = last;
      chunk.push(record);
    } else {
      chunk.splice(position.offset, 0, record);
    }
    if (chunk.length > chunkLengthMax) this.#chunks.splice(index + 1, 0, chunk.splice(chunk.length >>> 1));
  }

  /** Removes an empty chunk, or merges a small one with its neighbour when both fit into one. */
  #merge(index: number): void {
    const chunk = this.#chunks[index]!;
    if (chunk.length === 0) {
      this.#chunks.splice(index, 1);
      return;
    }
    const next = this.#chunks[index + 1];
    if (next && next.length + chunk.length <= chunkLengthMax / 2) {
      this.#chunks.splice(index, 2, chunk.concat(next));
    }
  }
}
