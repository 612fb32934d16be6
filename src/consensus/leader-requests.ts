/**
 * Leader-only requests, made on any peer: proposals, read indexes, membership changes, transfers. The leader passes them to its
 * core; other peers forward them as numbered requests. A request that had no effect or is idempotent is retried until the
 * deadline. A proposal that may be in the log is not.
 */
import { errorMessage } from '../lib/errors.ts';
import type { RaftCore } from './core.ts';
import { ConsensusError, type ConsensusErrorCode } from './errors.ts';
import type { LeaderRequest, WireMessage } from './frames.ts';
import type { ReadState } from './read-rounds.ts';
import { NumberedWaiters, ProposalWaiters } from './requests.ts';
import type { PeerId } from './types.ts';

export interface LeaderRequestsOptions {
  nowMs: () => number;
  requestsMax: number;
  requestTimeoutMs: number;
  /** Throws 'Stopped'. */
  core: () => RaftCore;
  send: (to: PeerId, message: WireMessage) => void;
  /** Called when the core has broken an invariant. */
  onFatal: (error: unknown) => void;
  /** Called when the core has something to do. */
  wake: () => void;
  /** Called when a request waits for the next tick. */
  onRetry: () => void;
}

/** Retryable errors: the request had no effect, or is idempotent. */
const retried: Record<LeaderRequest['type'], readonly ConsensusErrorCode[]> = {
  propose: ['NoLeader', 'NotLeader', 'ProposalDropped'],
  read: ['NoLeader', 'NotLeader'],
  change: ['NoLeader', 'NotLeader', 'NotReady', 'ProposalDropped', 'ProposalUnknown'],
  transfer: ['NoLeader', 'NotLeader'],
};

const noLeader = () => new ConsensusError('NoLeader', 'there is no leader');

export class LeaderRequests {
  readonly #options: LeaderRequestsOptions;
  readonly #proposals = new ProposalWaiters();
  readonly #reads = new NumberedWaiters();
  readonly #forwarded = new NumberedWaiters();
  #transfers: { to: PeerId; deadlineMs: number; result: PromiseWithResolvers<number> }[] = [];
  /** Reads in one driver iteration share one read id in the core, or one request to the leader. */
  #openRead: { leader: PeerId; result: Promise<number> } | undefined;
  #retries: PromiseWithResolvers<void> = Promise.withResolvers();
  #waiting = 0;
  readonly #served = new Map<PeerId, number>();
  #stopped: ConsensusError | undefined;

  constructor(options: LeaderRequestsOptions) {
    this.#options = options;
  }

  /** No request is pending on this peer. */
  get isIdle(): boolean {
    return this.#waiting === 0;
  }

  /** Resolves with an index. Rejects with a ConsensusError. */
  async submit(request: LeaderRequest): Promise<number> {
    const { nowMs, requestsMax, requestTimeoutMs } = this.#options;
    if (this.#waiting >= requestsMax)
      throw new ConsensusError('Busy', 'too many requests are waiting for the leader', { requestsMax });
    const deadlineMs = nowMs() + requestTimeoutMs;
    this.#waiting++;
    try {
      for (;;) {
        try {
          return await this.#attempt(request, deadlineMs);
        } catch (error) {
          if (!(error instanceof ConsensusError) || this.#stopped || !retried[request.type].includes(error.code)) throw error;
          if (nowMs() >= deadlineMs) throw error.code === 'NotLeader' ? noLeader() : error;
        }
        this.#options.onRetry();
        await this.#retries.promise;
      }
    } finally {
      this.#waiting--;
    }
  }

  #attempt(request: LeaderRequest, deadlineMs: number): Promise<number> {
    const core = this.#options.core();
    const { leader } = core;
    if (
      request.type === 'propose' &&
      request.leaderTerm !== undefined &&
      (leader !== core.id || core.term !== request.leaderTerm)
    )
      throw new ConsensusError('TermEnded', `this node is no longer the leader of term ${request.leaderTerm}`);
    if (leader === undefined) throw noLeader();
    if (request.type !== 'read')
      return leader === core.id ? this.#handleAsLeader(core, request, deadlineMs) : this.#forward(leader, request, deadlineMs);
    if (this.#openRead?.leader !== leader) {
      const result =
        leader === core.id ? this.#handleAsLeader(core, request, deadlineMs) : this.#forward(leader, request, deadlineMs);
      this.#openRead = { leader, result };
      this.#options.wake();
    }
    return this.#openRead.result;
  }

  #forward(leader: PeerId, request: LeaderRequest, deadlineMs: number): Promise<number> {
    const lost =
      request.type === 'propose' ? () => new ConsensusError('ProposalUnknown', 'the leader did not respond') : noLeader;
    const { id, promise } = this.#forwarded.add(deadlineMs, lost, leader);
    this.#options.send(leader, { kind: 'request', id, request });
    return promise;
  }

  async #handleAsLeader(core: RaftCore, request: LeaderRequest, deadlineMs: number): Promise<number> {
    try {
      return await this.#give(core, request, deadlineMs);
    } catch (error) {
      if (!(error instanceof ConsensusError)) this.#options.onFatal(error);
      throw error;
    }
  }

  #give(core: RaftCore, request: LeaderRequest, deadlineMs: number): Promise<number> {
    this.#options.wake();
    switch (request.type) {
      case 'propose':
        return this.#proposals.add(core.propose(request.data), deadlineMs);
      case 'change': {
        const position = core.proposeMembership(request.change);
        return position ? this.#proposals.add(position, deadlineMs) : Promise.resolve(core.log.commit);
      }
      case 'read':
        return this.#read(core, deadlineMs, false);
      case 'transfer': {
        core.transferLeadership(request.to);
        if (request.to === core.id) return Promise.resolve(core.log.commit);
        const result = Promise.withResolvers<number>();
        this.#transfers.push({ to: request.to, deadlineMs, result });
        return result.promise;
      }
    }
  }

  #read(core: RaftCore, deadlineMs: number, passive: boolean): Promise<number> {
    const { id, promise } = this.#reads.add(deadlineMs, noLeader);
    try {
      core.readIndex(id, passive);
    } catch (error) {
      this.#reads.reject(id, error);
    }
    return promise;
  }

  /** Resolves when the next heartbeat has confirmed this peer's leadership. Rejects with 'NotLeader', 'NoLeader' or 'Busy'. */
  async confirmLeadership(): Promise<void> {
    const { core, nowMs, requestTimeoutMs, wake } = this.#options;
    const confirmed = this.#read(core(), nowMs() + requestTimeoutMs, true);
    wake();
    await confirmed;
  }

  /** Handles a request from another peer, or a response to one from this peer. */
  receive(from: PeerId, wire: Extract<WireMessage, { kind: 'request' | 'response' | 'refusal' }>): void {
    switch (wire.kind) {
      case 'response':
        this.#forwarded.resolve(wire.id, wire.index, from);
        break;
      case 'refusal':
        this.#forwarded.reject(wire.id, new ConsensusError(wire.code, wire.text), from);
        break;
      case 'request':
        void this.#serve(from, wire.id, wire.request);
    }
  }

  async #serve(from: PeerId, id: number, request: LeaderRequest): Promise<void> {
    const { nowMs, requestsMax, requestTimeoutMs, core, send } = this.#options;
    const served = this.#served.get(from) ?? 0;
    let response: WireMessage;
    this.#served.set(from, served + 1);
    try {
      if (served >= requestsMax)
        throw new ConsensusError('Busy', 'the leader has too many in-flight requests from this node', { requestsMax });
      response = { kind: 'response', id, index: await this.#handleAsLeader(core(), request, nowMs() + requestTimeoutMs) };
    } catch (error) {
      const code = error instanceof ConsensusError ? error.code : 'Stopped';
      response = { kind: 'refusal', id, code, text: errorMessage(error).slice(0, 1000) || code };
    }
    const left = this.#served.get(from)! - 1;
    if (left === 0) this.#served.delete(from);
    else this.#served.set(from, left);
    if (!this.#stopped) send(from, response);
  }

  /** Handles a message that the network did not accept: a request in it never reached the leader. */
  lost(to: PeerId, message: WireMessage): void {
    if (message.kind === 'request') this.#forwarded.reject(message.id, noLeader(), to);
  }

  /** The connection to a peer broke. In-flight messages are lost, even if that peer is still the leader after reconnecting. */
  disconnected(from: PeerId): void {
    this.#forwarded.lose(from);
  }

  /** Must be called once per driver iteration. */
  turn(readStates: readonly ReadState[]): void {
    this.#openRead = undefined;
    for (const { id, index } of readStates) this.#reads.resolve(id, index);
    this.#proposals.committed(this.#options.core().log);
  }

  /** Must be called when role, term or leader may have changed. */
  changed(): void {
    const { id, role, leader } = this.#options.core();
    if (role !== 'leader') this.#reads.loseAllBut(undefined);
    this.#forwarded.loseAllBut(leader === id ? undefined : leader);
    this.#transfers = this.#transfers.filter(({ to, result }) => {
      if (leader === to) result.resolve(0);
      return leader !== to;
    });
    this.#retryNow();
  }

  /** Must be called once per tick. */
  tick(): void {
    const nowMs = this.#options.nowMs();
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs);
    this.#forwarded.expire(nowMs);
    const { id, role, leader, transferringTo } = this.#options.core();
    this.#transfers = this.#transfers.filter(({ to, deadlineMs, result }) => {
      const givenUp = role === 'leader' && transferringTo !== to;
      const elsewhere = leader !== undefined && leader !== id && leader !== to;
      if (!givenUp && !elsewhere && deadlineMs > nowMs) return true;
      result.reject(new ConsensusError('TransferFailed', `leadership transfer to ${to} did not complete`, { to }));
      return false;
    });
    this.#retryNow();
  }

  stop(error: ConsensusError): void {
    this.#stopped = error;
    this.#proposals.rejectAll(error);
    this.#reads.rejectAll(error);
    this.#forwarded.rejectAll(error);
    for (const { result } of this.#transfers) result.reject(error);
    this.#transfers = [];
    this.#retryNow();
  }

  #retryNow(): void {
    this.#retries.resolve();
    this.#retries = Promise.withResolvers();
  }
}
