/**
 * Imported images in a backup target. `images/CLUSTER/` has one OCI archive for each, which all nodes share. `images/CLUSTER/NODE/`
 * has an index for each change of that node's images. Image names are only in the archives, which are encrypted.
 */

import { createHash } from 'node:crypto';
import { tryParse } from '../lib/collections/json.ts';
import { ignoring } from '../lib/errors.ts';
import * as shape from '../lib/files/shape.ts';
import { readWhole } from '../lib/streams/read-all.ts';
import { imageChecksums } from './image-checksums.ts';
import { backupOf, isOfCluster, shortId } from './state-names.ts';
import { type BackupTarget, diskErrors, TargetError, type TargetSettings } from './target.ts';
import { readTimedName } from './timed-name.ts';

/** As the agent lists it. */
export interface ImportedImage {
  id: string;
  references: string[];
  sizeBytes: number;
  pinned: boolean;
  addedAtMs: number;
}

export interface ArchivedImage extends Omit<ImportedImage, 'references'> {
  /** The path of its archive in the target. */
  path: string;
  /** The key for which it is encrypted. An index may lack it although the archive is encrypted. */
  recipient?: string;
}

export interface NodeImages {
  clusterId: string;
  nodeName: string;
  /** If unset, the archives are not encrypted. */
  recipient?: string;
  images: ImportedImage[];
}

export interface ImageTask extends Omit<NodeImages, 'images'> {
  place: TargetSettings;
  agentSocket: string;
  stagingDir: string;
  /** The operator has not yet chosen whether backups are encrypted. */
  isUndecided: boolean;
}

export interface ImageSource {
  list(agentSocket: string, signal: AbortSignal): Promise<ImportedImage[]>;
  save(task: ImageTask, signal: AbortSignal): Promise<unknown>;
}

export interface ListedIndex {
  path: string;
  savedMs: number;
  /** A clock was wrong: the node's images have since been in an index with an earlier date. */
  isSuperseded: boolean;
}

const indexShape = shape.list(shape.object({ id: shape.string, path: shape.string }));
export const indexKind = 'images';
const indexBytesMax = 16 << 20;
const archiveName = /^[0-9a-f]{64}\.image$/;
export const checksumOf = (entry: ArchivedImage) => createHash('sha256').update(JSON.stringify(entry)).digest('hex');
export const supersededMarker = (index: string) => `${index}.superseded`;
export const imageDirOf = (clusterId: string) => `images/${shortId(clusterId)}`;

/** Removes the indexes that were replaced before the cluster's oldest backup, and the archives that only they had, except `pinned`. */
export async function pruneImages(
  target: BackupTarget,
  clusterId: string,
  pinned: ReadonlySet<string> = new Set(),
): Promise<void> {
  const root = imageDirOf(clusterId);
  const oldest = (await target.list('')).map(({ name }) => name).find(isOfCluster(clusterId));
  if (!oldest) return;

  const archives = await target.list(root);
  const outdated: ListedIndex[] = [];
  const needed: ListedIndex[] = [];
  for (const nodeName of await target.dirs(root)) {
    const indexes = await indexesOf(target, clusterId, nodeName);
    const atOldestBackup = indexAt(indexes, Date.parse(backupOf(oldest)!.savedAt));
    const latest = indexes.findLast(({ isSuperseded }) => !isSuperseded);
    for (const [position, index] of indexes.entries()) {
      const isReplaced = position < atOldestBackup && index !== latest;
      if (isReplaced && !pinned.has(index.path)) outdated.push(index);
      else needed.push(index);
    }
  }
  if (outdated.length === 0) return;

  // An archive that no index names stays, since its index may only be missing.
  const unneeded = new Set<string>();
  for (const index of outdated) {
    for (const { path } of (await readIndex(target, index.path).catch(ignoring('Damaged'))) ?? []) unneeded.add(path);
  }
  for (const index of needed) for (const { path } of await readIndex(target, index.path)) unneeded.delete(path);

  const checksums = await imageChecksums(target, root);
  for (const { name } of archives) {
    const path = `${root}/${name}`;
    if (!archiveName.test(name) || !unneeded.has(path) || pinned.has(path)) continue;
    for (const checksum of checksums.get(path) ?? []) await target.remove(checksum.path);
    await target.remove(path);
  }
  for (const { path, isSuperseded } of outdated) {
    await target.remove(path);
    if (isSuperseded) await target.remove(supersededMarker(path));
  }
}

/**
 * The images that a node had at `atMs`, oldest first. Undefined if it has never backed up any. `recorded` has the paths in the
 * record of that time's recovery point.
 */
export async function imagesAt(
  target: BackupTarget,
  clusterId: string,
  nodeName: string,
  atMs: number,
  recorded: readonly string[] = [],
): Promise<ArchivedImage[] | undefined> {
  const indexes = await indexesAt(target, clusterId, nodeName, atMs, recorded);
  if (indexes.length === 0) return undefined;

  const found = new Map<string, ArchivedImage>();
  for (const { path, savedMs } of indexes) {
    // Damage to a later index must not cost a recorded point its images.
    const isOptional = recorded.length > 0 && savedMs > atMs && !recorded.includes(path);
    const reading = readIndex(target, path);
    for (const image of (await (isOptional ? reading.catch(ignoring('Damaged', ...diskErrors)) : reading)) ?? []) {
      if (!found.has(image.id) && Math.min(savedMs, image.addedAtMs) <= atMs) found.set(image.id, image);
    }
  }
  return [...found.values()].sort((a, b) => a.addedAtMs - b.addedAtMs);
}

/** The index of that time and the next one, which alone has an image that was imported just before. */
export async function indexesAt(
  target: BackupTarget,
  clusterId: string,
  nodeName: string,
  atMs: number,
  recorded: readonly string[] = [],
) {
  const indexes = await indexesOf(target, clusterId, nodeName);
  const byTime = indexAndNext(indexes, atMs);

  // After a wrong clock, indexes that were written later can have those dates.
  const named = indexes.filter(({ path }) => recorded.includes(path));
  return named.every((index, position) => index === byTime[position]) ? byTime : named;
}

/** The paths of the indexes for a new point. Superseded ones belong only to the points of their own time. */
export async function currentIndexes(target: BackupTarget, clusterId: string, nodeName: string, atMs: number): Promise<string[]> {
  const indexes = (await indexesOf(target, clusterId, nodeName)).filter(({ isSuperseded }) => !isSuperseded);
  return indexAndNext(indexes, atMs).map(({ path }) => path);
}

function indexAndNext(indexes: readonly ListedIndex[], atMs: number): ListedIndex[] {
  const fromThen = indexes.slice(indexAt(indexes, atMs));
  return fromThen.filter(({ isSuperseded }) => !isSuperseded || fromThen[0]!.isSuperseded).slice(0, 2);
}

/** Sorted by date. */
export async function indexesOf(target: BackupTarget, clusterId: string, nodeName: string): Promise<ListedIndex[]> {
  const dir = `${imageDirOf(clusterId)}/${nodeName}`;
  const names = new Set((await target.list(dir)).map(({ name }) => name));
  return [...names].flatMap((name) => {
    const known = readTimedName(name, indexKind);
    const isSuperseded = names.has(supersededMarker(name));
    return known ? { path: `${dir}/${name}`, savedMs: Date.parse(known.savedAt), isSuperseded } : [];
  });
}

/** The position of the index that was current at that time, or else of the first one. */
function indexAt(indexes: readonly { savedMs: number }[], atMs: number): number {
  const current = indexes.findLastIndex(({ savedMs }) => savedMs <= atMs);
  return Math.max(0, current);
}

const corrupt = (path: string) =>
  new TargetError('Damaged', `the image index ${path} is corrupt: delete it from the backup target`);

export async function readText(target: BackupTarget, path: string): Promise<string> {
  return (await readWhole(target.read(path), indexBytesMax, () => corrupt(path))).toString();
}

export async function readIndex(target: BackupTarget, path: string): Promise<ArchivedImage[]> {
  const index = tryParse(await readText(target, path));
  if (indexShape(index, '') !== undefined) throw corrupt(path);

  // An archive may have no checksum.
  return (index as (ArchivedImage & { checksum?: string })[]).map(({ checksum, ...image }) => {
    if (checksum !== undefined && checksum !== checksumOf(image)) throw corrupt(path);
    return image;
  });
}
