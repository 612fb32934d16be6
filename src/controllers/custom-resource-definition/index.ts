/** Accepts CRD names, which establishes the CRDs, and deletes the custom resources of terminating CRDs. */

import { errorMessage } from '../../lib/errors.ts';
import { destroy } from '../../lib/removal.ts';
import { type CustomResourceDefinition, cleanupFinalizer, isEstablished } from '../../machinery/custom/definition.ts';
import {
  type DefinitionStatus,
  planStatus,
  type TakenNames,
  takenNames,
  terminatingStatus,
} from '../../machinery/custom/definition-status.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { ControllerError } from '../errors.ts';
import { recheckMs } from '../namespace/plan.ts';
import { deleteObject, queueController, throwIfFailed, writeAll } from '../queue-controller.ts';
import { withoutFinalizer } from '../storage-protection/plan.ts';

/** One worker, because names are assigned one after another. */
const concurrency = 1;
/** Concurrent deletions of one kind. */
const deletionsMax = 50;
const groupIndex = 'group';

export function customResourceDefinitionController(context: ControllerContext): Controller {
  const { client, clock, definitions } = context;
  const controller = queueController(context, {
    name: 'custom-resource-definition',
    keysOf: r.customResourceDefinitions,
    concurrency,
    reconcile,
  });
  /** Own writes that the cache does not show yet; their names are already taken. */
  const written = new Map<string, CustomResourceDefinition>();
  const isNewer = (one: CustomResourceDefinition, than: CustomResourceDefinition | undefined) =>
    than !== undefined && Number(one.metadata.resourceVersion) > Number(than.metadata.resourceVersion);
  definitions.addIndex(groupIndex, ({ spec }) => [spec.group]);
  definitions.onChange(({ type, object }) => {
    const { name } = object.metadata;
    const own = written.get(name);
    if (own && (type === 'deleted' || !isNewer(own, object))) written.delete(name);
    if (type !== 'deleted') return controller.queue.add(name);
    // The deleted CRD's names are free again.
    for (const other of definitions.byIndex(groupIndex, object.spec.group)) controller.queue.add(other.metadata.name);
  });

  async function reconcile(name: string, signal: AbortSignal): Promise<void> {
    const known = written.get(name) ?? definitions.get(undefined, name);
    if (!known) return;
    if (known.metadata.deletionTimestamp) {
      // It may have been recreated, which the cache does not show yet.
      const present = await ifFound(client.get(r.customResourceDefinitions, name, { signal }));
      return present?.metadata.deletionTimestamp ? remove(present, signal) : undefined;
    }
    const inGroup = definitions.byIndex(groupIndex, known.spec.group).map((one) => written.get(one.metadata.name) ?? one);
    const status = planStatus(known, takenNames(known, inGroup, builtIn(known.spec.group)), clock.wallMs());
    if (sameJson(status, known.status)) return;

    // The cache has only an outline. A newer version is reconciled when its event arrives.
    const whole = await ifFound(client.get(r.customResourceDefinitions, name, { signal }));
    if (whole && !isNewer(whole, known)) await writeStatus(whole, status, signal);
  }

  function builtIn(group: string): TakenNames {
    const own = context.options.ownableResources.filter((resource) => resource.group === group);
    return { resources: new Set(own.map(({ resource }) => resource)), kinds: new Set(own.map(({ kind }) => kind)) };
  }

  /** Finalizers are written with the status, because webhooks and policies that protect CRDs do not apply to that write. */
  async function writeStatus(
    definition: CustomResourceDefinition,
    status: DefinitionStatus,
    signal: AbortSignal,
  ): Promise<CustomResourceDefinition | undefined> {
    const options = { subresource: 'status', signal };
    const now = await ifFound(client.update(r.customResourceDefinitions, { ...definition, status }, options));
    if (now && isNewer(now, definitions.get(undefined, now.metadata.name))) written.set(now.metadata.name, now);
    return now;
  }

  async function remove(definition: CustomResourceDefinition, signal: AbortSignal): Promise<void> {
    const { name, finalizers = [] } = definition.metadata;
    if (!finalizers.includes(cleanupFinalizer)) return;
    if (!isEstablished(definition)) return release(definition, 'NeverEstablished', signal);
    const reportProgress = (crd: CustomResourceDefinition) =>
      writeStatus(crd, terminatingStatus(crd, 'InstanceDeletionInProgress', clock.wallMs()), signal);
    // Keep an earlier run's condition until this one has a result: each change would trigger another run at once.
    const hasBegun = conditionOf(definition, 'Terminating')?.status === 'True';
    const started = hasBegun ? definition : await reportProgress(definition);
    if (!started) return;
    try {
      if ((await removeObjects(started, signal)) === 0) return await release(started, 'InstanceDeletionCompleted', signal);
    } catch (error) {
      signal.throwIfAborted();
      if (isReason(error, 'Conflict')) throw error;
      const cause = errorMessage(error instanceof ControllerError ? error.cause : error);
      await writeStatus(started, terminatingStatus(started, 'InstanceDeletionFailed', clock.wallMs(), cause), signal);
      throw error;
    }
    await reportProgress(started);
    controller.queue.addAfter(name, recheckMs(definition, clock.wallMs()));
  }

  /** Returns how many objects wait for their finalizers. */
  async function removeObjects(definition: CustomResourceDefinition, signal: AbortSignal): Promise<number> {
    const resource = r.definedResource(definition);
    const { items } = await client.list(resource, { ownershipOnly: true, signal });
    const waiting = items.filter(({ metadata }) => !metadata.deletionTimestamp);
    const { name } = definition.metadata;
    const reason = { type: 'object-deleted', kind: 'CustomResourceDefinition', name } as const;
    for (let start = 0; start < waiting.length; start += deletionsMax) {
      const batch = waiting.slice(start, start + deletionsMax);
      const errors = await destroy(`${batch.length} ${resource.resource}`, { reason, logger: context.logger }, () =>
        writeAll(batch, (object) => ifFound(deleteObject(client, resource, object, { propagationPolicy: 'Background', signal }))),
      );
      throwIfFailed(errors, `failed to delete the custom resources of ${name}`, { name });
    }
    return items.length === 0 ? 0 : (await client.list(resource, { ownershipOnly: true, signal })).items.length;
  }

  async function release(
    definition: CustomResourceDefinition,
    reason: 'InstanceDeletionCompleted' | 'NeverEstablished',
    signal: AbortSignal,
  ): Promise<void> {
    const next = withoutFinalizer(definition, cleanupFinalizer);
    await writeStatus(next, terminatingStatus(definition, reason, clock.wallMs()), signal);
  }

  return controller;
}
