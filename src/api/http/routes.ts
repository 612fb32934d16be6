/** Parses paths into a resource with name and subresource, or one of the fixed paths. */

import { unescaped } from '../../lib/text/escapes.ts';
import {
  canBeBundled,
  parseWatchedObjects,
  type WatchedObject,
  watchedObjectParameter,
} from '../../machinery/client/watched-objects.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import type { AuditedResource } from '../audit/audit.ts';
import type { KindTable, ResolvedKind } from '../objects/kind-table.ts';

export interface ResourceRoute extends AuditedResource {
  resolved: ResolvedKind | undefined;
  /** The path had the deprecated prefix `watch/`. */
  watch: boolean;
  /** The watch is limited to these objects, and was authorized for each. */
  objects?: readonly WatchedObject[];
}

/** Undefined when the path is not below a group and version, or names no resource. */
export function parseResourcePath(path: string, table: KindTable): ResourceRoute | undefined {
  const decoded: string[] = [];
  for (const part of path.split('/')) if (part !== '') decoded.push(unescaped(part));
  const core = decoded[0] === 'api';
  if (!core && decoded[0] !== 'apis') return undefined;
  const [group = '', version = ''] = core ? ['', decoded[1]] : [decoded[1], decoded[2]];
  let rest = decoded.slice(core ? 2 : 3);
  const watch = rest[0] === 'watch';
  if (watch) rest = rest.slice(1);
  if (rest.length === 0) return undefined;
  return { group, version, watch, ...locate(group, version, rest, table) };
}

function locate(group: string, version: string, rest: string[], table: KindTable) {
  const [first = '', second, third, fourth, fifth] = rest;
  const route = (resource: string, namespace?: string, name?: string, subresource?: string) => ({
    resource,
    resolved: table.find(group, version, resource),
    namespace,
    name,
    subresource,
  });
  const resolved = table.find(group, version, first);
  const namespaceItself = resolved !== undefined && isNamespaceKind(resolved.kind);
  const itsSubresource = third === 'status' || third === 'finalize';
  if (first === 'namespaces' && third !== undefined && !(namespaceItself && itsSubresource && fourth === undefined)) {
    return route(third, second, fourth, fifth);
  }
  // For the authorizer a Namespace belongs to itself, as in Kubernetes.
  return route(first, namespaceItself ? second : undefined, second, third);
}

const podStreams = new Set(['exec', 'attach', 'portforward']);

/** Exec, attach and port-forward. */
export function isPodStream({ group, resource, subresource = '' }: ResourceRoute): boolean {
  return group === '' && resource === 'pods' && podStreams.has(subresource);
}

/** Whether a container serves the request: its log, a session, or a proxied port. */
export function leadsToPod(route: ResourceRoute): boolean {
  const { group, resource, subresource } = route;
  if (group !== '' || (resource !== 'pods' && resource !== 'services')) return false;
  return subresource === 'log' || subresource === 'proxy' || isPodStream(route);
}

/** Kubernetes' verb for a request, as authorization and metrics use it. Undefined for unsupported methods. */
export function verbOf(method: string, route: ResourceRoute, query: { watch: boolean }): string | undefined {
  switch (method) {
    case 'GET':
    case 'HEAD':
      if (route.name !== undefined && !route.watch) return 'get';
      return query.watch || route.watch ? 'watch' : 'list';
    case 'POST':
      return 'create';
    case 'PUT':
      return 'update';
    case 'PATCH':
      return 'patch';
    case 'DELETE':
      return route.name === undefined ? 'deletecollection' : 'delete';
    case 'OPTIONS':
      // Only proxied backends serve this method. As in Kubernetes it has no verb, so only wildcard rules match.
      return route.subresource === 'proxy' ? '' : undefined;
    default:
      return undefined;
  }
}

/** The objects that a watch of all namespaces names; undefined for other requests. StatusError 400. */
export function watchedObjectsOf(route: ResourceRoute, verb: string, query: URLSearchParams): WatchedObject[] | undefined {
  if (verb !== 'watch' || !canBeBundled(route) || !route.resolved) return undefined;
  if (route.namespace !== undefined || route.name !== undefined || !query.has(watchedObjectParameter)) return undefined;
  return parseWatchedObjects(query.getAll(watchedObjectParameter));
}
