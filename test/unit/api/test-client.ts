/** An administrator's client of the real in-memory API, with direct access to the store and with fault injection. */

import type { CreateOptions } from '../../../src/api/clients/internal-requests.ts';
import { DefinedKinds } from '../../../src/api/custom-resources/definitions.ts';
import { encodeObject, mayBeOwned, objectOf } from '../../../src/api/objects/stored-objects.ts';
import { abortable } from '../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import type { Client, NewObject, WatchEvent, WatchOptions } from '../../../src/machinery/client/client.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { apiVersionOf, type Resource } from '../../../src/machinery/resources/resources.ts';
import { expired } from '../../../src/machinery/values/status.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { testRegistry } from './widgets.ts';

export interface Call {
  verb: 'get' | 'list' | 'watch' | 'create' | 'update' | 'patch' | 'delete';
  resource: string;
  subresource: string | undefined;
  namespace: string | undefined;
  name: string | undefined;
}

/** Also serves the built-in CRDs, such as the Gateway API. */
export async function testClient(options: Parameters<typeof testRegistry>[0] = {}): Promise<TestClient> {
  const { client, store, registry } = await testRegistry(options);
  const conversion = { convert: () => Promise.reject(new Error('no conversion webhook here')) };
  new DefinedKinds({ store, table: registry.context.table, logger: silentLogger, conversion });
  return new TestClient(client, store);
}

/** Starts from an empty store, without roles, classes and CRDs. That is much cheaper. */
export async function bareTestClient(options: Parameters<typeof testRegistry>[0]): Promise<TestClient> {
  return testClient({ ...options, store: await MemoryCluster.open() });
}

export class TestClient implements Client {
  readonly calls: Call[] = [];
  /** Throw to make a call fail; a promise makes it wait. */
  intercept: ((call: Call) => void | Promise<void>) | undefined;
  /** The result of each status patch, in order. */
  readonly statusWrites: KubeObject[] = [];
  readonly store: MemoryCluster;
  readonly #client: Client;
  readonly #held = new Map<string, PromiseWithResolvers<void>>();
  #compactedRevision = 0;

  constructor(client: Client, store: MemoryCluster) {
    this.#client = client;
    this.store = store;
  }

  /** Stores an object as it is. `create` would validate it, and reset its status and age. */
  async put<T extends KubeObject>(resource: Resource<T>, object: object): Promise<T> {
    const given = (object as T).metadata;
    const { revision } = this.store;
    const name = given.name ?? `${given.generateName}${revision}`;
    const namespace = resource.namespaced ? (given.namespace ?? 'default') : undefined;
    const metadata = { uid: `uid-${revision}`, generation: 1, ...given, name, namespace };

    const value = encodeObject({ ...object, apiVersion: apiVersionOf(resource), kind: resource.kind, metadata });
    await this.store.write({ conditions: [], operations: [{ type: 'put', key: prefixOf(resource, namespace) + name, value }] });
    return structuredClone(this.find(resource, name, namespace) as T);
  }

  /** Creates an object and then writes its status, which `create` resets. */
  async createWithStatus<T extends KubeObject>(resource: Resource<T>, object: NewObject<T>, options?: CreateOptions): Promise<T> {
    const { name } = (await this.create(resource, object, options)).metadata;
    const { status } = object as { status?: object };
    return this.patch(resource, name, 'merge', { status }, { ...options, subresource: 'status' });
  }

  /** Removes an object from the store, whatever protects it. */
  async erase(resource: Resource, name: string, namespace?: string): Promise<void> {
    await this.store.write({ conditions: [], operations: [{ type: 'delete', key: prefixOf(resource, namespace) + name }] });
  }

  find<T extends KubeObject>(resource: Resource<T>, name: string, namespace?: string): T | undefined {
    const record = this.store.get(prefixOf(resource, namespace) + name);
    return record && (objectOf(record) as T);
  }

  /** The stored objects in order of creation. */
  all<T extends KubeObject>(resource: Resource<T>, namespace?: string): T[] {
    const { records } = this.store.list(prefixOf(resource, namespace));
    return records.toSorted((a, b) => a.createRevision - b.createRevision).map((record) => objectOf(record) as T);
  }

  /** Watches of this resource deliver nothing until `release`. */
  hold({ resource }: Resource): void {
    if (!this.#held.has(resource)) this.#held.set(resource, Promise.withResolvers());
  }

  release({ resource }: Resource): void {
    this.#held.get(resource)?.resolve();
    this.#held.delete(resource);
  }

  /** A watch that has yet to deliver an earlier change ends with 410, as if the store had dropped its history. */
  compact(): void {
    this.#compactedRevision = this.store.revision;
  }

  get: Client['get'] = async (resource, name, options) => {
    await this.#enter('get', resource, options, name);
    return this.#client.get(resource, name, options);
  };

  list: Client['list'] = async (resource, options) => {
    await this.#enter('list', resource, options);
    return this.#client.list(resource, options);
  };

  create: Client['create'] = async (resource, object, options) => {
    await this.#enter('create', resource, options, (object as Partial<KubeObject>).metadata?.name);
    return this.#client.create(resource, object, options);
  };

  update: Client['update'] = async (resource, object, options) => {
    await this.#enter('update', resource, options, object.metadata.name);
    return this.#client.update(resource, object, options);
  };

  patch: Client['patch'] = async (resource, name, type, patch, options) => {
    await this.#enter('patch', resource, options, name);
    const patched = await this.#client.patch(resource, name, type, patch, options);
    if (options?.subresource === 'status') this.statusWrites.push(patched);
    return patched;
  };

  delete: Client['delete'] = async (resource, name, options) => {
    await this.#enter('delete', resource, options, name);
    return this.#client.delete(resource, name, options);
  };

  /** With `ownedOnly` it skips new unowned objects, as the controllers' ThreadClient does. */
  async *watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions): AsyncIterable<WatchEvent<T>> {
    await this.#enter('watch', resource, options);
    for await (const event of this.#client.watch(resource, options)) {
      const held = this.#held.get(resource.resource);
      if (held) await abortable(held.promise, options.signal);

      const revision = Number(event.object.metadata.resourceVersion);
      if (event.type !== 'BOOKMARK' && revision <= this.#compactedRevision)
        throw expired(`too old resource version: ${revision}`);
      if (options.ownedOnly && event.type === 'ADDED' && !mayBeOwned(encodeObject(event.object))) continue;
      yield event;
    }
  }

  async #enter(
    verb: Call['verb'],
    { resource }: Resource,
    { subresource, namespace }: CreateOptions = {},
    name?: string,
  ): Promise<void> {
    const call = { verb, resource, subresource, namespace, name };
    this.calls.push(call);
    await this.intercept?.(call);
  }
}

function prefixOf({ group, resource }: Resource, namespace: string | undefined): string {
  const root = `/registry/${group || 'core'}/${resource}/`;
  return namespace ? `${root}${namespace}/` : root;
}
