/**
 * Remembers which parts of a volume have changed since when, so that a copy that was away is compared there alone. Time is counted in marks:
 * at the beginning of the mark `common`, this copy was the same as those that were current then. Since changes are noted before they are
 * made, two copies of one line can differ only in regions that either of them has noted since the earlier of both `common`.
 */
import type { CopyState } from './history.ts';

/** Small enough to be compared in a moment, large enough that a steady writer seldom waits for a note. */
export const regionBytes = 16 << 20;

/** What each method does is on the disk when it resolves. */
export interface RegionStore {
  writeState(state: CopyState): Promise<void>;
  writeMarks(first: number, marks: Uint32Array): Promise<void>;
}

/** The number of notes that are written at once: they are on one page of the file. */
const notesAtOnce = 1_024;

export class Regions {
  /** The size of each. */
  readonly bytes: number;
  readonly #store: RegionStore;
  /** The mark in which each region was changed last. 0: never, so it holds zeros. */
  #marks: Uint32Array;
  #mark: number;
  #hasNews = false;
  #state: CopyState;
  /** Regions whose note is neither on the disk nor on its way there. */
  #unwritten = new Set<number>();
  #onTheWay: ReadonlySet<number> = new Set();
  #writing: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #lastState: Promise<void> = Promise.resolve();

  constructor(store: RegionStore, state: CopyState, marks: Uint32Array, bytes = regionBytes) {
    this.bytes = bytes;
    this.#store = store;
    this.#state = state;
    this.#marks = marks;
    this.#mark = Math.max(1, state.common);
    for (const mark of marks) if (mark > this.#mark) this.#mark = mark;
  }

  get state(): CopyState {
    return this.#state;
  }

  /** Changes are noted with this mark. */
  get mark(): number {
    return this.#mark;
  }

  get marks(): Uint32Array {
    return this.#marks;
  }

  /** Whether something has changed in this mark. */
  get hasNews(): boolean {
    return this.#hasNews;
  }

  /** It never goes back. */
  raise(mark: number): void {
    if (mark > this.#mark) this.#hasNews = false;
    this.#mark = Math.max(this.#mark, mark);
  }

  setState(change: Partial<CopyState>): Promise<void> {
    const written = this.#lastState.then(async () => {
      const next = { ...this.#state, ...change };
      await this.#store.writeState(next);
      this.#state = next;
    });
    this.#lastState = written.catch(() => undefined);
    return written;
  }

  /** Called before a part of the volume changes. Resolves when its note is on the disk; undefined when it is there already. */
  note(at: number, length: number): Promise<void> | undefined {
    const [first, last] = [Math.floor(at / this.bytes), Math.floor((at + length - 1) / this.bytes)];
    if (last >= this.#marks.length) this.#extend(last + 1);
    this.#hasNews = true;
    let waits: Promise<void> | undefined;
    for (let region = first; region <= last; region++) {
      if (this.#marks[region] !== this.#mark) {
        this.#marks[region] = this.#mark;
        this.#unwritten.add(region);
      }
      if (this.#onTheWay.has(region)) waits ??= this.#writing;
    }
    for (let region = first; region <= last; region++) if (this.#unwritten.has(region)) return this.#written();
    return waits;
  }

  #extend(regions: number): void {
    const marks = new Uint32Array(regions);
    marks.set(this.#marks);
    this.#marks = marks;
  }

  /** Notes that come while others are written are written together afterwards. */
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
    this.#onTheWay = regions;
    try {
      for (const page of new Set([...regions].map((region) => Math.floor(region / notesAtOnce)))) {
        const first = page * notesAtOnce;
        await this.#store.writeMarks(first, this.#marks.slice(first, first + notesAtOnce));
      }
    } catch (error) {
      for (const region of regions) this.#unwritten.add(region);
      throw error;
    } finally {
      this.#onTheWay = new Set();
    }
  }
}

/** Regions in which two copies may differ, by what both have noted. */
export function unsureRegions(ours: Regions, theirs: { state: CopyState; marks: Uint32Array }): number[] {
  const isSameLine = ours.state.line === theirs.state.line;
  const since = isSameLine ? Math.max(1, Math.min(ours.state.common, theirs.state.common)) : 1;
  const found: number[] = [];
  for (let region = 0; region < Math.max(ours.marks.length, theirs.marks.length); region++) {
    if ((ours.marks[region] ?? 0) >= since || (theirs.marks[region] ?? 0) >= since) found.push(region);
  }
  return found;
}
