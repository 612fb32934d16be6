/**
 * Recomputes the usage of ResourceQuotas: when a quota is new or changed, when usage may have decreased, and every five minutes. Admission
 * adds usage in the write itself. The quota is read before the objects and written on that version. So a write in between causes a new
 * count instead of being lost.
 */
import type { Informer } from '../../machinery/client/informer.ts';
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { countedResources } from '../../machinery/pods/quota.ts';
import { isMeasured } from '../../machinery/pods/quota-usage.ts';
import * as r from '../../machinery/resources/resources.ts';
import { type GroupResource, isReason } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { type Source, watchCustomKinds } from '../custom-kinds.ts';
import { queueController } from '../queue-controller.ts';
import { sameStatus } from '../same.ts';
import { counts, isUncounted, mayReduceUsage, planQuota } from './plan.ts';

/** Changes within this time are counted together. */
const settleMs = 100;
/** Estimated cost of reading one object. The queue does not see it, and would recount a large namespace without pause. */
const readMsEach = 0.05;
/** Numerous and short-lived, so they are not watched; the periodic count includes them. */
const unwatched = new Set(['events', 'leases']);

export function resourceQuotaController(context: ControllerContext): Controller {
  const { client, clock, options } = context;
  const quotas = context.informer(r.resourceQuotas);
  const controller = queueController(context, {
    name: 'resource-quota',
    keysOf: r.resourceQuotas,
    concurrency: 2,
    reconcile,
    start,
  });
  quotas.onChange(({ type, object }) => {
    if (type !== 'deleted' && isUncounted(object)) controller.queue.add(keyOf(object));
  });
  for (const resource of options.ownableResources) {
    if (!resource.namespaced || unwatched.has(resource.resource)) continue;
    listen(resource, isMeasured(resource) ? context.informer(resource) : context.ownership(resource));
  }

  /**
   * A new leader recounts everything, since nothing was counted without a leader. Custom resources are watched only from here:
   * controllers wait for all shared informers to sync, and a kind whose conversion webhook is down cannot sync.
   */
  function start(signal: AbortSignal): () => void {
    for (const quota of quotas.list()) controller.queue.add(keyOf(quota));
    const watchSource = ({ resource, informer }: Source) => resource.namespaced && listen(resource, informer);
    const reconsider = ({ resource }: Source) => counting(resource).forEach(recount);
    return watchCustomKinds(context, { follow: watchSource, reconsider, forget: () => undefined }, signal);
  }

  function listen(resource: GroupResource, informer: Informer<KubeObject>): void {
    informer.onChange(({ type, object, previous }) => {
      const affected = counting(resource, object.metadata.namespace);
      if (affected.length > 0 && mayReduceUsage(type, object, previous)) affected.forEach(recount);
    });
    informer.onMissed(() => counting(resource).forEach(recount));
  }

  /** The objects that count; those of all namespaces if none is given. */
  function counting(resource: GroupResource, namespace?: string): KubeObject[] {
    return quotas.list(namespace).filter((quota) => counts(quota, resource));
  }

  function recount(quota: KubeObject): void {
    controller.queue.addAfter(keyOf(quota), settleMs);
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    try {
      const quota = await client.get(r.resourceQuotas, name, { namespace, signal });
      const found = new Map<string, readonly KubeObject[]>();
      let unread: unknown;
      for (const resource of countedResources(quota.spec?.hard ?? {})) {
        try {
          found.set(textOf(resource), await list(resource, namespace, signal));
        } catch (error) {
          signal.throwIfAborted();
          unread ??= error;
        }
      }
      const readMs = [...found.values()].reduce((sum, { length }) => sum + length * readMsEach, 0);
      controller.queue.took(key, readMs);
      const plan = planQuota(quota, (resource) => found.get(textOf(resource)), clock.wallMs());
      controller.queue.addAfter(key, plan.recountInMs);
      if (sameStatus(plan.status, quota.status)) {
        // Without a write, no conflict shows that admission has added usage meanwhile.
        const current = await client.get(r.resourceQuotas, name, { namespace, signal });
        if (!sameStatus(plan.status, current.status)) recount(quota);
      } else {
        await client.update(r.resourceQuotas, { ...quota, status: plan.status }, { subresource: 'status', signal });
      }
      if (unread) throw unread;
    } catch (error) {
      if (!isReason(error, 'NotFound')) throw error;
    }
  }

  async function list({ group, resource }: GroupResource, namespace: string, signal: AbortSignal): Promise<KubeObject[]> {
    const known = options.namespacedResources.find((each) => each.group === group && each.resource === resource);
    return known ? (await client.list(known, { namespace, ownershipOnly: !isMeasured(known), signal })).items : [];
  }

  return controller;
}

const textOf = ({ group, resource }: GroupResource) => `${group}/${resource}`;
