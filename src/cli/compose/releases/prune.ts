/** Removes old releases, and the revisions and content that only they have used. */

import { contentKeysOf, isVersioned } from '../../../compose/pod-content.ts';
import type { KubeObject, ReplicaSet } from '../../../machinery/kinds/types.ts';
import { referencesOf } from '../../../machinery/pods/pod-references.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { templateDigest } from '../../../machinery/workloads/compose-release.ts';
import type { Api } from '../../client/api-access.ts';
import { stderr } from '../../terminal/streams.ts';
import { freeQuota, ifAllowed } from '../allowance.ts';
import { asMade, keyOf, labelled, removeAll, templateOf, workloadKinds } from '../project-objects.ts';
import { expiredReleases, isGood, isUnfinished, type Release } from './history.ts';
import { recordsOf, removeRecords } from './records.ts';
import type { Live } from './snapshot.ts';

/** Needs the lock, since another release creates its content before its workloads. `ending`: the lock's release. */
export async function prune(api: Api, project: string, ending: Release | undefined, live: Live, wanted: readonly KubeObject[]) {
  const records = (await recordsOf(api, project)).map((one) => (one.number === ending?.number ? { ...one, ...ending } : one));
  const isShort = await isQuotaShort(api, live);
  const isNeeded = (one: Release) => one === records.at(-1) || one === records.findLast(isGood) || isUnfinished(one);
  const expired = isShort ? records.filter((one) => !isNeeded(one)) : expiredReleases(records);
  const kept = records.filter((one) => !expired.includes(one)).flatMap(({ snapshot }) => snapshot?.objects ?? []);
  await removeRecords(api, expired);
  if (isShort && expired.some(isGood))
    stderr.write('earlier releases are not kept for rollback: the quota of Secrets or ConfigMaps is nearly used up\n');

  // Revisions from before the first record are the only history of that time, so they stay as long as it does.
  const first = records.find(({ number }) => number === 1)?.secret.metadata.creationTimestamp ?? '';
  const since = records.length > 0 ? first : undefined;
  const templates = [...kept, ...live.objects].flatMap((object) => templateOf(object) ?? []).map(templateDigest);
  const isUnused = ({ metadata, spec, status }: ReplicaSet) =>
    spec?.replicas === 0 &&
    !status?.replicas &&
    (isShort || (since !== undefined && metadata.creationTimestamp! >= since)) &&
    live.objects.some((owner) => owner.metadata.uid === metadata.ownerReferences?.[0]?.uid) &&
    !templates.includes(templateDigest(spec.template!));
  const unused = (await labelled(api, project, [r.replicaSets])).filter(({ object }) => isUnused(object as ReplicaSet));
  await removeAll(api, unused);

  const needed = new Set([...wanted.map(keyOf), ...kept.flatMap((object) => contentKeysOf(templateOf(object)?.spec))]);
  const candidates = live.objects.filter((object) => isVersioned(object) && !needed.has(keyOf(object)));
  if (candidates.length === 0) return;

  const used = await usedContent(api);
  await removeAll(api, candidates.filter((object) => !used.has(keyOf(object))).map(asMade));
}

/** Whether the next release might not fit: its record, its content, and the plain form of that content. */
async function isQuotaShort(api: Api, { objects }: Live): Promise<boolean> {
  const keys = new Set(objects.flatMap((object) => contentKeysOf(templateOf(object)?.spec)));
  const needed = (kind: string) => 2 * [...keys].filter((key) => key.startsWith(`${kind}/`)).length;
  return (await freeQuota(api, r.secrets)) < needed('Secret') + 1 || (await freeQuota(api, r.configMaps)) < needed('ConfigMap');
}

/**
 * Removes the idle revisions from before a service's values moved to a Secret. Call it after the commit: until then the cluster may
 * return to one. `rollback` needs only the records. `edit` may not delete ControllerRevisions, and `up` has warned of them.
 */
export async function removeExposedRevisions(api: Api, project: string, { objects, pods }: Live): Promise<void> {
  const hidesValues = (object: KubeObject) =>
    templateOf(object)?.spec?.containers.some(({ env = [] }) => env.some(({ valueFrom }) => valueFrom?.secretKeyRef));
  const owners = objects.filter(hidesValues).map(({ metadata }) => metadata.uid);
  if (owners.length === 0) return;

  const hashes = pods.flatMap(({ metadata }) => metadata.labels?.['controller-revision-hash'] ?? []);
  function isExposed(revision: KubeObject): boolean {
    const { metadata, spec, status, data } = revision as ReplicaSet & { data?: KubeObject };
    const hasPods = spec?.replicas || status?.replicas || hashes.some((hash) => metadata.name.endsWith(hash));
    return owners.includes(metadata.ownerReferences?.[0]?.uid) && !hasPods && !hidesValues(data ?? revision);
  }

  for (const resource of [r.replicaSets, r.controllerRevisions]) {
    const revisions = (await ifAllowed(labelled(api, project, [resource]))) ?? [];
    const exposed = revisions.filter(({ object }) => isExposed(object));
    await ifAllowed(removeAll(api, exposed));
  }
}

/** By anything in the namespace, also outside the project. */
async function usedContent({ client, namespace }: Api): Promise<Set<string>> {
  const lists = await Promise.all([...workloadKinds, r.replicaSets].map((resource) => client.list(resource, { namespace })));
  const ofWorkloads = lists.flatMap(({ items }) => items).map((object) => templateOf(object)?.spec);
  const ofCronJobs = (await client.list(r.cronJobs, { namespace })).items.map(
    ({ spec }) => spec?.jobTemplate.spec?.template.spec,
  );
  const ofPods = (await client.list(r.pods, { namespace })).items.map(({ spec }) => spec);

  const keys = new Set<string>();
  for (const { secrets, configMaps } of [...ofWorkloads, ...ofCronJobs, ...ofPods]
    .flatMap((spec) => spec ?? [])
    .map(referencesOf)) {
    for (const name of secrets) keys.add(`Secret/${name}`);
    for (const name of configMaps) keys.add(`ConfigMap/${name}`);
  }
  return keys;
}
