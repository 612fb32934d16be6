/**
 * On-demand label indexes for large collections. Autoscalers and operators repeatedly list each workload's pods; a label is
 * indexed only while they do. An index may have false positives (the key outside the labels), so callers must still check.
 */

import { SetMap } from '../../lib/collections/set-map.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { compareKeys } from '../../store/index.ts';
import type { ListResult, StoreReader, StoreRecord, Watch } from '../../store/types.ts';
import { membersNamed } from './stored-members.ts';

/** Scanning fewer objects costs little more than the request itself. */
export const indexedFrom = 200;
const labelsMax = 64;
/** Autoscalers poll every 15 s. */
const unusedMsMax = 60_000;
const valueLengthMax = 63;

interface IndexRequest {
  atMs: number;
  /** Built on the second request: users often list only once. */
  index?: { keys: SetMap<string>; watch: Watch };
}

export class LabelIndexes {
  readonly #store: StoreReader;
  readonly #clock: Clock;
  /** The indexes, by the prefix of the collection and the name of the label. */
  readonly #requested = new Map<string, IndexRequest>();

  constructor(store: StoreReader, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** The current records that may have all these labels. Undefined when a full scan is needed. */
  list(prefix: string, labels: Readonly<Record<string, string>>): ListResult | undefined {
    const demanded = Object.entries(labels);
    if (demanded.length === 0) return undefined;
    const { revision, remaining } = this.#store.list(prefix, { limit: 1 });
    if (remaining < indexedFrom) return undefined;
    for (const [id, requested] of this.#requested) if (this.#isUnused(requested)) this.#forget(id);
    const found = demanded.flatMap(([name, value]) => this.#indexOf(prefix, name)?.get(value) ?? []);
    const [rarest] = found.sort((a, b) => a.size - b.size);
    // Sorting and looking up many keys is slower than a full scan.
    if (!rarest || rarest.size > remaining / 4) return undefined;
    return { records: [...rarest].sort(compareKeys).flatMap((key) => this.#store.get(key) ?? []), revision, remaining: 0 };
  }

  #indexOf(prefix: string, name: string): SetMap<string> | undefined {
    const id = `${prefix} ${name}`;
    const atMs = this.#clock.monotonicMs();
    const requested = this.#requested.get(id);
    if (!requested) {
      if (this.#requested.size < labelsMax) this.#requested.set(id, { atMs });
      return undefined;
    }
    requested.atMs = atMs;
    requested.index ??= this.#buildIndex(prefix, name, {
      isUnused: () => this.#isUnused(requested),
      end: () => this.#forget(id),
    });
    return requested.index.keys;
  }

  #buildIndex(
    prefix: string,
    name: string,
    { isUnused, end }: { isUnused(): boolean; end(): void },
  ): NonNullable<IndexRequest['index']> {
    const keys = new SetMap<string>();
    const membersIn = membersNamed(name);
    const add = (record: StoreRecord) => {
      for (const value of membersIn(record)) if (value.length <= valueLengthMax) keys.add(value, record.key);
    };
    const { records, revision } = this.#store.list(prefix);
    records.forEach(add);
    const watch = this.#store.watch(prefix, revision, {
      onEvents(events) {
        if (isUnused()) return end();
        for (const { type, record, previous } of events) {
          if (previous) for (const value of membersIn(previous)) keys.remove(value, record.key);
          if (type === 'put') add(record);
        }
      },
      onEnd: end,
    });
    return { keys, watch };
  }

  #isUnused({ atMs }: IndexRequest): boolean {
    return this.#clock.monotonicMs() - atMs > unusedMsMax;
  }

  #forget(id: string): void {
    this.#requested.get(id)?.index?.watch.cancel();
    this.#requested.delete(id);
  }
}
