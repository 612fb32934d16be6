/**
 * An informer cache, kept up to date by list and watch, like client-go's reflector. It relists on 410 or a server error. After a
 * lost connection, a closed watch or a 429 it resumes from the last resourceVersion. Informers may share one cache, so its objects must
 * not be mutated.
 */

import { type FailureDetails, LoopHealth } from '../../lib/async/loop-health.ts';
import { LargeMap } from '../../lib/collections/large-map.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { KubeObject } from '../kinds/types.ts';
import { changedObject, isListChange } from '../network/list-changes.ts';
import type { Resource } from '../resources/resources.ts';
import { isReason, StatusError } from '../values/status.ts';
import type { Client, WatchOptions } from './client.ts';
import { retryDelayMs } from './retry-delay.ts';

/**
 * Selects objects and their fields. With `ownershipOnly` the cache needs a tenth of the memory. With `ownedOnly`, seeing every
 * deletion also requires `onMissed`.
 */
export type Selection = Omit<WatchOptions, 'resourceVersion' | 'signal' | 'allowWatchBookmarks' | 'objects'>;

export interface InformerCacheOptions<T extends KubeObject> extends Selection {
  readonly client: Pick<Client, 'list' | 'watch'>;
  readonly resource: Resource<T>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The resource's CRD may be deleted. That is no fault, and may last forever. */
  readonly isOptional?: boolean;
}

export interface Change<T> {
  type: 'added' | 'updated' | 'deleted';
  /** The object; for a deletion its last known state. */
  object: T;
  /** The previous state; missing for 'added', and if it was not cached. */
  previous?: T;
}

/** Called synchronously, after the cache update, in server order. */
export interface Reader<T> {
  onChange(change: Change<T>): void;
  /** See Informer.onMissed. */
  onMissed(): void;
}

/** The index values of an object, for example the uid of its owner. */
export type IndexValues<T> = (object: T) => readonly string[];

interface Index<T> {
  values: IndexValues<T>;
  /** Keyed by value, then by key. */
  entries: LargeMap<LargeMap<T>>;
}

const retryMsMin = 50;
const retryMsMax = 5_000;
/** The longest time until a missing CRD is looked for again. */
export const missingRetryMsMax = 60_000;
/** A watch that lasted this long shows that the server works. */
const healthyWatchMs = 1_000;

/** `namespace/name`, or the name alone when there is no namespace. */
export function keyOf({ metadata: { namespace, name } }: { metadata: { namespace?: string; name: string } }): string {
  return namespace ? `${namespace}/${name}` : name;
}

/** Code has thrown on this object, and runs again only when the object changes. */
export function failureOn(resource: Resource, object: KubeObject): FailureDetails {
  const { namespace, name } = object.metadata;
  return { key: keyOf(object), subject: { resource, namespace, name }, isFinal: true };
}

export class InformerCache<T extends KubeObject> {
  readonly #options: InformerCacheOptions<T>;
  /** Keyed by namespace, '' without one, then by name. */
  readonly #objects = new LargeMap<LargeMap<T>>();
  readonly #indexValues = new Map<string, IndexValues<T>>();
  /** Only the indexes that have been read. Most clusters never need several of the pod indexes, and each slows every pod change. */
  readonly #indexes = new Map<string, Index<T>>();
  readonly #readers = new Set<Reader<T>>();
  readonly #synced = Promise.withResolvers<void>();
  /** The empty key is for lists and watches, the others for objects that an index has left out. */
  readonly #health: LoopHealth;
  #isSynced = false;
  #version: string | undefined;
  #failures = 0;
  /** Aborts the current list or watch. */
  #round = new AbortController();
  #renewal: PromiseWithResolvers<void> | undefined;

  constructor(options: InformerCacheOptions<T>) {
    this.#options = options;
    this.#health = new LoopHealth(`the cache of ${options.resource.resource}`, options.logger);
  }

  /** Resolves after the signal was aborted; never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger, resource } = this.#options;
    while (!signal.aborted) {
      let watchedSinceMs = Number.POSITIVE_INFINITY;
      let failure: unknown;
      this.#round = new AbortController();
      const round = AbortSignal.any([signal, this.#round.signal]);
      try {
        if (this.#version === undefined) await this.#relist(round);
        watchedSinceMs = clock.monotonicMs();
        await this.#watchChanges(round);
      } catch (error) {
        if (signal.aborted) break;
        if (round.aborted) {
          this.#version = undefined;
          continue;
        }
        failure = error;
        // A list would only add to the load of a server that has no time for a watch.
        const lost = (isReason(error, 'ServiceUnavailable') || isReason(error, 'TooManyRequests')) && this.#version !== undefined;
        if (!lost) this.#version = undefined;
        // The watch may end before it has sent the deletions. The server returns 404 only after a barrier.
        if (this.#lacksCrd(error)) for (const object of this.all()) this.#remove(object);
        const isExpected = (error instanceof StatusError && error.code === 410) || this.#lacksCrd(error);
        // A watch that resumes gives no sign of its success.
        if (isExpected) this.#health.succeeded();
        else if (!lost) this.#health.failed(error);
        logger[isExpected ? 'debug' : 'warn']({ resource: resource.resource, error }, lost ? 'watch lost' : 'listing again');
      }
      // An overloaded server queues a request for seconds before it refuses it.
      if (clock.monotonicMs() - watchedSinceMs >= healthyWatchMs && !isReason(failure, 'TooManyRequests')) this.#failures = 0;
      await this.#pause(failure, round);
    }
    this.#health.stopped();
  }

  /** Resolves when the cache holds the initial list. */
  get synced(): Promise<void> {
    return this.#synced.promise;
  }

  /** Relists. Resolves when the cache reflects the server's state after this call. */
  renew(): Promise<void> {
    this.#renewal ??= Promise.withResolvers<void>();
    this.#failures = 0;
    this.#version = undefined;
    this.#round.abort(new Error('the informer cache is resyncing'));
    return this.#renewal.promise;
  }

  get isSynced(): boolean {
    return this.#isSynced;
  }

  /** Delivers existing objects as added, then every change. Returns the unsubscribe function. */
  join(reader: Reader<T>): () => void {
    for (const object of this.all()) reader.onChange({ type: 'added', object });
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }

  get(namespace: string | undefined, name: string): T | undefined {
    return this.#objects.get(namespace ?? '')?.get(name);
  }

  all(): T[] {
    const all: T[] = [];
    const add = (object: T) => void all.push(object);
    this.#objects.forEach((objects) => void objects.forEach(add));
    return all;
  }

  in(namespace: string): Iterable<T> {
    return this.#objects.get(namespace)?.values() ?? [];
  }

  /** Keeps an existing index of that name, which must be the same one. */
  addIndex(name: string, values: IndexValues<T>): void {
    if (!this.#indexValues.has(name)) this.#indexValues.set(name, (object) => this.#valuesOf(object, values));
  }

  /** An object on which an index function throws is left out of that index. */
  #valuesOf(object: T, values: IndexValues<T>): readonly string[] {
    try {
      return values(object);
    } catch (error) {
      const { resource, logger } = this.#options;
      // An earlier version is only being removed from the index.
      if (this.get(object.metadata.namespace, object.metadata.name) !== object) return [];
      logger.error({ resource: resource.resource, key: keyOf(object), error }, 'failed to index an object');
      this.#health.failed(error, failureOn(resource, object));
      return [];
    }
  }

  byIndex(name: string, value: string): Iterable<T> {
    return this.#index(name).entries.get(value)?.values() ?? [];
  }

  countIn(name: string, value: string): number {
    return this.#index(name).entries.get(value)?.size ?? 0;
  }

  #index(name: string): Index<T> {
    const filled = this.#indexes.get(name);
    if (filled) return filled;
    const values = this.#indexValues.get(name);
    if (!values) throw new RangeError(`no index ${name}`);
    const index: Index<T> = { values, entries: new LargeMap() };
    for (const object of this.all()) insert(index, object);
    this.#indexes.set(name, index);
    return index;
  }

  async #relist(signal: AbortSignal): Promise<void> {
    const { client, resource } = this.#options;
    const { items, resourceVersion } = await client.list(resource, { ...this.#selection(), signal });
    signal.throwIfAborted();
    const former = this.all();
    for (const item of items) this.#put(item);
    if (former.length > 0) {
      const listed = new LargeMap<true>();
      for (const item of items) listed.set(keyOf(item), true);
      for (const object of former) if (!listed.get(keyOf(object))) this.#remove(object);
    }
    this.#version = resourceVersion;
    this.#health.succeeded();
    this.#renewal?.resolve();
    this.#renewal = undefined;
    if (this.#isSynced) {
      if (this.#options.ownedOnly) for (const reader of this.#readers) reader.onMissed();
      return;
    }
    this.#isSynced = true;
    this.#synced.resolve();
  }

  async #watchChanges(signal: AbortSignal): Promise<void> {
    const { client, resource, ownedOnly = false } = this.#options;
    const watch = client.watch(resource, {
      ...this.#selection(),
      ownedOnly,
      resourceVersion: this.#version as string,
      allowWatchBookmarks: true,
      signal,
    });
    for await (const event of watch) {
      if (event.type === 'DELETED') this.#remove(event.object);
      else if (event.type !== 'BOOKMARK') this.#put(this.#whole(event.object));
      this.#version = event.object.metadata.resourceVersion ?? this.#version;
    }
  }

  #whole(object: T): T {
    const { networkOnly, namesOnly } = this.#options;
    if (!(networkOnly || namesOnly) || !isListChange(object)) return object;
    return changedObject(this.get(object.metadata.namespace, object.metadata.name), object) as T;
  }

  #selection(): Selection {
    const { namespace, labelSelector, fieldSelector, ownershipOnly, outlineOnly, networkOnly, namesOnly } = this.#options;
    const all = { namespace, labelSelector, fieldSelector, ownershipOnly, outlineOnly, networkOnly, namesOnly };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
  }

  #put(object: T): void {
    const { namespace = '', name, uid, resourceVersion } = object.metadata;
    const previous = this.get(namespace, name);
    if (previous && previous.metadata.resourceVersion === resourceVersion) return;
    // The object was deleted and created again under the same name between two events, which makes two changes.
    if (previous && previous.metadata.uid !== uid) {
      this.#remove(previous);
      this.#put(object);
      return;
    }
    putIn(this.#objects, namespace, name, object);
    if (this.#health.isFailing) this.#health.succeeded(keyOf(object));
    for (const index of this.#indexes.values()) {
      if (previous) withdraw(index, previous);
      insert(index, object);
    }
    this.#notify(previous ? { type: 'updated', object, previous } : { type: 'added', object });
  }

  /** `last` is the last known state. */
  #remove(last: T): void {
    const { namespace = '', name } = last.metadata;
    const previous = this.get(namespace, name);
    if (!previous) {
      if (this.#options.ownedOnly) this.#notify({ type: 'deleted', object: last });
      return;
    }
    removeFrom(this.#objects, namespace, name);
    if (this.#health.isFailing) this.#health.succeeded(keyOf(last));
    for (const index of this.#indexes.values()) withdraw(index, previous);
    this.#notify({ type: 'deleted', object: last, previous });
  }

  #notify(change: Change<T>): void {
    for (const reader of this.#readers) reader.onChange(change);
  }

  #lacksCrd(failure: unknown): boolean {
    return this.#options.isOptional === true && isReason(failure, 'NotFound');
  }

  /** Jittered exponential backoff, so that many caches do not reconnect at once. */
  async #pause(failure: unknown, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options;
    const bound = backoffMs(this.#failures, retryMsMin, this.#lacksCrd(failure) ? missingRetryMsMax : retryMsMax);
    this.#failures = Math.min(this.#failures + 1, 10);
    try {
      await delay(clock, retryDelayMs(bound, failure, random), signal);
    } catch {
      // An abort or relist ends the pause early; the loop above handles both.
    }
  }
}

function insert<T extends KubeObject>({ values, entries }: Index<T>, object: T): void {
  for (const value of values(object)) putIn(entries, value, keyOf(object), object);
}

function withdraw<T extends KubeObject>({ values, entries }: Index<T>, object: T): void {
  for (const value of values(object)) removeFrom(entries, value, keyOf(object));
}

function putIn<T>(groups: LargeMap<LargeMap<T>>, group: string, key: string, value: T): void {
  let members = groups.get(group);
  if (!members) {
    members = new LargeMap();
    groups.set(group, members);
  }
  members.set(key, value);
}

function removeFrom<T>(groups: LargeMap<LargeMap<T>>, group: string, key: string): void {
  const members = groups.get(group);
  members?.delete(key);
  if (members?.size === 0) groups.delete(group);
}
