/** Computes maxSurge and maxUnavailable as numbers of pods. Pure. */
import type { Deployment, ReplicaSet } from '../../machinery/kinds/types.ts';
import { amountOf } from '../../machinery/workloads/amounts.ts';

export interface Limits {
  replicas: number;
  /** How many pods a rolling update may create beyond `replicas`. */
  surge: number;
  /** How many pods may be unavailable during a rolling update. */
  unavailable: number;
}

/**
 * Percentages are rounded up for surge and down for unavailable. If both are 0, the update could not proceed, so one pod may be
 * unavailable.
 */
export function limitsOf({ spec }: Deployment): Limits {
  const replicas = spec?.replicas ?? 1;
  if (isRecreate(spec)) return { replicas, surge: 0, unavailable: 0 };
  const { maxSurge = '25%', maxUnavailable = '25%' } = spec?.strategy?.rollingUpdate ?? {};
  const surge = amountOf(maxSurge, replicas, Math.ceil);
  const unavailable = amountOf(maxUnavailable, replicas, Math.floor);
  if (surge === 0 && unavailable === 0) return { replicas, surge: 0, unavailable: Math.min(1, replicas) };
  return { replicas, surge, unavailable: Math.min(unavailable, replicas) };
}

export function isRecreate(spec: Deployment['spec']): boolean {
  return spec?.strategy?.type === 'Recreate';
}

export function sizeOf(replicaSet: ReplicaSet | undefined): number {
  return replicaSet?.spec?.replicas ?? 0;
}

/**
 * The pods that a ReplicaSet has or may create: above its size until the surplus is deleted, and unbounded while its status
 * reflects an earlier size.
 */
export function podsOf(replicaSet: ReplicaSet): number {
  const { metadata, status } = replicaSet;
  if ((status?.observedGeneration ?? 0) < (metadata.generation ?? 0)) return Number.POSITIVE_INFINITY;
  return Math.max(sizeOf(replicaSet), status?.replicas ?? 0);
}

/**
 * The available pods that will remain. If a ReplicaSet's status is behind its spec, it may still count pods that it is about to delete,
 * starting with unavailable ones.
 */
export function availableOf(replicaSet: ReplicaSet | undefined): number {
  return Math.min(replicaSet?.status?.availableReplicas ?? 0, sizeOf(replicaSet));
}

/** The status is two or more specs behind, so it may count pods that were deleted for a smaller size in between. */
export function mayOvercount({ metadata, status }: ReplicaSet): boolean {
  const specsBehind = (metadata.generation ?? 0) - (status?.observedGeneration ?? 0);
  return specsBehind > 1 && (status?.availableReplicas ?? 0) > 0;
}

export function sum(replicaSets: readonly ReplicaSet[], countOf: (replicaSet: ReplicaSet) => number): number {
  return replicaSets.reduce((total, replicaSet) => total + countOf(replicaSet), 0);
}
