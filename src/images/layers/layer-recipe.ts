/**
 * Records how to rebuild a layer's original tar, byte for byte, from its unpacked directory: everything but file contents
 * (headers, padding, end), and where each file's content belongs. An image can thus be exported with its own digests without
 * storing its layers twice (like Docker's tar-split). The file is gzip, in members of about 256 KiB, with frames: `L`, 4 bytes of
 * length, the bytes; `F`, 6 bytes of size, 2 bytes of length, the path (latin1, relative to the layer). Numbers are big-endian.
 */
import { closeSync, createReadStream, openSync, writeFileSync } from 'node:fs';
import { constants, open } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGunzip, gzipSync } from 'node:zlib';
import { OperationalError } from '../../host/errors.ts';
import { ByteSource } from '../byte-source.ts';
import { ImageError } from '../errors.ts';

const memberBytes = 256 * 1024;
/** A larger recipe is not kept, so the image works but cannot be exported. An archive may be followed by arbitrary data, for example. */
const literalBytesMax = 1024 ** 3;
const chunkBytes = 256 * 1024;
const literalHeadBytes = 5;
const fileHeadBytes = 9;

/** Writes the recipe while the layer is unpacked. */
export class RecipeWriter implements Disposable {
  readonly #descriptor: number;
  readonly #member = Buffer.allocUnsafeSlow(memberBytes);
  #usedBytes = 0;
  /** The position of the last frame, if further literal bytes can join it. */
  #literalAt: number | undefined;
  #literalBytes = 0;

  constructor(file: string) {
    this.#descriptor = openSync(file, 'w', 0o600);
  }

  /** False when too much of the layer is not in its files. */
  get isUsable(): boolean {
    return this.#literalBytes <= literalBytesMax;
  }

  /** Original bytes that are not in the unpacked files. */
  literal(part: Buffer): void {
    this.#literalBytes += part.length;
    if (!this.isUsable) return;

    for (let from = 0; from < part.length;) {
      this.#makeRoom(literalHeadBytes + 1);
      this.#literalAt ??= this.#beginFrame('L', literalHeadBytes);
      const copied = part.copy(this.#member, this.#usedBytes, from);
      from += copied;
      this.#usedBytes += copied;
      this.#member.writeUInt32BE(this.#usedBytes - this.#literalAt - literalHeadBytes, this.#literalAt + 1);
    }
  }

  /** The bytes that follow will be found in this file of the layer. */
  file(path: string, sizeBytes: number): void {
    this.#makeRoom(fileHeadBytes + path.length);
    this.#literalAt = undefined;
    const at = this.#beginFrame('F', fileHeadBytes + path.length);
    this.#member.writeUIntBE(sizeBytes, at + 1, 6);
    this.#member.writeUInt16BE(path.length, at + 7);
    this.#member.write(path, at + fileHeadBytes, 'latin1');
  }

  /** Writes the frames so far. */
  flush(): void {
    writeFileSync(this.#descriptor, gzipSync(this.#member.subarray(0, this.#usedBytes), { level: 2 }));
    this.#usedBytes = 0;
    this.#literalAt = undefined;
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
  }

  #makeRoom(bytes: number): void {
    if (this.#usedBytes + bytes > memberBytes) this.flush();
  }

  #beginFrame(kind: 'L' | 'F', bytes: number): number {
    const at = this.#usedBytes;
    this.#member[at] = kind.charCodeAt(0);
    this.#usedBytes += bytes;
    return at;
  }
}

type FilePart = { path: string; sizeBytes: number };
type Part = { literal: Buffer } | FilePart;

/** The size of the rebuilt tar. ImageError 'ImageExport' when the recipe is unreadable. */
export async function recipeTarBytes(recipe: string, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  for await (const part of parts(recipe, signal)) bytes += 'literal' in part ? part.literal.length : part.sizeBytes;
  return bytes;
}

/**
 * Rebuilds the tar, or what follows its first `from` bytes. ImageError 'ImageExport' when a file of the layer has changed size; the caller checks
 * the digest.
 */
export async function* rebuildLayer(recipe: string, dir: string, signal: AbortSignal, from = 0): AsyncGenerator<Buffer> {
  let skip = from;
  for await (const part of parts(recipe, signal)) {
    const length = 'literal' in part ? part.literal.length : part.sizeBytes;
    if (skip < length) {
      if ('literal' in part) yield part.literal.subarray(skip);
      else yield* fileBody(dir, part, skip);
    }
    skip = Math.max(0, skip - length);
  }
}

async function* parts(recipe: string, signal: AbortSignal): AsyncGenerator<Part> {
  const broken = (cause?: unknown) => new ImageError('ImageExport', 'layer metadata is corrupt', { recipe }, cause);
  const gunzip = createGunzip({ chunkSize: chunkBytes });
  const fed = pipeline(createReadStream(recipe), gunzip, { signal });
  // The reader below gets the same error.
  fed.catch(() => {});
  const source = new ByteSource(gunzip, broken);
  const whole = async (length: number): Promise<Buffer> => {
    const bytes = length === 0 ? Buffer.alloc(0) : await source.exactly(length);
    if (!bytes) throw broken();
    return bytes;
  };
  try {
    for (let kind = await source.exactly(1); kind; kind = await source.exactly(1)) {
      signal.throwIfAborted();
      if (kind[0] === 'L'.charCodeAt(0)) yield { literal: await whole((await whole(4)).readUInt32BE()) };
      else if (kind[0] === 'F'.charCodeAt(0)) {
        const head = await whole(8);
        const path = (await whole(head.readUInt16BE(6))).toString('latin1');
        yield { path, sizeBytes: head.readUIntBE(0, 6) };
      } else throw broken();
    }
  } catch (error) {
    signal.throwIfAborted();
    throw error instanceof OperationalError ? error : broken(error);
  } finally {
    gunzip.destroy();
  }
}

async function* fileBody(dir: string, { path, sizeBytes }: FilePart, from: number): AsyncGenerator<Buffer> {
  const changed = (cause?: unknown) => new ImageError('ImageExport', `layer file ${path} was modified`, { dir, path }, cause);
  const name = Buffer.concat([Buffer.from(`${dir}/`), Buffer.from(path, 'latin1')]);
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  await using handle = await open(name, flags).catch((error) => {
    throw changed(error);
  });
  for (let at = from; at < sizeBytes;) {
    const length = Math.min(chunkBytes, sizeBytes - at);
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(length), 0, length, at);
    if (bytesRead === 0) throw changed();
    yield buffer.subarray(0, bytesRead);
    at += bytesRead;
  }
}
