/**
 * Discovery documents of extension API servers, fetched on demand and cached for a while. If a server does not respond, its last document is
 * used.
 */

import { isObject } from '../../lib/collections/json.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { systemUser } from '../requests/user.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { type ApiServices, isAvailable, type RemoteService } from './api-services.ts';
import { type ExtensionServerDeps, extensionServer, remoteUserHeaders } from './extension-servers.ts';

/** Cache TTL. If a refresh fails, the last documents are served as stale. */
const cacheTtlMs = 10_000;
const requestTimeoutMs = 5_000;
const responseBytesMax = 4 * 1024 * 1024;

interface Listed {
  name: string;
  singularName?: string;
  namespaced?: boolean;
  kind: string;
  group?: string;
  version?: string;
  verbs?: string[];
  shortNames?: string[];
  categories?: string[];
}

/** A resource as in aggregated discovery, without the fields that only clients read. */
interface Discovered {
  resource: string;
  responseKind: { kind: string };
  scope: string;
  verbs: string[];
}

interface Known {
  uid: string;
  requestedMs: number;
  fresh: boolean;
  resources: Discovered[];
  /** The path of the OpenAPI v3 document, if the server has one. */
  openApi: string | undefined;
}

export class RemoteDiscovery {
  readonly #services: ApiServices;
  readonly #deps: ExtensionServerDeps & { upstreams: Upstreams; clock: Clock; logger: Logger };
  readonly #known = new Map<string, Known>();
  #refreshing: Promise<void> | undefined;

  constructor(services: ApiServices, deps: ExtensionServerDeps & { upstreams: Upstreams; clock: Clock; logger: Logger }) {
    this.#services = services;
    this.#deps = deps;
  }

  /** Fetches outdated documents again. Never rejects. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  /** The versions of a group and their resources, as last fetched. */
  resources(group: string, version: string): { resources: Discovered[]; fresh: boolean } | undefined {
    return this.#known.get(`${version}.${group}`);
  }

  /** Paths of OpenAPI v3 documents, by `apis/GROUP/VERSION`. */
  openApiPaths(): [path: string, url: string][] {
    return this.#services.remotes().flatMap(({ spec, metadata }): [string, string][] => {
      const url = this.#known.get(metadata.name)?.openApi;
      return url === undefined ? [] : [[`apis/${spec.group}/${spec.version}`, url]];
    });
  }

  /** The OpenAPI v3 documents, without those of servers that do not respond. */
  async openApiDocuments(): Promise<Record<string, unknown>[]> {
    const documents = this.#services.remotes().map(async (service) => {
      const url = this.#known.get(service.metadata.name)?.openApi;
      if (url === undefined || !isAvailable(service)) return [];
      try {
        const document = await this.#get(service, url);
        return isObject(document) ? [document] : [];
      } catch (error) {
        const { name } = service.metadata;
        this.#deps.logger.debug({ error, apiService: name }, 'failed to fetch the OpenAPI document of an extension API server');
        return [];
      }
    });
    return (await Promise.all(documents)).flat();
  }

  async #refresh(): Promise<void> {
    const { clock } = this.#deps;
    const remotes = this.#services.remotes();
    const names = new Set(remotes.map(({ metadata }) => metadata.name));
    for (const name of this.#known.keys()) if (!names.has(name)) this.#known.delete(name);
    const due = remotes.filter(({ metadata: { name, uid } }) => {
      const known = this.#known.get(name);
      return !known || known.uid !== uid || !known.fresh || clock.monotonicMs() - known.requestedMs >= cacheTtlMs;
    });
    await Promise.all(due.filter(isAvailable).map((service) => this.#learn(service)));
  }

  async #learn(service: RemoteService): Promise<void> {
    const { name, uid = '' } = service.metadata;
    const { group, version } = service.spec;
    const { clock, logger } = this.#deps;
    const latest = this.#known.get(name);
    const before = latest?.uid === uid ? latest : undefined;
    try {
      const list = await this.#get(service, `/apis/${group}/${version}`);
      const listed = (isObject(list) && Array.isArray(list.resources) ? list.resources : []) as Listed[];
      const openApi = await this.#get(service, '/openapi/v3').then(
        (index) => openApiUrl(index, `apis/${group}/${version}`),
        // An error response means the server has no such documents. If it is unreachable, keep the previous path.
        (error: unknown) => (error instanceof RangeError ? undefined : before?.openApi),
      );
      const resources = aggregatedForm(listed, { group, version });
      this.#known.set(name, { uid, requestedMs: clock.monotonicMs(), fresh: true, resources, openApi });
    } catch (error) {
      logger.debug({ error, apiService: name }, 'discovery failed for an extension API server');
      const { resources = [], openApi } = before ?? {};
      this.#known.set(name, { uid, requestedMs: clock.monotonicMs(), fresh: false, resources, openApi });
    }
  }

  async #get(service: RemoteService, path: string): Promise<unknown> {
    const { upstreams } = this.#deps;
    const { code, body } = await upstreams.request(extensionServer(service, this.#deps), {
      method: 'GET',
      path,
      headers: { accept: 'application/json', ...remoteUserHeaders(systemUser) },
      bytesMax: responseBytesMax,
      signal: AbortSignal.timeout(requestTimeoutMs),
    });
    if (code !== 200) throw new RangeError(`${path} returned status ${code}`);
    return JSON.parse(body.toString('utf8'));
  }
}

function openApiUrl(index: unknown, path: string): string | undefined {
  if (!isObject(index) || !isObject(index.paths)) return undefined;
  const entry = index.paths[path];
  if (!isObject(entry) || typeof entry.serverRelativeURL !== 'string') return undefined;
  return entry.serverRelativeURL.startsWith(`/openapi/v3/${path}`) ? entry.serverRelativeURL : undefined;
}

/** The entries of an APIResourceList, with subresources inside their resources. Pure. */
export function aggregatedForm(listed: readonly Listed[], own: { group: string; version: string }): Discovered[] {
  const kindOf = ({ group, version, kind }: Listed) => ({ group: group || own.group, version: version || own.version, kind });
  return listed
    .filter(({ name }) => !name.includes('/'))
    .map((resource) => {
      const { name, namespaced, singularName = '', verbs, shortNames, categories } = resource;
      const subresources = listed
        .filter((candidate) => candidate.name.startsWith(`${name}/`))
        .map((sub) => ({ subresource: sub.name.slice(name.length + 1), responseKind: kindOf(sub), verbs: sub.verbs ?? [] }));
      return {
        resource: name,
        responseKind: kindOf(resource),
        scope: namespaced ? 'Namespaced' : 'Cluster',
        singularResource: singularName,
        // Go writes a missing list as null.
        verbs: verbs ?? [],
        ...(shortNames?.length ? { shortNames } : {}),
        ...(categories?.length ? { categories } : {}),
        ...(subresources.length ? { subresources } : {}),
      };
    });
}
