import type { Resource } from '../resources/resources.ts';
import { notFound } from '../values/status.ts';
import type { ListOptions, WatchOptions, WriteOptions } from './client.ts';
import { watchedObjectParameter, watchedObjectText } from './watched-objects.ts';

export type Query = Record<string, string | string[] | undefined>;

type ResourcePath = Pick<Resource, 'group' | 'version' | 'resource' | 'namespaced'>;

/** Throws StatusError NotFound for a name that no object can have. Names come from users' objects, and an empty one would mean all. */
export function pathOf(resource: ResourcePath, namespace: string | undefined, name?: string, subresource?: string): string {
  for (const part of [namespace || undefined, name]) {
    if (part !== undefined && !fitsIntoPath(part)) throw notFound(resource, part);
  }

  const root = resource.group ? `/apis/${resource.group}/${resource.version}` : `/api/${resource.version}`;
  const scope = resource.namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  const own = name ? `/${encodeURIComponent(name)}` : '';
  return `${root}${scope}/${resource.resource}${own}${subresource ? `/${subresource}` : ''}`;
}

/** Three times the store's limit for a key, and still less than the server's for a request's headers. */
const encodedLengthMax = 6_144;

const fitsIntoPath = (name: string) =>
  !['', '.', '..'].includes(name) && name.isWellFormed() && encodeURIComponent(name).length <= encodedLengthMax;

/** See isNetworkView. */
const networkViews: Record<string, string> = { pods: 'network', nodes: 'neighbours' };

export function listQuery({ resource }: ResourcePath, options: ListOptions): Query {
  const { labelSelector, fieldSelector, resourceVersion, networkOnly, namesOnly } = options;
  const view = networkOnly ? (networkViews[resource] ?? 'routes') : undefined;
  return { labelSelector, fieldSelector, resourceVersion, view: namesOnly ? 'names' : view };
}

export function watchQuery(resource: ResourcePath, options: WatchOptions): Query {
  return {
    ...listQuery(resource, options),
    watch: 'true',
    allowWatchBookmarks: options.allowWatchBookmarks ? 'true' : undefined,
    [watchedObjectParameter]: options.objects?.map(watchedObjectText),
  };
}

export function writeQuery({ fieldManager, dryRun, force, strict }: WriteOptions): Query {
  const fieldValidation = strict ? 'Strict' : undefined;
  return { fieldManager, dryRun: dryRun ? 'All' : undefined, force: force ? 'true' : undefined, fieldValidation };
}

export function queryText(query: Query = {}): string {
  const parameters = new URLSearchParams();
  for (const [key, value] of Object.entries(query)) {
    if (Array.isArray(value)) for (const one of value) parameters.append(key, one);
    else if (value) parameters.set(key, value);
  }
  const text = parameters.toString();
  return text ? `?${text}` : '';
}
