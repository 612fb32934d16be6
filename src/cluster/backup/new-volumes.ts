/** A volume that the last backup of the state lacks would not be restored. So its first backup makes an extra recovery point due. */
import { decodeJson } from '../../lib/text/bytes.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import { backedUpMs } from '../../machinery/volumes/backups.ts';
import type { BackupState } from '../../rpc/messages/backup.ts';
import type { StoreReader } from '../../store/types.ts';

/** How often the node that made the last backup checks for new volumes. It then waits as long, for those of the same command. */
export const newVolumesPollMs = 10_000;

/** A replaced or imported volume has a new ID. */
export function backedUpVolumeIds(store: StoreReader): string[] {
  const volumes = store.list('/registry/core/persistentvolumes/').records.map(({ value }) => decodeJson<PersistentVolume>(value));
  const backedUp = volumes.filter((volume) => volume.status?.phase === 'Bound' && backedUpMs(volume) !== undefined);
  return backedUp.map((volume) => seriesHistoryOf(volume)[0][0]);
}

export function hasNewVolumes({ last, volumeIds = [] }: BackupState): boolean {
  const saved = new Set(last?.volumeIds);
  return volumeIds.some((id) => !saved.has(id));
}

export class NewVolumes {
  readonly #clock: Clock;
  /** Monotonic time. */
  #seenMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Infinite while there are none. `waitMs` lets another node go first. */
  dueInMs(state: BackupState, waitMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    this.#seenMs = hasNewVolumes(state) ? (this.#seenMs ?? nowMs) : undefined;
    return Math.max(0, (this.#seenMs ?? Number.POSITIVE_INFINITY) + newVolumesPollMs + waitMs - nowMs);
  }
}
