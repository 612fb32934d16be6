/** A user who may not create Secrets deploys the values of variables in the pod templates, which the role `view` can read. */
import { isDeepStrictEqual } from 'node:util';
import { literal } from '../../compose/sections/environment.ts';
import type { KubeObject, ReplicaSet, Secret } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { compareQuantities } from '../../machinery/values/quantity.ts';
import { ifAllowed } from '../project/allowance.ts';
import { type Live, labelled, removeAll, templateOf } from '../project/project-objects.ts';
import type { Api } from '../session.ts';

/** The `SHELL` of a container's image, if it has one. */
export type ShellOf = (container: string) => readonly string[] | undefined;

/** With plain values, 1.3.0 gives memory in bytes, and runs health checks with /bin/sh. Neither is a reason to replace a pod. */
export function withDeployedSpelling(wanted: KubeObject, present: KubeObject, shellOf?: ShellOf): KubeObject {
  const workload = structuredClone(wanted);
  for (const { name, resources, readinessProbe } of templateOf(workload)!.spec!.containers) {
    const before = templateOf(present)!.spec!.containers.find((one) => one.name === name);
    for (const key of ['limits', 'requests'] as const) {
      const [amounts, memory] = [resources?.[key], before?.resources?.[key]?.memory];
      if (amounts?.memory && memory && compareQuantities(amounts.memory, memory) === 0) amounts.memory = memory;
    }

    const [check, command = [], shell] = [readinessProbe?.exec, before?.readinessProbe?.exec?.command, shellOf?.(name)];
    if (shell && command[0] === '/bin/sh' && isDeepStrictEqual(check?.command, [...shell, ...command.slice(2)]))
      check!.command = command;
  }
  return workload;
}

/** Whether a readable value moves to one of these Secrets. Another value, such as the file's default, has revealed nothing. */
export function hidesPlainVariable(present: KubeObject, next: KubeObject, content: readonly KubeObject[]): boolean {
  const variablesOf = (workload: KubeObject) =>
    templateOf(workload)!.spec!.containers.flatMap(({ name, env = [] }) =>
      env.map((one) => ({ ...one, key: `${name}/${one.name}` })),
    );
  const plain = new Map(variablesOf(present).map(({ key, value }) => [key, value]));
  const secrets = content.filter(({ kind }) => kind === 'Secret') as Secret[];

  return variablesOf(next).some(({ key, valueFrom }) => {
    const { name, key: entry = '' } = valueFrom?.secretKeyRef ?? {};
    const hidden = secrets.find(({ metadata }) => metadata.name === name)?.data?.[entry];
    return !!hidden && literal(Buffer.from(hidden, 'base64').toString()) === plain.get(key);
  });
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
