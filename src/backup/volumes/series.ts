/** Adds a backup to the series of one volume: verifies the earlier ones, writes the new one, and prunes. */
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Retention } from '../retention.ts';
import type { BackupTarget } from '../target.ts';
import { timedName } from '../timed-name.ts';
import { Audit } from './audit.ts';
import { listingDigest, writeChecked } from './blobs.ts';
import {
  claimDir,
  type ListedVolumeBackup,
  listVolumeBackups,
  type OrderedVolumeBackup,
  type SeriesName,
  skimSeries,
} from './catalog.ts';
import { Checkpoints, generationAfter, type ResumablePack, type Upload } from './checkpoints.ts';
import { retainedNames } from './expiry.ts';
import type { Garbage } from './garbage.ts';
import { IndexCache } from './index-cache.ts';
import { firstReadable, type Manifest, manifestKind } from './manifest.ts';
import { markedBackups, markerPath } from './markers.ts';
import { type PrunePolicy, Pruner } from './prune.ts';
import { type BackupDescription, BackupWriter, type Encryption } from './writer.ts';

export interface SeriesOptions extends SeriesName {
  /** If unset, the backup is not encrypted. */
  encryption?: Encryption;
  /** Reads all stored data. Otherwise only the sizes of packs are checked, and a sample. */
  verifies: boolean;
  /** The average size of that random sample. */
  sampleBytes?: number;
  /** The names of the backups in which an earlier verification has found damage. */
  knownDamaged: readonly string[];
  /** The time of the volume's last backup in this target, as the cluster remembers it. */
  lastSavedAt?: string;
  /** Recorded in the manifest. */
  attempt?: string;
}

export interface BackupOutcome {
  name: string;
  storedBytes: number;
  /** Set if damage was found: the backups that cannot be restored. Empty if none of them remains. */
  damaged?: string[];
  /** The paths of the first few missing or corrupt files. */
  damagedFiles?: string[];
  /** Unexpired backups whose manifests are gone. Each is reported once. */
  vanished?: string[];
  /** Why older backups could not be pruned. */
  unremoved?: string;
  /** Why the object locks of its data could not be extended. */
  unlocked?: string;
}

/** `kontiki backup verify` names the rest. */
const damagedFilesMax = 5;

export class Series {
  readonly writer: BackupWriter;
  readonly #target: BackupTarget;
  readonly #options: SeriesOptions;
  readonly #cache: IndexCache;
  readonly #audit: Audit;
  readonly #knownDamaged: readonly string[];
  readonly #retention: Retention;
  readonly #pruner: Pruner;
  readonly #garbage: Garbage;
  #checkpoints!: Checkpoints;
  /** The names of the backups that should exist, listed or not. */
  #expected: string[] = [];
  /** Newest first. */
  #listed: OrderedVolumeBackup[] = [];
  #missing: string[] = [];
  #vanished: string[] = [];
  #damaged: ListedVolumeBackup[] = [];
  /** Of `#listed`. */
  #manifestsDigest = '';
  /** The listings are as the latest backup has audited them. So only that one and a sample are read. */
  #isUnchanged = false;
  #isCommitted = false;
  #blobBytes = 0;
  #name = '';

  constructor(target: BackupTarget, options: SeriesOptions, policy: PrunePolicy) {
    const { encryption, verifies, knownDamaged } = options;
    this.#target = target;
    this.#options = options;
    this.#retention = policy;
    this.#pruner = new Pruner(target, options, policy);
    this.#garbage = this.#pruner.garbage;
    this.#cache = new IndexCache(target);
    this.#audit = new Audit(target, { reads: () => verifies || this.#isSampled(), cache: this.#cache });
    this.#knownDamaged = verifies ? [] : knownDamaged;

    const { dir } = this.#garbage;
    const isIntact = (path: string) => !this.#garbage.mayBeRemoved(path) && this.#audit.files.get(path) === true;
    const isUnread = (path: string) => this.#isUnchanged && this.#garbage.blobs.has(path) && !this.#audit.files.has(path);
    const mayBeNeeded = (path: string) => isIntact(path) || (isUnread(path) && !this.#garbage.mayBeRemoved(path));
    const onUploaded = (upload: Omit<Upload, 'isNew'>) => this.#record(upload);
    this.writer = new BackupWriter({ target, dir, encryption, isIntact, mayBeNeeded, onUploaded });
  }

  /** Call it before using `writer`. */
  async begin(): Promise<void> {
    const { dir, blobs, checkpoints } = this.#garbage;
    await this.#garbage.scan();
    this.#blobBytes = blobs.values().reduce((sum, bytes) => sum + bytes, 0);

    const { backups: oldestFirst, digest, auditedBlobs } = await skimSeries(this.#target, this.#options, this.#cache);
    const backups = oldestFirst.toReversed();
    this.#listed = backups;
    this.#manifestsDigest = digest;
    this.#isUnchanged = auditedBlobs === listingDigest(blobs) && (await this.#passesSpotCheck());
    if (!this.#isUnchanged) this.#damaged = await this.#damagedAmong(oldestFirst, this.#audit);
    await this.#findMissing(backups);

    this.#checkpoints = new Checkpoints(this.#target, dir, generationAfter(backups[0]?.name), checkpoints);
    const { packs, superseded } = await this.#checkpoints.load();
    // This frees space for the backup. `prune` tries again, and reports the error.
    await this.#pruner.prune({ damaged: namesOf(this.#damaged), checkpoints: superseded }, this.#cache).catch(() => undefined);

    const usable = backups.filter(({ series, name }) => series === this.#options.ids[0] && !this.#knownDamaged.includes(name));
    const base = await firstReadable(this.#target, usable, this.#cache);
    if (base) await this.writer.useBase(base);
    await this.#resume(packs);
  }

  async commit(savedMs: number, description: BackupDescription): Promise<void> {
    this.#name = timedName(savedMs, this.#options.ids[0], manifestKind);
    const earlier = new Set([...namesOf(this.#listed), ...this.#expected, ...markedBackups(this.#garbage.markers, 'pending')]);
    const later = [...earlier].filter((name) => name > this.#name);
    const supersedes = later.length > 0 ? later : undefined;
    const retained = retainedNames(
      [...this.#expected, this.#name],
      [...this.#listed, { name: this.#name, supersedes }],
      this.#retention,
    );
    const missing = this.#missing.length > 0 ? this.#missing : undefined;
    const { lastSavedAt: follows, attempt } = this.#options;
    const others = () => ({ retained, missing, supersedes, follows, attempt, audited: supersedes ? undefined : this.#audited() });
    const manifest = await this.writer.finish(description, others);
    await this.#checkpoints.save();

    await writeChecked(this.#target, this.#pendingPath(), manifest);
    this.#garbage.markers.add(this.#pendingPath());
    await writeChecked(this.#target, this.#manifestPath(), manifest);
    this.#cache.forget(this.#manifestPath());
    this.#isCommitted = true;
  }

  /** Call it after a failure, so that the next backup resumes. Uploads that fill the target go: they would block all backups. */
  async abandon(error?: unknown): Promise<void> {
    if (this.#isCommitted) return;
    await this.writer.settle();
    if (errorCode(error) !== 'Full') return this.#checkpoints.save();

    const { dir, checkpoints, markers } = this.#garbage;
    if (markers.has(this.#pendingPath())) await this.#garbage.remove(this.#pendingPath());
    await this.#pruner.prune({
      damaged: namesOf(this.#damaged),
      checkpoints: [...checkpoints],
      uploads: this.#checkpoints.unsaved.filter(({ isNew }) => isNew).map(({ name }) => `${dir}/${name}`),
      isFull: true,
    });
  }

  /** Call it after `commit`. It also extends object locks. The backup exists, so failures are only reported. */
  async prune(): Promise<BackupOutcome> {
    const outcome: BackupOutcome = { name: this.#name, storedBytes: this.writer.storedBytes };
    await this.#target.extendLocks?.(this.writer.neededPaths(), this.#manifestPath()).catch((error: unknown) => {
      outcome.unlocked = errorMessage(error);
    });

    const suspects = new Set(this.#audit.damagedFiles());
    try {
      // The new backup may have replaced a damaged file with an intact one of the same name.
      this.#damaged = await this.#damagedAmong(this.#damaged, new Audit(this.#target, { reads: (path) => suspects.has(path) }));
      const checkpoints = [...this.#garbage.checkpoints];
      await this.#pruner.prune({ damaged: namesOf(this.#damaged), checkpoints }, this.#cache);
    } catch (error) {
      outcome.unremoved = errorMessage(error);
    }

    const damaged = namesOf(this.#damaged).filter((name) => !this.#pruner.removed.has(name));
    if (suspects.size + damaged.length > 0) outcome.damaged = damaged;
    if (suspects.size > 0) outcome.damagedFiles = [...suspects].slice(0, damagedFilesMax);
    if (this.#vanished.length > 0) outcome.vanished = this.#vanished;
    return outcome;
  }

  /** Audits the latest backup, and with a sample also a random earlier one: a listing does not show a flipped bit. */
  async #passesSpotCheck(): Promise<boolean> {
    const { verifies, sampleBytes } = this.#options;
    if (verifies || this.#knownDamaged.length > 0) return false;

    const earlier = sampleBytes ? this.#listed.slice(1) : [];
    const sampled = earlier[Math.floor(Math.random() * earlier.length)] ?? [];
    await this.#damagedAmong(this.#listed.slice(0, 1).concat(sampled), this.#audit);
    return this.#isAllIntact();
  }

  #isAllIntact(): boolean {
    return this.#damaged.length === 0 && this.#audit.isComplete && this.#audit.damagedFiles().length === 0;
  }

  /** From the listings before the audit, so that a file that was lost since makes the next backup audit all. */
  #audited(): Manifest['audited'] {
    if (!this.#isAllIntact() || this.#listed.some(({ supersedes }) => supersedes)) return undefined;
    return { manifests: this.#manifestsDigest, blobs: listingDigest(this.#garbage.blobs) };
  }

  async #damagedAmong(backups: readonly ListedVolumeBackup[], audit: Audit): Promise<ListedVolumeBackup[]> {
    await audit.prefetch(backups.map(({ path }) => path));
    const damaged: ListedVolumeBackup[] = [];
    for (const backup of backups) {
      const isUsable = (await audit.check(backup.path)) && !this.#knownDamaged.includes(backup.name);
      if (!isUsable && !audit.newer.has(backup.path)) damaged.push(backup);
    }
    return damaged;
  }

  async #findMissing(backups: readonly OrderedVolumeBackup[]): Promise<void> {
    const listed = namesOf(backups);
    const { retained = [], missing: reported = [] } = (await firstReadable(this.#target, backups, this.#cache)) ?? {};
    const pruned = markedBackups(this.#garbage.markers, 'pruned');
    const recorded = [...retained, ...(await this.#lastIfMissing())].filter((name) => !pruned.includes(name));

    this.#expected = retainedNames([...listed, ...recorded], backups, this.#retention);
    this.#missing = this.#expected.filter((name) => !listed.includes(name));
    // Users are told to delete damaged backups.
    this.#vanished = this.#missing.filter((name) => !reported.includes(name) && !this.#options.knownDamaged.includes(name));
  }

  /** No other manifest names the last backup. After an import, it is in another series of the PVC. */
  async #lastIfMissing(): Promise<string[]> {
    const { lastSavedAt = '', ids } = this.#options;
    const lastMs = Math.floor(Date.parse(lastSavedAt) / 1_000) * 1_000;
    if (Number.isNaN(lastMs)) return [];

    const backups = await listVolumeBackups(this.#target, this.#options);
    return backups.some(({ savedAt }) => Date.parse(savedAt) >= lastMs) ? [] : [timedName(lastMs, ids[0], manifestKind)];
  }

  /** The packs were read back after their upload. Reading all again at each attempt could take longer than a link stays up. */
  async #resume(packs: readonly ResumablePack[]): Promise<void> {
    const audit = new Audit(this.#target, { reads: () => this.#isSampled() });
    const { dir } = this.#garbage;
    for (const each of packs) {
      const path = `${dir}/${each.pack.name}`;
      if (this.#garbage.mayBeRemoved(path) || this.#audit.files.get(path) === false) continue;
      if (await audit.checkPack(dir, each.pack)) this.writer.resume(each);
    }
  }

  #record(upload: Omit<Upload, 'isNew'>): Promise<void> {
    const { dir, blobs } = this.#garbage;
    const path = `${dir}/${upload.name}`;
    const isNew = !blobs.has(path);
    blobs.set(path, upload.bytes);
    return this.#checkpoints.add({ ...upload, isNew });
  }

  #isSampled(): boolean {
    return Math.random() * this.#blobBytes < (this.#options.sampleBytes ?? 0);
  }

  #manifestPath(): string {
    return `${claimDir(this.#options)}/${this.#name}`;
  }

  #pendingPath(): string {
    return markerPath(this.#garbage.dir, this.#name, 'pending');
  }
}

const namesOf = (backups: readonly ListedVolumeBackup[]): string[] => backups.map(({ name }) => name);
