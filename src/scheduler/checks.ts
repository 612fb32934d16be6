/** All filters together, prepared for one pod. Pure. */
import type { Pod } from '../machinery/types.ts';
import { filters } from './filters/index.ts';
import type { NodeState } from './node-state.ts';
import { type PodNeeds, priorityOf } from './pod-needs.ts';
import type { Check, Failure, Snapshot } from './types.ts';

export interface Checks {
  /** The first failure; undefined when the node can take the pod. */
  test(node: NodeState): Failure | undefined;
  /** See Check. */
  moved(other: PodNeeds, node: NodeState, by: 1 | -1): void;
}

/** A failure: no node can take the pod. */
export function prepareChecks(needs: PodNeeds, cluster: Snapshot): Checks | Failure {
  const checks: Check[] = [];
  const narrowing: { name: string; only: ReadonlySet<string> }[] = [];
  for (const { name, prepare } of filters) {
    const prepared = prepare(needs, cluster);
    if (!prepared) continue;
    if ('reasons' in prepared) return prepared;
    checks.push(prepared);
    if (prepared.only) narrowing.push({ name, only: prepared.only });
  }
  const names = narrowing.map(({ name }) => name).sort();
  const reasons = [`node(s) didn't satisfy plugin(s) [${names.join(' ')}]`];
  const test = (node: NodeState): Failure | undefined => {
    for (const { name, only } of narrowing) {
      if (!only.has(node.name)) return { filter: name, reasons, cause: { type: 'machine-not-named' }, unresolvable: true };
    }
    for (const check of checks) {
      const failure = check.test(node);
      if (failure) return failure;
    }
    return undefined;
  };
  const moved = (other: PodNeeds, node: NodeState, by: 1 | -1) => {
    for (const check of checks) check.moved?.(other, node, by);
  };
  if (cluster.nominated.size === 0) return { moved, test };
  return { moved, test: (node) => testBeside(nominatedBefore(needs.pod, node, cluster), node, { test, moved }) };
}

/** The node where victims were or are being preempted for this pod. */
export function nominatedNode({ metadata }: Pod, { nominated, byName }: Snapshot): NodeState | undefined {
  for (const [name, waiting] of nominated) {
    if (waiting.some(({ pod }) => pod.metadata.uid === metadata.uid)) return byName.get(name);
  }
  return undefined;
}

/** Pods nominated to the node. A pod of lower priority must fit beside them. */
function nominatedBefore(pod: Pod, { name }: NodeState, { nominated }: Snapshot): readonly PodNeeds[] {
  const others = nominated.get(name);
  return others?.filter((other) => other.pod.metadata.uid !== pod.metadata.uid && priorityOf(other.pod) >= priorityOf(pod)) ?? [];
}

/** Tests the node with these pods and without them, since they may never arrive. */
function testBeside(others: readonly PodNeeds[], node: NodeState, { test, moved }: Checks): Failure | undefined {
  if (others.length === 0) return test(node);
  for (const other of others) {
    node.add(other.pod.metadata.uid ?? '', other);
    moved(other, node, 1);
  }
  const failure = test(node);
  for (const other of others) {
    node.remove(other.pod.metadata.uid ?? '');
    moved(other, node, -1);
  }
  return failure ?? test(node);
}
