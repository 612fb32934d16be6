/**
 * How often watches are written to when there are many of the same: each machine follows all Nodes and all endpoints, and an event costs a write for each
 * of them. While events follow each other they are gathered, the longer the more watches there are. The first event after a pause goes at once.
 */

/**
 * `eachMs` is the pause for each watch of a crowd, which then costs at most 2,000, 1,000 or 500 writes a second. Up to `sizeMin` watches are told of
 * each event. A machine has one watch of routes and two of Nodes. Nodes change most when the leader has the least time: while hundreds of machines
 * come or are late.
 */
const paces = {
  usual: { sizeMin: 100, eachMs: 0.5 },
  routes: { sizeMin: 50, eachMs: 1 },
  nodes: { sizeMin: 100, eachMs: 2 },
};

export interface Crowd {
  /** The shortest time between two writes to one of its watches. */
  pauseMs(): number;
  leave(): void;
}

/** The watches of a connection share their pauses and write together, since a packet costs more than what is in it. */
export class Gathering {
  writtenMs = Number.NEGATIVE_INFINITY;
  /** Each writes what its watch has held back. */
  readonly waiting = new Set<() => void>();
}

export class Crowds {
  readonly #gatherings = new WeakMap<object, Gathering>();
  readonly #sizes = new Map<string, number>();

  /** `collection`: all watches with the same one get the same events. */
  enter(collection: string, pace: keyof typeof paces = 'usual'): Crowd {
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

  gatheringOf(connection: object): Gathering {
    const gathering = this.#gatherings.get(connection) ?? new Gathering();
    this.#gatherings.set(connection, gathering);
    return gathering;
  }

  #size(collection: string): number {
    return this.#sizes.get(collection) ?? 0;
  }
}
