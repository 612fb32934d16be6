/** Releases up to 1.0.0 wrote the values of variables into pod templates, which the role `view` can read. */
import type { KubeObject, ReplicaSet } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifAllowed } from '../project/allowance.ts';
import { type Live, labelled, removeAll, templateOf } from '../project/project-objects.ts';
import type { Api } from '../session.ts';

export function hidesPlainVariable(present: KubeObject, next: KubeObject): boolean {
  const variablesOf = (workload: KubeObject) =>
    templateOf(workload)!.spec!.containers.flatMap(({ name, env = [] }) =>
      env.map((one) => ({ ...one, key: `${name}/${one.name}` })),
    );
  const plain = new Set(variablesOf(present).flatMap(({ key, value }) => (value ? key : [])));
  return variablesOf(next).some(({ key, valueFrom }) => valueFrom && plain.has(key));
}

/**
 * Removes the idle revisions from before a service's values moved to a Secret. Call it after the commit: until then the cluster may
 * return to one. `rollback` needs only the records. `edit` may not delete ControllerRevisions, and `up` has warned of them.
 */
export async function removeExposedRevisions(api: Api, project: string, { objects, pods }: Live): Promise<void> {
  const hidesValues = (object: KubeObject) =>
    templateOf(object)?.spec?.containers.some(({ env = [] }) => env.some(({ valueFrom }) => valueFrom?.secretKeyRef));
  const owners = objects.filter(hidesValues).map(({ metadata }) => metadata.uid);
  if (owners.length === 0) return;

  const hashes = pods.flatMap(({ metadata }) => metadata.labels?.['controller-revision-hash'] ?? []);
  function isExposed(revision: KubeObject): boolean {
    const { metadata, spec, status, data } = revision as ReplicaSet & { data?: KubeObject };
    const hasPods = spec?.replicas || status?.replicas || hashes.some((hash) => metadata.name.endsWith(hash));
    return owners.includes(metadata.ownerReferences?.[0]?.uid) && !hasPods && !hidesValues(data ?? revision);
  }

  for (const resource of [r.replicaSets, r.controllerRevisions]) {
    const revisions = (await ifAllowed(labelled(api, project, [resource]))) ?? [];
    const exposed = revisions.filter(({ object }) => isExposed(object));
    await ifAllowed(removeAll(api, exposed));
  }
}
