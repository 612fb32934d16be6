/** Watches the cluster settings, so that a change takes effect without a restart. */
import { isDeepStrictEqual } from 'node:util';
import { objectOf } from '../../api/objects/stored-objects.ts';
import { abortable, deferred } from '../../lib/deferred.ts';
import type { Logger } from '../../lib/logger.ts';
import { backupOfFiles, type ClusterSection, clusterSections } from '../../machinery/settings/cluster-settings.ts';
import type { ClusterSettings } from '../../machinery/types.ts';
import { settingsObjectKey } from '../../records/settings-object.ts';
import type { ClusterPart, SettingsNews, SettingsReport } from '../../rpc/messages/settings.ts';
import type { StoreReader } from '../../store/types.ts';
import { records } from '../part.ts';
import type { PlaceNote } from './backup-target-file.ts';
import { heededSections, heldSections, inForce, unheeded } from './plan.ts';

export interface FollowedSettingsOptions {
  file: ClusterPart;
  store: StoreReader;
  notePlace: (note: PlaceNote | undefined) => void;
  logger: Logger;
}

export class FollowedSettings {
  readonly #file: ClusterPart;
  /** Decrypts values. */
  readonly #store: StoreReader;
  readonly #notePlace: (note: PlaceNote | undefined) => void;
  readonly #logger: Logger;
  readonly #listeners = new Set<() => void>();
  readonly #stop: () => void;
  #now: ClusterPart;
  /** The object's settings, including backup settings that this node's file overrides. */
  #object: Omit<SettingsNews, 'loadBalancer'> = { held: [] };
  #held: readonly ClusterSection[] = [];
  #unheeded: readonly string[] = [];
  #ownBackup = false;
  #isThere = false;
  #nextRead = deferred<void>();

  /**
   * `file`: this node's configuration. `notePlace` persists the cluster's backup settings, if they apply here, for use without a
   * cluster.
   */
  constructor({ file, store, notePlace, logger }: FollowedSettingsOptions) {
    this.#file = file;
    this.#store = store;
    this.#notePlace = notePlace;
    this.#logger = logger;
    this.#now = inForce(file, undefined).now;
    this.#read();
    this.#stop = records(store, settingsObjectKey)(() => this.#read());
  }

  get now(): ClusterPart {
    return this.#now;
  }

  /**
   * The API's virtual IP. Only the object's value counts: it was validated there, and nodes with different files would announce
   * different IPs.
   */
  get sharedAddress(): string | undefined {
    return this.#held.includes('api') ? this.#now.api.sharedAddress : undefined;
  }

  report(): SettingsReport {
    return { now: this.#now, held: this.#held, unheeded: this.#unheeded };
  }

  /** The settings to send to workers. */
  news(): SettingsNews {
    const { backup, ...open } = this.#object;
    const isOpen = backup && backup.s3.secretAccessKey === undefined;
    return { ...open, loadBalancer: this.#now.loadBalancer, ...(isOpen && { backup }) };
  }

  /** The cluster's backup settings, with secrets; undefined when it leaves them to the files. */
  get backup(): ClusterPart['backup'] | undefined {
    return this.#object.backup;
  }

  /** Calls `listener` when a value has changed. Returns the unsubscribe function. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves when the ClusterSettings object does not exist. */
  async missing(signal: AbortSignal): Promise<void> {
    while (this.#isThere) await abortable(this.#nextRead.promise, signal);
  }

  close(): void {
    this.#stop();
    this.#listeners.clear();
  }

  #read(): void {
    let object: ClusterSettings | undefined;
    try {
      const record = this.#store.get(settingsObjectKey);
      object = record && (objectOf(record) as ClusterSettings);
      this.#isThere = record !== undefined;
      this.#nextRead.resolve();
      this.#nextRead = deferred();
    } catch (error) {
      // Its key arrives with the next key change, which rewrites the object.
      this.#logger.warn({ error }, 'failed to read the cluster settings: keeping the previous ones');
      return;
    }
    const [before, sharedBefore] = [this.#now, this.sharedAddress];
    const spec = object?.spec;
    const { now: ofCluster, problems } = inForce(this.#file, spec, before);
    if (problems.length > 0) {
      // The values are omitted: they may be secrets.
      const keys = problems.map(({ path }) => path);
      this.#logger.error({ keys }, 'a section of the cluster settings is invalid: keeping its previous values');
    }
    const held = heldSections(spec);
    const mark = object?.metadata.annotations?.[backupOfFiles];
    const isShared = held.includes('backup');
    this.#object = { held, ...(isShared && { backup: ofCluster.backup }), ...(mark !== undefined && { backupOfFiles: mark }) };
    this.#held = heededSections(held, this.#file, mark);
    this.#tellOwnBackup(isShared && !this.#held.includes('backup'));
    const now = this.#held.includes('backup') ? ofCluster : { ...ofCluster, backup: this.#file.backup };
    this.#now = now;
    this.#notePlace(this.#held.includes('backup') ? { backup: now.backup, backupOfFiles: mark } : undefined);
    this.#tellUnheeded();
    const isOther = (name: ClusterSection) => !isDeepStrictEqual(now[name], before[name]);
    // The file's virtual IP takes effect once the object has it too.
    const sections = clusterSections.filter((name) => isOther(name) || (name === 'api' && this.sharedAddress !== sharedBefore));
    if (sections.length === 0) return;
    this.#logger.info({ sections }, 'applied new cluster settings');
    for (const listener of this.#listeners) listener();
  }

  #tellOwnBackup(isOwn: boolean): void {
    if (isOwn === this.#ownBackup) return;
    this.#ownBackup = isOwn;
    const cure = 'to use the cluster settings, remove that section and restart the daemon';
    if (isOwn)
      this.#logger.info({}, `the backup section of this node's configuration file overrides the cluster settings: ${cure}`);
  }

  #tellUnheeded(): void {
    const keys = unheeded(this.#file, this.#now);
    if (isDeepStrictEqual(keys, this.#unheeded)) return;
    this.#unheeded = keys;
    if (keys.length === 0) return;
    const cure = 'remove them from the file, or change the settings with: kubectl edit clustersettings';
    this.#logger.warn({ keys }, `ClusterSettings overrides these keys in this node's configuration file: ${cure}`);
  }
}
