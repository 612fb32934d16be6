/** Finds the files that volume backups need, and which of them are missing or corrupt. It never writes. */
import { errorCode, ignoring } from '../../lib/errors.ts';
import { noSecrets, type Secrets } from '../encryption.ts';
import { measured } from '../read-back.ts';
import type { BackupTarget, Stored } from '../target.ts';
import { IndexCache } from './index-cache.ts';
import { type BlockList, blobDirOf, ignoreDamage, type Manifest } from './manifest.ts';
import { decryptManifest, readBlock } from './restore.ts';

export interface AuditOptions {
  /** Whether to read this file. The others are checked by their size. */
  reads: (path: string, bytes: number) => boolean;
  /** If set, these keys must decrypt each backup. Only with them can the content of encrypted backups of format 1 be checked. */
  secrets?: Secrets;
  /** What it has is not read again. */
  cache?: IndexCache;
}

/** Each file is checked once, however many backups share it. */
export class Audit {
  /** Whether each needed file is intact, by its path. */
  readonly files = new Map<string, boolean>();
  /** The paths of the backups that a later release has written. They are neither intact nor damaged. */
  readonly newer = new Set<string>();
  /** The paths of the backups that this release can restore. */
  readonly intact = new Set<string>();
  /**
   * The paths of the backups with an unreadable manifest or index page. They may need more files.
   * Invariant: it includes `newer`.
   */
  readonly unreadable = new Set<string>();
  /** True when blocks could be checked only for their existence. */
  needsKey = false;
  readonly #target: BackupTarget;
  readonly #options: AuditOptions;
  readonly #cache: IndexCache;
  /** Whether each index page is intact with all its packs. */
  readonly #pages = new Map<string, boolean>();
  readonly #sizesByDir = new Map<string, Map<string, number>>();

  constructor(target: BackupTarget, options: AuditOptions) {
    this.#target = target;
    this.#options = options;
    this.#cache = options.cache ?? new IndexCache(target);
  }

  /** Whether `files` has all that the backups need. */
  get isComplete(): boolean {
    return this.unreadable.size === 0;
  }

  damagedFiles(): string[] {
    return [...this.files].filter(([, isIntact]) => !isIntact).map(([path]) => path);
  }

  /** Makes `check` quick for these backups. */
  prefetch(paths: readonly string[]): Promise<void> {
    return this.#cache.load(paths);
  }

  /** Whether this release can restore the backup. `dir` has its blobs. */
  async check(path: string, dir = blobDirOf(path)): Promise<boolean> {
    const manifest = await this.#cache.manifest(path).catch((error: unknown) => {
      if (errorCode(error) !== 'NewerFormat') return ignoreDamage(error);
      this.newer.add(path);
      return undefined;
    });
    if (!this.newer.has(path)) this.files.set(path, manifest !== undefined);
    if (!manifest) {
      this.unreadable.add(path);
      return false;
    }

    const isIntact = await (manifest.format === 1 ? this.#checkBlocks(dir, manifest) : this.#checkPages(path, dir, manifest));
    if (isIntact) this.intact.add(path);
    return isIntact;
  }

  async #checkPages(path: string, dir: string, manifest: Manifest): Promise<boolean> {
    const { secrets } = this.#options;
    if (secrets) await decryptManifest(manifest, secrets);

    let isIntact = true;
    for (const { name } of [...manifest.chunks, ...manifest.patches]) {
      if (!(await once(this.#pages, `${dir}/${name}`, () => this.#checkPage(dir, name)))) isIntact = false;
      if (!this.files.get(`${dir}/${name}`)) this.unreadable.add(path);
    }
    return isIntact;
  }

  async #checkPage(dir: string, name: string): Promise<boolean> {
    const packs = await this.#cache.packs(dir, name);
    this.files.set(`${dir}/${name}`, packs !== undefined);
    if (!packs) return false;

    let isIntact = true;
    for (const pack of packs) {
      if (!(await once(this.files, `${dir}/${pack.name}`, () => this.checkPack(dir, pack)))) isIntact = false;
    }
    return isIntact;
  }

  async checkPack(dir: string, { name, bytes }: Stored): Promise<boolean> {
    const path = `${dir}/${name}`;
    if ((await this.#sizeOf(dir, name)) !== bytes) return false;
    if (!this.#options.reads(path, bytes)) return true;
    const found = await measured(this.#target.read(path)).catch(ignoreDamage);
    return found?.sha256 === name;
  }

  async #checkBlocks(dir: string, list: BlockList): Promise<boolean> {
    const { secrets } = this.#options;
    const isLocked = list.encrypted !== undefined && !secrets;
    this.needsKey ||= isLocked;
    const digests = isLocked ? [] : (await decryptManifest(list, secrets ?? noSecrets)).blocks;

    let isIntact = true;
    for (const [index, name] of list.blocks.entries()) {
      if (name === null) continue;
      if (!(await once(this.files, `${dir}/${name}`, () => this.#checkBlock(dir, name, digests[index])))) isIntact = false;
    }
    return isIntact;
  }

  async #checkBlock(dir: string, name: string, digest: string | null | undefined): Promise<boolean> {
    const { reads, secrets = noSecrets } = this.#options;
    const path = `${dir}/${name}`;
    const bytes = await this.#sizeOf(dir, name);
    if (!bytes) return false;
    if (!digest || !reads(path, bytes)) return true;
    // The key has opened the list, so a block that it does not open has a corrupt header.
    return (await readBlock(this.#target, path, digest, secrets).catch(ignoring('WrongKey')).catch(ignoreDamage)) !== undefined;
  }

  async #sizeOf(dir: string, name: string): Promise<number | undefined> {
    return (await once(this.#sizesByDir, dir, () => sizesIn(this.#target, dir))).get(name);
  }
}

/** The size of each file, by its name. */
export async function sizesIn(target: BackupTarget, dir: string): Promise<Map<string, number>> {
  return new Map((await target.list(dir)).map(({ name, bytes }) => [name, bytes]));
}

async function once<T>(results: Map<string, T>, key: string, compute: () => Promise<T>): Promise<T> {
  const result = results.get(key) ?? (await compute());
  results.set(key, result);
  return result;
}
