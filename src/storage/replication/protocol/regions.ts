/**
 * Tracks dirty regions, so that a returning replica is compared only there. Time is counted in marks: at the start of the mark
 * `common`, this replica was identical to those then in sync. Changes are recorded before they are made, so two replicas of one
 * lineage can differ only in regions that either has marked since their `sharedMark`. A resync passes the marks on.
 */
import { assert } from '../../../lib/assert.ts';
import type { ReplicaState } from './history.ts';

/** Small enough to compare quickly, large enough that a steady writer seldom waits for a mark to be persisted. */
export const regionBytes = 16 << 20;

/** Each method's effect is durable when it resolves. */
export interface RegionStore {
  writeState(state: ReplicaState): Promise<void>;
  writeMarks(first: number, marks: Uint32Array): Promise<void>;
}

/** The marks that are written at once: one page of the file. */
const marksAtOnce = 1_024;

export class Regions {
  /** The region size. */
  readonly bytes: number;
  readonly #store: RegionStore;
  /** The mark in which each region was changed last. 0: never, so it holds zeros. */
  #marks: Uint32Array;
  /** Invariant: it never decreases, and no entry of `#marks` is above it. */
  #mark: number;
  #hasChanges = false;
  /** Invariant: it changes only once the new state is on disk. */
  #state: ReplicaState;
  /** Regions whose mark is neither on disk nor being written. */
  #unwritten = new Set<number>();
  /** Invariant: a mark is on disk unless its region is here or in `#unwritten`. */
  #inFlight: ReadonlySet<number> = new Set();
  /** Invariant: at most one write of marks is in flight, so an older page never overwrites a newer one. */
  #writing: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #lastState: Promise<void> = Promise.resolve();

  constructor(store: RegionStore, state: ReplicaState, marks: Uint32Array, bytes = regionBytes) {
    this.bytes = bytes;
    this.#store = store;
    this.#state = state;
    this.#marks = marks;
    this.#mark = Math.max(1, state.common);
    for (const mark of marks) if (mark > this.#mark) this.#mark = mark;
  }

  get state(): ReplicaState {
    return this.#state;
  }

  /** The mark with which changes are recorded. */
  get mark(): number {
    return this.#mark;
  }

  get marks(): Uint32Array {
    return this.#marks;
  }

  /** Whether something has changed in this mark. */
  get hasChanges(): boolean {
    return this.#hasChanges;
  }

  /** The mark never decreases. */
  raise(mark: number): void {
    if (mark > this.#mark) this.#hasChanges = false;
    this.#mark = Math.max(this.#mark, mark);
  }

  setState(change: Partial<ReplicaState>): Promise<void> {
    const written = this.#lastState.then(async () => {
      const next = { ...this.#state, ...change };
      assert(next.term >= this.#state.term, "a replica's term never decreases");
      await this.#store.writeState(next);
      this.#state = next;
    });
    this.#lastState = written.catch(() => undefined);
    return written;
  }

  /** Call before changing a range. Resolves when its mark is on disk; undefined when it already is. */
  markDirty(at: number, length: number): Promise<void> | undefined {
    const [first, last] = [Math.floor(at / this.bytes), Math.floor((at + length - 1) / this.bytes)];
    if (last >= this.#marks.length) this.#extend(last + 1);
    this.#hasChanges = true;
    let waits: Promise<void> | undefined;
    for (let region = first; region <= last; region++) {
      if (this.#marks[region] !== this.#mark) {
        this.#marks[region] = this.#mark;
        this.#unwritten.add(region);
      }
      if (this.#inFlight.has(region)) waits ??= this.#writing;
    }
    for (let region = first; region <= last; region++) if (this.#unwritten.has(region)) return this.#written();
    return waits;
  }

  extentOf(region: number): { from: number; to: number } {
    return { from: region * this.bytes, to: (region + 1) * this.bytes };
  }

  /** `markDirty` for several ranges. */
  async markAll(extents: readonly { from: number; to: number }[]): Promise<void> {
    await Promise.all(new Set(extents.map(({ from, to }) => this.markDirty(from, to - from))));
  }

  #extend(regions: number): void {
    const marks = new Uint32Array(regions);
    marks.set(this.#marks);
    this.#marks = marks;
  }

  /** Marks that arrive during a write are batched into the next one. */
  #written(): Promise<void> {
    if (!this.#writing) {
      this.#writing = this.#write().finally(() => {
        this.#writing = undefined;
      });
      return this.#writing;
    }
    this.#next ??= this.#writing
      .catch(() => undefined)
      .then(() => {
        this.#next = undefined;
        return this.#written();
      });
    return this.#next;
  }

  async #write(): Promise<void> {
    const regions = this.#unwritten;
    this.#unwritten = new Set();
    this.#inFlight = regions;
    try {
      for (const page of new Set([...regions].map((region) => Math.floor(region / marksAtOnce)))) {
        const first = page * marksAtOnce;
        await this.#store.writeMarks(first, this.#marks.slice(first, first + marksAtOnce));
      }
    } catch (error) {
      for (const region of regions) this.#unwritten.add(region);
      throw error;
    } finally {
      this.#inFlight = new Set();
    }
  }
}

/** The lowest `common` mark of both replicas, and of each term that theirs has missed: such a term may have used lower marks. */
function sharedMark(ours: ReplicaState, theirs: ReplicaState): number {
  const known = new Set(theirs.history?.timelines.map(({ id }) => id));
  const timelines = (theirs.history && ours.history?.timelines) ?? [];
  const missed = timelines.slice(timelines.findLastIndex(({ id }) => known.has(id)) + 1);
  return Math.min(ours.common, theirs.common, ...missed.map(({ common }) => common));
}

/** The regions in which two replicas may differ, according to the marks of both. */
export function dirtyRegions(ours: Regions, theirs: { state: ReplicaState; marks: Uint32Array }): number[] {
  const isSameLine = ours.state.line === theirs.state.line;
  const since = isSameLine ? Math.max(1, sharedMark(ours.state, theirs.state)) : 1;
  const found: number[] = [];
  for (let region = 0; region < Math.max(ours.marks.length, theirs.marks.length); region++) {
    if ((ours.marks[region] ?? 0) >= since || (theirs.marks[region] ?? 0) >= since) found.push(region);
  }
  return found;
}
