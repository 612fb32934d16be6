/**
 * The Raft driver: feeds ticks and messages to the core, and executes its output on the real disk, network and state machine.
 * Each iteration handles everything from one event loop round, so its proposals share one write, one fsync and one frame per
 * follower. Messages are sent before the write completes, unless they promise its content.
 * A failed write, an entry that cannot be applied, or a broken invariant stops the node permanently and calls `onFatal`.
 */
import { abortable } from '../lib/async/deferred.ts';
import { errorMessage } from '../lib/errors.ts';
import { Applier } from './applier.ts';
import { Compaction } from './compaction.ts';
import { RaftCore } from './core.ts';
import { ConsensusError } from './errors.ts';
import { FormerTerms } from './former-terms.ts';
import { decodeFrame, type LeaderRequest, type WireMessage } from './frames.ts';
import { LeaderRequests } from './leader-requests.ts';
import type { LogBatch } from './log-batch.ts';
import { isFromLeader } from './messages.ts';
import { type ConsensusNodeOptions, defaults } from './node-options.ts';
import { openLog } from './open-log.ts';
import { Outbox } from './outbox.ts';
import { Persister } from './persister.ts';
import type { Ready } from './ready.ts';
import { SnapshotTransfers } from './snapshots.ts';
import { Ticker } from './ticker.ts';
import type { ConsensusStatus, Entry, Membership, MembershipChange, PeerId } from './types.ts';

/** The maximum size of one append's entries. */
const appendBytesMax = 512 << 10;
const committedBytesMax = 4 << 20;
/** Above this size of unapplied entries, proposals fail with 'Busy' and are retried. */
const unappliedBytesMax = 64 << 20;
/** A leader without followers still checks its log at this interval. */
const logCheckTicks = 25;

export class ConsensusNode {
  readonly #options: ConsensusNodeOptions & typeof defaults;
  readonly #outbox: Outbox;
  readonly #persister: Persister;
  readonly #applier: Applier;
  readonly #snapshots: SnapshotTransfers;
  readonly #compaction: Compaction;
  readonly #requests: LeaderRequests;
  readonly #ticker: Ticker;
  readonly #formerTerms: FormerTerms;
  readonly #listeners: ((status: ConsensusStatus) => void)[] = [];
  #core: RaftCore | undefined;
  #isTurnScheduled = false;
  #isLent = false;
  /** Passed to the state machine as soon as the disk is idle. */
  #committed: Entry[] = [];
  #state: 'new' | 'running' | 'stopped' = 'new';
  #membership: Membership | undefined;
  #lastReported: Pick<ConsensusStatus, 'role' | 'term' | 'leader' | 'membership'> | undefined;

  constructor(options: ConsensusNodeOptions) {
    const given = Object.entries(options).filter(([, value]) => value !== undefined);
    this.#options = { ...defaults, ...(Object.fromEntries(given) as typeof options & typeof defaults) };
    const { storage, network, stateMachine, clock, random, logger } = this.#options;
    this.#formerTerms = new FormerTerms(clock.monotonicMs());
    const onFatal = (error: unknown) => this.#fail(error);
    this.#outbox = new Outbox(network, (to, message) => this.#requests.lost(to, message));
    // Sends the messages that other peers are waiting for at once, not in the next iteration.
    const onWritten = () =>
      this.#protect(() => {
        this.#process();
        this.#applySoon();
      });
    this.#persister = new Persister(storage, onFatal, onWritten);
    const onApplied = (index: number) =>
      this.#protect((core) => {
        core.applied(index);
        if (core.log.hasApplicable) this.#wake();
      });
    this.#applier = new Applier(stateMachine, onApplied, onFatal);
    this.#requests = new LeaderRequests({
      nowMs: () => clock.monotonicMs(),
      requestsMax: this.#options.requestsMax,
      requestTimeoutMs: this.#options.requestTimeoutMs,
      core: () => this.#running(),
      onFatal,
      send: (to, message) => this.#send(to, message),
      wake: () => this.#wake(),
      onRetry: () => this.#ticker.wakeAtNextTick(),
    });
    this.#ticker = new Ticker({
      clock,
      tickMs: this.#options.tickMs,
      due: () => this.#ticksToNext(),
      onPassed: (ticks) => this.#protect((core) => core.tick(ticks)),
      onDue: (ticks, late) => this.#tick(ticks, late),
    });
    this.#snapshots = new SnapshotTransfers({
      stateMachine,
      clock,
      random,
      logger,
      send: (to, message) => this.#send(to, message),
      baseIndex: () => this.#running().log.baseIndex,
      membershipAt: (index) => this.#running().membershipAt(index),
      snapshotSent: (to, index) => this.#guard((core) => core.snapshotSent(to, index)),
      offer: (from, term, meta) => {
        this.#running().step({ type: 'snapshot', from, to: this.#options.id, term, meta });
        this.#process();
      },
      prepareRestore: async (meta) => {
        this.#apply();
        await this.#applier.idle();
        await this.#persister.write({ restoring: meta });
      },
      restored: () => this.#endRestore((core) => core.restored()),
      restoreFailed: () => this.#endRestore((core) => core.restoreFailed()),
    });
    this.#compaction = new Compaction({
      stateMachine,
      clock,
      limits: this.#options,
      floor: () => this.#snapshots.floor,
      write: (compactTo) => this.#persister.enqueue({ compactTo }, () => {}),
    });
  }

  /**
   * Loads the log and joins consensus. Rejects with 'LogCorrupt', 'LogMissing', 'LogSetBack' or 'StorageFailed', or with
   * 'StateMismatch' when the state machine does not match the log.
   */
  async start(): Promise<void> {
    const { id, network, random, electionTicks, heartbeatTicks, maxInflight, logger } = this.#options;
    if (this.#state !== 'new') throw new ConsensusError('Stopped', 'a consensus node starts once');
    const { stored, durable } = await openLog(this.#options);
    const { base, entries } = stored;
    const fullBytes = this.#options.logFullBytes;
    const limits = {
      electionTicks,
      heartbeatTicks,
      maxInflight,
      appendBytesMax,
      unappliedBytesMax,
      committedBytesMax,
      fullBytes,
      muteBefore: this.#options.forgotten?.index ?? 0,
      isWitness: this.#options.isWitness ?? false,
    };
    this.#core = new RaftCore({ id, state: stored, applied: durable.index, random, ...limits });
    this.#state = 'running';
    this.#announceMembership(this.#core);
    network.onFrame((from, frame) => this.#receive(from, frame));
    network.onDisconnect?.((from) => {
      this.#protect((core) => core.disconnected(from));
      this.#requests.disconnected(from);
      this.#ticker.wakeAtNextTick();
    });
    this.#ticker.start();
    // Deferred, so that the caller has this node before its first events.
    setImmediate(() => this.#wake());
    logger.info(
      { id, term: this.#core.term, firstIndex: base.index + 1, lastIndex: base.index + entries.length },
      'consensus started',
    );
  }

  /** Resolves when all in-flight work has ended. Pending calls reject with 'Stopped'. */
  async stop(): Promise<void> {
    this.#end(new ConsensusError('Stopped', 'consensus is stopped'));
    await Promise.all([this.#snapshots.stop(), this.#applier.stop(), this.#persister.idle()]);
  }

  /**
   * Passes `data` to the leader. Resolves with the entry's index when it is committed. Rejects with ConsensusError 'NoLeader',
   * 'Busy', 'ProposalDropped' (not in the log: safe to retry) or 'ProposalUnknown' (may still be committed: retry only what is
   * idempotent). With `leaderTerm`, the entry gets that term, or it rejects with 'TermEnded'.
   */
  async propose(data: Uint8Array, leaderTerm?: number): Promise<{ index: number }> {
    const { proposalBytesMax } = this.#options;
    if (data.byteLength > proposalBytesMax) {
      throw new ConsensusError(
        'ProposalTooLarge',
        `proposal of ${data.byteLength} bytes exceeds the limit of ${proposalBytesMax}`,
        {
          proposalBytesMax,
        },
      );
    }
    return { index: await this.#request({ type: 'propose', data, ...(leaderTerm !== undefined && { leaderTerm }) }) };
  }

  /** Returns an index. A state applied up to it reflects every write acknowledged before the call. */
  readIndex(signal?: AbortSignal): Promise<number> {
    return this.#request({ type: 'read' }, signal);
  }

  /**
   * Resolves when a quorum has confirmed this peer's leadership after this call. Waits for the next heartbeat instead of sending
   * a message. Rejects with a ConsensusError.
   */
  async confirmLeadership(signal?: AbortSignal): Promise<void> {
    await abortable(this.#requests.confirmLeadership(), signal);
  }

  /** Call when other traffic goes to all members, so that the leader's next heartbeat can piggyback on it. */
  piggybackHeartbeat(): void {
    // Without followers, nothing is due.
    if (this.#core?.role !== 'leader' || this.#core.ticksToNext === Number.POSITIVE_INFINITY) return;
    this.#ticker.catchUp();
    this.#guard((core) => core.piggybackHeartbeat());
  }

  async changeMembership(change: MembershipChange, signal?: AbortSignal): Promise<void> {
    await this.#request({ type: 'change', change }, signal);
  }

  async transferLeadership(to: PeerId, signal?: AbortSignal): Promise<void> {
    await this.#request({ type: 'transfer', to }, signal);
  }

  /**
   * Lends the log's tail to the caller (borrowed-log.ts) if this peer is the idle sole member; returns whether it did. Until
   * `takeBack` it writes nothing: it rejects all requests but reads, and drops frames, which can only come from non-members.
   */
  lend(): boolean {
    const core = this.#state === 'running' && !this.#isLent ? this.#core : undefined;
    if (!core?.isIdleSoleMember || core.isFull || this.#persister.busy || !this.#requests.isIdle || !this.#snapshots.isIdle)
      return false;
    this.#isLent = true;
    return true;
  }

  /** `entries`: what the caller has written to the log and applied. */
  takeBack(entries: readonly Entry[]): void {
    this.#isLent = false;
    this.#protect((core) => {
      core.adopt(entries);
      // Compact here, because the log may be on loan at every tick.
      this.#compaction.tick(core);
    });
  }

  status(): ConsensusStatus {
    const core = this.#core;
    if (!core) throw new ConsensusError('Stopped', 'consensus has not started');
    const { id, role, term, leader, membership, progress, log } = core;
    const { commit: committed, applied, firstIndex, lastIndex } = log;
    return { id, role, term, leader, committed, applied, firstIndex, lastIndex, membership, progress };
  }

  /** Time since this peer last heard from, or was, the leader of an earlier term. */
  formerLeaderMs(): number {
    return this.#formerTerms.silentMs(this.status().term, this.#options.clock.monotonicMs());
  }

  /** Calls `listener` when role, term, leader or membership has changed. */
  onChange(listener: (status: ConsensusStatus) => void): void {
    this.#listeners.push(listener);
  }

  async #request(request: LeaderRequest, signal?: AbortSignal): Promise<number> {
    signal?.throwIfAborted();
    if (this.#isLent && request.type !== 'read') throw new ConsensusError('Busy', 'the log is lent');
    return abortable(this.#requests.submit(request), signal);
  }

  #running(): RaftCore {
    if (this.#state !== 'running' || !this.#core) throw new ConsensusError('Stopped', 'consensus is not running');
    return this.#core;
  }

  /** Log size and deadlines are checked when a tick is due. On followers, incoming frames trigger that too. */
  #ticksToNext(): number {
    const { role, ticksToNext } = this.#running();
    if (!this.#requests.isIdle || !this.#snapshots.isIdle) return 1;
    return role === 'follower' ? ticksToNext : Math.min(ticksToNext, logCheckTicks);
  }

  #send(to: PeerId, message: WireMessage): void {
    this.#outbox.add(to, message);
    this.#wake();
  }

  // All uses of the core, except callers' requests, go through here.
  #protect(action: (core: RaftCore) => void): void {
    if (this.#state !== 'running') return;
    try {
      const core = this.#running();
      const leaderTerm = core.role === 'leader' ? core.term : undefined;
      action(core);
      if (leaderTerm !== undefined && core.role !== 'leader') this.#recordLeaderContact(leaderTerm);
    } catch (error) {
      this.#fail(error);
    }
  }

  #guard(action: (core: RaftCore) => void): void {
    this.#protect(action);
    this.#wake();
  }

  /**
   * A leader sends the heartbeats that are due. Other roles do not count the time they were stalled: they would time out the
   * leader before reading its queued messages.
   */
  #tick(ticks: number, late: number): void {
    this.#guard((core) => {
      core.tick(core.role === 'leader' ? ticks : Math.max(1, ticks - late));
      this.#requests.tick();
      this.#snapshots.tick();
      if (!this.#isLent) this.#compaction.tick(core);
    });
  }

  #receive(from: PeerId, frame: Uint8Array): void {
    if (this.#state !== 'running' || this.#isLent) return;
    let messages: WireMessage[];
    try {
      messages = decodeFrame(frame, from, this.#options.id);
    } catch (error) {
      this.#options.logger.warn({ from, error }, 'dropped an invalid frame');
      return;
    }
    this.#ticker.catchUp();
    this.#guard((core) => {
      for (const wire of messages) {
        if (wire.kind === 'raft') {
          const { type, term } = wire.message;
          if (isFromLeader(type) && term >= core.term) this.#recordLeaderContact(term);
          core.step(wire.message);
        } else if (wire.kind === 'request' || wire.kind === 'response' || wire.kind === 'refusal')
          this.#requests.receive(from, wire);
        else this.#snapshots.receive(from, wire);
      }
    });
  }

  #recordLeaderContact(term: number): void {
    this.#formerTerms.heard(term, this.#options.clock.monotonicMs());
  }

  /** Schedules an iteration: at once, or while the disk is busy at the end of this event loop round, to batch more. */
  #wake(): void {
    if (this.#state !== 'running' || this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    const turn = () => {
      this.#isTurnScheduled = false;
      this.#protect(() => this.#process());
    };
    if (this.#persister.busy) setImmediate(turn);
    else queueMicrotask(turn);
  }

  #process(): void {
    const core = this.#running();
    const ready = core.takeReady();
    this.#announceMembership(core);
    this.#requests.turn(ready.readStates);
    this.#committed.push(...ready.committed);
    const isLeader = core.role === 'leader';
    // The leader's callers wait for committed entries.
    if (isLeader && ready.entries.length === 0) this.#apply();
    for (const message of ready.messages) this.#outbox.add(message.to, { kind: 'raft', message });
    this.#outbox.flush();
    this.#persist(core, ready);
    // The leader waits for a follower's write and response, so followers do those before applying entries.
    if (isLeader || !this.#persister.busy) this.#applySoon();
    for (const { to, term } of ready.snapshotsToSend) this.#snapshots.start(to, term);
    if (ready.restore) this.#snapshots.restore(ready.restore.meta);
    this.#reportChange(core);
    this.#outbox.flush();
  }

  #announceMembership({ membership }: RaftCore): void {
    if (membership === this.#membership) return;
    this.#membership = membership;
    this.#options.beforeMembership?.(membership);
  }

  /** Applies entries after the frames of this callback were sent. */
  #applySoon(): void {
    if (this.#committed.length > 0) queueMicrotask(() => this.#protect(() => this.#apply()));
  }

  #apply(): void {
    this.#applier.enqueue(this.#committed);
    this.#committed = [];
  }

  #persist(core: RaftCore, { sequence, hardState, entries, snapshot, messagesAfterPersist }: Ready): void {
    if (sequence === undefined) return;
    const batch: LogBatch | undefined = hardState && { hardState, entries, snapshot, ...(snapshot && { restoring: null }) };
    this.#persister.enqueue(batch, () =>
      this.#protect(() => {
        core.persisted(sequence);
        for (const message of messagesAfterPersist) this.#outbox.add(message.to, { kind: 'raft', message });
      }),
    );
  }

  #endRestore(end: (core: RaftCore) => void): void {
    this.#guard((core) => {
      end(core);
      this.#process();
      this.#persister.enqueue({ restoring: null }, () => {});
    });
  }

  #reportChange(core: RaftCore): void {
    const { role, term, leader, membership } = core;
    const last = this.#lastReported;
    if (last?.role === role && last.term === term && last.leader === leader && last.membership === membership) return;
    this.#lastReported = { role, term, leader, membership };
    this.#options.logger.info({ role, term, leader }, 'consensus state changed');
    this.#requests.changed();
    // The timer may still be set to a follower's deadline, which is later than a leader's.
    if (role !== last?.role) this.#ticker.wakeAtNextTick();
    const status = this.status();
    for (const listener of this.#listeners) listener(status);
  }

  #end(error: ConsensusError): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#ticker.stop();
    this.#requests.stop(error);
  }

  #fail(error: unknown): void {
    if (this.#state === 'stopped') return;
    this.#options.logger.error({ error }, 'consensus failed');
    this.#end(new ConsensusError('Stopped', `consensus failed: ${errorMessage(error)}`, {}, error));
    void this.#snapshots.stop();
    this.#options.onFatal(error);
  }
}
