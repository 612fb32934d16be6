/** Backups in a bucket of an S3 server, below a prefix. */

import { randomUUID } from 'node:crypto';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import { inChunks } from '../chunks.ts';
import { repositoryDir } from '../repository.ts';
import { type BackupTarget, type Examination, type Resumption, type Stored, type TargetAdvice, TargetError } from '../target.ts';
import { readTimedName } from '../timed-name.ts';
import { readAll } from '../volumes/blobs.ts';
import { ignoreRefusal, type S3Client, xmlHeaders } from './s3-client.ts';
import { examineLifecycle } from './s3-lifecycle.ts';
import { listObjects, listParts, listUploads, type StoredParts } from './s3-listing.ts';
import { extendLocks } from './s3-locks.ts';
import { textsOf } from './s3-xml.ts';

/** S3 allows at most 10,000 parts per object, and only the last below 5 MiB. */
const partBytes = 16 << 20;
/** A download fails when it breaks this often in a row without progress. */
const resumesMax = 5;

export interface S3TargetOptions {
  client: S3Client;
  /** '' or a path that ends with `/`. */
  prefix: string;
  /** For tests. */
  partBytes?: number;
}

export class S3Target implements BackupTarget {
  readonly #client: S3Client;
  readonly #prefix: string;
  readonly #partBytes: number;

  constructor(options: S3TargetOptions) {
    this.#client = options.client;
    this.#prefix = options.prefix;
    this.#partBytes = options.partBytes ?? partBytes;
  }

  async checkWritable(): Promise<void> {
    await this.#client.listing({ 'max-keys': '1', prefix: this.#prefix });
  }

  async examine(how: Examination): Promise<TargetAdvice[]> {
    await this.checkWritable();
    if (how === 'read') return examineLifecycle(this.#client, this.#prefix, () => this.#latestStateKey());

    const name = `${repositoryDir}/${randomUUID()}.test`;
    const key = this.#prefix + name;
    const body = Buffer.from('Kontiki has tested the bucket. This file can be deleted.\n');
    await this.#client.once({ method: 'PUT', key, body });
    let advice: TargetAdvice[];
    try {
      await readAll(this.read(name));
      advice = await examineLifecycle(this.#client, this.#prefix, async () => key);
    } catch (error) {
      // The original error matters more than a failed cleanup.
      await this.remove(name).catch(() => undefined);
      throw error;
    }

    // An account that may only add files is a valid choice.
    const wasRemoved = await this.remove(name).then(() => true, ignoreRefusal);
    const message = 'the account may not delete files, so pruning frees no space';
    return wasRemoved
      ? advice
      : [...advice, { code: 'CannotDelete', message, fix: 'allow s3:DeleteObject, and turn versioning on' }];
  }

  async #latestStateKey(): Promise<string | undefined> {
    const latest = (await this.list('')).findLast(({ name }) => readTimedName(name, 'snapshot'));
    return latest && this.#prefix + latest.name;
  }

  async list(dir: string): Promise<Stored[]> {
    return (await listObjects(this.#client, this.#dir(dir))).files;
  }

  async dirs(dir: string): Promise<string[]> {
    return (await listObjects(this.#client, this.#dir(dir))).dirs;
  }

  /** Resumes after a broken connection, unless the object has changed. */
  async *read(name: string): AsyncGenerator<Uint8Array> {
    const key = this.#prefix + name;
    let [at, etag] = [0, undefined as string | undefined];
    for (let left = resumesMax; ; left--) {
      const headers: Record<string, string> = at === 0 ? {} : { range: `bytes=${at}-`, 'if-match': etag ?? '' };
      const response = await this.#client.send({ method: 'GET', key, headers });
      if (at > 0 && response.statusCode !== 206) {
        response.destroy();
        throw new TargetError(
          'Server',
          `the connection to the S3 server was lost, and the download of ${name} cannot be resumed`,
        );
      }
      etag = response.headers.etag;
      const end = at + Number(response.headers['content-length']);
      try {
        for await (const piece of response as AsyncIterable<Buffer>) {
          at += piece.length;
          left = resumesMax;
          yield piece;
        }
        return;
      } catch (error) {
        if (at === end) return;
        if (left === 0 || etag === undefined)
          throw new TargetError('Server', `the download of ${name} failed: ${errorMessage(error)}; check the network`, {}, error);
      }
    }
  }

  async write<T>(
    name: string,
    bytes: AsyncIterable<Uint8Array>,
    check: (written: AsyncIterable<Uint8Array>) => Promise<T>,
    resumption?: Resumption,
  ): Promise<T> {
    await this.#put(this.#prefix + name, bytes, resumption);
    try {
      return await check(this.read(name));
    } catch (error) {
      // An outage says nothing about the object, whose checksum the server has verified.
      if (errorCode(error) === 'Server') throw error;
      // The original error matters more than a failed cleanup.
      await this.remove(name).catch(() => undefined);
      throw error;
    }
  }

  async remove(name: string): Promise<void> {
    await this.#client.text({ method: 'DELETE', key: this.#prefix + name }).catch(ignoring('NoSuchBackup'));
  }

  /**
   * Unfinished multipart uploads take space and are not listed. Many accounts may not list them, and some servers cannot. Then
   * the bucket's lifecycle rules must remove them, and backups continue.
   */
  async tidy(dir: string, isOurs: (name: string) => boolean): Promise<void> {
    const prefix = this.#dir(dir);
    try {
      for (const { key, uploadId } of await listUploads(this.#client, prefix))
        if (isOurs(key.slice(prefix.length))) await this.#abort(key, uploadId);
    } catch (error) {
      if (!(error instanceof TargetError)) throw error;
    }
  }

  async abandon(name: string, uploadId: string): Promise<void> {
    await this.#abort(this.#prefix + name, uploadId).catch(ignoreRefusal);
  }

  extendLocks(names: Iterable<string>, like: string): Promise<void> {
    const keys = Array.from(names, (name) => this.#prefix + name);
    return extendLocks(this.#client, keys, this.#prefix + like);
  }

  #dir(name: string): string {
    return name === '' ? this.#prefix : `${this.#prefix}${name}/`;
  }

  /** The object appears only when complete. The server verifies each part's checksum. */
  async #put(key: string, bytes: AsyncIterable<Uint8Array>, resumption?: Resumption): Promise<void> {
    const parts = inChunks(bytes, this.#partBytes);
    const first = await parts.next();
    const second = await parts.next();
    if (second.done) {
      await this.#client.text({ method: 'PUT', key, body: first.value ?? new Uint8Array() });
      return;
    }

    const { uploadId, stored } = await this.#openUpload(key, resumption);
    try {
      const tags: string[] = [];
      const send = async (body: Uint8Array) => {
        const found = stored.get(tags.length + 1);
        if (found?.bytes === body.length) return void tags.push(found.etag);

        const query = { partNumber: String(tags.length + 1), uploadId };
        const response = await this.#client.send({ method: 'PUT', key, query, body });
        response.resume();
        tags.push(response.headers.etag ?? '');
      };
      await send(first.value as Uint8Array);
      await send(second.value);
      for await (const part of parts) await send(part);
      const list = tags.map((tag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${tag}</ETag></Part>`);
      const body = Buffer.from(`<CompleteMultipartUpload>${list.join('')}</CompleteMultipartUpload>`);
      const response = await this.#client.text({ method: 'POST', key, query: { uploadId }, headers: xmlHeaders, body });
      if (textsOf(response, 'ETag').length === 0) throw new TargetError('Server', 'the S3 server did not complete the upload');
    } catch (error) {
      if (!resumption) await this.#abort(key, uploadId).catch(() => undefined);
      throw error;
    }
  }

  async #openUpload(key: string, resumption?: Resumption): Promise<{ uploadId: string; stored: StoredParts }> {
    const earlier = resumption?.uploadId;
    if (earlier) {
      const stored = await listParts(this.#client, key, earlier).catch(ignoreRefusal);
      if (stored) return { uploadId: earlier, stored };
      await this.#abort(key, earlier).catch(ignoreRefusal);
    }

    const [uploadId] = textsOf(await this.#client.text({ method: 'POST', key, query: { uploads: '' } }), 'UploadId');
    if (!uploadId) throw new TargetError('Server', 'the S3 server did not start the multipart upload');
    await resumption?.onStarted(uploadId);
    return { uploadId, stored: new Map() };
  }

  async #abort(key: string, uploadId: string): Promise<void> {
    await this.#client.text({ method: 'DELETE', key, query: { uploadId } });
  }
}
