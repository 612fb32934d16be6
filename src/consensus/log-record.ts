/**
 * The on-disk format of a log batch. A record fills whole sectors, so no two records share one. The header is in the first sector
 * and has its own checksum. It gives the record's length even if the content is damaged, and how many of its sectors matched the
 * file's previous content at encoding time. If more match now, some were never written. In a recycled file a zero sector follows
 * each record, as the end marker.
 */
import { crc32 } from 'node:zlib';
import { FormerContent, sectorBytes } from './former-content.ts';
import type { LogBatch } from './log-batch.ts';
import type { HardState } from './ready.ts';
import type { Entry, SnapshotMeta } from './types.ts';

/** The state of a log except for its entries. */
export interface LogPosition {
  hardState: HardState;
  base: SnapshotMeta;
  last: { index: number; term: number };
  restoring: SnapshotMeta | undefined;
}

export interface LogRecord {
  /** Counts 1, 2, 3, … without gaps over all segments. */
  sequence: number;
  /** The next segment existed when the record was written. */
  hasNextSegment: boolean;
  /** Only in a segment's first record: the position before `batch`. */
  checkpoint: LogPosition | undefined;
  /** Only in the first record of a recycled segment. That record has no batch. */
  former?: FormerContent | undefined;
  batch: LogBatch;
}

export interface RecordLocation {
  offset: number;
  former: FormerContent;
}

export interface RecordHeader {
  sequence: number;
  /** Includes header and padding. */
  bytes: number;
  contentBytes: number;
  contentSum: number;
  /** The number of untouched sectors after the first one. */
  untouchedSectors: number;
  /** This is the first record of a recycled segment. */
  opensUsed: boolean;
}

/** Fields that only some batches have, as JSON. */
type RareFields = Pick<LogBatch, 'snapshot' | 'compactTo' | 'restoring'> & {
  checkpoint?: LogPosition | undefined;
  former?: string | undefined;
};

const kinds: readonly Entry['kind'][] = ['normal', 'membership', 'empty'];
/** Checksum of the rest of the header, checksum of the content, length of the content, untouched sectors, sequence number. */
const headerBytes = 22;
/** Flags, term, commit, lengths of the vote and of the rare fields, index of the first entry, number of entries. */
const fixedBytes = 31;
/** Term, kind, length of the data. */
const entryHeaderBytes = 11;
const [nextSegmentFlag, hardStateFlag, opensRecycledFlag] = [1, 2, 4];
/** Non-zero, so that one flipped bit cannot make a nearly empty sector look zeroed. */
const padding = 0xff;

/** A buffer for direct I/O, which needs page alignment on some systems. V8 aligns resizable buffers that way. */
export function diskBuffer(bytes: number): Buffer {
  return Buffer.from(new ArrayBuffer(bytes, { maxByteLength: bytes }));
}

/** Encodes a record, into `scratch` if that is large enough. */
export function encodeRecord(
  { sequence, hasNextSegment, checkpoint, former, batch }: LogRecord,
  location: RecordLocation,
  scratch: Buffer,
): Buffer {
  const { hardState, entries = [], snapshot, compactTo, restoring } = batch;
  const hasRare = checkpoint !== undefined || snapshot !== undefined || compactTo !== undefined || restoring !== undefined;
  const fields: RareFields = { checkpoint, snapshot, compactTo, restoring, former: former?.encode() };
  const rare = hasRare ? JSON.stringify(fields) : '';
  const rareBytes = Buffer.byteLength(rare);
  const vote = hardState?.vote ?? '';
  const voteBytes = Buffer.byteLength(vote);
  let end = headerBytes + fixedBytes + voteBytes + rareBytes + entries.length * entryHeaderBytes;
  for (const { data } of entries) end += data.byteLength;
  const bytes = Math.ceil(end / sectorBytes) * sectorBytes;
  const blankBytes = location.former.isRecycled ? sectorBytes : 0;
  const whole = bytes + blankBytes <= scratch.length ? scratch.subarray(0, bytes + blankBytes) : diskBuffer(bytes + blankBytes);
  const record = whole.subarray(0, bytes);

  const flags = (hasNextSegment ? nextSegmentFlag : 0) | (hardState ? hardStateFlag : 0) | (former ? opensRecycledFlag : 0);
  let at = record.writeUInt8(flags, headerBytes);
  at = record.writeUIntLE(hardState?.term ?? 0, at, 6);
  at = record.writeUIntLE(hardState?.commit ?? 0, at, 6);
  at = record.writeUInt32LE(voteBytes, at);
  at = record.writeUInt32LE(rareBytes, at);
  at = record.writeUIntLE(entries[0]?.index ?? 0, at, 6);
  at = record.writeUInt32LE(entries.length, at);
  at += record.write(vote, at);
  at += record.write(rare, at);
  for (const { term, kind, data } of entries) {
    at = record.writeUIntLE(term, at, 6);
    at = record.writeUInt8(kinds.indexOf(kind), at);
    at = record.writeUInt32LE(data.byteLength, at);
    record.set(data, at);
    at += data.byteLength;
  }
  record.fill(padding, end);
  whole.fill(0, bytes);

  record.writeUInt32LE(crc32(record.subarray(headerBytes, end)), 4);
  record.writeUInt32LE(end - headerBytes, 8);
  record.writeUInt32LE(location.former.countUntouched(record, sectorBytes, bytes, location.offset), 12);
  record.writeUIntLE(sequence, 16, 6);
  record.writeUInt32LE(crc32(record.subarray(4, headerBytes)), 0);
  return whole;
}

export function hasNextSegmentFlag(record: Buffer): boolean {
  return (record[headerBytes]! & nextSegmentFlag) !== 0;
}

/** Undefined when no record starts here, or when its header is damaged. */
export function readHeader(bytes: Buffer, at: number): RecordHeader | undefined {
  if (bytes.readUInt32LE(at) !== crc32(bytes.subarray(at + 4, at + headerBytes))) return undefined;
  const contentBytes = bytes.readUInt32LE(at + 8);
  return {
    sequence: bytes.readUIntLE(at + 16, 6),
    bytes: Math.ceil((headerBytes + contentBytes) / sectorBytes) * sectorBytes,
    contentBytes,
    contentSum: bytes.readUInt32LE(at + 4),
    untouchedSectors: bytes.readUInt32LE(at + 12),
    opensUsed: (bytes[at + headerBytes]! & opensRecycledFlag) !== 0,
  };
}

/** Undefined when the content is damaged. Copies the entries' data out of `bytes`. */
export function readRecord(bytes: Buffer, start: number, header: RecordHeader): LogRecord | undefined {
  const content = bytes.subarray(start + headerBytes, start + headerBytes + header.contentBytes);
  if (content.length < header.contentBytes || crc32(content) !== header.contentSum) return undefined;
  const flags = content.readUInt8(0);
  const voteEnd = fixedBytes + content.readUInt32LE(13);
  const rareEnd = voteEnd + content.readUInt32LE(17);
  const firstIndex = content.readUIntLE(21, 6);
  const vote = content.toString('utf8', fixedBytes, voteEnd) || undefined;
  const hardState = { term: content.readUIntLE(1, 6), vote, commit: content.readUIntLE(7, 6) };
  const entries: Entry[] = [];
  let at = rareEnd;
  for (let left = content.readUInt32LE(27); left > 0; left--) {
    const dataAt = at + entryHeaderBytes;
    const end = dataAt + content.readUInt32LE(at + 7);
    const kind = kinds[content.readUInt8(at + 6)]!;
    const data = new Uint8Array(content.subarray(dataAt, end));
    entries.push({ index: firstIndex + entries.length, term: content.readUIntLE(at, 6), kind, data });
    at = end;
  }
  const { checkpoint, former, ...rare } = JSON.parse(content.toString('utf8', voteEnd, rareEnd) || '{}') as RareFields;
  return {
    sequence: header.sequence,
    hasNextSegment: (flags & nextSegmentFlag) !== 0,
    checkpoint: checkpoint && {
      ...checkpoint,
      hardState: { ...checkpoint.hardState, vote: checkpoint.hardState.vote },
      restoring: checkpoint.restoring,
    },
    former: former === undefined ? undefined : FormerContent.decode(former),
    batch: { ...rare, entries, ...((flags & hardStateFlag) !== 0 ? { hardState } : {}) },
  };
}
