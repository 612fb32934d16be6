/**
 * Deletes the content of a namespace that is being deleted, then removes its finalizer so that the API deletes it. Pods go first: while they
 * stop, they still need their NetworkPolicies, Secrets and Services.
 */

import { errorMessage } from '../../lib/errors.ts';
import { destroy, routinely } from '../../lib/removal.ts';
import { splitKey } from '../../machinery/client/informer.ts';
import type { KubeObject, Namespace } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, isReason, unless } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { queueController, writeAll } from '../queue-controller.ts';
import { type Content, extensionContent, ownContent } from './content.ts';
import { finalizer, isFinalizing, planConditions, type Remaining, recheckMs } from './plan.ts';

/** Clients read node leases here. It is the only system namespace that can be deleted, and it is created again. */
const leaseNamespace = 'kube-node-lease';
/** Concurrent deletions of one resource. */
const deletionsMax = 50;

const unlisted = (resource: string, refused: string): Remaining => ({ resource, count: 0, finalizers: [], refused });

export function namespaceController(context: ControllerContext): Controller {
  const { client, clock, namespaces, options } = context;
  const controller = queueController(context, { name: 'namespace', keysOf: r.namespaces, concurrency: 4, reconcile });
  namespaces.onChange(({ type, object, previous }) => {
    // Ignore our own status writes: the message changes with every pod that stops.
    if (type === 'deleted' || (isFinalizing(object) && !(previous && isFinalizing(previous))))
      controller.queue.add(object.metadata.name);
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { name } = splitKey(key);
    const namespace = namespaces.get(undefined, name);
    if (!namespace && name === leaseNamespace) await client.create(r.namespaces, { metadata: { name } }, { signal });
    if (!namespace || !isFinalizing(namespace)) return;

    const pods = await deleteAllOf(ownContent(client, r.pods), namespace, signal);
    const remaining = pods ? [pods] : await deleteOthers(namespace, signal);
    if (remaining.length > 0) {
      await report(namespace, remaining, signal);
      controller.queue.addAfter(key, recheckMs(namespace, clock.wallMs()));
      return;
    }

    const finalizers = (namespace.spec?.finalizers ?? []).filter((each) => each !== finalizer);
    await ifFound(
      client.update(r.namespaces, { ...namespace, spec: { ...namespace.spec, finalizers } }, { subresource: 'finalize', signal }),
    );
  }

  /** An unavailable extension API server may have objects, which a new namespace of this name would get. So it is awaited. */
  async function deleteOthers(namespace: Namespace, signal: AbortSignal): Promise<Remaining[]> {
    const { namespacedResources, extensionServers: servers } = options;
    const { resources = [], unavailable = [] } = (await servers?.deletableResources()) ?? {};
    const all = [
      ...namespacedResources.map((resource) => ownContent(client, resource)),
      ...(servers ? resources.map((resource) => extensionContent(servers, resource)) : []),
    ];

    const results = await Promise.all(all.map((content) => deleteAllOf(content, namespace, signal)));
    const unknown = unavailable.map((name) => unlisted(name, `the APIService ${name} is unavailable: repair or delete it`));
    return [...results.filter((each) => each !== undefined), ...unknown];
  }

  /** Deletes all objects of a resource, as far as allowed; returns those that existed before. */
  async function deleteAllOf(content: Content, terminating: Namespace, signal: AbortSignal): Promise<Remaining | undefined> {
    const { resource } = content;
    const { name: namespace, uid } = terminating.metadata;
    const shown = resource.group ? `${resource.resource}.${resource.group}` : resource.resource;
    let listed: KubeObject[];
    try {
      listed = await content.list(namespace, signal);
    } catch (error) {
      signal.throwIfAborted();
      // The kind was deleted, with its objects, or has none that could be listed.
      return isReason(error, 'NotFound') || isReason(error, 'MethodNotAllowed')
        ? undefined
        : unlisted(shown, errorMessage(error));
    }

    // Objects without a uid (node Leases) are computed, not stored.
    const items = listed.filter(({ metadata }) => metadata.uid);
    if (items.length === 0) return undefined;

    const toDelete = items.filter(({ metadata }) => !metadata.deletionTimestamp);
    const refused: unknown[] = [];
    if (toDelete.length > 0) {
      // The cache may be stale, and the listed objects those of a new namespace with the same name.
      if ((await ifFound(client.get(r.namespaces, namespace, { signal })))?.metadata.uid !== uid) return undefined;
      const reason = { type: 'object-deleted', kind: 'Namespace', name: namespace } as const;
      // Deletions that are refused are repeated every few seconds.
      const logger = isConditionTrue(terminating, 'NamespaceDeletionContentFailure') ? routinely(context.logger) : context.logger;
      await destroy(`${toDelete.length} ${shown}`, { reason, logger }, async () => {
        for (let start = 0; start < toDelete.length; start += deletionsMax) {
          refused.push(
            ...(await writeAll(toDelete.slice(start, start + deletionsMax), (object) => remove(content, object, signal))),
          );
          signal.throwIfAborted();
        }
      });
    }

    return {
      resource: shown,
      count: items.length,
      finalizers: items.flatMap(({ metadata }) => metadata.finalizers ?? []),
      refused: refused.length > 0 ? errorMessage(refused[0]) : undefined,
    };
  }

  async function remove(content: Content, object: KubeObject, signal: AbortSignal): Promise<void> {
    // It is gone, or another object has its name; the next run finds out.
    await unless(['NotFound', 'Conflict'], content.delete(object, signal));
  }

  async function report(namespace: Namespace, remaining: Remaining[], signal: AbortSignal): Promise<void> {
    const conditions = planConditions(namespace, remaining, clock.wallMs());
    if (sameJson(conditions, namespace.status?.conditions)) return;
    const status = { ...namespace.status, conditions };
    await ifFound(client.update(r.namespaces, { ...namespace, status }, { subresource: 'status', signal }));
  }

  return controller;
}
