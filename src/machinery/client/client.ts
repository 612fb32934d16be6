/**
 * The interface through which controllers, scheduler and agent access the cluster. Implementations: in-process on a peer (with
 * the same admission and validation as HTTP), HTTP (the agent), and a simulated store in tests. Methods reject with a StatusError
 * where Kubernetes returns a Status, and with the signal's reason when aborted. Returned objects may be shared with caches:
 * structuredClone them before mutating.
 */

import type { KubeObject, ObjectMeta } from '../kinds/types.ts';
import type { Resource } from '../resources/resources.ts';
import type { WatchedObject } from './watched-objects.ts';

export interface ListOptions {
  /** Omit for all namespaces. */
  namespace?: string;
  /** Kubernetes' text form, for example `app=web,tier in (a,b)`. */
  labelSelector?: string;
  /** For example `spec.nodeName=a`. */
  fieldSelector?: string;
  /** '0': this peer's local state. Default: linearizable. */
  resourceVersion?: string;
  /**
   * Only metadata about ownership and deletion is needed: name, namespace, uid, resourceVersion, deletionTimestamp, finalizers and
   * ownerReferences. Everything else may be missing.
   */
  ownershipOnly?: boolean;
  /** The bulk of large objects may be missing: see src/api/objects/outlines.ts. Never write such an object back. */
  outlineOnly?: boolean;
  /**
   * Only the fields that `networkPart` keeps, which is all that an agent may see of other nodes' pods. Events that change none of
   * them may be skipped, and others may be a `ListChange`, which informers expand.
   */
  networkOnly?: boolean;
  /** Like `networkOnly`, with only what DNS needs of Services and EndpointSlices. */
  namesOnly?: boolean;
  signal?: AbortSignal;
}

export interface WatchOptions extends ListOptions {
  signal: AbortSignal;
  /**
   * Objects without owners and finalizers may be skipped until they get some or are deleted; needs `ownershipOnly`. Lists are complete, so
   * an object that is missing in one no longer exists.
   */
  ownedOnly?: boolean;
  allowWatchBookmarks?: boolean;
  /** Only these ConfigMaps or Secrets are needed. Others may still be sent. */
  objects?: readonly WatchedObject[];
}

export interface GetOptions {
  /** As in ListOptions. */
  resourceVersion?: string;
  namespace?: string;
  /** 'scale', for example. */
  subresource?: string;
  signal?: AbortSignal;
}

export interface List<T> {
  resourceVersion: string;
  items: T[];
}

export type WatchEvent<T> =
  | { type: 'ADDED' | 'MODIFIED' | 'DELETED'; object: T }
  | { type: 'BOOKMARK'; object: { metadata: Pick<ObjectMeta, 'resourceVersion'> } };

export type PatchType = 'json' | 'merge' | 'strategic' | 'apply';

export interface Actor {
  name: string;
  groups: string[];
}

export interface WriteOptions {
  /** Impersonates this user. */
  as?: Actor | undefined;
  namespace?: string;
  /** 'status', 'scale', 'binding', … */
  subresource?: string;
  /** Default: the program's name. Required for apply. */
  fieldManager?: string;
  /** An apply takes over fields that others own. */
  force?: boolean;
  /** Rejects unknown fields, as kubectl does. By default they are dropped. */
  strict?: boolean;
  dryRun?: boolean;
  signal?: AbortSignal;
}

export interface DeleteOptions {
  /** As in WriteOptions. */
  as?: Actor | undefined;
  namespace?: string;
  gracePeriodSeconds?: number;
  propagationPolicy?: 'Background' | 'Foreground' | 'Orphan';
  preconditions?: { uid?: string; resourceVersion?: string };
  signal?: AbortSignal;
}

/** An object to be created. With generateName its metadata needs no name. */
export type NewObject<T extends KubeObject> = Omit<T, 'apiVersion' | 'kind' | 'metadata'> & {
  metadata: Partial<ObjectMeta>;
};

export interface Client {
  get<T extends KubeObject>(resource: Resource<T>, name: string, options?: GetOptions): Promise<T>;
  list<T extends KubeObject>(resource: Resource<T>, options?: ListOptions): Promise<List<T>>;
  /**
   * Ends by rejecting: StatusError 410 when `resourceVersion` is too old, or the signal's reason. Ends normally when the server closes it.
   */
  watch<T extends KubeObject>(resource: Resource<T>, options: WatchOptions): AsyncIterable<WatchEvent<T>>;
  /** `name` is that of the parent if there is a `subresource`, for example of the pod for a Binding or Eviction. */
  create<T extends KubeObject>(
    resource: Resource<T>,
    object: NewObject<T>,
    options?: WriteOptions & { name?: string },
  ): Promise<T>;
  /** 409 Conflict when the object's resourceVersion is outdated. */
  update<T extends KubeObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T>;
  patch<T extends KubeObject>(
    resource: Resource<T>,
    name: string,
    type: PatchType,
    patch: unknown,
    options?: WriteOptions,
  ): Promise<T>;
  /** Resolves when the deletion was accepted; the object may still wait for finalizers or its grace period. */
  delete<T extends KubeObject>(resource: Resource<T>, name: string, options?: DeleteOptions): Promise<void>;
}
