/** Prepares old objects for a restore by stripping the fields of their previous incarnation. Pure. */
import type { JsonObject } from '../../lib/json.ts';
import { copyJson } from '../../machinery/copy.ts';
import type { KubeObject } from '../../machinery/types.ts';

type Loose = KubeObject & { spec?: JsonObject; status?: JsonObject; type?: string };

const lifeOfMetadata = [
  ...['resourceVersion', 'uid', 'creationTimestamp', 'generation', 'managedFields', 'selfLink'],
  ...['deletionTimestamp', 'deletionGracePeriodSeconds'],
];
/** Kinds that the cluster creates itself. */
const generatedKinds = new Set([
  'Event',
  'Endpoints',
  'EndpointSlice',
  'Lease',
  'ControllerRevision',
  'PodMetrics',
  'VolumeAttachment',
]);
/** Their controllers recreate them and would not recognize a restored one. */
const managedKinds = new Set(['Pod', 'ReplicaSet', 'Job']);
const bindingAnnotations = [
  ...['pv.kubernetes.io/bind-completed', 'pv.kubernetes.io/bound-by-controller', 'volume.kubernetes.io/selected-node'],
  ...['volume.kubernetes.io/storage-provisioner', 'volume.beta.kubernetes.io/storage-provisioner'],
];

/** Whether the cluster recreates this object, so that it needs no restore. */
export function isRecreatedByCluster(object: KubeObject): boolean {
  const { kind, metadata, type, status } = object as Loose;
  if (metadata.deletionTimestamp || generatedKinds.has(kind)) return true;
  const controller = metadata.ownerReferences?.find((owner) => owner.controller);
  // An ephemeral PVC is created from the pod's template and deleted with the pod.
  if (controller && (managedKinds.has(kind) || controller.kind === 'Pod')) return true;
  if (kind === 'Job' && status?.completionTime !== undefined) return true;
  // A provisioned volume's data is deleted with it.
  if (kind === 'PersistentVolume') return metadata.annotations?.['pv.kubernetes.io/provisioned-by'] !== undefined;
  if (kind === 'Secret') return type === 'kubernetes.io/service-account-token';
  return (
    (kind === 'ServiceAccount' && metadata.name === 'default') || (kind === 'ConfigMap' && metadata.name === 'kube-root-ca.crt')
  );
}

/** The old object, ready to be created. `volumeExists`: the PVC's volume still exists. */
export function asNew(former: KubeObject, volumeExists = false): KubeObject {
  const object = copyJson(former) as Loose;
  const metadata = object.metadata as unknown as JsonObject;
  for (const member of lifeOfMetadata) delete metadata[member];
  delete object.status;
  if (object.kind === 'PersistentVolumeClaim') dropStatefulSet(object.metadata);
  const { spec } = object;
  if (!spec) return object;
  if (object.kind === 'Service' && spec.clusterIP !== 'None')
    for (const one of ['clusterIP', 'clusterIPs', 'healthCheckNodePort']) delete spec[one];
  if (object.kind === 'Pod') delete spec.nodeName;
  if (object.kind === 'Job' && spec.manualSelector !== true) dropJobSelector(object);
  if (object.kind === 'PersistentVolumeClaim' && !volumeExists) {
    delete spec.volumeName;
    for (const name of bindingAnnotations) delete object.metadata.annotations?.[name];
  }
  return object;
}

/** PVCs must exist before their StatefulSet, which would otherwise create empty ones. It adopts them again. */
function dropStatefulSet(metadata: KubeObject['metadata']): void {
  const owners = metadata.ownerReferences?.filter(({ kind }) => kind !== 'StatefulSet') ?? [];
  if (owners.length > 0) metadata.ownerReferences = owners;
  else delete metadata.ownerReferences;
}

/** The server generates the selector from the Job's uid. */
function dropJobSelector({ spec, metadata }: Loose): void {
  delete spec?.selector;
  const template = (spec?.template as { metadata?: { labels?: JsonObject } } | undefined)?.metadata?.labels;
  for (const labels of [template, metadata.labels]) {
    for (const name of ['controller-uid', 'batch.kubernetes.io/controller-uid']) delete labels?.[name];
  }
}

/** The old content as an update of the current object; undefined for kinds that cannot be rolled back. */
export function asBefore(former: KubeObject, present: KubeObject): KubeObject | undefined {
  if (['Pod', 'Job', 'PersistentVolumeClaim', 'PersistentVolume', 'Node'].includes(present.kind)) return undefined;
  const object = asNew(former) as Loose;
  const { resourceVersion, uid, ownerReferences, annotations = {} } = present.metadata;
  Object.assign(object.metadata, { resourceVersion, uid, ownerReferences });
  const revision = 'deployment.kubernetes.io/revision';
  if (annotations[revision] !== undefined) {
    object.metadata.annotations = { ...object.metadata.annotations, [revision]: annotations[revision] };
  }
  if (present.kind === 'Service') {
    const { clusterIP, clusterIPs, healthCheckNodePort } = (present as Loose).spec ?? {};
    object.spec = { ...object.spec, clusterIP, clusterIPs, ...(healthCheckNodePort !== undefined && { healthCheckNodePort }) };
  }
  return object;
}
