/** Describes the impact of each node's failure, by simulating the scheduler. */

import { isReady } from '../machinery/objects/conditions.ts';
import type { NodeFailure } from '../why/explanation.ts';
import { type Effects, effectsOf, failing, type NodesOptions, readCluster } from './node-effects.ts';

/** Minimum cache time; longer for slow results, so that computing them takes at most 2 % of the time. */
const freshMs = 5_000;
const freshTimes = 50;
const computeMsMax = 60_000;

export class NodeFailures {
  readonly #options: NodesOptions;
  #latest: { untilMs: number; prediction: Promise<NodeFailure[]> } | undefined;

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  /** Worst first; nodes that have already failed are omitted. */
  check(): Promise<NodeFailure[]> {
    const beginMs = this.#options.clock.monotonicMs();
    if (this.#latest && this.#latest.untilMs > beginMs) return this.#latest.prediction;
    const latest = { untilMs: Number.POSITIVE_INFINITY, prediction: this.#compute(AbortSignal.timeout(computeMsMax)) };
    this.#latest = latest;
    latest.prediction.then(
      () => {
        const nowMs = this.#options.clock.monotonicMs();
        latest.untilMs = nowMs + Math.max(freshMs, freshTimes * (nowMs - beginMs));
      },
      () => {
        this.#latest = undefined;
      },
    );
    return latest.prediction;
  }

  async #compute(signal: AbortSignal): Promise<NodeFailure[]> {
    const known = await readCluster(this.#options, signal);
    const found: Effects[] = [];
    for (const node of known.rehearsal.nodes.filter(isReady)) {
      signal.throwIfAborted();
      found.push(effectsOf(node, await failing(node, known), known));
    }
    return found
      .sort((a, b) => b.weight - a.weight || a.node.localeCompare(b.node, 'en', { numeric: true }))
      .map(({ node, effects, harm }) => ({ node, effects, harm }));
  }
}
