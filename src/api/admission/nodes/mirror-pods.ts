/**
 * Checks that an agent creates only mirror pods, bound to and owned by its Node, without references to other objects. The
 * messages are those of Kubernetes' NodeRestriction.
 */

import type { Pod } from '../../../machinery/kinds/types.ts';
import { apiReferencesOf, isMirrorPod, mirrorAnnotation } from '../../../machinery/pods/mirror-pods.ts';
import { forbidden } from '../../../machinery/values/status.ts';
import { storedObject } from '../../objects/lookups.ts';
import type { AdmissionContext } from '../types.ts';

/** StatusError 403 for any other pod. */
export function admitMirrorPod(pod: Pod, node: string, context: AdmissionContext): void {
  const refuse = (why: string) => forbidden({ group: '', resource: 'pods' }, pod.metadata.name, why);
  if (!isMirrorPod(pod)) {
    throw refuse(`pod does not have "${mirrorAnnotation}" annotation, node "${node}" can only create mirror pods`);
  }
  if (pod.spec?.nodeName !== node) throw refuse(`node "${node}" can only create pods with spec.nodeName set to itself`);
  const owners = pod.metadata.ownerReferences ?? [];
  if (owners.length > 1) throw refuse(`node "${node}" can only create pods with a single owner reference set to itself`);
  const owner = owners[0];
  if (owner?.apiVersion !== 'v1' || owner.kind !== 'Node' || owner.name !== node) {
    throw refuse(`node "${node}" can only create pods with an owner reference set to itself`);
  }
  if (!owner.controller) {
    throw refuse(`node "${node}" can only create pods with a controller owner reference set to itself`);
  }
  if (owner.blockOwnerDeletion) throw refuse(`node "${node}" must not set blockOwnerDeletion on an owner reference`);
  const expected = storedObject(context.store, 'core/nodes', node)?.metadata.uid;
  if (expected !== owner.uid) throw refuse(`node ${node} UID mismatch: expected ${expected ?? 'none'} got ${owner.uid}`);
  for (const what of apiReferencesOf(pod.spec)) throw refuse(`node "${node}" can not create pods that reference ${what}`);
}
