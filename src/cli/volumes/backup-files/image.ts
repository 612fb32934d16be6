/** A backup as a writable disk image, in which the kernel can replay the journal. */
import type { FileHandle } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createZstdDecompress } from 'node:zlib';
import { decodeExtents } from '../../../backup/volumes/extent-stream.ts';
import { chunkBytes } from '../../../backup/volumes/extents.ts';
import type { ReadRange } from '../../../backup/volumes/random-access.ts';
import { isZero, writeAll } from '../../../lib/files/file-bytes.ts';
import type { VolumeContent } from '../../../restore-engine/volume/content.ts';
import type { ServedFile } from '../../../storage/index.ts';
import { commandFailed } from '../../terminal/errors.ts';

/** A loop device reads and writes whole sectors. */
const sectorBytes = 512;

/** Reads the backup on demand. Writes go to `scratch`. */
export function overlay(size: number, readBackup: ReadRange, scratch: FileHandle): ServedFile {
  const written = new Set<number>();
  const unsupported = () => Promise.reject(Object.assign(new Error('not supported'), { code: 'ENOSYS' }));

  return {
    async read(at, length) {
      const data = await readBackup(at, Math.max(0, Math.min(length, size - at)));
      for (let start = 0; start < data.length; start += sectorBytes) {
        if (written.has(at + start)) await scratch.read(data, start, sectorBytes, at + start);
      }
      return data;
    },
    async write(at, data) {
      await writeAll(scratch, data, at);
      for (let start = 0; start < data.length; start += sectorBytes) written.add(at + start);
    },
    attributes: async () => ({ size, taken: size, modifiedMs: 0 }),
    flush: async () => undefined,
    zero: unsupported,
    allocate: unsupported,
    resize: unsupported,
  };
}

/** Writes the whole volume to an empty file, with holes for its zeros. */
export async function unpack(source: VolumeContent, file: FileHandle, signal: AbortSignal): Promise<void> {
  await file.truncate(source.bytes);

  async function writeExtents(stream: AsyncIterable<Buffer>): Promise<void> {
    await decodeExtents(stream, ({ offset, data }) => writeAll(file, data, offset));
  }

  async function writeImage(stream: AsyncIterable<Buffer>): Promise<void> {
    let offset = 0;
    for await (const piece of stream) {
      if (!isZero(piece)) await writeAll(file, piece, offset);
      offset += piece.length;
    }
    if (offset < source.bytes) throw commandFailed(`${source.name} is truncated: it has ${offset} of ${source.bytes} bytes`);
  }

  if (source.backup) await pipeline(source.content(), writeExtents, { signal });
  else await pipeline(source.content(), createZstdDecompress({ chunkSize: chunkBytes }), writeImage, { signal });
}
