/**
 * Lets another thread append to the tail of the log. With a single voter, an entry is committed once it is on disk, so that
 * thread can bypass consensus. It writes the same records as log-storage.ts and reports them when it returns the log. Until then
 * it is the only writer. See docs/adr/0010-log-files.md.
 */
import { closeSync, openSync } from 'node:fs';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { FormerContent, sectorBytes } from './former-content.ts';
import { diskBuffer, encodeRecord } from './log-record.ts';
import type { HardState } from './ready.ts';
import { writeAtSync } from './segment-files.ts';
import type { Entry } from './types.ts';

/** The maximum size of a loan. The borrower keeps its entries in memory, and the log is not compacted meanwhile. */
export const loanBytesMax = 256 << 10;

/** A range of the last segment, and the metadata for its records. Can be sent to another thread. */
export interface LogLoan {
  path: string;
  flags: number;
  offset: number;
  bytes: number;
  /** The encoded FormerContent of the range. */
  former: string;
  /** The sequence number of the last record. */
  sequence: number;
  hasNextSegment: boolean;
  hardState: HardState;
  lastIndex: number;
}

export interface LoanResult {
  /** One record each. All are durable. */
  entries: Entry[];
  bytes: number;
  /** The error of a failed write. The disk content after `entries` is then unknown. */
  failure: string | undefined;
}

let recordBuffer: Buffer | undefined;

export class BorrowedLog {
  readonly #loan: LogLoan;
  readonly #former: FormerContent;
  readonly #use: LoanResult = { entries: [], bytes: 0, failure: undefined };
  /** A separate descriptor: the lender's is closed when its thread exits, and the number could be reused for another file. */
  #file: number | undefined;

  constructor(loan: LogLoan) {
    this.#loan = loan;
    this.#former = FormerContent.decode(loan.former);
  }

  get lastIndex(): number {
    return this.#loan.lastIndex + this.#use.entries.length;
  }

  /** Blocks this thread until the entry is durable. On undefined, the caller must return the log and propose the data. */
  append(data: Uint8Array): Entry | undefined {
    const { offset, bytes, sequence, hasNextSegment, hardState } = this.#loan;
    const use = this.#use;
    if (use.failure !== undefined || use.bytes + data.length > bytes) return undefined;
    const entry: Entry = { index: this.lastIndex + 1, term: hardState.term, kind: 'normal', data };
    const batch = { hardState: { ...hardState, commit: this.lastIndex }, entries: [entry] };
    recordBuffer ??= diskBuffer(loanBytesMax);
    const content = { sequence: sequence + use.entries.length + 1, hasNextSegment, checkpoint: undefined, batch };
    const record = encodeRecord(content, { offset: use.bytes, former: this.#former }, recordBuffer);
    if (use.bytes + record.length > bytes || !this.#write(record, offset + use.bytes)) return undefined;
    use.entries.push(entry);
    use.bytes += record.length - (this.#former.isRecycled ? sectorBytes : 0);
    return entry;
  }

  /** Must be called once, and `append` not afterwards. */
  close(): LoanResult {
    if (this.#file !== undefined) closeSync(this.#file);
    return this.#use;
  }

  #write(record: Buffer, position: number): boolean {
    try {
      this.#file ??= openSync(this.#loan.path, this.#loan.flags);
      writeAtSync(this.#file, record, position);
      return true;
    } catch (error) {
      // Nothing was written if the open failed or the disk has larger sectors. The lender has a fallback for both.
      if (this.#file !== undefined && errorCode(error) !== 'EINVAL') this.#use.failure = errorMessage(error);
      return false;
    }
  }
}
