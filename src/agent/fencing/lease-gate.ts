/**
 * Stops pods that must not run twice when this node loses its lease (lease-watch.ts), and starts them only with a lease: other
 * nodes may start them as soon as this one counts as fenced.
 */

import type { Clock, Timer } from '../../lib/time/clock.ts';

export interface LeaseGateOptions {
  clock: Clock;
  /** False if there is no lease to watch; then it counts as held. */
  watched: boolean;
  /** Reads the clock: after a stall, the timer that reports the loss may come second. */
  hasExpired?: () => boolean;
  /** How long pods continue after the loss. */
  stopAfterMs: number;
}

export interface GatedPods {
  /** Resolves when this node has caught up with the state of its pods. Rejects only when the agent stops. */
  catchUp(): Promise<void>;
  /** Called when `over` changes or pods may start. */
  leaseChanged(): void;
}

/** A new agent finds running pods before it knows the lease, and waits this long for it. */
const firstLeaseMs = 15_000;

/** Why a container waits. */
export const noLease = { reason: 'LeaseLost', message: 'this node has lost contact with the control-plane quorum' };

export class LeaseGate {
  readonly #options: LeaseGateOptions;
  /** Invariant: `#held` and `#over` are never both true. It is not asserted, since an error would prevent the fencing. */
  #held: boolean;
  #over = false;
  #timer: Timer | undefined;
  /** Invariant: the gate opens only after a catch-up that began after the last loss. */
  #losses = 0;
  #pods: GatedPods | undefined;

  constructor(options: LeaseGateOptions) {
    this.#options = options;
    this.#held = !options.watched;
  }

  /** True when pods that need the lease may start. */
  get held(): boolean {
    return this.#held && !this.#options.hasExpired?.();
  }

  /** True when pods that need the lease must stop. */
  get over(): boolean {
    return this.#over;
  }

  start(pods: GatedPods): void {
    this.#pods = pods;
    if (!this.#held) this.#endAfter(firstLeaseMs);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** For a lease that may have lapsed unnoticed. Running pods continue. */
  resumed(): void {
    this.#losses++;
    this.#held = false;
    this.regained();
  }

  lost(): void {
    this.#losses++;
    this.#held = false;
    this.#endAfter(this.#options.stopAfterMs);
  }

  /** Pods start only once they are confirmed to still belong here: they may have been rescheduled. */
  regained(): void {
    this.#timer?.cancel();
    const losses = this.#losses;
    const open = () => {
      if (losses !== this.#losses) return;
      this.#held = true;
      this.#over = false;
      this.#pods?.leaseChanged();
    };
    this.#pods?.catchUp().then(open, () => undefined);
  }

  #endAfter(ms: number): void {
    this.#timer?.cancel();
    const end = () => {
      this.#held = false;
      this.#over = true;
      this.#pods?.leaseChanged();
    };
    if (ms <= 0) end();
    else this.#timer = this.#options.clock.setTimer(ms, end);
  }
}
