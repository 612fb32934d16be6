/** Finds the volume backups, images and keys of recovery points in a target. It caches what it has read. */
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { beginsEncrypted } from '../encryption.ts';
import { currentIndexes, imageDirOf, imagesAt, indexesAt } from '../image-archive.ts';
import { type BackupTarget, claimsAtOnce } from '../target.ts';
import { type ClaimName, type ListedVolumeBackup, listVolumeBackups } from '../volumes/catalog.ts';
import { IndexCache } from '../volumes/index-cache.ts';
import { assignBackups, groupFaults } from './moments.ts';
import { claimKey, type NodeImage, type PointVolume, unknownKey } from './point.ts';
import { ignoreUnreadable } from './record-file.ts';

interface ImageSelection {
  /** By default, all. */
  nodes?: readonly string[];
  needed?: readonly NodeImage[];
  /** The image files in the point's record. */
  recorded?: readonly string[];
  /** The point is being recorded. */
  isNew?: boolean;
}

export class Contents {
  readonly cache: IndexCache;
  readonly #target: BackupTarget;
  readonly #listings = new Map<string, ListedVolumeBackup[]>();
  readonly #fileKeys = new Map<string, string[]>();

  constructor(target: BackupTarget) {
    this.cache = new IndexCache(target);
    this.#target = target;
  }

  async backupsOf(claims: readonly ClaimName[]): Promise<ListedVolumeBackup[]> {
    const byKey = new Map(claims.map((claim) => [claimKey(claim), claim]));
    await forEachConcurrently(byKey, claimsAtOnce, async ([key, claim]) => {
      if (!this.#listings.has(key)) this.#listings.set(key, await listVolumeBackups(this.#target, claim));
    });
    return [...byKey.keys()].flatMap((key) => this.#listings.get(key)!);
  }

  /** A group that had no common moment when its point was recorded gets the first one since. */
  async completed(group: PointVolume[], savedAt: string): Promise<PointVolume[]> {
    if (groupFaults(group).length === 0) return group;

    const later = assignBackups(group, await this.backupsOf(group), Date.parse(savedAt));
    return groupFaults(later).length === 0 ? later : group;
  }

  /** The keys of these volumes' backups, together with `others`. */
  async keysOf(volumes: readonly PointVolume[], others: readonly string[]): Promise<string[]> {
    const keys = [...others];
    for (const path of volumes.flatMap(({ backup }) => backup ?? [])) {
      if (!this.#fileKeys.has(path)) {
        const manifest = await this.cache.manifest(path).catch(ignoreUnreadable);
        const recipient = manifest?.format === 2 ? manifest.recipient : undefined;
        this.#fileKeys.set(path, manifest?.encrypted ? [recipient ?? unknownKey] : []);
      }
      keys.push(...this.#fileKeys.get(path)!);
    }
    return [...new Set(keys)].sort();
  }

  /** An encrypted file does not name its key. */
  async keysOfFile(path: string): Promise<string[]> {
    if (!this.#fileKeys.has(path)) {
      const isEncrypted = await beginsEncrypted(this.#target.read(path)).catch(ignoreUnreadable);
      this.#fileKeys.set(path, isEncrypted ? [unknownKey] : []);
    }
    return this.#fileKeys.get(path)!;
  }

  /** The indexes and archives that a restore reads, and the needed images that it would not find. */
  async images(
    cluster: string,
    savedAt: string,
    { nodes, needed = [], recorded, isNew }: ImageSelection = {},
  ): Promise<{ paths: string[]; keys: string[]; unsaved: NodeImage[] }> {
    const target = this.#target;
    const atMs = Date.parse(savedAt);
    const [paths, keys, found] = [new Set<string>(), new Set<string>(), new Set<string>()];

    for (const node of await target.dirs(imageDirOf(cluster))) {
      if (nodes && !nodes.includes(node)) continue;
      const named = isNew ? await currentIndexes(target, cluster, node, atMs) : recorded;
      for (const { path } of await indexesAt(target, cluster, node, atMs, named)) paths.add(path);
      // The check of the point reports an unreadable index.
      for (const { id, path, recipient } of (await imagesAt(target, cluster, node, atMs, named).catch(ignoreUnreadable)) ?? []) {
        found.add(`${node}/${id}`);
        paths.add(path);
        for (const key of recipient ? [recipient] : await this.keysOfFile(path)) keys.add(key);
      }
    }
    return { paths: [...paths], keys: [...keys], unsaved: needed.filter(({ node, id }) => !found.has(`${node}/${id}`)) };
  }
}
