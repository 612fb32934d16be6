/** Checks, prunes and locks the recovery points of one cluster. It needs no new backup and no free space. */
import { BrokenInvariant } from '../../lib/assert.ts';
import { attempts } from '../../lib/async/attempts.ts';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import { errorMessage } from '../../lib/errors.ts';
import { imageDirOf, pruneImages } from '../image-archive.ts';
import { imageChecksums } from '../image-checksums.ts';
import { expiredBackups, type Retention } from '../retention.ts';
import { isOfCluster } from '../state-names.ts';
import { type BackupTarget, claimsAtOnce } from '../target.ts';
import { Audit } from '../volumes/audit.ts';
import { type ArchiveVerification, type VerificationOptions, verifyArchives } from './archive-verification.ts';
import { listPoints } from './catalog.ts';
import { checkPoints } from './check.ts';
import { type CheckedPoint, hasLoss, isLoss, type PointFault, type RecoveryPoint } from './point.ts';
import { assertDeletable, nextStep, type PruneState, pointsAsKnown } from './prune-plan.ts';
import { pointNameOf, pointNames, recordPath, recordsDir } from './record-file.ts';
import { type ReadOptions, type ReadProgress, ReplacementCheck, roundBytesMax } from './replacement.ts';

export interface MaintenanceOptions extends ReadOptions {
  clusterId: string;
  retention: Retention;
  /** `kept` of the previous run in this repository. */
  expected?: readonly string[];
  /** The paths of the manifests in whose data a verification has found damage. */
  damaged?: readonly string[];
  verification?: VerificationOptions;
  /** It only checks and locks. */
  isHeld?: boolean;
}

export interface Maintenance {
  removed: string[];
  /** The unexpired points that the target holds, and those that stay in their place. */
  kept: string[];
  /** The points that have lost files, newest first, each with the first such file. */
  losses: (PointFault & { point: string })[];
  /** Set if expired points stay until a further round has read their replacement. */
  progress?: ReadProgress;
  archives?: ArchiveVerification;
  /** Why pruning failed. With append-only credentials, it always does. */
  unremoved?: string;
  /** Why object locks were not extended. */
  unlocked?: string;
}

export async function maintainPoints(target: BackupTarget, options: MaintenanceOptions): Promise<Maintenance> {
  const { clusterId, retention, expected, verification, isHeld, readBytesMax = roundBytesMax } = options;
  const stored = await pointNames(target);
  const listed = await listPoints(target, { cluster: clusterId, expected });
  const present = listed.filter(({ name }) => stored.includes(name));
  const oldAmong = (points: readonly RecoveryPoint[]) => expiredBackups(points, retention).map(({ name }) => name);

  const archives = verification && (await verifyArchives(target, present, verification, readBytesMax));
  const damaged = [...(options.damaged ?? []), ...(archives?.damaged ?? [])];

  const state: PruneState = {
    points: await checkPoints(target, listed.toReversed(), { depth: 'names', damaged }),
    old: isHeld ? [] : oldAmong(present),
    sized: new Map(),
    read: new Map(),
    waiting: options.progress?.expired,
    isUnfinished: false,
  };
  const { expired, progress } = await readUntilDecided(target, state, { ...options, damaged });

  const points = pointsAsKnown(state);
  // A point of which nothing is left expires too, but displaces no other.
  const forgotten = oldAmong(listed).filter((name) => !stored.includes(name));
  const remaining = points.filter(({ name }) => !expired.includes(name) && !forgotten.includes(name));
  const kept = remaining.map(({ name }) => name).filter((name) => stored.includes(name));
  const outcome: Maintenance = { removed: [], kept, losses: remaining.flatMap(firstLoss), progress, archives };

  try {
    if (!isHeld) await removePoints(target, clusterId, state, expired, outcome.removed);
    // Until the oldest point expires, older ones may only be missing.
    if (expired.includes(present[0]?.name ?? ''))
      await pruneImages(target, clusterId, new Set(remaining.flatMap(({ images }) => images)));
  } catch (error) {
    if (error instanceof BrokenInvariant) throw error;
    outcome.unremoved = errorMessage(error);
  }

  try {
    if (points[0] && outcome.kept.includes(points[0].name)) await extendLocks(target, points[0]);
  } catch (error) {
    outcome.unlocked = errorMessage(error);
  }
  return outcome;
}

/** Carries out the reads that the plan requests, and adds their results to `state`. */
async function readUntilDecided(target: BackupTarget, state: PruneState, { damaged, ...readOptions }: MaintenanceOptions) {
  const options = { depth: 'sizes', depthOf: { state: 'data' }, damaged } as const;
  const withSizes = async (point: CheckedPoint): Promise<CheckedPoint> => {
    const [checked] = await checkPoints(target, [{ ...point, images: [], unsavedImages: [] }], options);
    return { ...point, faults: [...checked!.faults, ...point.faults.filter(({ part }) => part === 'image')] };
  };

  let replacement: ReplacementCheck | undefined;
  for (let step = nextStep(state); ; step = nextStep(state)) {
    if (step.type === 'delete') return { expired: step.names, progress: state.isUnfinished ? replacement?.progress : undefined };

    const point = state.sized.get(step.point.name) ?? (await withSizes(step.point));
    if (step.type === 'checkSizes') {
      state.sized.set(point.name, point);
      continue;
    }

    replacement ??= new ReplacementCheck(target, step.replaced, readOptions);
    const fault = hasLoss(point) ? undefined : await replacement.faultOf(point);
    state.read.set(point.name, fault ? { ...point, faults: [...point.faults, fault] } : point);
    state.isUnfinished = replacement.isUnfinished;
  }
}

function firstLoss({ name, faults }: CheckedPoint): Maintenance['losses'] {
  const loss = faults.find(isLoss);
  return loss ? [{ point: name, ...loss }] : [];
}

/** Adds to `removed` as it goes. */
async function removePoints(target: BackupTarget, clusterId: string, state: PruneState, names: string[], removed: string[]) {
  const isOwn = isOfCluster(clusterId);
  const remove = async (name: string) => {
    // A record without its state would count as a loss.
    await target.remove(recordPath(name));
    await target.remove(name);
    removed.push(name);
  };

  // The upload of a state may resume until there is a later one.
  const latest = (await target.list('')).findLast(({ name }) => isOwn(name))?.name ?? '';
  await target.tidy('', (name) => isOwn(name) && name <= latest);
  await target.tidy(recordsDir, (name) => isOwn(pointNameOf(name)));
  const steps = attempts();
  for (const [index, name] of names.entries()) {
    assertDeletable(state, name, names.slice(0, index));
    await steps.attempt(remove(name));
  }
  steps.end();
}

/** A lock counts from the upload, and most files of a point are older than its state. */
async function extendLocks(target: BackupTarget, { name, cluster, volumes, images }: RecoveryPoint): Promise<void> {
  if (!target.extendLocks) return;

  const checksums = await imageChecksums(target, imageDirOf(cluster));
  const checksumFiles = images.flatMap((archive) => checksums.get(archive) ?? []).map(({ path }) => path);
  await target.extendLocks([...images, ...checksumFiles], name);

  await forEachConcurrently(volumes, claimsAtOnce, async ({ backup }) => {
    if (!backup) return;
    const audit = new Audit(target, { reads: () => false });
    await audit.check(backup);
    await target.extendLocks?.(audit.files.keys(), name);
  });
}
