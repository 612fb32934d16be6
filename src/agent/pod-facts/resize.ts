/**
 * The pure part of in-place resizes: compares a pod's desired, allocated and actual resources. Only cpu and memory can change, at
 * container or pod level.
 */

import type { Container, Pod, PodCondition, PodSpec } from '../../machinery/kinds/types.ts';
import { quantityMilli } from '../../machinery/values/quantity.ts';
import type { CgroupLimits } from '../cgroups/types.ts';
import type { Shortage } from './ledger.ts';
import type { PodRecord, Resources } from './record.ts';

const units = ['cpu', 'memory'] as const;
const lists = ['containers', 'initContainers'] as const;

/** The state of a resize that is not in effect yet. */
export interface ResizeState {
  /** Why this node has not accepted it. */
  pending?: { reason: 'Deferred' | 'Infeasible'; message: string };
  /** Accepted, but not yet in effect for all containers. */
  inProgress: boolean;
  /** The error of the last attempt to apply it. */
  failure?: string;
}

/** Conditions that exist only during a resize. */
export const resizeConditions = ['PodResizePending', 'PodResizeInProgress'];

export function resizeConditionsOf({ pending, inProgress, failure }: ResizeState): Omit<PodCondition, 'status'>[] {
  return [
    ...(pending ? [{ type: 'PodResizePending', ...pending }] : []),
    ...(inProgress ? [{ type: 'PodResizeInProgress', ...(failure ? { reason: 'Error', message: failure } : {}) }] : []),
  ];
}

/** The names of changed amounts, such as `limits.memory`. Compared as numbers: `1` equals `1000m`. */
export function changedAmounts(now: Resources | undefined, before: Resources | undefined): ('cpu' | 'memory')[] {
  const value = (resources: Resources | undefined, kind: 'requests' | 'limits', unit: 'cpu' | 'memory') => {
    const text = resources?.[kind]?.[unit];
    return text === undefined ? undefined : quantityMilli(text);
  };
  return units.filter((unit) =>
    (['requests', 'limits'] as const).some((kind) => value(now, kind, unit) !== value(before, kind, unit)),
  );
}

export function changedContainers(now: PodSpec, before: PodSpec): Container[] {
  const known = new Map(lists.flatMap((list) => (before[list] ?? []).map(({ name, resources }) => [name, resources])));
  return resizable(now).filter(({ name, resources }) => known.has(name) && changedAmounts(resources, known.get(name)).length > 0);
}

export function resizable(spec: PodSpec): Container[] {
  return [...(spec.initContainers ?? []), ...spec.containers];
}

/** The key for pod-level resources among container names. */
export const wholePod = '';

/** `pod` with the resources that `resourcesOf` returns for each container name and for `wholePod`; undefined: unchanged. */
export function withResources(pod: Pod, resourcesOf: (name: string) => Resources | undefined): Pod {
  const spec = { ...pod.spec! };
  const shared = resourcesOf(wholePod);
  if (shared) spec.resources = shared;
  for (const list of lists) {
    const containers = spec[list];
    if (!containers) continue;
    spec[list] = containers.map((container) => {
      const resources = resourcesOf(container.name);
      return resources ? { ...container, resources } : container;
    });
  }
  return { ...pod, spec };
}

/** The resources of each container by its name, and of `wholePod`. */
export function resourcesIn(pod: Pod): (name: string) => Resources | undefined {
  const known = new Map(lists.flatMap((list) => (pod.spec?.[list] ?? []).map(({ name, resources = {} }) => [name, resources])));
  return (name) => (name === wholePod ? pod.spec?.resources : known.get(name));
}

/** The pod with its actual resources. `shared` are the pod-level ones; default: as in the pod. */
export function inForce(pod: Pod, record: Pick<PodRecord, 'containers'>, shared?: Resources): Pod {
  return withResources(pod, (name) => {
    if (name === wholePod) return shared;
    const run = record.containers[name]?.current;
    return run?.state === 'running' ? run.resources : undefined;
  });
}

/** True when the container's resize policy requires a restart for this change. */
export function restartsFor({ resizePolicy = [] }: Container, changed: readonly string[]): boolean {
  return resizePolicy.some((policy) => policy.restartPolicy === 'RestartContainer' && changed.includes(policy.resourceName));
}

/** Limits that allow both, in effect while containers transition. */
export function looser(a: CgroupLimits, b: CgroupLimits): CgroupLimits {
  const quota = a.cpuQuotaMicros && b.cpuQuotaMicros ? Math.max(a.cpuQuotaMicros, b.cpuQuotaMicros) : undefined;
  const memory = a.memoryLimitBytes && b.memoryLimitBytes ? Math.max(a.memoryLimitBytes, b.memoryLimitBytes) : undefined;
  return { ...b, cpuShares: Math.max(a.cpuShares, b.cpuShares), cpuQuotaMicros: quota, memoryLimitBytes: memory };
}

/** A memory limit that will be lowered while the container runs. */
export interface MemoryDecrease {
  /** `pod`, or `container "name"`. */
  of: string;
  limitBytes: number;
  usageBytes: number;
}

/**
 * A limit below the present usage would make the kernel kill the container (cgroup v2) or refuse it (v1). Undefined: the limits can be lowered.
 */
export function memoryDecreaseRefusal(decreases: readonly MemoryDecrease[]): string | undefined {
  const reasons = decreases
    .filter(({ limitBytes, usageBytes }) => usageBytes >= limitBytes)
    .map((one) => `attempting to set ${one.of} memory limit (${one.limitBytes}) below current usage (${one.usageBytes})`);
  if (reasons.length === 0) return undefined;
  return `cannot decrease memory limits: ${reasons.length === 1 ? reasons[0] : `[${reasons.join(', ')}]`}`;
}

/** A container keeps its exclusive CPUs for the life of its pod. */
export const exclusiveCpusRefusal: NonNullable<ResizeState['pending']> = {
  reason: 'Infeasible',
  message: 'Resize is infeasible for Guaranteed Pods alongside CPU Manager static policy',
};

/** Why the node defers or rejects a resize. */
export function resizeRefusal({ resource, requested, used, capacity }: Shortage): NonNullable<ResizeState['pending']> {
  if (requested > capacity) {
    const message = `Node didn't have enough capacity: ${resource}, requested: ${requested}, capacity: ${capacity}`;
    return { reason: 'Infeasible', message };
  }
  const message = `Node didn't have enough resource: ${resource}, requested: ${requested}, used: ${used}, capacity: ${capacity}`;
  return { reason: 'Deferred', message };
}
