/**
 * Objects that the cluster has brought although a new Kubernetes lacks them: CRDs such as those of the Gateway API, and what a metrics server
 * installs. They belong to nobody: whoever creates or applies an object
 * of the same name gets it as if it were new, and the cluster leaves it alone from then on. Its uid and its objects stay
 * (docs/adr/0034-definitions-of-the-cluster.md).
 */
import { type CustomResourceDefinition, definitionGroup, storageVersionOf } from '../../machinery/custom/definition.ts';
import { planStatus } from '../../machinery/custom/definition-status.ts';
import type { KindDefinition } from '../../machinery/kind.ts';
import type { ApiService } from '../../machinery/kind-types.ts';
import { lastAppliedAnnotation } from '../../machinery/patches/apply/last-applied.ts';
import type { ManagedEntry } from '../../machinery/patches/apply/managers.ts';
import type { KubeObject } from '../../machinery/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { metricsReaderRole } from '../access/rbac/default-roles.ts';
import { entriesOf } from './field-tracking.ts';

/** Its value tells what the cluster has brought. */
export const providedAnnotation = 'kontiki.io/provided';

type Kind = Pick<KindDefinition, 'group' | 'plural'>;

/** The checks by group and resource: whether an object is the cluster's own, and whether an applied configuration is whole. */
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

/** Whether the cluster has brought this object, and nobody has written their own into it since. */
export function isUnclaimed({ group, plural }: Kind, object: KubeObject): boolean {
  if (!provided[`${group}/${plural}`]?.isOwn(object)) return false;
  const { annotations = {}, deletionTimestamp } = object.metadata;
  return !annotations[lastAppliedAnnotation] && !deletionTimestamp;
}

export const isUnclaimedDefinition = (kind: Kind, object: KubeObject): boolean =>
  kind.group === definitionGroup && isUnclaimed(kind, object);

export const isUnclaimedCrd = (crd: CustomResourceDefinition): boolean =>
  isUnclaimed({ group: definitionGroup, plural: 'customresourcedefinitions' }, crd);

/** Whether the configuration of an apply takes the place of the cluster's own object. One that only adds a label does not. */
export function claims(kind: Kind, config: KubeObject, object: KubeObject): boolean {
  return isUnclaimed(kind, object) && provided[`${kind.group}/${kind.plural}`]!.isWhole(config);
}

function isOfCluster({ operation, fieldsV1 }: ManagedEntry): boolean {
  const annotations = fieldsV1['f:metadata']?.['f:annotations'];
  return operation === 'Apply' && annotations?.[`f:${providedAnnotation}`] !== undefined;
}

/**
 * Forgets in which versions objects were stored, for the definition that follows an unclaimed one. Without any objects these are none of the
 * cluster's, so that a definition with other versions can take its place.
 */
export function forgetUnusedVersions(store: StoreReader, next: CustomResourceDefinition): void {
  const storage = storageVersionOf(next);
  const { records } = store.list(`/registry/${next.spec.group}/${next.spec.names.plural}/`, { limit: 1 });
  if (storage && records.length === 0) next.status = { ...next.status, storedVersions: [storage.name] };
}

/**
 * Has the cluster's own definition served from its first moment: the control loops would write each of them once more, after they have read all.
 * The cluster defines no kinds in a group in which others do, so the names are free.
 */
export function establish(definition: CustomResourceDefinition, nowMs: number): void {
  definition.status = planStatus(definition, { resources: new Set(), kinds: new Set() }, nowMs);
}
