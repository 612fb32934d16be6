/** Removes the expired backups of one volume, and their data. It needs neither a new backup nor free space. */

import { basename } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { forEachConcurrently, mapConcurrently } from '../../lib/async/promises.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Retention } from '../retention.ts';
import { type BackupTarget, readsAtOnce, TargetError } from '../target.ts';
import { Audit } from './audit.ts';
import { writeChecked } from './blobs.ts';
import { claimDir, listSeries, listVolumeBackups, type OrderedVolumeBackup, type SeriesName, skimSeries } from './catalog.ts';
import { generationAfter, readCheckpointName } from './checkpoints.ts';
import { neighborsOfMissing, retainedNames } from './expiry.ts';
import { Garbage } from './garbage.ts';
import { IndexCache } from './index-cache.ts';
import { firstReadable } from './manifest.ts';
import { markedBackups, markerPath } from './markers.ts';

export interface PrunePolicy extends Retention {
  /** Nothing is removed: see hold.ts. */
  isHeld?: boolean;
  /** The paths of the volume's backups that stay anyway, listed or not. `listed` is sorted by date. */
  protectedBackups: (target: BackupTarget, listed: readonly OrderedVolumeBackup[]) => Promise<Set<string>>;
}

export interface PruneOptions {
  /** The names of backups with damage that file sizes do not show. */
  damaged?: readonly string[];
  /** The paths of checkpoints to give up. Those from before the latest backup go anyway. */
  checkpoints?: readonly string[];
  /** The paths of uploads to give up, which are in no checkpoint. */
  uploads?: readonly string[];
  /** A backup has just failed for lack of space. */
  isFull?: boolean;
}

/** Backups by their names. */
interface Plan {
  /** Oldest first. Invariant: each is either kept or expired, and not all are expired. */
  listed: string[];
  /** These two include backups that have only a pending manifest. Invariant: a name only moves from `expired` to `kept`. */
  kept: string[];
  expired: string[];
  /** What the latest manifest retains. */
  retained: string[];
  /** What the plan rests on. */
  cache: IndexCache;
}

export class Pruner {
  /** Scan it first. */
  readonly garbage: Garbage;
  /** The names of the backups that it has removed. */
  readonly removed = new Set<string>();
  readonly #target: BackupTarget;
  readonly #series: SeriesName;
  readonly #policy: PrunePolicy;

  constructor(target: BackupTarget, series: SeriesName, policy: PrunePolicy) {
    const dirs = series.ids.map((id) => `${claimDir(series)}/${id}`);
    this.garbage = new Garbage(target, dirs);
    this.#target = target;
    this.#series = series;
    this.#policy = policy;
  }

  /**
   * Removal may fail by design: a stolen node cannot abuse append-only credentials.
   * `earlier` may be hours old. Invariant: no backup and no blob is removed before all manifests and index pages are read again.
   */
  async prune(options: PruneOptions = {}, earlier?: IndexCache): Promise<void> {
    if (this.#policy.isHeld) return;
    if (earlier && (await this.#finishWithoutRemovingData(options, earlier))) return;

    const cache = new IndexCache(this.#target);
    const backups = (await listSeries(this.#target, this.#series, cache)).reverse();
    const { plan, checkpoints } = await this.#survey(options, backups, cache);
    if (options.isFull || plan.expired.length + checkpoints.length + this.garbage.lists.size > 0) {
      const needed = await this.#spareNeeded(plan, backups, options.damaged ?? []);
      await this.#remove(plan, needed, { ...options, checkpoints });
    }
    await this.#removeMarkers(plan);
  }

  /** If no backup and no blob has to go, it removes the spent checkpoints and markers. Otherwise it changes nothing: false. */
  async #finishWithoutRemovingData(options: PruneOptions, cache: IndexCache): Promise<boolean> {
    const { garbage } = this;
    if (options.isFull || options.uploads || garbage.lists.size > 0) return false;
    const { backups } = await skimSeries(this.#target, this.#series, cache);
    const { plan, checkpoints } = await this.#survey(options, backups.reverse(), cache);
    if (plan.expired.length > 0) return false;

    if (checkpoints.length > 0) {
      // A checkpoint is spent if the latest backup has all its uploads.
      const { isComplete, files } = await this.#audit(plan, plan.listed.slice(-1));
      const uploads = await mapConcurrently(checkpoints, readsAtOnce, (path) => garbage.uploadsOf(path));
      if (!isComplete || !uploads.flat().every((upload) => files.has(upload))) return false;
      await forEachConcurrently(checkpoints, readsAtOnce, (path) => garbage.remove(path));
    }
    await this.#removeMarkers(plan);
    return true;
  }

  /** `backups` have just been listed, newest first. `checkpoints` are those to give up. */
  async #survey(options: PruneOptions, backups: readonly OrderedVolumeBackup[], cache: IndexCache) {
    const plan = await this.#plan(backups, cache);

    const generation = generationAfter(backups[0]?.name);
    const outdated = [...this.garbage.checkpoints].filter((path) => readCheckpointName(path).generation !== generation);
    return { plan, checkpoints: [...new Set([...outdated, ...(options.checkpoints ?? [])])] };
  }

  async #plan(backups: readonly OrderedVolumeBackup[], cache: IndexCache): Promise<Plan> {
    const unexpired = (names: readonly string[]) => retainedNames(names, backups, this.#policy);
    const listed = backups.map(({ name }) => name).reverse();
    const retained = (await firstReadable(this.#target, backups, cache))?.retained ?? [];
    const pruned = markedBackups(this.garbage.markers, 'pruned');
    const expected = unexpired([...listed, ...retained.filter((name) => !pruned.includes(name))]);

    // Each was either never committed, or has lost its manifest. So it keeps its data, but displaces no other backup.
    const pending = markedBackups(this.garbage.markers, 'pending').filter((name) => !listed.includes(name));
    const plan: Plan = { listed, kept: [], expired: [...listed, ...pending], retained, cache };
    spare(plan, [...unexpired(listed), ...pending.filter((name) => unexpired([...listed, name]).includes(name))]);
    spare(plan, neighborsOfMissing(listed, expected, backups));
    if (plan.expired.length === 0) return plan;

    // A point without a record finds its backups by their dates.
    const byDate = backups.toSorted((a, b) => Date.parse(a.savedAt) - Date.parse(b.savedAt));
    const inPoints = [...(await this.#policy.protectedBackups(this.#target, byDate))].map((path) => basename(path));
    spare(plan, [...inPoints, ...neighborsOfMissing(listed, inPoints, backups)]);
    return plan;
  }

  /** Spares the expired backups that damage makes valuable. Returns the audit of all that stay. */
  async #spareNeeded(plan: Plan, backups: readonly OrderedVolumeBackup[], damaged: readonly string[]): Promise<Audit> {
    if (plan.expired.length > 0) {
      const audit = await this.#audit(plan, plan.listed);
      const among = (paths: ReadonlySet<string>) => backups.filter(({ path }) => paths.has(path)).map(({ name }) => name);
      const unreadable = among(audit.unreadable);
      const readable = plan.listed.filter((name) => !unreadable.includes(name));
      const keptUnreadable = plan.kept.filter((name) => unreadable.includes(name));
      spare(plan, [...among(audit.newer), ...neighborsOfMissing(readable, keptUnreadable, backups)]);

      const intact = backups.filter(({ path, name }) => audit.intact.has(path) && !damaged.includes(name));
      spare(plan, [intact[0]?.name, await this.#latestWithGroup(intact)]);
    }
    return this.#audit(plan, plan.kept);
  }

  /** A backup of a pod can fail between the manifests of its volumes. They must still have a moment in common. */
  async #latestWithGroup(backups: readonly OrderedVolumeBackup[]): Promise<string | undefined> {
    const times = new Map<string, string[]>();
    for (const backup of backups) {
      const claims = backup.about?.groupClaims?.split(',') ?? [];
      for (const claim of claims.filter((each) => !times.has(each))) {
        const others = await listVolumeBackups(this.#target, { namespace: backup.namespace, claim });
        const savedTimes = others.map(({ savedAt }) => savedAt);
        times.set(claim, savedTimes);
      }
      if (claims.every((claim) => times.get(claim)?.includes(backup.savedAt))) return backup.name;
    }
    return undefined;
  }

  async #remove(plan: Plan, needed: Audit, options: PruneOptions): Promise<void> {
    const [newer] = needed.newer;
    if (newer) throw new TargetError('NewerFormat', `${newer} has a newer format, and may need their data: upgrade this node`);

    this.#assertRemovable(plan, needed);
    if (needed.isComplete) return this.#removeWithData(plan, needed, options);

    // An unreadable backup may need any blob that existed when it was made.
    if (options.isFull) await this.#removeLaterUploads(plan, needed, options);
    await this.#removeOnlyManifests(plan, needed);
    if (options.isFull) throw blockedBy(needed);
  }

  /** States the invariants apart from the plan, so that a bug in it deletes nothing. */
  #assertRemovable(plan: Plan, needed: Audit): void {
    const remaining = plan.listed.filter((name) => !plan.expired.includes(name));
    assert(remaining.length > 0 || plan.listed.length === 0, 'a backup of the volume stays');
    for (const name of [...remaining, ...plan.kept]) {
      assert(!plan.expired.includes(name), `${name} is not both kept and expired`);
      assert(needed.files.has(this.#pathOf(plan, name)), `the data of ${name} is known before any is removed`);
    }
  }

  /** What was uploaded since the latest backup. Only a pending manifest can name it. */
  async #removeLaterUploads({ listed }: Plan, needed: Audit, { checkpoints = [], uploads = [] }: PruneOptions): Promise<void> {
    await this.garbage.removeUnneeded(needed, uploads);
    if ([...needed.unreadable].some((path) => !listed.includes(basename(path)))) return;

    const generation = generationAfter(listed.at(-1));
    const later = checkpoints.filter((path) => readCheckpointName(path).generation === generation);
    await this.garbage.removeCheckpoints(needed, later);
  }

  async #removeWithData(plan: Plan, needed: Audit, { checkpoints, uploads = [] }: PruneOptions): Promise<void> {
    const { garbage } = this;
    const sweep = async () => {
      await garbage.removeUnneeded(needed, uploads);
      await garbage.sweep(needed, checkpoints);
    };

    // This frees space for the garbage list. The second sweep reports the error.
    const mayBeAppendOnly = await sweep().then(
      () => false,
      () => garbage.lists.size > 0,
    );

    const unneeded = await this.#unneededFiles(plan, needed);
    // Lists must not pile up on an append-only target.
    const isListed = !mayBeAppendOnly && (await fits(garbage.addList(unneeded)));
    // Without a list, only the manifests let the next run finish the removal. So they go last.
    if (!isListed) await garbage.removeUnneeded(needed, unneeded);

    for (const name of plan.expired) await this.#removeManifest(plan, name);
    await garbage.removeUnneeded(needed, unneeded);
    await sweep();
  }

  /** The data stays in a garbage list for a later run. Throws while there is such a list. */
  async #removeOnlyManifests(plan: Plan, needed: Audit): Promise<void> {
    const { garbage } = this;
    const isListed = await fits(garbage.addList(await this.#unneededFiles(plan, needed)));
    if (!isListed) throw blockedBy(needed);

    for (const name of plan.expired) await this.#removeManifest(plan, name);
    if (garbage.lists.size > 0) throw blockedBy(needed);
  }

  /** The files that only expired backups have. Packs come before their index pages. */
  async #unneededFiles(plan: Plan, needed: Audit): Promise<string[]> {
    const { files } = await this.#audit(plan, plan.expired);
    return [...files.keys()].filter((path) => !needed.files.has(path)).reverse();
  }

  async #removeManifest(plan: Plan, name: string): Promise<void> {
    const { dir, markers } = this.garbage;
    const marker = markerPath(dir, name, 'pruned');
    const mark = async () => {
      if (!plan.retained.includes(name) || markers.has(marker)) return;
      if (await fits(writeChecked(this.#target, marker, Buffer.alloc(0)))) markers.add(marker);
    };

    await mark();
    await this.garbage.remove(this.#pathOf(plan, name));
    this.removed.add(name);
    // A full target may have space now.
    await mark();
  }

  async #removeMarkers({ listed, retained }: Plan): Promise<void> {
    const { dir, markers, checkpoints } = this.garbage;
    for (const name of markedBackups(markers, 'pruned')) {
      if (!retained.includes(name)) await this.garbage.remove(markerPath(dir, name, 'pruned'));
    }
    for (const name of markedBackups(markers, 'pending')) {
      if (checkpoints.size === 0 && listed.includes(name)) await this.garbage.remove(markerPath(dir, name, 'pending'));
    }
  }

  async #audit(plan: Plan, names: readonly string[]): Promise<Audit> {
    const audit = new Audit(this.#target, { reads: () => false, cache: plan.cache });
    await audit.prefetch(names.filter((name) => plan.listed.includes(name)).map((name) => this.#pathOf(plan, name)));
    for (const name of names)
      await audit.check(this.#pathOf(plan, name), plan.listed.includes(name) ? undefined : this.garbage.dir);
    return audit;
  }

  #pathOf({ listed }: Plan, name: string): string {
    return listed.includes(name) ? `${claimDir(this.#series)}/${name}` : markerPath(this.garbage.dir, name, 'pending');
  }
}

function spare(plan: Plan, names: readonly (string | undefined)[]): void {
  plan.kept.push(...plan.expired.filter((name) => names.includes(name)));
  plan.expired = plan.expired.filter((name) => !names.includes(name));
}

/** False if the target is too full for the write. */
async function fits(write: Promise<void>): Promise<boolean> {
  try {
    await write;
    return true;
  } catch (error) {
    if (errorCode(error) === 'Full') return false;
    throw error;
  }
}

function blockedBy({ unreadable: [path] }: Audit): TargetError {
  return new TargetError('Damaged', `${path} is damaged, and may need their data: delete it, or wait until it expires`);
}
