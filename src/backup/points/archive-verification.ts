/** Reads the image archives of recovery points once per period, since sizes do not show a flipped bit. */
import { basename, dirname } from 'node:path';
import { periodLeftMs } from '../../lib/time/stored-time.ts';
import type { BackupTarget } from '../target.ts';
import { sizesIn } from '../volumes/audit.ts';
import { checkImages } from './check.ts';
import type { RecoveryPoint } from './point.ts';

/** The cluster stores this between rounds. */
export interface ArchiveVerification {
  /** When the latest pass began. */
  startedMs: number;
  /** Set while that pass needs a further round: the last path that it has read. */
  after?: string;
  /** The paths of corrupt archives. */
  damaged: string[];
}

export interface VerificationOptions {
  /** From the previous round in this repository. Without it, the first pass is a period away: uploads are read back. */
  earlier?: ArchiveVerification;
  everyMs: number;
  nowMs: number;
  /** Also read the corrupt archives again, which may have been replaced. */
  rechecks: boolean;
}

/** One round. It starts on no further archive after `readBytesMax`. */
export async function verifyArchives(
  target: BackupTarget,
  points: readonly RecoveryPoint[],
  { earlier, everyMs, nowMs, rechecks }: VerificationOptions,
  readBytesMax: number,
): Promise<ArchiveVerification> {
  if (!earlier) return { startedMs: nowMs, damaged: [] };

  const archives = [...new Set(points.flatMap(({ images }) => images))].filter((path) => path.endsWith('.image')).sort();
  const begins = earlier.after === undefined && periodLeftMs(earlier.startedMs, everyMs, nowMs) === 0;
  const after = begins ? '' : earlier.after;
  const left = after === undefined ? [] : archives.filter((path) => path > after);
  const round = await firstArchives(target, left, readBytesMax);

  const suspects = earlier.damaged.filter((path) => archives.includes(path));
  const verdicts = await checkImages(target, new Set([...round, ...(rechecks ? suspects : [])]), { depth: 'data' });
  const damaged = archives.filter((path) => (verdicts.has(path) ? verdicts.get(path) === 'Damaged' : suspects.includes(path)));

  const startedMs = begins ? nowMs : earlier.startedMs;
  return { startedMs, damaged, ...(round.length < left.length && { after: round.at(-1) }) };
}

async function firstArchives(target: BackupTarget, paths: readonly string[], bytesMax: number): Promise<string[]> {
  const taken: string[] = [];
  let bytes = 0;
  for (const [dir, inDir] of Map.groupBy(paths, (path) => dirname(path))) {
    const sizes = await sizesIn(target, dir);
    for (const path of inDir) {
      taken.push(path);
      bytes += sizes.get(basename(path)) ?? 0;
      if (bytes >= bytesMax) return taken;
    }
  }
  return taken;
}
