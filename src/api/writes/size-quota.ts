/**
 * The quota `kontiki.io/state-bytes`, which bounds the size of a namespace. It is checked here and not in admission, so that no
 * kind, verb or subresource can avoid it.
 */
import type { ResourceQuota } from '../../machinery/kinds/kind-types.ts';
import { stateBytesQuota } from '../../machinery/pods/quota-usage.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import type { StatusError } from '../../machinery/values/status.ts';
import type { StoreReader } from '../../store/types.ts';
import { refusal } from '../admission/lookups.ts';
import { storedList } from '../objects/lookups.ts';
import { objectOf } from '../objects/stored-objects.ts';
import { growthAllowedBytes } from './disk-pressure.ts';
import type { NamespaceSizes } from './namespace-sizes.ts';
import { isByCluster, isEvent, resourceOf, type SizedWrite } from './sized-write.ts';

/** Running workloads need statuses, endpoints and scaling. Beyond this share of the quota, those are refused too. */
const upkeepPercent = 150;
/** What Events may take beside the other objects. With the upkeep, a namespace holds at most twice its quota. */
const eventsPercent = 50;

/** A Service whose pods are replaced can need a new one of these. */
const endpointResources = ['/endpoints', 'discovery.k8s.io/endpointslices'];

export interface SizeQuota {
  name: string;
  /** As written. */
  hard: string;
  bytes: number;
  eventBytes: number;
}

/** The namespace's smallest, if it has one. */
export function sizeQuotaOf(store: StoreReader, namespace: string): SizeQuota | undefined {
  const quotas = storedList<ResourceQuota>(store, 'core/resourcequotas', namespace).flatMap(({ metadata: { name }, spec }) => {
    const hard = spec?.hard?.[stateBytesQuota];
    if (hard === undefined) return [];

    const bytes = quantityValue(hard);
    return { name, hard, bytes, eventBytes: (bytes * eventsPercent) / 100 };
  });
  return quotas.sort((a, b) => a.bytes - b.bytes)[0];
}

/** Undefined if the write is allowed, otherwise StatusError 403. */
export function sizeQuotaRefusal(
  store: StoreReader,
  { stored, pending }: NamespaceSizes,
  write: SizedWrite,
): StatusError | undefined {
  const { namespace } = write.target;
  if (namespace === undefined || write.growthBytes <= 0 || !stored.quotas.byNamespace.has(namespace)) return undefined;

  const quota = sizeQuotaOf(store, namespace);
  if (!quota || isExempt(write)) return undefined;

  const part = isEvent(write) ? 'events' : 'objects';
  const usedBytes = stored[part].of(namespace) + pending[part].of(namespace);
  if (usedBytes + write.growthBytes <= limitFor(write, quota)) return undefined;

  const amount = (bytes: number) => `${stateBytesQuota}=${Math.ceil(bytes / 1024)}Ki`;
  const limit = isEvent(write) ? `${amount(quota.eventBytes)} for Events` : `${stateBytesQuota}=${quota.hard}`;
  const why = `exceeded quota: ${quota.name}, requested: ${amount(write.growthBytes)}, used: ${amount(usedBytes)}, limited: ${limit}`;
  return refusal(write, why, { type: 'quota-exceeded', name: quota.name });
}

function limitFor(write: SizedWrite, quota: SizeQuota): number {
  if (isEvent(write)) return quota.eventBytes;

  const isUpkeep = write.previous
    ? isByCluster(write) || write.growthBytes <= growthAllowedBytes
    : isByCluster(write) && endpointResources.includes(resourceOf(write));
  return isUpkeep ? (quota.bytes * upkeepPercent) / 100 : quota.bytes;
}

/** An administrator can always change the quota, and objects can always go. A pod goes when its node has reported its end. */
function isExempt(write: SizedWrite): boolean {
  const { target, object, previous } = write;
  if (resourceOf(write) === '/resourcequotas') return true;
  if (!previous || !object.metadata.deletionTimestamp) return false;

  const isLastStatus = resourceOf(write) === '/pods' && target.subresource === 'status' && isByCluster(write);
  return isLastStatus || !objectOf(previous).metadata.deletionTimestamp;
}
