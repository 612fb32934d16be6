/**
 * Tracks the versions that a controller has written until its cache shows them; on a stale cache it would repeat its actions. For
 * objects with generated names, see expectations.ts.
 */
import type { Clock } from '../lib/time/clock.ts';
import { type Informer, keyOf, splitKey } from '../machinery/client/informer.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';

/** After this time the cache is used as is. */
const timeoutMs = 60_000;

interface Write {
  version: number;
  atMs: number;
}

export class OwnWrites<T extends KubeObject> {
  readonly #clock: Clock;
  readonly #cache: Informer<T>;
  /** Keyed by owner, then by the object's key. */
  readonly #writes = new Map<string, Map<string, Write>>();

  constructor(clock: Clock, cache: Informer<T>) {
    this.#clock = clock;
    this.#cache = cache;
  }

  /** `object` is the server's response. */
  note(owner: string, object: T): void {
    const writes = this.#writes.getOrInsertComputed(owner, () => new Map<string, Write>());
    writes.set(keyOf(object), { version: versionOf(object), atMs: this.#clock.monotonicMs() });
  }

  /** Call this when the informer reports the object's deletion. */
  ended(owner: string, object: T): void {
    this.#writes.get(owner)?.delete(keyOf(object));
  }

  /** Milliseconds to wait for the cache to show this owner's writes; 0 if it does. */
  staleMs(owner: string): number {
    let waitMs = 0;
    for (const [key, { version, atMs }] of this.#writes.get(owner) ?? []) {
      const { namespace, name } = splitKey(key);
      const known = this.#cache.get(namespace, name);
      const leftMs = atMs + timeoutMs - this.#clock.monotonicMs();
      if ((known && versionOf(known) >= version) || leftMs <= 0) this.#writes.get(owner)?.delete(key);
      else waitMs = Math.max(waitMs, leftMs);
    }
    if (waitMs === 0) this.#writes.delete(owner);
    return waitMs;
  }

  forget(owner: string): void {
    this.#writes.delete(owner);
  }
}

export const versionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);
