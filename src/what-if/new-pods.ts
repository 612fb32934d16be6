/** Computes the pods that scaling up a workload would add, as its controller creates and admission mutates them. Writes nothing. */
import { sameTemplate } from '../controllers/deployment/template.ts';
import { podFromTemplate } from '../controllers/owned-pods.ts';
import { claimsOf, podOf } from '../controllers/statefulset/identity.ts';
import type { Client, NewObject } from '../machinery/client/client.ts';
import type { PersistentVolumeClaim, ResourceQuota, StatefulSet } from '../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet } from '../machinery/kinds/types.ts';
import { addAmounts } from '../machinery/pods/pod-resources.ts';
import { inScopes, maskAmounts } from '../machinery/pods/quota.ts';
import { usageOf } from '../machinery/pods/quota-usage.ts';
import * as r from '../machinery/resources/resources.ts';
import { compareQuantities } from '../machinery/values/quantity.ts';
import { badRequest, isReason } from '../machinery/values/status.ts';
import { withoutPeriod } from '../machinery/values/words.ts';

export interface NewPods {
  pods: Pod[];
  claims: PersistentVolumeClaim[];
  /** Why the others are not created. Undefined: all are. */
  refusal?: string;
}

interface NewPodsRequest {
  resource: r.Resource;
  workload: KubeObject;
  /** Current and target replica counts. */
  from: number;
  to: number;
  /** The system client, as controllers use it. */
  client: Client;
  nowMs: number;
  signal: AbortSignal;
}

export async function newPods({ resource, workload, from, to, client, nowMs, signal }: NewPodsRequest): Promise<NewPods> {
  const namespace = workload.metadata.namespace ?? '';
  const options = { namespace, signal, dryRun: true };
  const planOf = await plans(resource, workload, client, signal);
  const first = planOf(from);
  if (first.pod.spec?.resourceClaims?.some(({ resourceClaimTemplateName }) => resourceClaimTemplateName)) {
    throw badRequest('what-if does not support pods that use resourceClaimTemplateName yet');
  }
  const nameOf = ({ metadata }: NewObject<Pod>, index: number) =>
    metadata.name ?? `${metadata.generateName}new-${index - from + 1}`;
  const uidOf = (index: number) => `${workload.metadata.uid}-${index}`;
  let admitted: Pod;
  const specs: PersistentVolumeClaim['spec'][] = [];
  try {
    // Use generated names, since PVCs outlive their pods.
    for (const { spec, metadata } of claimsFor(first, nameOf(first.pod, from), uidOf(from))) {
      const { name: _, ownerReferences: __, ...rest } = metadata;
      const claim = { metadata: { ...rest, generateName: 'what-if-' }, ...(spec && { spec }) };
      specs.push((await client.create(r.persistentVolumeClaims, claim, options)).spec);
    }
    const { name: _, ...metadata } = first.pod.metadata;
    admitted = await client.create(r.pods, { ...first.pod, metadata }, options);
  } catch (error) {
    // The controller would get the same errors.
    if (!isReason(error, 'Forbidden') && !isReason(error, 'Invalid')) throw error;
    return { pods: [], claims: [], refusal: withoutPeriod(error.message) };
  }
  const quotas = (await client.list(r.resourceQuotas, { namespace, signal })).items;
  const { headroom, quota } = quotaHeadroom(admitted, to - from, quotas, nowMs);
  const made: NewPods = {
    pods: [],
    claims: [],
    ...(quota && { refusal: `ResourceQuota ${namespace}/${quota} would be exceeded` }),
  };
  for (let index = from; index < from + headroom; index++) {
    const plan = planOf(index);
    const [name, uid] = [nameOf(plan.pod, index), uidOf(index)];
    const volumes = plan.pod.spec?.volumes ?? [];
    // Admission adds volumes, such as tokens, and changes none.
    const added = admitted.spec?.volumes?.filter((one) => !volumes.some((known) => known.name === one.name)) ?? [];
    const metadata = { ...admitted.metadata, labels: plan.pod.metadata.labels ?? {}, name, namespace, uid };
    made.pods.push({ ...admitted, metadata, spec: { ...admitted.spec!, volumes: [...volumes, ...added] } });
    for (const [at, claim] of claimsFor(plan, name, uid).entries()) {
      const identity = { name: claim.metadata.name ?? '', namespace, uid: `${uid}-${at}` };
      made.claims.push({ metadata: { ...claim.metadata, ...identity }, spec: specs[at] } as PersistentVolumeClaim);
    }
  }
  return made;
}

/** A pod's PVCs, including those of ephemeral volumes. */
export function claimsFor({ pod, claims }: PlannedPod, name: string, uid: string): NewObject<PersistentVolumeClaim>[] {
  const owner = { apiVersion: 'v1', kind: 'Pod', name, uid, controller: true };
  const own = (pod.spec?.volumes ?? []).flatMap(({ name: volume, ephemeral }) => {
    const { metadata, spec } = ephemeral?.volumeClaimTemplate ?? {};
    return spec ? [{ metadata: { ...metadata, name: `${name}-${volume}`, ownerReferences: [owner] }, spec }] : [];
  });
  return [...claims, ...own];
}

export interface PlannedPod {
  pod: NewObject<Pod>;
  claims: NewObject<PersistentVolumeClaim>[];
}

/** What the controller creates for the pod with this index. */
async function plans(resource: r.Resource, workload: KubeObject, client: Client, signal: AbortSignal) {
  if (resource === r.statefulSets) {
    const set = workload as StatefulSet;
    const start = set.spec?.ordinals?.start ?? 0;
    return (index: number): PlannedPod => ({
      pod: podOf(set, start + index, set.spec?.template, set.status?.updateRevision ?? ''),
      claims: claimsOf(set, start + index),
    });
  }
  const set = resource === r.deployments ? await currentSet(workload as Deployment, client, signal) : (workload as ReplicaSet);
  return (): PlannedPod => ({ pod: podFromTemplate(set, r.replicaSets, set.spec?.template), claims: [] });
}

async function currentSet({ metadata, spec }: Deployment, client: Client, signal: AbortSignal): Promise<ReplicaSet> {
  const { items } = await client.list(r.replicaSets, { namespace: metadata.namespace ?? '', signal });
  const found = items.find(
    (set) =>
      set.metadata.ownerReferences?.some(({ uid, controller }) => controller && uid === metadata.uid) &&
      sameTemplate(set.spec?.template, spec?.template),
  );
  if (!found) throw badRequest(`Deployment ${metadata.name} has just changed and has no new ReplicaSet yet: try again`);
  return found;
}

/** How many of these pods the namespace's quotas allow, and the limiting quota. */
function quotaHeadroom(
  pod: Pod,
  wanted: number,
  quotas: readonly ResourceQuota[],
  nowMs: number,
): { headroom: number; quota?: string } {
  const resource = { group: '', resource: 'pods' };
  const mine = quotas.filter((quota) => inScopes(quota, resource, pod));
  const limits = mine.map(({ metadata, spec, status }) => {
    const hard = spec?.hard ?? {};
    return { name: metadata.name, hard, used: { ...status?.used }, each: maskAmounts(usageOf(resource, pod, nowMs), hard) };
  });
  for (let allowed = 0; allowed < wanted; allowed++) {
    for (const { name, hard, used, each } of limits) {
      addAmounts(used, each);
      const isExceeded = Object.keys(each).some((key) => compareQuantities(used[key] as string, hard[key] as string) > 0);
      if (isExceeded) return { headroom: allowed, quota: name };
    }
  }
  return { headroom: wanted };
}
