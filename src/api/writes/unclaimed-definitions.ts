/**
 * Built-in objects that stock Kubernetes lacks: CRDs such as the Gateway API's, and what metrics-server installs. They are
 * unclaimed: a create or apply of the same name takes them over as if new, and Kontiki stops managing them. The uid and existing
 * custom resources are kept (docs/adr/0034-definitions-of-the-cluster.md).
 */
import { type CustomResourceDefinition, definitionGroup, storageVersionOf } from '../../machinery/custom/definition.ts';
import { planStatus } from '../../machinery/custom/definition-status.ts';
import type { ApiService } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { lastAppliedAnnotation } from '../../machinery/patches/apply/last-applied.ts';
import type { ManagedEntry } from '../../machinery/patches/apply/managers.ts';
import { entriesOf } from '../../machinery/patches/apply/managers.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import type { StoreReader } from '../../store/types.ts';
import { metricsReaderRole } from '../access/rbac/default-roles.ts';

/** Its value identifies the built-in content with which the object was created. */
export const providedAnnotation = 'kontiki.io/provided';
/** Identifies the content once a later release has changed it. */
export const updatedAnnotation = 'kontiki.io/provided-update';

type Kind = Pick<KindDefinition, 'group' | 'plural'>;

/** By group and resource: whether an object is built-in, and whether an applied configuration is complete. */
const provided: Record<string, { isOwn(object: KubeObject): boolean; isWhole(config: KubeObject): boolean } | undefined> = {
  [`${definitionGroup}/customresourcedefinitions`]: {
    isOwn: (object) =>
      Boolean(object.metadata.annotations?.[providedAnnotation]) &&
      entriesOf(object).every((entry) => entry.fieldsV1['f:spec'] === undefined || isOfCluster(entry)),
    isWhole: (config) => Boolean((config as CustomResourceDefinition).spec?.versions),
  },
  'apiregistration.k8s.io/apiservices': {
    isOwn: (object) => (object as ApiService).spec?.group === 'metrics.k8s.io' && !(object as ApiService).spec?.service,
    isWhole: (config) => Boolean((config as ApiService).spec?.service),
  },
  'rbac.authorization.k8s.io/clusterroles': {
    isOwn: (object) =>
      object.metadata.name === metricsReaderRole && entriesOf(object).every(({ manager }) => manager === 'kontiki'),
    isWhole: (config) => 'rules' in config,
  },
};

/** Whether this is a built-in object that has not been taken over. */
export function isUnclaimed({ group, plural }: Kind, object: KubeObject): boolean {
  if (!provided[`${group}/${plural}`]?.isOwn(object)) return false;
  const { annotations = {}, deletionTimestamp } = object.metadata;
  return !annotations[lastAppliedAnnotation] && !deletionTimestamp;
}

export const isUnclaimedDefinition = (kind: Kind, object: KubeObject): boolean =>
  kind.group === definitionGroup && isUnclaimed(kind, object);

export const isUnclaimedCrd = (crd: CustomResourceDefinition): boolean =>
  isUnclaimed({ group: definitionGroup, plural: 'customresourcedefinitions' }, crd);

/** Whether an applied configuration takes over the built-in object. One that only adds a label does not. */
export function claims(kind: Kind, config: KubeObject, object: KubeObject): boolean {
  return isUnclaimed(kind, object) && provided[`${kind.group}/${kind.plural}`]!.isWhole(config);
}

function isOfCluster({ operation, fieldsV1 }: ManagedEntry): boolean {
  const annotations = fieldsV1['f:metadata']?.['f:annotations'];
  return operation === 'Apply' && annotations?.[`f:${providedAnnotation}`] !== undefined;
}

/**
 * Clears unused stored versions for a CRD that replaces an unclaimed one. Without any objects, a CRD with different versions can
 * then take over.
 */
export function forgetUnusedVersions(store: StoreReader, next: CustomResourceDefinition): void {
  const storage = storageVersionOf(next);
  const { records } = store.list(`/registry/${next.spec.group}/${next.spec.names.plural}/`, { limit: 1 });
  if (storage && records.length === 0) next.status = { ...next.status, storedVersions: [storage.name] };
}

/**
 * Marks a built-in CRD as established at creation; otherwise controllers would read all of them and write each again. Built-in
 * CRDs are never installed in a group that has other CRDs, so the names are free.
 */
export function establish(definition: CustomResourceDefinition, nowMs: number): void {
  definition.status = planStatus(definition, { resources: new Set(), kinds: new Set() }, nowMs);
}
