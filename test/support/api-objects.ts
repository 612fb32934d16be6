/** Manages a local cluster's objects with direct API requests, for test setup: kubectl takes fifty times the CPU time. */

import type { Deployment, KubeObject, Pod } from '../../src/machinery/kinds/types.ts';
import * as all from '../../src/machinery/resources/resources.ts';
import { apiVersionOf, deployments, pods, type Resource } from '../../src/machinery/resources/resources.ts';
import { StatusError } from '../../src/machinery/values/status.ts';
import type { Lab } from './lab.ts';

const resources = Object.values(all).filter((one): one is Resource => typeof one === 'object' && 'kind' in one);

export function resourceOf({ apiVersion, kind }: { apiVersion: string; kind: string }): Resource {
  const found = resources.find((one) => one.kind === kind && apiVersionOf(one) === apiVersion);
  if (!found) throw new Error(`src/machinery/resources/resources.ts has no ${kind} of ${apiVersion}`);
  return found;
}

/** Creates them in order, in the namespace `default` unless they name another. */
export function create(lab: Lab, ...objects: KubeObject[]): Promise<void> {
  return lab.request(async (client) => {
    for (const object of objects) {
      const { namespace = 'default' } = object.metadata;
      await client.create(resourceOf(object), object, { namespace });
    }
  });
}

/** Resolves with the object once it satisfies `isSo`, which gets undefined while the object does not exist. */
export function when<T extends KubeObject>(
  lab: Lab,
  resource: Resource<T>,
  name: string,
  isSo: (object: T | undefined) => boolean | undefined,
  namespace = 'default',
): Promise<T | undefined> {
  return lab.request(async (client) => {
    const found = await lab.eventually(`${resource.kind} ${name} as wanted`, async () => {
      const object = await client.get(resource, name, { namespace }).catch((error: unknown) => {
        if (error instanceof StatusError && error.code === 404) return undefined;
        throw error;
      });
      if (!isSo(object)) throw new Error(JSON.stringify(object));
      return { object };
    });
    return found.object;
  });
}

export const isReady = (pod: Pod | undefined) =>
  pod?.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');

export async function podsReady(lab: Lab, ...names: string[]): Promise<void> {
  await Promise.all(names.map((name) => when(lab, pods, name, isReady)));
}

/** Does not wait for them to terminate. */
export function endPods(lab: Lab, ...names: string[]): Promise<void> {
  return lab.request(async (client) => {
    for (const name of names) await client.delete(pods, name, { namespace: 'default' });
  });
}

/** Resolves when all pods of the Deployment have its current template and are available. */
export async function rolledOut(lab: Lab, name: string, namespace = 'default'): Promise<void> {
  const isSo = ({ metadata, spec, status }: Deployment) => {
    const counts = [status?.replicas, status?.updatedReplicas, status?.availableReplicas];
    const isSeen = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
    return isSeen && counts.every((count = 0) => count === (spec?.replicas ?? 1));
  };
  await when(lab, deployments, name, (found) => found && isSo(found), namespace);
}
