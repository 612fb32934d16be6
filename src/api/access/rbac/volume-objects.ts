/** Determines what agents may read for volumes: PVCs, VolumeAttachments and referenced Secrets. */

import type { ResourceSlice } from '../../../machinery/kinds/device-types.ts';
import type { PersistentVolume, PersistentVolumeClaim, VolumeAttachment } from '../../../machinery/kinds/kind-types.ts';
import { isReservedForClaim } from '../../../machinery/volumes/binding.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import type { StoreReader } from '../../../store/types.ts';
import { storedObject } from '../../objects/lookups.ts';

export function isAttachmentOf(store: StoreReader, node: string, name: string): boolean {
  return storedObject<VolumeAttachment>(store, 'storage.k8s.io/volumeattachments', name)?.spec?.nodeName === node;
}

/** Whether the PVC (`NAMESPACE/NAME`) has its volume on this node's disk. The node saves the PVC's metadata with each backup. */
export function isClaimStoredOn(store: StoreReader, node: string, claim: string): boolean {
  const { spec } = storedObject<PersistentVolumeClaim>(store, 'core/persistentvolumeclaims', claim) ?? {};
  const volume = spec?.volumeName && storedObject<PersistentVolume>(store, 'core/persistentvolumes', spec.volumeName);
  return !!volume && localVolumeOf(volume)?.node === node;
}

/** Whether the ResourceSlice belongs to this node. */
export function isSliceOf(store: StoreReader, node: string, name: string): boolean {
  return storedObject<ResourceSlice>(store, 'resource.k8s.io/resourceslices', name)?.spec.nodeName === node;
}

/** Whether the volume of one of these PVCs (`NAMESPACE/NAME`) needs the Secret on the node. */
export function isNamedByVolume(store: StoreReader, claims: readonly string[], namespace: string, secret: string): boolean {
  return claims.some((key) => {
    const claim = storedObject<PersistentVolumeClaim>(store, 'core/persistentvolumeclaims', key);
    const name = claim?.spec?.volumeName;
    const volume = name && storedObject<PersistentVolume>(store, 'core/persistentvolumes', name);
    // A PVC can name anyone's volume.
    if (!volume || !isReservedForClaim(volume, claim)) return false;

    const { nodeStageSecretRef, nodePublishSecretRef } = volume.spec?.csi ?? {};
    return [nodeStageSecretRef, nodePublishSecretRef].some((ref) => ref?.name === secret && ref.namespace === namespace);
  });
}
