/**
 * API aggregation: requests for groups and versions that an extension API server serves (APIService) are forwarded to it after
 * authorization, and discovery includes what it serves.
 */

import { attempts } from '../../lib/async/attempts.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { ApiService } from '../../machinery/kinds/kind-types.ts';
import { conditionOf, withoutCondition } from '../../machinery/objects/conditions.ts';
import { type DeletableResources, mayStoreObjects } from '../../machinery/resources/extension-resources.ts';
import { podMetrics } from '../../machinery/resources/resources.ts';
import { disabledText } from '../../machinery/settings/built-ins.ts';
import { serviceUnavailable, unless } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import type { StoreReader, Watch } from '../../store/types.ts';
import { isDisabled } from '../objects/disabled-built-ins.ts';
import type { GroupVersions, KindTable } from '../objects/kind-table.ts';
import type { Forwarding } from '../proxy/forward.ts';
import type { User } from '../requests/user.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { ApiServices, apiServicePrefix, isAvailable, type RemoteService } from './api-services.ts';
import { type Availability, AvailabilityDebouncer, availabilityOf } from './availability.ts';
import { type ExtensionRequest, type ExtensionServerDeps, extensionServer, remoteUserHeaders } from './extension-servers.ts';
import { publishFrontProxy } from './front-proxy.ts';
import { apiServices, syncLocalServices } from './local-services.ts';
import { RemoteDiscovery } from './remote-discovery.ts';

const checkEveryMs = 30_000;
/** An unavailable server is checked more often. */
const retryMs = 5_000;
/** Timeout for internal requests. An autoscaler without its metric does not scale down. */
const readTimeoutMs = 10_000;
const responseBytesMax = 16 * 1024 * 1024;
/** Minimum interval between check rounds, however often objects change. */
const roundMsMin = 250;
const watchedPrefixes = [apiServicePrefix, '/registry/core/services/', '/registry/discovery.k8s.io/endpointslices/'];

export interface AggregatorOptions extends ExtensionServerDeps {
  /** This peer's state, for decisions that must not wait. */
  local: StoreReader;
  table: KindTable;
  upstreams: Upstreams;
  clock: Clock;
  logger: Logger;
}

/** Not the group's discovery document: if one fails, so do Helm and `kubectl api-resources`. */
const metricsPath = /^\/+apis\/+metrics\.k8s\.io\/+[^/]+\/+[^/]/;

export class Aggregator {
  readonly #options: AggregatorOptions;
  readonly #services: ApiServices;
  readonly #debouncer = new AvailabilityDebouncer();
  readonly discovery: RemoteDiscovery;

  constructor(options: AggregatorOptions) {
    this.#options = options;
    this.#services = new ApiServices(options.local);
    this.discovery = new RemoteDiscovery(this.#services, options);
  }

  /** Where to forward a request; undefined when this server handles it. StatusError 503 while the extension server is unavailable. */
  forwarding(path: string, search: string, user: User): Forwarding | undefined {
    const match = /^\/+(?:openapi\/v3\/)?apis\/+([^/]+)\/+([^/]+)(?:\/|$)/.exec(path);
    const [, group = '', version = ''] = match ?? [];
    const service = match ? this.#services.remote(group, version) : undefined;
    // Other versions of a replaced group stay here, since clients find them in discovery.
    const isReplaced = () => this.#services.remotes().some(({ spec }) => spec.group === group);
    if (metricsPath.test(path) && !isReplaced() && isDisabled(this.#options.local, 'metrics-api')) {
      throw serviceUnavailable(`${disabledText('metrics-api')}: install metrics-server`);
    }
    if (!service || this.#servedHere(group, version)) return undefined;
    if (!isAvailable(service)) throw serviceUnavailable('the server is currently unable to handle the request');
    const { name, namespace } = service.spec.service;
    return {
      server: extensionServer(service, this.#options),
      path: `${path}${search}`,
      headers: { host: `${name}.${namespace}.svc`, ...remoteUserHeaders(user) },
    };
  }

  /** Keeps one APIService for each locally served group version, and none for others. */
  showGroups(client: Client, signal: AbortSignal): Promise<void> {
    const { table } = this.#options;
    return syncLocalServices(client, { groups: table.groups(), isOld: (group) => table.isOld(group) }, signal);
  }

  /**
   * Sends a GET request to the server of a group, at its preferred version, and returns the response. `path` begins after the version.
   * Returns undefined when no extension server has the group. Rejects with the server's error message.
   */
  async read({ group, path }: { group: string; path: string }, user: User): Promise<unknown> {
    const service = this.#services.remotes().find(({ spec }) => spec.group === group);
    if (!service || this.#servedHere(group, service.spec.version)) return undefined;
    const { code, text } = await this.send({ method: 'GET', path: `/apis/${group}/${service.spec.version}${path}` }, user);
    const response = JSON.parse(text) as { message?: string };
    if (code === 200) return response;
    throw serviceUnavailable(response.message ?? `the extension API server of ${group} responded with status ${code}`);
  }

  /** Rejects with StatusError 503 unless an available extension server has the path. */
  async send({ method, path, body }: ExtensionRequest, user: User): Promise<{ code: number; text: string }> {
    const forwarding = this.forwarding(path, '', user);
    if (!forwarding) throw serviceUnavailable(`no extension API server serves ${path}`);

    const content = body && Buffer.from(JSON.stringify(body));
    const described = content && { 'content-type': 'application/json', 'content-length': content.length };
    const headers = { ...forwarding.headers, accept: 'application/json', ...described };
    const request = {
      method,
      path,
      headers,
      body: content,
      bytesMax: responseBytesMax,
      signal: AbortSignal.timeout(readTimeoutMs),
    };
    const response = await this.#options.upstreams.request(forwarding.server, request);
    return { code: response.code, text: response.body.toString('utf8') };
  }

  /** What the deletion of a namespace must look at. */
  async deletableResources(): Promise<DeletableResources> {
    await this.discovery.refresh();

    const remotes = this.#services
      .remotes()
      .filter(({ spec }) => !this.#servedHere(spec.group, spec.version) && mayStoreObjects(spec.group));
    const services = remotes.filter(
      (one) => isAvailable(one) && this.discovery.resources(one.spec.group, one.spec.version)?.fresh,
    );
    const all = services.flatMap(({ spec: { group, version } }) =>
      (this.discovery.resources(group, version)?.resources ?? [])
        .filter(({ scope, verbs }) => scope === 'Namespaced' && verbs.includes('list') && verbs.includes('delete'))
        .map(({ resource, responseKind: { kind } }) => ({ group, version, resource, kind, namespaced: true })),
    );
    const resources = all.filter(
      (one, at) => all.findIndex(({ group, resource }) => group === one.group && resource === one.resource) === at,
    );
    return { resources, unavailable: remotes.filter((one) => !services.includes(one)).map(({ metadata }) => metadata.name) };
  }

  /** All groups and versions, local and remote, by priority. */
  groups(): GroupVersions[] {
    const own = this.#options.table.groups();
    const merged = new Map(own.map(({ group, versions }) => [group, [...versions]]));
    for (const { spec } of this.#services.remotes()) {
      const versions = merged.get(spec.group) ?? [];
      if (!versions.includes(spec.version)) merged.set(spec.group, [...versions, spec.version]);
    }
    const priority = new Map([...merged.keys()].map((group) => [group, this.#services.priorityOf(group)]));
    return [...merged]
      .map(([group, versions]) => ({ group, versions }))
      .sort((a, b) => (priority.get(b.group) ?? 0) - (priority.get(a.group) ?? 0));
  }

  /** Runs on the leader until aborted: syncs the built-in APIServices and checks the availability of extension servers. */
  async run(client: Client, signal: AbortSignal): Promise<void> {
    const { frontProxy, clock, local, logger } = this.#options;
    const changes = new Changes(local);
    let published: string | undefined;
    try {
      while (!signal.aborted) {
        changes.forget();
        const { attempt, end } = attempts();
        if (frontProxy && frontProxy.ca !== published) {
          const publish = async () => {
            const { ca } = frontProxy;
            await publishFrontProxy(client, frontProxy, signal);
            published = ca;
          };
          await attempt(publish());
        }
        await attempt(this.showGroups(client, signal));
        let soon = false;
        const check = async (service: RemoteService) => {
          if (!(await this.#check(client, service, signal))) soon = true;
        };
        await Promise.all(this.#services.remotes().map((service) => attempt(check(service))));
        signal.throwIfAborted();
        try {
          end();
        } catch (error) {
          // A policy or webhook may have denied the write, for example. The other services are still checked.
          logger.warn({ error }, 'failed to check some APIServices, retrying');
          soon = true;
        }
        await delay(clock, roundMsMin, signal);
        await changes.next(clock, soon ? retryMs : checkEveryMs, signal);
      }
    } finally {
      changes.close();
    }
  }

  close(): void {
    this.#services.close();
  }

  #servedHere(group: string, version: string): boolean {
    if (group === podMetrics.group && isDisabled(this.#options.local, 'metrics-api')) return false;
    return this.#options.table.inVersion(group, version).length > 0;
  }

  /** True when it is available. */
  async #check(client: Client, service: RemoteService, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options;
    const { group, version } = service.spec;
    const found: Availability = this.#servedHere(group, version)
      ? { status: 'True', reason: 'Local', message: 'this group and version is served by the built-in API server' }
      : await availabilityOf(service, { ...this.#options, signal });
    if (!this.#debouncer.hasChanged(service, found)) return found.status === 'True';
    const before = conditionOf(service, 'Available');
    const since = before?.status === found.status ? before.lastTransitionTime : timestamp(clock.wallMs());
    const condition = { type: 'Available', ...found, lastTransitionTime: since };
    const others = withoutCondition(service.status?.conditions, 'Available');
    const next = { ...service, status: { ...service.status, conditions: [...others, condition] } } as ApiService;
    // It changed or was deleted meanwhile, which starts another round.
    await unless(['Conflict', 'NotFound'], client.update(apiServices, next, { subresource: 'status', signal }));
    return found.status === 'True';
  }
}

/** Wakes the loop when an object changes that affects availability. */
class Changes {
  readonly #store: StoreReader;
  readonly #watches = new Map<string, Watch>();
  #changed = new AbortController();

  constructor(store: StoreReader) {
    this.#store = store;
    for (const prefix of watchedPrefixes) this.#watch(prefix);
  }

  forget(): void {
    this.#changed = new AbortController();
  }

  /** Resolves at the next change since `forget`, or after `ms`. Rejects with the signal's reason. */
  async next(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
    const changed = this.#changed.signal;
    try {
      await delay(clock, ms, AbortSignal.any([changed, signal]));
    } catch (error) {
      signal.throwIfAborted();
      if (!changed.aborted) throw error;
    }
  }

  close(): void {
    for (const watch of this.#watches.values()) watch.cancel();
  }

  #watch(prefix: string): void {
    const watch = this.#store.watch(prefix, this.#store.revision, {
      onEvents: () => this.#changed.abort(),
      onEnd: (reason) => {
        this.#changed.abort();
        if (reason === 'restored') this.#watch(prefix);
      },
    });
    this.#watches.set(prefix, watch);
  }
}
