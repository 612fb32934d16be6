/** Tells the data path whether the agent's informer caches can be trusted to describe the cluster. */
import type { Clock, Timer } from '../lib/time/clock.ts';

/**
 * `lost`: the node has no lease. The caches are stale, and other nodes may be dead or may consider this one dead.
 * `recovering`: it has a lease again, but the caches or the Node objects may not have caught up.
 */
export type ContactState = 'steady' | 'lost' | 'recovering';

/** Covers a new leader's wait for silent nodes, and the backoff of watches. */
export const recoveryMs = 30_000;

export class QuorumContact {
  readonly #clock: Clock;
  readonly #listeners: (() => void)[] = [];
  /** The caches are first filled by a quorum read. */
  #state: ContactState = 'steady';
  #recovery: Timer | undefined;
  readonly #doubtListeners: (() => void)[] = [];
  #isInDoubt = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get state(): ContactState {
    return this.#state;
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** The renewal of the lease is overdue. This begins seconds before `lost`. */
  get isInDoubt(): boolean {
    return this.#isInDoubt;
  }

  onDoubt(listener: () => void): void {
    this.#doubtListeners.push(listener);
  }

  setDoubt(isInDoubt: boolean): void {
    const begins = isInDoubt && !this.#isInDoubt;
    this.#isInDoubt = isInDoubt;
    if (begins) for (const listener of this.#doubtListeners) listener();
  }

  lost(): void {
    this.#set('lost');
  }

  regained(): void {
    if (this.#state !== 'lost') return;
    this.#set('recovering');
    this.#recovery = this.#clock.setTimer(recoveryMs, () => this.#set('steady'));
  }

  stop(): void {
    this.#recovery?.cancel();
  }

  #set(state: ContactState): void {
    this.#recovery?.cancel();
    this.#state = state;
    for (const listener of this.#listeners) listener();
  }
}
