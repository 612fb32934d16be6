/** Plans the next step for a DaemonSet: nodes that need a pod, pods to delete, and the status's counts. Pure. */

import type { DaemonSet } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { amountOf } from '../../machinery/workloads/amounts.ts';
import { isAvailable, isFinished, nextAvailabilityMs, oldestFirst, timeMs } from '../pod-state.ts';
import { revisionOfPod } from '../revisions.ts';
import { admitToTrial, type Candidate, type RolloutHistory } from '../rollout-trial.ts';
import { nodeOf, type Verdict, verdictOn } from './nodes.ts';

type Status = NonNullable<DaemonSet['status']>;

export interface DaemonSetInput {
  daemonSet: DaemonSet;
  nodes: readonly Node[];
  /** The DaemonSet's own pods, including those being deleted. */
  pods: readonly Pod[];
  /** The current template's hash. */
  hash: string;
  nowMs: number;
}

type RolloutInput = DaemonSetInput & RolloutHistory<string>;

export interface DaemonSetPlan {
  create: { node: string; hash: string }[];
  /** The input of the next plan. */
  assigned: Map<string, string>;
  delete: Pod[];
  /** The finished pods in `delete`, which are replaced after a delay. */
  finished: Pod[];
  againMs?: number;
}

interface NodePods extends Candidate {
  node: string;
  verdict: Verdict;
  /** Pods that are neither finished nor being deleted; ready ones first, then the oldest. */
  old: Pod[];
  updated: Pod[];
  finished: Pod[];
  /** Also terminating pods, but none that has ended and only waits for a finalizer. */
  present: Pod[];
}

export function planPods(input: RolloutInput): DaemonSetPlan {
  const { daemonSet, pods } = input;
  const plan: DaemonSetPlan = { create: [], delete: [], finished: [], assigned: new Map() };
  if (daemonSet.metadata.deletionTimestamp) return plan;
  const nodePods = podsByNode(input);
  const known = new Set(nodePods.map(({ node }) => node));
  // Pods of a missing node are deleted; nothing else deletes those that still waited for it.
  plan.delete.push(
    ...pods.filter((pod) => !pod.spec?.nodeName && !pod.metadata.deletionTimestamp && !known.has(nodeOf(pod) ?? '')),
  );
  plan.againMs = nextAvailabilityMs(input.pods, minReadySeconds(daemonSet), input.nowMs);

  for (const { verdict, old, updated, finished, node, revision } of nodePods) {
    if (revision !== undefined) plan.assigned.set(node, revision);
    if (verdict === 'leave') {
      plan.delete.push(...old, ...updated, ...finished);
      continue;
    }
    plan.finished.push(...finished);
    // During a surge there can be one pod of each template.
    plan.delete.push(...finished, ...old.slice(1), ...updated.slice(1));
  }

  planRollout(input, nodePods, plan);
  return plan;
}

/** Gives each node a pod, and moves nodes to the current template. */
function planRollout(input: RolloutInput, nodePods: readonly NodePods[], plan: DaemonSetPlan): void {
  const { daemonSet, hash, proven } = input;
  const { type, rollingUpdate } = daemonSet.spec?.updateStrategy ?? {};
  const wanted = nodePods.filter(({ verdict }) => verdict === 'run');
  const isRolling = type !== 'OnDelete';
  const surge = isRolling ? amountOf(rollingUpdate?.maxSurge ?? 0, wanted.length, Math.ceil) : 0;
  const limit = surge || amountOf(rollingUpdate?.maxUnavailable ?? 1, wanted.length, Math.ceil);

  for (const {
    old: [old],
    updated: [updated],
  } of wanted) {
    if (!old || !updated) continue;
    // An unready pod may hold the port or the memory that its successor waits for.
    if (isAvailableFor(input, updated) || !isReady(old)) plan.delete.push(old);
    else if (surge === 0) plan.delete.push(updated);
  }

  // Tainted nodes count too: the new template may be what broke them.
  const trying = nodePods.filter(
    ({ verdict, updated, revision }) => updated.length > 0 || (verdict === 'run' && revision === hash),
  );
  const vacant = wanted.filter(({ old, updated }) => old.length + updated.length === 0);
  const outdated = isRolling ? nextToUpdate(input, wanted, limit, surge > 0) : [];
  const admitted = new Set(isRolling ? admitToTrial([...vacant, ...outdated], hash, proven, limit - trying.length) : vacant);

  for (const entry of vacant) {
    const { node, present, revision = hash } = entry;
    // A surge lets two pods share a node, so the successor need not wait for a terminating pod.
    const isFree = surge > 0 ? present.every(({ metadata }) => metadata.deletionTimestamp) : present.length === 0;
    if (isFree) plan.create.push({ node, hash: admitted.has(entry) ? hash : revision });
  }
  for (const { node, old } of outdated.filter((entry) => admitted.has(entry))) {
    plan.assigned.set(node, hash);
    if (surge > 0) plan.create.push({ node, hash });
    else plan.delete.push(...old.slice(0, 1));
  }
}

/** The nodes whose old pod is unavailable, and as many others as the limit allows. */
function nextToUpdate(input: DaemonSetInput, wanted: readonly NodePods[], limit: number, surges: boolean): NodePods[] {
  const isServed = ({ old, updated }: NodePods) => [...old, ...updated].some((pod) => isAvailableFor(input, pod));
  const outdated = wanted.filter(({ old, updated }) => old.length === 1 && updated.length === 0);
  // Pods that this plan deletes still count, since their deletion can fail.
  const extraPods = wanted.flatMap(({ old, updated }) => [...old, ...updated].slice(1));
  const used = surges ? extraPods.length : wanted.filter((entry) => !isServed(entry)).length;

  return [...outdated.filter((entry) => !isServed(entry)), ...outdated.filter(isServed).slice(0, Math.max(0, limit - used))];
}

/** The revision of each node that should have a pod, and has had one. */
export function assignedRevisions(input: RolloutInput): Map<string, string> {
  const wanted = podsByNode(input).filter(({ verdict }) => verdict === 'run');
  return new Map(wanted.flatMap(({ node, revision }) => (revision === undefined ? [] : [[node, revision]])));
}

export function planStatus(input: DaemonSetInput): Status {
  const { daemonSet, hash } = input;
  const nodePods = podsByNode(input);
  const wanted = nodePods.filter(({ verdict }) => verdict === 'run');
  const isUpdated = (pod: Pod) => revisionOfPod(pod) === hash;
  // One pod stands for each node. Otherwise a surge would count as updated by its new pod, and as available by its old one.
  const createdMs = ({ metadata }: Pod) => timeMs(metadata.creationTimestamp) ?? 0;
  const byAge = (a: Pod, b: Pod) => createdMs(a) - createdMs(b) || Number(isUpdated(a)) - Number(isUpdated(b));
  const oldest = wanted.flatMap(({ present }) => present.toSorted(byAge).slice(0, 1));
  const count = (test: (pod: Pod) => boolean) => oldest.filter(test).length;
  const available = count((pod) => isAvailableFor(input, pod));
  return {
    desiredNumberScheduled: wanted.length,
    currentNumberScheduled: oldest.length,
    numberMisscheduled: nodePods.filter((entry) => entry.verdict !== 'run' && entry.present.length > 0).length,
    numberReady: count(isReady),
    updatedNumberScheduled: count(isUpdated),
    numberAvailable: available,
    numberUnavailable: wanted.length - available,
    observedGeneration: daemonSet.metadata.generation ?? 0,
    ...(daemonSet.status?.conditions ? { conditions: daemonSet.status.conditions } : {}),
  };
}

function podsByNode({ daemonSet, nodes, pods, hash, assigned }: DaemonSetInput & Partial<RolloutInput>): NodePods[] {
  const byNode = Map.groupBy(pods, nodeOf);
  return nodes.map((node) => {
    const here = byNode.get(node.metadata.name) ?? [];
    const staying = here.filter(({ metadata }) => !metadata.deletionTimestamp);
    const running = staying.filter((pod) => !isFinished(pod)).sort(bestFirst);
    const pod = running[0] ?? here[0];
    const remembered = running.length > 0 ? undefined : assigned?.get(node.metadata.name);
    return {
      revision: remembered ?? (pod && revisionOfPod(pod)),
      node: node.metadata.name,
      verdict: verdictOn(daemonSet, node),
      old: running.filter((pod) => revisionOfPod(pod) !== hash),
      updated: running.filter((pod) => revisionOfPod(pod) === hash),
      finished: staying.filter(isFinished),
      present: here.filter((pod) => !pod.metadata.deletionTimestamp || !isFinished(pod)),
    };
  });
}

const bestFirst = (a: Pod, b: Pod) => Number(isReady(b)) - Number(isReady(a)) || oldestFirst(a, b);
const minReadySeconds = ({ spec }: DaemonSet) => spec?.minReadySeconds ?? 0;
export const isAvailableFor = ({ daemonSet, nowMs }: DaemonSetInput, pod: Pod) =>
  isAvailable(pod, minReadySeconds(daemonSet), nowMs);
