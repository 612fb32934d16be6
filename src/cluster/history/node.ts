/**
 * Maintains this node's object history: writes what the recorder collects, enforces retention, and backfills from other nodes
 * after a join or a snapshot restore.
 */

import type { ConsensusStatus } from '../../consensus/types.ts';
import type { DiskState } from '../../data-dir/disk-space.ts';
import type { Archive } from '../../history/archive.ts';
import { backfill, type RemoteHistory } from '../../history/backfill.ts';
import type { HistoryChange } from '../../history/changes.ts';
import { Compactor } from '../../history/compactor.ts';
import { type HistoryFile, isCheckpoint } from '../../history/files.ts';
import { HistoryReader } from '../../history/reader.ts';
import { Recorder } from '../../history/recorder.ts';
import { expiryMs, type RetentionLimits } from '../../history/retention.ts';
import { unsaved } from '../../history/values.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { destroy, type RemovalReason } from '../../lib/removal.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import { SettledClock } from '../../lib/time/settled-clock.ts';
import { shareDisk } from '../../machinery/nodes/disk-shares.ts';
import { isWitness } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { HistoryReach } from '../../rpc/messages/history.ts';
import type { Store } from '../../store/store.ts';
import { hasWrongClock } from '../alert-record.ts';
import { Reconciler } from '../part.ts';

const intervalMs = 10_000;
/** The history takes at most this fraction of the free space: it shrinks long before the disk is low. */
const freePart = 1 / 10;
/** How long a reader waits for other nodes to replace a damaged file. */
const repairTimeoutMs = 10_000;
/** A limit counts as raised from this factor on. One that follows the free space always varies a little. */
const raisedFactor = 1.25;
/** The limit at which a full disk has erased the history. So any space ends the alert. 0 means that the disk is still full. */
const erasedBytesMax = 1;

const retention: RemovalReason = { type: 'retention', setting: 'history' };

export interface HistorySettings {
  keepMs: number;
  bytesMax: number;
}

export interface HistoryReconcilerOptions {
  store: Store;
  archive: Archive;
  missed: readonly HistoryChange[] | undefined;
  /** If unset, nothing is dropped or backfilled until `limit` is called. */
  settings?: HistorySettings;
  disk: { readonly state: DiskState };
  isTrusted: () => boolean;
  status: () => ConsensusStatus | undefined;
  open: (peer: string) => RemoteHistory;
  clock: Clock;
  logger: Logger;
}

export class HistoryReconciler {
  readonly reader: HistoryReader;
  readonly #options: HistoryReconcilerOptions;
  readonly #recorder: Recorder;
  readonly #compactor: Compactor;
  readonly #task: Reconciler;
  readonly #settled: SettledClock;
  #settings: HistorySettings | undefined;
  #flushing = false;
  /** Serializes backfills and compactions, so that nothing is copied twice, or collected before its checkpoint arrives. */
  readonly #serially = mutex();
  #repairing: Promise<void> = Promise.resolve();
  /** A full disk has erased the history, and no file records that yet. */
  #wasErased = false;
  /** The nodes still to query for missing history; undefined while the members are unknown. */
  #toQuery: string[] | undefined;

  constructor(options: HistoryReconcilerOptions) {
    const { store, archive, missed, isTrusted, clock, logger } = options;
    this.#options = options;
    this.#settings = options.settings;
    this.#settled = new SettledClock(clock);
    const onRestored = () => {
      this.#toQuery = undefined;
    };
    const onDue = () => this.#flushSoon();
    const bytesMax = () => this.#limits()?.bytesMax;
    this.#recorder = new Recorder(
      { store, archive, isTrusted, wallMs: () => clock.wallMs(), bytesMax, onDue, onRestored },
      missed,
    );
    this.#compactor = new Compactor(archive, store, (what, remove) => destroy(what, { reason: retention, logger }, remove));

    archive.onNewer = ({ name }) =>
      logger.warn({ name }, 'skipping a history file that a newer release wrote: upgrade to read it');
    archive.onDamaged = (file) => {
      this.#repairing = this.#repair(file);
    };
    this.reader = new HistoryReader(archive, () => this.#recorder.recent, { live: store, repaired: () => this.#repairing });
    const failure = 'failed to record history; retrying';
    this.#task = new Reconciler({
      name: 'the history',
      logger,
      clock,
      intervalMs,
      reconcile: (signal) => this.reconcile(signal),
      failure,
    });
  }

  start(): void {
    this.#task.start();
  }

  limit(settings: HistorySettings): void {
    this.#settings = settings;
  }

  /** Undefined until the limits are set, and when they turn the history off. */
  get reach(): HistoryReach | undefined {
    const { archive, clock } = this.#options;
    const limits = this.#limits();
    if (!limits || !this.#settings?.bytesMax) return undefined;

    const { bytesMax } = limits;
    const { keepMs } = this.#settings;
    const { truncation, bytes } = archive;
    const sinceMs = this.reader.first?.atMs;
    const wantedMs = clock.wallMs() - keepMs;
    const isShort = truncation !== undefined && Math.min(truncation.atMs, sinceMs ?? truncation.atMs) > wantedMs;
    const isTruncated = this.#isErased || (isShort && bytesMax < raisedFactor * truncation.bytesMax);
    const limitedBy = bytesMax < this.#settings.bytesMax ? 'disk' : 'setting';
    return { sinceMs, keepMs, bytes, bytesMax, limitedBy, isTruncated, isStateTooLarge: this.#compactor.isStateTooLarge };
  }

  /** The other nodes that keep a history. */
  get peers(): string[] {
    const status = this.#options.status();
    if (!status) return [];

    const { voters, learners } = status.membership;
    const witnesses = membersIn(this.#options.store).flatMap((member) => (isWitness(member) ? member.id : []));
    return [...voters, ...learners].filter((peer) => peer !== status.id && !witnesses.includes(peer));
  }

  async close(): Promise<void> {
    await this.#task.stop();
    // Unwritten changes are recovered from the log at the next start.
    await this.#recorder.flush().catch((error: unknown) => {
      this.#options.logger.warn({ error }, 'failed to append the latest changes to the history');
    });
  }

  /** The files, with all changes so far. */
  async files(): Promise<readonly HistoryFile[]> {
    await this.#recorder.flush();
    return this.#options.archive.all;
  }

  read(name: string): AsyncIterable<Uint8Array> {
    const { archive } = this.#options;
    const file = archive.all.find((one) => one.name === name);
    if (!file) throw new NodeError('NoHistory', 'history file not found on this node');
    return archive.stream(file);
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    // Deferred, because the store is in the middle of an update.
    setImmediate(() => {
      this.#recorder.flush().then(
        () => {
          this.#flushing = false;
        },
        // Retried by the next resync, not by the next change.
        (error: unknown) => this.#options.logger.warn({ error }, 'failed to write history; retrying'),
      );
    });
  }

  /** One round of maintenance. `start` repeats it. */
  async reconcile(signal: AbortSignal): Promise<void> {
    const { archive, disk, clock } = this.#options;
    const isOff = disk.state.low || this.#settings?.bytesMax === 0;
    this.#recorder.pause(isOff);
    if (isOff) return this.#erase();

    // A crash would lose a value that only the recorder has: the log has just the new ones.
    if (this.#recorder.isDue || (await unsaved(archive, archive.unwritten())).length > 0) await this.#recorder.flush();
    this.#flushing = false;

    const limits = this.#limits();
    if (!limits) return;
    if (this.#isErased) await archive.markTruncated(erasedBytesMax, clock.wallMs());
    this.#wasErased = false;

    // The backfill comes first, since it brings values that would otherwise be copied from the store as well.
    await this.#complete(signal);
    await this.#serially(() => this.#compactor.run(limits, clock.wallMs(), signal));
  }

  /** A marker without a limit outlasts a restart. It gets one when the disk has space again. */
  get #isErased(): boolean {
    return this.#wasErased || this.#options.archive.truncation?.bytesMax === 0;
  }

  async #erase(): Promise<void> {
    const { archive, disk, clock, logger } = this.#options;
    const { low } = disk.state;
    const files = archive.all.filter(({ kind }) => !low || kind !== 'marker');
    this.#wasErased = low;
    this.#toQuery = undefined;
    if (files.length === 0) return;

    await destroy(`${files.length} history files`, { reason: low ? { type: 'disk-pressure' } : retention, logger }, async () => {
      // Checkpoints go first, so that none outlives its values.
      for (const file of files.filter(isCheckpoint)) await archive.remove(file);
      for (const file of archive.all) if (!low || file.kind !== 'marker') await archive.remove(file);
    });
    if (!low) return;

    logger.warn({ files: files.length }, 'the disk is full: dropped the history');
    await archive.markTruncated(0, clock.wallMs());
  }

  /** Undefined until the limits are set. */
  #limits(): RetentionLimits | undefined {
    const { disk, archive } = this.#options;
    const { low, totalBytes, freeBytes } = disk.state;
    if (low) return { sinceMs: this.#settled.wallMs(), bytesMax: 0 };
    if (!this.#settings) return undefined;
    const { keepMs, bytesMax: most } = this.#settings;
    const bytesMax = Math.min(most, shareDisk(totalBytes).historyBytesMax, (freeBytes + archive.bytes) * freePart);
    const settledMs = this.#settled.wallMs();
    return {
      sinceMs: hasWrongClock(this.#options.store) ? Number.NEGATIVE_INFINITY : expiryMs(archive.files, settledMs, keepMs),
      bytesMax,
    };
  }

  /** What no node can provide now is requested again, and is missing until then. */
  async #repair({ name, kind }: HistoryFile): Promise<void> {
    const { logger, disk } = this.#options;
    const why = 'the disk may be failing';
    logger.error({ name }, `dropping an unreadable history file: ${why}; fetching it from other nodes`);
    this.#toQuery = undefined;
    try {
      // The history needs a base state.
      if (kind === 'state') await this.#recorder.flush();
      const signal = timeoutSignal(this.#options.clock, repairTimeoutMs);
      if (!disk.state.low) await abortable(this.#complete(signal), signal);
    } catch (error) {
      logger.warn({ name, error }, 'failed to replace a corrupt history file; retrying');
    }
  }

  #complete(signal: AbortSignal): Promise<void> {
    return this.#serially(() => this.#queryOthers(signal));
  }

  /** Queries each control-plane node once, until nothing is missing. An unreachable one is queried again. */
  async #queryOthers(signal: AbortSignal): Promise<void> {
    if (!this.#options.status() || !this.#limits() || this.#toQuery?.length === 0) return;
    this.#toQuery = this.peers.filter((peer) => this.#toQuery?.includes(peer) ?? true);
    for (const peer of this.#toQuery) {
      try {
        await this.#copyFrom(this.#options.open(peer), signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#options.logger.debug({ peer, error }, 'failed to fetch history from a node; retrying');
        // A node whose history directory is unusable refuses, and is not queried again.
        if (errorCode(error) !== 'MemberRefused') continue;
      }
      this.#toQuery = this.#toQuery?.filter((other) => other !== peer);
    }
  }

  async #copyFrom(other: RemoteHistory, signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    const limits = this.#limits();
    if (!limits) return;

    const { fetched, damaged } = await backfill(this.#options, other, limits, signal);
    for (const name of damaged) logger.warn({ name }, 'a history file is also corrupt on another node');
    if (fetched > 0) logger.info({ files: fetched }, 'fetched missing history from another node');
  }
}
