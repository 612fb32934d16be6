/**
 * Pending callers: proposals wait for their commit, reads for their round, and forwarded requests for a response. Deadlines are
 * checked once per tick. The error code indicates whether the outcome is unknown.
 */
import { ConsensusError } from './errors.ts';
import type { LogView } from './log-view.ts';
import type { PeerId, Position } from './types.ts';

interface Waiter {
  deadlineMs: number;
  result: PromiseWithResolvers<number>;
}

const unknown = (why: string) => new ConsensusError('ProposalUnknown', `${why}: the proposal may or may not be committed`);

/** Proposals in this peer's log, in append order. */
export class ProposalWaiters {
  #waiters: (Waiter & Position)[] = [];

  /** Resolves with the index when the entry is committed. Rejects with 'ProposalDropped' or 'ProposalUnknown'. */
  add(position: Position, deadlineMs: number): Promise<number> {
    const result = Promise.withResolvers<number>();
    this.#waiters.push({ ...position, deadlineMs, result });
    return result.promise;
  }

  /**
   * The commit index has advanced. Once an entry of a newer term is committed before a proposal's index, the proposal can never
   * be committed: every later leader has that entry, and terms never decrease within a log.
   */
  committed(log: Readonly<LogView>): void {
    const commitTerm = log.term(log.commit)!;
    let settled = 0;
    for (const { index, term, result } of this.#waiters) {
      if (index <= log.commit) {
        const actual = log.term(index);
        if (actual === term) result.resolve(index);
        else if (actual === undefined) result.reject(unknown('this node fell behind the leader'));
        else result.reject(new ConsensusError('ProposalDropped', 'the proposal was overwritten by another leader'));
      } else if (term < commitTerm) {
        result.reject(new ConsensusError('ProposalDropped', 'the proposal was dropped in a leader change'));
      } else break;
      settled++;
    }
    if (settled > 0) this.#waiters.splice(0, settled);
  }

  expire(nowMs: number): void {
    this.#waiters = this.#waiters.filter(({ deadlineMs, result }) => {
      if (deadlineMs > nowMs) return true;
      result.reject(unknown('timed out waiting for the commit'));
      return false;
    });
  }

  rejectAll(error: ConsensusError): void {
    for (const { result } of this.#waiters) result.reject(error);
    this.#waiters = [];
  }
}

interface NumberedWaiter extends Waiter {
  peer: PeerId | undefined;
  lost: () => ConsensusError;
}

/** Numbered waits: reads in the core, and requests to another peer. */
export class NumberedWaiters {
  #next = 0;
  readonly #waiters = new Map<number, NumberedWaiter>();

  /** `lost` creates the error for a response that can no longer arrive. `peer` is the expected responder. */
  add(deadlineMs: number, lost: () => ConsensusError, peer?: PeerId): { id: number; promise: Promise<number> } {
    const id = ++this.#next;
    const result = Promise.withResolvers<number>();
    this.#waiters.set(id, { deadlineMs, result, peer, lost });
    return { id, promise: result.promise };
  }

  /** Ignores responses without a waiter, and those from another peer. */
  resolve(id: number, index: number, peer?: PeerId): void {
    this.#take(id, peer)?.result.resolve(index);
  }

  reject(id: number, error: unknown, peer?: PeerId): void {
    this.#take(id, peer)?.result.reject(error);
  }

  /** Fails all waiters except those for `peer`. */
  loseAllBut(peer: PeerId | undefined): void {
    this.#lose((waiter) => waiter.peer === undefined || waiter.peer !== peer);
  }

  /** Fails all waiters for `peer`. */
  lose(peer: PeerId): void {
    this.#lose((waiter) => waiter.peer === peer);
  }

  expire(nowMs: number): void {
    this.#lose(({ deadlineMs }) => deadlineMs <= nowMs);
  }

  #lose(isLost: (waiter: NumberedWaiter) => boolean): void {
    for (const [id, waiter] of this.#waiters) {
      if (!isLost(waiter)) continue;
      this.#waiters.delete(id);
      waiter.result.reject(waiter.lost());
    }
  }

  rejectAll(error: ConsensusError): void {
    for (const { result } of this.#waiters.values()) result.reject(error);
    this.#waiters.clear();
  }

  #take(id: number, peer: PeerId | undefined): Waiter | undefined {
    const waiter = this.#waiters.get(id);
    if (!waiter || waiter.peer !== peer) return undefined;
    this.#waiters.delete(id);
    return waiter;
  }
}
