/** Checks a pod's ephemeral storage limits, with Kubernetes' messages. Pure. */

import type { PodSpec } from '../../machinery/kinds/types.ts';
import { podAmounts } from '../../machinery/pods/pod-resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';

export interface NamedLimit {
  name: string;
  /** The limit as written in the spec. */
  limit: string;
}

export interface StorageLimits {
  /** emptyDirs on disk with a sizeLimit. */
  volumes: NamedLimit[];
  /** Containers with a limit for ephemeral-storage. */
  containers: NamedLimit[];
  /** The combined limit of all containers and sidecars. */
  total: string | undefined;
}

/** Bytes by volume, and by container (writable layer and logs). */
export interface DiskUsage {
  volumes: ReadonlyMap<string, number>;
  containers: ReadonlyMap<string, number>;
  /** The part of the containers' that is logs. */
  logs?: number;
}

/** Memory-backed emptyDirs are not measured: the size of their tmpfs enforces the limit. */
export function sizedVolumes(spec: PodSpec): NamedLimit[] {
  return (spec.volumes ?? []).flatMap(({ name, emptyDir }) => {
    const limit = emptyDir?.medium === 'Memory' ? undefined : emptyDir?.sizeLimit;
    return limit !== undefined && quantityValue(limit) > 0 ? [{ name, limit: String(limit) }] : [];
  });
}

export function storageLimits(spec: PodSpec): StorageLimits {
  const containers = spec.containers.flatMap(({ name, resources }) => {
    const limit = resources?.limits?.['ephemeral-storage'];
    return limit !== undefined && quantityValue(limit) > 0 ? [{ name, limit: String(limit) }] : [];
  });
  const total = podAmounts(spec, 'limits', { overhead: true })['ephemeral-storage'];
  return { volumes: sizedVolumes(spec), containers, total: total !== undefined && quantityValue(total) > 0 ? total : undefined };
}

export function hasLimits({ volumes, total }: StorageLimits): boolean {
  return volumes.length > 0 || total !== undefined;
}

/** Why the pod must be evicted; undefined while it keeps within its limits. */
export function exceededLimit(limits: StorageLimits, usage: DiskUsage): string | undefined {
  const above = (used: ReadonlyMap<string, number>) => (each: NamedLimit) =>
    (used.get(each.name) ?? 0) > quantityValue(each.limit);
  const volume = limits.volumes.find(above(usage.volumes));
  if (volume) return `Usage of EmptyDir volume "${volume.name}" exceeds the limit "${volume.limit}". `;
  if (limits.total !== undefined) {
    const used = [...usage.volumes.values(), ...usage.containers.values()].reduce((sum, bytes) => sum + bytes, 0);
    if (used > quantityValue(limits.total)) {
      return `Pod ephemeral local storage usage exceeds the total limit of containers ${limits.total}. `;
    }
  }
  const container = limits.containers.find(above(usage.containers));
  return container && `Container ${container.name} exceeded its local ephemeral storage limit "${container.limit}". `;
}
