/** Builds the PersistentVolume for storage on a node's disk. Pure. */

import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../machinery/kinds/kind-types.ts';
import { compareQuantities } from '../../machinery/values/quantity.ts';
import { claimReference, modeOf, provisionedBy } from '../../machinery/volumes/binding.ts';
import { localFinalizer, localProvisioner, localSource, localVolumeOf, onNode } from '../../machinery/volumes/local.ts';
import { desiredReplicaCount } from '../../machinery/volumes/mirrored.ts';
import {
  changedReplicaRecord,
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordText,
} from '../../machinery/volumes/replica-record.ts';
import { initialReplicaAnnotations } from '../../machinery/volumes/replica-status.ts';
import { cloneAnnotations, dataSourceOf } from '../../machinery/volumes/snapshots.ts';
import { trashRetentionAnnotation } from '../../machinery/volumes/trash.ts';
import { ownRetention } from './trash-retention.ts';

/** Derived from the PVC, so that the volume is found again if the create response was lost. */
export const localVolumeName = ({ metadata }: PersistentVolumeClaim) => `pvc-${metadata.uid}`;

/** Undefined if the PVC can have a local volume. */
export function whyNotLocal(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  original: PersistentVolume | undefined,
): string | undefined {
  const { spec } = claim;
  if (spec?.volumeAttributesClassName) return 'node-local volumes do not support VolumeAttributesClass';
  const source = dataSourceOf(claim);
  if (source && !original) return `data source ${source.kind} "${source.name}" does not exist or is not ready`;
  if (original && !localVolumeOf(original)) return `data source ${source?.name} is not a node-local volume`;
  if (original && modeOf(original) !== modeOf(claim)) return `the data source ${source?.name} has volumeMode ${modeOf(original)}`;
  const [requested, needed] = [spec?.resources?.requests?.storage ?? '0', original?.spec?.capacity?.storage ?? '0'];
  if (compareQuantities(requested, needed) < 0)
    return `requested volume size ${requested} is less than the size ${needed} for the source`;
  if (spec?.selector) return 'claim.Spec.Selector is not supported';
  if (storageClass.volumeBindingMode === 'WaitForFirstConsumer') return undefined;
  return 'the StorageClass must have volumeBindingMode WaitForFirstConsumer, because the volume is created on the node of its pod';
}

/** `original`: the source volume. See clone-plan.ts. */
export function localVolumeFor(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  selected: string,
  original?: PersistentVolume,
) {
  const node = (original && localVolumeOf(original)?.node) ?? selected;
  const name = localVolumeName(claim);
  const { mountOptions, reclaimPolicy = 'Delete', metadata } = storageClass;
  const spec: PersistentVolume['spec'] = {
    accessModes: claim.spec?.accessModes ?? [],
    capacity: { storage: claim.spec?.resources?.requests?.storage ?? '0' },
    claimRef: claimReference(claim),
    csi: localSource(name, node, claim.spec?.volumeMode),
    nodeAffinity: onNode(node),
    persistentVolumeReclaimPolicy: reclaimPolicy,
    storageClassName: metadata.name,
    volumeMode: modeOf(claim),
    ...(mountOptions ? { mountOptions } : {}),
  };
  const wanted = desiredReplicaCount(storageClass);
  const second = { type: 'place', node: selected, at: claim.metadata.creationTimestamp ?? '' } as const;
  const record = wanted > 1 && changedReplicaRecord(initialReplicaRecord(node, wanted), second);
  const retention = ownRetention(claim, storageClass);
  const annotations = {
    ...(retention === undefined ? {} : { [trashRetentionAnnotation]: retention }),
    [provisionedBy]: localProvisioner,
    ...(original ? cloneAnnotations(original) : {}),
    ...(wanted > 1 ? initialReplicaAnnotations(node, wanted) : {}),
    ...(record ? { [replicaRecordAnnotation]: replicaRecordText(record) } : {}),
  };
  return { metadata: { name, annotations, finalizers: [localFinalizer] }, spec };
}
