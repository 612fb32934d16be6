/**
 * Plans the next step for a ReplicaSet or ReplicationController: the number of pods to create, the pods to delete, and its status. Pure.
 * The order of deletion is that of the Kubernetes documentation, "ReplicaSet", section "Scaling a ReplicaSet".
 */

import type { ReplicationController } from '../../machinery/kinds/kind-types.ts';
import type { Pod, ReplicaSet } from '../../machinery/kinds/types.ts';
import { isReady, withCondition, withoutCondition } from '../../machinery/objects/conditions.ts';
import { composeServiceLabel } from '../../machinery/pods/anonymous-volumes.ts';
import { checksTags } from '../../machinery/pods/stored-images.ts';
import type { WriteFailure } from '../owned-pods.ts';
import { isActive, isAvailable, readySinceMs, timeMs } from '../pod-state.ts';

export type Replicated = ReplicaSet | ReplicationController;
export type ReplicasStatus = NonNullable<ReplicaSet['status']>;

/** The most pods created or deleted at once. */
const burstMax = 500;
const deletionCostAnnotation = 'controller.kubernetes.io/pod-deletion-cost';

/** Stays once one of the pods was ready. Only where it is read: for a Compose service, and for pods that check their images' tags. */
export const wasReadyCondition = 'WasReady';
const wasReady = { type: wasReadyCondition, status: 'True', reason: 'PodReady', message: 'this version has had a ready pod' };

export interface ReplicasPlan {
  create: number;
  delete: Pod[];
}

export interface ReplicasInput {
  owner: Replicated;
  /** The owner's pods, including finished ones and those being deleted. */
  pods: readonly Pod[];
  /** The owner's pods and those of its siblings (ReplicaSets with the same owner), to find nodes with several of them. */
  related: readonly Pod[];
}

export function planReplicas({ owner, pods, related }: ReplicasInput): ReplicasPlan {
  if (owner.metadata.deletionTimestamp) return { create: 0, delete: [] };
  const active = pods.filter(isActive);
  const surplus = active.length - (owner.spec?.replicas ?? 1);
  if (surplus < 0) return { create: Math.min(-surplus, burstMax), delete: [] };
  if (surplus === 0) return { create: 0, delete: [] };
  return { create: 0, delete: rankForDeletion(active, related).slice(0, Math.min(surplus, burstMax)) };
}

export function rankForDeletion(pods: readonly Pod[], related: readonly Pod[]): Pod[] {
  const onNode = new Map<string, number>();
  for (const pod of related) {
    const node = pod.spec?.nodeName;
    if (node && isActive(pod)) onNode.set(node, (onNode.get(node) ?? 0) + 1);
  }
  const ranked = pods.map((pod) => ({ pod, rank: rankOf(pod, onNode) }));
  ranked.sort((a, b) => {
    for (let index = 0; index < a.rank.length; index++) {
      const difference = (a.rank[index] as number) - (b.rank[index] as number);
      if (difference) return difference;
    }
    return a.pod.metadata.name < b.pod.metadata.name ? -1 : 1;
  });
  return ranked.map(({ pod }) => pod);
}

const phaseRank: Record<string, number> = { Pending: 0, Unknown: 1, Running: 2 };

/** The lower rank is deleted first, compared number by number. */
function rankOf(pod: Pod, onNode: ReadonlyMap<string, number>): number[] {
  const cost = Number.parseInt(pod.metadata.annotations?.[deletionCostAnnotation] ?? '0', 10);
  const restarts = pod.status?.containerStatuses?.reduce((most, { restartCount }) => Math.max(most, restartCount), 0) ?? 0;
  return [
    pod.spec?.nodeName ? 1 : 0,
    phaseRank[pod.status?.phase ?? 'Pending'] ?? 0,
    isReady(pod) ? 1 : 0,
    Number.isNaN(cost) ? 0 : cost,
    -(onNode.get(pod.spec?.nodeName ?? '') ?? 0),
    -(readySinceMs(pod) ?? 0),
    -restarts,
    -(timeMs(pod.metadata.creationTimestamp) ?? 0),
  ];
}

/** `failure` is that of the latest writes; undefined when none failed. */
export function planStatus(
  owner: Replicated,
  pods: readonly Pod[],
  nowMs: number,
  failure: WriteFailure | undefined,
): ReplicasStatus {
  const { spec, status, metadata } = owner;
  const minReadySeconds = spec?.minReadySeconds ?? 0;
  const templateLabels = Object.entries(spec?.template?.metadata?.labels ?? {});
  const active = pods.filter(isActive);
  const labelled = active.filter((pod) => templateLabels.every(([key, value]) => pod.metadata.labels?.[key] === value));
  const count = (test: (pod: Pod) => boolean) => active.filter(test).length;

  let conditions = failure
    ? withCondition(status?.conditions, { type: 'ReplicaFailure', status: 'True', ...failure }, nowMs)
    : withoutCondition(status?.conditions, 'ReplicaFailure');
  const isMarked = metadata.labels?.[composeServiceLabel] || checksTags(spec?.template?.spec);
  if (isMarked && active.some(isReady)) conditions = withCondition(conditions, wasReady, nowMs);

  return {
    replicas: active.length,
    fullyLabeledReplicas: labelled.length,
    readyReplicas: count(isReady),
    availableReplicas: count((pod) => isAvailable(pod, minReadySeconds, nowMs)),
    observedGeneration: metadata.generation ?? 0,
    ...(conditions.length > 0 ? { conditions } : {}),
  };
}
