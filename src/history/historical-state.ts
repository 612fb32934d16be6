/** A read-only store at a historical revision. */
import { StoreError } from '../store/errors.ts';
import { compareKeys } from '../store/ordered-records.ts';
import type {
  ClusterStore,
  ListOptions,
  ListResult,
  StoreReader,
  StoreRecord,
  TransactionResult,
  Watch,
} from '../store/types.ts';

export class HistoricalState implements ClusterStore {
  readonly revision: number;
  readonly #byKey: ReadonlyMap<string, StoreRecord>;
  readonly #ordered: readonly StoreRecord[];

  constructor(revision: number, records: ReadonlyMap<string, StoreRecord>) {
    this.revision = revision;
    this.#byKey = records;
    this.#ordered = [...records.values()].sort((a, b) => compareKeys(a.key, b.key));
  }

  get local(): StoreReader {
    return this;
  }

  get compactedRevision(): number {
    return this.revision;
  }

  get size(): number {
    return this.#ordered.length;
  }

  get(key: string): StoreRecord | undefined {
    return this.#byKey.get(key);
  }

  list(prefix: string, { startAfter, limit = Number.POSITIVE_INFINITY, revision = this.revision }: ListOptions = {}): ListResult {
    if (revision !== this.revision) throw this.#elsewhere(revision);
    const isBefore = (key: string) =>
      startAfter !== undefined && compareKeys(startAfter, prefix) >= 0
        ? compareKeys(key, startAfter) <= 0
        : compareKeys(key, prefix) < 0;
    const first = this.#partitionPoint(isBefore);
    const end = this.#partitionPoint((key) => compareKeys(key, prefix) < 0 || key.startsWith(prefix));
    const records = this.#ordered.slice(first, Math.min(end, first + limit));
    return { records, revision, remaining: Math.max(0, end - first - records.length) };
  }

  /** The watch never fires. */
  watch(_prefix: string, afterRevision: number): Watch {
    if (afterRevision !== this.revision) throw this.#elsewhere(afterRevision);
    return { cancel: () => undefined };
  }

  async write(): Promise<TransactionResult> {
    throw new StoreError('Closed', 'a point-in-time view is read-only');
  }

  async barrier(): Promise<void> {}

  async waitForRevision(revision: number): Promise<void> {
    if (revision > this.revision) throw this.#elsewhere(revision);
  }

  /** The number of keys for which `isBefore` is true; they must come first. */
  #partitionPoint(isBefore: (key: string) => boolean): number {
    let low = 0;
    let high = this.#ordered.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#ordered[middle]!.key)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #elsewhere(revision: number): StoreError {
    const code = revision > this.revision ? 'FutureRevision' : 'Compacted';
    return new StoreError(code, `this is the state as of revision ${this.revision}, not ${revision}`, {
      revision,
      compactedRevision: this.revision,
      currentRevision: this.revision,
    });
  }
}
