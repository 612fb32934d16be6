/** Describes what the deletion of an object does to others. Reads with the caller's permissions. */

import { isFinished } from '../controllers/pod-state.ts';
import type { Client } from '../machinery/client/client.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import type { DataObject, DataResource, UsedBy } from '../machinery/objects/data-reports.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest, ifFound, unless } from '../machinery/values/status.ts';
import { counted, listed } from '../machinery/values/words.ts';
import { claimKeyOf } from '../machinery/volumes/last-replica.ts';
import { localVolumeOf } from '../machinery/volumes/local.ts';
import { lossOf } from '../machinery/volumes/lost.ts';
import { claimsOf } from '../machinery/volumes/set-claims.ts';
import { trashRetentionOf } from '../machinery/volumes/trash.ts';
import { belongsToNode, controllerOf } from '../scheduler/trial.ts';
import type { QueryRequest } from '../why/concurrency-limit.ts';
import { describePods } from './node-effects.ts';
import { plainResponse, type WhatIfResponse } from './what-if-response.ts';

export interface DeletionOptions {
  /** The resources that the cluster serves. */
  readonly resources: () => readonly r.Resource[];
  readonly usedBy: (object: DataObject, client: Client, signal: AbortSignal) => Promise<UsedBy>;
}

interface Deletion extends DeletionOptions {
  name: string;
  /** With the caller's permissions. */
  client: Client;
  within: { namespace: string; signal: AbortSignal };
}

const nameOf = ({ resource, group }: r.Resource) => (group ? `${resource}.${group}` : resource);

/** The query has `namespace`, and `of` such as `statefulsets.apps/db`. Most kinds have no known effects. */
export async function deleting({ query, client, signal }: QueryRequest, options: DeletionOptions): Promise<WhatIfResponse> {
  const [type, name] = (query.get('of') ?? '').split('/');
  if (!type || !name) throw badRequest('of= must be RESOURCE.GROUP/NAME, such as statefulsets.apps/db');
  const within = { namespace: query.get('namespace') || 'default', signal };

  const [, effectsOf] = rules.find(([resource]) => nameOf(resource) === type) ?? [];
  const effects = (await effectsOf?.({ ...options, name, client, within })) ?? [];
  return plainResponse({ about: `If ${name} were deleted now`, effects, harm: effects.length > 0 ? 'some' : 'none', fixes: [] });
}

const podsEnd = 'its pods would be terminated';
const trashText = 'only local and replicated volumes can be restored, and only while they are in the trash';
const workloads = [r.deployments, r.replicaSets, r.daemonSets, r.replicationControllers, r.jobs];

type Rule = [resource: r.Resource, effectsOf: (deletion: Deletion) => string[] | Promise<string[]>];

const rules: readonly Rule[] = [
  [r.nodes, ofNode],
  [r.namespaces, ofNamespace],
  [r.statefulSets, ofStatefulSet],
  [r.persistentVolumeClaims, ofClaim],
  [r.configMaps, (deletion) => ofData('configmaps', deletion)],
  [r.secrets, (deletion) => ofData('secrets', deletion)],
  [r.customResourceDefinitions, () => ['all its custom resources would be deleted']],
  [r.cronJobs, () => ['its Jobs would be deleted, and their pods terminated']],
  ...workloads.map((resource): Rule => [resource, () => [podsEnd]]),
];

async function ofNode({ name, client, within: { signal } }: Deletion): Promise<string[]> {
  const [node, onNode, nodes, volumes] = await Promise.all([
    client.get(r.nodes, name, { signal }),
    client.list(r.pods, { fieldSelector: `spec.nodeName=${name}`, signal }),
    client.list(r.nodes, { signal }),
    client.list(r.persistentVolumes, { signal }),
  ]);
  const pods = onNode.items.filter((pod) => !belongsToNode(pod) && !isFinished(pod));
  const names = new Set(nodes.items.map(({ metadata }) => metadata.name));
  const lost = volumes.items.filter(
    (volume) => localVolumeOf(volume)?.node === name && lossOf(volume, (other) => other !== name && names.has(other)),
  );

  // A running agent may register the node again before its pods are collected.
  const [would, when] = isReady(node) ? ['could', 'at once'] : ['would', 'when it returns'];
  return [
    ...describePods(pods, `${would} be deleted, regardless of PodDisruptionBudgets`),
    ...describePods(
      pods.filter((pod) => !controllerOf(pod)),
      'would not be recreated: no controller',
    ),
    ...(lost.length > 0 ? [`the data of ${listed(lost.map(claimKeyOf))} would be lost until the node registers again`] : []),
    `the node would register again ${when}, without the labels, taints and cordon that were set through the API`,
    `it would remain a member of the cluster; to remove it: kontiki member remove ${name}`,
  ];
}

/** The cluster generates these, so their loss does not matter. */
const generated = new Set('events leases endpoints endpointslices controllerrevisions replicasets serviceaccounts'.split(' '));
/** Every namespace starts with this many. */
const ownConfigMaps = 1;

async function ofNamespace({ name: namespace, client, resources, within: { signal } }: Deletion): Promise<string[]> {
  const kinds = resources().filter(({ namespaced, resource }) => namespaced && !generated.has(resource));
  const found: { kind: r.Resource; count: number }[] = [];
  const forbidden: string[] = [];
  for (const kind of kinds) {
    const list = await unless('Forbidden', client.list(kind, { namespace, ownershipOnly: true, signal }));
    if (!list) forbidden.push(kind.resource);
    const all = list?.items.length ?? 0;
    const count = nameOf(kind) === 'configmaps' ? all - ownConfigMaps : all;
    if (count > 0) found.push({ kind, count });
  }

  const counts = found.sort((a, b) => b.count - a.count).map(({ kind, count }) => counted(count, kind.kind, kind.resource));
  const effects = [
    ...(counts.length > 0 ? [`everything in it would be deleted: ${counts.join(', ')}`] : []),
    ...(found.some(({ kind }) => nameOf(kind) === 'persistentvolumeclaims') ? [trashText] : []),
    ...(forbidden.length > 0 ? [`what you may not list would be deleted too: ${listed(forbidden)}`] : []),
  ];
  return effects.length > 0 ? effects : ['nothing else would be deleted: it is empty'];
}

async function ofStatefulSet({ name, client, within }: Deletion): Promise<string[]> {
  const set = await client.get(r.statefulSets, name, within);
  const all = (await client.list(r.persistentVolumeClaims, within)).items.map(({ metadata }) => metadata.name);
  const claims = claimsOf(set, all);
  if (claims.length === 0) return [podsEnd];

  return set.spec?.persistentVolumeClaimRetentionPolicy?.whenDeleted === 'Delete'
    ? [podsEnd, `its PVCs would be deleted with their data: ${listed(claims)}`, trashText]
    : [podsEnd, `its PVCs and their data would be retained: ${listed(claims)}`];
}

async function ofClaim({ name, client, within }: Deletion): Promise<string[]> {
  const { spec } = await client.get(r.persistentVolumeClaims, name, within);
  if (!spec?.volumeName) return [];
  // Most users have permissions only in their own namespaces.
  const volume = await unless('Forbidden', ifFound(client.get(r.persistentVolumes, spec.volumeName, { signal: within.signal })));
  if (!volume) return ['its data would be deleted, unless the reclaim policy is Retain', trashText];
  if (volume.spec?.persistentVolumeReclaimPolicy === 'Retain') return ['its PV and the data would be retained'];

  const hasTrash = localVolumeOf(volume) !== undefined && trashRetentionOf(volume) > 0;
  return [`its data would be deleted, and could ${hasTrash ? 'be restored only while it is in the trash' : 'not be restored'}`];
}

async function ofData(resource: DataResource, { name, client, usedBy, within }: Deletion): Promise<string[]> {
  const { namespace, signal } = within;
  const { kinds, forbidden } = await usedBy({ resource, namespace, name }, client, signal);
  const users = kinds.map(({ kind, items, more }) => {
    const names = [...items.map(({ name }) => name), ...(more > 0 ? [`${more} more`] : [])];
    const uses = new Set(items.flatMap(({ uses }) => uses));
    return `${kind} ${listed(names, 'and', names.length)} would lack it: ${[...uses].join(', ')}`;
  });
  const isInPods = kinds.some(({ items }) => items.some(({ uses }) => uses.includes('volume') || uses.includes('environment')));

  return [
    ...users,
    ...(isInPods ? ['running containers would continue, but new pods could not start, unless it is optional for them'] : []),
    ...(forbidden.length > 0 ? [`objects that you may not list could use it: ${listed(forbidden.map(({ kind }) => kind))}`] : []),
  ];
}
