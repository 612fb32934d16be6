/** Computes the status of a ResourceQuota, and when to count again. Pure. */

import type { ResourceQuota } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { attributesClassesOf, storageClassOf } from '../../machinery/objects/storage-classes.ts';
import { countUsage } from '../../machinery/pods/quota.ts';
import { countedResource, isNeverCounted, stateBytesQuota } from '../../machinery/pods/quota-usage.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { GroupResource } from '../../machinery/values/status.ts';

/** How often the usage is counted even if nothing has changed. */
const recountMs = 300_000;
/** Timestamps have whole seconds. */
const roundingMs = 1_000;

/** True when the status lacks something in the spec. Usage that admission adds needs no new count. */
export function isUncounted({ spec, status }: ResourceQuota): boolean {
  const hard = spec?.hard ?? {};
  return !sameJson(status?.hard ?? {}, hard) || Object.keys(hard).some((name) => status?.used?.[name] === undefined);
}

export function counts({ spec }: ResourceQuota, { group, resource }: GroupResource): boolean {
  return Object.keys(spec?.hard ?? {}).some((name) => {
    const counted = countedResource(name);
    return name !== stateBytesQuota && counted.group === group && counted.resource === resource;
  });
}

/** True when a change may have reduced the usage. */
export function mayReduceUsage(
  type: 'added' | 'updated' | 'deleted',
  object: KubeObject,
  previous: KubeObject | undefined,
): boolean {
  if (type === 'deleted') return true;
  if (!previous) return false;
  // Scheduling and starting a pod, or binding a PVC, changes no usage.
  const state = (each: KubeObject) => {
    const { spec, status } = each as { spec?: object; status?: { phase?: string; allocatedResources?: object } };
    const { phase, allocatedResources } = status ?? {};
    const hasEnded = phase === 'Succeeded' || phase === 'Failed';
    const classes = [storageClassOf(each), ...attributesClassesOf(each)];
    return [{ ...spec, nodeName: '', volumeName: '' }, hasEnded, allocatedResources, classes, each.metadata.deletionTimestamp];
  };
  return !sameJson(state(object), state(previous));
}

export interface QuotaPlan {
  status: { hard: Record<string, string>; used: Record<string, string> };
  /** The time until the next periodic count. */
  recountInMs: number;
}

/** `objectsOf` gives nothing for objects that could not be read: their usage stays as it was. */
export function planQuota(
  quota: ResourceQuota,
  objectsOf: (of: GroupResource) => readonly KubeObject[] | undefined,
  nowMs: number,
): QuotaPlan {
  let recountInMs = recountMs;
  const watched = (resource: GroupResource) => {
    const objects = objectsOf(resource) ?? [];
    for (const { metadata } of objects) {
      if (!metadata.deletionTimestamp) continue;
      const dueMs = Date.parse(metadata.deletionTimestamp) + (metadata.deletionGracePeriodSeconds ?? 0) * 1000;
      if (dueMs >= nowMs) recountInMs = Math.min(recountInMs, dueMs - nowMs + roundingMs);
    }
    return objects;
  };
  const used = countUsage(quota, watched, nowMs);
  for (const name of Object.keys(used)) {
    const resource = countedResource(name);
    if (name === stateBytesQuota || isNeverCounted(resource) || objectsOf(resource)) continue;
    const before = quota.status?.used?.[name];
    if (before === undefined) delete used[name];
    else used[name] = before;
  }
  return { status: { hard: { ...quota.spec?.hard }, used }, recountInMs };
}
