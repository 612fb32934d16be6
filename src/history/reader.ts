/** Serves history queries from the files and from the recorder's buffer. */
import { errorCode } from '../lib/errors.ts';
import { StoreError } from '../store/errors.ts';
import type { Origin, StoreRecord } from '../store/types.ts';
import type { Archive, HistoryFile } from './archive.ts';
import type { HistoryChange } from './changes.ts';
import { HistoricalState } from './historical-state.ts';
import { type KeyChange, latestChanges, type Wanted } from './latest.ts';

/** The revisions applied without yielding, which takes about a millisecond. */
const changesAtOnce = 1_000;

/** A disk that loses more files during a read cannot hold a history. */
const goneMax = 100;

/** A gap in the history. */
export interface MissingPart {
  fromMs: number;
  /** Infinity: until now. */
  toMs: number;
}

/** A change of one key. */
export interface Version extends Origin {
  revision: number;
  /** Undefined when the key was deleted. */
  value: Uint8Array | undefined;
  /** Not a change, but a placeholder for any changes in a gap. */
  missing?: MissingPart;
}

export interface Moment {
  revision: number;
  /** When that revision was made, as far as is known. */
  atMs: number;
}

export class HistoryReader {
  readonly #archive: Archive;
  readonly #recent: () => readonly HistoryChange[];

  constructor(archive: Archive, recent: () => readonly HistoryChange[]) {
    this.#archive = archive;
    this.#recent = recent;
  }

  /** Where the history begins; undefined while there is none. */
  get first(): Moment | undefined {
    const first = this.#archive.files.find(({ kind }) => kind === 'state');
    return first && { revision: first.from, atMs: first.fromMs };
  }

  /** The last revision at or before this time. Throws StoreError 'Compacted' when the history begins later. */
  momentAt(atMs: number): Promise<Moment> {
    return again(() => this.#momentAt(atMs));
  }

  async #momentAt(atMs: number): Promise<Moment> {
    const { first } = this;
    if (!first || atMs < first.atMs) throw this.#tooEarly();
    const recent = this.#recent().findLast((change) => change.atMs <= atMs);
    if (recent) return { revision: recent.revision, atMs: recent.atMs };
    const file = this.#archive.files.findLast(({ fromMs, to }) => fromMs <= atMs && to >= first.revision);
    if (!file || file.kind === 'state') return file ? { revision: file.to, atMs: file.toMs } : first;
    const change = (await this.#archive.changesIn(file)).findLast((one) => one.atMs <= atMs);
    return change ? { revision: change.revision, atMs: change.atMs } : { revision: file.from, atMs: file.fromMs };
  }

  /** When a revision was made, as far as is known. */
  timeOf(revision: number): Promise<number> {
    return again(() => this.#timeOf(revision));
  }

  async #timeOf(revision: number): Promise<number> {
    const recent = this.#recent().find((change) => change.revision === revision);
    if (recent) return recent.atMs;
    const file = this.#archive.files.find(({ kind, from, to }) => kind === 'changes' && from <= revision && to >= revision);
    const change = file && (await this.#archive.changesIn(file)).find((one) => one.revision === revision);
    return change?.atMs ?? this.#archive.files.findLast(({ to }) => to <= revision)?.toMs ?? 0;
  }

  /** Throws StoreError 'Compacted' when the history does not have this revision, and 'FutureRevision'. */
  stateAt(revision: number): Promise<HistoricalState> {
    return again(() => this.#stateAt(revision));
  }

  async #stateAt(revision: number): Promise<HistoricalState> {
    const recent = this.#recent();
    const { files } = this.#archive;
    const base = files.findLast(({ kind, to }) => kind === 'state' && to <= revision);
    if (!base) throw this.#tooEarly(revision);
    const records = new Map<string, StoreRecord>();
    await this.#archive.stateIn(base, (batch) => {
      for (const record of batch) records.set(record.key, record);
    });
    let last = base.to;
    const apply = async (changes: readonly HistoryChange[]) => {
      for (const [index, change] of changes.entries()) {
        if (change.revision !== last + 1 || change.revision > revision) continue;
        applyChange(records, change);
        last = change.revision;
        if (index % changesAtOnce === 0) await new Promise((resolve) => setImmediate(resolve));
      }
    };
    for (const file of files) {
      if (last === revision) break;
      if (file.kind === 'changes' && file.from <= last + 1 && file.to > last) await apply(await this.#archive.changesIn(file));
    }
    await apply(recent);
    if (last < revision) throw this.#missing(revision, last);
    return new HistoricalState(revision, records);
  }

  /** A key's versions, newest first, back to `since`. The last may be older: it is the key's previous value. Gaps are yielded too. */
  async *versionsOf(key: string, sinceMs = 0): AsyncGenerator<Version> {
    const recent = this.#recent();
    /** Everything from this revision on has been searched. */
    let reached = recent.at(-1) ? Number.POSITIVE_INFINITY : this.#archive.end + 1;
    let reachedMs = Number.POSITIVE_INFINITY;
    const found = function* (changes: readonly HistoryChange[]): Generator<Version> {
      for (const { revision, atMs, user, program, writes } of changes.toReversed()) {
        if (revision >= reached) continue;
        reached = revision;
        reachedMs = atMs;
        const write = writes.find(([name]) => name === key);
        if (write) yield { revision, atMs, user, program, value: write[1] };
      }
    };
    const missingSince = (file: HistoryFile | undefined): Version[] => {
      if ((file?.to ?? 0) >= reached - 1) return [];
      const missing = { fromMs: file?.toMs ?? 0, toMs: reachedMs };
      return [{ revision: reached - 1, atMs: reachedMs, user: '', program: '', value: undefined, missing }];
    };
    yield* found(recent);
    for (let gone = 0; gone < goneMax; ) {
      // Chosen each time, since a damaged file may have been replaced from another node.
      const state = this.#archive.files.findLast(({ kind, to }) => kind === 'state' && to < reached);
      const file = this.#archive.files.findLast(({ kind, from }) => kind === 'changes' && from < reached);
      const isOver = !file || (state !== undefined && state.toMs < sinceMs && state.to >= file.to);
      try {
        if (isOver) {
          const record = state && (await this.#recordIn(state, key));
          yield* missingSince(state);
          if (record) yield { revision: record.modRevision, atMs: 0, user: '', program: '', value: record.value };
          return;
        }
        const changes = (await this.#archive.hasKey(file, key)) ? await this.#archive.changesIn(file) : [];
        yield* missingSince(file);
        yield* found(changes);
        if (file.from < reached) [reached, reachedMs] = [file.from, file.fromMs];
      } catch (error) {
        if (errorCode(error) !== 'HistoryFileGone') throw error;
        gone++;
      }
    }
  }

  /** All changes, newest first, back to the file that holds `sinceMs`. */
  async *changesSince(sinceMs: number): AsyncGenerator<HistoryChange> {
    let before = Number.POSITIVE_INFINITY;
    const older = function* (changes: readonly HistoryChange[]): Generator<HistoryChange> {
      for (const change of changes.toReversed()) {
        if (change.revision >= before) continue;
        before = change.revision;
        yield change;
      }
    };
    yield* older(this.#recent());
    const next = async () => {
      const file = this.#archive.files.findLast(({ kind, from }) => kind === 'changes' && from < before);
      return file && file.toMs >= sinceMs ? { file, changes: await this.#archive.changesIn(file) } : undefined;
    };
    for (let part = await again(next); part; part = await again(next)) {
      yield* older(part.changes);
      before = Math.min(before, part.file.from);
    }
  }

  /** See `latestChanges`. */
  latest(wanted: Wanted): Promise<KeyChange[]> {
    return again(() => latestChanges(this.#archive, this.#recent(), wanted));
  }

  async #recordIn(file: HistoryFile, key: string): Promise<StoreRecord | undefined> {
    let found: StoreRecord | undefined;
    await this.#archive.stateIn(file, (batch) => {
      found ??= batch.find((record) => record.key === key);
    });
    return found;
  }

  #tooEarly(revision?: number): StoreError {
    const { first } = this;
    const begins = first ? `starts at ${new Date(first.atMs).toISOString()}, revision ${first.revision}` : 'is empty';
    return new StoreError('Compacted', `the history on this node ${begins}`, { revision, compactedRevision: first?.revision });
  }

  #missing(revision: number, last: number): StoreError {
    if (revision > (this.#recent().at(-1)?.revision ?? this.#archive.last ?? 0)) {
      return new StoreError('FutureRevision', `revision ${revision} does not exist yet`, { revision, currentRevision: last });
    }
    return new StoreError('Compacted', `the history on this node has a gap after revision ${last}`, { revision });
  }
}

/** Retries with the current files when one was damaged. */
async function again<T>(read: () => Promise<T>): Promise<T> {
  for (let gone = 1; ; gone++) {
    try {
      return await read();
    } catch (error) {
      if (errorCode(error) !== 'HistoryFileGone' || gone === goneMax) throw error;
    }
  }
}

function applyChange(records: Map<string, StoreRecord>, { revision, writes }: HistoryChange): void {
  for (const [key, value] of writes) {
    if (value === undefined) records.delete(key);
    else records.set(key, { key, value, createRevision: records.get(key)?.createRevision ?? revision, modRevision: revision });
  }
}
