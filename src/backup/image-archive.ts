/**
 * Imported images in a backup target. `images/CLUSTER/` has one OCI archive for each, which all nodes share. `images/CLUSTER/NODE/`
 * has an index for each change of that node's images. Image names are only in the archives, which are encrypted.
 */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { attempts } from '../lib/async/attempts.ts';
import { tryParse } from '../lib/collections/json.ts';
import { ignoring } from '../lib/errors.ts';
import * as shape from '../lib/files/shape.ts';
import { readWhole } from '../lib/streams/read-all.ts';
import { oneChunk } from './chunks.ts';
import { encrypted } from './encryption.ts';
import { addImageChecksum, imageChecksums, recordedChecksums } from './image-checksums.ts';
import { ignoreUnreadable } from './points/record-file.ts';
import { type Measure, measured, sameBytes } from './read-back.ts';
import type { Send, StagedUpload } from './staged-upload.ts';
import { backupOf, isOfCluster, shortId } from './state-names.ts';
import { type BackupTarget, diskErrors, type Resumption, TargetError, type TargetSettings } from './target.ts';
import { readTimedName, timedName } from './timed-name.ts';
import { sizesIn } from './volumes/audit.ts';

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
  /** The key for which it is encrypted. Earlier releases did not record it. */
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

interface ListedIndex {
  path: string;
  savedMs: number;
  /** A clock was wrong: the node's images have since been in an index with an earlier date. */
  isSuperseded: boolean;
}

const indexShape = shape.list(shape.object({ id: shape.string, path: shape.string }));
const indexKind = 'images';
const indexBytesMax = 16 << 20;
const archiveName = /^[0-9a-f]{64}\.image$/;
const checksumOf = (entry: ArchivedImage) => createHash('sha256').update(JSON.stringify(entry)).digest('hex');
const supersededMarker = (index: string) => `${index}.superseded`;
export const imageDirOf = (clusterId: string) => `images/${shortId(clusterId)}`;

export async function saveImages(
  target: BackupTarget,
  { clusterId, nodeName, recipient, images }: NodeImages,
  exported: (id: string) => AsyncIterable<Uint8Array>,
  nowMs: number,
  staged?: StagedUpload,
): Promise<void> {
  const root = imageDirOf(clusterId);
  const index = images.map(({ references, ...image }): ArchivedImage => {
    const digest = createHash('sha256')
      .update(JSON.stringify([image.id, references.toSorted(), recipient]))
      .digest('hex');
    return { ...image, path: `${root}/${digest}.image`, recipient };
  });

  // The index goes first, so that no other node prunes the archives.
  await target.checkWritable();
  const indexes = await indexesOf(target, clusterId, nodeName);
  const text = JSON.stringify(index.map((image) => ({ ...image, checksum: checksumOf(image) })));
  if (text !== (await currentText(target, indexes, nowMs)))
    await write(target, `${root}/${nodeName}/${timedName(nowMs, shortId(clusterId), indexKind)}`, oneChunk(Buffer.from(text)));

  const steps = attempts();
  for (const { path, savedMs, isSuperseded } of indexes) {
    if (savedMs > nowMs && !isSuperseded) await steps.attempt(write(target, supersededMarker(path), oneChunk(Buffer.alloc(0))));
  }

  let recorded: Map<string, Measure[]> | undefined;
  let legacy: Set<string> | undefined;
  /** The checksum of an archive that lacks its checksum file, if the archive can stay. */
  const adopt = async (path: string, content: () => AsyncIterable<Uint8Array>): Promise<Measure | undefined> => {
    const stored = await measured(target.read(path)).catch(ignoring('NoSuchBackup', ...diskErrors));
    recorded ??= await recordedChecksums(target);
    if (!stored || recorded.get(path)?.some(({ sha256 }) => sha256 === stored.sha256)) return stored;
    if (!recipient) return stored.sha256 === (await measured(content())).sha256 ? stored : undefined;

    // Two encryptions have only their size in common. That must do after an upgrade, and after an interrupted read-back.
    legacy ??= await archivesWithoutRecipient(target, indexes);
    const trustsSize = path === staged?.pending?.name || (legacy.has(path) && !recorded.has(path));
    return trustsSize && stored.bytes === (await measured(content())).bytes ? stored : undefined;
  };

  let sizes = await sizesIn(target, root);
  const checksums = await imageChecksums(target, root);
  const save = async ({ id, path }: ArchivedImage): Promise<void> => {
    // Listed before each upload, since other nodes upload the same images.
    if (!sizes.has(basename(path))) sizes = await sizesIn(target, root);
    const size = sizes.get(basename(path));
    if (checksums.get(path)?.some(({ bytes }) => bytes === size)) return;

    const content = () => (recipient ? encrypted(exported(id), recipient) : exported(id));
    const adopted = size === undefined ? undefined : await adopt(path, content);
    await addImageChecksum(target, path, adopted ?? (await upload(target, path, content, staged)));
  };

  // The interrupted upload goes first, which frees the staging directory. Another node may have finished it.
  const interrupted = index.find(({ path }) => path === staged?.pending?.name);
  const finishInterrupted = async () => {
    if (interrupted) await save(interrupted);
    await staged?.discard();
  };
  await steps.attempt(finishInterrupted());
  for (const image of index) if (image !== interrupted) await steps.attempt(save(image));
  steps.end();
}

function upload(target: BackupTarget, path: string, content: () => AsyncIterable<Uint8Array>, staged?: StagedUpload) {
  const send: Send<Measure> = (bytes, resumption) => write(target, path, bytes, resumption);
  if (!staged) return send(content());
  return staged.pending?.name === path ? staged.resume(send) : staged.start({ name: path }, content(), send);
}

/** Undefined if the node needs a new index. One that is dated in the future does not count for today's backups. */
async function currentText(target: BackupTarget, indexes: readonly ListedIndex[], nowMs: number): Promise<string | undefined> {
  if (indexes.length === 0) return '[]';

  const last = indexes.findLast(({ savedMs }) => savedMs <= nowMs);
  return last && !last.isSuperseded ? readText(target, last.path).catch(ignoreUnreadable) : undefined;
}

/** The encrypted ones among them are from an earlier release. */
async function archivesWithoutRecipient(target: BackupTarget, indexes: readonly ListedIndex[]): Promise<Set<string>> {
  const paths = new Set<string>();
  for (const index of indexes) {
    const images = (await readIndex(target, index.path).catch(ignoreUnreadable)) ?? [];
    for (const { path, recipient } of images) if (!recipient) paths.add(path);
  }
  return paths;
}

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
    const first = indexAt(indexes, Date.parse(backupOf(oldest)!.savedAt));
    const latest = indexes.findLast(({ isSuperseded }) => !isSuperseded);
    for (const [position, index] of indexes.entries())
      (position >= first || index === latest || pinned.has(index.path) ? needed : outdated).push(index);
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
async function indexesOf(target: BackupTarget, clusterId: string, nodeName: string): Promise<ListedIndex[]> {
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

async function readText(target: BackupTarget, path: string): Promise<string> {
  return (await readWhole(target.read(path), indexBytesMax, () => corrupt(path))).toString();
}

export async function readIndex(target: BackupTarget, path: string): Promise<ArchivedImage[]> {
  const index = tryParse(await readText(target, path));
  if (indexShape(index, '') !== undefined) throw corrupt(path);

  // Earlier releases wrote no checksums.
  return (index as (ArchivedImage & { checksum?: string })[]).map(({ checksum, ...image }) => {
    if (checksum !== undefined && checksum !== checksumOf(image)) throw corrupt(path);
    return image;
  });
}

async function write(
  target: BackupTarget,
  path: string,
  content: AsyncIterable<Uint8Array>,
  resumption?: Resumption,
): Promise<Measure> {
  const { passed, check } = sameBytes(content);
  return target.write(path, passed, check, resumption);
}
