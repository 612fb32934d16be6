/** Which objects a ResourceQuota applies to, and their total usage. Source: Kubernetes documentation, "Resource Quotas". Pure. */
import type { PersistentVolumeClaim, ResourceQuota } from '../kinds/kind-types.ts';
import type { KubeObject, Pod, PodSpec } from '../kinds/types.ts';
import { attributesClassesOf } from '../objects/storage-classes.ts';
import { sumQuantities } from '../values/quantity.ts';
import type { GroupResource } from '../values/status.ts';
import type { Amounts } from './pod-resources.ts';
import { qosClassOf } from './qos.ts';
import { countedResource, isNeverCounted, stateBytesQuota, usageOf } from './quota-usage.ts';

type Requirement = NonNullable<NonNullable<NonNullable<ResourceQuota['spec']>['scopeSelector']>['matchExpressions']>[number];

/** The part of `usage` that the quota limits. */
export function maskAmounts(usage: Amounts, hard: Amounts): Amounts {
  return Object.fromEntries(Object.entries(usage).filter(([name]) => hard[name] !== undefined));
}

/** A scoped quota applies only to pods or PVCs that match all its scopes. */
export function inScopes({ spec }: ResourceQuota, { group, resource }: GroupResource, object: KubeObject): boolean {
  const plain = (spec?.scopes ?? []).map((scopeName): Requirement => ({ scopeName, operator: 'Exists' }));
  const requirements = [...plain, ...(spec?.scopeSelector?.matchExpressions ?? [])];
  if (requirements.length === 0) return true;
  if (group !== '') return false;
  if (resource === 'pods') return requirements.every((requirement) => isInScope(requirement, object as Pod));
  return resource === 'persistentvolumeclaims' && requirements.every((each) => isClaimInScope(each, object));
}

/** A PVC that is changing its class counts for both until the change completes. */
function isClaimInScope(requirement: Requirement, claim: PersistentVolumeClaim): boolean {
  if (requirement.scopeName !== 'VolumeAttributesClass') return false;
  const names = attributesClassesOf(claim);
  return names.length > 0 ? names.some((name) => hasClass(requirement, name)) : hasClass(requirement, undefined);
}

function isInScope(requirement: Requirement, { spec }: Pod): boolean {
  const pod = spec as PodSpec;
  switch (requirement.scopeName) {
    case 'Terminating':
      return pod.activeDeadlineSeconds != null;
    case 'NotTerminating':
      return pod.activeDeadlineSeconds == null;
    case 'BestEffort':
      return qosClassOf(pod) === 'BestEffort';
    case 'NotBestEffort':
      return qosClassOf(pod) !== 'BestEffort';
    case 'PriorityClass':
      return hasClass(requirement, pod.priorityClassName || undefined);
    case 'CrossNamespacePodAffinity':
      return hasCrossNamespaceAffinity(pod);
    default:
      return false;
  }
}

function hasClass({ operator, values = [] }: Requirement, name: string | undefined): boolean {
  if (operator === 'Exists') return name !== undefined;
  if (operator === 'DoesNotExist') return name === undefined;
  const listed = name !== undefined && values.includes(name);
  return operator === 'In' ? listed : !listed;
}

function hasCrossNamespaceAffinity({ affinity }: PodSpec): boolean {
  const terms = [affinity?.podAffinity, affinity?.podAntiAffinity].flatMap((rules) => [
    ...(rules?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(rules?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(({ podAffinityTerm }) => podAffinityTerm),
  ]);
  return terms.some((term) => (term.namespaces?.length ?? 0) > 0 || term.namespaceSelector != null);
}

/** The resources whose objects must be counted for a quota, without duplicates. */
export function countedResources(hard: Amounts): GroupResource[] {
  const all = Object.keys(hard)
    .filter((name) => name !== stateBytesQuota)
    .map(countedResource)
    .filter((resource) => !isNeverCounted(resource));
  const text = ({ group, resource }: GroupResource) => `${group}/${resource}`;
  return [...new Map(all.map((each) => [text(each), each])).values()];
}

/** The usage of a quota in a namespace, with every name in its spec, including unused ones. `nowMs` is wall time. */
export function countUsage(
  quota: ResourceQuota,
  objectsOf: (of: GroupResource) => readonly KubeObject[],
  nowMs: number,
): Amounts {
  const hard = quota.spec?.hard ?? {};
  /** How often each amount occurs, since there are many objects but few different amounts. */
  const counts = new Map(Object.keys(hard).map((name) => [name, new Map<string, number>()]));
  for (const resource of countedResources(hard)) {
    for (const object of objectsOf(resource)) {
      if (!inScopes(quota, resource, object)) continue;
      for (const [name, amount] of Object.entries(usageOf(resource, object, nowMs))) {
        const seen = counts.get(name);
        seen?.set(amount, (seen.get(amount) ?? 0) + 1);
      }
    }
  }
  const used = Object.fromEntries([...counts].map(([name, seen]) => [name, sumQuantities(seen)]));
  if (stateBytesQuota in used) used[stateBytesQuota] = quota.status?.used?.[stateBytesQuota] ?? '0';
  return used;
}
