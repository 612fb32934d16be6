/**
 * Plans the next step for a snapshot of a built-in volume. Its handle is the name of the PersistentVolume with its data, and any
 * number of contents may have that handle. Pure.
 */
import { keyOf } from '../../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { quantityValue } from '../../../machinery/values/quantity.ts';
import { modeOf, provisionedBy } from '../../../machinery/volumes/binding.ts';
import {
  isProvisioned,
  localDriver,
  localFinalizer,
  localProvisioner,
  localSize,
  localSource,
  localVolumeOf,
  onNode,
} from '../../../machinery/volumes/local.ts';
import * as s from '../../../machinery/volumes/snapshots.ts';
import { contentFinalizer, driverOf, isEnding } from '../source.ts';

export interface Binding {
  content: s.VolumeSnapshotContent;
  /** Undefined: it is gone, or not bound yet. */
  snapshot: s.VolumeSnapshot | undefined;
}

export type ContentPlan =
  | { step: 'none' }
  | { step: 'protect' }
  | { step: 'take'; volume: PersistentVolume }
  | { step: 'fail'; message: string }
  | { step: 'report'; volume: PersistentVolume };

/** Undefined for the contents of other drivers. */
export function handleOf({ spec, status }: s.VolumeSnapshotContent): string | undefined {
  if (driverOf(spec) !== localDriver) return undefined;
  return spec.source.snapshotHandle ?? status?.snapshotHandle ?? `snapshot-${spec.volumeSnapshotRef.uid}`;
}

/** The API accepts any text as a handle. */
export const isHandle = (text: string): boolean => /^snapshot-[\w-]+$/.test(text);

/** False for the volume of a PVC, which a content must neither expose nor delete. */
export const holdsSnapshot = (volume: PersistentVolume): boolean => s.isSnapshot(volume) && localVolumeOf(volume) !== undefined;

/** The content whose deletion frees the data. No other content may still need it. */
export function freeingContent(bindings: readonly Binding[]): s.VolumeSnapshotContent | undefined {
  if (!bindings.every(({ content, snapshot }) => isEnding(content, snapshot))) return undefined;
  return bindings.find(({ content }) => content.spec.deletionPolicy === 'Delete')?.content;
}

/** For a content that is not ending. `volume`: the snapshot's. `ofClaim`: those that reference the PVC to be snapshotted. */
export function planContent(
  { content, snapshot }: Binding,
  volume: PersistentVolume | undefined,
  ofClaim: readonly PersistentVolume[],
): ContentPlan {
  const { metadata, spec, status } = content;
  if (!metadata.deletionTimestamp && !metadata.finalizers?.includes(contentFinalizer)) return { step: 'protect' };
  if (volume) return { step: 'report', volume };

  const { snapshotHandle, volumeHandle } = spec.source;
  if (snapshotHandle !== undefined) return { step: 'fail', message: `no snapshot has the handle "${snapshotHandle}"` };
  // A second attempt would present other data as this snapshot.
  if (status?.creationTime || snapshot?.status?.creationTime)
    return { step: 'fail', message: 'the PersistentVolume with the data of this snapshot was deleted' };
  if (!snapshot || snapshot.metadata.deletionTimestamp) return { step: 'none' };

  const original = ofClaim.find((each) => !s.isSnapshot(each) && localVolumeOf(each)?.handle === volumeHandle);
  if (!original) return { step: 'fail', message: `its PVC does not have the built-in volume "${volumeHandle}"` };
  return { step: 'take', volume: volumeFor(snapshot, original) };
}

function volumeFor({ metadata }: s.VolumeSnapshot, original: PersistentVolume): PersistentVolume {
  const { name, namespace = '', uid = '' } = metadata;
  const { node } = localVolumeOf(original)!;
  const handle = `snapshot-${uid}`;
  const volumeMode = modeOf(original);
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: {
      name: handle,
      annotations: { [provisionedBy]: localProvisioner, ...s.cloneAnnotations(original) },
      finalizers: [localFinalizer],
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: original.spec?.capacity ?? {},
      claimRef: { apiVersion: `${s.snapshotGroup}/v1`, kind: s.volumeSnapshots.kind, name, namespace, uid },
      csi: localSource(handle, node, volumeMode),
      nodeAffinity: onNode(node),
      persistentVolumeReclaimPolicy: 'Delete',
      volumeMode,
    },
  };
}

/** The annotations that say which names the volume matches as a data source. `namesake`: has the name in its claimRef. */
export function namesOf(
  { spec }: PersistentVolume,
  namesake: s.VolumeSnapshot | undefined,
  bindings: readonly Binding[],
): Record<string, string | null> {
  const { uid } = spec?.claimRef ?? {};
  const aliases = bindings.flatMap(({ snapshot }) => (snapshot && snapshot.metadata.uid !== uid ? keyOf(snapshot) : []));
  return {
    [s.snapshotDeleted]: namesake?.metadata.uid === uid ? null : 'true',
    [s.snapshotAliases]: aliases.sort().join() || null,
  };
}

/** The handle appears only once the data is copied: backup tools let the application write again when they see it. */
export function readyStatus(
  { spec, status }: s.VolumeSnapshotContent,
  volume: PersistentVolume,
  nowMs: number,
): s.VolumeSnapshotContent['status'] {
  const { name, annotations, creationTimestamp } = volume.metadata;
  const { error: _, ...known } = status ?? {};
  if (!isProvisioned(volume) || volume.status?.phase !== 'Bound') return { ...known, readyToUse: false };

  const takenMs = spec.source.snapshotHandle ? Date.parse(creationTimestamp ?? '') : Math.round(nowMs);
  // The time is in nanoseconds, which a double does not hold exactly.
  const creationTime = status?.creationTime ?? BigInt(takenMs) * 1_000_000n;
  // Tools request this size for the PVC, which may be no smaller than the capacity.
  const restoreSize = Math.max(Number(annotations?.[localSize]), quantityValue(volume.spec?.capacity?.storage ?? '0'));
  return { readyToUse: true, creationTime, restoreSize, snapshotHandle: name };
}
