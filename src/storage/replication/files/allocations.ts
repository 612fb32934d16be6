/** The preallocated ranges of a file, rounded outwards to whole units. Pure. */
import type { Extent } from '../protocol/volume-replica.ts';

const unitBytes = 1 << 20;

export class Allocations {
  /** 1 for each unit that is allocated at least in part. It ends with a 0. */
  #units = new Uint8Array(1);

  add(at: number, length: number): void {
    const end = Math.ceil((at + length) / unitBytes);
    if (end >= this.#units.length) this.#units = new Uint8Array(this.#units.buffer.transfer(end + 1));
    this.#units.fill(1, Math.floor(at / unitBytes), end);
  }

  remove(at: number, length: number): void {
    this.#units.fill(0, Math.ceil(at / unitBytes), Math.floor((at + length) / unitBytes));
  }

  *ranges(): Generator<Extent> {
    for (let first = this.#units.indexOf(1); first >= 0;) {
      const end = this.#units.indexOf(0, first);
      yield { from: first * unitBytes, to: end * unitBytes };
      first = this.#units.indexOf(1, end);
    }
  }
}
