/**
 * Measures how long out-of-sync replicas on Ready nodes go without a resync, as on a full or hung disk. A resync that runs or is
 * queued stops the clock, however slow it is. It does not reset it, since a resync that keeps failing also runs for moments.
 */
import type { Clock } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { progressOf } from '../../machinery/volumes/mirrored.ts';
import type { ReplicaRecord } from '../../machinery/volumes/replica-record.ts';

interface Stall {
  /** The record's time, which tells one absence from the next. */
  since: string;
  totalMs: number;
  /** When it was last seen without a resync (monotonic time); undefined: the clock is stopped. */
  seenMs: number | undefined;
}

export class StalledReplicas {
  readonly #clock: Clock;
  /** By volume and node. A new leader starts from zero. */
  readonly #stalls = new Map<string, Map<string, Stall>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The total of each replica that has no resync now. Call this whenever the volume or one of its nodes changes. */
  measure(volume: PersistentVolume, record: ReplicaRecord, isReady: (node: string) => boolean): Record<string, number> {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#stalls.get(volume.metadata.name);
    const hasSource = record.current.some(isReady);
    const resyncs = record.writer === undefined ? {} : progressOf(volume);

    const stalls = Object.entries(record.behind).map(([node, { since }]): [string, Stall] => {
      const last = before?.get(node);
      const totalMs = last?.since === since ? last.totalMs + nowMs - (last.seenMs ?? nowMs) : 0;
      const isStalled = hasSource && isReady(node) && resyncs[node] === undefined;
      return [node, { since, totalMs, seenMs: isStalled ? nowMs : undefined }];
    });
    this.#stalls.set(volume.metadata.name, new Map(stalls));

    return Object.fromEntries(stalls.flatMap(([node, { totalMs, seenMs }]) => (seenMs === undefined ? [] : [[node, totalMs]])));
  }

  forget(volume: PersistentVolume): void {
    this.#stalls.delete(volume.metadata.name);
  }
}
