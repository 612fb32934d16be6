/** Prunes the backups of volumes that get no new one. Their retention may have changed, or a recovery point has expired. */
import { locationOf } from '../../backup/repository.ts';
import type { BackupSettings } from '../../backup/target.ts';
import { destroy } from '../../lib/removal.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { backupHold, backupMemoryOf, backupTargetOf, wantsBackup } from '../../machinery/volumes/backups.ts';
import { isMissing } from '../../machinery/volumes/lost.ts';
import type { PruneTask } from '../capture/tasks.ts';
import { StorageError } from '../errors.ts';
import type { BackupJobs, BackupJobsOptions } from './backup-jobs.ts';
import { seriesOf } from './backup-plan.ts';
import type { DiskSnapshots } from './disk-snapshots.ts';

export interface BackupPruningOptions extends BackupJobsOptions {
  disk: { snapshots: Pick<DiskSnapshots, 'capture' | 'mayOverlap'> };
  client: Client;
  /** Succeeds whatever else has changed in the volume. */
  annotate: (volume: PersistentVolume, annotations: Record<string, string | null>) => Promise<void>;
}

/** Each backup prunes too, so this waits until one is late. */
const graceMs = 3_600_000;

const rulesOf = ({ place, keep, calendar, guard }: BackupSettings): string =>
  JSON.stringify([locationOf(place), keep, calendar, guard]);

/** The informer's cache may lack the last backup, which would then count as foreign. */
export async function currentVolume(
  client: Client,
  { metadata }: PersistentVolume,
  signal: AbortSignal,
): Promise<PersistentVolume> {
  const volume = await client.get<PersistentVolume>(persistentVolumes, metadata.name, { signal });
  if (volume.metadata.uid !== metadata.uid) throw new StorageError('Volume', `volume ${metadata.name} was replaced`);
  return volume;
}

/** A lost volume's backups are all that is left of it. In a restored cluster they are the original's. */
const isPrunable = (volume: PersistentVolume): boolean =>
  volume.status?.phase === 'Bound' && !isMissing(volume) && (wantsBackup(volume) || backupTargetOf(volume) !== undefined);

export class BackupPruning {
  readonly #options: BackupPruningOptions;
  readonly #jobs: BackupJobs;
  /** By volume name; monotonic time. */
  readonly #last = new Map<string, { rules: string; atMs: number }>();

  constructor(options: BackupPruningOptions, jobs: BackupJobs) {
    this.#options = options;
    this.#jobs = jobs;
  }

  record(volume: string, settings: BackupSettings): void {
    this.#last.set(volume, { rules: rulesOf(settings), atMs: this.#options.clock.monotonicMs() });
  }

  forget(volume: string): void {
    this.#last.delete(volume);
  }

  async startIfDue(ownVolumes: () => PersistentVolume[], signal: AbortSignal): Promise<void> {
    const settings = ownVolumes().some(isPrunable) && (await this.#options.settings(signal));
    if (!settings) return;

    const due = ownVolumes().filter((volume) => isPrunable(volume) && this.#isDue(volume.metadata.name, settings));
    if (due.length === 0) return;

    const names = due.map(({ metadata }) => metadata.name);
    for (const name of names) this.record(name, settings);
    await this.#jobs.start(names, settings, (cancelled) => this.#prune(due, settings, AbortSignal.any([signal, cancelled])));
  }

  #isDue(volume: string, settings: BackupSettings): boolean {
    if (this.#jobs.has(volume)) return false;
    const last = this.#last.get(volume);
    return last?.rules !== rulesOf(settings) || this.#options.clock.monotonicMs() - last.atMs >= settings.everyMs + graceMs;
  }

  async #prune(cached: PersistentVolume[], settings: BackupSettings, signal: AbortSignal): Promise<void> {
    const { disk, client, annotate, clock, logger } = this.#options;
    const { place, keep, calendar, guard } = settings;
    const removal = { reason: { type: 'retention', setting: 'backup.keep' }, logger } as const;
    try {
      const volumes: PersistentVolume[] = [];
      for (const volume of cached) volumes.push(await currentVolume(client, volume, signal));
      const series = volumes.map((volume) => seriesOf(volume, settings, clock.wallMs()));
      const memories = volumes.map(backupMemoryOf);
      const task: PruneTask = { type: 'prune', place, retention: { keep, ...calendar }, volumes: series, guard, memories };

      const { holds = [], failures = [] } = await destroy(`expired volume backups in ${place.to}`, removal, () =>
        disk.snapshots.capture([], task, signal),
      );
      for (const [index, volume] of volumes.entries()) {
        const hold = holds[index] ? JSON.stringify(holds[index]) : null;
        if (hold !== (volume.metadata.annotations?.[backupHold] ?? null)) await annotate(volume, { [backupHold]: hold });
      }
      if (failures.length > 0) throw new StorageError('Volume', failures.join('; '));
    } catch (error) {
      if (!signal.aborted) logger.warn({ to: place.to, error }, 'failed to prune volume backups; retrying later');
    }
  }
}
