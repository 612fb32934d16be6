/**
 * PATCH: applies the patch to the stored object in the requested version, then continues as an update. A patch without resourceVersion is
 * applied again when another write came in between.
 */

import { isObject } from '../../lib/collections/json.ts';
import type { PatchType } from '../../machinery/client/client.ts';
import { goForm } from '../../machinery/go-form/go-json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { failure, notFound } from '../../machinery/values/status.ts';
import { repairedObjectOf } from '../objects/go-records.ts';
import { groupResource } from '../objects/kind-table.ts';
import { checkSameUid, dropRepeatedOwners } from '../objects/object-metadata.ts';
import { fromStorage, objectOf, withoutManaged } from '../objects/stored-objects.ts';
import { applyJsonPatch, PatchError } from '../patches/json-patch.ts';
import { applyMergePatch } from '../patches/merge-patch.ts';
import { applyStrategicMerge } from '../patches/strategic-merge.ts';
import { checkNamed, decodeInput } from '../requests/object-input.ts';
import { outcomeOf } from '../requests/outcome.ts';
import type { NamedTarget, Outcome, WriteOptions } from '../requests/types.ts';
import { applyObject } from './apply.ts';
import { checkPatchOptions, updateTracker } from './field-tracking.ts';
import { checkObjectSize } from './object-size.ts';
import { planUpdate } from './update.ts';
import { type WriteContext, writeLoop } from './write-loop.ts';

/** The subresource may be 'status', 'ephemeralcontainers' or 'resize'. */
export async function patchObject(
  context: WriteContext,
  target: NamedTarget,
  patch: { type: PatchType; body: unknown },
  options: WriteOptions,
): Promise<Outcome> {
  const { resolved } = target;
  const warningsBefore = options.warnings.length;
  if (patch.type === 'apply') return applyObject(context, target, patch.body, options);
  const { type } = patch;
  checkPatchOptions(type, options);
  const track = updateTracker(context, target, options);
  const whole = touchesManagedFields(patch);
  const done = await writeLoop(context, target, options.dryRun, async (record) => {
    if (!record) throw notFound(groupResource(resolved.kind), target.name);
    const stored = fromStorage(resolved, options.external ? repairedObjectOf(resolved.kind, record) : objectOf(record));
    const bare = whole ? stored : withoutManaged(stored);
    // The paths of a JSON patch refer to the object as it was served to the client.
    const current = options.external && type === 'json' ? goForm(bare, resolved.version.schema) : bare;
    await context.turns.afterStep(target.lane);
    const patched = applyPatch(current, { ...patch, type }, resolved.version.schema);
    await context.turns.afterStep(target.lane);
    checkObjectSize(context, target, patched, options);
    await context.turns.afterStep(target.lane);
    const warnings: string[] = [];
    const shown = type === 'strategic' ? patch.body : undefined;
    const next = decodeInput(resolved, patched, { ...options, warnings }, 'patch', shown);
    dropRepeatedOwners(next, warnings, ' after mutating admission happens');
    options.warnings.splice(warningsBefore, Number.POSITIVE_INFINITY, ...warnings);
    checkNamed(target, next);
    checkSameUid(next, stored, resolved.kind);
    return planUpdate(context, target, record, next, { track, options });
  });
  return outcomeOf(resolved, done, 200);
}

/** Whether the patch touches managedFields. Most do not, and then that often larger half of the object can be left out. */
function touchesManagedFields({ type, body }: { type: PatchType; body: unknown }): boolean {
  if (type === 'json') return JSON.stringify(body)?.includes('managedFields') ?? false;
  return isObject(body) && isObject(body.metadata) && 'managedFields' in body.metadata;
}

/** Returns a patched copy; `object` is unchanged. For server-side apply see apply.ts. */
export function applyPatch(
  object: KubeObject,
  patch: { type: Exclude<PatchType, 'apply'>; body: unknown },
  schemaName: string,
): object {
  switch (patch.type) {
    case 'json':
      return applyOperations(object, patch.body);
    case 'merge':
      return applyMergePatch(object, patch.body) as object;
    case 'strategic':
      // Kubernetes converts the result to the type of the URL, whatever kind the patch names. Ansible's k8s_scale relies on that.
      return { ...applyStrategicMerge(object, patch.body, schemaName), apiVersion: object.apiVersion, kind: object.kind };
  }
}

/** The error does not say why a patch does not apply, like that of the reference server. */
function applyOperations(object: KubeObject, operations: unknown): object {
  try {
    return applyJsonPatch(object, operations);
  } catch (error) {
    if (!(error instanceof PatchError)) throw error;
    throw failure(422, 'Invalid', 'the server rejected our request due to an error in our request', {});
  }
}
