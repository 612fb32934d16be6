/**
 * Slows down evictions from unreachable nodes during an outage, when most nodes are lost. The cause is then probably the network
 * or the control plane, and the remaining nodes could not take all pods (ADR 54). Pure.
 */

/** An outage is the loss of at least so many nodes, and this share of all. Both are Kubernetes' thresholds. */
const outageNodesMin = 3;
const outageShare = 0.55;
/** The time before the first node of an outage is emptied, and between two of them. */
const nodeIntervalMs = 30_000;

export class OutagePacer {
  /** These nodes stay paced when the outage ends: they may just be the last to reconnect. */
  readonly #held = new Set<string>();
  readonly #released = new Set<string>();
  #nextMs = 0;

  /** Call for a lost node whose pods may be evicted. `count` counts the lost nodes and all nodes. */
  lost(node: string, nowMs: number, count: () => { lost: number; all: number }): void {
    if (this.#held.has(node) || this.#released.has(node)) return;
    const { lost, all } = count();
    if (lost < outageNodesMin || lost < all * outageShare) return;
    if (this.#nextMs <= nowMs) this.#nextMs = nowMs + nodeIntervalMs;
    this.#held.add(node);
  }

  /** How long a due eviction from the node must wait. 0 takes the turn, for all of the node's pods. */
  take(node: string, nowMs: number): number {
    if (!this.#held.has(node)) return 0;
    if (nowMs < this.#nextMs) return this.#nextMs - nowMs;
    this.#held.delete(node);
    this.#released.add(node);
    this.#nextMs = nowMs + nodeIntervalMs;
    return 0;
  }

  /** Call when the node is back or deleted. */
  forget(node: string): void {
    this.#held.delete(node);
    this.#released.delete(node);
  }
}
