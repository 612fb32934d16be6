/**
 * Determines which nodes have certainly stopped their at-most-once pods. Pods with the same names may then start elsewhere, and
 * replicated volumes get another writer.
 */

import type { Node } from '../machinery/kinds/types.ts';
import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import type { ControllerContext } from './context.ts';
import { readiness } from './node-lifecycle/plan.ts';

const missingNodeGraceMs = 20_000;
/** Set by an administrator to declare that a node is shut down and will write nothing more. */
const outOfService = 'node.kubernetes.io/out-of-service';

export class StoppedNodes {
  readonly #context: Pick<ControllerContext, 'clock' | 'nodes'> & { nodeHealth: NodeHealth };
  /** When each missing node was first missed (monotonic time). */
  readonly #missingSinceMs = new Map<string, number>();

  constructor(context: ControllerContext) {
    this.#context = context;
    // A Node may register and be deleted again between two checks.
    context.nodes.onChange(({ object }) => this.#missingSinceMs.delete(object.metadata.name));
  }

  /** The node is unreachable, and has certainly detected its partition. */
  isFenced(name: string): boolean {
    return this.#context.nodeHealth.get(name)?.fenced === true;
  }

  /** The node sends heartbeats, or is not known to have stopped its pods yet. */
  mayRun(name: string): boolean {
    return this.#context.nodeHealth.get(name) !== undefined && !this.isFenced(name);
  }

  /** Declared out of service. Ignored while the node sends heartbeats: its pods may be running. */
  isAbandoned(name: string): boolean {
    const { nodes, nodeHealth } = this.#context;
    const found = nodes.get(undefined, name);
    const isTainted = found?.spec?.taints?.some(({ key }) => key === outOfService) ?? false;
    return isTainted && readiness(found as Node) !== 'True' && nodeHealth.get(name)?.verdict !== 'alive';
  }

  /** Time until a host without a Node object counts as missing; undefined while it has one. A Node may re-register. */
  missingInMs(name: string, graceMs = missingNodeGraceMs): number | undefined {
    const { clock, nodes } = this.#context;
    if (nodes.get(undefined, name)) return undefined;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#missingSinceMs.getOrInsert(name, nowMs);
    return Math.max(0, sinceMs + graceMs - nowMs);
  }

  /** Forgets missing nodes that are not in `names`. */
  keep(names: ReadonlySet<string>): void {
    for (const name of this.#missingSinceMs.keys()) if (!names.has(name)) this.#missingSinceMs.delete(name);
  }
}
