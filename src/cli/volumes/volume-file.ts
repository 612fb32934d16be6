/** Volume files: a zstd-compressed, optionally encrypted backup, or the volume's image from a node's disk. */

import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { isEncrypted, readable, type Secrets } from '../../backup/encryption.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';

export interface VolumeFile {
  /** The size of the volume. */
  bytes: number;
  /** The compressed content, as agents accept it. */
  content: () => Readable;
}

const zstdMagic = 0xfd2fb528;
/** The superblock of ext4. */
const superblock = { start: 1024, end: 2048, magic: 0xef53 };

/** CliError when there is no such file, or no volume in it. */
export async function volumeFile(file: string, isRaw: boolean, secrets: Secrets): Promise<VolumeFile> {
  const head = await firstBytes(file);
  const isBackup = head.length >= 4 && head.readUInt32LE(0) === zstdMagic;
  if (isBackup || isEncrypted(head)) {
    const content = () =>
      Readable.from(readable(createReadStream(file, { highWaterMark: 1 << 20 }), secrets), { objectMode: false });
    return { bytes: await backupSize(content(), file, isRaw), content };
  }
  const { size } = await stat(file);
  const bytes = isRaw ? size : fileSystemSize(head, file);
  if (bytes === 0 || size < bytes) throw commandFailed(`${file} is truncated: it has ${size} of ${bytes} bytes`);
  // Most of a volume is zeros.
  const fast = { params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 } };
  return {
    bytes,
    content: () => createReadStream(file, { end: bytes - 1, highWaterMark: 1 << 20 }).compose(createZstdCompress(fast)),
  };
}

async function firstBytes(file: string): Promise<Buffer> {
  try {
    await using handle = await open(file);
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(superblock.end), 0, superblock.end, 0);
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') throw usageError(`no such file: ${file}`);
    throw commandFailed(`cannot read ${file}: ${errorMessage(error)}`, error);
  }
}

/** A raw device is unpacked whole. */
async function backupSize(content: Readable, file: string, isRaw: boolean): Promise<number> {
  const unpacked = createZstdDecompress();
  content.on('error', (error) => unpacked.destroy(error)).pipe(unpacked);
  let head = Buffer.alloc(0);
  let bytes = 0;
  try {
    for await (const piece of unpacked as AsyncIterable<Buffer>) {
      bytes += piece.length;
      if (isRaw) continue;
      head = Buffer.concat([head, piece]);
      if (head.length >= superblock.end) break;
    }
  } catch (error) {
    if (error instanceof CliError || errorCode(error) === 'WrongKey') throw error;
    throw commandFailed(`${file} is not a volume backup, or is corrupt: ${errorMessage(error)}`, error);
  } finally {
    content.destroy();
  }
  return isRaw ? bytes : fileSystemSize(head, file);
}

function fileSystemSize(head: Buffer, file: string): number {
  const block = head.subarray(superblock.start, superblock.end);
  if (block.length < 1024 || block.readUInt16LE(0x38) !== superblock.magic) {
    throw commandFailed(`${file} contains no file system; for a raw block volume, add --block`);
  }
  return block.readUInt32LE(0x4) * 2 ** (10 + block.readUInt32LE(0x18));
}
