/** The server's kinds, including custom ones. */
import { signal } from '@preact/signals';
import { call } from './call.ts';

export interface Kind {
  group: string;
  version: string;
  /** The resource, as in the path: `deployments`. */
  resource: string;
  kind: string;
  namespaced: boolean;
  verbs: readonly string[];
  shortNames: readonly string[];
  subresources: readonly string[];
}

interface Discovery {
  items: {
    metadata: { name?: string };
    versions: {
      version: string;
      resources: {
        resource: string;
        scope: string;
        verbs: string[];
        shortNames?: string[];
        responseKind: { kind: string };
        subresources?: { subresource: string }[];
      }[];
    }[];
  }[];
}

const accept = 'application/json;as=APIGroupDiscoveryList;v=v2;g=apidiscovery.k8s.io';

export const kinds = signal<readonly Kind[]>([]);

export async function readKinds(): Promise<void> {
  const lists = await Promise.all(['/api', '/apis'].map((path) => call<Discovery>(path, { accept })));
  kinds.value = lists
    .flatMap(({ items }) => items)
    .flatMap(({ metadata, versions }) =>
      // The first version is the one that the server prefers.
      versions.slice(0, 1).flatMap(({ version, resources }) =>
        resources.map((found) => ({
          group: metadata.name ?? '',
          version,
          resource: found.resource,
          kind: found.responseKind.kind,
          namespaced: found.scope === 'Namespaced',
          verbs: found.verbs,
          shortNames: found.shortNames ?? [],
          subresources: (found.subresources ?? []).map(({ subresource }) => subresource),
        })),
      ),
    );
}

/** `deployments` or `deployments.apps`, as in kubectl and the dashboard's URLs. */
export function kindNamed(name: string): Kind | undefined {
  const all = kinds.value;
  return all.find((kind) => nameOf(kind) === name) ?? all.find(({ resource }) => resource === name);
}

export function kindOfObject(apiVersion: string, kind: string): Kind | undefined {
  const group = apiVersion.includes('/') ? apiVersion.split('/')[0] : '';
  return kinds.value.find((each) => each.kind === kind && each.group === group);
}

export const nameOf = ({ resource, group }: Kind) => (group ? `${resource}.${group}` : resource);

type ResourceRef = Pick<Kind, 'group' | 'version' | 'resource' | 'namespaced'>;

export function pathOf({ group, version, resource, namespaced }: ResourceRef, namespace?: string, name?: string): string {
  const root = group ? `/apis/${group}/${version}` : `/api/${version}`;
  const home = namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `${root}${home}/${resource}${name === undefined ? '' : `/${encodeURIComponent(name)}`}`;
}
