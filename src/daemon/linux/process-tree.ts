/** The processes that are killed or frozen together with a node's daemon. */

import { outlivesAgent } from '../../host/linux/processes/orphans.ts';
import { childrenOf } from '../../host/linux/processes/process-identity.ts';

/**
 * The daemon, its agent and the agent's children. Excludes what outlives them: monitors, containers, DNS, ingress, and the guard
 * that stops pods when the node's lease expires.
 */
export async function daemonTree(daemon: number): Promise<number[]> {
  const tree: number[] = [];
  const pending = [daemon];
  for (let pid = pending.pop(); pid !== undefined; pid = pending.pop()) {
    if (await outlivesAgent(pid)) continue;
    tree.push(pid);
    pending.push(...childrenOf(pid).map((child) => child.pid));
  }
  return tree;
}
