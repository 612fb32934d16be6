/**
 * Deletes an object: at once, after a grace period, or when its finalizers are gone. A repeated request can only shorten the grace period.
 */

import { forEachConcurrently } from '../../lib/async/promises.ts';
import { consumed } from '../../lib/collections/consumed.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { notFound, unless } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { sizeOf } from '../../store/lazy-record.ts';
import type { StoreRecord } from '../../store/types.ts';
import { admitNamespaceDeletion, isNamespaceKind, markTerminating } from '../admission/namespaces/namespace-lifecycle.ts';
import { admissionRequest } from '../admission/request.ts';
import { groupResource } from '../objects/kind-table.ts';
import { checkDeletionPreconditions } from '../objects/object-metadata.ts';
import { copyKeepingManaged, fromStorage, objectOf } from '../objects/stored-objects.ts';
import { type ListRequest, listEntries, type ReadContext } from '../reads/read.ts';
import { outcomeOf, success } from '../requests/outcome.ts';
import type { Charge } from '../requests/shared-writes.ts';
import type { DeletionOptions, NamedTarget, Outcome, Target } from '../requests/types.ts';
import { goesWithDefinition } from './definition-admission.ts';
import { finished } from './update.ts';
import { type Plan, type WriteContext, withAdmitted, writeLoop } from './write-loop.ts';

/** The deletion of these built-in kinds returns the object; others return a Status. Typed clients refuse the wrong one. */
const respondsWithObject = new Set([
  'csidrivers',
  'csinodes',
  'deviceclasses',
  'persistentvolumeclaims',
  'persistentvolumes',
  'pods',
  'podtemplates',
  'resourceclaims',
  'resourceclaimtemplates',
  'resourcequotas',
  'resourceslices',
  'serviceaccounts',
  'services',
  'storageclasses',
  'volumeattachments',
  'volumeattributesclasses',
]);
const parallelDeletions = 8;

/** Changes an object when its deletion begins, and returns further changes for the same write. */
type Begin<T extends KubeObject> = (object: T) => Charge[];

/** `begin` is not called if the object is already being deleted. */
export async function deleteObject<T extends KubeObject>(
  context: WriteContext,
  target: NamedTarget,
  options: DeletionOptions,
  begin?: Begin<T>,
): Promise<Outcome> {
  const { kind } = target.resolved;
  let uid: string | undefined;
  const done = await writeLoop(context, target, options.dryRun ?? false, async (record) => {
    if (!record) throw notFound(groupResource(kind), target.name);
    uid = objectOf(record).metadata.uid;
    return planDeletion(context, target, record, options, begin as Begin<KubeObject> | undefined);
  });
  const withObject = kind.definitionKey === undefined && respondsWithObject.has(kind.plural);
  if (!done.removed || withObject) return outcomeOf(target.resolved, done, 200);
  return success(target.resolved, target.name, { uid: uid ?? done.object.metadata.uid, code: 200 });
}

async function planDeletion(
  context: WriteContext,
  target: NamedTarget,
  record: StoreRecord,
  options: DeletionOptions,
  begin?: Begin<KubeObject>,
): Promise<Plan> {
  const { kind } = target.resolved;
  const current = objectOf(record);
  checkDeletionPreconditions(current, kind, options.preconditions ?? {});
  if (isNamespaceKind(kind)) admitNamespaceDeletion(current);
  const request = admissionRequest({ operation: 'DELETE', target, oldObject: current, options });
  if (!goesWithDefinition(context, kind, target.user)) await context.admission.admit(request, context);
  const next = copyKeepingManaged(current);
  if (!current.metadata.deletionTimestamp) {
    kind.prepareDelete?.(next, { nowMs: context.clock.wallMs() });
    request.with.charges.push(...(begin?.(next) ?? []));
  }
  if (kind.defaultPropagation !== 'Unsupported') setFinalizers(next, options.propagationPolicy ?? defaultPolicy(kind, next));
  setDeletion(next, kind, options.gracePeriodSeconds, context.clock.wallMs());
  const plan = finished(context, kind, next);
  // For kinds without a grace period, the response is the object before the deletion.
  if (plan && !kind.gracePeriodSeconds) delete plan.last;
  return withAdmitted(plan ?? { next }, request);
}

const isPolicy = (finalizer: string) => finalizer === 'orphan' || finalizer === 'foregroundDeletion';

/**
 * Some kinds orphan their dependents by default, unless a finalizer states what an earlier request wanted. For the others, a request
 * without a policy leaves the finalizers unchanged.
 */
function defaultPolicy(kind: KindDefinition, { metadata }: KubeObject): 'Orphan' | undefined {
  return kind.defaultPropagation === 'Orphan' && !metadata.finalizers?.some(isPolicy) ? 'Orphan' : undefined;
}

function setFinalizers({ metadata }: KubeObject, policy: DeletionOptions['propagationPolicy']): void {
  if (!policy) return;
  const kept = (metadata.finalizers ?? []).filter((finalizer) => !isPolicy(finalizer));
  if (policy === 'Orphan') kept.push('orphan');
  if (policy === 'Foreground') kept.push('foregroundDeletion');
  if (kept.length > 0) metadata.finalizers = kept;
  else delete metadata.finalizers;
}

/** Caps the grace period, so that timestamps keep a four-digit year. */
const graceSecondsMax = 2 ** 31 - 1;

function setDeletion(object: KubeObject, kind: KindDefinition, wanted: number | undefined, wallMs: number): void {
  const { metadata } = object;
  const requested = wanted === undefined ? undefined : Math.min(graceSecondsMax, Number(wanted));
  if (metadata.deletionTimestamp) {
    const running = metadata.deletionGracePeriodSeconds ?? 0;
    if (requested === undefined || requested < 0 || requested >= running) return;
    const startedMs = Date.parse(metadata.deletionTimestamp) - running * 1000;
    metadata.deletionTimestamp = timestamp(startedMs + requested * 1000);
    metadata.deletionGracePeriodSeconds = requested;
    return;
  }
  const graceSeconds = Math.min(graceSecondsMax, Math.max(0, kind.gracePeriodSeconds?.(object, requested) ?? 0));
  metadata.deletionTimestamp = timestamp(wallMs + graceSeconds * 1000);
  metadata.deletionGracePeriodSeconds = graceSeconds;
  if (metadata.generation !== undefined) metadata.generation += 1;
  if (isNamespaceKind(kind)) markTerminating(object);
}

/** Once the response to a DeleteCollection has this size, further large objects appear in it as outlines. */
const returnedBytesMax = 32 * 1024 * 1024;

/** Deletes the selected objects and returns them. Objects that disappear meanwhile are not an error. */
export async function deleteCollection(
  context: WriteContext & ReadContext,
  target: Target,
  request: ListRequest,
  options: DeletionOptions,
): Promise<{ resourceVersion: string; items: KubeObject[] }> {
  const { entries, revision } = await listEntries(context, target, request);
  let bytes = 0;
  const items: KubeObject[] = [];
  const remove = async (entry: (typeof entries)[number]) => {
    bytes += entry.record ? sizeOf(entry.record) : 0;
    const object = bytes > returnedBytesMax ? entry.outline : entry.object;
    items.push(fromStorage(target.resolved, object));
    const { name, namespace, uid } = object.metadata;
    const preconditions = { ...options.preconditions, uid };
    await unless(['NotFound', 'Conflict'], deleteObject(context, { ...target, namespace, name }, { ...options, preconditions }));
  };
  // The entries are consumed, since a record holds its value in memory once it is deleted.
  await forEachConcurrently(consumed(entries), parallelDeletions, remove, 'stop-worker');
  return { resourceVersion: String(revision), items };
}
