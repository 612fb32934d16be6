/**
 * The main thread of a single voter borrows the end of the log (src/consensus/borrowed-log.ts), which saves a quarter of a write's latency.
 *
 * Message order is the only synchronization. Before any other call to the peer, the main thread returns the log, even if it has only
 * requested it. A loan that arrives after that is void.
 */
import type { BorrowedLog, ConsensusNode, FileLogStorage, LoanResult, LogLoan, LogStorage } from '../../consensus/index.ts';
import type { Entry } from '../../consensus/types.ts';
import type { Host } from '../../host/host.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { type EntryBatch, packEntries, unpackEntries } from './entry-batch.ts';

/**
 * Reads also wait while the main thread writes. After a write this slow, it leaves the disk to the peer thread for a multiple of
 * that time.
 */
const stallMs = 20;
const rest = { factor: 50, msMax: 60_000 };

/** Undefined: the loan was not used, or never arrived. `writesMs`: how long each entry's write took. */
export type ReturnedLog = (Omit<LoanResult, 'entries'> & { entries: EntryBatch; writesMs: number[] }) | undefined;

export type LendableLog = LogStorage & Pick<FileLogStorage, 'lend' | 'takeBack' | 'close'>;
export type OpenLoan = (loan: LogLoan) => Pick<BorrowedLog, 'lastIndex' | 'append' | 'close'>;

export interface LogLenderOptions {
  node: Pick<ConsensusNode, 'lend' | 'takeBack'>;
  storage: LendableLog;
  /** Whether the disk is fast enough for the main thread to block on it. */
  isFast: () => boolean;
  immediate: Host['immediate'];
}

/** The peer thread's side. */
export class LogLender {
  readonly #options: LogLenderOptions;
  #returns = 0;
  #isLent = false;

  constructor(options: LogLenderOptions) {
    this.#options = options;
  }

  /** `proposed`: the write that came with the request. Undefined unless this is the only voter, and is idle afterwards. */
  async lend(proposed: Promise<unknown>): Promise<LogLoan | undefined> {
    const { node, storage, isFast, immediate } = this.#options;
    const returns = this.#returns;
    await proposed;
    // Its entry is still in flight to the state machine.
    await new Promise<void>(immediate);
    if (returns !== this.#returns || !isFast() || !node.lend()) return undefined;
    const loan = storage.lend();
    if (loan) this.#isLent = true;
    else node.takeBack([]);
    return loan;
  }

  takeBack(returned: ReturnedLog): void {
    this.#returns++;
    if (!this.#isLent) return;
    this.#isLent = false;
    const entries = returned ? unpackEntries(returned.entries) : [];
    this.#options.storage.takeBack({ bytes: 0, failure: undefined, ...returned, entries });
    this.#options.node.takeBack(entries);
  }
}

export interface LogBorrowerOptions {
  propose(data: Uint8Array): Promise<unknown>;
  proposeAndBorrow(data: Uint8Array): Promise<LogLoan | undefined>;
  open: OpenLoan;
  giveBack(returned: ReturnedLog): void;
  /** The last entry that the store has applied. */
  applied(): number;
  /** Resolves when more entries may come. */
  apply(entry: Entry): Promise<void>;
  clock: Clock;
}

/** The main thread's side. */
export class LogBorrower {
  readonly #options: LogBorrowerOptions;
  /** The loan, from the request on. The log is set when the response arrives. */
  #loan: { log?: ReturnType<OpenLoan> } | undefined;
  readonly #writesMs: number[] = [];
  #isApplying = false;
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: LogBorrowerOptions) {
    this.#options = options;
  }

  /** Commits `data`: directly if it has the log, otherwise as a normal proposal, after which it may have it. */
  async propose(data: Uint8Array): Promise<void> {
    const { propose, proposeAndBorrow, open, clock } = this.#options;
    const entry = this.#append(data);
    if (entry) return this.#apply(entry);
    this.giveBack();
    if (clock.monotonicMs() < this.#restsUntilMs) return void (await propose(data));
    const request: { log?: ReturnType<OpenLoan> } = {};
    this.#loan = request;
    const loan = await proposeAndBorrow(data);
    if (loan && this.#loan === request) request.log = open(loan);
  }

  /** Call before any other call to consensus. */
  giveBack(): void {
    if (!this.#loan) return;
    const use = this.#loan.log?.close();
    this.#loan = undefined;
    this.#options.giveBack(use && { ...use, entries: packEntries(use.entries), writesMs: this.#writesMs.splice(0) });
  }

  #append(data: Uint8Array): Entry | undefined {
    const { applied, clock } = this.#options;
    const log = this.#loan?.log;
    // A lagging store applies backpressure through consensus.
    if (!log || this.#isApplying || applied() !== log.lastIndex) return undefined;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#restsUntilMs) return undefined;
    const entry = log.append(data);
    const tookMs = clock.monotonicMs() - beganMs;
    if (entry) this.#writesMs.push(tookMs);
    if (tookMs > stallMs) this.#restsUntilMs = beganMs + tookMs + Math.min(rest.msMax, tookMs * rest.factor);
    return entry;
  }

  async #apply(entry: Entry): Promise<void> {
    this.#isApplying = true;
    await this.#options.apply(entry);
    this.#isApplying = false;
  }
}
