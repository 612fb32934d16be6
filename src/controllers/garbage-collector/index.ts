/**
 * Deletes objects whose owners are all gone, and performs foreground deletion and orphaning. Caches the metadata of all ownable
 * objects, indexed by owner. Before a deletion, the server confirms that the owner is gone; the deletion is conditional on the
 * uid and version seen.
 */

import { destroy, routinely } from '../../lib/removal.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { KubeObject, OwnerReference } from '../../machinery/kinds/types.ts';
import { apiVersionOf, type Resource } from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { type Source, watchCustomKinds } from '../custom-kinds.ts';
import { deleteUnchanged, queueController } from '../queue-controller.ts';
import { type Found, Owners, ownerNamespace } from './owners.ts';
import {
  blockingReferences,
  foreground,
  isInCycle,
  isOrphaning,
  isWaiting,
  type OwnerState,
  orphan,
  planDependent,
} from './plan.ts';

/** Short-lived and too numerous to cache. Their deletions wait for nothing (see the kind). */
const neverOwned = new Set(['events']);
/** Controllers create and delete these all the time. */
const derived = new Set(['pods', 'replicasets', 'controllerrevisions', 'endpointslices', 'jobs', 'leases', 'resourceclaims']);

/** Timeout and poll interval for a custom resource's initial list. */
const syncMsMax = 30_000;
const syncPollIntervalMs = 200;

export function garbageCollector(context: ControllerContext): Controller {
  const { client, clock } = context;
  const recorder = context.recorder('garbage-collector-controller');
  const owners = new Owners();
  const forget = (source: Source, gone: boolean) => owners.forget(source, gone);
  const controller = queueController(context, {
    name: 'garbage-collector',
    keysOf: (key) => {
      const found = owners.find(key);
      const { name, namespace } = found?.object.metadata ?? {};
      return found && name ? { resource: found.source.resource, name, ...(namespace ? { namespace } : {}) } : undefined;
    },
    concurrency: 8,
    reconcile,
    start: (signal) => watchCustomKinds(context, { follow: watchSource, reconsider, forget }, signal),
  });
  for (const resource of context.options.ownableResources) {
    if (!neverOwned.has(resource.resource)) watchSource({ resource, informer: context.ownership(resource) });
  }

  function watchSource(source: Source): void {
    const { resource, informer } = source;
    owners.follow(source, clock.monotonicMs());
    informer.onChange(({ type, object, previous }) => {
      const blocked = type === 'deleted' ? [] : blockingReferences(object).map(({ uid }) => uid);
      for (const reference of blockingReferences(previous ?? object)) {
        if (!blocked.includes(reference.uid)) enqueueWaiting(owners.ownerOf(object, reference));
      }
      if (type === 'deleted') {
        owners.remember(resource, object);
        owners.referringTo(object.metadata.uid).forEach(enqueue);
      } else if (object.metadata.ownerReferences?.length || isWaiting(object) || isOrphaning(object)) {
        enqueue({ source, object });
      }
    });
    informer.onMissed(() => reconsider(source));
  }

  /**
   * Checks the dependents of a kind again: they may have been checked before the kind was known, or the deletion of an owner may have been
   * missed.
   */
  function reconsider({ resource }: Source): void {
    owners.referringToKind(resource).forEach(enqueue);
  }

  function enqueue(found: Found): void {
    controller.queue.add(owners.key(found));
  }

  /** An owner in foreground deletion may have waited for this change. */
  function enqueueWaiting(owner: Found | undefined): void {
    if (owner && isWaiting(owner.object)) enqueue(owner);
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const found = owners.find(key);
    if (!found) return;
    // An owner can be deleted only once all its dependents are known. Unlistable kinds delay this for a limited time.
    if ((isWaiting(found.object) || isOrphaning(found.object)) && owners.anyUnsyncedSince(clock.monotonicMs() - syncMsMax))
      return controller.queue.addAfter(key, syncPollIntervalMs);
    if (isWaiting(found.object)) await ifFound(advanceForeground(found, signal));
    else if (isOrphaning(found.object)) await ifFound(releaseDependents(found, signal));
    else await ifFound(collectIfOwnerless(found, signal));
  }

  async function collectIfOwnerless({ source, object }: Found, signal: AbortSignal): Promise<void> {
    const states = new Map<OwnerReference, OwnerState>();
    for (const reference of object.metadata.ownerReferences ?? []) {
      states.set(reference, await stateOf(object, source.resource, reference, signal));
    }
    const hasDependents = () => owners.dependentsOf(object).length > 0;
    const action = planDependent(object, (reference) => states.get(reference) ?? 'unknown', hasDependents);
    if (action.type === 'delete') {
      const [owner] = states.keys();
      const reason = { type: 'object-deleted', kind: owner?.kind ?? '', name: owner?.name ?? '' } as const;
      const logger = derived.has(source.resource.resource) ? routinely(context.logger) : context.logger;
      await destroy(`${source.resource.kind} ${keyOf(object)}`, { reason, logger }, () =>
        deleteUnchanged(client, source.resource, object, { propagationPolicy: action.policy, signal }),
      );
    } else if (action.type === 'dropReferences') {
      await patchMetadata({ source, object }, { ownerReferences: action.ownerReferences }, signal);
    }
  }

  async function stateOf(
    dependent: KubeObject,
    resource: Resource,
    reference: OwnerReference,
    signal: AbortSignal,
  ): Promise<OwnerState> {
    const source = owners.sourceOf(reference);
    if (!source) return owners.isGoneWithKind(reference) ? 'absent' : 'unknown';
    // A cluster-scoped object cannot have a namespaced owner. The reference is invalid and no reason to delete the object.
    if (source.resource.namespaced && !resource.namespaced) {
      warnMisplaced(dependent, resource, reference);
      return 'unknown';
    }
    const { name, uid } = reference;
    const namespace = ownerNamespace(source.resource, dependent);
    const within = namespace ? { namespace } : {};
    const named = { metadata: { name, uid, ...within } };
    if (owners.isAbsent(source.resource, named)) return 'absent';
    const seen = owners.ownerOf(dependent, reference);
    if (seen) return stateOfOwner(seen.object);
    const live = await ifFound(client.get(source.resource, name, { ...within, signal }));
    if (live?.metadata.uid === uid) return stateOfOwner(live!);
    // NotFound is also the response for a kind or version that is not served. Only a list that succeeds shows that the owner is gone.
    const { items } = await client.list(source.resource, { fieldSelector: `metadata.name=${name}`, signal });
    const listed = items.find(({ metadata }) => metadata.uid === uid);
    if (listed && listed.metadata.namespace === namespace) return stateOfOwner(listed);
    if (listed) warnMisplaced(dependent, resource, reference);
    // A misplaced owner is not remembered, so that each of its dependents gets an event.
    else owners.remember(source.resource, named);
    return 'absent';
  }

  function warnMisplaced(dependent: KubeObject, resource: Resource, { apiVersion, kind, name, uid }: OwnerReference): void {
    const { namespace = '' } = dependent.metadata;
    const owner = `[${apiVersion}/${kind}, namespace: ${namespace}, name: ${name}, uid: ${uid}]`;
    const about = { ...dependent, apiVersion: apiVersionOf(resource), kind: resource.kind };
    const message = `ownerRef ${owner} does not exist in namespace ${JSON.stringify(namespace)}`;
    recorder.record(about, 'Warning', 'OwnerRefInvalidNamespace', message);
  }

  /**
   * Deletes the dependents, and removes the owner's finalizer once none blocks it. In a cycle, this object stops blocking its
   * owners.
   */
  async function advanceForeground(found: Found, signal: AbortSignal): Promise<void> {
    const { object } = found;
    const dependents = owners.dependentsOf(object);
    for (const dependent of dependents) if (!dependent.object.metadata.deletionTimestamp) enqueue(dependent);
    const blocks = (dependent: Found) => blockingReferences(dependent.object).some(({ uid }) => uid === object.metadata.uid);
    if (!dependents.some(blocks)) {
      await dropFinalizer(found, foreground, signal);
    } else if (isInCycle(object, (each) => owners.heldBackBy(each))) {
      const ownerReferences = object.metadata.ownerReferences?.map((each) => ({ ...each, blockOwnerDeletion: false }));
      await patchMetadata(found, { ownerReferences }, signal);
    }
  }

  async function releaseDependents(found: Found, signal: AbortSignal): Promise<void> {
    const { uid } = found.object.metadata;
    let refused: unknown;
    for (const dependent of owners.referringTo(uid)) {
      const ownerReferences = (dependent.object.metadata.ownerReferences ?? []).filter((each) => each.uid !== uid);
      try {
        await patchMetadata(dependent, { ownerReferences }, signal);
      } catch (error) {
        // If one cannot be changed, the others still are.
        if (!isReason(error, 'NotFound')) refused ??= error;
      }
    }
    if (refused) throw refused;
    await dropFinalizer(found, orphan, signal);
  }

  async function dropFinalizer(found: Found, name: string, signal: AbortSignal): Promise<void> {
    const finalizers = (found.object.metadata.finalizers ?? []).filter((each) => each !== name);
    await patchMetadata(found, { finalizers }, signal);
  }

  /** Fails if the object has changed since it was seen. */
  async function patchMetadata({ source, object }: Found, change: object, signal: AbortSignal): Promise<void> {
    const { name, namespace, uid, resourceVersion } = object.metadata;
    const patch = { metadata: { uid, resourceVersion, ...change } };
    await client.patch(source.resource, name, 'merge', patch, { namespace, signal });
  }

  return controller;
}

function stateOfOwner(owner: KubeObject): OwnerState {
  return isWaiting(owner) ? 'waiting' : 'present';
}
