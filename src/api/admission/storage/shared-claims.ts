/** Admission: warns that a built-in StorageClass keeps the pods of a ReadWriteMany PVC on one node. */

import type { PersistentVolumeClaim, StorageClass } from '../../../machinery/kinds/kind-types.ts';
import { storageClassOf } from '../../../machinery/objects/storage-classes.ts';
import { localProvisioner } from '../../../machinery/volumes/local.ts';
import { oneNodeWarning, sharedModeOf } from '../../../machinery/volumes/shared.ts';
import { storedObject } from '../../objects/lookups.ts';
import { isAbout, warn } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

export const sharedClaims: AdmissionPlugin = {
  name: 'SharedClaims',
  handles: (request) => isAbout(request, '', 'persistentvolumeclaims', ['CREATE']),
  validate(request, { store }) {
    const claim = request.object as PersistentVolumeClaim;
    const mode = sharedModeOf(claim);
    if (!mode || claim.spec?.volumeName || claim.spec?.selector) return;

    const className = storageClassOf(claim);
    const storageClass = storedObject<StorageClass>(store, 'storage.k8s.io/storageclasses', className);
    if (storageClass?.provisioner === localProvisioner) warn(request, oneNodeWarning(mode, className));
  },
};
