/** Runs the scheduled and requested backups of this node's volumes, a pod's volumes together. */

import { randomUUID } from 'node:crypto';
import type { BackupSettings } from '../../backup/target.ts';
import type { SavedClaim } from '../../backup/volumes/manifest.ts';
import type { BackupOutcome } from '../../backup/volumes/series.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { destroy } from '../../lib/removal.ts';
import { delay, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { persistentVolumeClaims, pods } from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import {
  type BackupResponse,
  backedUp,
  backupAttempt,
  backupDamage,
  backupFailure,
  backupHold,
  backupMemoryOf,
  backupProgress,
  backupResponse,
  backupRetry,
  backupSalt,
  backupTarget,
  backupTargetMissing,
  backupTargetOf,
  backupVerified,
  damageText,
  openRequestOf,
  type VolumeBackupTarget,
  wantsBackup,
} from '../../machinery/volumes/backups.ts';
import { isProvisioned, localVolumeOf } from '../../machinery/volumes/local.ts';
import { moveOf } from '../../machinery/volumes/moving.ts';
import { hasRestoredData } from '../../machinery/volumes/restoring.ts';
import type { CaptureProgress } from '../capture/capture-process.ts';
import type { BackupTask } from '../capture/tasks.ts';
import { StorageError } from '../errors.ts';
import { BackupJobs, preempted, targetChanged } from './backup-jobs.ts';
import { groupOf, isDue, placeFor, savedClaim, seriesOf } from './backup-plan.ts';
import { BackupPruning, type BackupPruningOptions, currentVolume } from './backup-pruning.ts';
import type { ReadRecipient } from './node-queries.ts';

type Annotations = Record<string, string | null>;

export interface ScheduledBackupsOptions extends BackupPruningOptions {
  recipient: ReadRecipient;
  nodeName: string;
  volumes: Informer<PersistentVolume>;
  warn: (volume: PersistentVolume, reason: string, message: string) => void;
}

const notRunning: Annotations = { [backupProgress]: null, [backupRetry]: null };
const pollIntervalMs = 30_000;
/** Requests for the volumes of one pod arrive one by one, and should share a backup. */
const gatherMs = 2_000;
const gatherPollMs = 50;
/** The name of a backup has whole seconds, and must not be that of the previous one. */
const nameTickMs = 1_000;
const retryMsMax = 300_000;
const unconfigured = 'backup.to is not set; to set it: kontiki setup backups TARGET';

export class ScheduledBackups {
  readonly #options: ScheduledBackupsOptions;
  /** The last attempt of each volume, and when it may be tried again (monotonic time). The informer cache may be stale. */
  readonly #attempts = new Map<string, { endedMs: number; nextMs: number; request: string | undefined; settings: string }>();
  /** How far the attempts since each volume's last backup have read. */
  readonly #readBytes = new Map<string, number>();
  /** Keeps a late progress report from following the result. */
  readonly #inOrder = mutex();
  readonly #jobs: BackupJobs;
  readonly #pruning: BackupPruning;
  #wake = new AbortController();
  /** When the latest request was seen (monotonic time). */
  #requestedMs = 0;

  constructor(options: ScheduledBackupsOptions) {
    this.#options = options;
    this.#jobs = new BackupJobs(options, (names, wasCancelled) => {
      const volumes = names.flatMap((name) => options.volumes.get(undefined, name) ?? []);
      if (wasCancelled || volumes.some((volume) => this.#hasNewRequest(volume))) this.#wake.abort();
    });
    this.#pruning = new BackupPruning(options, this.#jobs);
    options.volumes.onChange(({ type, object }) => {
      const { name } = object.metadata;
      if (type === 'deleted') {
        this.#attempts.delete(name);
        this.#readBytes.delete(name);
        this.#pruning.forget(name);
      }

      const isGone = type === 'deleted' || !this.#isHere(object);
      // The volume's next node writes to the same backups.
      if (isGone) this.#jobs.cancel(name, new Error(`volume ${name} is leaving this node`));
      if (isGone || this.#jobs.has(name) || !this.#hasNewRequest(object)) return;
      this.#requestedMs = options.clock.monotonicMs();
      this.#wake.abort();
    });
  }

  /** Resolves when the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger, volumes } = this.#options;
    while (!signal.aborted) {
      this.#wake = new AbortController();
      for (const { metadata } of volumes.list()) {
        await this.#consider(metadata.name, signal).catch((error: unknown) => {
          if (!signal.aborted) logger.debug({ volume: metadata.name, error }, 'volume backup postponed');
        });
      }

      const ownVolumes = () => this.#ownVolumes();
      await this.#pruning.startIfDue(ownVolumes, signal).catch((error: unknown) => logger.debug({ error }, 'pruning postponed'));

      await delayUnlessAborted(clock, pollIntervalMs, AbortSignal.any([signal, this.#wake.signal]));
    }
    await this.#jobs.ended();
  }

  async #consider(name: string, signal: AbortSignal): Promise<void> {
    const { volumes, client, clock, disk, nodeName } = this.#options;
    const volume = volumes.get(undefined, name);
    if (signal.aborted || !volume || !this.#isCandidate(volume) || this.#jobs.has(name)) return;

    // Read each time, since the previous volume may have taken hours.
    const isRequested = openRequestOf(volume) !== undefined;
    const settings = await this.#options.settings(signal).catch(async (error: unknown) => {
      if (isRequested) await this.#annotate(volume, responseTo(volume, { error: errorMessage(error) }));
      throw error;
    });
    const last = this.#attempts.get(name);
    if (!this.#hasNewRequest(volume) && last?.settings === versionOf(settings) && clock.monotonicMs() < last.nextMs) return;
    if (!isRequested && settings && !isDue(volume, settings, clock.wallMs())) return;

    const { items } = await client.list(pods, { fieldSelector: `spec.nodeName=${nodeName}`, signal });
    if (isRequested) await this.#gather(volume, items, signal);
    const candidates = () => volumes.list().filter((each) => this.#isCandidate(each));
    const currentGroup = () => groupOf(volume, candidates(), items);
    // Nobody waits for a scheduled backup. The backup itself reports a file that cannot be read.
    const mayOverlap = isRequested && (await disk.snapshots.mayOverlap(currentGroup().map(handleOf)).catch(() => false));
    // No wait may follow, or a volume could leave without cancelling its job.
    const group = currentGroup();
    const names = group.map(({ metadata }) => metadata.name);
    if (names.length === 0 || names.some((each) => this.#jobs.has(each))) return;
    await this.#jobs.start(names, settings, (cancelled) => this.#attempt(group, settings, signal, cancelled), mayOverlap);
  }

  /** Waits until all volumes of its pods are requested, or the others are not going to be. */
  async #gather(volume: PersistentVolume, pods: readonly Pod[], signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const areRequested = () => groupOf(volume, this.#ownVolumes(), pods).every((each) => this.#hasNewRequest(each));
    await poll({ clock, intervalMs: gatherPollMs, deadlineMs: this.#requestedMs + gatherMs, signal }, areRequested);
  }

  #ownVolumes(): PersistentVolume[] {
    return this.#options.volumes.list().filter((volume) => this.#isHere(volume));
  }

  #isHere(volume: PersistentVolume): boolean {
    return localVolumeOf(volume)?.node === this.#options.nodeName && !moveOf(volume) && isProvisioned(volume);
  }

  #isCandidate(volume: PersistentVolume): boolean {
    return this.#isHere(volume) && (wantsBackup(volume) || openRequestOf(volume) !== undefined);
  }

  #hasNewRequest(volume: PersistentVolume): boolean {
    const request = openRequestOf(volume);
    return request !== undefined && request !== this.#attempts.get(volume.metadata.name)?.request;
  }

  async #attempt(
    group: PersistentVolume[],
    settings: BackupSettings | undefined,
    signal: AbortSignal,
    cancelled: AbortSignal,
  ): Promise<void> {
    const { clock, logger, warn } = this.#options;
    const names = group.map(({ metadata }) => metadata.name);
    const holdOff = (delayMs: number) => {
      const endedMs = clock.monotonicMs();
      const nextMs = endedMs + Math.min(settings?.everyMs ?? delayMs, delayMs);
      const attempt = { endedMs, nextMs, settings: versionOf(settings) };
      for (const volume of group) this.#attempts.set(volume.metadata.name, { ...attempt, request: openRequestOf(volume) });
    };

    try {
      if (!settings) throw new StorageError('Volume', unconfigured);
      const stopped = AbortSignal.any([signal, cancelled]);
      const endedMs = Math.max(...names.flatMap((name) => this.#attempts.get(name)?.endedMs ?? []));
      await delay(clock, Math.max(0, endedMs + nameTickMs - clock.monotonicMs()), stopped);
      await this.#backUp(group, settings, stopped);
      holdOff(pollIntervalMs / 2);
    } catch (error) {
      if (signal.aborted) return;
      if (cancelled.reason === targetChanged || cancelled.reason === preempted) {
        // Requests stay open for the next attempt.
        for (const volume of group) await this.#annotate(volume, notRunning);
        return;
      }

      holdOff(retryMsMax);
      if (!cancelled.aborted) {
        logger.warn({ volumes: names, error }, 'volume backup failed; retrying later');
        for (const volume of group) warn(volume, 'BackupFailed', `Volume backup failed: ${errorMessage(error)}`);
      }
      const response = { error: errorMessage(error) };
      const missing = settings && errorCode(error) === 'NoRepository' ? settings.place.to : null;
      const failure: Annotations = { ...notRunning, [backupTargetMissing]: missing };
      if (settings && !cancelled.aborted) failure[backupFailure] = JSON.stringify({ ...response, failedMs: clock.wallMs() });
      await Promise.all(group.map((volume) => this.#annotate(volume, { ...failure, ...responseTo(volume, response) })));
    }
  }

  async #backUp(group: PersistentVolume[], settings: BackupSettings, signal: AbortSignal): Promise<void> {
    const { disk, logger, nodeName: node } = this.#options;
    const task = await this.#taskFor(group, settings, signal);
    for (const [index, volume] of group.entries())
      await this.#annotate(volume, {
        ...notRunning,
        [backupProgress]: '0%',
        [backupAttempt]: task.volumes[index]!.series.attempt!,
      });

    const report = (volume: PersistentVolume, annotations: Annotations) =>
      void this.#annotate(volume, annotations).catch((error: unknown) =>
        logger.debug({ error }, 'failed to report the progress of a backup'),
      );
    const onRetry = (message: string) => {
      for (const volume of group) report(volume, { [backupRetry]: message });
    };
    const readBefore = group.map(({ metadata }) => this.#readBytes.get(metadata.name) ?? 0);
    const onProgress = ({ volume, doneBytes, totalBytes }: CaptureProgress) => {
      const { name } = group[volume]!.metadata;
      // Each attempt reads from the start. If that used up its turn, a large volume would never get further.
      if (doneBytes <= readBefore[volume]!) this.#jobs.extendTurn(name);
      else this.#readBytes.set(name, doneBytes);

      const percent = Math.floor((100 * doneBytes) / Math.max(1, totalBytes));
      report(group[volume]!, { [backupProgress]: `${percent}%`, [backupRetry]: null });
    };
    const handles = group.map(handleOf);
    const removal = { reason: { type: 'retention', setting: 'backup.keep' }, logger } as const;
    const {
      backups = [],
      repository,
      holds = [],
      ...captured
    } = await destroy(`expired backups of ${handles.join(', ')}`, removal, () =>
      disk.snapshots.capture(handles, task, signal, { onProgress, onRetry }),
    );

    const savedAt = new Date(captured.savedMs).toISOString();
    const target: VolumeBackupTarget | undefined = repository && { ...repository, node, keySinceMs: settings.keySinceMs };
    for (const [index, outcome] of backups.entries()) {
      const volume = group[index]!;
      logger.info({ volume: volume.metadata.name, to: settings.place.to, ...outcome, ...captured }, 'volume backup completed');
      this.#readBytes.delete(volume.metadata.name);
      this.#pruning.record(volume.metadata.name, settings);
      this.#warnAbout(volume, outcome);
      await this.#annotate(volume, {
        [backedUp]: savedAt,
        [backupTarget]: target ? JSON.stringify(target) : null,
        [backupTargetMissing]: null,
        [backupAttempt]: null,
        [backupHold]: holds[index] ? JSON.stringify(holds[index]) : null,
        ...notRunning,
        [backupFailure]: null,
        [backupDamage]: outcome.damaged ? damageText(outcome.damaged) : null,
        ...(task.volumes[index]?.series.verifies && { [backupVerified]: savedAt }),
        ...responseTo(volume, { name: outcome.name, storedBytes: outcome.storedBytes }),
      });
    }
  }

  async #taskFor(group: PersistentVolume[], settings: BackupSettings, signal: AbortSignal): Promise<BackupTask> {
    const { nodeName: node, client, clock } = this.#options;
    const { clusterId, keep, calendar, guard } = settings;
    const place = placeFor(settings, this.#options.volumes.list(), node);
    const recipient = await this.#options.recipient(signal);
    const shared = { node, clusterId, group: randomUUID(), groupClaims: group.map(({ spec }) => spec?.claimRef?.name).join() };

    const volumes: BackupTask['volumes'] = [];
    const memories: BackupTask['memories'] = [];
    for (const cached of group) {
      const volume = await currentVolume(client, cached, signal);
      const memory = backupMemoryOf(volume);
      memories.push({ ...memory, repositoryId: backupTargetOf(volume)?.id });

      // An attempt that has failed may still have left a backup, so its value stays in use.
      const series = { ...seriesOf(volume, settings, clock.wallMs()), attempt: memory.attempt ?? randomUUID() };
      if (recipient) series.encryption = { recipient, salt: await this.#saltOf(volume) };

      const { namespace, claim } = series;
      const { volumeMode = 'Filesystem', claimRef } = volume.spec ?? {};
      const uids = { claimUid: claimRef?.uid, volumeUid: volume.metadata.uid };
      const about = { ...shared, ...uids, namespace, claim, volumeMode, isRestored: hasRestoredData(volume) };
      volumes.push({ series, about, claim: await this.#claimOf(volume, signal) });
    }

    return {
      type: 'backup',
      place,
      isUndecided: recipient === undefined,
      retention: { keep, ...calendar },
      volumes,
      guard,
      memories,
    };
  }

  async #saltOf(volume: PersistentVolume): Promise<string> {
    const known = volume.metadata.annotations?.[backupSalt];
    if (known) return known;

    const salt = randomUUID();
    await this.#annotate(volume, { [backupSalt]: salt });
    return salt;
  }

  /** The data is worth saving without it. */
  async #claimOf(volume: PersistentVolume, signal: AbortSignal): Promise<SavedClaim | undefined> {
    const { namespace, name = '', uid } = volume.spec?.claimRef ?? {};
    try {
      const claim = await this.#options.client.get(persistentVolumeClaims, name, { namespace, signal });
      return claim.metadata.uid === uid ? savedClaim(claim, volume) : undefined;
    } catch (error) {
      if (isReason(error, 'Forbidden') || isReason(error, 'NotFound')) return undefined;
      throw error;
    }
  }

  #warnAbout(volume: PersistentVolume, { damaged, damagedFiles, vanished, unlocked, unremoved }: BackupOutcome): void {
    const { warn } = this.#options;
    const fix = 'run kontiki backup verify';
    const where = damagedFiles?.length ? ` in ${damagedFiles.join(', ')}` : '';
    if (damaged)
      warn(volume, 'BackupDamaged', `Earlier backups had damaged data${where}, which the new one does not use: ${fix}`);
    if (vanished?.length)
      warn(
        volume,
        'BackupDamaged',
        `Earlier backups are missing from the target (${vanished.length}, such as ${vanished[0]}): ${fix}`,
      );

    if (unlocked) warn(volume, 'BackupFailed', `The volume was backed up, but not all its data is locked: ${unlocked}`);
    if (unremoved)
      warn(volume, 'BackupFailed', `The volume was backed up, but its old backups could not be pruned: ${unremoved}`);
  }

  #annotate(volume: PersistentVolume, annotations: Annotations): Promise<void> {
    return this.#inOrder(() => this.#options.annotate(volume, annotations));
  }
}

const handleOf = (volume: PersistentVolume): string => localVolumeOf(volume)!.handle;

/** Changes with the settings that can make a failed attempt succeed. */
function versionOf(settings: BackupSettings | undefined): string {
  return JSON.stringify({ ...settings, place: { ...settings?.place, known: undefined } });
}

/** `volume` is as it was when the backup began. A later request needs a later backup. */
function responseTo(volume: PersistentVolume, response: Omit<BackupResponse, 'request'>): Annotations {
  const request = openRequestOf(volume);
  return request === undefined ? {} : { [backupResponse]: JSON.stringify({ request, ...response }) };
}
