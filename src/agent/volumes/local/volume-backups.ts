/**
 * Backs up this node's volumes and restores them into new ones. A backup is a point-in-time ext4 image, compressed by zstd with a
 * checksum, and encrypted with age if its reader supports that, so that standard tools can read it too.
 */
import { randomUUID } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { encrypted } from '../../../backup/encryption.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { isZero, writeAll } from '../../../lib/file-bytes.ts';
import type { Informer } from '../../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../../machinery/kind-types.ts';
import { quantityValue } from '../../../machinery/quantity.ts';
import { persistentVolumes } from '../../../machinery/resources.ts';
import { badRequest, conflict, failure, notFound } from '../../../machinery/status.ts';
import { backupSeries } from '../../../machinery/volumes/backups.ts';
import { isProvisioned, localSize, localVolumeOf } from '../../../machinery/volumes/local.ts';
import { isMissing, missingFile } from '../../../machinery/volumes/lost.ts';
import type { ReadRecipient } from '../../api-queries.ts';
import { isAgentError } from '../../errors.ts';
import { readBlocks } from './blocks.ts';
import type { LocalDisk } from './local-disk.ts';
import { fullDisk } from './volume-files.ts';

export interface VolumeBackupsOptions {
  disk: LocalDisk;
  recipient: ReadRecipient;
  nodeName: string;
  volumes: Informer<PersistentVolume>;
  annotate: (volume: PersistentVolume, annotations: Record<string, string | null>) => Promise<void>;
}

export class VolumeBackups {
  readonly #options: VolumeBackupsOptions;
  readonly #filling = new Set<string>();

  constructor(options: VolumeBackupsOptions) {
    this.#options = options;
  }

  /**
   * Calls `send` with the backup of a volume, which pods may use meanwhile. With `forOwner` it is encrypted if the cluster has a recovery key.
   * StatusError 404 when the volume is not here, 507 when the disk is full.
   */
  async save(
    name: string,
    send: (backup: NodeJS.ReadableStream) => Promise<void>,
    signal: AbortSignal,
    forOwner = false,
  ): Promise<void> {
    const { handle } = this.#find(name);
    const recipient = forOwner ? await this.#options.recipient(signal) : undefined;
    const copy = await this.#options.disk.snapshots.take(handle, signal, 'temporary').catch(throwInsufficientStorage);
    try {
      await using file = await open(copy);
      const compressed = createZstdCompress({ params: { [constants.ZSTD_c_checksumFlag]: 1 } });
      const packed = pipeline(readBlocks(file, 0, Number.POSITIVE_INFINITY), compressed, { signal });
      const backup = recipient ? Readable.from(encrypted(compressed, recipient), { objectMode: false }) : compressed;
      await Promise.all([packed, send(backup)]);
    } finally {
      await rm(copy, { force: true });
    }
  }

  /** Restores a backup into a volume that is not created yet. StatusError 400 for a damaged backup, 409 when the volume has content. */
  async fill(name: string, backup: NodeJS.ReadableStream, signal: AbortSignal): Promise<void> {
    if (this.#filling.has(name)) throw conflict(persistentVolumes, name, 'it is already being restored');
    this.#filling.add(name);
    try {
      await this.#fill(name, backup, signal);
    } finally {
      this.#filling.delete(name);
    }
  }

  isFilling(name: string): boolean {
    return this.#filling.has(name);
  }

  async #fill(name: string, backup: NodeJS.ReadableStream, signal: AbortSignal): Promise<void> {
    const { disk, annotate } = this.#options;
    const { handle, volume } = this.#find(name);
    // A copy that a move has left here is about to become the volume again.
    if ((isProvisioned(volume) && !isMissing(volume)) || (await disk.copies.hasCopy(handle)))
      throw conflict(persistentVolumes, name, 'the volume already contains data');
    await disk.copies.dropUnfinished(handle);
    const file = await disk.copies
      .openCopy(handle, quantityValue(volume.spec?.capacity?.storage ?? '0'))
      .catch(throwInsufficientStorage);
    let at = 0;
    try {
      await pipeline(
        backup,
        createZstdDecompress(),
        async (pieces: AsyncIterable<Buffer>) => {
          for await (const piece of pieces) {
            // The new file already reads as zeros.
            if (!isZero(piece)) await writeAll(file, piece, at);
            at += piece.length;
          }
        },
        { signal },
      );
      // A restored PersistentVolume may state the size from before a growth.
      if ((await file.stat()).size < at) await file.truncate(at);
    } catch (error) {
      await disk.copies.dropUnfinished(handle);
      if (isAgentError(fullDisk(error), 'Volume')) throwInsufficientStorage(fullDisk(error));
      throw badRequest(`the backup is corrupt or incomplete: ${errorMessage(error)}`);
    } finally {
      await file.close();
    }
    await disk.copies.complete(handle);
    await disk.copies.adopt(handle);
    const series = isProvisioned(volume) && { [backupSeries]: randomUUID() };
    await annotate(volume, { [localSize]: String(at), [missingFile]: null, ...series });
  }

  #find(name: string) {
    const volume = this.#options.volumes.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    if (local?.node !== this.#options.nodeName) throw notFound(persistentVolumes, name);
    return { volume: volume as PersistentVolume, handle: local.handle };
  }
}

function throwInsufficientStorage(error: unknown): never {
  if (!isAgentError(error, 'Volume')) throw error;
  throw failure(507, 'InternalError', error.message);
}
