/** Bounds the work for one object. Rules, hosts, chains and settings multiply, so a small object can expand without limit. Pure. */

import { sizeText } from '../lib/text/size-text.ts';
import { RoutingError } from './errors.ts';

/** The largest object that the API stores needs about half of it, unless it repeats its parts. */
export const objectBytesMax = 4 << 20;

export class Budget {
  #leftBytes = objectBytesMax;

  /** Counts a part that the object reads or yields, each time. Throws RoutingError once the budget is used up. */
  spend<T>(part: T): T {
    this.spendBytes(this.#leftBytes < 0 ? 0 : JSON.stringify(part).length);
    return part;
  }

  /** For work whose result does not exist yet. */
  spendBytes(bytes: number): void {
    this.#leftBytes -= bytes;
    if (this.#leftBytes < 0) throw tooLarge;
  }
}

/** Made once: an object may go on to exceed it thousands of times, and each stack trace takes time. */
const tooLarge = new RoutingError(
  'TooLarge',
  `its rules and their settings expand to more than ${sizeText(objectBytesMax, 'amount')}; split it into several objects`,
);
