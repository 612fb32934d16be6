/**
 * How much of a ResourceQuota objects use. Admission adds up new objects, the controller all of them. Pure. Source: Kubernetes
 * documentation, "Resource Quotas".
 */
import type { ResourceClaim } from '../kinds/device-types.ts';
import type { PersistentVolumeClaim } from '../kinds/kind-types.ts';
import type { KubeObject, Pod, PodSpec, Service } from '../kinds/types.ts';
import { storageClassOf } from '../objects/storage-classes.ts';
import { devicesGroup } from '../resources/resources.ts';
import { compareQuantities, isWhole, quantityValue } from '../values/quantity.ts';
import type { GroupResource } from '../values/status.ts';
import { type Amounts, podAmounts, sharesResources } from './pod-resources.ts';

/** The size of all objects of a namespace. Only the API server can measure it, so no object's usage includes it. */
export const stateBytesQuota = 'kontiki.io/state-bytes';

const classSuffix = '.storageclass.storage.k8s.io/';
const deviceClassSuffix = '.deviceclass.resource.k8s.io/devices';
/** A request for all devices counts as the maximum per claim. */
const allDevices = 32;
const serviceNames = ['services', 'services.nodeports', 'services.loadbalancers'];
const claimNames = ['persistentvolumeclaims', 'requests.storage'];
/** They have two names in quotas: `secrets` and `count/secrets`. */
const plainlyCounted = ['replicationcontrollers', 'resourcequotas', 'secrets', 'configmaps'];
/** If a quota limits one of these, every container must declare it. */
const mustBeDeclared = ['cpu', 'memory', 'requests.cpu', 'requests.memory', 'limits.cpu', 'limits.memory'];

/** The objects that a name in a quota counts: `count/deployments.apps` → deployments of the group apps, `limits.cpu` → pods. */
export function countedResource(name: string): GroupResource {
  if (name.startsWith('count/')) {
    const [resource = '', ...group] = name.slice('count/'.length).split('.');
    return { group: group.join('.'), resource };
  }
  if (name.endsWith(deviceClassSuffix)) return { group: devicesGroup, resource: 'resourceclaims' };
  if (serviceNames.includes(name)) return { group: '', resource: 'services' };
  if (claimNames.includes(name) || name.includes(classSuffix)) return { group: '', resource: 'persistentvolumeclaims' };
  if (plainlyCounted.includes(name)) return { group: '', resource: name };
  return { group: '', resource: 'pods' };
}

/** As in Kubernetes, quotas do not count events, since a rejected one would go unnoticed. */
export const isNeverCounted = ({ group, resource }: GroupResource) =>
  resource === 'events' && (group === '' || group === 'events.k8s.io');

/** Whether quotas count amounts within these objects, and not only their number. */
export const isMeasured = ({ group, resource }: GroupResource) =>
  group === '' ? ['services', 'persistentvolumeclaims', 'pods'].includes(resource) : isDeviceClaim({ group, resource });

const isDeviceClaim = ({ group, resource }: GroupResource) => group === devicesGroup && resource === 'resourceclaims';

/** The usage of one object, by the names in quotas. `nowMs` is wall time. */
export function usageOf({ group, resource }: GroupResource, object: KubeObject, nowMs: number): Amounts {
  if (isNeverCounted({ group, resource })) return {};
  const usage: Amounts = { [`count/${resource}${group ? `.${group}` : ''}`]: '1' };
  if (isDeviceClaim({ group, resource })) Object.assign(usage, deviceUsage(object as ResourceClaim));
  if (group !== '') return usage;
  if (plainlyCounted.includes(resource)) usage[resource] = '1';
  if (resource === 'services') Object.assign(usage, serviceUsage(object as Service));
  if (resource === 'persistentvolumeclaims') Object.assign(usage, claimUsage(object as PersistentVolumeClaim));
  if (resource === 'pods' && isCharged(object as Pod, nowMs)) Object.assign(usage, podUsage(object as Pod));
  return usage;
}

/** False for a pod that has terminated, or should have: its node may be dead. */
function isCharged({ metadata, status }: Pod, nowMs: number): boolean {
  if (status?.phase === 'Succeeded' || status?.phase === 'Failed') return false;
  if (!metadata.deletionTimestamp) return true;
  return nowMs <= Date.parse(metadata.deletionTimestamp) + (metadata.deletionGracePeriodSeconds ?? 0) * 1000;
}

function podUsage({ spec }: Pod): Amounts {
  const requests = podAmounts(spec as PodSpec, 'requests', { overhead: true });
  const limits = podAmounts(spec as PodSpec, 'limits', { overhead: true });
  return { pods: '1', ...computeUsage(requests, limits) };
}

function computeUsage(requests: Amounts, limits: Amounts): Amounts {
  const usage: Amounts = {};
  for (const name of ['cpu', 'memory', 'ephemeral-storage']) {
    const [request, limit] = [requests[name], limits[name]];
    if (request !== undefined) usage[name] = usage[`requests.${name}`] = request;
    if (limit !== undefined) usage[`limits.${name}`] = limit;
  }
  for (const [name, amount] of Object.entries(requests)) {
    if (name.startsWith('hugepages-')) usage[name] = usage[`requests.${name}`] = amount;
    else if (name.includes('/')) usage[`requests.${name}`] = amount;
  }
  return usage;
}

/** The amounts that the quota limits but containers do not declare: `limits.cpu for: app; limits.memory for: app,side`. */
export function undeclared(hard: Amounts, { spec }: Pod): string {
  if (spec && sharesResources(spec)) return '';
  const missing = new Map<string, Set<string>>();
  for (const { name, resources } of [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])]) {
    const declared = computeUsage(resources?.requests ?? {}, resources?.limits ?? {});
    for (const wanted of mustBeDeclared) {
      if (hard[wanted] === undefined || declared[wanted] !== undefined) continue;
      missing.set(wanted, (missing.get(wanted) ?? new Set()).add(name));
    }
  }
  const names = [...missing.keys()].sort();
  return names.map((name) => `${name} for: ${[...(missing.get(name) ?? [])].sort().join(',')}`).join('; ');
}

/** Node ports are counted before they are assigned, so every port that will get one counts. */
function serviceUsage({ spec = {} }: Service): Amounts {
  const { type, ports = [], allocateLoadBalancerNodePorts } = spec;
  const usage: Amounts = { services: '1' };
  if (type === 'LoadBalancer') usage['services.loadbalancers'] = '1';
  const chosen = type === 'LoadBalancer' && allocateLoadBalancerNodePorts === false;
  const counted = chosen ? ports.filter(({ nodePort }) => nodePort) : ports;
  if (type === 'NodePort' || type === 'LoadBalancer') usage['services.nodeports'] = String(counted.length);
  return usage;
}

function claimUsage({ metadata, spec, status }: PersistentVolumeClaim): Amounts {
  const usage: Amounts = { persistentvolumeclaims: '1' };
  const storageClass = storageClassOf({ metadata, spec });
  const storage = claimedStorage(spec?.resources?.requests?.storage, status?.allocatedResources?.storage);
  if (storage !== undefined) usage['requests.storage'] = storage;
  if (storageClass === '') return usage;
  usage[`${storageClass}${classSuffix}persistentvolumeclaims`] = '1';
  if (storage !== undefined) usage[`${storageClass}${classSuffix}requests.storage`] = storage;
  return usage;
}

/** The usage by device class. Among alternatives, the largest request counts. */
function deviceUsage({ spec }: ResourceClaim): Amounts {
  const sums = new Map<string, number>();
  for (const { exactly, firstAvailable = [] } of spec.devices?.requests ?? []) {
    const most = new Map<string, number>();
    for (const { deviceClassName: name, allocationMode, count } of exactly ? [exactly] : firstAvailable) {
      most.set(name, Math.max(most.get(name) ?? 0, allocationMode === 'All' ? allDevices : Number(count ?? 0)));
    }
    for (const [name, devices] of most) sums.set(name, (sums.get(name) ?? 0) + devices);
  }
  return Object.fromEntries([...sums].map(([name, devices]) => [`${name}${deviceClassSuffix}`, String(devices)]));
}

/** While a volume is larger than requested, because a resize was reverted, its actual size counts. In whole bytes. */
function claimedStorage(requested: string | undefined, allocated: string | undefined): string | undefined {
  if (requested === undefined) return undefined;
  const greater = allocated !== undefined && compareQuantities(allocated, requested) > 0 ? allocated : requested;
  return isWhole(greater) ? greater : String(quantityValue(greater));
}
