/**
 * Writes a volume to the local replica and the remote ones, for one term. A flush is acknowledged when all in-sync replicas have
 * persisted everything. An unresponsive node is removed from the record's in-sync set before anything is acknowledged without it,
 * and rejoins after a resync: see src/machinery/volumes/replica-record.ts.
 */

import { setMaxListeners } from 'node:events';
import { assert, BrokenInvariant } from '../../../lib/assert.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import { retry } from '../../../lib/async/retry.ts';
import { errorCode } from '../../../lib/errors.ts';
import { releasedLogFields } from '../../../lib/logging/codecs.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { type ReplicaRecord, type ReplicaRecordChange, replicaNodesOf } from '../../../machinery/volumes/replica-record.ts';
import { WriterLease } from '../leases/replica-lease.ts';
import { DiskProgress } from '../protocol/disk-progress.ts';
import { branch, type History } from '../protocol/history.ts';
import { removeFrom } from '../protocol/in-flight.ts';
import { RangeLocks } from '../protocol/range-locks.ts';
import { LinkEnded, type ReplicaChannel, type ReplicaLink } from '../protocol/replica-link.ts';
import type { SourceReplica } from '../protocol/volume-replica.ts';
import type { ResyncProgress, ResyncQueue } from '../resync/resync-queue.ts';
import { type ScrubbedSlice, type ScrubSlice, scrub } from '../verification/comparison.ts';
import { Checkpoints } from './checkpoints.ts';
import { Flushes } from './flushes.ts';
import { Marks } from './marks.ts';
import { ReplicaHealth } from './replica-health.ts';
import { Replicator } from './replicator.ts';
import { Turns, VolumeTurns } from './turns.ts';
import { diskTimeoutSeconds, WriterReplica } from './writer-replica.ts';
import { Writes } from './writes.ts';

export interface WriterOptions {
  nodeName: string;
  replica: SourceReplica;
  /** The record at the start of this node's term. */
  record: ReplicaRecord;
  /** A random id for the timeline of this term. */
  timeline: string;
  /**
   * Resolves with the record after the change, or after another one that made it impossible. Never gives up during the term,
   * since a change in flight could still apply unnoticed.
   */
  change(change: ReplicaRecordChange): Promise<ReplicaRecord>;
  /** Connects to a node's replication process, which may hold a replica. */
  connect(node: string, signal: AbortSignal): Promise<ReplicaChannel>;
  /** Shared by this node's writers. */
  resyncs: ResyncQueue;
  diskProgress?: DiskProgress;
  turns?: Turns;
  /** The interval of new marks while there are writes. */
  markEveryMs?: number;
  /** Called with each new end of the replica lease, on `bootClock`. */
  onLease(untilMs: number): void;
  /** Queries this node's agent. False if the signal is aborted before it responds. */
  hasQuorum(signal: AbortSignal): Promise<boolean>;
  clock: Clock;
  bootClock: Clock;
  logger: Logger;
}

const joinRetryMs = 250;
const markEveryMs = 30_000;

/** The error for the file system when this node may no longer write. */
export class TermOver extends Error {
  readonly code = 'EIO';
}

export class Writer {
  readonly #options: WriterOptions;
  readonly #term: number;
  /** See ReplicaState. A replica without one begins a new one. */
  readonly #baseline: string;
  readonly #replica: WriterReplica;
  readonly #locks = new RangeLocks();
  readonly #writes: Writes;
  readonly #turns: VolumeTurns;
  /** Rejects each request in flight. A listener on the signal would cost a search of all others. */
  readonly #rejections: ((error: Error) => void)[] = [];
  readonly #changes = new KeyedMutex();
  /** Invariant: a node has at most one link, which gets every write from its welcome on. */
  readonly #links = new Map<string, ReplicaLink>();
  readonly #replicators = new Map<string, Replicator>();
  /** Joining nodes. Nothing is acknowledged without them, as the record may already list them as in sync. */
  readonly #joining = new Set<string>();
  readonly #flushes = new Flushes(this.#links, () => this.#needed);
  readonly #checkpoints: Checkpoints;
  readonly #marks: Marks;
  readonly #stopping = new AbortController();
  readonly #health: ReplicaHealth;
  readonly #lease: WriterLease;
  /** Invariant: its step only grows. The writer has stopped unless it names this node and `#term`. */
  #record: ReplicaRecord;
  /**
   * The nodes without which nothing is acknowledged. Each flush reads this and `#members` several times.
   * Invariant: they are the other nodes of `#record.current`, and `#joining`.
   */
  #needed: readonly string[] = [];
  /** See CheckpointsOptions. */
  #members = '';
  /** Counts changes. Starts at 1 for those of earlier terms, which may not be on disk. */
  #made = 1;
  /** The number of changes that all required replicas have persisted. Invariant: 0 <= #safe <= #made. */
  #safe = 0;
  /** A failed join leaves the in-sync set as it was, but its replica has received checkpoints. */
  #joinAttempts = 0;
  #hasFailed = false;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#record = options.record;
    this.#updateMembers();
    this.#term = options.record.term;
    const { clock, replica, timeline } = options;
    this.#baseline = replica.regions.state.baseline ?? timeline;
    assert(options.record.writer === options.nodeName, 'only the recorded writer writes');
    assert(replica.regions.state.term >= this.#term, 'a writer has fenced the earlier terms on its own replica');

    const { signal } = this.#stopping;
    // Each replica adds several listeners.
    setMaxListeners(0, signal);
    this.#replica = new WriterReplica(replica, {
      onFailure: (error) => this.fail(error),
      onHang: () => this.#onHang(),
      disk: options.diskProgress ?? new DiskProgress(),
      clock,
    });
    this.#checkpoints = new Checkpoints({
      history: branch(replica.regions.state, timeline, clock.wallMs(), replicaNodesOf(options.record)),
      store: (history) => this.#flushAll(history),
      members: () => this.#members,
      nodes: () => [options.nodeName, ...this.#needed],
      clock,
      signal,
    });
    const parts = { replica: this.#replica, links: this.#links, locks: this.#locks };
    this.#turns = new VolumeTurns(options.turns ?? new Turns(), clock);
    this.#writes = new Writes({
      ...parts,
      turns: this.#turns,
      onChange: () => this.#made++,
      onWait: () => this.#health.scheduleCheck(),
      onFailure: (error) => this.fail(error),
      signal,
    });
    this.#marks = new Marks({ ...parts, flushes: this.#flushes, checkpoints: this.#checkpoints, clock });
    this.#health = new ReplicaHealth({
      links: this.#links,
      inSync: () => this.#record.current.filter((node) => node !== options.nodeName),
      needed: () => this.#needed,
      isWaiting: () => this.#flushes.isWaiting || this.#needed.some((node) => !this.#links.get(node)?.isWhole),
      onCheck: (late) => this.#onHealthCheck(late),
      clock,
      signal,
    });
    this.#lease = new WriterLease({
      links: this.#links,
      needed: () => this.#needed,
      hasQuorum: () => options.hasQuorum(signal),
      onChange: options.onLease,
      clock: options.bootClock,
      signal,
    });

    this.#health.scheduleCheck();
    this.#lease.keepRenewing();
    this.#replicateToAll();
  }

  get record(): ReplicaRecord {
    return this.#record;
  }

  /** This node may no longer write. */
  get isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** The local disk has lost writes, which must be reported to the cluster. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Whether a resync is queued or in progress. */
  get isFilling(): boolean {
    return [...this.#links.keys(), ...this.resyncs.keys()].some((node) => this.#record.behind[node] !== undefined);
  }

  /** The resync progress, by node. */
  get resyncs(): Map<string, ResyncProgress> {
    return new Map([...this.#replicators].flatMap(([node, { progress }]) => (progress ? [[node, progress]] : [])));
  }

  /** See ServedVolume. */
  get failures(): Record<string, string> {
    const failing = [...this.#replicators].filter(
      ([node, { failure, progress }]) => failure && !progress && this.record.behind[node],
    );
    return Object.fromEntries(failing.map(([node, { failure = '' }]) => [node, failure]));
  }

  /** See ServedVolume. */
  get hung(): string[] {
    return [...this.#replicators].filter(([, { hasHung }]) => hasHung).map(([node]) => node);
  }

  /** Applies a newer record, from any source. */
  follow(record: ReplicaRecord): void {
    if (record.step <= this.#record.step) return;
    const left = this.#record.current.filter((node) => !record.current.includes(node));
    this.#record = record;
    this.#updateMembers();
    this.#health.scheduleCheck();
    if (!this.#isOwnTerm(record)) this.stop();
    if (this.isStopped) return;
    // A replica that has left the in-sync set learns of it from the next hello.
    for (const [node, link] of this.#links) if (!this.#isReplica(node) || left.includes(node)) link.close();
    this.#replicateToAll();
    this.#lease.update();
    this.#flushes.respond();
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    // Another node may have begun to change this replica.
    this.#stopping.signal.throwIfAborted();
    try {
      return await this.#untilStopped(this.#replica.read(at, length));
    } catch (error) {
      // Fail over if another replica exists. Otherwise what is still readable is the only data left.
      if (this.#record.current.length > 1) this.fail(error);
      throw error;
    }
  }

  /** `data` may change once this has resolved. */
  write(at: number, data: Uint8Array): Promise<void> {
    return this.#untilStopped(this.#writes.write(at, data));
  }

  zero(at: number, length: number): Promise<void> {
    return this.#untilStopped(this.#writes.zero(at, length));
  }

  /** Rejects when the local disk is full. Followers take space only as they are written. */
  async allocate(at: number, length: number): Promise<void> {
    this.#stopping.signal.throwIfAborted();
    await this.#untilStopped(this.#replica.allocate(at, length).finally(() => this.#made++));
  }

  async resize(size: number): Promise<void> {
    this.#stopping.signal.throwIfAborted();
    const needed = this.#needed;
    const pending = [...this.#links].map(async ([node, link]) => {
      try {
        await link.request((id) => ({ type: 'resize', id, size }));
      } catch (error) {
        // A disconnected replica's size is checked on reconnect. One without space continues until a write needs it.
        if (!(error instanceof LinkEnded) && errorCode(error) !== 'ENOSPC' && needed.includes(node)) throw error;
      }
    });
    this.#health.scheduleCheck();

    // The resync of a replica that connects meanwhile waits for the lock.
    const own = this.#locks.run(size, 1, () => this.#replica.resize(size));
    await this.#untilStopped(Promise.all([own, ...pending]).finally(() => this.#made++));
  }

  async flush(): Promise<void> {
    this.#stopping.signal.throwIfAborted();
    // A recovering database flushes each of its thousand files, changed or not.
    if (this.#safe < this.#made) await this.#options.resyncs.load.during(this.#turns.during(this.#flushAll()));
    if (!this.#checkpoints.isSealed) await this.#checkpoints.ensureSealed();
    this.#checkpoints.noteWrites();
  }

  /** Compares a part of the in-sync replicas with this one. Rejects when one of them is not connected. */
  async scrub(slice: ScrubSlice): Promise<ScrubbedSlice> {
    // The term may have just begun for this scrub. A flush waits until the replicas are connected.
    await this.#flushAll();
    const needed = this.#needed;
    const links = new Map([...this.#links].filter(([node, link]) => link.isWhole && needed.includes(node)));
    if (links.size === 0 || links.size < needed.length) throw new LinkEnded();
    return scrub({ replica: this.#replica, links, locks: this.#locks }, slice, {
      ...this.#options,
      signal: this.#stopping.signal,
    });
  }

  /** `history` is stored on each replica after its data. */
  async #flushAll(history?: History): Promise<void> {
    this.#stopping.signal.throwIfAborted();
    const made = this.#made;
    const responded = this.#flushes.request(history);
    this.#health.scheduleCheck();
    const own = this.#replica.sync().then(async () => {
      if (history && !this.isStopped) await this.#replica.setState({ history, baseline: this.#baseline });
    });
    await this.#untilStopped(Promise.all([own, responded]));
    // The disk may have lost earlier writes meanwhile.
    this.#stopping.signal.throwIfAborted();
    this.#safe = Math.max(this.#safe, made);
  }

  /** A request that hangs on the disk must not keep the pod from being stopped. */
  #untilStopped<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.isStopped) reject(this.#stopping.signal.reason);
      this.#rejections.push(reject);
      work.then(
        (result) => {
          removeFrom(this.#rejections, reject);
          resolve(result);
        },
        (error) => {
          removeFrom(this.#rejections, reject);
          reject(error);
        },
      );
    });
  }

  /** Fails over only to a responsive replica. Otherwise a slow disk is better than none. */
  #onHang(): void {
    if (this.#health.hasResponsiveReplica) this.fail(new Error(`the disk has not responded for ${diskTimeoutSeconds} s`));
  }

  /**
   * Stops writing for the rest of the term: writes may have been lost, and applications would build on them. Everything
   * acknowledged is on the disks of the other in-sync replicas.
   */
  fail(error: unknown): void {
    if (this.#stopping.signal.aborted) return;
    this.#options.logger.error({ error }, "this node's disk has failed; it no longer writes to the volume");
    this.#hasFailed = true;
    this.#lease.release();
    this.stop();
    // The agent retries a lost request.
    void this.#options
      .change({ type: 'fail', term: this.#term })
      .then((record) => this.follow(record))
      .catch(() => undefined);
  }

  /** Ends the term. The volume must no longer be in use. */
  async close(): Promise<void> {
    this.#lease.release();
    await this.#locks.settled();
    // It fails when a disk is full, for example.
    const equal = await this.#marks.beginNow().then(
      () => true,
      () => false,
    );
    await this.#change({ type: 'end', term: this.#term, equal }).finally(() => this.stop());
  }

  /** Fails all pending requests and stops writing, since another node may write from now on. */
  stop(): void {
    if (this.#stopping.signal.aborted) return;
    const over = new TermOver('this node may no longer write to the volume');
    this.#stopping.abort(over);
    for (const reject of this.#rejections) reject(over);
    for (const link of this.#links.values()) link.close();
    this.#flushes.fail(over);
  }

  /** Resolves when a stopped writer no longer changes its replica. */
  async settled(): Promise<void> {
    await this.#locks.settled();
    await this.#replica.writeback.settled();
  }

  #updateMembers(): void {
    this.#needed = [...this.#record.current.filter((node) => node !== this.#options.nodeName), ...this.#joining];
    this.#members = [this.#joinAttempts, ...this.#needed.toSorted()].join();
  }

  #isOwnTerm({ term, writer }: ReplicaRecord): boolean {
    return term === this.#term && writer === this.#options.nodeName;
  }

  #isReplica(node: string): boolean {
    return this.#record.current.includes(node) || this.#record.behind[node] !== undefined;
  }

  #change(change: ReplicaRecordChange): Promise<ReplicaRecord> {
    return this.#changes.run('record', async () => {
      this.#stopping.signal.throwIfAborted();
      const record = await this.#options.change(change);
      this.follow(record);
      // A response is never outdated. If `follow` has taken it for that, the cluster was restored.
      if (!this.#isOwnTerm(record)) this.stop();
      return this.#record;
    });
  }

  #onHealthCheck(late: readonly string[]): void {
    const { logger } = this.#options;
    // While this disk hangs, nothing is acknowledged anyway, and the volume may soon need the others.
    const isHanging = this.#replica.busySeconds > 1 && this.#replica.busySeconds <= diskTimeoutSeconds + 1;
    if (late.length > 0 && !isHanging)
      void this.#markOutOfSync(late).catch((error) => logger.debug({ error }, 'failed to remove a replica from the in-sync set'));
    if (!this.#marks.isOlderThan(this.#options.markEveryMs ?? markEveryMs)) return;
    void this.#marks.begin().catch((error) => {
      // The next check tries again.
      if (error instanceof BrokenInvariant) throw error;
    });
  }

  async #markOutOfSync(nodes: readonly string[]): Promise<void> {
    await this.#changes.run('strike', async () => {
      const late = nodes.filter((node) => this.#record.current.includes(node) && !this.#links.get(node)?.isWhole);
      if (late.length === 0) return;
      // A replica under resync has received new writes while it lacks older ones.
      const mixed = late.filter((node) => this.#links.get(node)?.isOpen);
      await this.#change({ type: 'strike', term: this.#term, nodes: late, mixed, at: this.#now() });
      this.#options.logger.warn(releasedLogFields({ nodes: late }), 'replicas are not responding; continuing without them');
    });
  }

  #now(): string {
    return new Date(this.#options.clock.wallMs()).toISOString();
  }

  #replicateToAll(): void {
    for (const node of [...this.#record.current, ...Object.keys(this.#record.behind)]) {
      if (node === this.#options.nodeName || this.#replicators.has(node)) continue;
      const replicator = this.#replicatorFor(node);
      this.#replicators.set(node, replicator);
      void replicator.run().finally(() => this.#replicators.delete(node));
    }
  }

  #replicatorFor(node: string): Replicator {
    return new Replicator({
      ...this.#options,
      node,
      replica: this.#replica,
      links: this.#links,
      locks: this.#locks,
      lease: this.#lease,
      health: this.#health,
      baseline: this.#baseline,
      signal: this.#stopping.signal,
      record: () => this.#record,
      history: () => this.#checkpoints.history,
      isJoining: () => this.#joining.has(node),
      recordFill: () => this.#recordFill(node),
      strike: () => this.#markOutOfSync([node]),
      onWhole: (link) => this.#onWhole(node, link),
      onDeposed: () => this.stop(),
    });
  }

  async #recordFill(node: string): Promise<void> {
    const behind = await this.#changes.run('strike', async () => this.#record.behind[node]);
    if (behind && !behind.mixed) await this.#change({ type: 'fill', term: this.#term, node });
  }

  async #onWhole(node: string, link: ReplicaLink): Promise<void> {
    this.#flushes.sendTo(link);
    // A join waits for a quorum, and a mark waits for this replica. Neither may delay the next connection.
    if (this.#record.behind[node] && !this.#joining.has(node))
      await Promise.race([this.#join(node, link), link.ended.then((error) => Promise.reject(error))]);
    else await Promise.race([this.#marks.beginUnlessFull(), link.ended]);
  }

  async #join(node: string, link: ReplicaLink): Promise<void> {
    const since = this.#record.behind[node]?.since;
    this.#joining.add(node);
    this.#joinAttempts++;
    this.#updateMembers();
    // It gets this request before the flush below, so its grant covers each lease that was reported without it.
    this.#lease.renew();
    try {
      // Before it counts as in sync, it must persist the writes acknowledged without it, and a common mark.
      const known = this.#marks.beginNow().then(() => this.#flushAll());
      await Promise.race([known, link.ended.then((error) => Promise.reject(error))]);
      assert(link.flushed > 0, 'a replica has flushed before it joins the in-sync set');
      assert(this.#needed.includes(node), 'flushes wait for a replica before it joins the in-sync set');
      await this.#joined(node, since);
      if (!this.#record.current.includes(node)) return;
      this.#health.noteInSync(node);
      this.#options.logger.info(releasedLogFields({ node }), 'replica is in sync');
    } finally {
      this.#joining.delete(node);
      this.#updateMembers();
      // The next hello tells it that it is still behind.
      if (!this.#record.current.includes(node)) this.#links.get(node)?.close();
      this.#flushes.respond();
    }
  }

  /** Retries until the record confirms the outcome: an agent may exit after sending the change, leaving it unknown. */
  async #joined(node: string, since: string | undefined): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopping;
    await retry({ clock, delayMs: joinRetryMs, signal }, () => this.#change({ type: 'join', term: this.#term, node, since }));
  }
}
