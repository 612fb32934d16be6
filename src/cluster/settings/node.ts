/** Watches the cluster settings, so that a change takes effect without a restart. */
import { isDeepStrictEqual } from 'node:util';
import { objectOf } from '../../api/objects/stored-objects.ts';
import { abortable } from '../../lib/async/deferred.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { ClusterSettings } from '../../machinery/kinds/types.ts';
import { type ExternalAddresses, externalAddressesOf } from '../../machinery/network/external-addresses.ts';
import { backupOfFiles, type ClusterSection, clusterSections, sectionsOf } from '../../machinery/settings/cluster-settings.ts';
import { settingsObjectKey } from '../../records/settings-object.ts';
import type { ClusterPart, SettingsReport, SettingsUpdate } from '../../rpc/messages/settings.ts';
import type { StoreReader } from '../../store/types.ts';
import { records } from '../part.ts';
import type { BackupTargetFile } from './backup-target-file.ts';
import { appliedSections, effectiveSettings, heldSections, overriddenKeys } from './plan.ts';

export interface SettingsWatcherOptions {
  /** This node's configuration. */
  file: ClusterPart;
  /** Decrypts values. */
  store: StoreReader;
  /** Persists the cluster's backup settings, if they apply here, for use without a cluster. */
  saveBackupTarget: (note: BackupTargetFile | undefined) => void;
  logger: Logger;
}

export class SettingsWatcher {
  readonly #options: SettingsWatcherOptions;
  readonly #listeners = new Set<() => void>();
  readonly #stop: () => void;
  #now: ClusterPart;
  /** The object's settings, including backup settings that this node's file overrides. */
  #object: Omit<SettingsUpdate, 'loadBalancer' | 'builtIns' | 'ingress'> = { held: [] };
  #held: readonly ClusterSection[] = [];
  #overridden: readonly string[] = [];
  #ignored: readonly string[] = [];
  #external: ExternalAddresses = {};
  #ownBackup = false;
  #isThere = false;
  #nextRead = Promise.withResolvers<void>();

  constructor(options: SettingsWatcherOptions) {
    this.#options = options;
    this.#now = effectiveSettings(options.file, undefined).now;
    this.#read();
    this.#stop = records(options.store, settingsObjectKey)(() => this.#read());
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

  get external(): ExternalAddresses {
    return this.#external;
  }

  /** The keys of the object that this release does not know, or whose values it refuses. */
  get ignoredKeys(): readonly string[] {
    return this.#ignored;
  }

  report(): SettingsReport {
    return { now: this.#now, held: this.#held, unheeded: this.#overridden };
  }

  /** The settings to send to workers. */
  news(): SettingsUpdate {
    const { backup, ...open } = this.#object;
    const isOpen = backup && backup.s3.secretAccessKey === undefined;
    const { loadBalancer, builtIns, ingress } = this.#now;
    return { ...open, loadBalancer, builtIns, ingress, ...(isOpen && { backup }) };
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
    const { file, store, saveBackupTarget, logger } = this.#options;
    let object: ClusterSettings | undefined;
    try {
      const record = store.get(settingsObjectKey);
      object = record && (objectOf(record) as ClusterSettings);
      this.#isThere = record !== undefined;
      this.#nextRead.resolve();
      this.#nextRead = Promise.withResolvers();
    } catch (error) {
      // Its key arrives with the next key change, which rewrites the object.
      logger.warn({ error }, 'failed to read the cluster settings: keeping the previous ones');
      return;
    }
    const apiAddresses = () => [this.sharedAddress, this.#external.api].join();
    const [before, apiBefore] = [this.#now, apiAddresses()];
    this.#external = externalAddressesOf(object);
    const spec = sectionsOf(object);
    const { now: ofCluster, problems } = effectiveSettings(file, spec, before);
    if (problems.length > 0) {
      // The values are omitted: they may be secrets.
      const keys = problems.map(({ path }) => path);
      logger.error(
        { keys },
        'ignoring unknown keys of the cluster settings; a section with an invalid value keeps its previous ones',
      );
    }
    const held = heldSections(spec);
    const unknownSections = Object.keys(spec).filter((name) => !held.includes(name as ClusterSection));
    this.#ignored = [...problems.map(({ path }) => path), ...unknownSections];
    const mark = object?.metadata.annotations?.[backupOfFiles];
    const isShared = held.includes('backup');
    this.#object = { held, ...(isShared && { backup: ofCluster.backup }), ...(mark !== undefined && { backupOfFiles: mark }) };
    this.#held = appliedSections(held, file, mark);
    this.#logBackupOverride(isShared && !this.#held.includes('backup'));
    const now = this.#held.includes('backup') ? ofCluster : { ...ofCluster, backup: file.backup };
    this.#now = now;
    saveBackupTarget(this.#held.includes('backup') ? { backup: now.backup, backupOfFiles: mark } : undefined);
    this.#logOverridden();
    const isOther = (name: ClusterSection) => !isDeepStrictEqual(now[name], before[name]);
    // The file's virtual IP takes effect once the object has it too.
    const sections = clusterSections.filter((name) => isOther(name) || (name === 'api' && apiAddresses() !== apiBefore));
    if (sections.length === 0) return;
    logger.info({ sections }, 'applied new cluster settings');
    for (const listener of this.#listeners) listener();
  }

  #logBackupOverride(isOwn: boolean): void {
    if (isOwn === this.#ownBackup) return;
    this.#ownBackup = isOwn;
    const fix = 'to use the cluster settings, remove that section and restart the daemon';
    if (isOwn)
      this.#options.logger.info(
        {},
        `the backup section of this node's configuration file overrides the cluster settings: ${fix}`,
      );
  }

  #logOverridden(): void {
    const keys = overriddenKeys(this.#options.file, this.#now);
    if (isDeepStrictEqual(keys, this.#overridden)) return;
    this.#overridden = keys;
    if (keys.length === 0) return;
    const fix = 'remove them from the file, or change the settings with: kubectl edit clustersettings';
    this.#options.logger.warn({ keys }, `ClusterSettings overrides these keys in this node's configuration file: ${fix}`);
  }
}
