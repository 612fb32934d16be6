/** Decides how long a volume's data stays in the trash. Agents read neither PVCs, classes nor settings, so the volume carries the result. Pure. */
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../machinery/kinds/kind-types.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { isSnapshot } from '../../machinery/volumes/snapshots.ts';
import {
  defaultTrashRetention,
  noTrash,
  trashRetentionAnnotation,
  trashRetentionParameter,
} from '../../machinery/volumes/trash.ts';

/** The retention that overrides the cluster's; undefined when there is none. */
export function ownRetention(claim: PersistentVolumeClaim, storageClass: StorageClass | undefined): string | undefined {
  return isEphemeral(claim) ? noTrash : storageClass?.parameters?.[trashRetentionParameter];
}

/** A StatefulSet that scales down also makes the pod the owner of its PVCs. But their names end with the pod's name. */
function isEphemeral({ metadata: { name, ownerReferences = [] } }: PersistentVolumeClaim): boolean {
  return ownerReferences.some(
    (owner) => owner.controller && owner.kind === 'Pod' && name.startsWith(`${owner.name}-`) && !name.endsWith(`-${owner.name}`),
  );
}

/**
 * A merge patch for the volume's annotations; undefined when they are right. While the PVC exists, only an override is written, since its class may
 * be deleted together with it. The cluster's value is written when the PVC is gone.
 */
export function retentionChange(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim | undefined,
  storageClass: StorageClass | undefined,
  ofCluster = defaultTrashRetention,
): Record<string, string | null> | undefined {
  if (!localVolumeOf(volume) || isSnapshot(volume) || !volume.spec?.claimRef?.uid) return undefined;

  const present = volume.metadata.annotations?.[trashRetentionAnnotation];
  // A rolled-back restore returns its volumes to the trash, regardless of the current settings.
  if (present !== undefined && volume.metadata.deletionTimestamp) return undefined;

  const changeTo = (wanted: string | undefined) =>
    wanted === present ? undefined : { [trashRetentionAnnotation]: wanted ?? null };
  if (!claim) return changeTo(present ?? (ofCluster === defaultTrashRetention ? undefined : ofCluster));
  // Without the class, the annotation is all that is left of its override.
  if (!storageClass) return changeTo(ownRetention(claim, undefined) ?? present);
  return changeTo(ownRetention(claim, storageClass));
}
