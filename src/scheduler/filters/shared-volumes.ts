import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import { storageClassOf } from '../../machinery/objects/storage-classes.ts';
import { localProvisioner, localVolumeOf } from '../../machinery/volumes/local.ts';
import { replicaMoveOf } from '../../machinery/volumes/moving.ts';
import { claimKeysOf, claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { restoreNodeOf } from '../../machinery/volumes/restoring.ts';
import { isSharedOnOneNode, sharedModeOf } from '../../machinery/volumes/shared.ts';
import type { NodeState } from '../node-state.ts';
import { isWaiting, offerFor, type Storage } from '../storage.ts';
import type { Failure, Filter, Snapshot } from '../types.ts';
import { lossTaints } from './volume-binding.ts';

const name = 'SharedVolumes';

/**
 * Keeps the pods of a node-local volume on one node. The volume alone cannot: it has no node before it is provisioned, and a replicated
 * one has several until its first pod has mounted it.
 */
export const sharedVolumes: Filter = {
  name,
  retryOn: ['pod-gone', 'pod-labels', 'volumes', 'node-taints', 'node-gone'],
  prepare({ pod }, cluster) {
    const ties = claimNamesOf(pod).flatMap((claimName) => {
      const claim = cluster.storage.claim(pod.metadata.namespace ?? '', claimName);
      const node = claim && nodeOfOtherPods(claim, pod.metadata.uid, cluster);
      return node ? [{ node, failure: failureOf(claimName, node) }] : [];
    });
    if (ties.length === 0) return undefined;

    return { test: (tested) => ties.find(({ node }) => node !== tested.name)?.failure };
  },
};

const failureOf = (claim: string, node: string): Failure => ({
  filter: name,
  reasons: [`node(s) cannot share persistentvolumeclaim "${claim}" with its pods on node "${node}"`],
  cause: { type: 'claim-shared', name: claim, node },
  unresolvable: true,
});

/** Whether the PVC requests several nodes, and has or will get a node-local volume. */
export function isSharedClaim(claim: PersistentVolumeClaim, storage: Storage): boolean {
  if (!sharedModeOf(claim)) return false;
  const volume = storage.volume(claim.spec?.volumeName ?? '');
  if (volume) return isSharedOnOneNode(volume);

  const isLocal = storage.storageClass(storageClassOf(claim))?.provisioner === localProvisioner;
  return isLocal && isWaiting(claim, storage) && offerFor(claim, storage).volumes.every(isSharedOnOneNode);
}

function nodeOfOtherPods(claim: PersistentVolumeClaim, uid: string | undefined, cluster: Snapshot): string | undefined {
  const { storage, nodes, byName } = cluster;
  const key = `${claim.metadata.namespace}/${claim.metadata.name}`;
  const isShared = isSharedClaim(claim, storage);
  const volume = storage.volume(claim.spec?.volumeName ?? '');
  if (!volume || restoreNodeOf(volume) !== undefined) {
    return isShared ? nodes.find((node) => hasUser(node, key, uid))?.name : undefined;
  }

  const record = replicaRecordOf(volume);
  if ((!record && !isShared) || replicaMoveOf(volume)?.isSwitching) return undefined;

  // The writer comes first.
  const holders = record ? replicaNodesOf(record) : [localVolumeOf(volume)?.node ?? ''];
  const used = holders.find((holder) => hasUser(byName.get(holder), key, uid));
  // VolumeBinding explains a mounted ReadWriteOnce volume, in Kubernetes' words.
  return isShared || used !== record?.writer ? used : undefined;
}

/** Pods that are terminating or on a lost node must not hold up a failover. */
function hasUser(node: NodeState | undefined, claimKey: string, exceptUid: string | undefined): boolean {
  if (!node || node.taints.some(({ key }) => lossTaints.includes(key))) return false;
  return [...node.pods()].some(
    ({ pod }) => pod.metadata.uid !== exceptUid && !pod.metadata.deletionTimestamp && claimKeysOf(pod).includes(claimKey),
  );
}
