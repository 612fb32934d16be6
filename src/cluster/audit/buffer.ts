/** The entries that a node has not stored yet. Pure. */

import {
  type AuditEntry,
  addRepetition,
  entryBytes,
  repetitionKey,
  repetitionMs,
  type Tally,
  withinBytes,
} from '../../api/audit/entries.ts';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';

/** At twice this size, the buffer shrinks to it: the busiest clients' requests are then only counted. */
export const auditBufferBytes = 256 << 10;
/** Beyond this, the oldest stored entries are forgotten, which only makes their next repetitions urgent. */
const storedKeysMax = 2_000;

export class EntryBuffer {
  /** False while its entries only raise counts in the store. */
  hasNew = false;
  #entries = new Map<string, AuditEntry>();
  #bytes = 0;
  #batch = { isOpen: true };
  /** When the entries of the last batches ended, by their keys. */
  readonly #stored = new BoundedMap<string, number>('stored audit entries', storedKeysMax);

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  add(entry: AuditEntry): Tally {
    const batch = this.#batch;
    const key = repetitionKey(entry);
    const earlier = this.#entries.get(key);
    if (earlier) {
      addRepetition(earlier, entry);
      return { entry: earlier, batch };
    }

    this.#entries.set(key, entry);
    this.#bytes += entryBytes(entry);
    if (this.#bytes > 2 * auditBufferBytes) this.#shrink();
    this.hasNew ||= entry.firstMs - (this.#stored.get(key) ?? Number.NEGATIVE_INFINITY) > repetitionMs;
    return { entry, batch };
  }

  take(): AuditEntry[] {
    const taken = this.#entries;
    this.#entries = new Map();
    this.#bytes = 0;
    this.hasNew = false;
    this.#endTallies();

    for (const [key, { lastMs }] of taken) this.#stored.set(key, lastMs);
    return [...taken.values()];
  }

  #shrink(): void {
    const kept = new Set(withinBytes([...this.#entries.values()], auditBufferBytes));
    // Keys are costly, so those of the remaining entries are reused.
    for (const [key, entry] of this.#entries) if (!kept.delete(entry)) this.#entries.delete(key);
    for (const counter of kept) this.#entries.set(repetitionKey(counter), counter);
    this.#bytes = auditBufferBytes;
    this.#endTallies();
  }

  #endTallies(): void {
    this.#batch.isOpen = false;
    this.#batch = { isOpen: true };
  }
}
