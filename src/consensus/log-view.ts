/**
 * The core's in-memory log: the entries after the compacted base, and five cursors over them.
 *
 *   base ≤ applied ≤ applying ≤ commit ≤ last        stable ≤ handed ≤ last
 *
 * `handed` was submitted to the disk, `stable` is durable; `applying` was submitted to the state machine, `applied` is
 * acknowledged by it. Only locally stable entries are applied, so the state machine never has an entry that the log on the same
 * disk may lose. Compaction bounds memory (see `compaction.ts`).
 */
import { assert } from '../lib/assert.ts';
import type { Entry } from './types.ts';

/** The size that counts toward limits: the entry's data plus a fixed overhead. */
export function entryBytes(entry: Entry): number {
  return entry.data.byteLength + 32;
}

export function totalEntryBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

/** The maximum number of entries in flight to the state machine. */
const applyingEntriesMax = 4096;

export type AppendOutcome =
  /** `last`: the last entry that now matches the sender's. `cut`: the first local entry that was truncated. */
  { matched: true; last: number; cut: number | undefined } | { matched: false; hintIndex: number; hintTerm: number };

export class LogView {
  #baseIndex: number;
  #baseTerm: number;
  #entries: Entry[];
  #bytes: number;
  #stable: number;
  #handed: number;
  #commit: number;
  #applying: number;
  #applied: number;
  #unappliedBytes = 0;

  /** `commit` and `applied` are clamped to the log's range. */
  constructor(base: { index: number; term: number }, entries: Entry[], commit: number, applied: number) {
    this.#baseIndex = base.index;
    this.#baseTerm = base.term;
    this.#entries = [...entries];
    this.#bytes = totalEntryBytes(entries);
    this.#stable = this.#handed = this.lastIndex;
    assert(applied >= base.index && applied <= this.lastIndex, `applied ${applied} lies outside the log`);
    this.#applied = this.#applying = applied;
    this.#commit = Math.min(Math.max(commit, applied), this.lastIndex);
    this.#unappliedBytes = totalEntryBytes(this.slice(applied + 1, this.lastIndex));
  }

  get baseIndex(): number {
    return this.#baseIndex;
  }
  /** The first retained entry, or the next one to be appended. */
  get firstIndex(): number {
    return this.#baseIndex + 1;
  }
  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length;
  }
  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#baseTerm;
  }
  get stable(): number {
    return this.#stable;
  }
  get commit(): number {
    return this.#commit;
  }
  get applied(): number {
    return this.#applied;
  }
  /** The size of all entries in memory. */
  get bytes(): number {
    return this.#bytes;
  }
  /** The size of the unapplied entries, committed or not. */
  get unappliedBytes(): number {
    return this.#unappliedBytes;
  }

  /** The term of an entry; undefined when it was compacted away or does not exist yet. */
  term(index: number): number | undefined {
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#entries[index - this.#baseIndex - 1]?.term;
  }

  /** As many of the entries from..to as fit into `bytesMax`, but at least one. `from` must not be compacted. */
  slice(from: number, to: number, bytesMax = Number.POSITIVE_INFINITY): Entry[] {
    assert(from > this.#baseIndex, `entry ${from} is compacted`);
    const start = from - this.#baseIndex - 1;
    const last = Math.min(to, this.lastIndex) - this.#baseIndex;
    let end = start;
    for (let bytes = 0; end < last; end++) {
      bytes += entryBytes(this.#entries[end]!);
      if (end > start && bytes > bytesMax) break;
    }
    return this.#entries.slice(start, end);
  }

  /** Whether a log that ends with (lastIndex, lastTerm) has everything that this one may have acknowledged. */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /**
   * The last index up to `index` whose term is at most `term`: the best guess where two logs still agree. It may be compacted
   * away.
   */
  lastPossibleMatch(index: number, term: number): number {
    let guess = Math.min(index, this.lastIndex);
    while (guess > this.#baseIndex && this.term(guess)! > term) guess--;
    return guess;
  }

  /** The last index after which all entries together are no larger than `bytesMax`. */
  indexBeforeLast(bytesMax: number): number {
    let left = this.#bytes;
    const fit = this.#entries.findIndex((entry) => {
      if (left <= bytesMax) return true;
      left -= entryBytes(entry);
      return false;
    });
    return fit < 0 ? this.lastIndex : this.#baseIndex + fit;
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, `entry ${entry.index} does not follow ${this.lastIndex}`);
      assert(entry.term >= this.lastTerm, `term ${entry.term} of entry ${entry.index} goes back from ${this.lastTerm}`);
      this.#entries.push(entry);
      this.#bytes += entryBytes(entry);
      this.#unappliedBytes += entryBytes(entry);
    }
  }

  /** Appends entries that are already durable, committed and applied. All earlier entries must be, too. */
  appendApplied(entries: readonly Entry[]): void {
    assert(this.#applied === this.lastIndex, `entries up to ${this.lastIndex} are applied first`);
    this.append(entries);
    this.#stable = this.#handed = this.#commit = this.#applied = this.#applying = this.lastIndex;
    this.#unappliedBytes = 0;
  }

  /** A follower's handling of a leader's append (dissertation 3.5). Never changes committed entries. */
  merge(prevIndex: number, prevTerm: number, entries: readonly Entry[]): AppendOutcome {
    let fresh = entries;
    let previous = prevIndex;
    if (prevIndex < this.#commit) {
      fresh = entries.slice(this.#commit - prevIndex);
      previous = this.#commit;
    } else if (this.term(prevIndex) !== prevTerm) {
      const hintIndex = this.lastPossibleMatch(prevIndex, prevTerm);
      return { matched: false, hintIndex, hintTerm: this.term(hintIndex)! };
    }
    const last = previous + fresh.length;
    const conflict = fresh.findIndex((entry) => this.term(entry.index) !== entry.term);
    if (conflict < 0) return { matched: true, last, cut: undefined };
    const from = fresh[conflict]!.index;
    const cut = from <= this.lastIndex ? from : undefined;
    if (cut !== undefined) this.#truncate(cut);
    this.append(fresh.slice(conflict));
    return { matched: true, last, cut };
  }

  #truncate(from: number): void {
    assert(from > this.#commit, `committed entry ${from} would be overwritten`);
    for (const entry of this.#entries.splice(from - this.#baseIndex - 1)) {
      this.#bytes -= entryBytes(entry);
      this.#unappliedBytes -= entryBytes(entry);
    }
    this.#stable = Math.min(this.#stable, from - 1);
    this.#handed = Math.min(this.#handed, from - 1);
  }

  /** Moves the commit index forward and ignores older values. Returns whether it moved. */
  commitTo(index: number): boolean {
    if (index <= this.#commit) return false;
    assert(index <= this.lastIndex, `commit ${index} is past the last entry ${this.lastIndex}`);
    this.#commit = index;
    return true;
  }

  /** Entries not yet submitted to the disk. */
  takeUnhanded(): Entry[] {
    if (this.#handed === this.lastIndex) return [];
    const entries = this.slice(Math.max(this.#handed, this.#baseIndex) + 1, this.lastIndex);
    this.#handed = this.lastIndex;
    return entries;
  }

  /** Must be called when the disk has everything up to `index`. */
  stableTo(index: number): void {
    assert(index <= this.#handed, `${index} is stable but only ${this.#handed} was handed out`);
    this.#stable = Math.max(this.#stable, index);
  }

  get hasApplicable(): boolean {
    return Math.min(this.#commit, this.#stable) > this.#applying && this.#applying - this.#applied < applyingEntriesMax;
  }

  /** Committed and stable entries for the state machine. Returns each one once. */
  takeApplicable(bytesMax: number): Entry[] {
    if (!this.hasApplicable) return [];
    const indexMax = this.#applied + applyingEntriesMax;
    const entries = this.slice(this.#applying + 1, Math.min(this.#commit, this.#stable, indexMax), bytesMax);
    this.#applying = entries.at(-1)!.index;
    return entries;
  }

  /** Must be called when the state machine has applied everything up to `index`. */
  appliedTo(index: number): void {
    assert(index >= this.#applied && index <= this.#applying, `applied ${index} was not handed out`);
    this.#unappliedBytes -= totalEntryBytes(this.slice(this.#applied + 1, index));
    this.#applied = index;
  }

  /** Drops entries up to `index`, which the state machine must have applied. */
  compact(index: number): void {
    if (index <= this.#baseIndex) return;
    assert(index <= this.#applied, `compaction to ${index} is past applied ${this.#applied}`);
    const term = this.term(index)!;
    this.#bytes -= totalEntryBytes(this.#entries.splice(0, index - this.#baseIndex));
    this.#baseIndex = index;
    this.#baseTerm = term;
  }

  /**
   * The state machine was restored from a snapshot at (index, term). The log is kept if it has that entry, and otherwise reset to
   * start after it. Returns whether it was reset.
   */
  restored(index: number, term: number): boolean {
    assert(index > this.#applied, `snapshot ${index} is not ahead of applied ${this.#applied}`);
    if (this.term(index) === term) {
      this.commitTo(index);
      this.#unappliedBytes -= totalEntryBytes(this.slice(this.#applied + 1, index));
      this.#applied = index;
      this.#applying = Math.max(this.#applying, index);
      return false;
    }
    assert(index > this.#commit, `snapshot ${index} contradicts the committed log`);
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#entries = [];
    this.#bytes = this.#unappliedBytes = 0;
    this.#stable = this.#handed = this.#commit = this.#applied = this.#applying = index;
    return true;
  }
}
