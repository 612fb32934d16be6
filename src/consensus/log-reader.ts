/**
 * Reads the log's segments and distinguishes a torn write from corruption. It assumes that sector writes are atomic, that synced
 * data persists, and that an unwritten sector keeps its previous content. Writes never overlap, so only the last record can be
 * torn; one of its sectors is then unchanged. Any other inconsistency is corruption. One case is ambiguous: if the disk loses or
 * zeroes a sector of the last acknowledged record, that record looks torn.
 */
import { open } from 'node:fs/promises';
import { ConsensusError } from './errors.ts';
import { type FormerContent, isBlank, sectorBytes } from './former-content.ts';
import type { LogBatch, StoredLog } from './log-batch.ts';
import { type LogPosition, type RecordHeader, readHeader, readRecord } from './log-record.ts';
import { noMembers } from './membership.ts';
import { type Segment, segmentPath } from './segment-files.ts';
import type { Entry } from './types.ts';

const pieceBytes = 256 << 10;

/** A log as found on disk, and where the next write goes. */
export interface FoundLog {
  /** Undefined when nothing was ever written. */
  stored: StoredLog | undefined;
  position: LogPosition;
  /** The sequence number of the last record. */
  sequence: number;
  /** Segments with records. The next write goes to the last one. */
  segments: Segment[];
  /** Where the last segment's records end. */
  end: number;
  /** The log's last record. After an interrupted rotation it is not in the last segment. */
  lastRecord: { segment: Segment; start: number; end: number } | undefined;
  /** The remains of a torn write must be zeroed before the next write. */
  torn: boolean;
  /** An unused segment after them. */
  spare: Segment | undefined;
}

export const emptyPosition: LogPosition = {
  hardState: { term: 0, vote: undefined, commit: 0 },
  base: { index: 0, term: 0, membership: noMembers },
  last: { index: 0, term: 0 },
  restoring: undefined,
};

/** The log's position after `batch`. */
export function positionAfter(position: LogPosition, batch: LogBatch): LogPosition {
  const { index, term } = batch.entries?.at(-1) ?? batch.snapshot ?? position.last;
  return {
    hardState: batch.hardState ?? position.hardState,
    base: batch.compactTo ?? batch.snapshot ?? position.base,
    last: { index, term },
    restoring: batch.restoring === undefined ? position.restoring : (batch.restoring ?? undefined),
  };
}

/** Why the batch cannot be applied at this position; undefined when it can. */
export function batchMismatch(position: LogPosition, { snapshot, entries, compactTo }: LogBatch): string | undefined {
  const base = (snapshot ?? position.base).index;
  const last = (snapshot ?? position.last).index;
  const first = entries?.[0];
  if (first && first.index > last + 1) return `entries ${last + 1} to ${first.index - 1} are missing`;
  if (first && first.index <= base) return `entry ${first.index} is rewritten although the log starts after ${base}`;
  const end = entries?.at(-1)?.index ?? last;
  if (compactTo && (compactTo.index < base || compactTo.index > end)) return `the log cannot start after ${compactTo.index}`;
  return undefined;
}

function corrupt(problem: string, fields: Record<string, unknown>): ConsensusError {
  const { file, offset } = fields;
  const where = file === undefined ? '' : offset === undefined ? `: ${file}` : `, at byte ${offset} of ${file}`;
  return new ConsensusError('LogCorrupt', `the Raft log on disk is corrupt: ${problem}${where}`, { problem, ...fields });
}

/** `segments` is the directory listing; each has at least `segmentBytes`. Read-only. Throws ConsensusError 'LogCorrupt'. */
export async function readLog(dir: string, segments: readonly Segment[], segmentBytes: number): Promise<FoundLog> {
  const reader = new LogReader();
  for (const segment of segments) {
    const file = segmentPath(dir, segment.number);
    const hasItsLength = segment.bytes >= segmentBytes && segment.bytes % sectorBytes === 0;
    if (!hasItsLength) throw corrupt('a segment file is truncated', { file, bytes: segment.bytes });
    reader.read(segment, file, await readSparse(file, segment.bytes));
  }
  return reader.found();
}

/** Files are often mostly zeros, and untouched pages of a new buffer use no memory. */
async function readSparse(path: string, size: number): Promise<Buffer> {
  await using file = await open(path);
  const bytes = Buffer.alloc(size);
  const piece = Buffer.allocUnsafe(pieceBytes);
  for (let at = 0; at < size;) {
    const { bytesRead } = await file.read(piece, 0, Math.min(pieceBytes, size - at), at);
    if (bytesRead === 0) throw corrupt('a segment file shrank while it was read', { file: path, bytes: at });
    if (!isBlank(piece, 0, bytesRead)) piece.copy(bytes, at, 0, bytesRead);
    at += bytesRead;
  }
  return bytes;
}

class LogReader {
  #position = emptyPosition;
  /** The entries, without gaps up to the end. The first entries after the base may have been in a deleted segment. */
  #entries: Entry[] = [];
  #sequence = 0;
  #segments: Segment[] = [];
  #end = 0;
  #lastRecord: FoundLog['lastRecord'];
  #hasNextSegment = false;
  /** The error to report if anything was written after it. */
  #unfinished: ConsensusError | undefined;
  #spare: Segment | undefined;

  read(segment: Segment, file: string, bytes: Buffer): void {
    const before = this.#spare ?? this.#segments.at(-1);
    if (before && segment.number !== before.number + 1) throw corrupt('an earlier segment file is missing', { file });
    if (this.#spare) throw corrupt('the previous segment file is empty', { file });
    // Earlier segments are deleted only after this segment's first record is durable.
    if (!before && segment.number > 1 && !readHeader(bytes, 0))
      throw corrupt('the start of the oldest segment file is missing', { file });
    if (isBlank(bytes)) {
      this.#spare = segment;
      return;
    }
    if (this.#unfinished) throw this.#unfinished;
    this.#segments.push(segment);
    this.#hasNextSegment = false;
    this.#end = 0;
    while (this.#end < bytes.length && this.#readRecord(segment, file, bytes));
  }

  /** Returns false at the end of this segment's records. */
  #readRecord(segment: Segment, file: string, bytes: Buffer): boolean {
    const at = this.#end;
    const problem = (what: string) => corrupt(what, { file, offset: at });
    const expected = this.#sequence + 1;
    const isUntouched = segment.former.isUntouched(bytes, at);
    const header = isUntouched ? undefined : readHeader(bytes, at);
    if (!header) {
      if (!isUntouched) throw problem('a record has a corrupt header');
      if (segment.former.isUntouchedFrom(bytes, at)) return false;
      if (hasLaterRecord(bytes, at, this.#sequence)) throw problem('a record without a header precedes intact records');
      this.#unfinished = problem('a record without a header precedes later segment files');
      return false;
    }
    const isFirst = this.#segments.length === 1 && at === 0;
    if (!isFirst && header.sequence !== expected) throw problem(`found record ${header.sequence}, expected ${expected}`);
    const end = at + header.bytes;
    if (end > bytes.length) throw problem('a record extends past the end of its segment file');
    const record = readRecord(bytes, at, header);
    if (!record) {
      const damage = problem('checksum mismatch');
      const isOldest = isFirst && segment.number > 1;
      if (isOldest || !wasTorn(bytes, at, header, segment.former)) throw damage;
      this.#unfinished = damage;
      return false;
    }
    if (at === 0 && !record.checkpoint) throw problem('a segment file does not begin with a checkpoint');
    if (isFirst) this.#position = record.checkpoint!;
    if (at === 0 && record.former) segment.former = record.former;
    const misplaced = batchMismatch(this.#position, record.batch);
    if (misplaced) throw problem(misplaced);
    this.#apply(record.batch);
    segment.lastIndex = Math.max(segment.lastIndex, record.batch.entries?.at(-1)?.index ?? 0);
    this.#sequence = record.sequence;
    this.#hasNextSegment ||= record.hasNextSegment;
    this.#lastRecord = { segment, start: at, end };
    this.#end = end;
    return true;
  }

  /** Like `storedAfter`, but in place. */
  #apply(batch: LogBatch): void {
    if (batch.snapshot) this.#entries = [];
    const first = batch.entries?.[0];
    if (first) {
      const kept = first.index - (this.#entries[0]?.index ?? first.index);
      this.#entries.length = Math.max(0, kept);
      for (const entry of batch.entries!) this.#entries.push(entry);
    }
    this.#position = positionAfter(this.#position, batch);
    const oldest = this.#entries[0]?.index ?? 0;
    if (batch.compactTo && oldest <= batch.compactTo.index) this.#entries.splice(0, batch.compactTo.index + 1 - oldest);
  }

  found(): FoundLog {
    const { hardState, base, last, restoring } = this.#position;
    const entries = this.#entries;
    if (this.#hasNextSegment && !this.#spare) {
      throw corrupt('the last segment file is missing', { after: this.#segments.at(-1)!.number });
    }
    const oldest = entries[0]?.index ?? last.index + 1;
    if (oldest > base.index + 1)
      throw corrupt(`entries ${base.index + 1} to ${oldest - 1} are missing`, { index: base.index + 1 });
    let { term } = base;
    for (const entry of entries) {
      if (entry.term < term)
        throw corrupt(`entry ${entry.index} has term ${entry.term} after term ${term}`, { index: entry.index });
      term = entry.term;
    }
    if (hardState.commit > last.index) {
      throw corrupt(`commit ${hardState.commit} is past the last entry ${last.index}`, { index: last.index });
    }
    return {
      stored: this.#sequence === 0 ? undefined : { hardState, base, entries, restoring },
      position: this.#position,
      sequence: this.#sequence,
      segments: this.#segments,
      end: this.#end,
      lastRecord: this.#lastRecord,
      torn: this.#unfinished !== undefined,
      spare: this.#spare,
    };
  }
}

/** Whether a damaged record is an incomplete write with nothing written after it. */
function wasTorn(bytes: Buffer, at: number, header: RecordHeader, former: FormerContent): boolean {
  const end = at + header.bytes;
  if (former.countUntouched(bytes, at, end) <= header.untouchedSectors) return false;
  // This record would have described the file's previous content.
  if (at === 0 && header.opensUsed) return !hasLaterRecord(bytes, at, header.sequence - 1);
  return former.isUntouchedFrom(bytes, end);
}

/** Whether an intact record with a higher sequence number follows anywhere after `from`. */
function hasLaterRecord(bytes: Buffer, from: number, sequence: number): boolean {
  for (let at = from + sectorBytes; at < bytes.length; at += sectorBytes) {
    const header = readHeader(bytes, at);
    // There cannot be more records than sectors. This excludes data of a torn record that looks like a record, such as a copy of
    // some log.
    const isPlausibleSuccessor =
      header && header.sequence > sequence + 1 && header.sequence <= sequence + 1 + (at - from) / sectorBytes;
    if (isPlausibleSuccessor && readRecord(bytes, at, header)) return true;
  }
  return false;
}
