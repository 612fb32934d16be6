/** One replicated volume on this node: its replica, and either a follower for a remote writer or the local writer and mount. */

import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import { errorCode } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type Random, randomBytes } from '../../../lib/random.ts';
import { type Clock, delay, timeoutSignal } from '../../../lib/time/clock.ts';
import { isSparse, rawSuffix } from '../../../machinery/volumes/local.ts';
import type { ReplicaRecord, ReplicaRecordChange } from '../../../machinery/volumes/replica-record.ts';
import { StorageError } from '../../errors.ts';
import { Follower } from '../follower/follower.ts';
import { FollowerReplica } from '../follower/follower-replica.ts';
import { isUsable } from '../protocol/history.ts';
import type { Channel, FromReplica, ToReplica } from '../protocol/messages.ts';
import type { ReplicaChannel } from '../protocol/replica-link.ts';
import type { StoredReplica } from '../protocol/volume-replica.ts';
import type { ScrubbedSlice, ScrubSlice } from '../verification/comparison.ts';
import { Writer, type WriterOptions } from '../writer/writer.ts';
import { EndpointCache } from './endpoint-cache.ts';
import type { ReplicaEndpoint, ServedVolume } from './process-calls.ts';
import type { MountedFile, MountPoint, ServedFile } from './served-file.ts';

export interface MirroredVolumeOptions
  extends Pick<WriterOptions, 'hasQuorum' | 'onLease' | 'bootClock' | 'resyncs' | 'diskProgress' | 'turns'> {
  nodeName: string;
  file: string;
  replica: StoredReplica;
  /** The bytes that must stay free on the replica's disk. */
  keepFree: number;
  mountPoint: MountPoint;
  change(change: ReplicaRecordChange): Promise<ReplicaRecord>;
  requestEndpoint(node: string, term: number, signal: AbortSignal): Promise<ReplicaEndpoint>;
  connect(node: string, endpoint: ReplicaEndpoint, term: number, signal: AbortSignal): Promise<ReplicaChannel>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/** The idle time before unmounting, since a closed volume may be reopened at once. */
const idleUnmountMs = 1_000;
/** The time that a caller gets to open the volume, enough even on a busy node. */
const keepMs = 10_000;
/** How long a lease request waits for the follower's agent. It is then granted. */
const agentTimeoutMs = 300;

export class MirroredVolume {
  readonly replica: StoredReplica;
  readonly #options: MirroredVolumeOptions;
  readonly #serial = new KeyedMutex();
  readonly #follower: Follower;
  #served: { writer: Writer; mounted: MountedFile; isFenced?: boolean } | undefined;
  /**
   * This node's latest writer. It outlives the mount: it may still be closing, or have writes in flight on a slow disk.
   * Invariant: no other writer, local or remote, changes the replica until this one has stopped and settled.
   */
  #lastWriter: Writer | undefined;
  /** Invariant: no remote writer is admitted between a takeover and the creation of its writer. */
  #isTakingOver = false;
  #keptUntilMs = 0;

  constructor(options: MirroredVolumeOptions) {
    this.#options = options;
    this.replica = options.replica;
    const { replica, keepFree, clock } = options;
    const isThick = () => options.file.endsWith(rawSuffix) || !isSparse(replica.size);
    this.#follower = new Follower(
      new FollowerReplica(replica, { keepFree, isThick, isUnfit: (why) => void this.#dropReplica(why) }),
      clock,
      () => options.hasQuorum(timeoutSignal(clock, agentTimeoutMs)),
      options.resyncs.load,
      options.diskProgress,
    );
  }

  get served(): ServedVolume | undefined {
    const writer = this.#served?.writer;
    if (!writer) return undefined;
    const { record, resyncs, hung, failures, isStopped, hasFailed } = writer;
    const isDeposed = isStopped && !hasFailed && !this.#served?.isFenced;

    const progress: Record<string, number> = {};
    const secondsLeft: Record<string, number> = {};
    for (const [node, resync] of resyncs) {
      progress[node] = resync.done;
      if (resync.secondsLeft !== undefined) secondsLeft[node] = resync.secondsLeft;
    }
    return { file: this.#options.file, copies: record, progress, secondsLeft, hung, failures, isStopped, hasFailed, isDeposed };
  }

  /** Whether this node is the writer. If so, the volume stays mounted for some seconds. */
  keep(): Promise<boolean> {
    return this.#serial.run('place', async () => {
      this.#keptUntilMs = this.#options.clock.monotonicMs() + keepMs;
      return this.#served !== undefined && !this.#served.writer.isStopped;
    });
  }

  /** Mounts the volume for a term that this node has begun. StorageError 'Volume' when its replica does not match the record. */
  serve(record: ReplicaRecord): Promise<void> {
    return this.#serial.run('place', async () => {
      const { file, replica, nodeName } = this.#options;
      const { line } = replica.regions.state;
      if (this.#served?.writer.record.term === record.term) return;
      if (this.#served) throw new StorageError('Volume', `the previous writer term of ${file} is still active on this node`);
      if (line > record.line || !isUsable(replica.regions.state))
        throw new StorageError('Volume', `the replica of ${file} is missing from the disk of ${nodeName}`);
      const writer = await this.#takeOver(record);
      try {
        const mounted = await this.#options.mountPoint.mount(servedBy(writer, replica));
        this.#served = { writer, mounted };
        this.#keptUntilMs = this.#options.clock.monotonicMs() + keepMs;
        mounted.onIdle = () => void this.#unmountWhenIdle(mounted);
        // It may never be opened: the term may have begun only for the other replicas.
        void this.#unmountWhenIdle(mounted);
      } catch (error) {
        await writer.close();
        throw error;
      }
    });
  }

  async #takeOver(record: ReplicaRecord): Promise<Writer> {
    this.#isTakingOver = true;
    try {
      await this.#lastWriter?.settled();
      await this.#follower.takeOver(record);
      this.#lastWriter = new Writer({
        ...this.#options,
        record,
        timeline: randomBytes(this.#options.random, 8).toString('hex'),
        connect: this.#connector(record.term),
      });
      return this.#lastWriter;
    } finally {
      this.#isTakingOver = false;
    }
  }

  #connector(term: number): WriterOptions['connect'] {
    const { requestEndpoint, connect, clock } = this.#options;
    const endpoints = new EndpointCache((node, signal) => requestEndpoint(node, term, signal), clock);

    return async (node, signal) => {
      const isInSync = this.#served?.writer.record.current.includes(node);
      const endpoint = await (isInSync ? endpoints.freshOrLast(node, signal) : endpoints.fresh(node, signal));
      return connect(node, endpoint, term, signal);
    };
  }

  follow(record: ReplicaRecord): void {
    this.#lastWriter?.follow(record);
  }

  /** Fences the volume: all further local I/O fails. */
  fail(): void {
    if (!this.#served) return;
    this.#served.isFenced = true;
    this.#served.writer.stop();
  }

  /** The served file was truncated, or was deleted and is not saved. */
  onFileLost(): void {
    this.#served?.writer.fail(new Error("the replica's file was deleted or truncated"));
  }

  async scrub(slice: ScrubSlice): Promise<ScrubbedSlice> {
    if (!this.#served) throw new StorageError('Volume', `${this.#options.file} is not served on this node`);
    return this.#served.writer.scrub(slice);
  }

  /** Serves a remote writer. Resolves when it disconnects. */
  async accept(channel: Channel<FromReplica, ToReplica>): Promise<void> {
    if (this.#isWriting) return channel.close();
    await this.#follower.follow(channel, async () => {
      // A local term may have begun while the connection waited for its turn.
      if (this.#isTakingOver || this.#isWriting) return false;
      await this.#lastWriter?.settled();
      return true;
    });
  }

  get #isWriting(): boolean {
    return this.#lastWriter !== undefined && !this.#lastWriter.isStopped;
  }

  /** Ends the term unless the volume is open. Returns true if no term is active. */
  rest(): Promise<boolean> {
    return this.#serial.run('place', async () => {
      if (!this.#served) return true;
      const { writer, mounted } = this.#served;
      if (mounted.users > 0) return false;
      try {
        await mounted.remove();
      } catch (error) {
        if (errorCode(error) === 'EBUSY') return false;
        throw error;
      }
      await this.#options.mountPoint.remove();
      this.#served = undefined;
      if (!writer.isStopped)
        await writer
          .close()
          .catch((error) => this.#options.logger.warn({ error }, "failed to close the volume's writer cleanly"));
      return true;
    });
  }

  /** StorageError 'Volume' while it is in use here. */
  async close(): Promise<void> {
    if (!(await this.rest())) throw new StorageError('Volume', `${this.#options.file} is in use`);
    await this.#follower.end(0);
    await this.replica.close();
  }

  /** Drops this replica. The leader schedules a replacement, and the agent removes this one. */
  async #dropReplica(error: Error): Promise<void> {
    const { change, nodeName, file, logger } = this.#options;
    logger.warn({ file, error }, "dropping this node's replica of a volume");
    await change({ type: 'drop', node: nodeName }).catch((error) => logger.warn({ file, error }, 'failed to drop a replica'));
  }

  /** Polls: even a stat keeps the mount busy, and no event signals its end. */
  async #unmountWhenIdle(mounted: MountedFile): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      for (;;) {
        await delay(clock, Math.max(idleUnmountMs, this.#keptUntilMs - clock.monotonicMs()));
        if (mounted.users > 0 || this.#served?.mounted !== mounted) return;
        const isKept = this.#served.writer.isFilling || clock.monotonicMs() < this.#keptUntilMs;
        if (!isKept && (await this.rest())) return;
      }
    } catch (error) {
      logger.warn({ error }, 'failed to unmount an idle replicated volume');
    }
  }
}

function servedBy(writer: Writer, replica: StoredReplica): ServedFile {
  return {
    attributes: async () => ({ size: replica.size, ...(await replica.facts()) }),
    read: (at, length) => writer.read(at, length),
    write: (at, data) => writer.write(at, data),
    zero: (at, length) => writer.zero(at, length),
    allocate: (at, length) => writer.allocate(at, length),
    resize: (size) => writer.resize(size),
    flush: () => writer.flush(),
  };
}
