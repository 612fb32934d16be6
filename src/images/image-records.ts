/**
 * The image database: `records/<hex of the id>.json` for each image's immutable metadata, `configs/<hex>.json` for its original
 * config, `manifests/<hex of a digest>.json` for the proof to other nodes that the digest means this image, and `references.json`
 * for names and digests. Files are replaced atomically. A record is written before any name refers to it, and names without a
 * record are dropped on open, so a crash leaves at worst an unnamed image.
 */

import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readOptional, writeAtomic } from '../host/linux/durable-file.ts';
import { mutex } from '../lib/async/keyed-mutex.ts';
import { ignoring } from '../lib/errors.ts';
import * as shape from '../lib/files/shape.ts';
import { type FileFormat, parseDisposable, parseStored } from '../lib/files/stored-file.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { runConfigOf } from './manifest.ts';
import type { ImageConfig } from './types.ts';

export interface ImageRecord {
  id: string;
  config: ImageConfig;
  /** Lowest first. */
  diffIds: string[];
  /** Unpacked size of each layer. */
  layerBytes: number[];
}

/** An image's registry digest, with its proof. */
export interface ProvenDigest {
  /** repository@sha256:… */
  name: string;
  /** The document with this digest and those that it references: an index, a manifest. */
  documents: readonly string[];
}

interface OriginalConfig {
  config?: unknown;
  rootfs?: { diff_ids: string[] };
}

interface Names {
  /** Normalized name with tag → image id. */
  references: Record<string, string>;
  /** repository@sha256:… → image id. */
  digests: Record<string, string>;
}

export const recordFormat: FileFormat = {
  shape: shape.object({
    id: shape.string,
    config: shape.object(),
    diffIds: shape.list(shape.string),
    layerBytes: shape.list(shape.number),
  }),
  fix: 'if the image is gone, pull or import it again',
};

export const configFormat: FileFormat = {
  shape: shape.object({ rootfs: shape.optional(shape.object({ diff_ids: shape.list(shape.string) })) }),
  fix: 'remove the image, and pull or import it again',
};

const namesFormat: FileFormat = {
  shape: shape.object({ references: shape.map(shape.string), digests: shape.map(shape.string) }),
  fix: 'all images are now pinned: import those that no registry has again, and release the others with kontiki image unpin',
};

export class ImageRecords {
  readonly #dir: string;
  readonly #logger: Logger;
  readonly #records = new Map<string, ImageRecord>();
  #names: Names = { references: {}, digests: {} };
  /** Serializes writes. */
  readonly #serially = mutex();

  constructor(dir: string, logger: Logger) {
    this.#dir = dir;
    this.#logger = logger;
  }

  /**
   * Reads the records, and drops those that are damaged beyond repair. An I/O error fails instead: it may be transient, and an
   * imported image cannot be pulled again.
   */
  async open(): Promise<{ areNamesLost: boolean }> {
    for (const part of ['records', 'configs', 'manifests']) await mkdir(join(this.#dir, part), { recursive: true });
    for (const name of await readdir(join(this.#dir, 'records'))) {
      const file = join(this.#dir, 'records', name);
      const record = await this.#readRecord(file);
      if (record) this.#records.set(record.id, record);
      else await rm(file, { force: true });
    }

    const storedNames = await this.#readNames();
    if (storedNames) this.#names = storedNames;

    for (const name of await readdir(join(this.#dir, 'configs'))) {
      const id = `sha256:${name.replace(/\.json(\.new)?$/, '')}`;
      if (!this.#records.has(id)) await rm(join(this.#dir, 'configs', name), { force: true });
    }
    for (const names of [this.#names.references, this.#names.digests]) {
      for (const [name, id] of Object.entries(names)) if (!this.#records.has(id)) delete names[name];
    }
    const proven = new Set(Object.keys(this.#names.digests).map((name) => this.#manifestFile(name)));
    for (const name of await readdir(join(this.#dir, 'manifests'))) {
      const file = join(this.#dir, 'manifests', name);
      if (!proven.has(file)) await rm(file, { force: true });
    }
    return { areNamesLost: !storedNames };
  }

  /** The original config replaces a damaged record, except for the sizes of the layers. */
  async #readRecord(file: string): Promise<ImageRecord | undefined> {
    const text = await readFile(file, 'utf8');
    try {
      return parseStored<ImageRecord>(file, text, recordFormat);
    } catch (error) {
      this.#logger.warn({ file, error }, 'failed to read an image record');
    }

    const id = `sha256:${basename(file, '.json')}`;
    const original = await this.#readConfig(id).catch(ignoring('ENOENT', 'FileDamaged'));
    if (!original?.rootfs) return undefined;
    const diffIds = original.rootfs.diff_ids;
    return { id, config: runConfigOf(original.config), diffIds, layerBytes: diffIds.map(() => 0) };
  }

  /** Undefined if the file is damaged. */
  async #readNames(): Promise<Names | undefined> {
    const file = join(this.#dir, 'references.json');
    const text = await readOptional(file);
    try {
      return parseStored<Names>(file, text, namesFormat) ?? { references: {}, digests: {} };
    } catch (error) {
      this.#logger.warn({ file, error }, 'dropped the unreadable index of image names');
      return undefined;
    }
  }

  /** Throws StoredFileError, or the disk's error. */
  async #readConfig(id: string): Promise<OriginalConfig> {
    const file = this.#configFile(id);
    return parseStored<OriginalConfig>(file, await readFile(file, 'utf8'), configFormat);
  }

  all(): ImageRecord[] {
    return [...this.#records.values()];
  }

  get(id: string): ImageRecord | undefined {
    return this.#records.get(id);
  }

  /** The original config; undefined when its file is missing. */
  async config(id: string): Promise<Buffer | undefined> {
    return readFile(this.#configFile(id)).catch(ignoring('ENOENT'));
  }

  /** The documents that prove repository@digest. Undefined if none are stored. */
  async documents(digestName: string): Promise<string[] | undefined> {
    const text = await readOptional(this.#manifestFile(digestName));
    return parseDisposable(text, shape.list(shape.string));
  }

  /** The image id of a normalized name or repository@digest. */
  resolve(name: string): string | undefined {
    return this.#names.references[name] ?? this.#names.digests[name];
  }

  referencesOf(id: string): string[] {
    return keysWith(this.#names.references, id);
  }

  digestsOf(id: string): string[] {
    return keysWith(this.#names.digests, id);
  }

  /** Adds an image and points the names to it, which may take them from another image. */
  async add(record: ImageRecord, document: Uint8Array, references: readonly string[], proven?: ProvenDigest): Promise<void> {
    await this.#serially(async () => {
      if (!this.#records.has(record.id)) {
        await writeAtomic(this.#configFile(record.id), document);
        await writeAtomic(this.#file(record.id), JSON.stringify(record));
        this.#records.set(record.id, record);
      }
      for (const name of references) this.#names.references[name] = record.id;
      if (proven) {
        const { name, documents } = proven;
        await writeAtomic(this.#manifestFile(name), JSON.stringify(documents));
        this.#names.digests[name] = record.id;
      }
      await this.#writeNames();
    });
  }

  /** Removes one name; the image stays. */
  async removeName(name: string): Promise<void> {
    await this.#serially(async () => {
      delete this.#names.references[name];
      delete this.#names.digests[name];
      await this.#writeNames();
    });
  }

  /** Removes an image with all its names. It cannot be found from the call on. */
  async remove(id: string): Promise<void> {
    this.#records.delete(id);
    await this.#serially(async () => {
      for (const name of this.referencesOf(id)) delete this.#names.references[name];
      const digests = this.digestsOf(id);
      for (const name of digests) delete this.#names.digests[name];
      // Delete the files first: on a full disk nothing can be written before that.
      for (const file of [this.#file(id), this.#configFile(id), ...digests.map((name) => this.#manifestFile(name))]) {
        await rm(file, { force: true });
      }
      await this.#writeNames();
    });
  }

  #file(id: string): string {
    return join(this.#dir, 'records', `${id.slice('sha256:'.length)}.json`);
  }

  #configFile(id: string): string {
    return join(this.#dir, 'configs', `${id.slice('sha256:'.length)}.json`);
  }

  #manifestFile(digestName: string): string {
    return join(this.#dir, 'manifests', `${digestName.slice(digestName.indexOf('@sha256:') + '@sha256:'.length)}.json`);
  }

  async #writeNames(): Promise<void> {
    await writeAtomic(join(this.#dir, 'references.json'), JSON.stringify(this.#names));
  }
}

function keysWith(names: Record<string, string>, id: string): string[] {
  return Object.keys(names).filter((name) => names[name] === id);
}
