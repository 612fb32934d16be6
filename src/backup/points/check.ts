/** Compares recovery points with what a target holds. It never writes, and checks a file once, however many points share it. */
import { basename, dirname } from 'node:path';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { errorCode } from '../../lib/errors.ts';
import { beginsEncrypted, readable, type Secrets } from '../encryption.ts';
import { readIndex } from '../image-archive.ts';
import { imageChecksums } from '../image-checksums.ts';
import { type Measure, measured } from '../read-back.ts';
import { type BackupTarget, claimsAtOnce, diskErrors } from '../target.ts';
import { Audit, sizesIn } from '../volumes/audit.ts';
import { deletionMarker } from './deletions.ts';
import { groupFaults } from './moments.ts';
import { type CheckedPoint, claimKey, groupsOf, type PointFault, type RecoveryPoint } from './point.ts';
import { recordedChecksums } from './record-file.ts';

/** `names` only lists. `sizes` also reads all indexes, and compares the sizes of packs. `data` reads every byte. */
export type CheckDepth = 'names' | 'sizes' | 'data';

export interface CheckOptions {
  depth: CheckDepth;
  /** Another depth for some parts. */
  depthOf?: Partial<Record<PointFault['part'], CheckDepth>>;
  /** If set, these keys must decrypt what is read. */
  secrets?: Secrets;
  /** The paths of the manifests and image archives in whose data an earlier verification has found damage. */
  damaged?: readonly string[];
  /** Reads an unencrypted state that has no recorded checksum. TargetError 'Damaged' if it is corrupt. */
  verifyState?: Verify;
}

type Verify = (content: AsyncIterable<Uint8Array>) => Promise<unknown>;
/** Undefined for an intact file. */
type Verdict = PointFault['reason'] | 'Unverified' | undefined;
type Verdicts = Map<string, Verdict>;

export async function checkPoints(
  target: BackupTarget,
  points: readonly RecoveryPoint[],
  options: CheckOptions,
): Promise<CheckedPoint[]> {
  const optionsFor = (part: PointFault['part']) => ({ ...options, depth: options.depthOf?.[part] ?? options.depth });
  const manifests = new Set(points.flatMap(({ volumes }) => volumes.flatMap(({ backup }) => backup ?? [])));
  const verdicts = new Map([
    ...(await checkStates(target, points, optionsFor('state'))),
    ...(await checkVolumes(target, manifests, optionsFor('volume'))),
    ...(await checkImages(target, new Set(points.flatMap(({ images }) => images)), optionsFor('image'))),
  ]);
  return points.map((point) => withFaults(point, verdicts));
}

function withFaults(point: RecoveryPoint, verdicts: Verdicts): CheckedPoint {
  const faults: PointFault[] = [];
  const unverified: string[] = [];
  const add = (file: string, about: Pick<PointFault, 'part' | 'claim'>) => {
    const reason = verdicts.get(file);
    if (reason === 'Unverified') unverified.push(file);
    else if (reason) faults.push({ reason, ...about, file });
  };

  add(point.name, { part: 'state' });
  for (const volume of point.volumes) if (volume.backup) add(volume.backup, { part: 'volume', claim: claimKey(volume) });
  for (const file of point.images) add(file, { part: 'image' });
  for (const image of point.unsavedImages ?? []) faults.push({ reason: 'NoBackup', part: 'image', image });
  faults.push(...groupsOf(point.volumes).flatMap(groupFaults));
  return { ...point, faults, ...(unverified.length > 0 && { unverified }) };
}

async function checkStates(target: BackupTarget, points: readonly RecoveryPoint[], options: CheckOptions): Promise<Verdicts> {
  const sizes = await sizesIn(target, '');
  const verdicts: Verdicts = new Map();
  for (const { name, state } of points) {
    const file = { path: name, size: sizes.get(name), checksums: state ? [state] : [], verify: options.verifyState };
    verdicts.set(name, await checkFile(target, file, options).catch(verdictOf));
  }
  return verdicts;
}

async function checkVolumes(target: BackupTarget, manifests: Set<string>, options: CheckOptions): Promise<Verdicts> {
  const { depth, secrets } = options;
  const damaged = new Set(options.damaged);

  const verdicts: Verdicts = new Map();
  const byClaim = Map.groupBy(manifests, (path) => dirname(path));
  await forEachConcurrently(byClaim, claimsAtOnce, async ([dir, paths]) => {
    const sizes = await sizesIn(target, dir);
    // One for each PVC, since it remembers every pack.
    const audit = new Audit(target, { reads: () => depth === 'data', secrets });
    const check = async (path: string): Promise<Verdict> => {
      if (!sizes.has(basename(path))) return sizes.has(deletionMarker(basename(path))) ? 'Deleted' : 'Missing';
      if (damaged.has(path)) return 'Damaged';
      if (depth === 'names' || (await audit.check(path))) return undefined;
      return audit.newer.has(path) ? 'NewerFormat' : 'Damaged';
    };
    if (depth !== 'names') await audit.prefetch(paths.filter((path) => sizes.has(basename(path)) && !damaged.has(path)));
    for (const path of paths) verdicts.set(path, await check(path).catch(verdictOf));
  });
  return verdicts;
}

export async function checkImages(target: BackupTarget, files: Set<string>, options: CheckOptions): Promise<Verdicts> {
  const { archives = [], indexes = [] } = Object.groupBy(files, (path) => (path.endsWith('.image') ? 'archives' : 'indexes'));
  const verdicts: Verdicts = new Map();
  for (const path of indexes) verdicts.set(path, await readIndex(target, path).then(() => undefined, verdictOf));

  let recorded: Map<string, Measure[]> | undefined;
  for (const [dir, paths] of Map.groupBy(archives, (path) => dirname(path))) {
    // A checksum is written after its archive. With neither, the upload has not finished.
    const checksums = await imageChecksums(target, dir);
    const sizes = await sizesIn(target, dir);
    for (const path of paths) {
      const size = sizes.get(basename(path));
      const check = async (known: readonly Measure[]): Promise<Verdict> => {
        const wasUploaded = size !== undefined || known.length > 0;
        return wasUploaded ? checkFile(target, { path, size, checksums: known }, options).catch(verdictOf) : 'NoBackup';
      };

      const listed = checksums.get(path) ?? [];
      if (listed.length > 0) verdicts.set(path, await check(listed));
      if (listed.length > 0 && verdicts.get(path) !== 'Damaged') continue;

      recorded ??= await recordedChecksums(target);
      const lost = recorded.get(path)?.filter((copy) => !listed.some(({ sha256 }) => sha256 === copy.sha256)) ?? [];
      if (listed.length === 0 || lost.length > 0) verdicts.set(path, await check(lost));
    }
  }
  return verdicts;
}

async function checkFile(
  target: BackupTarget,
  { path, size, checksums, verify }: { path: string; size?: number; checksums: readonly Measure[]; verify?: Verify },
  { depth, secrets, damaged }: CheckOptions,
): Promise<Verdict> {
  const hasChecksum = checksums.length > 0;
  if (size === undefined) return 'Missing';
  if (hasChecksum && !checksums.some(({ bytes }) => bytes === size)) return 'Damaged';
  if (depth !== 'data') return damaged?.includes(path) ? 'Damaged' : undefined;

  if (hasChecksum) {
    const found = await measured(target.read(path));
    if (!checksums.some(({ sha256 }) => sha256 === found.sha256)) return 'Damaged';
    if (!secrets) return undefined;
  }

  // Decryption authenticates every byte.
  if (await beginsEncrypted(target.read(path))) {
    if (!secrets) return 'Unverified';
    await measured(readable(target.read(path), secrets));
  } else if (!hasChecksum) {
    if (!verify) return 'Unverified';
    await verify(target.read(path));
  }
  return undefined;
}

/** For `catch`. An unreachable target says nothing about its files, and is still an error. */
function verdictOf(error: unknown): Verdict {
  const code = errorCode(error);
  if (code === 'NoSuchBackup') return 'Missing';
  if (diskErrors.includes(code ?? '')) return 'Damaged';
  if (code === 'Damaged' || code === 'WrongKey' || code === 'NewerFormat') return code;
  throw error;
}
