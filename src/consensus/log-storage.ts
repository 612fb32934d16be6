/**
 * The on-disk log: records (log-record.ts) in equal-sized segment files (segment-files.ts). Each call writes one batch, durable
 * on return (O_DSYNC). Each file starts with a checkpoint of the log's state, so it can be read without earlier files.
 * log-reader.ts reads the log and states its assumptions.
 *
 * The next file, the spare, is prepared in the background. Filling a new one with zeros is slow, so obsolete segments are retired
 * instead of deleted, and later recycled as the spare.
 */

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { assert } from '../lib/assert.ts';
import { isCorruption } from '../lib/corruption.ts';
import { errorMessage, ignoring } from '../lib/errors.ts';
import { sync } from '../lib/files/sync.ts';
import { type LoanResult, type LogLoan, loanBytesMax } from './borrowed-log.ts';
import { ConsensusError } from './errors.ts';
import { type FormerContent, sectorBytes } from './former-content.ts';
import type { LogBatch, LogStorage, StoredLog } from './log-batch.ts';
import { batchMismatch, type FoundLog, positionAfter, readLog } from './log-reader.ts';
import { diskBuffer, encodeRecord, hasNextSegmentFlag, type LogPosition } from './log-record.ts';
import {
  canPreallocate,
  createDir,
  createSegment,
  listRetired,
  listSegments,
  OpenSegment,
  readRetired,
  removeRetired,
  removeSegment,
  renameRetired,
  retiredPath,
  retireSegment,
  type Segment,
  segmentPath,
  writeAt,
} from './segment-files.ts';

/** A larger record gets a larger file. Without space for the next file the peer stops. A log with smaller files is rejected. */
const defaultSegmentBytes = 4 << 20;
/** Records up to this size are built in a buffer that is reused. */
const scratchBytes = 1 << 20;
/** The maximum number of files kept for recycling. A log of the usual size needs no more. */
const retiredMax = 4;

export interface FileLogOptions {
  segmentBytes?: number;
  /** Whether writes may block this thread, which saves two thread wake-ups. Default: never. */
  mayBlock?: () => boolean;
}

export class FileLogStorage implements LogStorage {
  readonly #dir: string;
  readonly #segmentBytes: number;
  readonly #mayBlock: () => boolean;
  readonly #scratch = diskBuffer(scratchBytes);
  /** Undefined until the log is loaded. */
  #position: LogPosition | undefined;
  /** The sequence number of the last record. */
  #sequence = 0;
  /** Segments with records, or about to get their first. The last one is written to. */
  #segments: Segment[] = [];
  /** The last segment's file, once something was written. */
  #file: OpenSegment | undefined;
  /** The offset of the next record. */
  #end = 0;
  /** A crash has left part of a record after `#end`. It is erased before the first write. */
  #hasTornTail = false;
  /** Whether a record in the last segment notes that the next segment exists, so that its loss is detected. */
  #hasRecordedNext = false;
  #spare: Segment | undefined;
  /** The number of the retired file that will be the spare, until #recycle renames it. */
  #spareRetiredAs: number | undefined;
  /** The numbers of the other retired files. */
  #retired: number[] = [];
  /** There was no space for a spare segment, so it is created on demand. */
  #isOutOfSpace = false;
  #maintenance: Promise<void> | undefined;
  #failure: ConsensusError | undefined;
  #loan: LogLoan | undefined;

  private constructor(dir: string, { segmentBytes = defaultSegmentBytes, mayBlock = () => false }: FileLogOptions) {
    this.#dir = dir;
    this.#segmentBytes = segmentBytes;
    this.#mayBlock = mayBlock;
  }

  /**
   * Opens the log in a directory, which the first write creates. The caller must hold the data directory lock. Throws
   * ConsensusError 'StorageFailed'.
   */
  static async open(dir: string, options: FileLogOptions = {}): Promise<FileLogStorage> {
    try {
      await listSegments(dir);
    } catch (error) {
      throw new ConsensusError(
        'StorageFailed',
        `failed to open the Raft log in ${dir}: ${errorMessage(error)}`,
        { folder: dir },
        error,
      );
    }
    return new FileLogStorage(dir, options);
  }

  /** Leaves a corrupt log unchanged. */
  async load(): Promise<StoredLog | undefined> {
    try {
      const found = await readLog(this.#dir, await listSegments(this.#dir), this.#segmentBytes);
      this.#retired = await listRetired(this.#dir);
      await makeDurable(this.#dir, found);
      this.#position = found.position;
      this.#sequence = found.sequence;
      this.#segments = found.segments;
      this.#end = found.end;
      this.#hasTornTail = found.torn;
      this.#spare = found.spare;
      return found.stored;
    } catch (error) {
      if (error instanceof ConsensusError) throw error;
      const code = isCorruption(error) ? 'LogCorrupt' : 'StorageFailed';
      throw new ConsensusError(code, `failed to read the Raft log: ${errorMessage(error)}`, { folder: this.#dir }, error);
    }
  }

  async write(batch: LogBatch): Promise<void> {
    assert(this.#position, 'a log is loaded before it is written');
    assert(!this.#loan, 'a log is not written while it is lent');
    const problem = batchMismatch(this.#position, batch);
    assert(!problem, `the log would be unreadable: ${problem}`);
    if (this.#failure) throw this.#failure;
    try {
      if (!this.#file) await this.#resume();
      let record = this.#encode(batch);
      // Leaves one sector for the record with which #rotate announces the next segment.
      if (this.#end > 0 && this.#end + record.length + sectorBytes > this.#last.bytes) {
        await this.#rotate(record.length);
        record = this.#encode(batch);
      }
      if (this.#end + record.length + sectorBytes > this.#last.bytes) await this.#enlarge(record.length + sectorBytes);
      await this.#append(record, batch);
    } catch (error) {
      this.#failure = failed(error);
      throw this.#failure;
    }
    if (this.#needsMaintenance) this.#startMaintenance();
  }

  /** Lends the space after the last record (borrowed-log.ts). No write may be in flight. Undefined when there is nothing to lend. */
  lend(): LogLoan | undefined {
    if (!this.#file || this.#end === 0 || this.#failure) return undefined;
    // Leaves one sector for the record with which #rotate announces the next segment.
    const bytes = Math.min(loanBytesMax, this.#last.bytes - this.#end - sectorBytes);
    if (bytes <= 0) return undefined;
    const { hardState, last } = this.#position!;
    const former = this.#last.former.part(this.#end, bytes).encode();
    const next = { sequence: this.#sequence, hasNextSegment: this.#hasNextSegment, hardState, lastIndex: last.index };
    this.#loan = { ...this.#file.opening, offset: this.#end, bytes, former, ...next };
    return this.#loan;
  }

  /** The next write reports a failure of the borrower. */
  takeBack({ entries, bytes, failure }: LoanResult): void {
    const loan = this.#loan;
    this.#loan = undefined;
    if (failure !== undefined) this.#failure ??= failed(new Error(failure));
    if (entries.length === 0) return;
    assert(loan && entries[0]!.index === loan.lastIndex + 1, 'entries come back with the loan that they follow');
    const hardState = { ...loan.hardState, commit: entries.at(-1)!.index - 1 };
    this.#advance({ hardState, entries }, { records: entries.length, bytes, recordsNext: loan.hasNextSegment });
  }

  /** Resolves when all I/O has finished. `write` must not be called afterwards. */
  async close(): Promise<void> {
    await this.#maintenance;
    await this.#file?.close();
    this.#file = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #last(): Segment {
    return this.#segments.at(-1)!;
  }

  /** Whether the spare exists under a segment's name. */
  get #hasNextSegment(): boolean {
    return this.#spare !== undefined && this.#spareRetiredAs === undefined;
  }

  /** The record, with a trailing zero sector if the file needs one. */
  #encode(batch: LogBatch, former?: FormerContent): Buffer {
    const checkpoint = this.#end === 0 ? this.#position : undefined;
    const hasNextSegment = this.#hasNextSegment;
    const location = { offset: this.#end, former: this.#last.former };
    return encodeRecord({ sequence: this.#sequence + 1, hasNextSegment, checkpoint, former, batch }, location, this.#scratch);
  }

  async #append(record: Buffer, batch: LogBatch): Promise<void> {
    // A file written by a release before 0.2.0 may have no space left for the zero sector.
    await this.#file!.write(record.subarray(0, this.#last.bytes - this.#end), this.#end, this.#mayBlock());
    const bytes = record.length - (this.#last.former.isRecycled ? sectorBytes : 0);
    this.#advance(batch, { records: 1, bytes, recordsNext: hasNextSegmentFlag(record) });
  }

  #advance(batch: LogBatch, written: { records: number; bytes: number; recordsNext: boolean }): void {
    this.#sequence += written.records;
    this.#end += written.bytes;
    this.#hasRecordedNext ||= written.recordsNext;
    this.#position = positionAfter(this.#position!, batch);
    const lastIndex = batch.entries?.at(-1)?.index;
    if (lastIndex !== undefined && lastIndex > this.#last.lastIndex) this.#last.lastIndex = lastIndex;
  }

  /** Prepares the first write after loading. */
  async #resume(): Promise<void> {
    if (this.#segments.length === 0) {
      await createDir(this.#dir);
      for (const number of this.#retired.splice(0)) await removeRetired(this.#dir, number);
      this.#segments.push(this.#spare ?? (await createSegment(this.#dir, 1, this.#segmentBytes)));
      this.#spare = undefined;
    }
    await this.#openLast();
    if (this.#hasTornTail) await this.#writeZeros(this.#file!, this.#end, this.#last.bytes);
    this.#hasTornTail = false;
  }

  async #openLast(): Promise<void> {
    await this.#file?.close();
    this.#file = await OpenSegment.open(segmentPath(this.#dir, this.#last.number));
  }

  async #writeZeros(file: OpenSegment, from: number, to: number): Promise<void> {
    const zeros = this.#scratch.fill(0);
    for (let at = from; at < to; at += zeros.length) await file.write(zeros.subarray(0, to - at), at);
  }

  /** Switches to the next segment, for a record of this size. */
  async #rotate(bytes: number): Promise<void> {
    await this.#maintenance;
    if (this.#failure) throw this.#failure;

    // A recycled file gets its first record at once, so #enlarge could not replace it. A large record therefore takes a new file.
    const mayNeedLargerFile = bytes * 2 > this.#segmentBytes;
    if (!mayNeedLargerFile) this.#spare ??= await this.#takeRetired();
    else if (this.#spareRetiredAs !== undefined) {
      this.#retired.push(this.#spareRetiredAs);
      this.#spare = this.#spareRetiredAs = undefined;
    }
    this.#spare ??= await createSegment(this.#dir, this.#last.number + 1, this.#segmentBytes);

    // Only the last file may end with its previous content.
    if (this.#last.former.isRecycled) await this.#writeZeros(this.#file!, this.#end, this.#last.bytes);
    const { former } = this.#spare;
    if (this.#spareRetiredAs !== undefined) await this.#recycle(this.#spare, this.#spareRetiredAs);
    if (!this.#hasRecordedNext) await this.#append(this.#encode({}), {});

    this.#segments.push(this.#spare);
    this.#spare = undefined;
    this.#isOutOfSpace = false;
    this.#hasRecordedNext = false;
    this.#end = 0;
    await this.#openLast();
    // The reader needs the checksums of the former content to tell unwritten sectors from corrupt ones.
    if (former.isRecycled) await this.#append(this.#encode({}, former), {});
  }

  /** Zeroes the location of a recycled file's first record, then renames the file. */
  async #recycle({ number, former }: Segment, retired: number): Promise<void> {
    const record = { sequence: this.#sequence, hasNextSegment: true, checkpoint: this.#position, former, batch: {} };
    const first = encodeRecord(record, { offset: 0, former }, this.#scratch);
    const file = await OpenSegment.open(retiredPath(this.#dir, retired));
    await this.#writeZeros(file, 0, first.length).finally(() => file.close());
    await renameRetired(this.#dir, retired, number);
    this.#spareRetiredAs = undefined;
  }

  /** Replaces the last segment, which is still empty, with a larger one. */
  async #enlarge(bytes: number): Promise<void> {
    assert(this.#end === 0, 'a segment with records keeps its size');
    await this.#maintenance;
    this.#segments.push(await createSegment(this.#dir, this.#segments.pop()!.number, bytes));
    await this.#openLast();
  }

  /** The log needs neither the entries nor the state in its oldest segment. */
  get #hasObsolete(): boolean {
    return this.#segments.length > 1 && this.#segments[0]!.lastIndex <= this.#position!.base.index;
  }

  /** A spare segment is needed once the last one is half full. */
  get #needsSpare(): boolean {
    return !this.#spare && !this.#isOutOfSpace && this.#end * 2 >= this.#last.bytes;
  }

  get #needsMaintenance(): boolean {
    return this.#needsSpare || this.#hasObsolete;
  }

  /** Runs concurrently with writes. The next write reports its failure. */
  #startMaintenance(): void {
    this.#maintenance ??= this.#maintainSegments()
      .catch((error: unknown) => {
        this.#failure ??= failed(error);
      })
      .finally(() => {
        this.#maintenance = undefined;
      });
  }

  async #maintainSegments(): Promise<void> {
    while (this.#needsMaintenance) {
      if (this.#hasObsolete) {
        await this.#dropOldest();
        continue;
      }
      this.#spare = (await this.#takeRetired()) ?? (await this.#preallocate());
      this.#isOutOfSpace = this.#spare === undefined;
    }
  }

  async #dropOldest(): Promise<void> {
    const { number, bytes } = this.#segments[0]!;
    if (bytes === this.#segmentBytes && this.#retired.length < retiredMax) {
      await retireSegment(this.#dir, number);
      this.#retired.push(number);
    } else await removeSegment(this.#dir, number);
    this.#segments.shift();
  }

  async #takeRetired(): Promise<Segment | undefined> {
    for (let retired = this.#retired.shift(); retired !== undefined; retired = this.#retired.shift()) {
      const former = await readRetired(this.#dir, retired, { bytes: this.#segmentBytes, sequence: this.#sequence });
      if (!former) continue;
      this.#spareRetiredAs = retired;
      return { number: this.#last.number + 1, bytes: this.#segmentBytes, lastIndex: 0, former };
    }
    return undefined;
  }

  /** Undefined when there is not enough space. */
  async #preallocate(): Promise<Segment | undefined> {
    if (!(await canPreallocate(this.#dir, this.#segmentBytes))) return undefined;
    return createSegment(this.#dir, this.#last.number + 1, this.#segmentBytes).catch(ignoring('ENOSPC', 'EDQUOT'));
  }
}

/**
 * Everything loaded counts as durable. But after a killed process or a failed write, file names and the last record may exist
 * only in the page cache. So this syncs the directory and rewrites the last record.
 */
async function makeDurable(dir: string, { segments, lastRecord }: FoundLog): Promise<void> {
  if (segments.length === 0) return;
  await sync(dir);
  if (lastRecord === undefined) return;

  const { segment, start, end } = lastRecord;
  await using file = await open(segmentPath(dir, segment.number), constants.O_RDWR | constants.O_DSYNC);
  // Includes the zero sector that may follow the record.
  const record = Buffer.allocUnsafeSlow(Math.min(end + sectorBytes, segment.bytes) - start);
  const { bytesRead } = await file.read(record, 0, record.length, start);
  assert(bytesRead === record.length, 'a record was read before');
  await writeAt(file, record, start);
}

function failed(error: unknown): ConsensusError {
  if (error instanceof ConsensusError) return error;
  return new ConsensusError('StorageFailed', `failed to write the Raft log: ${errorMessage(error)}`, {}, error);
}
