/** Finds the unchanged objects that the cluster may refuse because other objects change. Pure. */
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { ObjectName } from './applied-sources.ts';
import { crdType, objectName, typeOf } from './protection.ts';

/** Its policies, bindings and webhooks may apply to any object. */
const admissionGroup = 'admissionregistration.k8s.io';

/** The objects are not validated yet. */
export function dependents(changed: readonly KubeObject[]): (object: ObjectName) => boolean {
  if (changed.some((object) => objectName(object).resource.group === admissionGroup)) return () => true;

  const ofType = (...types: string[]) => changed.filter((object) => types.includes(typeOf(object)));
  const groups = new Set(ofType(crdType).map((crd) => (crd as Partial<CustomResourceDefinition>).spec?.group));
  const namespaces = new Set([
    ...ofType('Namespace').map(({ metadata }) => metadata.name),
    ...ofType('ResourceQuota', 'LimitRange').map(({ metadata }) => metadata.namespace || 'default'),
  ]);
  return ({ resource, namespace }) => groups.has(resource.group) || (namespace !== undefined && namespaces.has(namespace));
}
