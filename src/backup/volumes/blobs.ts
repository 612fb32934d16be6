/** The data files of volume backups. Each is named after the SHA-256 of its stored bytes, so it can be verified without a key. */
import { hash } from 'node:crypto';
import { promisify } from 'node:util';
import { zstdCompress, zstdDecompress, zstdDecompressSync } from 'node:zlib';
import { readWhole } from '../../lib/streams/read-all.ts';
import { oneChunk } from '../chunks.ts';
import { encrypted, noSecrets, readable, type Secrets } from '../encryption.ts';
import { type BackupTarget, TargetError } from '../target.ts';

/** Other files among the blobs are not Kontiki's. */
export const blobName = /^[0-9a-f]{64}$/;
/** A larger file counts as damaged. */
const fileBytesMax = 256 << 20;
/** For a smaller file, the thread pool and a large buffer cost more than the work. Each audit reads many. */
const smallFileBytes = 1 << 10;

export const sha256 = (content: Uint8Array | string): string => hash('sha256', content);
export const listingDigest = (sizes: Iterable<readonly [name: string, bytes: number]>): string =>
  sha256(Array.from(sizes, String).sort().join('\n'));
export const corrupt = (path: string, cause?: unknown) => new TargetError('Damaged', `${path} is corrupt`, {}, cause);

export function readAll(bytes: AsyncIterable<Uint8Array>): Promise<Buffer> {
  return readWhole(bytes, fileBytesMax, () => new TargetError('Damaged', 'a part of the backup exceeds the size limit'));
}

/** Frees a large buffer that shares its memory with no other. After an upload, only a full garbage collection would free it. */
export function release({ buffer, length }: Uint8Array): void {
  if (length > Buffer.poolSize && buffer instanceof ArrayBuffer) buffer.transfer(0);
}

export async function encrypt(content: Uint8Array, recipient: string): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of encrypted(oneChunk(content), recipient)) pieces.push(piece);

  const whole = Buffer.concat(pieces);
  for (const piece of pieces) release(piece);
  return whole;
}

/** Passes unencrypted content through. */
export const decrypt = (stored: Uint8Array, secrets: Secrets) => readAll(readable(oneChunk(stored), secrets));

export async function encodeBlob(content: Uint8Array, recipient?: string): Promise<Buffer> {
  // One output buffer, since each further one is a round trip to the thread pool.
  const packed = await promisify(zstdCompress)(content, { chunkSize: content.length + 4_096 });
  return recipient ? encrypt(packed, recipient).finally(() => release(packed)) : packed;
}

export async function decodeBlob(path: string, stored: Uint8Array, secrets: Secrets): Promise<Buffer> {
  const packed = await decrypt(stored, secrets);
  const limit = { maxOutputLength: fileBytesMax };
  try {
    if (packed.length < smallFileBytes) return zstdDecompressSync(packed, limit);
    return await promisify(zstdDecompress)(packed, { ...limit, chunkSize: 256 << 10 });
  } catch (error) {
    throw corrupt(path, error);
  }
}

/** TargetError 'Damaged' or 'NoSuchBackup'. */
export async function readBlob(target: BackupTarget, dir: string, name: string, secrets = noSecrets): Promise<Buffer> {
  const path = `${dir}/${name}`;
  const stored = await readAll(target.read(path));
  if (sha256(stored) !== name) throw corrupt(path);
  return decodeBlob(path, stored, secrets);
}

/** Reads the file back. */
export async function writeChecked(target: BackupTarget, path: string, content: Buffer): Promise<void> {
  const differs = () =>
    new TargetError('Damaged', `verification of ${path} failed: the data read back differs from the data written`);

  await target.write(path, oneChunk(content), async (written) => {
    let at = 0;
    for await (const piece of written) {
      if (!content.subarray(at, at + piece.length).equals(piece)) throw differs();
      at += piece.length;
    }
    if (at !== content.length) throw differs();
  });
}
