/**
 * Volumes on the machines' own disks: what their class, PersistentVolumes and annotations say. The leader plans such a volume as a
 * PersistentVolume, the agent of its machine makes, grows and removes the file system and tells by an annotation how large it is.
 */
import type { PersistentVolume } from '../kind-types.ts';
import { copiesOf } from './copies.ts';

export const localClassName = 'local';
export const localProvisioner = 'kontiki.io/local';
/** The driver's name as it stands in a PersistentVolume, where a name may have no slash. */
export const localDriver = 'local.kontiki.io';
/** Keeps the object until the agent has removed the files. */
export const localFinalizer = 'kontiki.io/local-volume';
/** Bytes of the file system, written by the agent when it stands. */
export const localSize = 'kontiki.io/local-size';
/** How much of the volume is in use, as a quantity; written by the agent from time to time while a pod uses it. */
export const usedSize = 'kontiki.io/used';
/** The volume is made by `kontiki volume restore`, not as an empty one. */
export const awaitsBackup = 'kontiki.io/awaits-backup';
/** The requested new size of the volume. */
export const wantedSize = 'kontiki.io/wanted-size';
/**
 * The annotation in which the scheduler tells a claim the new claims of the same pod, separated by commas. They get their volumes on one machine,
 * or on another one together.
 */
export const madeWith = 'kontiki.io/made-with';
const nodeAttribute = 'node';
const hostnameLabel = 'kubernetes.io/hostname';

/** The handles of volumes without a file system end with it. */
export const rawSuffix = '.raw';
/** The name of a volume's file on a machine's disk. */
export const volumeFileName = (handle: string): string => (handle.endsWith(rawSuffix) ? handle : `${handle}.ext4`);

export function localSource(name: string, node: string, volumeMode?: string) {
  const place = { driver: localDriver, volumeAttributes: { [nodeAttribute]: node } };
  if (volumeMode === 'Block') return { ...place, volumeHandle: name + rawSuffix };
  return { ...place, volumeHandle: name, fsType: 'ext4' };
}

/** Undefined for volumes of other sorts. Of the machines that have a mirrored volume, one answers for it: the writer, or else the first. */
export function localVolumeOf(volume: PersistentVolume): { handle: string; node: string } | undefined {
  const { spec } = volume;
  if (spec?.csi?.driver !== localDriver) return undefined;
  const { writer, current = [] } = copiesOf(volume) ?? {};
  const answering = writer ?? current[0];
  if (answering !== undefined) return { handle: spec.csi.volumeHandle, node: answering };
  // The source cannot change, so after a move only the affinity tells where the volume is.
  const [term] = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const [place] = term?.matchExpressions?.find(({ key }) => key === hostnameLabel)?.values ?? [];
  return { handle: spec.csi.volumeHandle, node: place ?? spec.csi.volumeAttributes?.[nodeAttribute] ?? '' };
}

/** Lets pods use a volume on these nodes alone. */
export function onNode(...nodes: readonly string[]) {
  const matchExpressions = [{ key: hostnameLabel, operator: 'In', values: [...nodes] }];
  return { required: { nodeSelectorTerms: [{ matchExpressions }] } };
}

/** It is being restored, so nobody can have it yet. */
export function isAwaitingBackup(volume: PersistentVolume): boolean {
  return volume.metadata.annotations?.[awaitsBackup] !== undefined && !isMade(volume);
}

/** Whether the agent has made it. */
export function isMade({ metadata }: PersistentVolume): boolean {
  return metadata.annotations?.[localSize] !== undefined;
}
