/**
 * One peer's Raft state (term, vote, role) and its transitions on ticks and messages; nothing else changes it. Part of the core:
 * `core.ts` states the guarantees.
 */
import { assert, unreachable } from '../lib/assert.ts';
import type { Random } from '../lib/random.ts';
import { Election } from './election.ts';
import { checkLogNotRolledBack } from './errors.ts';
import type { LogView } from './log-view.ts';
import { afterJoint, encodeMembership, isJoint, isVoter, type MembershipHistory } from './membership.ts';
import {
  type Append,
  type Heartbeat,
  isFromLeader,
  type Message,
  type SnapshotOffer,
  type VoteRequest,
  type VoteResponse,
} from './messages.ts';
import type { Output, PendingWrites } from './ready.ts';
import { Leadership, type LeadershipOptions } from './replication.ts';
import type { Entry, PeerId, Position, SnapshotMeta } from './types.ts';

/** A would-be candidate repeats its request to peers that have not granted it after this many ticks. */
const voteRetryTicks = 2;

export interface ProtocolOptions extends LeadershipOptions {
  vote: PeerId | undefined;
  random: Random;
  pendingWrites: PendingWrites;
  /** A follower with a log of this size rejects appends. */
  fullBytes: number;
  /** See CoreOptions for this field and the next. */
  muteBefore: number;
  isWitness: boolean;
}

export class Protocol {
  readonly id: PeerId;
  readonly #options: ProtocolOptions;
  readonly #log: LogView;
  readonly #output: Output;
  readonly #election: Election;
  members: MembershipHistory;
  #term: number;
  #vote: PeerId | undefined;
  #role: 'follower' | 'preCandidate' | 'candidate' | 'leader' = 'follower';
  #leader: PeerId | undefined;
  #leadership: Leadership | undefined;
  #restoring: SnapshotMeta | undefined;

  constructor(options: ProtocolOptions) {
    this.#options = options;
    this.id = options.id;
    this.#log = options.log;
    this.#output = options.output;
    this.members = options.members;
    this.#term = options.term;
    this.#vote = options.vote;
    this.#election = new Election(options.electionTicks, options.random, options.isWitness ? options.electionTicks : 0);
  }

  get term(): number {
    return this.#term;
  }
  get vote(): PeerId | undefined {
    return this.#vote;
  }
  get role(): 'follower' | 'preCandidate' | 'candidate' | 'leader' {
    return this.#role;
  }
  get leader(): PeerId | undefined {
    return this.#leader;
  }
  /** Defined while this peer is the leader. */
  get leadership(): Leadership | undefined {
    return this.#leadership;
  }
  /** The snapshot that is being restored. Nothing is applied meanwhile. */
  get restoring(): SnapshotMeta | undefined {
    return this.#restoring;
  }
  /** Whether the leader has committed an entry of its own term. Reads and membership changes need that. */
  get hasCommittedInTerm(): boolean {
    return this.#log.term(this.#log.commit) === this.#term;
  }
  /**
   * A peer that its own log has removed may still have to be leader until the removal is committed: its log may be the only
   * up-to-date one (dissertation 4.2.2).
   */
  get mayLead(): boolean {
    if (this.#isMute) return false;
    const { current, currentIndex } = this.members;
    if (isVoter(current, this.id)) return true;
    return currentIndex > this.#log.commit && isVoter(this.members.at(this.#log.commit), this.id);
  }

  /** The follower's log is still shorter than when it was discarded, so its votes must not count. */
  get #isMute(): boolean {
    return this.#log.lastIndex < this.#options.muteBefore;
  }

  get ticksToNext(): number {
    if (this.#leadership) return this.#leadership.ticksToNext;
    return this.#role === 'follower' && !this.#isAlone ? this.#election.ticksToNext : 1;
  }

  get #isAlone(): boolean {
    const { voters, votersOutgoing } = this.members.current;
    return votersOutgoing.length === 0 && voters.length === 1 && voters[0] === this.id;
  }

  tick(): void {
    if (this.#leadership) {
      if (!this.#leadership.tick()) this.#becomeFollower(this.#term, undefined);
      return;
    }
    this.#election.elapsed++;
    if (!this.mayLead) return;
    const alone = this.#role === 'follower' && this.#isAlone;
    const again = this.#role === 'preCandidate' && this.#election.elapsed % voteRetryTicks === 0;
    if (alone || this.#election.isDue) this.#startPreVote();
    else if (again) this.#requestVotes('preVote', false);
  }

  disconnected(from: PeerId): void {
    if (this.#role === 'follower' && this.#leader === from) this.#election.shortenTimeout();
  }

  step(message: Message): void {
    assert(message.to === this.id, `message for ${message.to} was delivered to ${this.id}`);
    if (message.term < this.#term) this.#respondToOutdated(message);
    else if (message.term === this.#term || this.#enterTermOf(message)) this.#handle(message);
  }

  #handle(message: Message): void {
    this.#leadership?.heard(message.from);
    switch (message.type) {
      case 'preVote':
      case 'vote':
        this.#onVoteRequest(message);
        break;
      case 'preVoteResponse':
      case 'voteResponse':
        this.#onVoteResponse(message);
        break;
      case 'append':
        this.#hearLeader(message.from);
        this.#onAppend(message);
        break;
      case 'heartbeat':
        this.#hearLeader(message.from);
        this.#onHeartbeat(message);
        break;
      case 'snapshot':
        this.#hearLeader(message.from);
        this.#onSnapshotOffer(message);
        break;
      case 'timeoutNow':
        if (this.#role !== 'leader' && this.mayLead) this.#startElection(true);
        break;
      case 'appendResponse':
        this.#leadership?.onAppendResponse(message);
        this.#advanceCommit();
        break;
      case 'heartbeatResponse':
        this.#leadership?.onHeartbeatResponse(message.from, message.round);
        break;
      default:
        unreachable(message, 'step');
    }
  }

  /** Sends the leader's messages and confirms reads. */
  flush(): void {
    this.#leaveJoint();
    this.#release();
  }

  #release(): void {
    if (this.#leadership) this.#output.confirmReads(this.#leadership.flush(this.hasCommittedInTerm));
  }

  /** Must be called when more entries, and this vote in this term, are durable. */
  persisted(term: number, vote: PeerId | undefined): void {
    if (this.#role === 'candidate' && term === this.#term && vote === this.id) this.#countVote(this.id, true);
    this.#advanceCommit();
  }

  /**
   * The current leader leaves a joint membership once it is committed, because the leader that entered it may be gone. Not during
   * a leadership transfer, which needs a log that does not grow. As for every membership change, this leader must first have
   * committed an entry of its own term.
   */
  #leaveJoint(): void {
    const { current, currentIndex } = this.members;
    if (!this.#leadership || !isJoint(current) || currentIndex > this.#log.commit) return;
    if (this.#leadership.transferringTo !== undefined || !this.hasCommittedInTerm) return;
    this.append('membership', encodeMembership(afterJoint(current)));
  }

  append(kind: Entry['kind'], data: Uint8Array): Position {
    assert(this.#leadership, 'only the leader appends');
    const entry: Entry = { index: this.#log.lastIndex + 1, term: this.#term, kind, data };
    this.#log.append([entry]);
    if (this.members.record([entry])) this.#leadership.membersChanged();
    return { index: entry.index, term: entry.term };
  }

  /** The state machine and the log are now at `index`; undefined when the restore failed. */
  restoreEnded(index: number | undefined): void {
    this.#restoring = undefined;
    if (index !== undefined && this.#leader && this.#leader !== this.id) this.#accept(this.#leader, index);
  }

  // Replies to a message of an older term with the current one: a stale leader or candidate may not learn it otherwise.
  #respondToOutdated({ type, from: to }: Message): void {
    const envelope = { from: this.id, to, term: this.#term };
    if (type === 'preVote') this.#output.send({ type: 'preVoteResponse', ...envelope, granted: false });
    else if (isFromLeader(type)) {
      this.#output.send({ type: 'appendResponse', ...envelope, rejected: true, index: 0, hintIndex: 0, hintTerm: 0 });
    }
  }

  /** Returns false when the message must be ignored. */
  #enterTermOf(message: Message): boolean {
    if (message.type === 'preVote' || message.type === 'vote') {
      if (!message.transfer && this.#leader !== undefined && this.#election.leaseHolds) return false;
      if (message.type === 'preVote') return true;
    }
    if (message.type === 'preVoteResponse' && message.granted) return true;
    this.#becomeFollower(message.term, isFromLeader(message.type) ? message.from : undefined);
    return true;
  }

  #becomeFollower(term: number, leader: PeerId | undefined): void {
    assert(term >= this.#term, 'term goes back');
    if (term > this.#term) this.#vote = undefined;
    this.#term = term;
    this.#role = 'follower';
    this.#leader = leader;
    this.#leadership = undefined;
    this.#election.restart();
  }

  #hearLeader(from: PeerId): void {
    assert(this.#role !== 'leader', `${from} is also leader in term ${this.#term}`);
    assert(
      this.#leader === undefined || this.#leader === from,
      `${from} and ${this.#leader} are both leader in term ${this.#term}`,
    );
    if (this.#role !== 'follower' || this.#leader !== from) this.#becomeFollower(this.#term, from);
    else this.#election.elapsed = 0;
  }

  #startPreVote(): void {
    this.#election.restart();
    this.#role = 'preCandidate';
    this.#leader = undefined;
    if (this.#election.count(this.id, true, this.members.current) === 'won') this.#startElection(false);
    else this.#requestVotes('preVote', false);
  }

  // The peer's own vote counts when it is on disk: see `persisted`.
  #startElection(transfer: boolean): void {
    this.#election.restart();
    this.#role = 'candidate';
    this.#leader = undefined;
    this.#term++;
    this.#vote = this.id;
    this.#requestVotes('vote', transfer);
  }

  #requestVotes(type: 'preVote' | 'vote', transfer: boolean): void {
    const { lastIndex, lastTerm } = this.#log;
    const { voters, votersOutgoing } = this.members.current;
    const term = type === 'preVote' ? this.#term + 1 : this.#term;
    for (const to of new Set([...voters, ...votersOutgoing])) {
      if (to === this.id || this.#election.hasVoteOf(to)) continue;
      this.#output.send({ type, from: this.id, to, term, lastIndex, lastTerm, transfer });
    }
  }

  #onVoteRequest({ type, from, term, lastIndex, lastTerm }: VoteRequest): void {
    const upToDate = !this.#isMute && this.#log.isUpToDate(lastIndex, lastTerm);
    if (type === 'preVote') {
      const granted = upToDate && term > this.#term;
      const responseTerm = granted ? term : this.#term;
      this.#output.send({ type: 'preVoteResponse', from: this.id, to: from, term: responseTerm, granted });
      return;
    }
    const free = this.#vote === from || (this.#vote === undefined && this.#leader === undefined);
    const granted = upToDate && free;
    if (granted) {
      this.#vote = from;
      this.#election.elapsed = 0;
    }
    this.#output.send({ type: 'voteResponse', from: this.id, to: from, term: this.#term, granted });
  }

  #onVoteResponse({ type, from, term, granted }: VoteResponse): void {
    if (type === 'voteResponse') {
      if (this.#role === 'candidate') this.#countVote(from, granted);
      return;
    }
    if (this.#role !== 'preCandidate' || (granted && term !== this.#term + 1)) return;
    const outcome = this.#election.count(from, granted, this.members.current);
    if (outcome === 'won') this.#startElection(false);
    else if (outcome === 'lost') this.#becomeFollower(this.#term, undefined);
  }

  #countVote(from: PeerId, granted: boolean): void {
    const outcome = this.#election.count(from, granted, this.members.current);
    if (outcome === 'won') this.#becomeLeader();
    else if (outcome === 'lost') this.#becomeFollower(this.#term, undefined);
  }

  #becomeLeader(): void {
    this.#role = 'leader';
    this.#leader = this.id;
    this.#election.restart();
    this.#leadership = new Leadership({ ...this.#options, term: this.#term, members: this.members });
    this.append('empty', new Uint8Array(0));
  }

  #advanceCommit(): void {
    const leadership = this.#leadership;
    if (!leadership || this.#log.commit === this.#log.lastIndex) return;
    const index = Math.min(leadership.quorumIndex(), this.#log.lastIndex);
    // Entries of older terms are committed only together with one of this term (dissertation 3.6.2).
    if (index <= this.#log.commit || this.#log.term(index) !== this.#term) return;
    const changing = this.members.currentIndex > this.#log.commit;
    this.#log.commitTo(index);
    if (!changing || this.members.currentIndex > index) return;
    // Best effort: one last message notifies removed peers of the commit.
    this.#release();
    leadership.forgetGone();
    if (isVoter(this.members.current, this.id)) return;
    // This peer's removal is committed: the peer with the longest log takes over.
    const successor = leadership.bestSuccessor();
    if (successor) leadership.sendTimeoutNow(successor);
    this.#becomeFollower(this.#term, undefined);
  }

  #onAppend({ from, prevIndex, prevTerm, commit, entries, quiet }: Append): void {
    // A full log treats the append as lost. The leader retries with one append in each heartbeat.
    const grows = (entries.at(-1)?.index ?? 0) > this.#log.lastIndex;
    if (grows && this.#log.bytes >= this.#options.fullBytes) return;
    const outcome = this.#log.merge(prevIndex, prevTerm, entries);
    if (!outcome.matched) {
      const { hintIndex, hintTerm } = outcome;
      const envelope = { from: this.id, to: from, term: this.#term };
      this.#output.send({ type: 'appendResponse', ...envelope, rejected: true, index: prevIndex, hintIndex, hintTerm });
      return;
    }
    if (outcome.cut !== undefined) {
      this.members.truncate(outcome.cut);
      this.#options.pendingWrites.truncate(outcome.cut);
    }
    this.members.record(entries.filter((entry) => entry.index > this.members.currentIndex));
    this.#log.commitTo(Math.min(commit, outcome.last));
    if (!quiet) this.#accept(from, outcome.last);
  }

  #accept(to: PeerId, index: number): void {
    const envelope = { from: this.id, to, term: this.#term };
    this.#output.send({ type: 'appendResponse', ...envelope, rejected: false, index, hintIndex: 0, hintTerm: 0 });
  }

  /**
   * A heartbeat's commit index never exceeds what this peer has acknowledged. If such an entry is missing, the leader would count
   * it as replicated here for the rest of its term, and send nothing before it. Only discarded entries may be missing.
   */
  #onHeartbeat({ from, commit, round }: Heartbeat): void {
    const { lastIndex } = this.#log;
    if (commit > this.#options.muteBefore) checkLogNotRolledBack(lastIndex, commit);
    this.#log.commitTo(Math.min(commit, lastIndex));
    this.#output.send({ type: 'heartbeatResponse', from: this.id, to: from, term: this.#term, round });
  }

  #onSnapshotOffer({ from, meta }: SnapshotOffer): void {
    if (meta.index <= this.#log.commit) this.#accept(from, this.#log.commit);
    else if (this.#log.term(meta.index) === meta.term) {
      this.#log.commitTo(meta.index);
      this.#accept(from, meta.index);
    } else if (!this.#restoring) {
      this.#restoring = meta;
      this.#output.restore(from, meta);
    }
  }
}
