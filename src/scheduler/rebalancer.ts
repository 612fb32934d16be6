/**
 * Executes rebalancing.ts: after a node joins or recovers, pods move there one at a time, by eviction, so that disruption budgets
 * hold. Stops when there is no more gain, and at the latest some time after the last node arrived.
 */

import type { Logger } from '../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import type { EventRecorder } from '../machinery/client/events.ts';
import { evictPod } from '../machinery/pods/evictions.ts';
import { isReason } from '../machinery/values/status.ts';
import type { ClusterCache } from './cluster-cache.ts';
import { type Move, nextMove } from './rebalancing.ts';

export interface RebalancerOptions {
  readonly client: Client;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly recorder: EventRecorder;
  readonly cache: ClusterCache;
  /** The pause between two moves, and before the first. */
  readonly pauseMs: number;
  /** Whether pods are pending; they take priority. */
  readonly isBusy: () => boolean;
}

/** A node counts as settled after this many pauses. */
const pausesMax = 200;

export class Rebalancer {
  readonly #options: RebalancerOptions;
  /** Keyed by name, in the order of arrival: how many pauses are left. */
  readonly #arrived = new Map<string, number>();
  #wake: () => void = () => {};

  constructor(options: RebalancerOptions) {
    this.#options = options;
  }

  nodeCame(name: string): void {
    this.#arrived.delete(name);
    this.#arrived.set(name, pausesMax);
    this.#wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, pauseMs } = this.#options;
    signal.addEventListener('abort', () => this.#wake(), { once: true });
    while (!signal.aborted) {
      const spared = new Set<string>();
      while (this.#arrived.size > 0 && !signal.aborted) {
        await delayUnlessAborted(clock, pauseMs, signal);
        if (!signal.aborted) await this.#step(spared, signal);
      }
      if (signal.aborted) return;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  async #step(spared: Set<string>, signal: AbortSignal): Promise<void> {
    const { cache, isBusy } = this.#options;
    for (const [name, left] of this.#arrived) {
      if (left > 1) this.#arrived.set(name, left - 1);
      else this.#arrived.delete(name);
    }
    if (isBusy()) return;
    const next = nextMove(cache.snapshot(), { arrived: new Set(this.#arrived.keys()), spared });
    if (next === undefined) this.#arrived.clear();
    else if (next !== 'unsettled' && !(await this.#evict(next, signal))) spared.add(next.pod.metadata.uid ?? '');
  }

  async #evict({ pod, to, why }: Move, signal: AbortSignal): Promise<boolean> {
    const { client, recorder, logger } = this.#options;
    try {
      await evictPod(client, pod, signal);
      recorder.record(pod, 'Normal', 'Rebalanced', `Evicted to rebalance onto node ${to}: ${why}`);
      return true;
    } catch (error) {
      // A budget that allows no disruption now, or a pod that is gone: others are moved.
      const expected = isReason(error, 'TooManyRequests') || isReason(error, 'NotFound') || isReason(error, 'Conflict');
      const { namespace, name } = pod.metadata;
      if (!signal.aborted)
        logger[expected ? 'debug' : 'warn']({ pod: `${namespace}/${name}`, error }, 'failed to evict a pod for rebalancing');
      return false;
    }
  }
}
