/** Remembers the manifests and index pages that one operation has read. A file that could not be read is tried again. */
import { forEachConcurrently, mapConcurrently } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import { type BackupTarget, readsAtOnce } from '../target.ts';
import { type BlockList, blobDirOf, ignoreDamage, type Manifest, type Pack, readIndexPage, readManifest } from './manifest.ts';

export class IndexCache {
  readonly #target: BackupTarget;
  readonly #manifests = new Map<string, Manifest>();
  /** By the path of the index page. Its extents would take much memory. */
  readonly #packs = new Map<string, Pack[]>();

  constructor(target: BackupTarget) {
    this.#target = target;
  }

  /** Like `readManifest`. Block lists are too large to keep. */
  async manifest(path: string): Promise<Manifest | BlockList> {
    const manifest = this.#manifests.get(path) ?? (await readManifest(this.#target, path));
    if (manifest.format === 2) this.#manifests.set(path, manifest);
    return manifest;
  }

  /** The packs that an index page names. Undefined if it is damaged. */
  async packs(dir: string, name: string): Promise<Pack[] | undefined> {
    const path = `${dir}/${name}`;
    const packs = this.#packs.get(path) ?? (await readIndexPage(this.#target, dir, name).catch(ignoreDamage))?.packs;
    if (packs) this.#packs.set(path, packs);
    return packs;
  }

  /** Reads these manifests and their index pages concurrently, so that an audit need not wait for each in turn. */
  async load(paths: readonly string[]): Promise<void> {
    const pages = await mapConcurrently(paths, readsAtOnce, async (path) => {
      const manifest = await this.manifest(path).catch(ignoring('NewerFormat')).catch(ignoreDamage);
      if (manifest?.format !== 2) return [];
      return [...manifest.chunks, ...manifest.patches].map(({ name }) => ({ dir: blobDirOf(path), name }));
    });
    const distinct = new Map(pages.flat().map((page) => [`${page.dir}/${page.name}`, page]));
    await forEachConcurrently(distinct.values(), readsAtOnce, ({ dir, name }) => this.packs(dir, name));
  }

  /** Drops the files whose paths start with `prefix`. */
  forget(prefix: string): void {
    for (const known of [this.#manifests, this.#packs]) {
      for (const path of known.keys()) if (path.startsWith(prefix)) known.delete(path);
    }
  }
}
