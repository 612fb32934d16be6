/** The common structure of controllers: a queue of keys, and `reconcile` for one key at a time. */
import type { Client, DeleteOptions } from '../machinery/client/client.ts';
import { splitKey } from '../machinery/client/informer.ts';
import { keyOf } from '../machinery/client/informer-cache.ts';
import type { ObjectLocator } from '../machinery/client/loop-progress.ts';
import { WorkQueue } from '../machinery/client/work-queue.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Resource } from '../machinery/resources/resources.ts';
import { isNamespaceTerminating, isReason } from '../machinery/values/status.ts';
import type { Controller, ControllerContext } from './context.ts';
import { ControllerError } from './errors.ts';

export interface QueueController extends Controller {
  readonly queue: WorkQueue;
}

export interface QueueControllerOptions {
  readonly name: string;
  /** The workers for one namespace. There are twice as many in all, unless it is 1: then no two runs overlap. */
  readonly concurrency: number;
  /** Maps a key to its object: by `keyOf` for one resource, or with this function. Omitted if keys name no object. */
  readonly keysOf?: Resource | ((key: string) => ObjectLocator | undefined);
  /** Brings the cluster to the state that the key's object describes. Called again after an error, with back-off. */
  readonly reconcile: (key: string, signal: AbortSignal) => Promise<void>;
  /** Runs beside the queue, before the first key. May return the function that stops it. */
  readonly start?: (signal: AbortSignal) => (() => void) | undefined;
}

export function queueController(context: ControllerContext, options: QueueControllerOptions): QueueController {
  const { name, concurrency, keysOf, reconcile, start } = options;
  const { progress, setAside } = context;
  const objectOf = typeof keysOf === 'function' ? keysOf : (key: string) => keysOf && objectRefOf(keysOf, key);
  progress.add(name);
  const queue = new WorkQueue({ name, objectOf, clock: context.clock, logger: context.logger.child({ controller: name }) });
  async function work(key: string, signal: AbortSignal): Promise<void> {
    const waitMs = await setAside.waitMs(name, key, signal);
    if (waitMs > 0) return queue.addAfter(key, waitMs);
    const object = objectOf(key);
    await progress.run({ loop: name, key, ...(object ? { object } : {}) }, () => {
      const startMs = context.clock.monotonicMs();
      // Controllers iterate over their objects before the first await.
      const done = reconcile(key, signal);
      queue.took(key, context.clock.monotonicMs() - startMs);
      return done;
    });
  }
  return {
    name,
    queue,
    async run(signal) {
      const stop = start?.(signal);
      try {
        await queue.run(concurrency, work, signal);
      } finally {
        stop?.();
      }
    },
  };
}

export interface ObjectControllerOptions<T> extends Omit<QueueControllerOptions, 'keysOf' | 'reconcile'> {
  /** Enqueues an added or changed object if it passes. Omitted: the caller enqueues. */
  readonly wants?: (object: T) => unknown;
  readonly reconcile: (object: T, signal: AbortSignal, key: string) => Promise<void>;
}

/** A controller for the cached objects of one resource. It has nothing to do for an object that is gone. */
export function objectController<T extends KubeObject>(
  context: ControllerContext,
  resource: Resource<T>,
  { wants, reconcile, ...options }: ObjectControllerOptions<T>,
): QueueController {
  const informer = context.informer(resource);
  const controller = queueController(context, { ...options, keysOf: resource, reconcile: reconcileKey });
  if (wants) informer.onChange(({ type, object }) => type !== 'deleted' && wants(object) && controller.queue.add(keyOf(object)));
  function reconcileKey(key: string, signal: AbortSignal): Promise<void> {
    const { namespace, name } = splitKey(key);
    const object = informer.get(namespace, name);
    return object ? reconcile(object, signal, key) : Promise.resolve();
  }
  return controller;
}

/** Deletes this object, but not a later one of the same name. */
export function deleteObject(client: Client, resource: Resource, { metadata }: KubeObject, options: DeleteOptions) {
  const { name, namespace, uid = '' } = metadata;
  return client.delete(resource, name, { namespace, preconditions: { uid }, ...options });
}

/** Deletes the object only if it has not changed since it was read. */
export function deleteUnchanged(client: Client, resource: Resource, object: KubeObject, options: DeleteOptions) {
  const { uid = '', resourceVersion = '' } = object.metadata;
  return deleteObject(client, resource, object, { preconditions: { uid, resourceVersion }, ...options });
}

export function objectRefOf(resource: Resource, key: string): ObjectLocator {
  const { namespace, name } = splitKey(key);
  return { resource, name, ...(namespace ? { namespace } : {}) };
}

/**
 * Ends a run in which some writes failed. If all were based on an old version, it is an ordinary conflict, and the next run sees the new
 * one. If all were for a namespace that is being deleted, there is nothing left to do.
 */
export function throwIfFailed(errors: readonly unknown[], message: string, details: Record<string, unknown>): void {
  if (errors.length === 0) return;
  const worst = errors.find((error) => !isReason(error, 'Conflict') && !isNamespaceTerminating(error));
  if (worst === undefined) throw errors[0];
  throw new ControllerError('WritesFailed', message, { ...details, failures: errors.length }, worst);
}

/** Runs `write` for all items concurrently and waits for all; returns the errors. */
export async function writeAll<T>(items: readonly T[], write: (item: T) => Promise<void>): Promise<unknown[]> {
  const results = await Promise.allSettled(items.map(write));
  return results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
}
