/** Publishes what this node knows about its replicas, in annotations of their PersistentVolumes and in Events. */

import { join } from 'node:path';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { serviceUnavailable } from '../../../machinery/values/status.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import { resyncProgressAnnotation } from '../../../machinery/volumes/mirrored.ts';
import { replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import {
  hungReplicas,
  keptDifferences,
  keptDifferencesOf,
  resyncSecondsLeft,
  unreachableReplicas,
} from '../../../machinery/volumes/replica-status.ts';
import { differencesDirOf } from '../files/kept-differences.ts';
import type { RescueStep, ServedVolume } from '../process/process-calls.ts';
import type { ReplicaFiles, ReplicaProcess } from '../process/replica-host.ts';
import { fileOf } from './replicas.ts';
import type { VolumeRecords } from './volume-record.ts';

export interface ReplicaReportsOptions {
  nodeName: string;
  process: Pick<ReplicaProcess, 'dir' | 'hasReplicas' | 'isUnsupported' | 'served' | 'call'>;
  files: Pick<ReplicaFiles, 'hasEntries' | 'sizeOf'>;
  records: Pick<VolumeRecords, 'annotate'>;
  warn(volume: PersistentVolume, reason: string, message: string): void;
  clock: Clock;
  logger: Logger;
}

/** Events expire, so one about a lasting condition is repeated. */
export const repeatEventMs = 30 * 60_000;

export class ReplicaReports {
  readonly #options: ReplicaReportsOptions;
  /** When each Event may be repeated (monotonic time), by volume and reason. */
  readonly #quietUntilMs = new Map<string, number>();
  readonly #resyncs: LoopHealth;
  /** By file. */
  readonly #rescues: LoopHealth;

  constructor(options: ReplicaReportsOptions) {
    this.#options = options;
    this.#resyncs = new LoopHealth('resyncs of replicas', options.logger);
    this.#rescues = new LoopHealth('saving deleted replica files', options.logger);
  }

  /** Call it periodically: what fails is left to the next call. */
  async publish(volumes: readonly PersistentVolume[]): Promise<void> {
    const { process, files, clock, logger } = this.#options;
    const logFailure = (error: unknown) => logger.debug({ error }, 'failed to report replica status');
    for (const [key, untilMs] of this.#quietUntilMs) if (untilMs <= clock.monotonicMs()) this.#quietUntilMs.delete(key);
    const replicated = volumes.filter((volume) => localVolumeOf(volume) && replicaRecordOf(volume));

    const allServed = process.hasReplicas ? await process.served() : [];
    this.#reportFailedResyncs(allServed.filter(({ isStopped }) => !isStopped));
    if (this.#rescues.isFailing) this.#rescues.keepOnly(await process.call('unsaved', undefined));

    for (const served of allServed) {
      const volume = replicated.find((each) => fileOf(each) === served.file);
      if (!volume || served.isStopped) continue;
      await this.#publishResyncs(volume, served).catch(logFailure);
      if (process.isUnsupported && served.copies.current.length === 1) await this.#warnIfDeleted(volume).catch(logFailure);
    }

    const keepsAny = replicated.length > 0 && (await files.hasEntries(differencesDirOf(process.dir)));
    for (const volume of replicated) await this.#publishKeptDifferences(volume, keepsAny).catch(logFailure);
  }

  /** Records the Event for a step in saving a deleted file. */
  onRescue(volume: PersistentVolume, step: RescueStep): void {
    const { nodeName, warn } = this.#options;
    const file = `The deleted file of the replica on ${nodeName}`;
    switch (step.type) {
      case 'deleted':
        warn(volume, 'ReplicaFileDeleted', `${file} is still open, and is being saved. Do not reboot the node meanwhile`);
        break;
      case 'failed':
        this.#rescues.failed(new Error(`${step.why}. A reboot of the node would destroy it`), { key: fileOf(volume) });
        warn(volume, 'ReplicaFileNotSaved', `${file} cannot be saved yet: ${step.why}. A reboot of the node would destroy it`);
        break;
      case 'saved':
        warn(volume, 'ReplicaFileSaved', `${file} was saved with all of its data. Find out what has deleted it`);
        break;
      case 'displaced':
        warn(volume, 'ReplicaOrphaned', `Another file had replaced the replica on ${nodeName}. It is kept as ${step.path}`);
        break;
      case 'interrupted':
        warn(volume, 'ReplicaOrphaned', `${file} was only partly saved before a crash. That part is kept as ${step.path}`);
    }
  }

  #reportFailedResyncs(served: readonly ServedVolume[]): void {
    const failing = served.flatMap(({ file, failures = {} }) =>
      Object.entries(failures).map(([node, why]) => ({ key: `${file} on ${node}`, why })),
    );
    this.#resyncs.keepOnly(failing.map(({ key }) => key));
    // As an outage, it is not listed while a node is down.
    for (const { key, why } of failing) this.#resyncs.failed(serviceUnavailable(why), { key });
  }

  async #publishResyncs(volume: PersistentVolume, served: ServedVolume): Promise<void> {
    const { progress, secondsLeft = {}, unreachable = {}, hung = [] } = served;
    const status = {
      [resyncProgressAnnotation]: textOf(progress),
      [resyncSecondsLeft]: textOf(secondsLeft),
      [unreachableReplicas]: textOf(unreachable),
      [hungReplicas]: textOf(Object.fromEntries(hung.map((node) => [node, true]))),
    };
    const hasChanged = Object.entries(status).some(([key, text]) => text !== (volume.metadata.annotations?.[key] ?? null));
    if (hasChanged) await this.#options.records.annotate(volume, status);
  }

  /** An unsupported process neither reports nor saves a deleted file, and its owner is told to stop its pods. */
  async #warnIfDeleted(volume: PersistentVolume): Promise<void> {
    const { nodeName, process, files } = this.#options;
    if ((await files.sizeOf(join(process.dir, fileOf(volume)))) !== undefined) return;

    const risk = `The file of the only replica, on ${nodeName}, was deleted. Its data is lost when the volume's pods stop`;
    this.#remind(volume, 'ReplicaFileDeleted', `${risk}: copy it out of a pod first`);
  }

  async #publishKeptDifferences(volume: PersistentVolume, keepsAny: boolean): Promise<void> {
    const { nodeName, process, files, records } = this.#options;
    const dir = join(differencesDirOf(process.dir), fileOf(volume));
    const own = keepsAny && (await files.hasEntries(dir)) ? dir : undefined;
    if (own) {
      const what = `The replica on ${nodeName} differed unexpectedly. The data that a resync has overwritten is kept in ${dir}`;
      this.#remind(volume, 'ReplicaDifferencesKept', `${what}: check the application's data, then delete that directory`);
    }

    const { [nodeName]: published, ...others } = keptDifferencesOf(volume);
    if (published === own) return;
    const all = own ? { ...others, [nodeName]: own } : others;
    await records.annotate(volume, { [keptDifferences]: textOf(all) }, volume.metadata.resourceVersion);
  }

  #remind(volume: PersistentVolume, reason: string, message: string): void {
    const { warn, clock } = this.#options;
    const key = `${volume.metadata.name}/${reason}`;
    if (this.#quietUntilMs.has(key)) return;
    this.#quietUntilMs.set(key, clock.monotonicMs() + repeatEventMs);
    warn(volume, reason, message);
  }
}

const textOf = (value: object): string | null => (Object.keys(value).length > 0 ? JSON.stringify(value) : null);
