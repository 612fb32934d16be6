/** Measures how much of the time applications wait for this node's volumes. Resyncs use what they leave free. */
import type { Clock } from '../../../lib/time/clock.ts';

/** For each block device of a volume, the total time in which it had requests in flight. */
export type DeviceBusyMs = () => ReadonlyMap<string, number>;

const sampleIntervalMs = 1_000;

export class ApplicationLoad {
  readonly #clock: Clock;
  readonly #devices: DeviceBusyMs;
  #flushes = 0;
  /** The total time with a flush in flight, up to `#countedMs`. */
  #flushingMs = 0;
  #countedMs = 0;
  #sample = { atMs: Number.NEGATIVE_INFINITY, busyMs: new Map<string, number>(), load: 0 };

  constructor(clock: Clock, devices: DeviceBusyMs = () => new Map()) {
    this.#clock = clock;
    this.#devices = devices;
  }

  /** Counts the flush of a replica. On a follower, no device shows it. */
  async during(flush: Promise<void>): Promise<void> {
    this.#count(1);
    try {
      await flush;
    } finally {
      this.#count(-1);
    }
  }

  /** From 0 to 1, since the last sample. Nothing is read while nobody takes samples. */
  measure(): number {
    const last = this.#sample;
    const atMs = this.#clock.monotonicMs();
    if (atMs - last.atMs < sampleIntervalMs) return last.load;

    this.#count(0);
    const busyMs = new Map(this.#devices()).set('flushes', this.#flushingMs);
    const addedMs = [...busyMs].map(([name, ms]) => ms - (last.busyMs.get(name) ?? ms));
    this.#sample = { atMs, busyMs, load: Math.min(1, Math.max(...addedMs) / (atMs - last.atMs)) };
    return this.#sample.load;
  }

  #count(change: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#flushes > 0) this.#flushingMs += nowMs - this.#countedMs;
    this.#countedMs = nowMs;
    this.#flushes += change;
  }
}
