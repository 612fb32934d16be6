/** Refuses growth when the state has reached its budget, but not what keeps the cluster running or frees space. Pure. */

import { failure, type StatusError } from '../../machinery/values/status.ts';
import { growthAllowedBytes } from './disk-pressure.ts';
import { eventBytesMax } from './event-limits.ts';
import type { NamespaceSizes } from './namespace-sizes.ts';
import { isByCluster, isEvent, resourceOf, type SizedWrite } from './sized-write.ts';

export interface StateBudget {
  /** The state's size, and the size at which growth is refused. Default: no limit. */
  stateUsage?: (() => { usedBytes: number; limitBytes: number | undefined }) | undefined;
}

/** The Jobs of CronJobs may exceed the budget by this much. Then they are refused too, because they accumulate. */
const reservePercent = 10;
/** A larger Lease counts as data. */
const leaseBytesMax = 4096;

/** The settings raise the budget. Operators and third-party kubelets write the others during a failover. */
const essentialResources = new Set([
  'kontiki.io/clustersettings',
  '/nodes',
  '/endpoints',
  'discovery.k8s.io/endpointslices',
  'storage.k8s.io/volumeattachments',
]);

/** Undefined if the write is allowed. The status is the same as for full disks, for the same reasons. */
export function budgetRefusal({ stateUsage }: StateBudget, sizes: NamespaceSizes, write: SizedWrite): StatusError | undefined {
  const usage = stateUsage?.();
  if (usage?.limitBytes === undefined || write.growthBytes <= 0) return undefined;

  // Events give way, so they are never the reason to refuse another object.
  const { limitBytes } = usage;
  const otherBytes = usage.usedBytes - sizes.stored.events.total;
  if (isEvent(write)) return eventRefusal(sizes, write, eventBytesMax(limitBytes, otherBytes));

  const excessBytes = otherBytes + (write.previous ? write.growthBytes : write.bytes) - limitBytes;
  if (excessBytes <= 0 || excessBytes <= allowedExcess(write, limitBytes)) return undefined;

  const cause = `the cluster state would exceed its budget of ${Math.round(limitBytes / 2 ** 20)} MiB`;
  const fix = 'delete unused objects ("kontiki alert list" shows the largest kinds), or raise state.budgetMiB in ClusterSettings';
  return failure(507, 'ServiceUnavailable', `${cause}: ${fix}`);
}

/** A namespace within an equal share is not refused for the Events of others. */
function eventRefusal({ stored, pending }: NamespaceSizes, write: SizedWrite, bytesMax: number): StatusError | undefined {
  const { target, growthBytes } = write;
  if (stored.events.total + pending.events.total + growthBytes <= bytesMax) return undefined;

  const { namespace = '' } = target;
  const { byNamespace } = stored.events;
  const sharers = byNamespace.size + (byNamespace.has(namespace) ? 0 : 1);
  if (stored.events.of(namespace) + pending.events.of(namespace) + growthBytes <= bytesMax / sharers) return undefined;

  const cause = `the Events of namespace ${namespace} would exceed their share of the cluster state's budget`;
  return failure(
    507,
    'ServiceUnavailable',
    `${cause}: write fewer or smaller Events, or raise state.budgetMiB in ClusterSettings`,
  );
}

/** By how many bytes the state may be above the limit after this write. */
function allowedExcess(write: SizedWrite, limitBytes: number): number {
  const { target, object, bytes, previous, growthBytes } = write;
  const resource = resourceOf(write);
  const isCluster = isByCluster(write);

  if (object.metadata.deletionTimestamp) return Infinity;
  if (previous && (target.subresource === 'status' || growthBytes <= growthAllowedBytes)) return Infinity;

  if (isCluster && resource === 'batch/jobs') return (limitBytes * reservePercent) / 100;

  const isLease = resource === 'coordination.k8s.io/leases' && bytes <= leaseBytesMax;
  const isManagedPod = resource === '/pods' && Boolean(object.metadata.ownerReferences?.length);
  return isCluster || isLease || isManagedPod || essentialResources.has(resource) ? Infinity : 0;
}
