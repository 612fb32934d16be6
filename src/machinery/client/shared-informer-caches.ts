/** Shares informer caches between a thread's controllers: one list, watch and set of indexes per selection. */
import type { KubeObject } from '../kinds/types.ts';
import { InformerCache, type InformerCacheOptions } from './informer-cache.ts';

export class SharedInformerCaches {
  readonly #caches = new Map<string, SharedInformerCache<KubeObject>>();

  /** The cache for this selection, created on first use. */
  of<T extends KubeObject>(options: InformerCacheOptions<T>): InformerCache<T> {
    const { resource, namespace, labelSelector, fieldSelector } = options;
    const { ownershipOnly = false, outlineOnly = false, networkOnly = false, namesOnly = false, ownedOnly = false } = options;
    const key = JSON.stringify([
      ...[resource.group, resource.resource, namespace ?? '', labelSelector ?? '', fieldSelector ?? ''],
      ...[ownershipOnly, outlineOnly, networkOnly, namesOnly, ownedOnly],
    ]);
    const copy = this.#caches.getOrInsertComputed(
      key,
      () => new SharedInformerCache(options as unknown as InformerCacheOptions<KubeObject>),
    );
    return copy as unknown as InformerCache<T>;
  }
}

/** Runs while it has readers, and resumes from its last resourceVersion for the next one. */
class SharedInformerCache<T extends KubeObject> extends InformerCache<T> {
  #runs = 0;
  #stop = new AbortController();
  #ended: Promise<void> = Promise.resolve();

  override async run(signal: AbortSignal): Promise<void> {
    if (this.#runs === 0) {
      this.#stop = new AbortController();
      const { signal: stopped } = this.#stop;
      this.#ended = this.#ended.then(() => super.run(stopped));
    }
    this.#runs += 1;
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
    this.#runs -= 1;
    if (this.#runs > 0) return;
    this.#stop.abort(signal.reason);
    await this.#ended;
  }
}
