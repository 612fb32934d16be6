/**
 * Finds the watchers of an event by looking up its key's prefix at each watched length. The cost depends on the number of
 * distinct lengths, not of watchers.
 */
import type { StoreEvent, Watch, WatchListener } from './types.ts';

export interface Watcher {
  readonly prefix: string;
  readonly listener: WatchListener;
  /** Everything up to this revision was delivered. */
  revision: number;
  cancelled: boolean;
}

export class WatchIndex {
  readonly #byPrefix = new Map<string, Set<Watcher>>();
  /** The lengths of the watched prefixes, and how many prefixes have each. */
  readonly #lengths = new Map<number, number>();
  /** Counts by length and last character, which avoids most prefix lookups. */
  readonly #ends = new Map<number, number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(watcher: Watcher): Watch {
    let group = this.#byPrefix.get(watcher.prefix);
    if (!group) {
      group = new Set();
      this.#byPrefix.set(watcher.prefix, group);
      this.#count(watcher.prefix, 1);
    }
    group.add(watcher);
    this.#size++;
    return { cancel: () => this.#remove(watcher) };
  }

  /** Gives each watcher its events of one transaction. Watchers of one prefix share the array. */
  deliver(events: readonly StoreEvent[], revision: number): void {
    if (this.#size === 0) return;
    const matches = new Map<Set<Watcher>, StoreEvent[]>();
    for (const event of events) {
      const { key } = event.record;
      for (const length of this.#lengths.keys()) {
        if (length > key.length || !this.#ends.has(endOf(key, length))) continue;
        const group = this.#byPrefix.get(length === key.length ? key : key.slice(0, length));
        if (!group) continue;
        const matched = matches.get(group);
        if (matched) matched.push(event);
        else matches.set(group, [event]);
      }
    }
    for (const [group, matched] of matches) {
      for (const watcher of group) {
        // A watch that a listener has opened during this delivery has got these events from the history.
        if (watcher.cancelled || watcher.revision >= revision) continue;
        watcher.revision = revision;
        callListener(() => watcher.listener.onEvents(matched));
      }
    }
  }

  endAll(reason: 'restored' | 'closed'): void {
    const watchers = [...this.#byPrefix.values()].flatMap((group) => [...group]);
    this.#byPrefix.clear();
    this.#lengths.clear();
    this.#ends.clear();
    this.#size = 0;
    for (const watcher of watchers) {
      if (watcher.cancelled) continue;
      watcher.cancelled = true;
      callListener(() => watcher.listener.onEnd(reason));
    }
  }

  #remove(watcher: Watcher): void {
    if (watcher.cancelled) return;
    watcher.cancelled = true;
    const group = this.#byPrefix.get(watcher.prefix);
    if (!group?.delete(watcher)) return;
    this.#size--;
    if (group.size > 0) return;
    this.#byPrefix.delete(watcher.prefix);
    this.#count(watcher.prefix, -1);
  }

  #count(prefix: string, by: 1 | -1): void {
    count(this.#lengths, prefix.length, by);
    count(this.#ends, endOf(prefix, prefix.length), by);
  }
}

const endOf = (key: string, length: number): number => (length === 0 ? 0 : (length << 16) | key.charCodeAt(length - 1));

function count(counts: Map<number, number>, key: number, by: number): void {
  const sum = (counts.get(key) ?? 0) + by;
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}

/** A listener must not throw. If one does, the state machine stays intact, and the process crashes right after. */
export function callListener(call: () => void): void {
  try {
    call();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
