/**
 * The trash for volumes on the nodes' own disks (docs/adr/0043-volume-trash.md). The PV controller writes the retention to the PersistentVolume.
 * When that is deleted, agents keep its file for so long. A restore creates the PersistentVolume again and names the file in an annotation. Pure.
 */
import type { PersistentVolume } from '../kinds/kind-types.ts';
import { periodMs } from '../settings/schema-check.ts';

/** The StorageClass parameter. The cluster setting `volumes.trashRetention` takes the same values. */
export const trashRetentionParameter = 'trashRetention';
export const trashRetentionAnnotation = 'kontiki.io/trash-retention';
export const defaultTrashRetention = '7d';
export const noTrash = '0';
/** The annotation of a restored PersistentVolume, with the handle under which its file is in the trash. */
export const fromTrash = 'kontiki.io/from-trash';
/** The annotation of a PV from the trash, with the uid of the first PV that had its data. */
export const originalUid = 'kontiki.io/original-uid';
/** The agent's path that lists its trash. No PersistentVolume can be named `-`. */
export const agentTrashPath = '/volumes/-/trash';

/** Milliseconds; undefined for invalid text. */
export const trashRetentionFrom = (text: string): number | undefined => (text === noTrash ? 0 : periodMs(text));

/** A missing or invalid annotation never turns the trash off. */
export function trashRetentionOf({ metadata }: PersistentVolume): number {
  return trashRetentionFrom(metadata.annotations?.[trashRetentionAnnotation] ?? '') ?? periodMs(defaultTrashRetention)!;
}

/** Whether the volume was explicitly deleted and no PVC is bound to it. Its absence from a list proves neither. */
export function isDeleted({ metadata, status }: PersistentVolume): boolean {
  return metadata.deletionTimestamp !== undefined && status?.phase !== 'Bound';
}
