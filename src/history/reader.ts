/** Serves history queries from the files and from the recorder's buffer. */
import { errorCode } from '../lib/errors.ts';
import { StoreError } from '../store/errors.ts';
import type { Origin } from '../store/types.ts';
import { type Archive, again, goneMax } from './archive.ts';
import type { HistoryChange } from './changes.ts';
import type { RecordRef } from './checkpoint.ts';
import { type HistoryFile, isCheckpoint } from './files.ts';
import { HistoricalState } from './historical-state.ts';
import { type KeyChange, latestChanges, type Wanted } from './latest.ts';
import { checkpointValues, type LiveState, liveRecord, withValues } from './values.ts';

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

export interface ReaderOptions {
  live?: LiveState;
  /** Resolves when other nodes have had their chance to replace a damaged file. */
  repaired?: () => Promise<void>;
}

export class HistoryReader {
  readonly #archive: Archive;
  readonly #recent: () => readonly HistoryChange[];
  readonly #options: ReaderOptions;

  constructor(archive: Archive, recent: () => readonly HistoryChange[], options: ReaderOptions = {}) {
    this.#options = options;
    this.#archive = archive;
    this.#recent = recent;
  }

  /** Where the history begins; undefined while there is none. */
  get first(): Moment | undefined {
    const first = this.#archive.files.find(({ kind }) => kind === 'state');
    return first && { revision: first.from, atMs: first.fromMs };
  }

  /** Until when changes were deleted before they had expired; Infinity while none are recorded. Undefined: none were. */
  get truncatedUntilMs(): number | undefined {
    const { truncation } = this.#archive;
    if (!truncation) return undefined;
    const { first } = this;
    if (!first) return Number.POSITIVE_INFINITY;
    return first.atMs <= truncation.atMs || truncation.bytesMax === 0 ? first.atMs : undefined;
  }

  /** Where the history begins, and its gaps; undefined while there is none. */
  extent(): { sinceMs: number; gaps: MissingPart[] } | undefined {
    const { first } = this;
    if (!first) return undefined;

    const gaps: MissingPart[] = [];
    let reached = first;
    const spans = [
      ...this.#archive.files.toSorted((a, b) => a.from - b.from || Number(isCheckpoint(a)) - Number(isCheckpoint(b))),
      ...this.#recent().map(({ revision, atMs }) => ({
        kind: 'changes',
        from: revision,
        to: revision,
        fromMs: atMs,
        toMs: atMs,
      })),
    ];
    for (const { kind, from, to, fromMs, toMs } of spans) {
      // A checkpoint does not have the change of its own revision.
      if (from > reached.revision + (kind === 'changes' ? 1 : 0)) gaps.push({ fromMs: reached.atMs, toMs: fromMs });
      if (to > reached.revision) reached = { revision: to, atMs: toMs };
    }
    return { sinceMs: first.atMs, gaps };
  }

  /** The last revision at or before this time. Throws StoreError 'Compacted' when the history begins later. */
  momentAt(atMs: number): Promise<Moment> {
    return this.#again(() => this.#momentAt(atMs));
  }

  async #momentAt(atMs: number): Promise<Moment> {
    const { first } = this;
    if (!first || atMs < first.atMs) throw this.#tooEarly();
    const recent = this.#recent().findLast((change) => change.atMs <= atMs);
    if (recent) return { revision: recent.revision, atMs: recent.atMs };
    const file = this.#archive.files.findLast(({ fromMs, to }) => fromMs <= atMs && to >= first.revision);
    if (!file || file.kind === 'state') return file ? { revision: file.to, atMs: file.toMs } : first;
    const change = (await this.#archive.listedIn(file)).findLast((one) => one.atMs <= atMs);
    return change ? { revision: change.revision, atMs: change.atMs } : { revision: file.from, atMs: file.fromMs };
  }

  /** When a revision was made, as far as is known. */
  timeOf(revision: number): Promise<number> {
    return this.#again(() => this.#timeOf(revision));
  }

  async #timeOf(revision: number): Promise<number> {
    const recent = this.#recent().find((change) => change.revision === revision);
    if (recent) return recent.atMs;
    const file = this.#archive.files.find(({ kind, from, to }) => kind === 'changes' && from <= revision && to >= revision);
    const change = file && (await this.#archive.listedIn(file)).findLast((one) => one.revision <= revision);
    return change?.atMs ?? file?.fromMs ?? this.#archive.files.findLast(({ to }) => to <= revision)?.toMs ?? 0;
  }

  /** Throws StoreError 'Compacted' when the history does not have this revision, and 'FutureRevision'. */
  stateAt(revision: number): Promise<HistoricalState> {
    return this.#again(() => this.#stateAt(revision));
  }

  async #stateAt(revision: number): Promise<HistoricalState> {
    const recent = this.#recent();
    const { files } = this.#archive;
    const base = files.findLast(({ kind, to }) => kind === 'state' && to <= revision);
    if (!base) throw this.#tooEarly(revision);

    const { live } = this.#options;
    const refs = new Map<string, RecordRef>();
    await this.#archive.recordsIn(base, (ref) => refs.set(ref.key, liveRecord(live, ref.key, ref.modRevision) ?? ref));

    // Only the lists are replayed: most values are overwritten again.
    let last = base.to;
    for (const file of files) {
      if (last === revision) break;
      if (file.kind !== 'changes' || file.from > last + 1 || file.to <= last) continue;
      for (const change of await this.#archive.listedIn(file))
        if (change.revision > last && change.revision <= revision) applyChange(refs, change);
      last = Math.min(file.to, revision);
    }
    for (const change of recent) {
      if (change.revision !== last + 1 || change.revision > revision) continue;
      applyChange(refs, change);
      last = change.revision;
    }
    if (last < revision) throw this.#missing(revision, last);

    const { records } = await withValues(this.#archive, live, refs.values());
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
    for (let gone = 0; gone < goneMax;) {
      // Chosen each time, since a damaged file may have been replaced from another node.
      const state = this.#archive.files.findLast(({ kind, to }) => kind === 'state' && to < reached);
      const file = this.#archive.files.findLast(({ kind, from }) => kind === 'changes' && from < reached);
      const isOver = !file || (state !== undefined && state.toMs < sinceMs && state.to >= file.to);
      try {
        if (isOver) {
          const version = state && (await this.#versionIn(state, key));
          yield* missingSince(state);
          if (version) yield version;
          return;
        }
        const changes = (await this.#archive.hasKey(file, key)) ? await this.#archive.changesIn(file) : [];
        yield* missingSince(file);
        yield* found(changes);
        if (file.from < reached) [reached, reachedMs] = [file.from, file.fromMs];
      } catch (error) {
        if (errorCode(error) !== 'HistoryFileGone') throw error;
        await this.#options.repaired?.();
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
    for (let part = await this.#again(next); part; part = await this.#again(next)) {
      yield* older(part.changes);
      before = Math.min(before, part.file.from);
    }
  }

  /** See `latestChanges`. */
  latest(wanted: Wanted): Promise<KeyChange[]> {
    return this.#again(() => latestChanges(this.#archive, this.#recent(), wanted, this.#options.live));
  }

  async #versionIn(checkpoint: HistoryFile, key: string): Promise<Version | undefined> {
    const { records, lost } = await checkpointValues(this.#archive, this.#options.live, checkpoint, new Set([key]));
    const record = records.get(key);
    if (!record) return undefined;

    const version = { revision: record.modRevision, atMs: 0, user: '', program: '' };
    if (lost.has(key)) return { ...version, value: undefined, missing: { fromMs: 0, toMs: checkpoint.toMs } };
    return { ...version, value: record.value };
  }

  #again<T>(read: () => Promise<T>): Promise<T> {
    return again(read, this.#options.repaired);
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

function applyChange(refs: Map<string, RecordRef>, { revision, writes }: HistoryChange<Uint8Array | number>): void {
  for (const [key, value] of writes) {
    const createRevision = refs.get(key)?.createRevision ?? revision;
    if (value === undefined) refs.delete(key);
    else refs.set(key, { key, createRevision, modRevision: revision, ...(typeof value !== 'number' && { value }) });
  }
}
