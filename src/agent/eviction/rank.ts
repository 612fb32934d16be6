/**
 * Ranks pods for eviction and writes the message for their status. Pure. The order is Kubernetes': pods above their requests first, then by
 * priority, then by how far they exceed their requests. On a disk, a pod that grows goes before others of its priority. Critical pods are
 * never evicted.
 */

import type { Container, Pod } from '../../machinery/kinds/types.ts';
import { claimsToBeStatic, isMirrorPod } from '../../machinery/pods/mirror-pods.ts';
import { type Threshold, unitsOf } from '../../machinery/settings/eviction.ts';
import { formatBytes, quantityValue } from '../../machinery/values/quantity.ts';
import { podRequests } from '../pod-facts/needs.ts';
import { type Observation, resourceOf, type ScarceResource } from './types.ts';

/**
 * The priority of `system-cluster-critical`, the lower of the two critical classes. Users cannot create classes beginning with `system-`.
 */
const criticalPriorityMin = 2_000_000_000;
const criticalClasses = ['system-cluster-critical', 'system-node-critical'];

export interface PodUsage {
  memory: number;
  'ephemeral-storage': number;
  inodes: number;
  pids: number;
  /** The part of the disk usage that an eviction does not free: logs stay until the pod is deleted. */
  kept?: number;
  /** Keyed by container name. */
  containers: ReadonlyMap<string, { memory: number; 'ephemeral-storage': number; inodes: number }>;
}

export interface Candidate {
  pod: Pod;
  /** Undefined: could not be measured. */
  usage: PodUsage | undefined;
  /** How much more of the disk it takes than when the shortage began. */
  growth?: number;
}

type DiskResource = 'ephemeral-storage' | 'inodes';

/** A pod with less on the disk frees nothing that matters. On a small disk, the limit is this part of the threshold. */
const negligibleMax = { 'ephemeral-storage': 16 * 2 ** 20, inodes: 1_000 };
const negligiblePart = 1 / 20;

export const freedBy = (usage: PodUsage, resource: DiskResource): number => usage[resource] - (usage.kept ?? 0);

/**
 * The pods whose eviction helps a disk: all that take space, if together they can end the shortage, and otherwise those that
 * grow. Less growth than is negligible is not passed on.
 */
export function worthEvicting<T extends Candidate>(
  candidates: readonly T[],
  resource: DiskResource,
  { threshold, shortage }: { threshold: number; shortage: number },
): T[] {
  const negligible = Math.min(negligibleMax[resource], threshold * negligiblePart);
  const evictable = candidates.filter(({ pod }) => !isCritical(pod));
  const freed = ({ usage }: T) => (usage ? freedBy(usage, resource) : 0);
  const users = evictable
    .filter((each) => freed(each) > negligible)
    .map((each) => ({ ...each, growth: (each.growth ?? 0) > negligible ? each.growth : 0 }));

  if (users.reduce((sum, each) => sum + freed(each), 0) >= shortage) return users;
  const growing = users.filter(({ growth }) => growth);
  // A pod whose scan times out has very many files. If no scan works, that says nothing about any pod.
  const unmeasured = candidates.some(({ usage }) => usage) ? evictable.filter(({ usage }) => !usage) : [];
  return growing.length > 0 ? growing : unmeasured;
}

/** Static pods, and those with a critical priority. */
export function isCritical(pod: Pod): boolean {
  const { spec } = pod;
  if ((spec?.priority ?? 0) >= criticalPriorityMin || criticalClasses.includes(spec?.priorityClassName ?? '')) return true;
  return isMirrorPod(pod) || claimsToBeStatic(pod);
}

/** The pods in eviction order, excluding critical ones. */
export function rankPods<T extends Candidate>(candidates: readonly T[], resource: ScarceResource): T[] {
  const keyed = candidates
    .filter(({ pod }) => !isCritical(pod))
    .map((candidate) => {
      const { pod, usage } = candidate;
      const above = usage ? usage[resource] - requestOf(pod, resource) : Number.POSITIVE_INFINITY;
      return { candidate, priority: pod.spec?.priority ?? 0, above, exceeds: resource !== 'pids' && above > 0 };
    });
  keyed.sort(
    (a, b) =>
      Number(b.exceeds) - Number(a.exceeds) ||
      a.priority - b.priority ||
      (b.candidate.growth ?? 0) - (a.candidate.growth ?? 0) ||
      (a.above === b.above ? 0 : b.above - a.above) ||
      byName(a.candidate.pod, b.candidate.pod),
  );
  return keyed.map(({ candidate }) => candidate);
}

function byName(a: Pod, b: Pod): number {
  const key = ({ metadata }: Pod) => `${metadata.namespace}/${metadata.name}`;
  return key(a) < key(b) ? -1 : 1;
}

/** Inodes and PIDs have no requests. */
function requestOf(pod: Pod, resource: ScarceResource): number {
  if (resource === 'memory') return podRequests(pod.spec!).memoryBytes;
  return resource === 'ephemeral-storage' ? podRequests(pod.spec!).ephemeralStorageBytes : 0;
}

/** The reason for the eviction, for the pod's status and event. */
export function evictionMessage({ pod, usage }: Candidate, { signal, value }: Threshold, seen: Observation): string {
  const resource = resourceOf[signal];
  const amount = resource === 'memory' || resource === 'ephemeral-storage' ? formatBytes : String;
  const parts = [
    `The node was low on resource: ${resource}. `,
    `Threshold quantity: ${amount(unitsOf(value, seen.capacity))}, available: ${amount(seen.available)}. `,
  ];
  if (resource === 'pids') return parts.join('');
  for (const container of [...pod.spec!.containers, ...(pod.spec!.initContainers ?? [])]) {
    const used = usage?.containers.get(container.name)?.[resource];
    const request = containerRequest(container, resource);
    if (used === undefined || used <= request) continue;
    const excess = `was using ${amount(used)}, request is ${amount(request)}, has larger consumption of ${resource}`;
    parts.push(`Container ${container.name} ${excess}. `);
  }
  return parts.join('');
}

function containerRequest({ resources }: Container, resource: 'memory' | 'ephemeral-storage' | 'inodes'): number {
  const request = resource === 'inodes' ? undefined : resources?.requests?.[resource];
  return request === undefined ? 0 : quantityValue(request);
}
