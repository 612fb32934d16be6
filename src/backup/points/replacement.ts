/**
 * Reads the data of the points that would replace expired ones, since sizes do not show a flipped bit. It skips the files that all
 * expired points have too: if one of those is corrupt, keeping these points does not help.
 */
import { basename } from 'node:path';
import { imageDirOf } from '../image-archive.ts';
import type { BackupTarget } from '../target.ts';
import { Audit, sizesIn } from '../volumes/audit.ts';
import { checkImages } from './check.ts';
import { claimKey, type PointFault, type RecoveryPoint } from './point.ts';

/** Where the next round of pruning continues. JSON. */
export interface ReadProgress {
  /** The names of the points that wait for the result. */
  expired: string[];
  /** How many files are done, for each manifest and image archive. */
  done: Record<string, number>;
  /** The paths of corrupt packs and archives. */
  damaged: string[];
}

export interface ReadOptions {
  /** From the previous round in this repository. */
  progress?: ReadProgress;
  /** A round starts on no further file after this much: it holds the backup lease, and must end on a slow link too. */
  readBytesMax?: number;
}

export const roundBytesMax = 1 << 30;

export class ReplacementCheck {
  /** The points that this check is for, newest first. */
  readonly expired: readonly RecoveryPoint[];
  readonly progress: ReadProgress;
  /** Data is left for the next round, so a point without a fault may still be damaged. */
  isUnfinished = false;
  readonly #target: BackupTarget;
  #bytesLeft: number;

  constructor(target: BackupTarget, expired: readonly RecoveryPoint[], { progress, readBytesMax = roundBytesMax }: ReadOptions) {
    const names = expired.map(({ name }) => name);
    this.expired = expired;
    this.progress =
      progress?.expired.join() === names.join() ? structuredClone(progress) : { expired: names, done: {}, damaged: [] };
    this.#target = target;
    this.#bytesLeft = readBytesMax;
  }

  /** The first damaged volume backup or image archive of the point. */
  async faultOf({ cluster, volumes, images }: RecoveryPoint): Promise<PointFault | undefined> {
    for (const volume of volumes) {
      const [claim, file] = [claimKey(volume), volume.backup];
      if (file && (await this.#isVolumeDamaged(claim, file))) return { reason: 'Damaged', part: 'volume', claim, file };
    }

    for (const file of images.filter((path) => path.endsWith('.image'))) {
      if (await this.#isArchiveDamaged(cluster, file)) return { reason: 'Damaged', part: 'image', file };
    }
    return undefined;
  }

  async #isVolumeDamaged(claim: string, manifest: string): Promise<boolean> {
    const replaced = this.expired.map(({ volumes }) => volumes.find((volume) => claimKey(volume) === claim)?.backup);
    if (this.isUnfinished || replaced.every((path) => path === manifest)) return false;

    const shared = await this.#filesOf(manifest);
    if (this.progress.damaged.some((path) => shared.has(path))) return true;
    for (const path of new Set(replaced)) {
      const files = await this.#filesOf(path);
      for (const file of shared) if (!files.has(file)) shared.delete(file);
    }

    // An audit visits the packs of a backup in a fixed order.
    let position = 0;
    const read = new Set<string>();
    const reads = (pack: string, bytes: number): boolean => {
      position++;
      if (!shared.has(pack) && this.#advance(manifest, position, bytes)) read.add(pack);
      return read.has(pack);
    };
    const audit = new Audit(this.#target, { reads });
    await audit.check(manifest);

    // The check by sizes tells a deleted manifest from a lost one.
    const corrupt = audit.damagedFiles().find((path) => read.has(path));
    if (corrupt) this.progress.damaged.push(corrupt);
    return corrupt !== undefined;
  }

  async #isArchiveDamaged(cluster: string, path: string): Promise<boolean> {
    if (this.progress.done[path]) return this.progress.damaged.includes(path);
    if (this.isUnfinished || this.expired.every(({ images }) => images.includes(path))) return false;

    const bytes = (await sizesIn(this.#target, imageDirOf(cluster))).get(basename(path));
    if (bytes === undefined || !this.#advance(path, 1, bytes)) return false;

    const verdict = (await checkImages(this.#target, new Set([path]), { depth: 'data' })).get(path);
    const isDamaged = verdict === 'Damaged' || verdict === 'Missing';
    if (isDamaged) this.progress.damaged.push(path);
    return isDamaged;
  }

  async #filesOf(manifest: string | undefined): Promise<Set<string>> {
    const audit = new Audit(this.#target, { reads: () => false });
    if (manifest) await audit.check(manifest);
    return new Set(audit.files.keys());
  }

  /** Whether this round reads the file at that position of a backup. */
  #advance(backup: string, position: number, bytes: number): boolean {
    if (position <= (this.progress.done[backup] ?? 0)) return false;
    this.isUnfinished = this.#bytesLeft <= 0;
    if (this.isUnfinished) return false;

    this.progress.done[backup] = position;
    this.#bytesLeft -= bytes;
    return true;
  }
}
