/**
 * Leader-only state: tracks follower progress, sends appends, heartbeats and read rounds, and computes the commit index. Each
 * term gets a new object, so nothing leaks into the next.
 */
import { ConsensusError } from './errors.ts';
import { type LogView, totalEntryBytes } from './log-view.ts';
import { allMembers, type MembershipHistory } from './membership.ts';
import type { AppendResponse } from './messages.ts';
import { Progress } from './progress.ts';
import { isQuorum, quorumValue } from './quorum.ts';
import { ReadRounds, type ReadState } from './read-rounds.ts';
import type { Output } from './ready.ts';
import type { Membership, PeerId } from './types.ts';

export interface LeadershipOptions {
  id: PeerId;
  term: number;
  log: LogView;
  members: MembershipHistory;
  electionTicks: number;
  heartbeatTicks: number;
  /** The maximum number of in-flight appends per follower. */
  maxInflight: number;
  /** The maximum size of one append's entries. A single larger entry is still sent. */
  appendBytesMax: number;
  /** See CoreOptions. */
  isWitness: boolean;
  output: Output;
}

/** How many reads may wait for confirmation. */
const readsMax = 10_000;
/** Promoting a learner with more lag fails with LearnerBehind. Automatic promotion waits for far less (src/cluster/membership). */
const promotionLagMax = 1000;

export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #progress = new Map<PeerId, Progress>();
  readonly #reads = new ReadRounds();
  #tick = 0;
  #ticksSinceHeartbeat = 0;
  #heartbeatDue = false;
  #transfer: { to: PeerId; ticks: number; sent: boolean } | undefined;

  constructor(options: LeadershipOptions) {
    this.#options = options;
    this.membersChanged();
  }

  get transferringTo(): PeerId | undefined {
    return this.#transfer?.to;
  }

  /** New members get a Progress; removed ones keep theirs until `forgetGone`. */
  membersChanged(): void {
    const { id, log, members, maxInflight } = this.#options;
    for (const peer of allMembers(members.current)) {
      if (peer !== id && !this.#progress.has(peer)) {
        this.#progress.set(peer, new Progress(log.lastIndex + 1, this.#tick, maxInflight));
      }
    }
  }

  /** Stops sending to removed peers, once their removal is committed and they were notified. */
  forgetGone(): void {
    const present = allMembers(this.#options.members.current);
    for (const peer of this.#progress.keys()) if (!present.has(peer)) this.#progress.delete(peer);
    if (this.#transfer && !present.has(this.#transfer.to)) this.#transfer = undefined;
  }

  /**
   * Check-quorum, called once per tick. Returns false when no quorum was heard from for the longest election timeout of a
   * follower; this peer must then step down. With a shorter timeout, a leader on a slow network would step down although all
   * followers still accept it.
   */
  tick(): boolean {
    this.#tick++;
    if (this.#transfer && ++this.#transfer.ticks >= this.#options.electionTicks) this.#transfer = undefined;
    if (++this.#ticksSinceHeartbeat >= this.#options.heartbeatTicks) this.#beat();
    return isQuorum(this.#options.members.current, (peer) => this.#wasActive(peer, 2 * this.#options.electionTicks));
  }

  get ticksToNext(): number {
    const { heartbeatTicks } = this.#options;
    if (this.#progress.size === 0) return Number.POSITIVE_INFINITY;
    return heartbeatTicks - this.#ticksSinceHeartbeat;
  }

  /** Sends the next heartbeat now if half of its interval has passed. */
  piggybackHeartbeat(): void {
    if (this.#ticksSinceHeartbeat * 2 >= this.#options.heartbeatTicks) this.#beat();
  }

  #beat(): void {
    this.#heartbeatDue = true;
    this.#ticksSinceHeartbeat = 0;
  }

  isActive(peer: PeerId): boolean {
    return this.#wasActive(peer, this.#options.electionTicks);
  }

  #wasActive(peer: PeerId, withinTicks: number): boolean {
    if (peer === this.#options.id) return true;
    const progress = this.#progress.get(peer);
    return progress !== undefined && this.#tick - progress.heardTick <= withinTicks;
  }

  heard(peer: PeerId): void {
    const progress = this.#progress.get(peer);
    if (progress) progress.heardTick = this.#tick;
  }

  /** The other members' progress, for status reports. */
  report(): Record<PeerId, { match: number; active: boolean }> {
    const present = allMembers(this.#options.members.current);
    return Object.fromEntries(
      [...this.#progress]
        .filter(([peer]) => present.has(peer))
        .map(([peer, { match }]) => [peer, { match, active: this.isActive(peer) }]),
    );
  }

  /** Throws 'QuorumAtRisk' or 'LearnerBehind' when the members in `next` would endanger the cluster. */
  checkChange(next: Membership): void {
    const { id, log, members } = this.#options;
    for (const peer of next.voters) {
      if (peer === id || members.current.voters.includes(peer)) continue;
      const behind = log.lastIndex - (this.#progress.get(peer)?.match ?? 0);
      if (behind > promotionLagMax) {
        throw new ConsensusError('LearnerBehind', `${peer} is ${behind} entries behind`, { peer, behind });
      }
    }
    if (!isQuorum(next, (peer) => this.isActive(peer))) {
      const silent = [...new Set([...next.voters, ...next.votersOutgoing])].filter((peer) => !this.isActive(peer));
      throw new ConsensusError('QuorumAtRisk', `this change would lose quorum: ${silent.join(', ')} unreachable`, {
        silent,
      });
    }
  }

  /** The greatest index that a quorum has on disk. */
  quorumIndex(): number {
    const { id, log, members } = this.#options;
    return quorumValue(members.current, (peer) => (peer === id ? log.stable : (this.#progress.get(peer)?.match ?? 0)));
  }

  onAppendResponse(message: AppendResponse): void {
    const progress = this.#progress.get(message.from);
    if (!progress) return;
    const { log } = this.#options;
    if (message.rejected) {
      const agreed = log.lastPossibleMatch(message.hintIndex, message.hintTerm);
      progress.rejected(message.index, agreed);
      return;
    }
    if (message.index > log.lastIndex) return;
    progress.accepted(message.index);
    if (progress.state === 'snapshot' && progress.match >= log.baseIndex) progress.probe(progress.match + 1);
    this.#continueTransfer(message.from, progress);
  }

  onHeartbeatResponse(from: PeerId, round: number): void {
    this.#progress.get(from)?.alive(this.#options.log.lastIndex);
    this.#reads.acknowledged(from, round);
  }

  /** Reports that a follower has a snapshot as of `index`; undefined when sending it failed. */
  snapshotSent(to: PeerId, index: number | undefined): void {
    const progress = this.#progress.get(to);
    if (progress?.state === 'snapshot') progress.probe(Math.max(progress.match, index ?? 0) + 1);
  }

  startTransfer(to: PeerId): void {
    this.#transfer = { to, ticks: 0, sent: false };
    const progress = this.#progress.get(to);
    if (progress) this.#continueTransfer(to, progress);
  }

  /** Transfers leadership to the best voter that has responded in this term, unless a transfer is in progress. */
  #transferToBestVoter(): void {
    const successor = this.#transfer ? undefined : this.bestSuccessor();
    if (successor !== undefined && this.#progress.get(successor)!.match > 0) this.startTransfer(successor);
  }

  #continueTransfer(peer: PeerId, progress: Progress): void {
    const transfer = this.#transfer;
    if (transfer?.to !== peer || transfer.sent || progress.match !== this.#options.log.lastIndex) return;
    transfer.sent = true;
    this.sendTimeoutNow(peer);
  }

  /** Makes `peer` start an election at once. */
  sendTimeoutNow(peer: PeerId): void {
    this.#options.output.send({ type: 'timeoutNow', from: this.#options.id, to: peer, term: this.#options.term });
  }

  /** The recently active voter with the longest log. */
  bestSuccessor(): PeerId | undefined {
    const { members } = this.#options;
    return members.current.voters
      .filter((peer) => this.#progress.has(peer) && this.isActive(peer))
      .sort((a, b) => this.#progress.get(b)!.match - this.#progress.get(a)!.match)[0];
  }

  /** Throws 'Busy' when too many reads are waiting. A passive read waits for the next heartbeat, which a sole member never sends. */
  addRead(id: number, passive: boolean): void {
    if (this.#reads.size >= readsMax) throw new ConsensusError('Busy', 'too many reads are waiting for the leader', { readsMax });
    this.#reads.add(id, passive && this.#progress.size > 0);
  }

  /** Sends everything that may be sent now, and returns the confirmed reads. `canRead`: an entry of this term is committed. */
  flush(canRead: boolean): ReadState[] {
    if (this.#options.isWitness) this.#transferToBestVoter();
    for (const [peer, progress] of this.#progress) this.#sendAppends(peer, progress);
    const hasOpened = canRead && this.#reads.open(this.#options.log.commit, this.#heartbeatDue);
    if (hasOpened || this.#heartbeatDue) this.#heartbeat();
    this.#heartbeatDue = false;
    return this.#reads.takeConfirmed(this.#options.members.current, this.#options.id);
  }

  #heartbeat(): void {
    const { id, term, log, output } = this.#options;
    for (const [to, progress] of this.#progress) {
      const commit = Math.min(progress.match, log.commit);
      output.send({ type: 'heartbeat', from: id, to, term, commit, round: this.#reads.round });
    }
  }

  #sendAppends(to: PeerId, progress: Progress): void {
    const { id, term, log, appendBytesMax, output } = this.#options;
    while (progress.ready) {
      const prevIndex = progress.next - 1;
      const prevTerm = log.term(prevIndex);
      if (prevTerm === undefined) {
        if (!this.isActive(to)) return;
        progress.waitForSnapshot();
        output.sendSnapshot({ to, term });
        return;
      }
      const entries = log.slice(progress.next, log.lastIndex, appendBytesMax);
      if (entries.length === 0 && !progress.forced && progress.sentCommit >= log.commit) return;
      const quiet = entries.length === 0 && !progress.forced && progress.state === 'replicate';
      output.send({
        type: 'append',
        from: id,
        to,
        term,
        prevIndex,
        prevTerm,
        commit: log.commit,
        entries,
        ...(quiet && { quiet }),
      });
      progress.sent(prevIndex + entries.length, totalEntryBytes(entries), log.commit);
      if (entries.length === 0) return;
    }
  }
}
