/**
 * The Raft core, synchronous and without clock, disk, network or state machine: ticks and messages in, a `Ready` out. The driver
 * (`node.ts`, or the simulation) processes each Ready and reports back. It follows Ongaro's dissertation; the core/driver split
 * is that of etcd-io/raft.
 * As long as crashes lose no acknowledged write, it guarantees: at most one leader per term; a committed entry is never lost or
 * changed; entries reach the state machine in order, exactly once. A broken invariant throws BrokenInvariant; the core must not
 * be used after that.
 */
import { assert } from '../lib/assert.ts';
import type { Random } from '../lib/random.ts';
import { ConsensusError } from './errors.ts';
import { LogView } from './log-view.ts';
import { changedMembership, encodeMembership, isJoint, MembershipHistory } from './membership.ts';
import type { Message } from './messages.ts';
import { Protocol } from './protocol.ts';
import { type HardState, Output, PendingWrites, type Ready } from './ready.ts';
import type { Leadership, LeadershipOptions } from './replication.ts';
import type { DiscardedLog, Entry, Membership, MembershipChange, PeerId, Position, Role, SnapshotMeta } from './types.ts';

/** The persisted state at startup. `entries` follow `base` without gaps. */
export interface LogState {
  hardState: HardState;
  base: SnapshotMeta;
  entries: Entry[];
}

export interface CoreOptions extends Omit<LeadershipOptions, 'term' | 'log' | 'members' | 'output' | 'isWitness'> {
  state: LogState;
  /** The last entry that the state machine has applied. */
  applied: number;
  random: Random;
  /** Proposals are rejected while the unapplied entries exceed this total size. */
  unappliedBytesMax: number;
  /** The maximum size of the committed entries in one Ready. */
  committedBytesMax: number;
  /** At this size the log is full: until compaction, a leader rejects proposals and a follower rejects appends. */
  fullBytes: number;
  /** A peer that discarded its log (see `DiscardedLog`) neither votes nor campaigns until its log reaches this index. Default: 0. */
  muteBefore?: number;
  /**
   * A witness only votes and stores the log. It campaigns later than other peers, so it wins only if it has entries that they
   * lack. It then replicates these and transfers leadership at once. Default: false.
   */
  isWitness?: boolean;
}

export class RaftCore {
  readonly id: PeerId;
  readonly #options: CoreOptions;
  readonly #log: LogView;
  readonly #protocol: Protocol;
  readonly #output = new Output();
  readonly #pendingWrites = new PendingWrites();
  #handed: { term: number; vote: PeerId | undefined };
  /** The snapshot to which the on-disk log must be reset. */
  #snapshot: SnapshotMeta | undefined;

  constructor(options: CoreOptions) {
    const { id, state, applied, random, electionTicks, heartbeatTicks, maxInflight, appendBytesMax, fullBytes } = options;
    const { muteBefore = 0, isWitness = false } = options;
    const { hardState, base, entries } = state;
    this.id = id;
    this.#options = options;
    this.#log = new LogView(base, entries, hardState.commit, applied);
    const members = new MembershipHistory(base.index, base.membership);
    members.record(entries);
    const limits = { electionTicks, heartbeatTicks, maxInflight, appendBytesMax, fullBytes, muteBefore, isWitness };
    this.#protocol = new Protocol({
      id,
      term: hardState.term,
      vote: hardState.vote,
      log: this.#log,
      members,
      random,
      output: this.#output,
      pendingWrites: this.#pendingWrites,
      ...limits,
    });
    this.#handed = { term: hardState.term, vote: hardState.vote };
    assert(this.#log.lastTerm <= hardState.term, `log of term ${this.#log.lastTerm} is ahead of term ${hardState.term}`);
  }

  get term(): number {
    return this.#protocol.term;
  }
  get vote(): PeerId | undefined {
    return this.#protocol.vote;
  }
  get role(): Role {
    return this.#protocol.role === 'follower' && !this.#protocol.mayLead ? 'learner' : this.#protocol.role;
  }
  get leader(): PeerId | undefined {
    return this.#protocol.leader;
  }
  get log(): Readonly<LogView> {
    return this.#log;
  }
  /** The effective membership, committed or not. */
  get membership(): Membership {
    return this.#protocol.members.current;
  }
  /** The membership as of an entry of the log, or of its base. */
  membershipAt(index: number): Membership {
    return this.#protocol.members.at(index);
  }
  /** The leader's view of each other member's progress. */
  get progress(): Record<PeerId, { match: number; active: boolean }> {
    return this.#protocol.leadership?.report() ?? {};
  }
  get transferringTo(): PeerId | undefined {
    return this.#protocol.leadership?.transferringTo;
  }

  get isFull(): boolean {
    return this.#log.bytes >= this.#options.fullBytes;
  }

  /** This peer is the leader and only member, and the whole log is applied. An appended entry is committed once it is on disk. */
  get isIdleSoleMember(): boolean {
    const { voters, votersOutgoing, learners } = this.membership;
    const isAlone = this.role === 'leader' && [...voters, ...votersOutgoing, ...learners].every((peer) => peer === this.id);
    return isAlone && votersOutgoing.length === 0 && this.#log.applied === this.#log.lastIndex && this.#pendingWrites.isEmpty;
  }

  /** Ticks until the next deadline, unless a message arrives first. Ticks before it may be batched. */
  get ticksToNext(): number {
    return this.#protocol.ticksToNext;
  }

  /** Signals that other traffic is going to the followers now, so the next heartbeat can piggyback on it. */
  piggybackHeartbeat(): void {
    this.#protocol.leadership?.piggybackHeartbeat();
  }

  tick(count = 1): void {
    for (let i = 0; i < count; i++) this.#protocol.tick();
  }

  /**
   * The connection to a peer broke, the earliest sign of a process exit. If that was the leader, this peer stops waiting for it.
   * That has no effect while another voter still hears from the leader.
   */
  disconnected(from: PeerId): void {
    this.#protocol.disconnected(from);
  }

  step(message: Message): void {
    this.#protocol.step(message);
  }

  /** Appends data to the log. Throws 'NotLeader', 'ProposalDropped' (during a leadership transfer) or 'Busy'. */
  propose(data: Uint8Array): Position {
    this.#leadership({ exclusive: true });
    if (this.#log.unappliedBytes >= this.#options.unappliedBytesMax) {
      throw new ConsensusError('Busy', 'too many unapplied entries', { unappliedBytes: this.#log.unappliedBytes });
    }
    if (this.isFull) throw new ConsensusError('Busy', 'the log is full', { bytes: this.#log.bytes });
    return this.#protocol.append('normal', data);
  }

  /** Adopts entries that were written and applied without this core while it was the idle sole member. */
  adopt(entries: readonly Entry[]): void {
    const fit = entries.every(({ term, kind }) => term === this.term && kind === 'normal');
    assert(fit && this.isIdleSoleMember, 'only a leader that is alone and at rest has entries appended for it');
    this.#log.appendApplied(entries);
  }

  /**
   * Starts a membership change. Undefined for a no-op. Throws like `propose`, and also 'NotReady', 'ChangePending',
   * 'InvalidChange', 'QuorumAtRisk' or 'LearnerBehind'.
   */
  proposeMembership(change: MembershipChange): Position | undefined {
    const leadership = this.#leadership({ exclusive: true });
    const index = this.#protocol.members.currentIndex;
    if (!this.#protocol.hasCommittedInTerm) {
      throw new ConsensusError('NotReady', 'the new leader has not committed an entry yet');
    }
    if (index > this.#log.commit || isJoint(this.membership)) {
      throw new ConsensusError('ChangePending', 'another membership change is not committed yet', { index });
    }
    const next = changedMembership(this.membership, change);
    if (!next) return undefined;
    leadership.checkChange(next);
    return this.#protocol.append('membership', encodeMembership(next));
  }

  /**
   * Requests a read index. A ReadState with `id` follows unless leadership is lost. A passive read sends no message and waits for
   * the next heartbeat. Throws 'NotLeader' or 'Busy'.
   */
  readIndex(id: number, passive = false): void {
    this.#leadership().addRead(id, passive);
  }

  /** Transfers leadership to another voter; aborts after an election timeout. Throws 'NotLeader', 'InvalidChange' or 'Busy'. */
  transferLeadership(to: PeerId): void {
    const leadership = this.#leadership();
    if (to === this.id || leadership.transferringTo === to) return;
    if (!this.membership.voters.includes(to)) throw new ConsensusError('InvalidChange', `${to} is not a voter`, { to });
    if (leadership.transferringTo) throw new ConsensusError('Busy', 'another leadership transfer is in progress');
    leadership.startTransfer(to);
  }

  /** All work that has become due since the last call. The driver must process all of it. */
  takeReady(): Ready {
    this.#protocol.flush();
    const { term, vote, restoring } = this.#protocol;
    const snapshot = this.#snapshot;
    const entries = this.#log.takeUnhanded();
    const mustWrite = term !== this.#handed.term || vote !== this.#handed.vote || entries.length > 0 || snapshot !== undefined;
    const owed = mustWrite || this.#output.hasPromises;
    if (mustWrite) this.#handed = { term, vote };
    this.#snapshot = undefined;
    const { messages, messagesAfterPersist, snapshotsToSend, readStates, restore } = this.#output.take();
    return {
      messages,
      messagesAfterPersist,
      snapshotsToSend,
      readStates,
      restore,
      sequence: owed ? this.#pendingWrites.add({ stableTo: this.#log.lastIndex, term, vote }) : undefined,
      hardState: mustWrite ? { term, vote, commit: this.#log.commit } : undefined,
      entries,
      snapshot,
      committed: restoring ? [] : this.#log.takeApplicable(this.#options.committedBytesMax),
    };
  }

  /** Must be called when the writes of a Ready are durable, in sequence order. */
  persisted(sequence: number): void {
    const { stableTo, term, vote } = this.#pendingWrites.settle(sequence);
    this.#log.stableTo(stableTo);
    this.#protocol.persisted(term, vote);
  }

  /** Must be called when the state machine has applied the committed entries up to `index`. */
  applied(index: number): void {
    this.#log.appliedTo(index);
  }

  /** Drops entries up to `index`, which the state machine must have on disk. */
  compact(index: number): void {
    this.#log.compact(index);
    this.#protocol.members.compact(index);
  }

  /** Reports that a follower has a snapshot as of `index`; undefined when sending it failed. */
  snapshotSent(to: PeerId, index: number | undefined): void {
    this.#protocol.leadership?.snapshotSent(to, index);
  }

  /** Reports that the state machine has the snapshot of `Ready.restore` on disk. */
  restored(): void {
    const meta = this.#protocol.restoring;
    assert(meta, 'restored without an offer');
    if (this.#log.restored(meta.index, meta.term)) {
      this.#pendingWrites.truncate(1);
      this.#protocol.members = new MembershipHistory(meta.index, meta.membership);
      this.#snapshot = meta;
    }
    this.#protocol.restoreEnded(meta.index);
  }

  /** Reports that restoring the snapshot of `Ready.restore` failed and left the state machine unchanged. */
  restoreFailed(): void {
    this.#protocol.restoreEnded(undefined);
  }

  #leadership({ exclusive } = { exclusive: false }): Leadership {
    const { leadership, leader } = this.#protocol;
    if (!leadership) throw new ConsensusError('NotLeader', 'this node is not the leader', { leader });
    if (exclusive && leadership.transferringTo)
      throw new ConsensusError('ProposalDropped', 'a leadership transfer is in progress');
    return leadership;
  }
}

/** The log of a new cluster: its first entry makes `id` the only voter, and is committed. */
export function bootstrapState(id: PeerId): LogState {
  const membership = { voters: [id], votersOutgoing: [], learners: [] };
  const entry: Entry = { index: 1, term: 1, kind: 'membership', data: encodeMembership(membership) };
  return { ...emptyState(), hardState: { term: 1, vote: undefined, commit: 1 }, entries: [entry] };
}

/** The log of a peer that waits to be added to a cluster. */
export function emptyState(): LogState {
  const membership = { voters: [], votersOutgoing: [], learners: [] };
  return { hardState: { term: 0, vote: undefined, commit: 0 }, base: { index: 0, term: 0, membership }, entries: [] };
}

/** The state of a peer that discarded its log: empty, but in the old term, with that term's vote already cast. */
export function discardedLogState(id: PeerId, { term }: DiscardedLog): LogState {
  return { ...emptyState(), hardState: { term, vote: id, commit: 0 } };
}
