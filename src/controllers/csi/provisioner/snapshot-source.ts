/** Checks whether a PVC can be restored from a snapshot of its driver. Pure. */
import type { PersistentVolumeClaim } from '../../../machinery/kinds/kind-types.ts';
import { compareQuantities } from '../../../machinery/values/quantity.ts';
import { modeOf } from '../../../machinery/volumes/binding.ts';
import type { VolumeSnapshot, VolumeSnapshotContent } from '../../../machinery/volumes/snapshots.ts';

const allowsOtherMode = 'snapshot.storage.kubernetes.io/allow-volume-mode-change';

interface Restoring {
  claim: PersistentVolumeClaim;
  snapshot: VolumeSnapshot;
  content: VolumeSnapshotContent | undefined;
  driver: string;
}

/** The snapshot handle. Throws an Error with the reason if the PVC cannot be restored from it. */
export function handleOfSnapshot({ claim, snapshot, content, driver }: Restoring): string {
  const { name } = snapshot.metadata;
  const handle = content?.status?.snapshotHandle;
  if (!content || !handle || !snapshot.status?.readyToUse) throw new Error(`snapshot ${name} is not Ready`);
  if (content.spec.driver !== driver) throw new Error(`snapshot ${name} belongs to driver ${content.spec.driver}, not ${driver}`);
  const mode = content.spec.sourceVolumeMode;
  if (mode && mode !== modeOf(claim) && content.metadata.annotations?.[allowsOtherMode] !== 'true') {
    const why = `${allowsOtherMode} annotation is not present on snapshotcontent ${content.metadata.name}`;
    throw new Error(`the PVC changes the volumeMode of the source (${mode}) without permission: ${why}`);
  }
  const [requested, needed] = [claim.spec?.resources?.requests?.storage ?? '0', snapshot.status.restoreSize ?? '0'];
  if (compareQuantities(requested, needed) < 0)
    throw new Error(`requested volume size ${requested} is less than the size ${needed} for the source snapshot ${name}`);
  return handle;
}
