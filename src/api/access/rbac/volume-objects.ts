/** Determines what agents may read for CSI volumes: VolumeAttachments and referenced Secrets. */

import type { ResourceSlice } from '../../../machinery/device-types.ts';
import type { PersistentVolume, PersistentVolumeClaim, VolumeAttachment } from '../../../machinery/kind-types.ts';
import type { StoreReader } from '../../../store/types.ts';
import { storedObject } from '../../objects/lookups.ts';

export function isAttachmentOf(store: StoreReader, node: string, name: string): boolean {
  return storedObject<VolumeAttachment>(store, 'storage.k8s.io/volumeattachments', name)?.spec?.nodeName === node;
}

/** Whether the ResourceSlice belongs to this node. */
export function isSliceOf(store: StoreReader, node: string, name: string): boolean {
  return storedObject<ResourceSlice>(store, 'resource.k8s.io/resourceslices', name)?.spec.nodeName === node;
}

/** Whether the volume of one of these PVCs (`NAMESPACE/NAME`) needs the Secret on the node. */
export function isNamedByVolume(store: StoreReader, claims: readonly string[], namespace: string, secret: string): boolean {
  return claims.some((claim) => {
    const { spec } = storedObject<PersistentVolumeClaim>(store, 'core/persistentvolumeclaims', claim) ?? {};
    const volume = spec?.volumeName && storedObject<PersistentVolume>(store, 'core/persistentvolumes', spec.volumeName);
    if (!volume) return false;
    const { nodeStageSecretRef, nodePublishSecretRef } = volume.spec?.csi ?? {};
    return [nodeStageSecretRef, nodePublishSecretRef].some((ref) => ref?.name === secret && ref.namespace === namespace);
  });
}
