/** Runs the scheduled backups of this node's volumes whose PVCs request them, one at a time. */
import { createHash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { BackupSettings } from '../../../backup/targets/index.ts';
import { withoutKeys } from '../../../backup/targets/s3-credentials.ts';
import { type Clock, delay } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { destroy } from '../../../lib/removal.ts';
import { periodLeftMs } from '../../../lib/stored-time.ts';
import type { Informer } from '../../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../../machinery/kind-types.ts';
import { backedUp, backedUpMs, backupSeries, claimDir, wantsBackup } from '../../../machinery/volumes/backups.ts';
import { isProvisioned, localVolumeOf } from '../../../machinery/volumes/local.ts';
import { moveOf } from '../../../machinery/volumes/moving.ts';
import type { ReadRecipient } from '../../api-queries.ts';
import { AgentError } from '../../errors.ts';
import type { Executor } from '../../host/types.ts';
import type { VolumeBackupOutcome, VolumeBackupTask } from './backup-process.ts';
import type { LocalDisk } from './local-disk.ts';

export interface ScheduledBackupsOptions {
  /** Undefined when no backup target is configured. */
  settings: (signal: AbortSignal) => Promise<BackupSettings | undefined>;
  disk: Pick<LocalDisk, 'snapshots'>;
  /** The agent's data directory. */
  dataDir: string;
  recipient: ReadRecipient;
  nodeName: string;
  volumes: Informer<PersistentVolume>;
  annotate: (volume: PersistentVolume, annotations: Record<string, string | null>) => Promise<void>;
  warn: (volume: PersistentVolume, reason: string, message: string) => void;
  save: (task: VolumeBackupTask, signal: AbortSignal) => Promise<VolumeBackupOutcome>;
  clock: Clock;
  logger: Logger;
}

const pollIntervalMs = 30_000;
const retryMsMax = 300_000;
const saveMsMax = 24 * 3_600_000;
const unconfigured = 'backup.to is not set; to set it: kubectl edit clustersettings';

export class ScheduledBackups {
  readonly #options: ScheduledBackupsOptions;
  /** When each failed backup is retried (monotonic time). */
  readonly #retriesMs = new Map<string, number>();
  #current: { name: string; stop: AbortController } | undefined;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    options.volumes.onChange(({ type, object }) => {
      if (type === 'deleted') this.#retriesMs.delete(object.metadata.name);
      const isGone = type === 'deleted' || !this.#isHere(object);
      // The volume's next node writes to the same backups.
      if (isGone && this.#current?.name === object.metadata.name)
        this.#current.stop.abort(new Error('the volume is moving to another node'));
    });
  }

  /** Resolves when the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      await this.#round(signal).catch((error: unknown) => {
        if (!signal.aborted) logger.debug({ error }, 'failed to get the backup target from the daemon');
      });
      await delay(clock, pollIntervalMs, signal).catch(() => undefined);
    }
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { volumes } = this.#options;
    for (const { metadata } of volumes.list()) {
      const wanted = () => {
        const volume = volumes.get(undefined, metadata.name);
        return volume && this.#isWanted(volume) ? volume : undefined;
      };
      if (!wanted()) continue;
      // Read each time, since the previous volume may have taken hours.
      const settings = await this.#options.settings(signal);
      signal.throwIfAborted();
      const volume = wanted();
      if (volume && this.#isDue(volume, settings)) await this.#save(volume, settings, signal);
    }
  }

  #isHere(volume: PersistentVolume): boolean {
    return localVolumeOf(volume)?.node === this.#options.nodeName && !moveOf(volume) && isProvisioned(volume);
  }

  #isWanted(volume: PersistentVolume): boolean {
    const retryMs = this.#retriesMs.get(volume.metadata.name) ?? 0;
    return wantsBackup(volume) && this.#isHere(volume) && retryMs <= this.#options.clock.monotonicMs();
  }

  #isDue(volume: PersistentVolume, settings: BackupSettings | undefined): boolean {
    return periodLeftMs(backedUpMs(volume) ?? 0, settings?.everyMs ?? 0, this.#options.clock.wallMs()) === 0;
  }

  async #save(volume: PersistentVolume, settings: BackupSettings | undefined, signal: AbortSignal): Promise<void> {
    const { clock, logger, warn, annotate } = this.#options;
    const { name } = volume.metadata;
    const stop = new AbortController();
    this.#current = { name, stop };
    try {
      if (!settings) throw new AgentError('Volume', unconfigured);
      const savedMs = clock.wallMs();
      const outcome = await this.#write(volume, settings, savedMs, AbortSignal.any([signal, stop.signal]));
      logger.info({ volume: name, to: settings.place.to, ...outcome }, 'volume backup completed');
      this.#retriesMs.delete(name);
      await annotate(this.#options.volumes.get(undefined, name) ?? volume, { [backedUp]: new Date(savedMs).toISOString() });
      const { unremoved } = outcome;
      if (unremoved)
        warn(volume, 'BackupFailed', `The volume was backed up, but its old backups could not be pruned: ${unremoved}`);
    } catch (error) {
      if (signal.aborted) return;
      this.#retriesMs.set(name, clock.monotonicMs() + Math.min(settings?.everyMs ?? retryMsMax, retryMsMax));
      if (stop.signal.aborted) return;
      logger.warn({ volume: name, error }, 'volume backup failed; retrying later');
      warn(volume, 'BackupFailed', `Volume backup failed: ${errorMessage(error)}`);
    } finally {
      this.#current = undefined;
    }
  }

  async #write(volume: PersistentVolume, { place, keep }: BackupSettings, savedMs: number, signal: AbortSignal) {
    const { disk, save, nodeName, dataDir, logger } = this.#options;
    const { name, annotations } = volume.metadata;
    const recipient = await this.#options.recipient(signal);
    const { namespace = '', name: claim = '' } = volume.spec?.claimRef ?? {};
    const copy = await disk.snapshots.take(localVolumeOf(volume)!.handle, signal, 'temporary');
    try {
      const task: VolumeBackupTask = {
        place,
        ...(recipient && { owner: { recipient, secretFile: join(dataDir, 'backup-names') } }),
        ...(recipient === undefined && { isUndecided: true }),
        dir: claimDir(namespace, claim),
        id: createHash('sha256')
          .update(name)
          .update(annotations?.[backupSeries] ?? '')
          .digest('hex')
          .slice(0, 8),
        keep,
        file: copy,
        savedMs,
        about: { namespace, claim, node: nodeName, volumeMode: volume.spec?.volumeMode ?? 'Filesystem' },
      };
      const removal = { reason: { type: 'retention', setting: 'backup.keep' }, logger } as const;
      return await destroy(`backups ${task.dir}/*-${task.id} beyond the latest ${keep}`, removal, () => save(task, signal));
    } finally {
      await rm(copy, { force: true });
    }
  }
}

const entry = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? './backup-process.ts' : './volume-backup.js', import.meta.url),
);

/** Runs the backup in a separate process. */
export const savedByProcess =
  (executor: Executor) =>
  async (task: VolumeBackupTask, signal: AbortSignal): Promise<VolumeBackupOutcome> => {
    const { task: shown, env } = withoutKeys(task);
    const args = ['--max-semi-space-size=2', '--disable-warning=ExperimentalWarning', entry, JSON.stringify(shown)];
    const { exitCode, stdout, stderr } = await executor.run(process.execPath, args, { env, timeoutMs: saveMsMax, signal });
    if (exitCode !== 0) throw new AgentError('Volume', stderr.trim() || `the backup process exited with ${exitCode}`);
    return JSON.parse(stdout) as VolumeBackupOutcome;
  };
