/**
 * Sends this node's volumes to the CLI, and fills new ones from it. The content is an extent stream. A file arrives as an image
 * that is compressed by zstd with a checksum.
 */
import { randomUUID } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createZstdDecompress } from 'node:zlib';
import { decodeExtents, detectExtents } from '../../backup/volumes/extent-stream.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isZero, writeAll } from '../../lib/files/file-bytes.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { badRequest, conflict, failure, notFound } from '../../machinery/values/status.ts';
import { newSeries } from '../../machinery/volumes/backup-series.ts';
import type { BackupFormats } from '../../machinery/volumes/backups.ts';
import { isAwaitingBackup, isProvisioned, localSize, localVolumeOf } from '../../machinery/volumes/local.ts';
import { isMissing, missingFile } from '../../machinery/volumes/lost.ts';
import { isStorageError } from '../errors.ts';
import { digestsOf } from './blocks.ts';
import type { LocalDisk } from './local-disk.ts';
import type { ReadRecipient } from './node-queries.ts';
import { fullDisk } from './volume-files.ts';

export interface VolumeBackupsOptions {
  disk: LocalDisk;
  recipient: ReadRecipient;
  nodeName: string;
  volumes: Informer<PersistentVolume>;
  annotate: (volume: PersistentVolume, annotations: Record<string, string | null>) => Promise<void>;
}

/** Resolves with the size of the volume. */
type CreateFile = (handle: string, capacity: number) => Promise<number>;

export class VolumeBackups {
  readonly #options: VolumeBackupsOptions;
  readonly #filling = new Set<string>();

  constructor(options: VolumeBackupsOptions) {
    this.#options = options;
  }

  async formats(signal: AbortSignal): Promise<BackupFormats> {
    return { extents: true, recipient: await this.#options.recipient(signal) };
  }

  /** Calls `send` with the extent stream of a volume, which pods may use meanwhile. StatusError 404 when the volume is not here. */
  async stream(name: string, send: (extents: Readable) => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.#options.disk.snapshots.capture([this.#find(name).handle], { type: 'stream' }, signal, { onOutput: send });
  }

  /** Restores a backup into a volume that is not created yet. StatusError 400 for a damaged backup, 409 when the volume has content. */
  fill(name: string, backup: NodeJS.ReadableStream, signal: AbortSignal): Promise<void> {
    return this.#fillOnce(name, (handle, capacity) => this.#receive(handle, capacity, backup, signal));
  }

  /** Creates a lost volume again, without data. StatusError 409 when the volume has content. */
  fillEmpty(name: string): Promise<void> {
    return this.#fillOnce(name, (handle, capacity) => this.#options.disk.make(handle, capacity).catch(throwInsufficientStorage));
  }

  /** Calls `send` with the block digests of an unfinished upload. There are none before its first `upload`. */
  async uploadDigests(name: string, send: (digests: Readable) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { handle } = this.#findUnfilled(name);
    this.#refuseIfFilling(name);
    await using file = await this.#options.disk.copies.openUnfinished(handle);
    await send(Readable.from(file ? digestsOf(file, signal) : [], { objectMode: false }));
  }

  /** Writes extents to a new volume. Unlike `fill`, it keeps them if the stream ends early. */
  upload(name: string, extents: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#exclusively(name, async () => {
      const { handle, capacity } = this.#findUnfilled(name);
      await using file = await this.#options.disk.copies.openCopy(handle, capacity).catch(throwInsufficientStorage);
      await decodeExtents(extents, async ({ offset, data }) => {
        if (offset + data.length > capacity) throw badRequest('the upload is larger than the volume');
        await writeAll(file, data, offset).catch((error: unknown) => throwInsufficientStorage(fullDisk(error)));
      });
    });
  }

  /** Makes the upload the volume's content. The caller has compared its digests. */
  finishUpload(name: string): Promise<void> {
    return this.#exclusively(name, async () => {
      const { disk, annotate } = this.#options;
      const { handle, volume, capacity } = this.#findUnfilled(name);
      await disk.copies.complete(handle);
      await disk.copies.adopt(handle);
      await annotate(anyVersionOf(volume), { [localSize]: String(capacity) });
    });
  }

  #findUnfilled(name: string) {
    const { handle, volume } = this.#find(name);
    if (!isAwaitingBackup(volume)) throw conflict(persistentVolumes, name, 'the volume does not wait for an upload');
    return { handle, volume, capacity: quantityValue(volume.spec?.capacity?.storage ?? '0') };
  }

  #fillOnce(name: string, create: CreateFile): Promise<void> {
    return this.#exclusively(name, () => this.#fill(name, create));
  }

  async #exclusively(name: string, write: () => Promise<void>): Promise<void> {
    this.#refuseIfFilling(name);
    this.#filling.add(name);
    try {
      await write();
    } finally {
      this.#filling.delete(name);
    }
  }

  #refuseIfFilling(name: string): void {
    if (this.#filling.has(name)) throw conflict(persistentVolumes, name, 'it is already being restored');
  }

  isFilling(name: string): boolean {
    return this.#filling.has(name);
  }

  async #fill(name: string, create: CreateFile): Promise<void> {
    const { disk, annotate } = this.#options;
    const { handle, volume } = this.#find(name);
    // A copy that a move has left here is about to become the volume again.
    if ((isProvisioned(volume) && !isMissing(volume)) || (await disk.copies.hasCopy(handle)))
      throw conflict(persistentVolumes, name, 'the volume already contains data');
    await disk.copies.dropUnfinished(handle);

    const bytes = await create(handle, quantityValue(volume.spec?.capacity?.storage ?? '0'));
    const series = isProvisioned(volume) && newSeries(volume, randomUUID());
    // The data is here, whatever has changed during the transfer. A conflict would leave the volume in the original's series.
    await annotate(anyVersionOf(volume), { [localSize]: String(bytes), [missingFile]: null, ...series });
  }

  async #receive(handle: string, capacity: number, backup: NodeJS.ReadableStream, signal: AbortSignal): Promise<number> {
    const { disk } = this.#options;
    const file = await disk.copies.openCopy(handle, capacity).catch(throwInsufficientStorage);
    let bytes: number;
    try {
      const { isExtents, whole } = await detectExtents(backup as AsyncIterable<Buffer>);
      bytes = isExtents
        ? await decodeExtents(whole, ({ offset, data }) => writeAll(file, data, offset))
        : await writeImage(file, whole, signal);
      // A restored PersistentVolume may state the size from before a growth.
      if ((await file.stat()).size < bytes) await file.truncate(bytes);
    } catch (error) {
      await disk.copies.dropUnfinished(handle);
      if (isStorageError(fullDisk(error), 'Volume')) throwInsufficientStorage(fullDisk(error));
      throw badRequest(`the backup is corrupt or incomplete: ${errorMessage(error)}`);
    } finally {
      await file.close();
    }
    await disk.copies.complete(handle);
    await disk.copies.adopt(handle);
    return bytes;
  }

  #find(name: string) {
    const volume = this.#options.volumes.get(undefined, name);
    const local = volume && localVolumeOf(volume);
    if (local?.node !== this.#options.nodeName) throw notFound(persistentVolumes, name);
    return { volume: volume as PersistentVolume, handle: local.handle };
  }
}

const anyVersionOf = (volume: PersistentVolume): PersistentVolume => ({
  ...volume,
  metadata: { ...volume.metadata, resourceVersion: undefined },
});

/** Returns the size of the image. */
async function writeImage(file: FileHandle, image: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<number> {
  let at = 0;
  const write = async (pieces: AsyncIterable<Buffer>) => {
    for await (const piece of pieces) {
      // The new file already reads as zeros.
      if (!isZero(piece)) await writeAll(file, piece, at);
      at += piece.length;
    }
  };
  await pipeline(image, createZstdDecompress({ chunkSize: 256 << 10 }), write, { signal });
  return at;
}

function throwInsufficientStorage(error: unknown): never {
  if (!isStorageError(error, 'Volume')) throw error;
  throw failure(507, 'InternalError', error.message);
}
