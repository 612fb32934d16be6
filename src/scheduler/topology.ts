/** Sums by topology domain: over the nodes with the same value of a label, such as a zone. */
import { ownProperty } from '../lib/collections/own-property.ts';
import type { NodeState } from './node-state.ts';
import type { CountByNode } from './placed-pods.ts';
import type { Snapshot } from './types.ts';

export class TopologySums {
  /** Keyed by the label's key, then by its value. */
  readonly #sums = new Map<string, Map<string, number>>();

  /** Nodes without the label do not count. */
  add(topologyKey: string, { node }: NodeState, amount: number): void {
    const value = ownProperty(node.metadata.labels, topologyKey);
    if (value === undefined) return;
    const sums = this.#sums.getOrInsertComputed(topologyKey, () => new Map());
    const sum = (sums.get(value) ?? 0) + amount;
    if (sum === 0) sums.delete(value);
    else sums.set(value, sum);
  }

  addAll(topologyKey: string, byNode: CountByNode, { byName }: Snapshot, weight = 1): void {
    for (const [name, count] of byNode) {
      const node = byName.get(name);
      if (node) this.add(topologyKey, node, weight * count);
    }
  }

  get(topologyKey: string, { node }: NodeState): number {
    const value = ownProperty(node.metadata.labels, topologyKey);
    return value === undefined ? 0 : (this.#sums.get(topologyKey)?.get(value) ?? 0);
  }

  /** The sum over all topologies for this node. */
  total(node: NodeState): number {
    let total = 0;
    for (const key of this.#sums.keys()) total += this.get(key, node);
    return total;
  }

  get isEmpty(): boolean {
    for (const sums of this.#sums.values()) if (sums.size > 0) return false;
    return true;
  }
}
