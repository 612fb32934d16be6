/** Which objects are protected from pruning: by a mark, or because they hold data. Pure. */

import type { StatefulSet } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { ObjectName } from './applied-sources.ts';

/** Annotations and labels, each with the values that keep an object. Argo CD's value is a list. */
const keepMarks: Record<string, readonly string[]> = {
  'kontiki.io/on-removal': ['keep'],
  'helm.sh/resource-policy': ['keep'],
  'kustomize.toolkit.fluxcd.io/prune': ['disabled'],
  'kustomize.toolkit.fluxcd.io/reconcile': ['disabled'],
  'argocd.argoproj.io/sync-options': ['prune=false', 'delete=false'],
};
const confirmMarks = { 'argocd.argoproj.io/sync-options': ['prune=confirm', 'delete=confirm'] };

function hasMark({ metadata: { annotations, labels } }: KubeObject, marks: Record<string, readonly string[]>): boolean {
  return Object.entries(marks).some(([key, values]) =>
    [annotations?.[key], labels?.[key]]
      .flatMap((text) => text?.split(',') ?? [])
      .some((value) => values.includes(value.trim().toLowerCase())),
  );
}

export const isKept = (object: KubeObject): boolean => hasMark(object, keepMarks);
export const needsConfirmation = (object: KubeObject): boolean => hasMark(object, confirmMarks);

export function objectName({ apiVersion = '', kind = '', metadata: { namespace, name } }: KubeObject): ObjectName {
  return { resource: { group: apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/'))), kind }, namespace, name };
}

/** The kind with its group, since a custom resource may have any kind's name. */
export function typeOf(object: KubeObject): string {
  const { group, kind } = objectName(object).resource;
  return group === '' ? kind : `${kind}.${group}`;
}

export const crdType = 'CustomResourceDefinition.apiextensions.k8s.io';
export const settingsType = 'ClusterSettings.kontiki.io';

const dataTypes = [
  'Namespace',
  crdType,
  'PersistentVolumeClaim',
  'PersistentVolume',
  'VolumeSnapshot.snapshot.storage.k8s.io',
  'VolumeSnapshotContent.snapshot.storage.k8s.io',
  // Helm deletes the PVCs of a release when it is uninstalled, or upgraded without their values.
  'HelmChart.helm.cattle.io',
  'HelmChartConfig.helm.cattle.io',
];

export const holdsData = (object: KubeObject): boolean => dataTypes.includes(typeOf(object));

export const deletesClaims = (object: KubeObject, when: 'whenDeleted' | 'whenScaled'): boolean =>
  typeOf(object) === 'StatefulSet.apps' &&
  (object as StatefulSet).spec?.persistentVolumeClaimRetentionPolicy?.[when] === 'Delete';

/** Whether `set` is a StatefulSet that has a PVC of this name. */
export const isClaimOf = ({ metadata: { namespace, name } }: KubeObject, set: KubeObject): boolean =>
  typeOf(set) === 'StatefulSet.apps' &&
  set.metadata.namespace === namespace &&
  ((set as StatefulSet).spec?.volumeClaimTemplates ?? []).some(
    ({ metadata }) => name.replace(/-\d+$/, '-') === `${metadata?.name}-${set.metadata.name}-`,
  );

const derivedTypes = ['Pod', 'ReplicaSet.apps', 'ControllerRevision.apps', 'Job.batch', 'EndpointSlice.discovery.k8s.io'];
const volatileTypes = ['Event', 'Event.events.k8s.io', 'Endpoints', 'Lease.coordination.k8s.io'];

/** Whether a controller created the object from its owner, so that its marks are only copies. */
export const isDerived = (object: KubeObject): boolean =>
  derivedTypes.includes(typeOf(object)) && (object.metadata.ownerReferences ?? []).length > 0;

/** Whether such objects churn constantly, so that no list with them could be confirmed. */
export const isVolatile = (object: KubeObject): boolean => isDerived(object) || volatileTypes.includes(typeOf(object));
