/**
 * ResourceQuota admission. Usage is checked and updated in the write's own transaction, conditional on an unchanged quota, so
 * concurrent writers cannot exceed it (shared-writes.ts batches one peer's writes). The quota controller releases usage.
 */

import type { ResourceQuota } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../../machinery/kinds/types.ts';
import { type Amounts, addAmounts } from '../../../machinery/pods/pod-resources.ts';
import { countUsage, inScopes, maskAmounts } from '../../../machinery/pods/quota.ts';
import { undeclared, usageOf } from '../../../machinery/pods/quota-usage.ts';
import { compareQuantities, subtractQuantities } from '../../../machinery/values/quantity.ts';
import type { GroupResource } from '../../../machinery/values/status.ts';
import type { StoreRecord } from '../../../store/types.ts';
import { groupResource } from '../../objects/kind-table.ts';
import { outlineOf } from '../../objects/outlines.ts';
import { encodeObject, objectOf, parseValue, prefixOf } from '../../objects/stored-objects.ts';
import { refusal } from '../lookups.ts';
import type { AdmissionContext, AdmissionPlugin, AdmissionRequest } from '../types.ts';
import { mayGrowUsage } from './namespace-limits.ts';

/** StatusError 403 when a quota would be exceeded, or when it limits a resource that the pod does not declare. */
export const resourceQuota: AdmissionPlugin = {
  name: 'ResourceQuota',
  handles(request) {
    const { operation, target } = request;
    return operation === 'CREATE' ? target.namespace !== undefined && !target.subresource : mayGrowUsage(request);
  },
  validate(request, context) {
    const { records } = context.store.list(`/registry/core/resourcequotas/${request.target.namespace}/`);
    if (records.length === 0) return;
    const resource = groupResource(request.target.resolved.kind);
    const mine = records.filter((record) => inScopes(objectOf(record) as ResourceQuota, resource, request.object as KubeObject));
    if (resource.group === '' && resource.resource === 'pods') for (const record of mine) demandAmounts(request, record);
    for (const record of mine) charge(request, context, record, resource);
  },
};

function demandAmounts(request: AdmissionRequest, record: StoreRecord): void {
  const { metadata, spec } = objectOf(record) as ResourceQuota;
  if (request.operation !== 'CREATE') return;
  const missing = undeclared(spec?.hard ?? {}, request.object as Pod);
  if (!missing) return;

  const { name } = metadata;
  throw refusal(request, `failed quota: ${name}: must specify ${missing}`, { type: 'quota-undeclared', name });
}

function charge(request: AdmissionRequest, context: AdmissionContext, record: StoreRecord, resource: GroupResource): void {
  const apply = (present: StoreRecord, value: Uint8Array) => {
    const quota = parseValue(value, present.modRevision) as ResourceQuota;
    const next = charged(request, context, quota, resource);
    return next && encodeObject(next);
  };
  // An exceeded quota is reported before anything is written, and a dry run writes nothing.
  if (!charged(request, context, objectOf(record) as ResourceQuota, resource)) return;
  request.with.charges.push({ key: record.key, apply });
}

/** The quota with the additional usage; undefined when there is none. StatusError 403 when it would be exceeded. */
function charged(
  request: AdmissionRequest,
  context: AdmissionContext,
  quota: ResourceQuota,
  resource: GroupResource,
): ResourceQuota | undefined {
  const hard = quota.spec?.hard ?? {};
  const taken = growth(request, quota, resource, context.clock.wallMs());
  if (Object.keys(taken).length === 0) return undefined;
  const used = usedOf(context, quota);
  const after = { ...used };
  addAmounts(after, taken);
  const exceeded = Object.keys(taken).filter((name) => compareQuantities(after[name] as string, hard[name] as string) > 0);
  if (exceeded.length === 0) return { ...quota, status: { ...quota.status, hard, used: after } };
  const show = (amounts: Amounts) =>
    exceeded
      .sort()
      .map((name) => `${name}=${amounts[name]}`)
      .join(',');
  const why = `exceeded quota: ${quota.metadata.name}, requested: ${show(taken)}, used: ${show(used)}, limited: ${show(hard)}`;
  throw refusal(request, why, { type: 'quota-exceeded', name: quota.metadata.name });
}

/** The additional usage of the write. */
function growth({ object, oldObject }: AdmissionRequest, quota: ResourceQuota, resource: GroupResource, nowMs: number): Amounts {
  const hard = quota.spec?.hard ?? {};
  const usage = maskAmounts(usageOf(resource, object as KubeObject, nowMs), hard);
  const before = oldObject && inScopes(quota, resource, oldObject) ? usageOf(resource, oldObject, nowMs) : {};
  const more = Object.entries(usage).map(([name, amount]) => [name, subtractQuantities(amount, before[name] ?? '0')] as const);
  return Object.fromEntries(more.filter(([, amount]) => compareQuantities(amount, '0') > 0));
}

/** The usage, from the quota's status, or counted here while the status of a new or changed quota is incomplete. */
function usedOf({ store, table, clock }: AdmissionContext, quota: ResourceQuota): Amounts {
  const hard = quota.spec?.hard ?? {};
  const used = quota.status?.used;
  if (used && Object.keys(hard).every((name) => used[name] !== undefined)) return maskAmounts(used, hard);
  const objectsOf = ({ group, resource }: GroupResource) => {
    const kind = table.kinds.find((candidate) => candidate.group === group && candidate.plural === resource);
    if (!kind?.namespaced) return [];
    return store.list(prefixOf(kind, quota.metadata.namespace)).records.map((record) => objectOf(outlineOf(record)));
  };
  return countUsage(quota, objectsOf, clock.wallMs());
}
