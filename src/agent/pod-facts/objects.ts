/**
 * Watches the ConfigMaps, Secrets and trust bundles that this node's pods reference, while a pod needs them. So changes arrive
 * quickly, and containers can restart while the API is unavailable. An agent reads no other objects, except for Ingresses and
 * Gateways. Long-lived watches share requests. One spare watch is kept for the next pod: that of the cluster's CA certificate,
 * which nearly every pod mounts.
 */

import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client, WatchEvent, WatchOptions } from '../../machinery/client/client.ts';
import type { Held, ObjectWatches } from '../../machinery/client/held-objects.ts';
import { Informer } from '../../machinery/client/informer.ts';
import { WatchBundles } from '../../machinery/client/watch-bundles.ts';
import type { ClusterTrustBundle } from '../../machinery/kinds/kind-types.ts';
import type { ConfigMap, KubeObject, Pod, Secret, Volume } from '../../machinery/kinds/types.ts';
import { referencesOf } from '../../machinery/pods/pod-references.ts';
import { clusterTrustBundles, configMaps, type Resource, secrets } from '../../machinery/resources/resources.ts';
import { isDns1123Subdomain } from '../../machinery/values/names.ts';
import { StorageError } from '../../storage/index.ts';

export interface ObjectsOptions {
  client: Pick<Client, 'list' | 'watch'>;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** Stops all watches. If unset, they stop when unused. */
  signal?: AbortSignal;
}

interface Entry {
  informer: Informer<KubeObject>;
  abort: AbortController;
  listeners: Set<() => void>;
}

export type TrustBundleSource = NonNullable<
  NonNullable<NonNullable<Volume['projected']>['sources']>[number]['clusterTrustBundle']
>;

/** A pod's referenced objects. One that is not synced yet is unknown, not missing: StorageError 'Volume'. */
export interface PodObjects {
  configMap(name: string): ConfigMap | undefined;
  secret(name: string): Secret | undefined;
  /** The bundles with the name or of the signer, whatever their labels. */
  trustBundles(source: TrustBundleSource): ClusterTrustBundle[];
  /** Resolves when every object has synced once. */
  synced(signal: AbortSignal): Promise<void>;
  /** Ends the watches that no other pod needs. */
  release(): void;
  /** Adds newly referenced objects, since containers can be added to a pod. */
  extend(pod: Pod): void;
}

export class Objects implements ObjectWatches {
  readonly #options: ObjectsOptions;
  readonly #entries = new Map<string, Entry>();
  /** The watch that is kept although it may be unused. */
  #spare: string | undefined;
  readonly #bundles = new Map<Resource, WatchBundles<KubeObject>>();

  constructor(options: ObjectsOptions) {
    this.#options = options;
    for (const resource of [configMaps, secrets] as Resource[])
      this.#bundles.set(resource, new WatchBundles({ ...options, resource }));
  }

  /** Watches all objects that `pod` references; calls `onChange` when one of them changes. */
  hold(pod: Pod, onChange: () => void): PodObjects {
    const namespace = pod.metadata.namespace ?? '';
    const held = new Map<string, Entry>();
    let released = false;
    const extend = ({ spec }: Pod) => {
      if (released) return;
      const names = referencesOf(spec!);
      const watch = (resource: Resource, within: string | undefined, selector: string) => {
        const key = keyOf(resource, within, selector);
        if (!held.has(key)) held.set(key, this.#acquire(resource, within, selector, onChange));
      };
      for (const name of names.configMaps) if (canExist(name)) watch(configMaps as Resource, namespace, byName(name));
      for (const name of names.secrets) if (canExist(name)) watch(secrets as Resource, namespace, byName(name));
      for (const { projected } of spec?.volumes ?? []) {
        for (const { clusterTrustBundle } of projected?.sources ?? []) {
          if (clusterTrustBundle) watch(clusterTrustBundles as Resource, undefined, selectorOf(clusterTrustBundle));
        }
      }
    };
    extend(pod);
    const find = <T extends KubeObject>(resource: Resource<T>, within: string | undefined, selector: string) => {
      const informer = this.#entries.get(keyOf(resource, within, selector))?.informer;
      if (informer?.isSynced === false)
        throw new StorageError('Volume', `the cache of ${resource.resource} with ${selector} has not synced yet`);
      return (informer?.list() ?? []) as T[];
    };
    return {
      configMap: (name) => find(configMaps, namespace, byName(name))[0],
      secret: (name) => find(secrets, namespace, byName(name))[0],
      trustBundles: (source) => find(clusterTrustBundles, undefined, selectorOf(source)),
      synced: async (signal) => {
        await Promise.all([...held.values()].map(({ informer }) => informer.synced(signal)));
      },
      extend,
      release: () => {
        released = true;
        for (const key of held.keys()) this.#release(key, onChange);
      },
    };
  }

  /** Watches a single object, not for the files of a pod. */
  holdOne<T extends KubeObject>(resource: Resource<T>, namespace: string, name: string, onChange: () => void): Held<T> {
    if (!canExist(name)) return { get: () => undefined, isSynced: () => true, synced: async () => {}, release() {} };

    const { informer } = this.#acquire(resource as Resource, namespace, byName(name), onChange);
    return {
      get: () => informer.get(namespace, name) as T | undefined,
      isSynced: () => informer.isSynced,
      synced: (signal) => informer.synced(signal),
      release: () => this.#release(keyOf(resource, namespace, byName(name)), onChange),
    };
  }

  #acquire(resource: Resource, namespace: string | undefined, fieldSelector: string, onChange: () => void): Entry {
    const key = keyOf(resource, namespace, fieldSelector);
    let entry = this.#entries.get(key);
    if (!entry) {
      const client = this.#clientFor(resource, namespace, fieldSelector);
      const informer = new Informer({ ...this.#options, client, resource, ...(namespace ? { namespace } : {}), fieldSelector });
      const created: Entry = { informer, abort: new AbortController(), listeners: new Set() };
      const notify = () => {
        for (const listener of created.listeners) listener();
      };
      informer.onChange(notify);
      // Notify even if the object does not exist: it may have been deleted while no agent ran.
      informer.synced(created.abort.signal).then(notify, () => undefined);
      const { signal } = this.#options;
      void informer.start(signal ? AbortSignal.any([signal, created.abort.signal]) : created.abort.signal);
      this.#entries.set(key, created);
      entry = created;
    }
    entry.listeners.add(onChange);
    return entry;
  }

  #clientFor(resource: Resource, namespace: string | undefined, fieldSelector: string): ObjectsOptions['client'] {
    const { client } = this.#options;
    const bundles = this.#bundles.get(resource);
    if (!bundles || namespace === undefined) return client;
    const name = fieldSelector.slice(byName('').length);
    // The spare watch ends with its request. A node may read only what its pods reference, so retries would be denied.
    const demandUse = (signal: AbortSignal | undefined) => {
      this.#endUnused(keyOf(resource, namespace, fieldSelector));
      signal?.throwIfAborted();
    };
    return {
      async list(kind, options) {
        demandUse(options?.signal);
        return client.list(kind, options);
      },
      watch<T extends KubeObject>(_: Resource<T>, options: WatchOptions) {
        demandUse(options.signal);
        return bundles.watch(namespace, name, options) as AsyncIterable<WatchEvent<T>>;
      },
    };
  }

  #release(key: string, onChange: () => void): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    entry.listeners.delete(onChange);
    let unused: string | undefined = key;
    // An informer that never synced is backing off, which would delay the next pod.
    const isUseful = key.endsWith(byName(clusterCertificate)) && entry.informer.isSynced;
    if (this.#options.signal && isUseful) [unused, this.#spare] = [this.#spare, key];
    if (unused !== undefined && unused !== this.#spare) this.#endUnused(unused);
  }

  #endUnused(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry || entry.listeners.size > 0) return;
    entry.abort.abort(new Error('the watch is no longer needed'));
    this.#entries.delete(key);
  }
}

function keyOf(resource: { resource: string }, namespace: string | undefined, selector: string): string {
  return `${resource.resource}/${namespace ?? ''}/${selector}`;
}

/** This ConfigMap is in every namespace. Its content is stable, so a slightly stale watch is harmless. */
const clusterCertificate = 'kube-root-ca.crt';

/** The API accepts any text as a reference. In a selector it could mean more than a name, and it would fail a shared watch. */
const canExist = (name: string) => isDns1123Subdomain(name).length === 0;

const byName = (name: string) => `metadata.name=${name}`;
const selectorOf = ({ name, signerName }: TrustBundleSource) => (name ? byName(name) : `spec.signerName=${signerName}`);
