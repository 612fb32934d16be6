/** Waiting keys, in lanes that take turns. Within a lane, the first key in is the first out. */

export interface Lane {
  /** Empty for keys outside namespaces. */
  readonly namespace: string;
  /** The last run of its keys waited long, and then failed. */
  readonly isStuck: boolean;
}

/** A FIFO set of keys. */
class KeyFifo extends Set<string> {
  /** Stays at the first key. A new iterator would step over all keys deleted since V8 last compacted the set. */
  readonly #order = this.values();

  /** The set must not be empty: an iterator that has reached the end sees no later keys. */
  take(): string {
    const key = this.#order.next().value as string;
    this.delete(key);
    return key;
  }
}

export class KeyLanes {
  /** The lanes that have keys, in the order of their turns. */
  readonly #lanes = new Map<string, { lane: Lane; keys: KeyFifo }>();
  readonly #laneIds = new Map<string, string>();

  get size(): number {
    return this.#laneIds.size;
  }

  /** A key that waits already keeps its place. */
  add(key: string, laneOf: (key: string) => Lane): void {
    if (this.#laneIds.has(key)) return;
    const lane = laneOf(key);
    const id = lane.isStuck ? `${lane.namespace}/stuck` : lane.namespace;

    const entry = this.#lanes.get(id) ?? { lane, keys: new KeyFifo() };
    entry.keys.add(key);
    this.#lanes.set(id, entry);
    this.#laneIds.set(key, id);
  }

  delete(key: string): void {
    const id = this.#laneIds.get(key);
    if (id === undefined) return;

    this.#laneIds.delete(key);
    const keys = this.#lanes.get(id)?.keys;
    keys?.delete(key);
    if (keys?.size === 0) this.#lanes.delete(id);
  }

  /** Takes a key from the first open lane, which then goes to the end. */
  take(isOpen: (lane: Lane) => boolean): { key: string; lane: Lane } | undefined {
    for (const [id, entry] of this.#lanes) {
      if (!isOpen(entry.lane)) continue;

      const key = entry.keys.take();
      this.#laneIds.delete(key);
      this.#lanes.delete(id);
      if (entry.keys.size > 0) this.#lanes.set(id, entry);
      return { key, lane: entry.lane };
    }
    return undefined;
  }
}
