/** Describes what is deleted along with an object. */

import { call, ServerFailure } from './call.ts';
import { claimsOf, contentText, generatedKinds } from './dependents.ts';
import { type Kind, kinds, nameOf, pathOf } from './kinds.ts';
import type { KubeObject } from './live.ts';
import { nodeOfVolume } from './local-volumes.ts';

interface Listed {
  metadata: { remainingItemCount?: number };
  items: KubeObject[];
}

export async function deleteQuestion(kind: Kind, object: KubeObject): Promise<string> {
  const question = `Delete ${kind.kind} ${object.metadata.name}?`;
  try {
    const more = await about[nameOf(kind)]?.(object);
    return more ? `${question} ${more}` : question;
  } catch (error) {
    return `${question} Failed to check what else is affected: ${(error as Error).message}`;
  }
}

const trashText = 'Only local and replicated volumes can be restored, and only while they are in the trash.';

const about: Record<string, (object: KubeObject) => string | Promise<string>> = {
  namespaces: async ({ metadata: { name } }) => {
    const within = kinds.value.filter(
      ({ namespaced, verbs, resource }) =>
        namespaced && verbs.includes('create') && verbs.includes('list') && !generatedKinds.has(resource),
    );
    const counts = await Promise.all(
      within.map(async (kind) => {
        // Objects that the user may not read are not reported.
        const { items, metadata } = await call<Listed>(`${pathOf(kind, name)}?limit=1`).catch(
          (): Listed => ({ items: [], metadata: {} }),
        );
        return { resource: kind.resource, kind: kind.kind, count: items.length + (metadata.remainingItemCount ?? 0) };
      }),
    );
    return contentText(counts);
  },
  'statefulsets.apps': async (set) => {
    const { items } = await call<Listed>(`/api/v1/namespaces/${set.metadata.namespace}/persistentvolumeclaims`);
    const claims = claimsOf(
      set,
      items.map(({ metadata }) => metadata.name),
    ).join(', ');
    const { whenDeleted } = (set.spec?.persistentVolumeClaimRetentionPolicy ?? {}) as { whenDeleted?: string };
    if (!claims) return 'Its pods are terminated.';
    if (whenDeleted === 'Delete')
      return `Its pods are terminated, and its PVCs are deleted with their data: ${claims}. ${trashText}`;
    return `Its pods are terminated. Its PVCs and their data are retained: ${claims}.`;
  },
  persistentvolumeclaims: async ({ spec }) => {
    if (!spec?.volumeName) return '';
    const volume = await call<KubeObject>(`/api/v1/persistentvolumes/${spec.volumeName}`).catch((error: Error) => {
      // Most users have permissions only in their own namespaces.
      if (error instanceof ServerFailure && error.code === 403) return undefined;
      throw error;
    });
    if (!volume) return `Its data is also deleted, unless the reclaim policy is Retain. ${trashText}`;
    const isKept = volume.spec?.persistentVolumeReclaimPolicy === 'Retain';
    if (isKept) return 'Its PV and the data are retained.';
    const hasTrash = nodeOfVolume(volume) !== undefined && volume.metadata.annotations?.['kontiki.io/trash-retention'] !== '0';
    return hasTrash ? `Its data is also deleted. ${trashText}` : 'Its data is also deleted and cannot be restored.';
  },
  'customresourcedefinitions.apiextensions.k8s.io': () => 'All its custom resources are also deleted.',
  ...Object.fromEntries(
    ['deployments.apps', 'replicasets.apps', 'daemonsets.apps', 'replicationcontrollers', 'jobs.batch'].map((name) => [
      name,
      () => 'Its pods are terminated.',
    ]),
  ),
};
