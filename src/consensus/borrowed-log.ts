/**
 * The end of the log in the hands of another thread. An entry of the only voter is committed as soon as it is on its disk, so that thread need not
 * ask consensus for each one. It writes the same records as log-storage.ts, and tells of them when it gives the log back. Until then nobody else
 * writes. See docs/adr/0010-log-files.md.
 */
import { closeSync, openSync } from 'node:fs';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { FormerContent, sectorBytes } from './former-content.ts';
import { diskBuffer, encodeRecord } from './log-record.ts';
import type { HardState } from './ready.ts';
import { writeNow } from './segment-files.ts';
import type { Entry } from './types.ts';

/** The most that is lent at a time. The borrower holds its entries, and the log is not compacted meanwhile. */
export const loanBytesMax = 256 << 10;

/** A stretch of the log's last file, and what its records must say. Can be sent to another thread. */
export interface LogLoan {
  path: string;
  flags: number;
  offset: number;
  bytes: number;
  /** The encoded FormerContent of the stretch. */
  former: string;
  /** The number of the last record. */
  sequence: number;
  followed: boolean;
  hardState: HardState;
  lastIndex: number;
}

/** What became of a loan. */
export interface LoanUse {
  /** One record each. All are durable. */
  entries: Entry[];
  bytes: number;
  /** Why a write has failed. Nobody knows what the disk has behind the entries then. */
  failure: string | undefined;
}

let room: Buffer | undefined;

export class BorrowedLog {
  readonly #loan: LogLoan;
  readonly #former: FormerContent;
  readonly #use: LoanUse = { entries: [], bytes: 0, failure: undefined };
  /** Its own: the lender's would be closed with that thread, and the number given to another file. */
  #file: number | undefined;

  constructor(loan: LogLoan) {
    this.#loan = loan;
    this.#former = FormerContent.decode(loan.former);
  }

  get lastIndex(): number {
    return this.#loan.lastIndex + this.#use.entries.length;
  }

  /** Returns the entry when it is durable; this thread stands still until then. Undefined: the log must be given back, and the data proposed. */
  append(data: Uint8Array): Entry | undefined {
    const { offset, bytes, sequence, followed, hardState } = this.#loan;
    const use = this.#use;
    if (use.failure !== undefined || use.bytes + data.length > bytes) return undefined;
    const entry: Entry = { index: this.lastIndex + 1, term: hardState.term, kind: 'normal', data };
    const batch = { hardState: { ...hardState, commit: this.lastIndex }, entries: [entry] };
    room ??= diskBuffer(loanBytesMax);
    const content = { sequence: sequence + use.entries.length + 1, followed, checkpoint: undefined, batch };
    const record = encodeRecord(content, { offset: use.bytes, former: this.#former }, room);
    if (use.bytes + record.length > bytes || !this.#write(record, offset + use.bytes)) return undefined;
    use.entries.push(entry);
    use.bytes += record.length - (this.#former.isUsed ? sectorBytes : 0);
    return entry;
  }

  /** Must be called once, and `append` not afterwards. */
  close(): LoanUse {
    if (this.#file !== undefined) closeSync(this.#file);
    return this.#use;
  }

  #write(record: Buffer, position: number): boolean {
    try {
      this.#file ??= openSync(this.#loan.path, this.#loan.flags);
      writeNow(this.#file, record, position);
      return true;
    } catch (error) {
      // Nothing was written if the file could not be opened, or the disk has larger sectors. The lender knows ways around both.
      if (this.#file !== undefined && errorCode(error) !== 'EINVAL') this.#use.failure = errorMessage(error);
      return false;
    }
  }
}
