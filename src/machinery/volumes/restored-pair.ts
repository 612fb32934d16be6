/** What a restored PVC and its PV are, whichever way their data comes back. See docs/adr/0120-restored-pvcs.md. Pure. */

import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../kinds/kind-types.ts';
import type { OwnerReference } from '../kinds/types.ts';
import { classAnnotation, storageClassOf } from '../objects/storage-classes.ts';
import { entriesOf } from '../patches/apply/managers.ts';
import { compareQuantities, formatBytes, quantityValue } from '../values/quantity.ts';
import { backupRequest, backupUid, backupWanted } from './backups.ts';
import { boundByController, provisionedBy } from './binding.ts';
import { awaitsBackup, localFinalizer, localProvisioner, localSource, madeWith, onNode } from './local.ts';
import { desiredReplicaCount } from './mirrored.ts';
import {
  nextLineage,
  type ReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from './replica-record.ts';
import { initialReplicaAnnotations } from './replica-status.ts';
import { restoredFrom } from './restoring.ts';
import { fromTrash, originalUid } from './trash.ts';
import { lastingAnnotations } from './volume-summary.ts';

export interface VolumePair {
  claim: PersistentVolumeClaim;
  volume: PersistentVolume;
}

/** `id` is random. A new handle is made of it, so that no stale replica is mistaken for a current one. */
export type DataOrigin =
  /** The PV keeps its name and its backups, so that every old version of the PVC resolves to its latest data. */
  | { type: 'trash'; id: string; handle: string; bytes: number }
  /** A new PV. `path`: of the backup in its target; a file has none. */
  | { type: 'upload'; id: string; bytes: number; path?: string }
  /** Both objects exist and have lost only their data, as after the restore of the state. `at`: the time. */
  | { type: 'refill'; at: string };

export interface RestoreOptions {
  node: string;
  /** Makes it a copy under this name. */
  copyName?: string;
  /** Decides the replicas, reclaim policy and mount options, instead of the former PV. Without a name, the class stays. */
  storageClass?: Partial<StorageClass>;
  /** The garbage collector would delete a PVC whose owner is gone. Default: the caller brings back all owners. */
  keepsOwner?: (owner: OwnerReference) => boolean;
}

type Annotations = Record<string, string>;

/** A file system is at most this much larger than its PV says. */
const roundingBytes = 1 << 20;

/** `omitted`: what the PVC had and does not get back, for its owner to read. */
export function restoredPair(
  former: VolumePair,
  origin: DataOrigin,
  options: RestoreOptions,
): VolumePair & { omitted: string[] } {
  if (origin.type === 'refill') return { ...former, volume: refilled(former.volume, options.node, origin.at), omitted: [] };

  const volume = newVolume(former, origin, options);
  if (options.copyName) return { claim: copiedClaim(former.claim, options.copyName, volume), volume, omitted: [] };

  const { keepsOwner = () => true } = options;
  const { name, ownerReferences = [] } = former.claim.metadata;
  const gone = ownerReferences.filter((owner) => !keepsOwner(owner));
  return {
    claim: ownClaim(former.claim, ownerReferences.filter(keepsOwner), volume),
    volume,
    omitted: gone.map((owner) => `PVC ${name} comes back without its owner ${owner.kind} ${owner.name}, which was not found`),
  };
}

/** As much of a PVC as its PV tells. */
export function claimImpliedBy({ metadata, spec = {} }: PersistentVolume): PersistentVolumeClaim {
  const { claimRef, accessModes, storageClassName, volumeMode, capacity } = spec;
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: claimRef?.name ?? '', namespace: claimRef?.namespace, uid: claimRef?.uid },
    spec: { accessModes, storageClassName, volumeMode, volumeName: metadata.name, resources: { requests: capacity } },
  };
}

const only = (annotations: Annotations | undefined, isKept: (key: string) => boolean): Annotations =>
  Object.fromEntries(Object.entries(annotations ?? {}).filter(([key]) => isKept(key)));

/** The others describe its binding to one volume, or request a single backup. */
export function ownClaimAnnotations({ metadata }: PersistentVolumeClaim): Annotations {
  const isOfBinding = (key: string) => /^(pv|volume|volume\.beta)\.kubernetes\.io\//.test(key) && key !== classAnnotation;
  return only(metadata.annotations, (key) => !isOfBinding(key) && key !== madeWith && key !== backupRequest);
}

export const ownVolumeAnnotations = ({ metadata }: PersistentVolume): Annotations =>
  only(metadata.annotations, (key) => !key.startsWith('kontiki.io/') && key !== boundByController);

function ownClaim(former: PersistentVolumeClaim, owners: OwnerReference[], volume: PersistentVolume): PersistentVolumeClaim {
  const { name, namespace, labels, finalizers } = former.metadata;
  const { storageClassName, capacity } = volume.spec!;
  const annotations = ownClaimAnnotations(former);
  const spec = { resources: { requests: capacity }, ...former.spec, volumeName: volume.metadata.name };
  if (storageClassName !== storageClassOf(former)) {
    spec.storageClassName = storageClassName;
    delete annotations[classAnnotation];
  }

  const metadata = {
    name,
    namespace,
    labels,
    annotations,
    ownerReferences: owners.length > 0 ? owners : undefined,
    // Kubernetes' controllers add theirs again where they apply.
    finalizers: finalizers?.filter((finalizer) => !/(^|\.)(kubernetes|kontiki)\.io\//.test(finalizer)),
    managedFields: entriesOf(former).filter(({ subresource }) => subresource !== 'status'),
  };
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec };
}

/** A copy gets only the choice of backups. With the rest, Helm or an operator would take it for the original. */
function copiedClaim({ metadata }: PersistentVolumeClaim, name: string, volume: PersistentVolume): PersistentVolumeClaim {
  const annotations = only(metadata.annotations, (key) => key === backupWanted);
  return { ...claimImpliedBy(volume), metadata: { name, namespace: metadata.namespace, annotations } };
}

function newVolume(
  former: VolumePair,
  origin: Exclude<DataOrigin, { type: 'refill' }>,
  { node, copyName, storageClass }: RestoreOptions,
): PersistentVolume {
  const { claim, volume } = former;
  const handle = `restored-${origin.id}`;
  const { replicas, ...settings } = storageClass ? settingsOfClass(storageClass) : settingsOf(volume);
  const { accessModes, volumeMode } = { ...claim.spec, ...volume.spec };

  const annotations = {
    ...(!copyName && ownVolumeAnnotations(volume)),
    ...(origin.type === 'trash'
      ? trashAnnotations(volume, origin.handle)
      : { [provisionedBy]: localProvisioner, ...(origin.path && { [restoredFrom]: origin.path }) }),
    // Also for the trash: an agent that was rolled back to a release without one would make an empty volume.
    [awaitsBackup]: 'true',
    ...(replicas && initialReplicaAnnotations(node, replicas)),
  };
  const { namespace, name } = claim.metadata;
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: {
      name: origin.type === 'trash' ? volume.metadata.name : handle,
      labels: copyName ? undefined : volume.metadata.labels,
      annotations,
      finalizers: [localFinalizer],
    },
    spec: {
      ...settings,
      accessModes,
      volumeMode,
      storageClassName: storageClass?.metadata?.name ?? storageClassOf(claim),
      capacity: { storage: capacityOf(former, origin) },
      claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name: copyName ?? name },
      csi: localSource(handle, node, volumeMode),
      nodeAffinity: onNode(node),
    },
  };
}

function settingsOf(volume: PersistentVolume) {
  const { persistentVolumeReclaimPolicy = 'Delete', mountOptions } = volume.spec ?? {};
  return { persistentVolumeReclaimPolicy, mountOptions, replicas: replicaRecordOf(volume)?.wanted };
}

function settingsOfClass(storageClass: Partial<StorageClass>): ReturnType<typeof settingsOf> {
  const { reclaimPolicy = 'Delete', mountOptions } = storageClass;
  const wanted = desiredReplicaCount(storageClass);
  return { persistentVolumeReclaimPolicy: reclaimPolicy, mountOptions, replicas: wanted > 1 ? wanted : undefined };
}

function trashAnnotations({ metadata: { uid, annotations = {} } }: PersistentVolume, handle: string): Annotations {
  return {
    ...(uid && { [backupUid]: uid }),
    [originalUid]: uid ?? '',
    ...lastingAnnotations(annotations),
    [fromTrash]: handle,
  };
}

/** An agent grows a file that it takes from the trash. An upload has its own size, until the PVC's larger request expands it. */
function capacityOf({ claim, volume }: VolumePair, origin: Exclude<DataOrigin, { type: 'refill' }>): string {
  const had = volume.spec?.capacity?.storage ?? '0';
  if (origin.type === 'upload') {
    const excess = origin.bytes - quantityValue(had);
    return had !== '0' && excess >= 0 && excess < roundingBytes ? had : formatBytes(origin.bytes);
  }

  const wants = claim.spec?.resources?.requests?.storage ?? '0';
  const larger = compareQuantities(wants, had) > 0 ? wants : had;
  // The file grows first. The PV follows only after the file system, which may have to wait for its next mount.
  return origin.bytes - quantityValue(larger) >= roundingBytes ? formatBytes(origin.bytes) : larger;
}

function refilled(volume: PersistentVolume, node: string, at: string): PersistentVolume {
  const record = replicaRecordOf(volume);
  const replicas = record && { [replicaRecordAnnotation]: replicaRecordText(importedReplica(record, node, at)) };
  return {
    ...volume,
    metadata: { ...volume.metadata, annotations: { ...volume.metadata.annotations, ...replicas } },
    spec: { ...volume.spec, nodeAffinity: onNode(node) },
  };
}

/** The record after importing a file on one node. The other replicas then belong to a different lineage. */
export function importedReplica(record: ReplicaRecord, node: string, at: string): ReplicaRecord {
  const { wanted, step, term } = record;
  const others = Object.fromEntries(record.current.map((name) => [name, { since: at }]));
  const { [node]: _, ...behind } = { ...record.behind, ...others };
  return { wanted, step: step + 1, term, current: [node], behind, equal: true, line: nextLineage(record) };
}
