/**
 * Caches the Secrets and ConfigMaps that Ingresses and Gateways need, each read by name. The most recent are watched. With
 * thousands, the older ones are polled instead.
 */

import { once } from 'node:events';
import { forEachConcurrently, succeeds } from '../../lib/async/promises.ts';
import type { Held, ObjectWatches } from '../../machinery/client/held-objects.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';

const timeoutMs = 2_000;
/** Added to the timeout per object. After an agent restart haproxy still has them all, and must not lose them. */
const objectTimeoutMs = 50;
/** Each watch needs an open request. */
export const watchedMax = 500;
const readsAtOnce = 50;
const readTimeoutMs = 30_000;
/** The number of `check` calls in which all unwatched objects are polled once. */
export const pollsPerCycle = 300;

export interface ReferencedObjectsOptions<T extends KubeObject> {
  objects: ObjectWatches;
  resource: Resource<T>;
  onChange: () => void;
}

interface Entry<T extends KubeObject> {
  /** The object as last read; undefined when there is none. */
  object: T | undefined;
  /** Set while it is watched. */
  held?: Held<T> | undefined;
}

export class ReferencedObjects<T extends KubeObject> {
  readonly #options: ReferencedObjectsOptions<T>;
  readonly #entries = new Map<string, Entry<T>>();
  /** Keys, oldest first. */
  readonly #watched = new Set<string>();
  readonly #others = new Set<string>();
  #isAwaited = false;

  constructor(options: ReferencedObjectsOptions<T>) {
    this.#options = options;
  }

  get(namespace: string, name: string): T | undefined {
    return this.#entries.get(`${namespace}/${name}`)?.object;
  }

  /**
   * `named`: all that are needed now, as `NAMESPACE/NAME`. Resolves when they were looked up, or after a short time. The caller
   * then reads them, so changes until then do not call `onChange`.
   */
  async hold(named: ReadonlySet<string>): Promise<void> {
    for (const key of this.#entries.keys()) if (!named.has(key)) this.#drop(key);
    const added = [...named].filter((key) => !this.#entries.has(key));
    if (added.length === 0) return;
    for (const key of added) this.#entries.set(key, { object: undefined });
    const timeout = AbortSignal.timeout(timeoutMs + added.length * objectTimeoutMs);
    this.#isAwaited = true;
    await Promise.race([this.#readAll(added), once(timeout, 'abort')]);
    this.#isAwaited = false;
  }

  /** Polls a few unwatched objects. Must be called every second. */
  check(): void {
    const count = Math.ceil(this.#others.size / pollsPerCycle);
    void this.#readAll([...this.#others].slice(0, count));
  }

  release(): void {
    for (const key of [...this.#entries.keys()]) this.#drop(key);
  }

  async #readAll(keys: readonly string[]): Promise<void> {
    await forEachConcurrently(keys, readsAtOnce, (key) => this.#read(key));
  }

  /** Never rejects: an object that cannot be read yet is watched until it can. */
  async #read(key: string): Promise<void> {
    const entry = this.#entries.get(key);
    if (!entry || entry.held) return;
    const [namespace = '', name = ''] = key.split('/');
    entry.held = this.#options.objects.holdOne(this.#options.resource, namespace, name, () => this.#take(entry));
    this.#others.delete(key);
    this.#watched.add(key);
    if (await succeeds(entry.held.synced(AbortSignal.timeout(readTimeoutMs)))) this.#take(entry);
    while (this.#watched.size > watchedMax) this.#evictWatch();
  }

  #take(entry: Entry<T>): void {
    const now = entry.held?.get();
    if (!entry.held || now?.metadata.resourceVersion === entry.object?.metadata.resourceVersion) return;
    entry.object = now;
    if (!this.#isAwaited) this.#options.onChange();
  }

  /** Ends the oldest watch. Watches of missing objects end last, since those are awaited. */
  #evictWatch(): void {
    const [first = ''] = this.#watched;
    const key = this.#watched.values().find((one) => this.#entries.get(one)?.object) ?? first;
    this.#watched.delete(key);
    this.#others.add(key);
    const entry = this.#entries.get(key);
    entry?.held?.release();
    if (entry) entry.held = undefined;
  }

  #drop(key: string): void {
    this.#entries.get(key)?.held?.release();
    this.#entries.delete(key);
    this.#watched.delete(key);
    this.#others.delete(key);
  }
}
