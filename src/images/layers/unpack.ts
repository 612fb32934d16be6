/** Unpacks one layer: decompresses it, digests its tar, and writes its files and its recipe. */

import { createHash } from 'node:crypto';
import { chmodSync, closeSync, ftruncateSync, mkdirSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { Readable, type Transform, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createGunzip, createZstdDecompress, gunzipSync } from 'node:zlib';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import { noteDeadChunk } from '../../lib/process/dead-chunks.ts';
import { removeScratch } from '../../lib/removal.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import { compressionOf } from '../compression.ts';
import { ImageError } from '../errors.ts';
import { RecipeWriter } from './layer-recipe.ts';
import { LayerTree } from './layer-tree.ts';
import type { Reading } from './sparse-files.ts';
import { TarError, type TarHeader } from './tar-format.ts';
import { TarReader } from './tar-reader.ts';

/** The largest layer that is accepted: entries and unpacked bytes. */
export const layerLimits = { entriesMax: 2_000_000, bytesMax: 64 * 1024 ** 3 };

/** New paths, for the parts of a layer. */
export interface LayerFiles {
  dir: string;
  /** See layer-recipe.ts. Not written if too much of the layer is outside of its files. */
  recipe: string;
  /** The list of its directories that have no entry: see parents.ts. Not written if there are none. */
  implicit: string;
}

export interface Unpacked {
  /** sha256:… of the uncompressed tar. */
  diffId: string;
  sizeBytes: number;
}

const chunkBytes = 256 * 1024;

/** The largest tar that is decompressed in one call. */
const wholeBytesMax = 8 * chunkBytes;

interface Packed {
  /** Reads the layer from its start: gzip, zstd or a plain tar. Its first chunk shows which. */
  open(stop: AbortSignal): AsyncGenerator<Buffer>;
  lengthBytes: number;
  windowLog: number;
}

/** ImageError with the field `needsLargerWindow` if a zstd frame needs more than 2 ** `windowLog` bytes. */
export async function unpackLayer(layer: Packed, files: LayerFiles): Promise<Unpacked> {
  const first = await unpackOnce(layer, files, new Set()).catch((error: unknown) => {
    const fault = /^(Z|ZSTD)_(?!MEM|error_memory)/.test(errorCode(error) ?? '') ? new TarError(errorMessage(error)) : error;
    if (!(fault instanceof TarError)) throw error;
    throw new ImageError('ImagePull', `${fault.message}: ${fault.remedy}`, { refusal: 'image-invalid' });
  });
  if (first.replaced.size === 0) return first.unpacked;

  // The replaced content is in no file, so the recipe must contain it.
  await removeScratch(files.dir);
  return (await unpackOnce(layer, files, first.replaced)).unpacked;
}

async function unpackOnce(
  layer: Packed,
  files: LayerFiles,
  replaced: ReadonlySet<string>,
): Promise<{ unpacked: Unpacked; replaced: ReadonlySet<string> }> {
  mkdirSync(files.dir);
  chmodSync(files.dir, 0o755);
  using recipe = new RecipeWriter(files.recipe);
  const tree = new LayerTree(files.dir);
  const reader = new TarReader((part) => recipe.literal(part));
  const hash = createHash('sha256');
  const steps = extract(reader, tree, recipe, replaced);
  const stop = new AbortController();
  const packed = layer.open(stop.signal);

  let sizeBytes: number;
  try {
    await decompress(packed, layer, (chunk) => {
      hash.update(chunk);
      reader.push(chunk);
      steps.next();
      noteDeadChunk(chunk);
    });
    reader.end();
    sizeBytes = steps.next().value ?? 0;
  } finally {
    // Closes the file that was being written.
    steps.return(0);
    // With a reason, since creating the default error is costly.
    stop.abort('ended');
    await packed.return(undefined);
  }

  const implicit = tree.finish();
  if (implicit.length > 0) writeFileSync(files.implicit, implicit.join('\0'), 'latin1');
  if (recipe.isUsable) recipe.flush();
  else rmSync(files.recipe);
  return { unpacked: { diffId: `sha256:${hash.digest('hex')}`, sizeBytes }, replaced: tree.replaced };
}

async function decompress(
  packed: AsyncGenerator<Buffer>,
  { lengthBytes, windowLog }: Packed,
  take: (chunk: Buffer) => void,
): Promise<void> {
  const { value: start, done } = await packed.next();
  if (done) throw new TarError('the layer is empty');

  const tar = start.length === lengthBytes ? gunzipSmall(start) : undefined;
  if (tar) return take(tar);

  async function* whole() {
    yield start;
    yield* packed;
  }
  const sink = new Writable({
    highWaterMark: 4 * chunkBytes,
    // By the next tick, another thread is decompressing the next chunk.
    write: (chunk: Buffer, _encoding, written) =>
      process.nextTick(() => {
        try {
          if (!sink.destroyed) take(chunk);
        } catch (error) {
          return written(error as Error);
        }
        written();
      }),
  });
  await pipeline([Readable.from(whole(), { highWaterMark: 1 }), ...decompressorFor(start, windowLog), sink]).catch(
    (error: unknown) => {
      if (errorCode(error) !== 'ZSTD_error_frameParameter_windowTooLarge') throw error;
      const why = `its zstd window is larger than ${sizeText(2 ** windowLog, 'amount')}: compress it with a smaller one`;
      throw new ImageError('ImagePull', why, { needsLargerWindow: true, refusal: 'image-invalid' });
    },
  );
}

/** Streams would cost more than a small layer's files. Undefined if it is no gzip, or its tar is not small. */
function gunzipSmall(packed: Buffer): Buffer | undefined {
  if (compressionOf(packed) !== 'gzip') return undefined;
  try {
    return gunzipSync(packed, { maxOutputLength: wholeBytesMax, chunkSize: chunkBytes / 4 });
  } catch (error) {
    return ignoring('ERR_BUFFER_TOO_LARGE')(error);
  }
}

function decompressorFor(start: Buffer, windowLog: number): Transform[] {
  const compression = compressionOf(start);
  if (compression === 'gzip') return [createGunzip({ chunkSize: chunkBytes })];
  if (compression === 'zstd')
    return [createZstdDecompress({ chunkSize: chunkBytes, params: { [constants.ZSTD_d_windowLogMax]: windowLog } })];
  if (compression) throw new TarError(`it is compressed with ${compression}`, 'push it again with gzip or zstd');
  return [];
}

/** Returns the sum of the files' sizes. */
function* extract(reader: TarReader, tree: LayerTree, recipe: RecipeWriter, replaced: ReadonlySet<string>): Reading<number> {
  const { entriesMax, bytesMax } = layerLimits;
  let [entries, sizeBytes] = [0, 0];
  for (let header = yield* reader.next(); header; header = yield* reader.next()) {
    sizeBytes += header.sizeBytes;
    if (++entries > entriesMax) throw new TarError(`more than ${entriesMax} entries`, 'split the layer');
    if (sizeBytes > bytesMax) throw new TarError(`more than ${bytesMax} bytes`, 'split the layer');
    if (!/^[0-6]$/.test(header.type)) throw new TarError(`${header.path}: entries of type ${header.type} are not supported`);

    const path = tree.place(header);
    if (path === undefined) continue;
    if (header.type !== '0') {
      tree.add(path, header);
      continue;
    }

    const descriptor = tree.createFile(path);
    try {
      const isInFile = header.sizeBytes > 0 && !header.sparse && !replaced.has(path);
      if (isInFile) recipe.file(path, header.sizeBytes);
      const write = bodyWriter(descriptor, header);
      yield* reader.body((part) => {
        if (!isInFile) recipe.literal(part);
        write(part);
      });
      tree.completeFile(path, descriptor, header);
    } finally {
      closeSync(descriptor);
    }
  }

  yield* reader.drain();
  return sizeBytes;
}

function bodyWriter(descriptor: number, { sparse, sizeBytes }: TarHeader): (part: Buffer) => void {
  if (sparse) ftruncateSync(descriptor, sparse.sizeBytes);
  const extents = sparse?.parts ?? [{ at: 0, length: sizeBytes }];
  let [index, doneBytes] = [0, 0];

  return (part) => {
    for (let from = 0; from < part.length;) {
      const { at, length } = extents[index]!;
      const written = writeSync(descriptor, part, from, Math.min(part.length - from, length - doneBytes), at + doneBytes);
      from += written;
      doneBytes += written;
      if (doneBytes === length) [index, doneBytes] = [index + 1, 0];
    }
  };
}
