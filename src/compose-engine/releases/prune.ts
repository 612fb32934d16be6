/** Removes old releases, and the revisions and content that only they have used. */

import { contentKeysOf, isVersioned } from '../../compose/pod-content.ts';
import type { KubeObject, ReplicaSet } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { templateDigest } from '../../machinery/workloads/compose-release.ts';
import { freeQuota } from '../project/allowance.ts';
import { asMade, keyOf, type Live, labelled, removeAll, templateOf, usedContent } from '../project/project-objects.ts';
import type { Api, Session } from '../session.ts';
import { expiredReleases, isGood, isUnfinished, type Release } from './history.ts';
import { type ReleaseRecord, recordsOf, removeRecords } from './records.ts';

/**
 * Needs the project's lock, since another release creates its content before its workloads.
 * `finished` is the outcome of the release that holds the lock, which its record does not show yet.
 */
export async function prune(
  api: Session,
  project: string,
  finished: Release | undefined,
  live: Live,
  wanted: readonly KubeObject[],
) {
  const stored = await recordsOf(api, project);
  const records = stored.map((one) => (one.number === finished?.number ? { ...one, ...finished } : one));
  const lacksQuota = await isQuotaShort(api, live);
  const expired = lacksQuota ? dispensableReleases(records) : expiredReleases(records);
  await removeRecords(api, expired);
  if (lacksQuota && expired.some(isGood))
    api.reporter.warn('earlier releases are not kept for rollback: the quota of Secrets or ConfigMaps is nearly used up');

  const restorable = records.filter((one) => !expired.includes(one)).flatMap(({ snapshot }) => snapshot?.objects ?? []);
  const isUnused = unusedRevisionTest(live, restorable);
  const mayGo = (revision: ReplicaSet) => isUnused(revision) && (lacksQuota || !isOnlyHistory(revision, records));
  const revisions = await labelled(api, project, [r.replicaSets]);
  await removeAll(
    api,
    revisions.filter(({ object }) => mayGo(object as ReplicaSet)),
  );

  await removeUnusedContent(api, live, restorable, wanted);
}

/** All but the newest release, the newest good one, and unfinished ones. */
function dispensableReleases(records: readonly ReleaseRecord[]): ReleaseRecord[] {
  return records.filter((one) => one !== records.at(-1) && one !== records.findLast(isGood) && !isUnfinished(one));
}

/** A revision is unused if it has no pods, and neither its live owner nor a rollback needs its template. */
function unusedRevisionTest(live: Live, restorable: readonly KubeObject[]): (revision: ReplicaSet) => boolean {
  const templates = [...restorable, ...live.objects].flatMap((object) => templateOf(object) ?? []).map(templateDigest);
  return ({ metadata, spec, status }) => {
    if (spec?.replicas !== 0 || status?.replicas) return false;

    const hasLiveOwner = live.objects.some((owner) => owner.metadata.uid === metadata.ownerReferences?.[0]?.uid);
    return hasLiveOwner && !templates.includes(templateDigest(spec.template!));
  };
}

/** Revisions from before release 1 are the only history of that time, so they stay as long as its record does. */
function isOnlyHistory({ metadata }: ReplicaSet, records: readonly ReleaseRecord[]): boolean {
  if (records.length === 0) return true;

  const firstRecorded = records.find(({ number }) => number === 1)?.secret.metadata.creationTimestamp;
  return typeof firstRecorded === 'string' && metadata.creationTimestamp! < firstRecorded;
}

/** Removes the versioned Secrets and ConfigMaps that no workload, rollback or wanted object needs. */
async function removeUnusedContent(
  api: Session,
  live: Live,
  restorable: readonly KubeObject[],
  wanted: readonly KubeObject[],
): Promise<void> {
  const needed = new Set([...wanted.map(keyOf), ...restorable.flatMap((object) => contentKeysOf(templateOf(object)?.spec))]);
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
