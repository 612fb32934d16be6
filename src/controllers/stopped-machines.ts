/**
 * Which machines are certain to run no pods any more that must not run twice. Pods of the same names start elsewhere then, and mirrored volumes
 * get another writer.
 */
import type { NodeHealth } from '../machinery/node-health.ts';
import type { Node } from '../machinery/types.ts';
import type { ControllerContext } from './context.ts';
import { readiness } from './node-lifecycle/plan.ts';

const missingNodeGraceMs = 20_000;
/** The taint by which people say that a machine is off and will not write anything any more. */
const outOfService = 'node.kubernetes.io/out-of-service';

export class StoppedMachines {
  readonly #context: Pick<ControllerContext, 'clock' | 'nodes' | 'options'> & { nodeHealth: NodeHealth };
  /** When each missing node was first missed (monotonic time). */
  readonly #missingSinceMs = new Map<string, number>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  /** The machine does not answer, and has surely noticed that it is cut off. */
  isFenced(name: string): boolean {
    return this.#context.nodeHealth.get(name)?.fenced === true;
  }

  /** The machine is heard, or has not surely stopped its pods yet. */
  mayRun(name: string): boolean {
    return this.#context.nodeHealth.get(name) !== undefined && !this.isFenced(name);
  }

  /** Somebody has said that it is off. One that is still heard is not, whatever people say: its pods may run. */
  isAbandoned(name: string): boolean {
    const { nodes, nodeHealth } = this.#context;
    const found = nodes.get(undefined, name);
    const isSaid = found?.spec?.taints?.some(({ key }) => key === outOfService) ?? false;
    return isSaid && readiness(found as Node) !== 'True' && nodeHealth.get(name)?.verdict !== 'alive';
  }

  /** How long until a machine without a Node counts as missing; undefined while it has one. A Node may come back by itself. */
  missingInMs(name: string): number | undefined {
    const { clock, nodes, options } = this.#context;
    if (nodes.get(undefined, name)) {
      this.#missingSinceMs.delete(name);
      return undefined;
    }
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#missingSinceMs.get(name) ?? nowMs;
    this.#missingSinceMs.set(name, sinceMs);
    return Math.max(0, sinceMs + (options.missingNodeGraceMs ?? missingNodeGraceMs) - nowMs);
  }

  /** Forgets missing nodes that nobody asks for any more. */
  keep(names: ReadonlySet<string>): void {
    for (const name of this.#missingSinceMs.keys()) if (!names.has(name)) this.#missingSinceMs.delete(name);
  }
}
