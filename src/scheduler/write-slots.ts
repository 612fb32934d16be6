/** Limits the scheduler's concurrent writes. Those that hang, as on a webhook, take at most half of the slots. */
import type { Clock } from '../lib/time/clock.ts';

/** The limit on writes that make progress; further decisions wait. So many that bindings queue up during a log write and share the next entry. */
const writesMax = 128;
/** An older write no longer counts against the limit, up to as many again. */
export const stuckMs = 500;

export interface Slot {
  readonly namespace: string;
  sinceMs: number;
}

export class WriteSlots {
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #taken = new Set<Slot>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasFree(): boolean {
    const { size } = this.#taken;
    return size < writesMax || size - Math.min(this.#stuck().length, writesMax) < writesMax;
  }

  /** The second half of the slots is for namespaces without stuck writes. */
  admits(namespace: string): boolean {
    return this.#taken.size < writesMax || !this.#stuck().some((slot) => slot.namespace === namespace);
  }

  take(slot: Slot): void {
    slot.sinceMs = this.#clock.monotonicMs();
    this.#taken.add(slot);
  }

  release(slot: Slot): void {
    this.#taken.delete(slot);
  }

  #stuck(): Slot[] {
    const nowMs = this.#clock.monotonicMs();
    const stuck: Slot[] = [];
    for (const slot of this.#taken) {
      if (nowMs - slot.sinceMs < stuckMs) break;
      stuck.push(slot);
    }
    return stuck;
  }
}
