/** Adds a backup to the series of one volume: verifies the earlier ones, writes the new one, and prunes. */
import { errorMessage } from '../../lib/errors.ts';
import { expiredBackups, type Retention } from '../retention.ts';
import type { BackupTarget } from '../target.ts';
import { timedName } from '../timed-name.ts';
import { Audit } from './audit.ts';
import { blobName } from './blobs.ts';
import { type ClaimName, claimDir, type ListedVolumeBackup, listVolumeBackups } from './catalog.ts';
import { manifestKind } from './manifest.ts';
import { type BackupDescription, BackupWriter, type Encryption } from './writer.ts';

export interface SeriesOptions extends ClaimName {
  /** The ID to write with, then the one that earlier releases gave this volume. */
  ids: readonly [string, ...string[]];
  /** If unset, the backup is not encrypted. */
  encryption?: Encryption;
  /** Reads all stored data. Otherwise only the sizes of packs are checked, and a sample. */
  verifies: boolean;
  /** The average size of that random sample. */
  sampleBytes?: number;
  /** The names of the backups in which an earlier verification has found damage. */
  knownDamaged: readonly string[];
}

export interface BackupOutcome {
  name: string;
  storedBytes: number;
  /** Set if damage was found: the backups that cannot be restored. Empty if none of them remains. */
  damaged?: string[];
  /** Why older backups could not be pruned. */
  unremoved?: string;
}

export class Series {
  readonly writer: BackupWriter;
  readonly #target: BackupTarget;
  readonly #options: SeriesOptions;
  readonly #dir: string;
  readonly #audit: Audit;
  readonly #knownDamaged: readonly string[];
  /** Only blobs that existed at the start are removed. Later ones may be those of the volume's next node. */
  readonly #removable = new Set<string>();
  #blobBytes = 0;
  #name = '';

  constructor(target: BackupTarget, options: SeriesOptions) {
    const { ids, encryption, verifies, sampleBytes = 0, knownDamaged } = options;
    this.#target = target;
    this.#options = options;
    this.#dir = claimDir(options);
    this.#audit = new Audit(target, { reads: () => verifies || Math.random() * this.#blobBytes < sampleBytes });
    this.#knownDamaged = verifies ? [] : knownDamaged;
    const isIntact = (path: string) => this.#audit.files.get(path) === true;
    this.writer = new BackupWriter({ target, dir: `${this.#dir}/${ids[0]}`, encryption, isIntact });
  }

  /** Call it before using `writer`. */
  async begin(nowMs: number): Promise<void> {
    const { ids } = this.#options;
    for (const dir of ids.map((id) => `${this.#dir}/${id}`)) {
      await this.#target.tidy(dir, (name) => blobName.test(name));
      for (const { name, bytes } of await this.#target.list(dir)) {
        if (!blobName.test(name)) continue;
        this.#removable.add(`${dir}/${name}`);
        this.#blobBytes += bytes;
      }
    }

    const backups = await this.#list();
    for (const { path } of backups) await this.#audit.check(path);
    // Otherwise failing backups would fill the target. `prune` tries again, and reports the error.
    await this.#removeUnneeded(this.#audit).catch(() => undefined);

    const usable = backups.filter(({ series, name }) => series === ids[0] && !this.#knownDamaged.includes(name));
    const base = usable.findLast(({ savedAt }) => Date.parse(savedAt) <= nowMs) ?? usable.at(-1);
    if (base) await this.writer.useBase(base.path);
  }

  async commit(savedMs: number, description: BackupDescription): Promise<void> {
    this.#name = timedName(savedMs, this.#options.ids[0], manifestKind);
    await this.writer.commit(`${this.#dir}/${this.#name}`, description);
  }

  /** Call it after `commit`. Removal may fail by design: a stolen node cannot abuse append-only credentials. */
  async prune(retention: Retention, nowMs: number): Promise<BackupOutcome> {
    const backups = await this.#list();
    const expired = expiredBackups(backups, retention, nowMs).filter(({ name }) => name !== this.#name);

    // The new backup may have replaced a damaged file with an intact one of the same name.
    const suspects = new Set(this.#audit.damagedFiles());
    const audit = new Audit(this.#target, { reads: (path) => suspects.has(path) });
    const damaged: string[] = [];
    for (const { path, name } of backups.filter((backup) => !expired.includes(backup))) {
      if (!(await audit.check(path)) || this.#knownDamaged.includes(name)) damaged.push(name);
    }

    const outcome: BackupOutcome = { name: this.#name, storedBytes: this.writer.storedBytes };
    if (suspects.size + damaged.length > 0) outcome.damaged = damaged;
    try {
      // Manifests go before blobs, so that an existing backup is always complete.
      for (const { path } of expired) await this.#target.remove(path);
      await this.#removeUnneeded(audit);
    } catch (error) {
      outcome.unremoved = errorMessage(error);
    }
    return outcome;
  }

  async #list(): Promise<ListedVolumeBackup[]> {
    return (await listVolumeBackups(this.#target, this.#options)).filter(({ series }) => this.#options.ids.includes(series));
  }

  async #removeUnneeded(audit: Audit): Promise<void> {
    if (!audit.isComplete) return;
    for (const path of this.#removable) {
      if (audit.files.has(path)) continue;
      await this.#target.remove(path);
      this.#removable.delete(path);
    }
  }
}
