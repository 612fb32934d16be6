/**
 * The agent's side of replicated volumes: runs the replication process, begins a term when a volume is needed here, and forwards
 * the process's requests to the cluster. See README.md.
 */

import { join } from 'node:path';
import { assert } from '../../../lib/assert.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { poll } from '../../../lib/async/poll.ts';
import { waitAtMost } from '../../../lib/async/promises.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type Clock, delay, delayUnlessAborted } from '../../../lib/time/clock.ts';
import type { Informer } from '../../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import { type PodEvents, warnClaim } from '../../../machinery/pods/pod-events.ts';
import { persistentVolumes } from '../../../machinery/resources/resources.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { notFound } from '../../../machinery/values/status.ts';
import { volumesNaming } from '../../../machinery/volumes/by-claim.ts';
import { isProvisioned, localVolumeOf, volumeFileName } from '../../../machinery/volumes/local.ts';
import { isMissing } from '../../../machinery/volumes/lost.ts';
import { claimNamesOf, outlivesPod } from '../../../machinery/volumes/pod-claims.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { isStorageError, StorageError } from '../../errors.ts';
import type { AgentCalls, ReplicaEndpoint, RescueStep } from '../process/process-calls.ts';
import type { ReplicaFiles, ReplicaProcess } from '../process/replica-host.ts';
import { isUsable, type ReplicaState } from '../protocol/history.ts';
import { Scrubber } from '../verification/scrubber.ts';
import { ReplicaReports } from './replica-reports.ts';
import { fileOf, Replicas } from './replicas.ts';
import { isAsRecorded } from './start-plan.ts';
import { isReplaced, startTerm, type TermStartOptions } from './term-start.ts';
import { VolumeRecords, type VolumeRecordsOptions } from './volume-record.ts';

export interface MirrorsOptions extends VolumeRecordsOptions, Pick<TermStartOptions, 'takeFile'> {
  nodeName: string;
  process: ReplicaProcess;
  files: ReplicaFiles;
  /** Queries another node's agent for its replication endpoint: see `way`. */
  requestEndpoint(node: string, volume: string, term: number, signal: AbortSignal): Promise<ReplicaEndpoint>;
  /** See AgentCalls. */
  hasQuorum(): boolean;
  /** Called when pods can no longer use the volume on this node. */
  onLost?(volume: PersistentVolume, failure: VolumeFailure): void;
  events: PodEvents;
  clock: Clock;
  logger: Logger;
}

/** The process has died or may no longer write; the disk has failed; or the replica is out of sync and cannot be mounted. */
export type VolumeFailure = 'process' | 'disk' | 'behind';

/** How long a new volume's first user waits for the second replica to sync, and to be assigned to a node. */
const [secondReplicaMs, placementMs] = [10_000, 1_000];
const pollMs = 50;
/** The interval of full reconciliation and of resync progress reports. */
const resyncMs = 5_000;
/** After the timeout, the pod ends without waiting for its volumes. */
const handOver = { intervalMs: 20, timeoutMs: 1_000 };
const [openRetryMs, openTriesMax] = [50, 100];

export class Mirrors {
  readonly #options: MirrorsOptions;
  readonly #serial = new KeyedMutex();
  /** The served files that this agent has fenced. Their pods' workers unmount them. */
  readonly #fenced = new Set<string>();
  /** The files for which a term without pods has failed to start since the last full reconciliation. */
  readonly #failedStarts = new Set<string>();
  /** The names of PVs that were opened while they looked released. The informer may have missed that they are bound again. */
  readonly #reopened = new Set<string>();
  readonly #records: VolumeRecords;
  readonly #replicas: Replicas;
  readonly #reports: ReplicaReports;
  readonly #start: TermStartOptions;
  #volumes: Informer<PersistentVolume> | undefined;

  constructor(options: MirrorsOptions) {
    this.#options = options;
    this.#records = new VolumeRecords(options);
    const warn = (volume: PersistentVolume, reason: string, message: string) =>
      warnClaim(options.events, volume, reason, message);
    const shared = { ...options, records: this.#records, warn };
    this.#replicas = new Replicas(shared);
    this.#reports = new ReplicaReports(shared);
    this.#start = { ...shared, replicas: this.#replicas, onBehind: (volume) => this.#options.onLost?.(volume, 'behind') };
    const nameOf = (file: string) => this.#volumeOf(file).metadata.name;
    options.process.respond({
      change: ({ file, change }) => this.#records.change(nameOf(file), change),
      way: ({ file, node, term }) => options.requestEndpoint(node, nameOf(file), term, options.signal),
      hasQuorum: () => options.hasQuorum(),
      rescue: ({ file, step }) => this.#onRescue(this.#volumeOf(file), step),
      log: ({ level, fields, message }) => options.logger[level](fields, message),
    } satisfies AgentCalls);
  }

  /** Call this before pods are started. */
  use(volumes: Informer<PersistentVolume>): void {
    this.#volumes = volumes;
  }

  /**
   * Reconciles the volumes until the signal is aborted. Call this after `use`, once the pods are known: a new term would hide that
   * a pod still has the mount of a dead process.
   */
  async start(signal: AbortSignal): Promise<void> {
    const { process, clock, logger } = this.#options;
    const volumes = this.#volumes;
    assert(volumes, 'the volumes are known');
    const health = new LoopHealth('replicated volumes', logger);
    const reconcile = async (volume: PersistentVolume) => {
      const { name } = volume.metadata;
      try {
        await this.#reconcile(volume);
        // A start that has failed was skipped.
        if (!localVolumeOf(volume) || !this.#failedStarts.has(fileOf(volume))) health.succeeded(name);
      } catch (error) {
        // A volume that waits is reported in its pods' Events.
        const isExpected = signal.aborted || isStorageError(error, 'Volume');
        if (isExpected) health.succeeded(name);
        else health.failed(error, { key: name });
        logger[isExpected ? 'debug' : 'warn']({ volume: name, error }, 'failed to reconcile a replicated volume');
      }
    };
    const scrubber = new Scrubber({
      ...this.#start,
      logger,
      volumes: () => volumes.list(),
      scrub: (volume, slice) => this.#using(volume, () => process.call('scrub', { file: fileOf(volume), slice })),
      annotate: (volume, annotations) => this.#records.annotate(volume, annotations),
    });

    volumes.list().forEach(reconcile);
    volumes.onChange(({ type, object }) => {
      // LocalVolumes decides what becomes of the replicas of a deleted volume.
      if (type === 'deleted') this.#reopened.delete(object.metadata.name);
      else void reconcile(object);
      scrubber.wake();
    });
    process.onEnd = () => signal.aborted || volumes.list().forEach(reconcile);
    const scrubbed = scrubber.run(signal);
    while (!signal.aborted) {
      await delayUnlessAborted(clock, resyncMs, signal);
      if (signal.aborted) break;
      this.#failedStarts.clear();
      if (health.isFailing) health.keepOnly(volumes.list().map(({ metadata }) => metadata.name));
      volumes.list().forEach(reconcile);
      await this.#reports.publish(volumes.list()).catch((error) => logger.debug({ error }, 'failed to report replica status'));
    }
    await scrubbed;
  }

  /** Whether the pod has a volume that another node may write to when this one is partitioned. */
  isNeededBy(pod: Pod): boolean {
    return this.#usedBy(pod).length > 0;
  }

  /** The files of the volumes whose replica leases together can stand in for the node's lease. Undefined until the volumes are known. */
  leasedFilesOf(pod: Pod): string[] | undefined {
    if (!this.#volumes?.isSynced) return undefined;
    const volumes = this.#usedBy(pod);
    return volumes.some((volume) => outlivesPod(volume, pod)) ? volumes.map(fileOf) : [];
  }

  /** The path of this node's replica, for reading. Undefined for volumes that are not replicated. */
  copyFile(handle: string): string | undefined {
    return this.#mirrored(handle) && join(this.#options.process.dir, volumeFileName(handle));
  }

  /**
   * Runs `work` with a replicated volume mounted on this node. It then stays mounted while it is open. Other volumes are always
   * available. StorageError 'Volume' when this node may not write to it now.
   */
  using<T>(handle: string, work: () => Promise<T>): Promise<T> {
    const volume = this.#mirrored(handle);
    if (volume?.status?.phase === 'Released') this.#reopened.add(volume.metadata.name);
    return volume ? this.#using(volume, work) : work();
  }

  async #using<T>(volume: PersistentVolume, work: () => Promise<T>): Promise<T> {
    await using _ = await this.#serial.run(fileOf(volume), () => this.#open(volume));
    await this.#awaitSecondReplica(volume.metadata.name);
    return await work();
  }

  /** A new volume is on two nodes before the first write, unless no node can take the second replica. */
  async #awaitSecondReplica(name: string): Promise<void> {
    const { clock, signal } = this.#options;
    const sinceMs = clock.monotonicMs();

    await poll({ clock, intervalMs: pollMs, signal }, () => {
      const volume = this.#volumes?.get(undefined, name);
      const record = volume && replicaRecordOf(volume);
      if (!record) return true;

      const { term, wanted, current, behind } = record;
      if (term > 1 || wanted < 2 || current.length > 1) return true;
      const timeoutMs = Object.keys(behind).length > 0 ? secondReplicaMs : placementMs;
      return clock.monotonicMs() - sinceMs > timeoutMs;
    });
  }

  /** Whether this node has a usable replica, or the file to create it from. Undefined for other volumes. */
  async has(handle: string): Promise<boolean | undefined> {
    const volume = this.#mirrored(handle);
    return volume && this.#serial.run(fileOf(volume), () => this.#has(fileOf(volume), replicaRecordOf(volume)!));
  }

  async #has(file: string, record: ReplicaRecord): Promise<boolean> {
    if (await this.#replicas.hasPlainFile(file)) return true;
    const state = await this.#replicas.stateOf(file);
    if (!state) return record.equal === true && record.current.length === 1 && this.#replicas.hasData(file);
    return isAsRecorded(state, record) && !isReplaced(state, record);
  }

  /** The replica on this node's disk, whatever the record says. Undefined if there is none. */
  async replicaKind(handle: string): Promise<'complete' | 'incomplete' | undefined> {
    const file = volumeFileName(handle);
    if (!(await this.#replicas.hasData(file))) return undefined;

    const state = await this.#serial.run(file, () => this.#replicas.stateOf(file));
    return state?.history && isUsable(state) ? 'complete' : 'incomplete';
  }

  /**
   * Takes this node's replica out of replication. `dispose` gets the path of its file, which may be missing, and must move or delete it. False
   * while the replica is in use.
   */
  remove(handle: string, dispose: (path: string) => Promise<void>): Promise<boolean> {
    const file = volumeFileName(handle);
    return this.#serial.run(file, () => this.#replicas.remove(file, dispose));
  }

  /** Fails the pod's volumes, so that it does not block on unreachable replicas and can be stopped. */
  async fail(pod: Pod): Promise<void> {
    const { process } = this.#options;
    if (!process.hasReplicas) return;
    for (const file of this.#namedBy(pod).map(fileOf)) {
      this.#fenced.add(file);
      await process.call('fail', file);
    }
  }

  /**
   * Ends the terms of a stopped pod's volumes now, so that its replacement can start on another replica's node. A volume that stays
   * open, or that is resyncing a replica, ends its term later, when it is idle. Never rejects.
   */
  async handOver(pod: Pod): Promise<void> {
    const { process, clock, logger, signal } = this.#options;
    const ends = this.#usedBy(pod).map(async (volume) => {
      const file = fileOf(volume);
      try {
        const served = await this.#replicas.served(file);
        if (!served || served.copies.current.length < 2 || Object.keys(served.progress).length > 0) return;
        // The kernel closes the file a moment after the unmount.
        await poll({ clock, ...handOver, signal }, () => this.#serial.run(file, () => process.call('rest', file)));
      } catch (error) {
        logger.warn({ volume: volume.metadata.name, error }, 'failed to hand over a replicated volume');
      }
    });
    await waitAtMost(clock, handOver.timeoutMs, Promise.all(ends));
  }

  /**
   * Call this last when the host shuts down, while its network is still up. Writers on other nodes wait half as long for a replica
   * that has closed its connection as for a silent one. Never rejects.
   */
  async disconnect(): Promise<void> {
    const { process, logger } = this.#options;
    await process.stopIfIdle().catch((error) => logger.warn({ error }, 'failed to stop the replication process'));
  }

  /** The endpoint at which this term's writer reaches the local replica. The API has verified that the caller is the writer. */
  async way(name: string, term: number): Promise<ReplicaEndpoint> {
    const volume = await this.#records.latest(name);
    if (!replicaRecordOf(volume)) throw notFound(persistentVolumes, name);
    const file = fileOf(volume);
    await this.#serial.run(file, () => this.#replicas.protect(volume));
    return this.#options.process.way(file, term);
  }

  /** The local replica's on-disk state, for another node to compare with its own. */
  async stateOf(name: string): Promise<ReplicaState | undefined> {
    const file = fileOf(await this.#records.latest(name));
    const state = await this.#replicas.stateOf(file);
    if (!state) return undefined;

    // Another node must not give up its replica for a deleted file that is only open.
    const isOnDisk = !(await this.#replicas.isUnsaved(file)) && (await this.#replicas.hasData(file));
    return isOnDisk ? state : { term: state.term, line: state.line, common: 0 };
  }

  #usedBy(pod: Pod): PersistentVolume[] {
    return this.#namedBy(pod).filter((volume) => !this.#isSuperseded(volume));
  }

  /**
   * Whether this is the retained volume of an earlier PVC of the same name. A PVC can be deleted by force under a running pod, so
   * a volume that this node may write to never is.
   */
  #isSuperseded(volume: PersistentVolume): boolean {
    const { metadata, spec, status } = volume;
    if (status?.phase !== 'Released' || this.#reopened.has(metadata.name)) return false;
    if (replicaRecordOf(volume)?.writer === this.#options.nodeName) return false;

    const namesakes = volumesNaming(this.#volumes!, `${spec?.claimRef?.namespace}/${spec?.claimRef?.name}`);
    return namesakes.some((other) => other.status?.phase === 'Bound');
  }

  /** The replicated volumes of all present and earlier PVCs with the names that the pod uses. */
  #namedBy(pod: Pod): PersistentVolume[] {
    const claims = claimNamesOf(pod);
    if (claims.length === 0) return [];
    return (this.#volumes?.list() ?? []).filter((volume) => {
      const { namespace, name = '' } = volume.spec?.claimRef ?? {};
      return namespace === pod.metadata.namespace && claims.includes(name) && replicaRecordOf(volume) !== undefined;
    });
  }

  #mirrored(handle: string): PersistentVolume | undefined {
    return this.#volumes?.list().find((volume) => replicaRecordOf(volume) && localVolumeOf(volume)?.handle === handle);
  }

  #volumeOf(file: string): PersistentVolume {
    const found = this.#volumes?.list().find((volume) => localVolumeOf(volume) && fileOf(volume) === file);
    if (!found) throw new StorageError('Volume', `no PV uses the file ${file}`);
    return found;
  }

  /** The volume may be unmounted before it is opened. The path is then missing, or is the bare mount point. */
  async #open(volume: PersistentVolume): Promise<AsyncDisposable> {
    const { process, files, clock, signal } = this.#options;
    for (let left = openTriesMax; left > 0; left--) {
      await startTerm(this.#start, volume);
      const file = await files.openMounted(join(process.mountsDir, fileOf(volume)));
      if (file) return file;
      await delay(clock, openRetryMs, signal);
    }
    throw new StorageError('Volume', 'the replicated volume is not mounted on this node, although the mount succeeded');
  }

  async #reconcile(volume: PersistentVolume): Promise<void> {
    const { process, nodeName } = this.#options;
    const record = replicaRecordOf(volume);
    if (!localVolumeOf(volume) || (!record && !process.hasReplicas)) return;
    const file = fileOf(volume);
    if (record && process.hasReplicas) {
      await process.call('follow', { file, copies: record });
      await this.#checkWriter(volume, record);
    }
    // A restored PersistentVolume may predate the volume's replication.
    if (!record || !replicaNodesOf(record).includes(nodeName)) {
      const isShared = !record && this.#mirrored(localVolumeOf(volume)!.handle) !== undefined;
      if (!isShared && (await this.#replicas.hasFiles(file))) await this.#serial.run(file, () => this.#replicas.release(volume));
      return;
    }
    if (record.writer === nodeName) return this.#serial.run(file, () => this.#endIfNotServed(volume, record));
    if (record.writer === undefined && record.term > 0 && record.behind[nodeName]?.mixed)
      return this.#offerIfComplete(volume, record);
    if (!record.current.includes(nodeName) || !isProvisioned(volume) || volume.metadata.deletionTimestamp) return;
    await this.#serial.run(file, () => this.#checkReplica(volume, record));
    if (record.writer === undefined && record.current[0] === nodeName && (await this.#needsTerm(record))) {
      await this.#serial.run(file, () => this.#startUnlessFailed(volume));
    }
  }

  /** A start that fails changes the record twice, and each change would cause another attempt at once. */
  async #startUnlessFailed(volume: PersistentVolume): Promise<void> {
    if (this.#failedStarts.has(fileOf(volume))) return;
    try {
      await startTerm(this.#start, volume);
    } catch (error) {
      this.#failedStarts.add(fileOf(volume));
      throw error;
    }
  }

  /** Pods must not stay on a volume whose writer has stopped, as when the agent that fenced it died before unmounting it. */
  async #checkWriter(volume: PersistentVolume, known: ReplicaRecord): Promise<void> {
    const { process, nodeName } = this.#options;
    const { name } = volume.metadata;
    const served = await this.#replicas.served(fileOf(volume));
    if (!served) {
      this.#fenced.delete(fileOf(volume));
      // A pod's mount is then one of a dead process, whose term a restore may have ended. Before any term it is the plain file.
      if (known.term > 0 && known.writer !== nodeName) this.#options.onLost?.(volume, 'process');
      return;
    }
    const { term, step } = served.copies;
    if (!served.isStopped) {
      // Either the informer lags, or the cluster was restored under a running writer.
      const isUpToDate = (record: ReplicaRecord) => record.step > step || sameJson(record, served.copies);
      if (isUpToDate(known) || isUpToDate(await this.#records.read(name))) return;
      await process.call('fail', served.file);
    } else if (!served.hasFailed && !served.isDeposed && this.#fenced.has(served.file)) return;
    this.#options.onLost?.(volume, served.hasFailed ? 'disk' : 'process');
    if (known.writer !== nodeName) return;
    await this.#records.change(name, served.hasFailed ? { type: 'fail', term } : { type: 'end', term, equal: false });
  }

  /** The record may show an active term although nothing serves the volume here, as after a reboot. */
  async #endIfNotServed(volume: PersistentVolume, { term }: ReplicaRecord): Promise<void> {
    if (await this.#replicas.served(fileOf(volume))) return;
    await this.#records.change(volume.metadata.name, { type: 'end', term, equal: false });
    this.#options.onLost?.(volume, 'process');
  }

  /** Removes a replica that the disk has lost from the in-sync set. */
  async #checkReplica(volume: PersistentVolume, known: ReplicaRecord): Promise<void> {
    const { nodeName, clock } = this.#options;
    const { name } = volume.metadata;
    if (known.current.length === 1 || (await this.#has(fileOf(volume), known))) return;
    // The replica may have been resynchronized since the informer's record.
    const record = await this.#records.read(name);
    if (await this.#has(fileOf(volume), record)) return;
    await this.#records.change(name, { type: 'lose', node: nodeName, at: new Date(clock.wallMs()).toISOString() });
  }

  /** A writer may have failed before it changed this replica, or before it recorded the resync's end. This may be the last one. */
  async #offerIfComplete(volume: PersistentVolume, { current, line }: ReplicaRecord): Promise<void> {
    for (const node of isMissing(volume) ? [] : current) if ((await this.#records.readiness(node)) === 'True') return;
    const state = await this.#serial.run(fileOf(volume), () => this.#replicas.stateOf(fileOf(volume)));
    // Without a history, the disk does not show an unfinished resync.
    if (!state?.history || !isUsable(state) || state.line !== line) return;
    const at = new Date(state.history.atMs).toISOString();
    await this.#records.change(volume.metadata.name, { type: 'complete', node: this.#options.nodeName, at });
  }

  /** Even without pods, a term is needed to verify a restored record or to resync replicas. */
  async #needsTerm({ behind, unverified }: ReplicaRecord): Promise<boolean> {
    if (unverified) return true;
    for (const node of Object.keys(behind)) if ((await this.#records.readiness(node)) === 'True') return true;
    return false;
  }

  async #onRescue(volume: PersistentVolume, step: RescueStep): Promise<void> {
    this.#reports.onRescue(volume, step);
    if (step.type === 'failed') await this.#serial.run(fileOf(volume), () => this.#replicas.abandonIfRedundant(volume));
  }
}
