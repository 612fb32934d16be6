/**
 * Restricts a node's writes to a replicated volume. A node with a replica may make only its own transitions in the replica
 * record; placing replicas and discarding data is for the leader and for users. So a compromised node that is not the writer
 * cannot remove other replicas from the in-sync set, or declare its own in sync. Pure.
 */
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../../machinery/kinds/types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import {
  changedReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaNodesOf,
  replicaRecordAnnotation,
  replicaRecordOf,
} from '../../../machinery/volumes/replica-record.ts';
import { keptDifferences, keptDifferencesOf } from '../../../machinery/volumes/replica-status.ts';

const keptDifferencesLengthMax = 16 << 10;

export const isMirrored = (volume: KubeObject | undefined): boolean =>
  volume?.metadata.annotations?.[replicaRecordAnnotation] !== undefined;

/** Why the node may not make this write; undefined if it may. `after` is undefined for a deletion. */
export function refusalOf(node: string, before: PersistentVolume, after: PersistentVolume | undefined): string | undefined {
  const replicas = replicaRecordOf(before);
  if (!replicas) return 'cannot enable replication for a volume';
  if (after && reportsKeptDifferences(node, before, after)) return undefined;
  const isResponsible = localVolumeOf(before)?.node === node;
  if (!isResponsible && !replicaNodesOf(replicas).includes(node)) return 'has no replica of this volume';
  if (!isResponsible && !(after && sameJson(without(replicaRecordAnnotation, after), without(replicaRecordAnnotation, before)))) {
    return 'can only update the replica record, because another node is responsible for this volume';
  }
  const next = after && readable(after);
  if (!after || sameJson(next, replicas)) return undefined;
  return next && isOwnChange(node, replicas, next) ? undefined : 'can only make replica changes that concern itself';
}

/** Whether only the node's own entry changes. The files outlive its replica, so it may still withdraw the entry then. */
function reportsKeptDifferences(node: string, before: PersistentVolume, after: PersistentVolume): boolean {
  const { [node]: ownBefore, ...othersBefore } = keptDifferencesOf(before);
  const { [node]: own, ...others } = keptDifferencesOf(after);
  if (own === ownBefore || !sameJson(others, othersBefore)) return false;
  if (own !== undefined && (typeof own !== 'string' || !replicaNodesOf(replicaRecordOf(before)!).includes(node))) return false;

  // Annotations have a common size limit, and the record must still be able to grow.
  const [lengthBefore = 0, length = 0] = [before, after].map(({ metadata }) => metadata.annotations?.[keptDifferences]?.length);
  if (length > Math.max(lengthBefore, keptDifferencesLengthMax)) return false;
  return sameJson(without(keptDifferences, after), without(keptDifferences, before));
}

/** What a status update can change, except one annotation. */
function without(annotation: string, { metadata, status }: PersistentVolume) {
  const { [annotation]: _, ...annotations } = metadata.annotations ?? {};
  const { labels = {}, finalizers = [], ownerReferences = [] } = metadata;
  return { annotations, labels, finalizers, ownerReferences, status: status ?? {} };
}

function readable(volume: PersistentVolume): ReplicaRecord | undefined {
  try {
    return replicaRecordOf(volume);
  } catch {
    return undefined;
  }
}

export function isOwnChange(node: string, before: ReplicaRecord, after: ReplicaRecord): boolean {
  return changesBy(node, before, after).some((change) => {
    const next = changedReplicaRecord(before, change);
    return next !== undefined && sameJson(next, after);
  });
}

/** The candidate transitions by this node that could produce `after`. */
function changesBy(node: string, before: ReplicaRecord, after: ReplicaRecord): ReplicaRecordChange[] {
  const lost = before.current.filter((name) => !after.current?.includes(name));
  const at = after.behind?.[lost[0] ?? '']?.since ?? '';
  const { term } = before;
  // A node may report that it has lost its replica or cannot keep it.
  const changes: ReplicaRecordChange[] = [{ type: 'drop', node }];
  if (isTime(at)) changes.push({ type: 'lose', node, at });
  const since = after.behind?.[node]?.since ?? '';
  if (isTime(since)) changes.push({ type: 'complete', node, at: since });
  if (lost.length === 0 || isTime(at)) {
    // An in-sync node could write anything to the other replicas, so it may also declare which is the newest.
    changes.push({ type: 'begin', node, at, after: after.term - 1 });
    changes.push({ type: 'reconcile', node, newest: after.current?.[0] ?? '', line: after.line, at });
  }
  if (after.conflict) changes.push({ type: 'diverge', node, conflict: after.conflict });
  if (before.writer !== node) return changes;
  const mixed = lost.filter((name) => after.behind?.[name]?.mixed);
  if (isTime(at)) changes.push({ type: 'strike', term, nodes: lost, mixed, at });
  for (const other of Object.keys(before.behind)) {
    changes.push({ type: 'fill', term, node: other }, { type: 'join', term, node: other });
  }
  return [...changes, { type: 'end', term, equal: true }, { type: 'end', term, equal: false }, { type: 'fail', term }];
}

const isTime = (text: string) => /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/.test(text) && !Number.isNaN(Date.parse(text));
