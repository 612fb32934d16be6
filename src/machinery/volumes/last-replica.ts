/** Which replicated volumes depend on a single node. Used by node drain, removal and reset. Pure. */

import type { PersistentVolume } from '../kinds/kind-types.ts';
import type { Node, Pod } from '../kinds/types.ts';
import { isReady } from '../objects/conditions.ts';
import { listed } from '../values/words.ts';
import { isProvisioned } from './local.ts';
import { claimKeysOf } from './pod-claims.ts';
import { isOnHold, type ReplicaRecord, replicaNodesOf, replicaRecordOf } from './replica-record.ts';

const namedMax = 4;

const isSchedulable = ({ spec }: Node): boolean => spec?.unschedulable !== true;

/** Whether one of these nodes is Ready and has every acknowledged write. */
export const isInSyncOn = (record: ReplicaRecord, nodes: readonly Node[]): boolean =>
  !isOnHold(record) && nodes.some((node) => record.current.includes(node.metadata.name) && isReady(node));

/** The nodes that have the latest writes, or may have them while the record is unverified or in conflict. */
export function latestNodesOf(volume: PersistentVolume): string[] {
  const record = replicaRecordOf(volume);
  return !record ? [] : isOnHold(record) ? replicaNodesOf(record) : [...record.current];
}

/** The volumes that are in sync on `node` and on no other Ready one of `nodes`. */
export function lastReplicasOn(node: string, volumes: readonly PersistentVolume[], nodes: readonly Node[]): PersistentVolume[] {
  const others = nodes.filter(({ metadata }) => metadata.name !== node);
  return volumes.filter((volume) => {
    const record = replicaRecordOf(volume);
    if (!record || !isProvisioned(volume) || volume.metadata.deletionTimestamp) return false;
    return latestNodesOf(volume).includes(node) && !isInSyncOn(record, others);
  });
}

/**
 * The volumes for which a drain of `node` waits. A replica on a cordoned node does not count, since that node is about to go down too, unless
 * the whole cluster is being drained. The only node of a cluster has nothing to wait for.
 */
export function drainBlockers(node: string, volumes: readonly PersistentVolume[], nodes: readonly Node[]): PersistentVolume[] {
  const others = nodes.filter(({ metadata }) => metadata.name !== node);
  if (others.length === 0) return [];
  return lastReplicasOn(node, volumes, others.some(isSchedulable) ? others.filter(isSchedulable) : others);
}

/** Whether the pod has the volume open as a replicated one. A pod from before `kontiki volume mirror` must end for replication to begin. */
export const writesTo = (pod: Pod, volume: PersistentVolume): boolean =>
  replicaRecordOf(volume)?.writer === pod.spec?.nodeName && claimKeysOf(pod).includes(claimKeyOf(volume));

/** The placeholder that holds up a drain when no pod writes to the volume: see src/controllers/volume-replicas/guard-pods.ts. */
export const guardPodOf = (node: string) => ({ namespace: 'kube-system', name: `replica-guard-${node}` });

export function isGuardPod({ metadata, spec }: Pod): boolean {
  const { namespace, name } = guardPodOf(spec?.nodeName ?? '');
  return metadata.namespace === namespace && metadata.name === name;
}

/** The PVC as namespace/name; for a volume without one, its own name. */
export const claimKeyOf = ({ metadata, spec }: PersistentVolume): string =>
  spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : metadata.name;

/** For the result of `drainBlockers`, which may have in-sync replicas on cordoned nodes. */
export function drainBlockerText(node: string, blockers: readonly PersistentVolume[], nodes: readonly Node[]): string {
  const records = blockers.flatMap((volume) => replicaRecordOf(volume) ?? []);
  const cordoned = nodes
    .filter((other) => other.metadata.name !== node && records.some((record) => isInSyncOn(record, [other])))
    .map(({ metadata }) => metadata.name);
  const text = lastReplicaText(node, blockers);
  return cordoned.length > 0 ? `${text}, apart from the cordoned ${listed(cordoned, 'and', namedMax)}` : text;
}

export function lastReplicaText(node: string, volumes: readonly PersistentVolume[]): string {
  const has = volumes.some((volume) => isOnHold(replicaRecordOf(volume) as ReplicaRecord)) ? 'may have' : 'has';
  return `${node} ${has} the last in-sync replica of ${listed(volumes.map(claimKeyOf), 'and', namedMax)}`;
}
