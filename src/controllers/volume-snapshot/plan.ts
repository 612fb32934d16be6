/**
 * Plans the next step for a VolumeSnapshot of any driver. Names and annotations match the upstream snapshot controller, so that
 * either can take over. Pure. Source: Kubernetes documentation, "Volume Snapshots".
 */
import { formatBytes } from '../../machinery/values/quantity.ts';
import { modeOf } from '../../machinery/volumes/binding.ts';
import { localDriver } from '../../machinery/volumes/local.ts';
import {
  snapshotGroup,
  type VolumeSnapshot,
  type VolumeSnapshotContent,
  volumeSnapshots,
} from '../../machinery/volumes/snapshots.ts';
import { contentAnnotations } from './secrets.ts';
import {
  beingDeleted,
  boundFinalizer,
  contentFinalizer,
  driverOf,
  isNeeded,
  isOf,
  type Known,
  type Source,
  sourceOf,
  upstreamFinalizer,
} from './source.ts';

export type Plan =
  | { step: 'none' }
  | { step: 'refuse'; reason: string; message: string }
  | { step: 'name-class'; name: string }
  | { step: 'protect' }
  | ({ step: 'make' } & Source)
  /** A pre-existing content for this snapshot. */
  | { step: 'bind'; content: VolumeSnapshotContent }
  | { step: 'report'; content: VolumeSnapshotContent }
  /** Deleted, but a PVC still needs it. */
  | { step: 'wait' }
  /** Gives the content the annotation `beingDeleted`. */
  | { step: 'mark'; content: VolumeSnapshotContent }
  | { step: 'delete'; content: VolumeSnapshotContent }
  | { step: 'release' };

const contentMissing: Plan = { step: 'refuse', reason: 'SnapshotContentMissing', message: 'VolumeSnapshotContent is missing' };

export function planSnapshot(snapshot: VolumeSnapshot, known: Known): Plan {
  const { metadata, spec, status } = snapshot;
  const content = known.contents.find((each) => isOf(each, snapshot));
  if (metadata.deletionTimestamp) return planEnd(snapshot, content, known);

  const protectedOr = (plan: Plan): Plan => (metadata.finalizers?.includes(boundFinalizer) ? plan : { step: 'protect' });
  if (content) return protectedOr({ step: 'report', content });

  const named = spec.source.volumeSnapshotContentName;
  if (named) {
    const given = known.contents.find((each) => each.metadata.name === named);
    if (!given) return contentMissing;
    const { name, namespace, uid } = given.spec.volumeSnapshotRef;
    if (name === metadata.name && namespace === metadata.namespace && !uid) return protectedOr({ step: 'bind', content: given });
    const message = `VolumeSnapshotContent [${named}] is bound to a different snapshot`;
    return { step: 'refuse', reason: 'SnapshotContentMisbound', message };
  }

  // A second content could have other data, or the policy Delete where the first had Retain.
  if (status?.boundVolumeSnapshotContentName) return contentMissing;
  const source = sourceOf(snapshot, known);
  if ('message' in source) return { step: 'refuse', reason: 'SnapshotContentCreationFailed', message: source.message };
  return protectedOr({ step: 'make', ...source });
}

function planEnd(snapshot: VolumeSnapshot, content: VolumeSnapshotContent | undefined, { claims }: Known): Plan {
  if (!snapshot.metadata.finalizers?.some((each) => each === boundFinalizer || each === upstreamFinalizer))
    return { step: 'none' };
  if (!content) return { step: 'release' };
  if (isNeeded(snapshot, claims)) return { step: 'wait' };

  if (content.metadata.annotations?.[beingDeleted] === undefined) return { step: 'mark', content };
  if (content.spec.deletionPolicy === 'Retain') return { step: 'release' };
  return content.metadata.deletionTimestamp ? { step: 'none' } : { step: 'delete', content };
}

/**
 * The step for a snapshot that the upstream controller has had time for. That controller ignores a snapshot whose class it cannot
 * find, and may itself be down, or be another program of that name. Built-in volumes do not depend on it then.
 */
export function planBesideUpstream(snapshot: VolumeSnapshot, known: Known): Plan {
  const { metadata, spec, status } = snapshot;
  if (metadata.finalizers?.includes(upstreamFinalizer)) return { step: 'none' };

  const content = known.contents.find(
    (each) => isOf(each, snapshot) || each.metadata.name === spec.source.volumeSnapshotContentName,
  );
  const source = sourceOf(snapshot, known);
  const snapshotClass = 'message' in source ? undefined : source.snapshotClass;
  const name = content ? content.spec.volumeSnapshotClassName : snapshotClass?.metadata.name;
  const lacksClass = spec.source.persistentVolumeClaimName && !spec.volumeSnapshotClassName;
  if (lacksClass && name) return { step: 'name-class', name };

  const owner = content?.spec ?? snapshotClass;
  const plan = planSnapshot(snapshot, known);
  if (plan.step === 'release' && !content) return plan;
  // Each controller would keep replacing the other's error.
  const isOnlyError = plan.step === 'refuse' || (plan.step === 'report' && status?.readyToUse === content?.status?.readyToUse);
  return owner && driverOf(owner) === localDriver && !isOnlyError ? plan : { step: 'none' };
}

export const contentNameOf = ({ metadata, spec }: VolumeSnapshot): string =>
  spec.source.volumeSnapshotContentName ?? `snapcontent-${metadata.uid}`;

/** Throws an Error if the class has an incomplete secret reference. */
export function contentOf(
  snapshot: VolumeSnapshot,
  { snapshotClass, original }: Source,
): Omit<VolumeSnapshotContent, 'apiVersion' | 'kind'> {
  const { name, namespace = '', uid = '' } = snapshot.metadata;
  const annotations = contentAnnotations(snapshotClass, snapshot);
  return {
    metadata: { name: contentNameOf(snapshot), annotations, finalizers: [contentFinalizer] },
    spec: {
      deletionPolicy: snapshotClass.deletionPolicy,
      driver: driverOf(snapshotClass),
      source: { volumeHandle: original.spec!.csi!.volumeHandle },
      sourceVolumeMode: modeOf(original),
      volumeSnapshotClassName: snapshotClass.metadata.name,
      volumeSnapshotRef: { apiVersion: `${snapshotGroup}/v1`, kind: volumeSnapshots.kind, name, namespace, uid },
    },
  };
}

export function snapshotStatus({ metadata, status = {} }: VolumeSnapshotContent): VolumeSnapshot['status'] {
  const { creationTime, restoreSize, readyToUse = false, error } = status;
  return {
    boundVolumeSnapshotContentName: metadata.name,
    readyToUse,
    ...(creationTime ? { creationTime: new Date(Number(creationTime) / 1e6).toISOString().replace(/\.\d+/, '') } : {}),
    ...(restoreSize ? { restoreSize: formatBytes(restoreSize) } : {}),
    ...(error ? { error } : {}),
  };
}
