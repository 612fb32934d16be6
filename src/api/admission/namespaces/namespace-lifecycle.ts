/**
 * Admission: objects can be created only in namespaces that exist and are not being deleted. The namespace's revision is a condition of the
 * write, so nothing is created after another peer has accepted the deletion.
 */

import type { KubeObject, Namespace } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { failure, forbidden, notFound } from '../../../machinery/values/status.ts';
import type { Condition } from '../../../store/types.ts';
import { groupResource } from '../../objects/kind-table.ts';
import { namespaceKey, objectOf } from '../../objects/stored-objects.ts';
import type { AdmissionContext } from '../types.ts';

const namespaceResource = { group: '', resource: 'namespaces' };
const immortal = new Set(['default', 'kube-system', 'kube-public']);

export function isNamespaceKind(kind: KindDefinition): boolean {
  return kind.group === '' && kind.plural === 'namespaces';
}

/** The conditions for a creation in `name`. StatusError 404 or 403 when it is not allowed. */
export function admitIntoNamespace(
  context: AdmissionContext,
  kind: KindDefinition,
  namespace: string | undefined,
  name: string,
): Condition[] {
  if (!kind.namespaced || namespace === undefined) return [];
  const key = namespaceKey(namespace);
  const record = context.store.get(key);
  if (!record) throw notFound(namespaceResource, namespace);
  const { metadata, status } = objectOf(record) as Namespace;
  if (metadata.deletionTimestamp || status?.phase === 'Terminating') {
    const why = `unable to create new content in namespace ${namespace} because it is being terminated`;
    const { message, details } = forbidden(groupResource(kind), name, why).status;
    throw failure(403, 'Forbidden', message ?? why, {
      ...details,
      causes: [
        { reason: 'NamespaceTerminating', message: `namespace ${namespace} is being terminated`, field: 'metadata.namespace' },
      ],
    });
  }
  return [{ key, modRevision: record.modRevision }];
}

/** StatusError 403 for system namespaces. */
export function admitNamespaceDeletion({ metadata: { name } }: KubeObject): void {
  if (immortal.has(name)) throw forbidden(namespaceResource, name, 'this namespace may not be deleted');
}

/** A namespace stays until its content is deleted; then the namespace controller clears this list through `/finalize`. */
export function namespaceFinalizers(object: KubeObject): string[] {
  return (object as Namespace).spec?.finalizers ?? [];
}

/** Sets the phase of a namespace that is being deleted, in place. */
export function markTerminating(object: KubeObject): void {
  const namespace = object as Namespace;
  namespace.status = { ...namespace.status, phase: 'Terminating' };
}
