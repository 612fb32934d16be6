/**
 * Plans the next step for the VolumeSnapshotContent of a CSI driver. Names and annotations match the upstream sidecar, so that
 * either can take over. Pure.
 */

import type { VolumeSnapshot, VolumeSnapshotContent } from '../../../machinery/volumes/snapshots.ts';
import type { CsiSnapshot } from '../../../protocols/csi/calls.ts';
import { contentFinalizer, isEnding } from '../../volume-snapshot/source.ts';

/** The driver may have started this snapshot, so it must be queried before the content is deleted. */
export const beingCreated = 'snapshot.storage.kubernetes.io/volumesnapshot-being-created';

export type ContentPlan =
  | { step: 'none' }
  | { step: 'protect' }
  | { step: 'create'; volumeHandle: string }
  /** A pre-provisioned snapshot. */
  | { step: 'poll'; handle: string }
  /** The driver is queried for a missing handle first. */
  | { step: 'delete'; handle: string | undefined }
  | { step: 'release' };

/** `snapshot`: the one that the content is bound to. */
export function planContent(content: VolumeSnapshotContent, snapshot: VolumeSnapshot | undefined): ContentPlan {
  const { metadata, spec, status } = content;
  const isProtected = metadata.finalizers?.includes(contentFinalizer) === true;
  const { volumeHandle, snapshotHandle } = spec.source;
  const handle = status?.snapshotHandle ?? snapshotHandle;
  if (metadata.deletionTimestamp) {
    // Deleting only the content would break its snapshot.
    if (!isProtected || !isEnding(content, snapshot)) return { step: 'none' };
    const mayExist = handle !== undefined || metadata.annotations?.[beingCreated] !== undefined;
    return spec.deletionPolicy === 'Delete' && mayExist ? { step: 'delete', handle } : { step: 'release' };
  }
  if (!isProtected) return { step: 'protect' };
  if (status?.readyToUse) return { step: 'none' };
  if (volumeHandle) return { step: 'create', volumeHandle };
  return snapshotHandle ? { step: 'poll', handle: snapshotHandle } : { step: 'none' };
}

/** Deterministic, so a retry finds the first call's snapshot. */
export const snapshotNameOf = ({ spec }: VolumeSnapshotContent) => `snapshot-${spec.volumeSnapshotRef.uid}`;

export function contentStatus({ snapshotId, creationTime, sizeBytes = 0, readyToUse = false }: CsiSnapshot, nowMs: number) {
  const { seconds, nanos = 0 } = creationTime ?? {};
  // The time is in nanoseconds, which a double does not hold exactly.
  const createdNs = seconds ? BigInt(seconds) * 1_000_000_000n + BigInt(nanos) : BigInt(Math.round(nowMs)) * 1_000_000n;
  return { snapshotHandle: snapshotId ?? '', creationTime: createdNs, restoreSize: sizeBytes, readyToUse };
}
