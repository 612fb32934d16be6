/** Shares informer caches between a thread's controllers: one list, watch and set of indexes per selection. */
import type { KubeObject } from '../types.ts';
import { ObjectCopy, type ObjectCopyOptions } from './object-copy.ts';

export class SharedCopies {
  readonly #copies = new Map<string, SharedCopy<KubeObject>>();

  /** The cache for this selection, created on first use. */
  of<T extends KubeObject>(options: ObjectCopyOptions<T>): ObjectCopy<T> {
    const { resource, namespace, labelSelector, fieldSelector } = options;
    const { ownershipOnly = false, networkOnly = false, namesOnly = false, ownedOnly = false } = options;
    const key = JSON.stringify([
      ...[resource.group, resource.resource, namespace ?? '', labelSelector ?? '', fieldSelector ?? ''],
      ...[ownershipOnly, networkOnly, namesOnly, ownedOnly],
    ]);
    let copy = this.#copies.get(key);
    if (!copy) {
      copy = new SharedCopy(options as unknown as ObjectCopyOptions<KubeObject>);
      this.#copies.set(key, copy);
    }
    return copy as unknown as ObjectCopy<T>;
  }
}

/** Runs while it has readers, and resumes from its last resourceVersion for the next one. */
class SharedCopy<T extends KubeObject> extends ObjectCopy<T> {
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
