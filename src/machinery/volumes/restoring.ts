/**
 * How a restore or import places a lost volume. The command sets `restoreOn` to the empty string. The scheduler writes the node that it
 * has chosen for the volume's pod. The command sends the data there and removes the annotation, and the pod is bound. Pure.
 */
import type { PersistentVolume } from '../kinds/kind-types.ts';

export const restoreOn = 'kontiki.io/restore-on';
/** The path of the backup that a restore or an import has sent to the volume. */
export const restoredFrom = 'kontiki.io/restored-from';

/** Undefined unless the volume waits for its data. Empty until a node is chosen. */
export const restoreNodeOf = (volume: PersistentVolume | undefined): string | undefined =>
  volume?.metadata.annotations?.[restoreOn];
