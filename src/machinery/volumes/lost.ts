/** Volumes of machines' own disks whose data are nowhere in the cluster any more, and what can be done. Pure. */
import type { PersistentVolume } from '../kind-types.ts';
import { copiesOf } from './copies.ts';
import { isMade, localVolumeOf } from './local.ts';
import { moveOf } from './moving.ts';

/** The annotation by which an agent says that its disk does not have the volume, as after the data folder was wiped. */
export const missingFile = 'kontiki.io/missing';

/** Reads like "the volume …"; undefined when the volume is where it should be. */
export function lossOf(volume: PersistentVolume, hasNode: (name: string) => boolean): string | undefined {
  const { node } = localVolumeOf(volume) ?? {};
  if (node === undefined || !isMade(volume) || moveOf(volume)) return undefined;
  // The leader soon lets another machine answer for the volume.
  if (copiesOf(volume)?.current.some((other) => other !== node && hasNode(other))) return undefined;
  if (!hasNode(node)) return `was on the disk of ${node}, which was removed from the cluster`;
  return isMissing(volume) ? wiped(node) : undefined;
}

export const wiped = (node: string): string =>
  `is missing from the disk of ${node}, for example because its data directory was wiped`;

/** The reason of the event that tells the owner of the claim. */
export const volumeLost = 'VolumeLost';
export const lossEvent = (loss: string, claim: string): string =>
  `The volume ${loss}: run kontiki why pvc/${claim} for recovery options`;

export const isMissing = ({ metadata }: PersistentVolume): boolean => metadata.annotations?.[missingFile] !== undefined;

/** What the owner of the claim can do. */
export const lossCures = (namespace: string, claim: string): string[] => [
  `import the volume file from the old disk, or a backup (kontiki volume import ${claim} FILE -n ${namespace})`,
  'delete and recreate the PVC to start with an empty volume',
];
