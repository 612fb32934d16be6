/** Bounds the work for one object. Rules, hosts, chains and settings multiply, so a small object can expand without limit. Pure. */
import { RoutingError } from './errors.ts';

/** The largest object that the API stores needs about half of it, unless it repeats its parts. */
export const objectBytesMax = 4 << 20;

export class Budget {
  #leftBytes = objectBytesMax;

  /** Counts a part that the object reads or yields, each time. Throws RoutingError once the budget is used up. */
  spend<T>(part: T): T {
    if (this.#leftBytes >= 0) this.#leftBytes -= JSON.stringify(part).length;
    if (this.#leftBytes >= 0) return part;

    const size = `more than ${objectBytesMax >> 20} MiB`;
    throw new RoutingError('TooLarge', `its rules and their settings expand to ${size}; split it into several objects`);
  }
}
