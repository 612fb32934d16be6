/** Describes the versions of a namespace's images: where they are stored, and which objects name them. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import {
  type ImageVersion,
  importedDomain,
  importedRepository,
  keptImagesAnnotation,
} from '../../machinery/pods/imported-images.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedList } from '../objects/lookups.ts';
import { blobsUsedBy, type Catalog, findVersion, totalBytes, type Version } from './catalog.ts';
import { platformName } from './documents.ts';
import { holdersOf, type Inventories } from './placement.ts';

/** ReplicaSets and ControllerRevisions hold the versions to which a workload can roll back. */
export const workloads = [
  ...['pods', 'podtemplates', 'replicationcontrollers'].map((name) => `core/${name}`),
  ...['deployments', 'replicasets', 'statefulsets', 'daemonsets', 'controllerrevisions'].map((name) => `apps/${name}`),
  ...['jobs', 'cronjobs'].map((name) => `batch/${name}`),
];

type Definition = KubeObject & { spec: { group: string; scope: string; names: { plural: string } } };

/** ConfigMaps and custom resources, from which an operator may create pods later. */
export function configurationOf(store: StoreReader, namespace: string): KubeObject[] {
  const custom = storedList<Definition>(store, 'apiextensions.k8s.io/customresourcedefinitions').flatMap(({ spec }) =>
    storedList(store, `${spec.group}/${spec.names.plural}`, spec.scope === 'Cluster' ? undefined : namespace),
  );
  return [...storedList(store, 'core/configmaps', namespace), ...custom];
}

/** `Kind/name` of the objects that name each version in any field: an operator may have it in a variable. */
export function usersOf(
  store: StoreReader,
  namespace: string,
  catalog: Pick<Catalog, 'versions'>,
  others: KubeObject[] = [],
): Map<Version, string[]> {
  const names = new RegExp(`${importedDomain}/${namespace}/([\\w./-]+)(?::([\\w.-]+))?(?:@(sha256:[a-f0-9]{64}))?`, 'g');
  const users = new Map<Version, string[]>();

  const listed = (resources: string[]) => resources.flatMap((resource) => storedList(store, resource, namespace));
  const records = listed(['core/secrets', 'core/configmaps']).filter(
    ({ metadata }) => metadata.annotations?.[keptImagesAnnotation],
  );

  for (const object of [...listed(workloads), ...records, ...others]) {
    const user = `${object.kind}/${object.metadata.name}`;
    for (const [, repository = '', tag = 'latest', digest] of JSON.stringify(object).matchAll(names)) {
      const version = findVersion(catalog, repository, digest ?? tag);
      if (!version) continue;

      const known = users.get(version) ?? [];
      if (known.at(-1) !== user) known.push(user);
      users.set(version, known);
    }
  }
  return users;
}

export const referenceOf = (namespace: string, { repository, digest }: Pick<Version, 'repository' | 'digest'>): string =>
  `${importedRepository(namespace, repository)}@${digest}`;

export function describeVersions(
  store: StoreReader,
  namespace: string,
  catalog: Pick<Catalog, 'versions' | 'blobs'>,
  inventories: Inventories,
): ImageVersion[] {
  const users = usersOf(store, namespace, catalog);
  return catalog.versions.map((version) => {
    const { repository, digest, tags, images, importedAtMs } = version;
    const blobs = blobsUsedBy(catalog, [version]);
    const holders = blobs.map(({ id }) => holdersOf(id, inventories));
    return {
      namespace,
      repository,
      digest,
      tags,
      platforms: images.map(platformName),
      sizeBytes: totalBytes(blobs),
      importedAt: new Date(importedAtMs).toISOString(),
      nodes: [...new Set(holders.flat())].sort(),
      replicas: Math.min(...holders.map(({ length }) => length)),
      usedBy: users.get(version) ?? [],
    };
  });
}
