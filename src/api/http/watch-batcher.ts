/**
 * Batches writes to large groups of identical watches: every node watches all Nodes and endpoints, and an event costs one write
 * per watch. The delay grows with the group size. The first event after a pause is sent at once.
 */

/**
 * `eachMs` is the delay per watch in a group, which caps it at 2,000, 1,000 or 500 writes per second. Groups up to `sizeMin` are
 * not batched. Each node has one watch of routes and two of Nodes. Nodes change most when the leader is busiest: while hundreds
 * of nodes join or miss heartbeats.
 */
const paces = {
  usual: { sizeMin: 100, eachMs: 0.5 },
  routes: { sizeMin: 50, eachMs: 1 },
  nodes: { sizeMin: 100, eachMs: 2 },
};

export interface WatchGroup {
  /** Minimum interval between writes to one of the group's watches. */
  pauseMs(): number;
  leave(): void;
}

/** The watches of a connection flush together, since a packet costs more than its content. */
export class ConnectionBatch {
  writtenMs = Number.NEGATIVE_INFINITY;
  /** The flush functions of watches with pending events. */
  readonly waiting = new Set<() => void>();
}

export class WatchBatcher {
  readonly #batches = new WeakMap<object, ConnectionBatch>();
  readonly #sizes = new Map<string, number>();

  /** Watches with the same `collection` get the same events. */
  enter(collection: string, pace: keyof typeof paces = 'usual'): WatchGroup {
    const change = (by: number) => {
      const size = this.#size(collection) + by;
      if (size > 0) this.#sizes.set(collection, size);
      else this.#sizes.delete(collection);
    };
    change(1);
    const { sizeMin, eachMs } = paces[pace];
    return {
      pauseMs: () => (this.#size(collection) > sizeMin ? this.#size(collection) * eachMs : 0),
      leave: () => change(-1),
    };
  }

  batchOf(connection: object): ConnectionBatch {
    return this.#batches.getOrInsertComputed(connection, () => new ConnectionBatch());
  }

  #size(collection: string): number {
    return this.#sizes.get(collection) ?? 0;
  }
}
