/** Admission: adds finalizers that protect PVCs, PVs and VolumeAttributesClasses while in use. Controllers remove them. */
import { attributesClassProtection, claimProtection, volumeProtection } from '../../../machinery/objects/finalizers.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';

function finalizerFor(request: AdmissionRequest): string | undefined {
  if (isAbout(request, '', 'persistentvolumeclaims', ['CREATE'])) return claimProtection;
  if (isAbout(request, '', 'persistentvolumes', ['CREATE'])) return volumeProtection;
  return isAbout(request, 'storage.k8s.io', 'volumeattributesclasses', ['CREATE']) ? attributesClassProtection : undefined;
}

/** Changes a new object in place. */
export const storageObjectInUseProtection: AdmissionPlugin = {
  name: 'StorageObjectInUseProtection',
  handles: (request) => finalizerFor(request) !== undefined,
  mutate(request) {
    const finalizer = finalizerFor(request);
    if (!request.object || !finalizer) return;
    const { metadata } = request.object;
    if (!metadata.finalizers?.includes(finalizer)) metadata.finalizers = [...(metadata.finalizers ?? []), finalizer];
  },
};
