/**
 * The format of a snapshot: blocks of at most 1 MiB, each with its length and checksum. They contain one stream of items (header,
 * records in byte order, requests, end), which may cross block borders. The end has the counts and a SHA-256 of everything before
 * it. The chunks may be cut differently when they are read.
 */
import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Packr, Unpackr } from 'msgpackr';
import { asBuffer } from '../lib/text/bytes.ts';
import { StoreError } from './errors.ts';
import { compareKeys } from './ordered-records.ts';
import { packRequest, type RecordedRequest, unpackRequest } from './request-window.ts';
import type { StoreRecord } from './types.ts';

export const snapshotFormat = 1;
export const snapshotChunkBytesMax = 1024 * 1024;

const blockHeaderBytes = 8;
const payloadBytesMax = snapshotChunkBytesMax - blockHeaderBytes;
/** A block's initial buffer size, since most snapshots of young clusters are small. */
const firstBytes = 16 * 1024;
/** No item is longer, because the transaction that wrote a record limits its value. */
const itemBytesMax = 16 * 1024 * 1024;
const recordHeaderBytes = 18;
/** This many items are read without yielding, in a few milliseconds. */
const itemsAtOnce = 2_000;
const endBytes = 40;
const tag = { header: 1, record: 2, request: 3, end: 4 } as const;

const packer = new Packr({ useRecords: false });
const unpacker = new Unpackr({ useRecords: false, int64AsType: 'number' });

export interface SnapshotHeader {
  index: number;
  term: number;
  revision: number;
}

export interface SnapshotImage extends SnapshotHeader {
  records: readonly Iterable<StoreRecord>[];
  requests: readonly RecordedRequest[];
}

function invalid(reason: string): StoreError {
  return new StoreError('SnapshotInvalid', `invalid snapshot: ${reason}`, { reason });
}

/** Creates chunks on demand, each in a few milliseconds. */
export async function* writeSnapshot(image: SnapshotImage): AsyncGenerator<Uint8Array> {
  let block: Buffer = Buffer.allocUnsafe(firstBytes);
  let length = blockHeaderBytes;
  for (const item of snapshotItems(image)) {
    for (let from = 0; from < item.length;) {
      const part = item.subarray(from, from + snapshotChunkBytesMax - length);
      if (length + part.length > block.length) block = enlarged(block, length, part.length);
      block.set(part, length);
      length += part.length;
      from += part.length;
      if (length < snapshotChunkBytesMax) continue;
      yield finishBlock(block, length);
      block = Buffer.allocUnsafe(snapshotChunkBytesMax);
      length = blockHeaderBytes;
    }
  }
  if (length > blockHeaderBytes) yield finishBlock(block, length);
}

function enlarged(block: Buffer, length: number, more: number): Buffer {
  const larger = Buffer.allocUnsafe(Math.min(Math.max(2 * block.length, length + more), snapshotChunkBytesMax));
  block.copy(larger, 0, 0, length);
  return larger;
}

function finishBlock(block: Buffer, length: number): Buffer {
  const payload = block.subarray(blockHeaderBytes, length);
  block.writeUInt32BE(payload.length, 0);
  block.writeUInt32BE(crc32(payload), 4);
  return block.subarray(0, length);
}

function* snapshotItems(image: SnapshotImage): Generator<Uint8Array> {
  const hash = createHash('sha256');
  const hashed = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes);
    return bytes;
  };
  yield hashed(packedItem(tag.header, [snapshotFormat, image.index, image.term, image.revision]));
  let records = 0;
  for (const chunk of image.records) {
    for (const record of chunk) {
      records++;
      yield hashed(recordHead(record));
      yield hashed(record.value);
    }
  }
  for (const request of image.requests) yield hashed(packedItem(tag.request, packRequest(request)));
  const end = Buffer.allocUnsafe(1 + endBytes);
  end[0] = tag.end;
  end.writeUInt32BE(records, 1);
  end.writeUInt32BE(image.requests.length, 5);
  hash.digest().copy(end, 9);
  yield end;
}

function packedItem(kind: number, content: unknown): Buffer {
  const packed = packer.pack(content);
  const item = Buffer.allocUnsafe(5 + packed.length);
  item[0] = kind;
  item.writeUInt32BE(packed.length, 1);
  packed.copy(item, 5);
  return item;
}

function recordHead(record: StoreRecord): Buffer {
  const keyBytes = Buffer.byteLength(record.key);
  const head = Buffer.allocUnsafe(1 + recordHeaderBytes + keyBytes);
  head[0] = tag.record;
  head.writeUInt16BE(keyBytes, 1);
  head.writeUInt32BE(record.value.length, 3);
  head.writeUIntBE(record.createRevision, 7, 6);
  head.writeUIntBE(record.modRevision, 13, 6);
  head.write(record.key, 1 + recordHeaderBytes);
  return head;
}

export interface SnapshotVisitor {
  /** Called first. */
  onHeader(header: SnapshotHeader): void;
  /** Called with all records read so far, in byte order. Reading continues when it resolves. */
  onRecords(records: StoreRecord[]): Promise<void>;
  onRequest(request: RecordedRequest): void;
}

/** Reads and checks a whole snapshot. Throws StoreError 'SnapshotInvalid', or what the chunks or the visitor throw. */
export async function readSnapshot(chunks: AsyncIterable<Uint8Array>, visitor: SnapshotVisitor): Promise<void> {
  const parser = new ItemParser(visitor);
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? asBuffer(chunk) : Buffer.concat([rest, chunk]);
    for (;;) {
      if (rest.length < blockHeaderBytes) break;
      const length = rest.readUInt32BE(0);
      if (length === 0 || length > payloadBytesMax) throw invalid('invalid block length');
      if (rest.length < blockHeaderBytes + length) break;
      const payload = rest.subarray(blockHeaderBytes, blockHeaderBytes + length);
      if (crc32(payload) !== rest.readUInt32BE(4)) throw invalid('block checksum mismatch');
      // Many small items take longer than one large one, so yield in between.
      while (parser.add(payload)) await new Promise<void>((resolve) => setImmediate(resolve));
      if (parser.records.length > 0) await visitor.onRecords(parser.records.splice(0));
      rest = rest.subarray(blockHeaderBytes + length);
    }
  }
  if (rest.length > 0 || !parser.ended) throw invalid('it is truncated');
}

class ItemParser {
  readonly records: StoreRecord[] = [];
  readonly #visitor: SnapshotVisitor;
  readonly #hash = createHash('sha256');
  /** The rest of the last payload, and where its first unread item starts. */
  #rest: Buffer = Buffer.alloc(0);
  #at: number | undefined;
  #lastKey: string | undefined;
  #recordCount = 0;
  #requestCount = 0;
  #started = false;
  ended = false;

  constructor(visitor: SnapshotVisitor) {
    this.#visitor = visitor;
  }

  /** Reads at most `itemsAtOnce` items. Returns true when this payload has more; then it must be passed again. */
  add(payload: Buffer): boolean {
    if (this.#at === undefined) this.#rest = this.#rest.length === 0 ? payload : Buffer.concat([this.#rest, payload]);
    const bytes = this.#rest;
    let at = this.#at ?? 0;
    this.#at = undefined;
    for (let items = 0; ; items++) {
      if (items === itemsAtOnce) {
        this.#at = at;
        return true;
      }
      const length = itemLength(bytes, at);
      if (length === undefined || at + length > bytes.length) break;
      if (this.ended) throw invalid('trailing data after its end');
      this.#item(bytes, at, at + length);
      at += length;
    }
    this.#rest = bytes.subarray(at);
    return false;
  }

  #item(bytes: Buffer, start: number, end: number): void {
    const item = bytes.subarray(start, end);
    const kind = item[0];
    if (this.#started === (kind === tag.header)) throw invalid('it does not begin with exactly one header');
    if (kind !== tag.end) this.#hash.update(item);
    switch (kind) {
      case tag.header:
        this.#header(unpackItem(bytes, start, end));
        break;
      case tag.record:
        this.#record(item);
        break;
      case tag.request: {
        const request = unpackRequest(unpackItem(bytes, start, end));
        if (!request) throw invalid('malformed request record');
        this.#requestCount++;
        this.#visitor.onRequest(request);
        break;
      }
      default:
        this.#end(item);
    }
  }

  #header(content: unknown): void {
    if (!Array.isArray(content) || content[0] !== snapshotFormat) throw invalid('unknown format');
    const numbers = content.slice(1) as unknown[];
    if (numbers.length !== 3 || !numbers.every((value) => Number.isSafeInteger(value) && (value as number) >= 0)) {
      throw invalid('malformed header');
    }
    const [index, term, revision] = numbers as [number, number, number];
    this.#started = true;
    this.#visitor.onHeader({ index, term, revision });
  }

  #record(item: Buffer): void {
    const keyEnd = 1 + recordHeaderBytes + item.readUInt16BE(1);
    const key = item.toString('utf8', 1 + recordHeaderBytes, keyEnd);
    // A repeated or misplaced block has a valid checksum, and the one at the end comes too late for the visitor.
    if (this.#lastKey !== undefined && compareKeys(this.#lastKey, key) >= 0) throw invalid('its records are not in order');
    this.#lastKey = key;
    this.#recordCount++;
    this.records.push({
      key,
      // Copied, because a view would keep the whole chunk in memory as long as the record.
      value: Buffer.from(item.subarray(keyEnd)),
      createRevision: item.readUIntBE(7, 6),
      modRevision: item.readUIntBE(13, 6),
    });
  }

  #end(item: Buffer): void {
    if (item.readUInt32BE(1) !== this.#recordCount || item.readUInt32BE(5) !== this.#requestCount) {
      throw invalid('item count mismatch');
    }
    if (!this.#hash.digest().equals(item.subarray(9))) throw invalid('checksum mismatch');
    this.ended = true;
  }
}

/** The length of the item at `at`; undefined when its head is incomplete. */
function itemLength(bytes: Buffer, at: number): number | undefined {
  if (at >= bytes.length) return undefined;
  const kind = bytes[at];
  let length: number;
  if (kind === tag.end) return 1 + endBytes;
  if (kind === tag.record) {
    if (bytes.length < at + 7) return undefined;
    length = 1 + recordHeaderBytes + bytes.readUInt16BE(at + 1) + bytes.readUInt32BE(at + 3);
  } else if (kind === tag.header || kind === tag.request) {
    if (bytes.length < at + 5) return undefined;
    length = 5 + bytes.readUInt32BE(at + 1);
  } else {
    throw invalid('unknown item type');
  }
  if (length > itemBytesMax) throw invalid('an item is too long');
  return length;
}

/** Many items of one buffer are unpacked faster than a buffer for each. */
function unpackItem(bytes: Buffer, start: number, end: number): unknown {
  try {
    return unpacker.unpack(bytes, { start: start + 5, end });
  } catch (error) {
    throw new StoreError('SnapshotInvalid', 'invalid snapshot: an item is not msgpack', {}, error);
  }
}
