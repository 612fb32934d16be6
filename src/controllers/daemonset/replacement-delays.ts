/** Backoff for replacing a DaemonSet's failed pods on a node: immediately at first, then 1 s, 2 s and so on, up to 15 min. */
import { backoffMs } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';

const firstMs = 1_000;
const longestMs = 15 * 60_000;

interface Replacement {
  atMs: number;
  delayMs: number;
}

export class ReplacementDelays {
  readonly #clock: Clock;
  /** Keyed by DaemonSet, then by node. */
  readonly #replacements = new Map<string, Map<string, Replacement>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Milliseconds until a failed pod may be replaced. Returning 0 records the replacement. */
  waitMs(daemonSet: string, node: string): number {
    const nowMs = this.#clock.monotonicMs();
    const replacements = this.#replacements.getOrInsertComputed(daemonSet, () => new Map<string, Replacement>());
    const last = replacements.get(node);
    const leftMs = last ? last.atMs + last.delayMs - nowMs : 0;
    if (leftMs > 0) return leftMs;
    const isReset = !last || nowMs - last.atMs > 2 * longestMs;
    replacements.set(node, { atMs: nowMs, delayMs: isReset ? firstMs : backoffMs(1, last.delayMs, longestMs) });
    return 0;
  }

  forget(daemonSet: string): void {
    this.#replacements.delete(daemonSet);
  }
}
