/** Computes new sizes for a Deployment's ReplicaSets, for a step of a rolling update or a changed number of replicas. Pure. */

import type { Deployment, ReplicaSet } from '../../machinery/kinds/types.ts';
import { oldestFirst } from '../pod-state.ts';
import { availableOf, isRecreate, type Limits, mayOvercount, podsOf, sizeOf, sum } from './limits.ts';
import { desiredReplicasOf, maxReplicasOf } from './revisions.ts';

export interface Resize {
  replicaSet: ReplicaSet;
  replicas: number;
}

/** The largest allowed size of the new ReplicaSet beside the old ones. */
export function newSize(limits: Limits, recreate: boolean, current: ReplicaSet | undefined, olds: readonly ReplicaSet[]): number {
  const size = sizeOf(current);
  if (recreate || size >= limits.replicas) return limits.replicas;
  const headroom = limits.replicas + limits.surge - (size + sum(olds, podsOf));
  return headroom <= 0 ? size : size + Math.min(headroom, limits.replicas - size);
}

/** How far the old ReplicaSets can shrink now: first by their unavailable pods, then by those available beyond the minimum. */
export function shrinkOlds(limits: Limits, current: ReplicaSet, olds: readonly ReplicaSet[]): Resize[] {
  if ([current, ...olds].some(mayOvercount)) return [];

  const minimum = limits.replicas - limits.unavailable;
  const all = sizeOf(current) + sum(olds, sizeOf);
  const missing = sizeOf(current) - availableOf(current);
  let allowed = all - minimum - missing;
  if (allowed <= 0) return [];
  const ordered = olds.toSorted(oldestFirst);
  const sizes = new Map(ordered.map((replicaSet) => [replicaSet, sizeOf(replicaSet)]));
  for (const replicaSet of ordered) {
    const unhealthy = sizeOf(replicaSet) - availableOf(replicaSet);
    const count = Math.min(allowed, unhealthy);
    sizes.set(replicaSet, sizeOf(replicaSet) - count);
    allowed -= count;
  }
  let spare = Math.min(allowed, availableOf(current) + sum(olds, availableOf) - minimum);
  for (const replicaSet of ordered) {
    const count = Math.max(0, Math.min(spare, sizes.get(replicaSet) ?? 0, availableOf(replicaSet)));
    sizes.set(replicaSet, (sizes.get(replicaSet) ?? 0) - count);
    spare -= count;
  }
  return ordered
    .map((replicaSet) => ({ replicaSet, replicas: sizes.get(replicaSet) ?? 0 }))
    .filter(({ replicaSet, replicas }) => replicas !== sizeOf(replicaSet));
}

/** The number of replicas has changed since the ReplicaSets were last sized. */
export function isScaling(limits: Limits, all: readonly ReplicaSet[]): boolean {
  return all.some((replicaSet) => {
    const desired = desiredReplicasOf(replicaSet);
    return sizeOf(replicaSet) > 0 && desired !== undefined && desired !== limits.replicas;
  });
}

/**
 * Sizes after a change of the number of replicas. A single active ReplicaSet gets the whole change. During a rollout it is distributed
 * proportionally, and the largest one gets the remainder from rounding.
 */
export function rescale(
  deployment: Deployment,
  limits: Limits,
  current: ReplicaSet | undefined,
  olds: readonly ReplicaSet[],
): Resize[] {
  const all = current ? [current, ...olds] : [...olds];
  const active = all.filter((replicaSet) => sizeOf(replicaSet) > 0);
  const only = active.length === 1 ? active[0] : active.length === 0 ? (current ?? olds.toSorted(oldestFirst).at(-1)) : undefined;
  if (only) {
    // Pods that other ReplicaSets have yet to delete count too.
    const replicas = only === current ? newSize(limits, isRecreate(deployment.spec), current, olds) : limits.replicas;
    return [{ replicaSet: only, replicas }];
  }
  if (active.length === 0) return [];
  if (isRecreate(deployment.spec) || (current && isSaturated(current, limits.replicas))) {
    return active.filter((replicaSet) => replicaSet !== current).map((replicaSet) => ({ replicaSet, replicas: 0 }));
  }

  const allowed = limits.replicas > 0 ? limits.replicas + limits.surge : 0;
  const toAdd = allowed - sum(active, sizeOf);
  if (toAdd <= 0) return share(deployment, limits, active, toAdd);

  // Without headroom, the size annotations stay outdated, so the next plan tries again.
  const headroom = allowed - sum(all, podsOf);
  return headroom > 0 ? share(deployment, limits, active, headroom) : [];
}

function isSaturated(current: ReplicaSet, replicas: number): boolean {
  const available = current.status?.availableReplicas ?? 0;
  return sizeOf(current) === replicas && desiredReplicasOf(current) === replicas && available === replicas;
}

function share(deployment: Deployment, limits: Limits, active: readonly ReplicaSet[], toAdd: number): Resize[] {
  const aged = active.toSorted(oldestFirst);
  // If two ReplicaSets are equal, the newer one grows first and the older one shrinks first.
  const ordered = (toAdd > 0 ? aged.reverse() : aged).sort((a, b) => sizeOf(b) - sizeOf(a));
  let added = 0;
  const resizes = ordered.map((replicaSet) => {
    const part = toAdd === 0 || toAdd === added ? 0 : fraction(deployment, limits, replicaSet);
    const bounded = toAdd > 0 ? Math.min(part, toAdd - added) : Math.max(part, toAdd - added);
    added += bounded;
    return { replicaSet, replicas: Math.max(0, sizeOf(replicaSet) + bounded) };
  });
  const largest = resizes[0];
  if (largest) largest.replicas = Math.max(0, largest.replicas + toAdd - added);
  if (toAdd < 0) spareAvailable(limits, resizes);
  return resizes;
}

/** Removes unavailable pods instead of available ones needed for the minimum. Kubernetes does not, and violates maxUnavailable. */
function spareAvailable({ replicas, unavailable }: Limits, resizes: readonly Resize[]): void {
  const staying = resizes.reduce((total, resize) => total + Math.min(resize.replicas, availableOf(resize.replicaSet)), 0);
  let missing = replicas - unavailable - staying;
  let surplus = 0;
  for (const resize of resizes) {
    const count = Math.max(0, Math.min(missing, availableOf(resize.replicaSet) - resize.replicas));
    resize.replicas += count;
    missing -= count;
    surplus += count;
  }
  for (const resize of resizes) {
    const count = Math.max(0, Math.min(surplus, resize.replicas - availableOf(resize.replicaSet)));
    resize.replicas -= count;
    surplus -= count;
  }
}

/** The proportional change of this ReplicaSet. */
function fraction(deployment: Deployment, limits: Limits, replicaSet: ReplicaSet): number {
  const size = sizeOf(replicaSet);
  if (limits.replicas === 0) return -size;
  const before = maxReplicasOf(replicaSet) || deployment.status?.replicas || limits.replicas + limits.surge;
  return Math.round((size * (limits.replicas + limits.surge)) / before) - size;
}
