/** Admission: gives a PVC without a StorageClass the default class, the newest if there are several. */

import type { PersistentVolumeClaim, StorageClass } from '../../../machinery/kinds/kind-types.ts';
import { defaultClassOf, namesNoClass } from '../../../machinery/objects/storage-classes.ts';
import { storedList } from '../../objects/lookups.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin } from '../types.ts';

/** Mutates a new PVC in place. An empty name means no class and is kept. */
export const defaultStorageClass: AdmissionPlugin = {
  name: 'DefaultStorageClass',
  handles: (request) => isAbout(request, '', 'persistentvolumeclaims', ['CREATE']),
  mutate({ object }, { store }) {
    const claim = object as PersistentVolumeClaim;
    if (!claim.spec || !namesNoClass(claim)) return;
    const found = defaultClassOf(storedList<StorageClass>(store, 'storage.k8s.io/storageclasses'));
    if (found) claim.spec.storageClassName = found.metadata.name;
  },
};
