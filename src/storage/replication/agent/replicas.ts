/** This node's replica files: reads their state, and disposes of those that their volume no longer uses. */

import { join } from 'node:path';
import { assert } from '../../../lib/assert.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { ifFound } from '../../../machinery/values/status.ts';
import { localVolumeOf, volumeFileName } from '../../../machinery/volumes/local.ts';
import { isOnHold, replicaNodesOf, replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { differingReplicas } from '../../../machinery/volumes/replica-status.ts';
import { StorageError } from '../../errors.ts';
import { orphanPath } from '../files/orphan-path.ts';
import type { ServedVolume } from '../process/process-calls.ts';
import type { ReplicaFiles, ReplicaProcess } from '../process/replica-host.ts';
import { covers, isUsable, type ReplicaState } from '../protocol/history.ts';
import { isAbandoned, planUnlisted } from './start-plan.ts';
import type { VolumeRecords } from './volume-record.ts';

export interface ReplicasOptions {
  nodeName: string;
  process: ReplicaProcess;
  files: ReplicaFiles;
  records: VolumeRecords;
  warn(volume: PersistentVolume, reason: string, message: string): void;
  clock: Clock;
  logger: Logger;
}

export const fileOf = (volume: PersistentVolume): string => volumeFileName(localVolumeOf(volume)!.handle);

/** The caller must serialize the calls for each volume. */
export class Replicas {
  readonly #options: ReplicasOptions;

  constructor(options: ReplicasOptions) {
    this.#options = options;
  }

  /** Undefined when this node has no replica, or only a file without metadata. */
  async stateOf(file: string): Promise<ReplicaState | undefined> {
    const { process } = this.#options;
    return process.hasReplicas ? ((await process.call('look', file)) ?? undefined) : undefined;
  }

  /** Undefined unless the volume is mounted on this node. */
  async served(file: string): Promise<ServedVolume | undefined> {
    const { process } = this.#options;
    return process.hasReplicas ? (await process.call('served', undefined)).find((each) => each.file === file) : undefined;
  }

  /** Whether the file was deleted, and exists only for as long as the process has it open. `stateOf` notices a deletion. */
  async isUnsaved(file: string): Promise<boolean> {
    const { process } = this.#options;
    return process.hasReplicas && (await process.call('unsaved', undefined)).includes(file);
  }

  /** Gives up a deleted file that cannot be saved, if an in-sync replica on another node has all of its data on the disk. */
  async abandonIfRedundant(volume: PersistentVolume): Promise<void> {
    const { nodeName, process, records } = this.#options;
    const { name } = volume.metadata;
    const file = fileOf(volume);
    const own = await this.stateOf(file);
    const record = await records.read(name);
    if (!own || own.line !== record.line || isOnHold(record) || differingReplicas(volume).length > 0) return;

    const survey = await records.survey(
      name,
      record.current.filter((node) => node !== nodeName),
    );
    const isRedundant = [...survey.values()].some((state) => isUsable(state) && covers(state!, own));
    if (isRedundant && (await this.isUnsaved(file))) await process.call('abandon', file);
  }

  async hasData(file: string): Promise<boolean> {
    const { process, files } = this.#options;
    return ((await files.sizeOf(join(process.dir, file))) ?? 0) > 0;
  }

  /** Whether the mount point holds the file to create the replicas from, or the served volume. Otherwise it is empty or missing. */
  async hasPlainFile(file: string): Promise<boolean> {
    const { process, files } = this.#options;
    // Every request to the mount of a dead process fails.
    return ((await files.sizeOf(join(process.mountsDir, file)).catch(() => undefined)) ?? 0) > 0;
  }

  /** Whether anything of a replica is on the disk. It starts no process. */
  async hasFiles(file: string): Promise<boolean> {
    return (await this.#exists(`${file}.json`)) || this.#exists(file);
  }

  async #exists(name: string): Promise<boolean> {
    const { process, files } = this.#options;
    return (await files.sizeOf(join(process.dir, name))) !== undefined;
  }

  /** See Mirrors.remove. */
  async remove(file: string, dispose: (path: string) => Promise<void>): Promise<boolean> {
    const { process } = this.#options;
    if (!process.hasReplicas) return true;
    if (!(await process.call('rest', file))) return false;
    // Otherwise the process would bring the file back.
    await process.call('abandon', file);
    await dispose(join(process.dir, file));
    await process.call('forget', file);
    return true;
  }

  /** Keeps the replica as an orphaned volume, which is only deleted manually. `why` reads like "the replica …". */
  async orphan(volume: PersistentVolume, why: string): Promise<void> {
    const file = fileOf(volume);
    if (await this.isUnsaved(file)) throw new StorageError('Volume', `the deleted file ${file} is not saved yet`);
    await this.remove(file, async (path) => {
      if (await this.hasData(file)) await this.#keepAsOrphan(volume, path, why);
    });
  }

  async #keepAsOrphan(volume: PersistentVolume, path: string, why: string): Promise<void> {
    const { process, files, nodeName, warn, clock, logger } = this.#options;
    const exists = async (path: string) => (await files.sizeOf(path)) !== undefined;
    const target = await orphanPath(join(process.mountsDir, fileOf(volume)), clock.wallMs(), exists);
    await files.move(path, target);
    logger.warn({ volume: volume.metadata.name, file: target }, 'kept an orphaned replica');
    const fix = 'run kontiki volume import to create a PVC from it, or kontiki volume purge to delete it';
    warn(volume, 'ReplicaOrphaned', `The replica on ${nodeName} ${why}. It is kept as ${target}: ${fix}`);
  }

  /** Orphans data that a writer must not overwrite, before this node gets a new replica. */
  async protect(volume: PersistentVolume): Promise<void> {
    const { nodeName } = this.#options;
    const file = fileOf(volume);
    const record = replicaRecordOf(volume)!;
    const state = await this.stateOf(file);
    if (!state && (await this.hasData(file))) await this.orphan(volume, 'has lost its state file');
    if (state && isAbandoned(nodeName, state, record)) await this.orphan(volume, 'was abandoned in favor of another replica');
    if (record.writer !== undefined && record.writer !== nodeName) await this.clearMountPoint(volume);
  }

  /**
   * A plain file that the record does not expect, such as one from a disk image, keeps this node from serving the volume.
   * Call only during a term: before its first one, that file is the volume.
   */
  async clearMountPoint(volume: PersistentVolume): Promise<void> {
    const file = fileOf(volume);
    if ((await this.served(file)) || !(await this.hasPlainFile(file))) return;
    const why = 'is from before the volume was replicated, or from an import that a restore has undone';
    await this.#keepAsOrphan(volume, join(this.#options.process.mountsDir, file), why);
  }

  /** Disposes of a replica that the volume's record does not list. */
  async release(known: PersistentVolume): Promise<void> {
    const { nodeName, files, records, logger } = this.#options;
    const { name } = known.metadata;
    const file = fileOf(known);
    const own = await this.stateOf(file);
    if (!own && !(await this.#exists(file))) return;

    // A volume that is gone leaves its file where `kontiki volume list` shows it.
    const volume = await ifFound(records.latest(name));
    const record = volume && replicaRecordOf(volume);
    if (!volume || volume.metadata.deletionTimestamp) return;
    if (record && replicaNodesOf(record).includes(nodeName)) return;

    const unnamed = "is not among the volume's recorded replicas, and may have data that the others lack";
    if (!own && !(await this.hasData(file))) return this.#removeEmpty(file, name);
    if (!own || !record) return this.orphan(volume, unnamed);
    if (differingReplicas(volume).includes(nodeName))
      return this.orphan(volume, 'differs from the others, and may be the intact one');

    const survey = await records.survey(name, record.current);
    for (const node of record.current) if ((await records.readiness(node)) === undefined) survey.set(node, undefined);
    const next = planUnlisted(own, record, survey);
    if (next.step === 'orphan') return this.orphan(volume, unnamed);
    if (next.step === 'delete') {
      const successor = survey.get(next.supersededBy);
      assert(successor && isUsable(successor) && covers(successor, own), 'a replica is deleted only if another one covers it');
      await this.remove(file, (path) => files.remove(path, { reason: { type: 'superseded', by: next.supersededBy }, logger }));
    }
  }

  /** A full disk leaves a file of zero bytes when a replica is created. It would keep the replication process running. */
  async #removeEmpty(file: string, volumeName: string): Promise<void> {
    const { files, logger } = this.#options;
    const reason = { type: 'superseded', by: `PersistentVolume ${volumeName}` } as const;
    await this.remove(file, async (path) => {
      // The node may have got a replica again meanwhile.
      if (await this.hasData(file)) throw new StorageError('Volume', `${path} is no longer empty`);
      await files.remove(path, { reason, logger });
    });
  }
}
