/** Forecasts when the node's disk and each of its volumes will be full. */
import type { Clock } from '../../../lib/clock.ts';
import { toldEveryMs } from '../../../machinery/volumes/filling-up.ts';
import { Trend } from './trend.ts';
import type { RoomOf } from './volume-room.ts';

export interface FillingUpOptions {
  clock: Clock;
  /** `inMs` is undefined when it will not be full soon. */
  tellOfDisk: (inMs: number | undefined) => Promise<void>;
  tellOfVolume: (handle: string, inMs: number | undefined) => Promise<void>;
}

export class FillingUp {
  readonly #options: FillingUpOptions;
  readonly #disk = new Trend();
  #volumes = new Map<string, Trend>();
  #toldMs = Number.NEGATIVE_INFINITY;

  constructor(options: FillingUpOptions) {
    this.#options = options;
  }

  /** Call periodically, also after a failed report. `free`: the disk's free bytes above its reserve. */
  async look(free: number, volumes: readonly RoomOf[]): Promise<void> {
    const { clock, tellOfDisk, tellOfVolume } = this.#options;
    const nowMs = clock.monotonicMs();
    // Space that is allocated to volumes but not yet written counts as free.
    this.#disk.note(
      nowMs,
      volumes.reduce((sum, { spare }) => sum + spare, free),
    );
    this.#volumes = new Map(volumes.map(({ handle }) => [handle, this.#volumes.get(handle) ?? new Trend()]));
    for (const { handle, spare, held } of volumes) this.#volumes.get(handle)?.note(nowMs, spare + held);
    if (nowMs - this.#toldMs < toldEveryMs) return;
    await tellOfDisk(this.#disk.endsInMs());
    for (const [handle, trend] of this.#volumes) await tellOfVolume(handle, trend.endsInMs());
    this.#toldMs = nowMs;
  }
}
