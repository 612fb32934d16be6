/** Keeps a writer connected to one remote replica, and resyncs that replica on each new connection. */
import { assert, BrokenInvariant } from '../../../lib/assert.ts';
import { abortable } from '../../../lib/async/deferred.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import { releasedLogFields } from '../../../lib/logging/codecs.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { Backoff } from '../../../lib/time/backoff.ts';
import { type Clock, delay, delayUnlessAborted } from '../../../lib/time/clock.ts';
import { type ReplicaRecord, replicaNodesOf } from '../../../machinery/volumes/replica-record.ts';
import { newerData, staleTerm } from '../follower/follower.ts';
import type { WriterLease } from '../leases/replica-lease.ts';
import { type History, haveComparableMarks, isUsable, type ReplicaState } from '../protocol/history.ts';
import type { RangeLocks } from '../protocol/range-locks.ts';
import { dirtyRegions } from '../protocol/regions.ts';
import { inspect, LinkEnded, type ReplicaChannel, ReplicaLink, type Welcome } from '../protocol/replica-link.ts';
import type { SourceReplica } from '../protocol/volume-replica.ts';
import { CannotKeep, Resync } from '../resync/resync.ts';
import type { QueuedResync, ResyncProgress, ResyncQueue } from '../resync/resync-queue.ts';
import type { ReplicaHealth } from './replica-health.ts';

export interface ReplicatorOptions {
  node: string;
  replica: SourceReplica;
  /** The writer sends each write to all of these. */
  links: Map<string, ReplicaLink>;
  locks: RangeLocks;
  lease: WriterLease;
  health: ReplicaHealth;
  resyncs: ResyncQueue;
  baseline: string;
  record(): ReplicaRecord;
  history(): History;
  isJoining(): boolean;
  connect(node: string, signal: AbortSignal): Promise<ReplicaChannel>;
  /** Records that the out-of-sync replica is about to be modified. */
  recordFill(): Promise<void>;
  /** Removes the replica from the in-sync set. */
  strike(): Promise<void>;
  /** Called when the replica has all data. */
  onWhole(link: ReplicaLink): Promise<void>;
  /** Called when another node writes, or the record was outdated. The next start compares the disks. */
  onDeposed(): void;
  clock: Clock;
  logger: Logger;
  /** Aborted when the term ends. */
  signal: AbortSignal;
}

/** The reconnect backoff. A refused resync has read much of the volume, so it waits longer. */
const retryMs = { first: 250, longest: 5_000, refused: 60_000, full: 1_000 };

export class Replicator {
  readonly #options: ReplicatorOptions;
  #resync: QueuedResync | undefined;
  /** Its place in the queue, until the resync takes it. */
  #turn: QueuedResync | undefined;
  /** Whether the follower has reported a hung disk since it was last in sync. Only for diagnosis. */
  hasHung = false;
  /** Why the last attempt has failed, until the replica has all data. Only for diagnosis. */
  failure: string | undefined;

  constructor(options: ReplicatorOptions) {
    this.#options = options;
  }

  /** Undefined unless a resync is queued or in progress. */
  get progress(): ResyncProgress | undefined {
    return (this.#resync ?? this.#turn)?.progress();
  }

  /** Reconnects for as long as the node should have a replica. */
  async run(): Promise<void> {
    const { node, clock, logger, signal } = this.#options;
    const backoff = new Backoff(retryMs.first, retryMs.longest);

    while (!signal.aborted && this.#isReplica) {
      let isRefused = false;
      try {
        if (await this.#replicate()) backoff.reset();
      } catch (error) {
        if (error instanceof BrokenInvariant) throw error;
        if (signal.aborted) return;

        this.failure = errorMessage(error);
        isRefused = error instanceof CannotKeep;
        const fields = releasedLogFields({ node, error });
        if (isRefused)
          logger.warn(fields, 'a replica differs unexpectedly, and stays out of sync until it can keep its own data');
        else logger.debug(fields, 'failed to resync a replica; retrying');
      } finally {
        this.#giveUpTurn();
      }
      await delayUnlessAborted(clock, isRefused ? retryMs.refused : backoff.nextMs(), signal);
    }
  }

  get #isReplica(): boolean {
    return replicaNodesOf(this.#options.record()).includes(this.#options.node);
  }

  /** Whether nothing is acknowledged without the replica. */
  get #isNeeded(): boolean {
    const { node, record, isJoining } = this.#options;
    return record().current.includes(node) || isJoining();
  }

  get #redundancy(): number {
    return this.#isNeeded ? 0 : this.#options.record().current.length;
  }

  get #ownState(): ReplicaState {
    const { replica, history, baseline } = this.#options;
    return { ...replica.regions.state, history: history(), baseline };
  }

  /** Connects to the replica, resyncs it and replicates to it until the connection closes. Returns whether it got all data. */
  async #replicate(): Promise<boolean> {
    const { node, links, lease, recordFill, onWhole, onDeposed, clock, signal } = this.#options;
    const link = new ReplicaLink(await this.#connectInTurn(), clock);
    link.onGrant = (requestedMs) => lease.noteGrant(node, requestedMs);

    try {
      // A strike may be in flight for as long as there is no quorum. Until its result is known, nothing is acknowledged without
      // this replica, and then the writer closes the link.
      if (!this.#isNeeded) await recordFill();
      signal.throwIfAborted();
      // The writer closes only registered links. This one would stay open, and never join if the node is placed again.
      if (!this.#isReplica) return false;
      assert(!links.has(node), 'a writer has one link to each replica');
      links.set(node, link);

      const welcome = await this.#greet(link);
      if (!welcome) return false;
      await this.#equalize(link, welcome);
      await this.#awaitDiskSpace(link);

      // A closed link that counts as whole would block every flush.
      if (!link.isOpen) throw await link.ended;
      link.isWhole = true;
      await onWhole(link);
      this.hasHung = false;
      this.failure = undefined;
      await link.ended;
      return true;
    } catch (error) {
      if (error instanceof LinkEnded && (error.code === staleTerm || error.code === newerData)) onDeposed();
      throw error;
    } finally {
      this.hasHung ||= link.isHung;
      link.close();
      if (links.get(node) === link) links.delete(node);
    }
  }

  /** An older replica that is complete can still serve `accept-loss`. From the handshake on it cannot, so that waits for its turn. */
  async #connectInTurn(): Promise<ReplicaChannel> {
    const { node, replica, resyncs, record, connect, clock, signal } = this.#options;
    const channel = await connect(node, signal);
    const behind = record().behind[node];
    if (!behind || behind.mixed || this.#isNeeded) return channel;

    const theirs = await inspect(channel, clock);
    const { regions } = replica;
    const isComparable = theirs !== undefined && haveComparableMarks(this.#ownState, theirs.state);
    const { length } = isComparable ? dirtyRegions(regions, theirs) : regions.marks.filter((mark) => mark > 0);

    this.#turn = resyncs.reserve({ node, bytes: length * regions.bytes, redundancy: () => this.#redundancy });
    await abortable(this.#turn.finished, signal);
    return connect(node, signal);
  }

  #giveUpTurn(): void {
    this.#turn?.cancel(new LinkEnded());
    this.#turn = undefined;
  }

  /** A join stores checkpoints, and flushes wait for those. So while this node's disk is full, the replica only gets the writes. */
  async #awaitDiskSpace(link: ReplicaLink): Promise<void> {
    const { replica, clock, signal } = this.#options;
    while (link.isOpen && !this.#isNeeded) {
      try {
        return await replica.regions.setState({});
      } catch (error) {
        if (errorCode(error) !== 'ENOSPC') throw error;
      }
      await delay(clock, retryMs.full, signal);
    }
  }

  /** Undefined if the replica cannot be resynced now. */
  async #greet(link: ReplicaLink): Promise<Welcome | undefined> {
    const { node, replica, locks, lease, health, record, isJoining, strike } = this.#options;
    const { regions, size } = replica;
    const { term, line } = record();
    const state = this.#ownState;
    const greeted = link.greet({ type: 'hello', term, line, mark: regions.mark, size, state, isBehind: !this.#isNeeded });
    health.scheduleCheck();

    const welcome = await greeted;
    regions.raise(welcome.mark);
    lease.renew();
    // Its disk was wiped, or rolled back to an image.
    if (!isUsable(welcome.state) && !record().behind[node]) await strike();
    // It cannot be struck before its join is decided.
    if (!isUsable(welcome.state) && isJoining()) return undefined;

    // The link has missed the changes before its welcome, so the resync must find them on the disk.
    await locks.settled();
    if (replica.size > size) await link.request((id) => ({ type: 'resize', id, size: replica.size }));
    return welcome;
  }

  async #equalize(link: ReplicaLink, theirs: Welcome): Promise<void> {
    const { node, replica, locks, resyncs, baseline } = this.#options;
    // In-sync replicas that differ without a mark are the scrub's task: it lets the owner choose.
    const isFull = !this.#isNeeded && !haveComparableMarks(this.#ownState, theirs.state);
    const resync = await Resync.plan({ replica, link, locks, theirs, isFull });
    if (!link.isOpen) throw await link.ended;

    const queued = resyncs.add({
      node,
      bytes: resync.bytes,
      redundancy: () => this.#redundancy,
      hasTurn: this.#turn !== undefined,
      followerLoad: () => link.load,
      step: (bytesMax) => resync.step(bytesMax),
    });
    void link.ended.then((error) => queued.cancel(error));
    this.#resync = queued;
    this.#giveUpTurn();
    try {
      await queued.finished;
    } finally {
      this.#resync = undefined;
    }

    assert(resync.isComplete, 'a replica counts as whole only after all steps of its resync');
    if (isFull) link.send({ type: 'baseline', baseline });
  }
}
