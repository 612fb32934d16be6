/** Turns a plan into the objects that its simulation creates. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import { isFinished } from '../history/restore/skipped-objects.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../machinery/kinds/types.ts';
import { lastAppliedAnnotation } from '../machinery/patches/apply/last-applied.ts';
import { pods } from '../machinery/resources/resources.ts';
import { formatBytes } from '../machinery/values/quantity.ts';
import { bindCompleted } from '../machinery/volumes/binding.ts';
import { localSource, onNode } from '../machinery/volumes/local.ts';
import { type Entry, objectsOf, titleOf } from './archive.ts';
import { creationsOf, type Plan, type PlannedVolume } from './plan-types.ts';

export interface Simulated {
  /** The object of the plan that it stands for. */
  title: string;
  object: KubeObject;
}

/** The kinds that decide whether and where pods run, or that compete for ports. */
const schedulingKinds = new Set([
  ...['Namespace', 'StorageClass', 'PriorityClass', 'RuntimeClass', 'ServiceAccount', 'LimitRange', 'ResourceQuota', 'Service'],
  ...['PersistentVolume', 'PersistentVolumeClaim', 'DeviceClass', 'ResourceClaim', 'ResourceClaimTemplate'],
  ...['Pod', 'ReplicaSet', 'ReplicationController', 'Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'],
]);

export const affectsScheduling = (object: KubeObject): boolean => schedulingKinds.has(builtInKind(object) ?? '');

/** Without what only takes space in the request. */
export function slim({ title, object }: Simulated): Simulated {
  const { managedFields: _, ownerReferences: __, ...metadata } = object.metadata;
  const { [lastAppliedAnnotation]: ___, ...annotations } = metadata.annotations ?? {};
  return { title, object: { ...object, metadata: { ...metadata, annotations } } };
}

/** In the order of the import. Each copied volume is on the node that the plan has for it now. */
export function schedulingObjects(plan: Plan, entries: readonly Entry[]): Simulated[] {
  const volumes = new Map(plan.volumes.map((volume) => [volume.source.claim, volume]));
  const planned = creationsOf(plan).flatMap(({ title, object }) =>
    standInsOf(object, volumes.get(title)).map((one) => ({ title, object: one })),
  );
  return [...planned, ...podsOfOperators(plan, entries)].map(slim);
}

function standInsOf(object: KubeObject, volume: PlannedVolume | undefined): KubeObject[] {
  if (builtInKind(object) === 'PersistentVolumeClaim') return boundClaim(object as PersistentVolumeClaim, volume);
  return affectsScheduling(object) ? [object] : [];
}

function boundClaim(claim: PersistentVolumeClaim, planned: PlannedVolume | undefined): KubeObject[] {
  const volume = planned?.node ? volumeOf(planned) : undefined;
  const volumeName = volume?.metadata.name ?? claim.spec?.volumeName;
  if (!volumeName) return [claim];

  const metadata = { ...claim.metadata, annotations: { ...claim.metadata.annotations, [bindCompleted]: 'yes' } };
  const bound: PersistentVolumeClaim = { ...claim, metadata, spec: { ...claim.spec, volumeName } };
  return volume ? [volume, bound] : [bound];
}

function volumeOf({ source, node, bytes }: PlannedVolume): PersistentVolume {
  const { accessModes, storageClassName, volumeMode, claimRef } = source.volume.spec ?? {};
  const name = `restored-${claimRef?.uid}`;
  const storage = {
    capacity: { storage: formatBytes(bytes) },
    csi: localSource(name, node, volumeMode),
    nodeAffinity: onNode(node),
  };
  const spec = { accessModes, storageClassName, volumeMode, claimRef, ...storage };
  return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
}

/** Pods that an operator creates itself, as CloudNativePG does. It will create the same ones here. */
export function podsOfOperators(plan: Plan, entries: readonly Entry[]): Simulated[] {
  const custom = creationsOf(plan).filter(({ object }) => !builtInKind(object));
  const owners = new Set(custom.map(({ formerUid }) => formerUid));

  return objectsOf(entries, pods).flatMap((pod) => {
    const { name, namespace, labels, ownerReferences } = pod.metadata;
    if (isFinished(pod) || !ownerReferences?.some(({ uid, controller }) => controller && owners.has(uid))) return [];

    const { nodeName: _, ephemeralContainers: __, ...spec } = pod.spec!;
    const object: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, labels }, spec };
    return { title: titleOf({ resource: pods, object }), object };
  });
}
