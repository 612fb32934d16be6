/**
 * Unpacked layers, each stored once, in `layers/<hex of its diffID>`. `l/<16 digits>` are symbolic links to them, short enough for mount
 * options; `recipes/<hex>` describe how to rebuild their tars. A layer gets its name only when it is complete and its digest is correct. It
 * counts from the moment an image record refers to it, and the record is written after the file system was flushed. Layers without a record
 * are removed when the store opens.
 */
import { mkdir, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Executor } from '../../host/executor.ts';
import { deleteAll } from '../../host/linux/file-systems/deletion.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { ignoring } from '../../lib/errors.ts';
import { oomScores, withOomScore } from '../../lib/process/oom-score.ts';
import { ImageError } from '../errors.ts';
import { SharedWork } from '../shared-work.ts';
import type { UnpackRequest, UnpackResult } from './unpack-process.ts';

/** The compressed layer's location in a file. */
export interface PackedLayer {
  file: string;
  offsetBytes: number;
  lengthBytes: number;
  /** The grants of the pull that got these bytes: see layer-access.ts. */
  grants?: readonly string[];
  /** Called when the bytes are no longer needed. */
  release?(): Promise<void>;
}

export interface LayerStoreOptions {
  dir: string;
  executor: Executor;
}

/** The largest layer that is accepted: entries and unpacked bytes. */
export const layerLimits = { entriesMax: 2_000_000, bytesMax: 64 * 1024 ** 3 };
const unpackTimeoutMs = 30 * 60_000;
const unpacksAtOnce = 2;

function unpackEntry(): string {
  const name = import.meta.url.endsWith('.ts') ? './unpack-process.ts' : './unpack.js';
  return fileURLToPath(new URL(name, import.meta.url));
}

export class LayerStore {
  readonly #dir: string;
  readonly #executor: Executor;
  /** The unpacked size of every stored layer, by diffID. */
  readonly #sizes = new Map<string, number>();
  /** The number of current pulls and imports that need each layer. */
  readonly #pins = new Map<string, number>();
  /** The grants with which this process has got each layer. They serve concurrent and repeated pulls, before there is an image. */
  readonly #grants = new Map<string, readonly string[]>();
  readonly #removing = new Map<string, Promise<void>>();
  readonly #work = new SharedWork<void>();
  /** Downloads and unpacks in progress, with their signals. */
  readonly #running = new Map<Promise<void>, AbortSignal>();
  readonly #slots = new Semaphore(unpacksAtOnce);
  #temporaries = 0;
  /** The number of layers that were unpacked, and of those that were flushed since. */
  #unpacked = 0;
  #flushed = 0;

  constructor({ dir, executor }: LayerStoreOptions) {
    this.#dir = dir;
    this.#executor = executor;
  }

  /** Keeps the layers in `known`, which has their sizes, and removes everything else, including unfinished work. */
  async open(known: ReadonlyMap<string, number>): Promise<void> {
    for (const name of ['layers', 'l', 'recipes']) await mkdir(join(this.#dir, name), { recursive: true });
    await deleteAll(this.#executor, this.temporaryDir);
    await mkdir(this.temporaryDir, { recursive: true });
    for (const hex of await readdir(join(this.#dir, 'layers'))) {
      const diffId = `sha256:${hex}`;
      const size = known.get(diffId);
      this.#sizes.set(diffId, size ?? 0);
      if (size === undefined) await this.#remove(diffId);
      else await this.#link(hex);
    }
    for (const hex of await readdir(join(this.#dir, 'recipes'))) {
      if (!this.has(`sha256:${hex}`)) await rm(join(this.#dir, 'recipes', hex), { force: true });
    }
  }

  get temporaryDir(): string {
    return join(this.#dir, 'tmp');
  }

  temporaryPath(): string {
    return join(this.temporaryDir, `${process.pid}-${this.#temporaries++}`);
  }

  has(diffId: string): boolean {
    return this.#sizes.has(diffId);
  }

  /** The diffIDs of all layers. */
  all(): string[] {
    return [...this.#sizes.keys()];
  }

  /** Unpacked bytes. */
  sizeBytes(diffId: string): number {
    return this.#sizes.get(diffId) ?? 0;
  }

  path(diffId: string): string {
    return join(this.#dir, 'layers', hexOf(diffId));
  }

  /** The recipe for the layer's tar; the file may be missing. */
  recipe(diffId: string): string {
    return join(this.#dir, 'recipes', hexOf(diffId));
  }

  /** Relative to the store's directory. */
  shortPath(diffId: string): string {
    return `l/${hexOf(diffId).slice(0, 16)}`;
  }

  /** Keeps layers, even if they do not exist yet, until the returned function is called. */
  pin(diffIds: readonly string[]): () => void {
    for (const diffId of diffIds) this.#pins.set(diffId, (this.#pins.get(diffId) ?? 0) + 1);
    return () => {
      for (const diffId of diffIds) {
        const left = (this.#pins.get(diffId) ?? 1) - 1;
        if (left > 0) this.#pins.set(diffId, left);
        else this.#pins.delete(diffId);
      }
    };
  }

  /**
   * Unpacks the layer unless it exists. `fetch` provides its bytes, once for all concurrent callers. The caller must have pinned it.
   * ImageError 'ImagePull' when the content does not match the digest or cannot be unpacked.
   */
  async ensure(diffId: string, signal: AbortSignal, fetch: (signal: AbortSignal) => Promise<PackedLayer>): Promise<void> {
    if (this.has(diffId) && !this.#removing.has(diffId)) return;

    const add = async (workSignal: AbortSignal) => {
      await this.#removing.get(diffId);
      if (this.has(diffId)) return;
      await this.#consume(diffId, await fetch(workSignal), workSignal);
    };
    await this.#work.run(diffId, signal, (workSignal) => {
      const work: Promise<void> = add(workSignal).finally(() => this.#running.delete(work));
      this.#running.set(work, workSignal);
      return work;
    });
  }

  /** Resolves when the work that all its callers have given up has removed its files. */
  async abandonedEnded(): Promise<void> {
    await Promise.allSettled([...this.#running].flatMap(([work, signal]) => (signal.aborted ? [work] : [])));
  }

  /** After `ensure`: unless the layer came with one of these grants, `fetch` must provide the same content. Fails like `ensure`. */
  async verifyAccess(
    diffId: string,
    grants: readonly string[],
    signal: AbortSignal,
    fetch: () => Promise<PackedLayer>,
  ): Promise<void> {
    if (this.#grants.get(diffId)?.some((grant) => grants.includes(grant))) return;
    await this.#consume(diffId, await fetch(), signal);
  }

  async #consume(diffId: string, packed: PackedLayer, signal: AbortSignal): Promise<void> {
    try {
      await this.#slots.run(signal, () => this.#unpack(diffId, packed, signal));
    } finally {
      await packed.release?.();
    }
  }

  /** Flushes all unpacked layers to disk, before a record refers to them. */
  async flush(): Promise<void> {
    const unpacked = this.#unpacked;
    if (unpacked === this.#flushed) return;
    await this.#executor.check('sync', ['-f', this.#dir], { timeoutMs: unpackTimeoutMs });
    this.#flushed = Math.max(this.#flushed, unpacked);
  }

  /** Removes every layer that is neither in `used` nor pinned. Returns the freed bytes. */
  async removeExcept(used: ReadonlySet<string>): Promise<number> {
    const unused = [...this.#sizes.keys()].filter((diffId) => !used.has(diffId) && !this.#pins.has(diffId));
    const freedBytes = unused.reduce((sum, diffId) => sum + this.sizeBytes(diffId), 0);
    await Promise.all(unused.map((diffId) => this.#removing.get(diffId) ?? this.#startRemoval(diffId)));
    return freedBytes;
  }

  async #startRemoval(diffId: string): Promise<void> {
    const removal = this.#remove(diffId).finally(() => this.#removing.delete(diffId));
    this.#removing.set(diffId, removal);
    await removal;
  }

  async #remove(diffId: string): Promise<void> {
    this.#sizes.delete(diffId);
    this.#grants.delete(diffId);
    const doomed = this.temporaryPath();
    await rm(join(this.#dir, this.shortPath(diffId)), { force: true });
    await rm(this.recipe(diffId), { force: true });
    await rename(this.path(diffId), doomed);
    await deleteAll(this.#executor, doomed);
  }

  async #unpack(diffId: string, packed: PackedLayer, signal: AbortSignal): Promise<void> {
    const target = this.temporaryPath();
    const recipe = this.temporaryPath();
    await mkdir(target, { mode: 0o755 });
    try {
      const { file, offsetBytes, lengthBytes } = packed;
      const request: UnpackRequest = { file, offsetBytes, lengthBytes, target, recipe, limits: layerLimits };
      const args = ['--max-old-space-size=512', '--disable-warning=ExperimentalWarning', unpackEntry(), JSON.stringify(request)];
      const line = withOomScore(oomScores.task, process.execPath, args);
      const ended = await this.#executor.run(line.command, line.args, { timeoutMs: unpackTimeoutMs, signal });
      if (ended.exitCode !== 0) {
        const why = ended.stderr.trim().slice(-2_000) || `exit code ${ended.exitCode}, signal ${ended.signal}`;
        throw new ImageError('ImagePull', `failed to unpack layer ${diffId}: ${why}`, { diffId });
      }
      const result = JSON.parse(ended.stdout) as UnpackResult;
      if (result.diffId !== diffId) {
        const found = result.diffId;
        throw new ImageError('ImagePull', `digest mismatch for layer ${diffId}: got ${found}`, { diffId, found });
      }

      this.#grants.set(diffId, packed.grants ?? []);
      if (this.has(diffId)) return;

      // A recipe that was too large is missing, so the image cannot be exported.
      await rename(recipe, this.recipe(diffId)).catch(ignoring('ENOENT'));
      await rename(target, this.path(diffId));
      await this.#link(hexOf(diffId));
      this.#unpacked++;
      this.#sizes.set(diffId, result.sizeBytes);
    } finally {
      // Nothing is left of a layer that was stored.
      for (const path of [target, recipe]) await deleteAll(this.#executor, path);
    }
  }

  async #link(hex: string): Promise<void> {
    const link = join(this.#dir, 'l', hex.slice(0, 16));
    const content = `../layers/${hex}`;
    const present = await readlink(link).catch(ignoring('ENOENT'));
    if (present === content) return;
    // Left by a crash or, once in 2^64, used by another layer, which then gets an error.
    if (present !== undefined && this.has(`sha256:${present.slice('./'.length)}`)) {
      throw new ImageError('ImagePull', `layers ${present} and ${content} have the same short ID`, { link });
    }
    await rm(link, { force: true });
    await symlink(content, link);
  }
}

function hexOf(diffId: string): string {
  return diffId.slice('sha256:'.length);
}
