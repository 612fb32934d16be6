/** How much of the state each namespace takes, whatever the kinds. It reads only keys and lengths. */
import { countedSize } from '../../store/counted-size.ts';
import type { StoreReader, StoreRecord, Watch } from '../../store/types.ts';
import { followPrefix } from '../objects/follow-prefix.ts';

export const eventsPrefix = '/registry/core/events/';
const quotasPrefix = '/registry/core/resourcequotas/';

/** Bytes by namespace. */
class Sums {
  readonly byNamespace = new Map<string, number>();
  total = 0;

  of(namespace: string): number {
    return this.byNamespace.get(namespace) ?? 0;
  }

  add(namespace: string, bytes: number): void {
    const sum = this.of(namespace) + bytes;
    if (sum === 0) this.byNamespace.delete(namespace);
    else this.byNamespace.set(namespace, sum);
    this.total += bytes;
  }
}

/** Events are counted apart, because they give way to other objects. */
class Tally {
  readonly objects = new Sums();
  readonly events = new Sums();
  /** Also among the objects. Writes to a namespace without quotas need not look for one. */
  readonly quotas = new Sums();

  add(key: string, bytes: number): void {
    const namespace = namespaceOfKey(key);
    if (namespace === undefined) return;

    (key.startsWith(eventsPrefix) ? this.events : this.objects).add(namespace, bytes);
    if (key.startsWith(quotasPrefix)) this.quotas.add(namespace, bytes);
  }
}

/** Undefined for a cluster-scoped object. */
export function namespaceOfKey(key: string): string | undefined {
  const parts = key.split('/');
  return parts.length > 5 ? parts[4] : undefined;
}

export class NamespaceSizes {
  stored = new Tally();
  /** The growth of this node's writes that are not applied yet. */
  readonly pending = new Tally();
  readonly #listeners = new Set<(key: string) => void>();
  readonly #watch: Watch;

  constructor(store: StoreReader) {
    this.#watch = followPrefix(store, '/registry/', {
      onReset: (records) => {
        this.stored = new Tally();
        for (const record of records) this.stored.add(record.key, countedSize(record));
      },
      onEvents: (events) => {
        for (const { type, record, previous } of events) {
          this.#grow(
            record,
            type === 'delete' ? -countedSize(record) : countedSize(record) - (previous ? countedSize(previous) : 0),
          );
        }
      },
    });
  }

  /** Calls `listener` with the key of each object that is created or grows. Returns the function that stops it. */
  onGrowth(listener: (key: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  close(): void {
    this.#watch.cancel();
  }

  #grow({ key }: StoreRecord, bytes: number): void {
    if (bytes !== 0) this.stored.add(key, bytes);
    if (bytes > 0) for (const listener of this.#listeners) listener(key);
  }
}
