/** Provides an image of this computer as an uncompressed archive, and reads its layers. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import { compressionOf, layoutArchive, signatureBytes } from '../../images/index.ts';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';

export const engines = ['docker', 'podman', 'buildah'] as const;
export type Engine = (typeof engines)[number];

/** `-` is standard input. Without an engine, the first one that has the image is used. */
export type ImageSource = { archive: string } | { image: string; engine?: Engine };

export interface FileRange {
  offsetBytes: number;
  lengthBytes: number;
}

const readBytes = 512 * 1024;

/** Returns the source's own file if it can be read in place. Otherwise writes files whose paths begin with `scratch`. */
export async function localArchive(source: ImageSource, scratch: string, signal?: AbortSignal): Promise<string> {
  let file = `${scratch}.tar`;
  if ('image' in source) await saveImage(source.image, source.engine ? [source.engine] : engines, file, signal);
  else if ((await stat(source.archive).catch(ignoring('ENOENT')))?.isFile()) file = source.archive;
  else await pipeline(await openArchive(source.archive), createWriteStream(file), { signal });

  const whole = { offsetBytes: 0, lengthBytes: (await stat(file)).size };
  if (!(await compressionAt(file, whole))) return file;

  const plain = `${scratch}.plain.tar`;
  await pipeline(plainContent(file, whole), createWriteStream(plain), { signal });
  return plain;
}

async function saveImage(image: string, candidates: readonly Engine[], file: string, signal?: AbortSignal): Promise<void> {
  const problems: string[] = [];
  for (const engine of candidates) {
    const args =
      engine === 'buildah' ? ['push', '--quiet', '--', image, `docker-archive:${file}`] : ['save', '-o', file, '--', image];
    try {
      await promisify(execFile)(engine, args, { signal });
      return;
    } catch (error) {
      signal?.throwIfAborted();
      const { stderr } = error as { stderr?: string };
      problems.push(`  ${engine}: ${errorCode(error) === 'ENOENT' ? 'not installed' : stderr?.trim() || errorMessage(error)}`);
    }
  }
  throw commandFailed(`no such file or local image: ${image}\n${problems.join('\n')}`);
}

async function compressionAt(file: string, { offsetBytes, lengthBytes }: FileRange) {
  await using handle = await open(file);
  const { buffer } = await handle.read(Buffer.alloc(signatureBytes), 0, Math.min(signatureBytes, lengthBytes), offsetBytes);
  return compressionOf(buffer);
}

export async function* plainContent(file: string, range: FileRange): AsyncGenerator<Buffer> {
  const { offsetBytes: start, lengthBytes } = range;
  if (lengthBytes === 0) return;
  const compression = await compressionAt(file, range);
  if (compression === 'xz' || compression === 'bzip2')
    throw commandFailed(`${compression} is not supported: run ${compression} -dc FILE | kontiki image import -`);

  const packed = createReadStream(file, { start, end: start + lengthBytes - 1, highWaterMark: readBytes });
  if (!compression) return yield* packed;
  const createDecompressor = compression === 'gzip' ? createGunzip : createZstdDecompress;
  yield* packed.compose(createDecompressor({ chunkSize: readBytes }));
}

export async function plainBytes(file: string, range: FileRange): Promise<number> {
  if (!(await compressionAt(file, range))) return range.lengthBytes;

  let bytes = 0;
  for await (const part of plainContent(file, range)) bytes += part.length;
  return bytes;
}

export const isOciLayout = (dir: string): boolean => existsSync(join(dir, 'oci-layout'));

/** Standard input is used directly, because a socket cannot be opened by its name. */
export async function openArchive(file: string): Promise<Readable> {
  if (['-', '/dev/stdin', '/dev/fd/0'].includes(file)) {
    if (process.stdin.isTTY) throw usageError('standard input is a terminal: pipe in an archive, or pass a file');
    return process.stdin;
  }
  if ((await stat(file).catch(ignoring('ENOENT')))?.isDirectory()) {
    if (!isOciLayout(file)) throw usageError(`${file} is a directory, but no OCI image layout: it has no file oci-layout`);
    return Readable.from(await layoutArchive(file), { objectMode: false });
  }

  const archive = createReadStream(file, { highWaterMark: readBytes });
  await once(archive, 'open').catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') throw usageError(`no such file: ${file}`);
    throw error;
  });
  return archive;
}
