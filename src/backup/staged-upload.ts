/**
 * Resumable uploads of large files. Encryption never gives the same bytes twice, so a file is staged on the local disk, and each
 * attempt sends those bytes. A staging directory holds one file, and is disposable.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { appendFile, mkdir, readFile, rm, rmdir, stat, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { succeeds } from '../lib/async/promises.ts';
import { errorCode, ignoring, KontikiError } from '../lib/errors.ts';
import * as shape from '../lib/files/shape.ts';
import { parseDisposable } from '../lib/files/stored-file.ts';
import { sync } from '../lib/files/sync.ts';
import { inChunks } from './chunks.ts';
import { type Measure, measured } from './read-back.ts';
import { type BackupTarget, type Resumption, TargetError } from './target.ts';

export interface StagedFile {
  /** Its path in the target. */
  name: string;
  /** For the caller, when it resumes. */
  note?: string;
}

interface UploadRecord extends StagedFile, Measure {
  context: string;
  uploadId?: string;
}

export interface StagingOptions {
  dir: string;
  /** An upload is resumed only in the same context. */
  context: string;
  /** The free space that staging leaves on a disk of this capacity. */
  keepFree?: (capacityBytes: number) => number;
  /** For tests. */
  limits?: { bytesMin: number; bytesMax: number };
}

/** Writes the content to the target, and verifies it. */
export type Send<T> = (content: AsyncIterable<Uint8Array>, resumption?: Resumption) => Promise<T>;

const recordShape = shape.object({ name: shape.string, bytes: shape.integer, uploadId: shape.optional(shape.string) });
const chunkBytes = 1 << 20;
/** A smaller file is one request to S3. */
const stagedBytesMin = 16 << 20;
const stagedMsMax = 3 * 86_400_000;

const contentFile = (dir: string) => join(dir, 'content');
const recordFile = (dir: string) => join(dir, 'upload.json');

export class StagedUpload {
  readonly #target: BackupTarget;
  readonly #options: StagingOptions;
  #record: UploadRecord | undefined;

  private constructor(target: BackupTarget, options: StagingOptions, record: UploadRecord | undefined) {
    this.#target = target;
    this.#options = options;
    this.#record = record;
  }

  /** Discards what cannot be resumed. Here and below, a failing local disk costs only the ability to resume. */
  static async open(target: BackupTarget, options: StagingOptions): Promise<StagedUpload> {
    const text = await readFile(recordFile(options.dir), 'utf8').catch(() => undefined);
    const record = parseDisposable<UploadRecord>(text, recordShape);
    const upload = new StagedUpload(target, options, record);

    const found = record?.context === options.context && (await measured(upload.#read(record.bytes)).catch(() => undefined));
    if (!found || found.sha256 !== record?.sha256) await upload.discard();
    return upload;
  }

  get pending(): StagedFile | undefined {
    return this.#record;
  }

  /** Sends the content directly if it is small, the disk lacks space, or another file is pending. */
  async start<T>(file: StagedFile, content: AsyncIterable<Uint8Array>, send: Send<T>): Promise<T> {
    if (this.#record) return send(content);

    const chunks = inChunks(content, chunkBytes);
    try {
      const { staged, held } = await this.#stage(chunks);
      if (held.length > 0 || staged.bytes === 0) return await send(joined(this.#verified(staged), held, chunks));

      await succeeds(sync(contentFile(this.#options.dir)));
      await this.#save({ ...file, ...staged, context: this.#options.context });
      return await this.resume(send);
    } finally {
      await chunks.return(undefined);
      if (!this.#record) await this.#clear();
    }
  }

  /** Uploads what the target lacks of the pending file. */
  async resume<T>(send: Send<T>): Promise<T> {
    const record = this.#record!;
    const onStarted = (uploadId: string) => this.#save({ ...record, uploadId });
    try {
      const result = await send(this.#verified(record), { uploadId: record.uploadId, onStarted });
      await this.#clear();
      return result;
    } catch (error) {
      // The original error matters more than a failed cleanup.
      if (!mayBeOutage(error)) await succeeds(this.discard());
      throw error;
    }
  }

  /** Also removes its parts from the target. */
  async discard(): Promise<void> {
    const record = this.#record;
    await this.#clear();
    if (record?.uploadId) await this.#target.abandon?.(record.name, record.uploadId);
  }

  /** `held` was read, but not staged. */
  async #stage(chunks: AsyncIterator<Uint8Array>): Promise<{ staged: Measure; held: Uint8Array[] }> {
    const { dir, keepFree = () => 0, limits } = this.#options;
    const { bytesMin, bytesMax } = limits ?? {
      bytesMin: stagedBytesMin,
      bytesMax: await spareBytes(dir, keepFree).catch(() => 0),
    };
    const hash = createHash('sha256');
    const held: Uint8Array[] = [];
    let [readBytes, bytes] = [0, 0];

    const flush = async () => {
      // Fails if an earlier file could not be removed.
      if (bytes === 0) await mkdir(dir, { mode: 0o700 });
      for (let chunk = held[0]; chunk; chunk = held[0]) {
        await appendFile(contentFile(dir), chunk, { mode: 0o600 });
        hash.update(chunk);
        bytes += chunk.length;
        held.shift();
      }
    };

    for (let next = await chunks.next(); !next.done; next = await chunks.next()) {
      held.push(next.value);
      readBytes += next.value.length;
      if (readBytes > bytesMax || (readBytes > bytesMin && !(await succeeds(flush())))) break;
    }
    return { staged: { bytes, sha256: hash.digest('hex') }, held };
  }

  async *#read(bytes: number): AsyncGenerator<Uint8Array> {
    if (bytes > 0) yield* createReadStream(contentFile(this.#options.dir), { end: bytes - 1, highWaterMark: chunkBytes });
  }

  async *#verified({ bytes, sha256 }: Measure): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    for await (const chunk of this.#read(bytes)) {
      hash.update(chunk);
      yield chunk;
    }
    if (hash.digest('hex') !== sha256)
      throw new TargetError('Damaged', `${contentFile(this.#options.dir)} is corrupt: check this node's disk`);
  }

  async #save(record: UploadRecord): Promise<void> {
    this.#record = record;
    await succeeds(writeFile(recordFile(this.#options.dir), JSON.stringify(record), { mode: 0o600, flush: true }));
  }

  async #clear(): Promise<void> {
    this.#record = undefined;
    const { dir } = this.#options;
    for (const file of [contentFile(dir), recordFile(dir)]) await succeeds(rm(file));
    await succeeds(rmdir(dir));
  }
}

/** Frees the space of an upload that was never resumed. Its record stays, so that the next upload removes its parts. */
export async function expireStaged(dir: string, nowMs: number): Promise<void> {
  const found = await stat(contentFile(dir)).catch(ignoring('ENOENT'));
  if (found && Math.abs(nowMs - found.mtimeMs) > stagedMsMax) await rm(contentFile(dir), { force: true });
}

/** The state and an image may be staged at once, so each gets half. */
async function spareBytes(dir: string, keepFree: (capacityBytes: number) => number): Promise<number> {
  const { bavail, blocks, bsize } = await statfs(dirname(dir));
  return (bavail * bsize - keepFree(blocks * bsize)) / 2;
}

/** A network file system reports an outage with various system errors. */
function mayBeOutage(error: unknown): boolean {
  if (!(error instanceof KontikiError)) return true;
  return ['Server', 'NoPlace', 'NoRepository'].includes(errorCode(error) ?? '') && error.fields.isTransient !== false;
}

async function* joined(...parts: (AsyncIterable<Uint8Array> | Uint8Array[])[]): AsyncGenerator<Uint8Array> {
  for (const part of parts) yield* part;
}
