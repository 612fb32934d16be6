/** ReadWriteMany and ReadOnlyMany on the built-in classes: many pods, but one node at a time. Pure. */
import type { PersistentVolume, PersistentVolumeClaim } from '../kinds/kind-types.ts';
import { localVolumeOf } from './local.ts';

/** The access mode that requests several nodes, if any. */
export const sharedModeOf = ({ spec }: PersistentVolume | PersistentVolumeClaim): string | undefined =>
  ['ReadWriteMany', 'ReadOnlyMany'].find((mode) => spec?.accessModes?.includes(mode));

export const isSharedOnOneNode = (volume: PersistentVolume): boolean =>
  sharedModeOf(volume) !== undefined && localVolumeOf(volume) !== undefined;

export const oneNodeWarning = (mode: string, className: string): string =>
  `StorageClass ${className} provides ${mode} on one node at a time: all pods that use such a volume run on the same node. ` +
  'To spread them over nodes, use NFS or a CSI driver';
