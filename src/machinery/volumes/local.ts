/**
 * The class, PersistentVolumes and annotations of node-local volumes. The leader creates the PersistentVolume; the node's agent
 * creates, grows and removes the file system and reports its size in an annotation.
 */
import type { PersistentVolume } from '../kinds/kind-types.ts';
import { replicaRecordOf } from './replica-record.ts';

export const localClassName = 'local';
export const localProvisioner = 'kontiki.io/local';
/** The driver name in a PersistentVolume, which may not contain a slash. */
export const localDriver = 'local.kontiki.io';
/** Keeps the object until the agent has removed the files. */
export const localFinalizer = 'kontiki.io/local-volume';
/** The file system's size in bytes, written by the agent once it exists. */
export const localSize = 'kontiki.io/local-size';
/** Used space as a quantity, updated periodically by the agent while a pod uses the volume. */
export const usedSize = 'kontiki.io/used';
/** The volume is created by `kontiki volume backup restore` instead of empty. */
export const awaitsBackup = 'kontiki.io/awaits-backup';
/** The value of `awaitsBackup` for an upload that may be interrupted for days. */
export const resumable = 'resumable';
/** With this annotation of a PVC set to `None`, a pod's fsGroup changes no file of its volume. */
export const fsGroupPolicy = 'kontiki.io/fs-group-policy';
/** The requested new size of the volume. */
export const wantedSize = 'kontiki.io/wanted-size';
/**
 * The PVC annotation in which the scheduler lists the same pod's new PVCs, comma-separated. Their volumes are provisioned on one
 * node, or together on another.
 */
export const madeWith = 'kontiki.io/made-with';
const nodeAttribute = 'node';
const hostnameLabel = 'kubernetes.io/hostname';

/** The suffix of raw block volume handles. */
export const rawSuffix = '.raw';

/** Never a path: the API accepts any text as a handle. */
export function volumeFileName(handle: string): string {
  const name = handle.replaceAll('/', '%2F');
  return name.endsWith(rawSuffix) ? name : `${name}.ext4`;
}

export function localSource(name: string, node: string, volumeMode?: string) {
  const source = { driver: localDriver, volumeAttributes: { [nodeAttribute]: node } };
  if (volumeMode === 'Block') return { ...source, volumeHandle: name + rawSuffix };
  return { ...source, volumeHandle: name, fsType: 'ext4' };
}

/** Undefined for other volume types. For a replicated volume, `node` is the primary: the writer, or else the first replica. */
export function localVolumeOf(volume: PersistentVolume): { handle: string; node: string } | undefined {
  const { spec } = volume;
  if (spec?.csi?.driver !== localDriver) return undefined;
  const { writer, current = [] } = replicaRecordOf(volume) ?? {};
  const serving = writer ?? current[0];
  if (serving !== undefined) return { handle: spec.csi.volumeHandle, node: serving };
  // The source is immutable, so after a move only the node affinity has the volume's location.
  const [term] = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const [source] = term?.matchExpressions?.find(({ key }) => key === hostnameLabel)?.values ?? [];
  return { handle: spec.csi.volumeHandle, node: source ?? spec.csi.volumeAttributes?.[nodeAttribute] ?? '' };
}

/** A node affinity for exactly these nodes. */
export function onNode(...nodes: readonly string[]) {
  const matchExpressions = [{ key: hostnameLabel, operator: 'In', values: [...nodes] }];
  return { required: { nodeSelectorTerms: [{ matchExpressions }] } };
}

/** The volume is being restored and cannot be used yet. */
export function isAwaitingBackup(volume: PersistentVolume): boolean {
  return volume.metadata.annotations?.[awaitsBackup] !== undefined && !isProvisioned(volume);
}

/** Whether the agent has created the volume. */
export function isProvisioned({ metadata }: PersistentVolume): boolean {
  return metadata.annotations?.[localSize] !== undefined;
}

/** Smaller volumes are fully allocated from the start. */
export const sparseMin = 64 << 20;
export const isSparse = (bytes: number): boolean => bytes > sparseMin;
