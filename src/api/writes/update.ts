/** PUT to an object or its status. */

import { runInSlices } from '../../lib/async/pausing.ts';
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { notFound } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import { admitRoleWrite } from '../access/rbac/escalation.ts';
import { isNamespaceKind, namespaceFinalizers } from '../admission/namespaces/namespace-lifecycle.ts';
import { admissionRequest } from '../admission/request.ts';
import { slicerOf } from '../admission/slicer.ts';
import { firstWarnings } from '../objects/first-warnings.ts';
import { respell } from '../objects/go-spelling.ts';
import { groupResource } from '../objects/kind-table.ts';
import { validateMetadata, validateMetadataUpdate } from '../objects/metadata-validation.ts';
import {
  checkPreconditions,
  countGeneration,
  dropRepeatedOwners,
  inheritOwned,
  namesVersion,
  newUid,
  versionMissing,
} from '../objects/object-metadata.ts';
import {
  errorsOfChange,
  errorsOfStatus,
  errorsOfUpdate,
  refuseInvalid,
  uniqueErrors,
  unlessRestored,
  withEarlier,
} from '../objects/refused-object.ts';
import { objectOf, withoutManaged } from '../objects/stored-objects.ts';
import { checkNamed, decodeInput } from '../requests/object-input.ts';
import { outcomeOf } from '../requests/outcome.ts';
import type { Change, NamedTarget, Outcome, WriteOptions } from '../requests/types.ts';
import { statusSubresourcesOf } from '../subresource-table.ts';
import { authorizeCreate, planCreation } from './creation.ts';
import { mutateTracked, setManaged, type Track, updateTracker } from './field-tracking.ts';
import { checkObjectSize } from './object-size.ts';
import { planEphemeral, planResize } from './pod-part.ts';
import { isServiceKind } from './services/address-claims.ts';
import { forgetUnusedVersions, isUnclaimedDefinition } from './unclaimed-definitions.ts';
import { type Plan, type WriteContext, withAdmitted, writeLoop } from './write-loop.ts';

type Loose = KubeObject & { status?: unknown };

/** May change `body`. The subresource may be one that changes the status, 'ephemeralcontainers' or 'resize'. */
export async function updateObject(
  context: WriteContext,
  target: NamedTarget,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  const { kind } = target.resolved;
  await context.turns.afterStep(target.lane);
  checkObjectSize(context, target, body, options);
  await context.turns.afterStep(target.lane);
  const input = decodeInput(target.resolved, body, options);
  dropRepeatedOwners(input, options.warnings);
  checkNamed(target, input);
  const uid = newUid(context.random);
  const track = updateTracker(context, target, options);
  let created = false;
  const done = await writeLoop(context, target, options.dryRun, async (record) => {
    created = !record;
    if (record && kind.needsVersion && !namesVersion(input)) throw versionMissing(kind, target.name);
    if (record) return planUpdate(context, target, record, copyJson(input), { track, options });
    if (!kind.createOnUpdate || target.subresource) throw notFound(groupResource(kind), target.name);
    // A uid refers to a deleted object, which must not be recreated.
    checkPreconditions({ ...input, metadata: { name: target.name } }, kind, { uid: input.metadata.uid });
    authorizeCreate(context, target);
    return planCreation(context, target, copyJson(input), { uid, track, options });
  });
  return outcomeOf(target.resolved, done, (done.created ?? created) ? 201 : 200);
}

/** Plans the write that replaces the record with `next`, which is changed. StatusError 409 when it is based on another version. */
export async function planUpdate(
  context: WriteContext,
  target: NamedTarget,
  record: StoreRecord,
  next: KubeObject,
  { track, options }: { track: Track; options: WriteOptions },
): Promise<Plan> {
  await context.turns.afterStep(target.lane);
  const current = objectOf(record);
  checkPreconditions(current, target.resolved.kind, next.metadata);
  const { managedFields } = next.metadata;
  inheritOwned(next, current);
  const { subresource, resolved } = target;
  if (options.external) respell(next, current, resolved.kind.versions[0].schema);
  await context.turns.afterStep(target.lane);
  const changed = {
    current,
    next,
    options,
    track: (object: KubeObject) => setManaged(object, track(current, object, managedFields)),
  };
  if (subresource === 'ephemeralcontainers') return planEphemeral(context, target, changed);
  if (subresource === 'resize') return planResize(context, target, changed);
  if (subresource === undefined || !statusSubresourcesOf(resolved.kind).includes(subresource)) {
    return planMain(context, target, changed);
  }
  return planStatus(context, { ...target, subresource }, changed);
}

async function planMain(
  context: WriteContext,
  target: NamedTarget,
  { current, next: given, track, options }: Change,
): Promise<Plan> {
  const { kind } = target.resolved;
  const request = admissionRequest({ operation: 'UPDATE', target, object: given, oldObject: current, options });
  const settle = (object: KubeObject) => {
    inheritOwned(object, current);
    if (kind.hasStatus) setStatus(object, (current as Loose).status);
    kind.setDefaults?.(object);
  };
  const next = await mutateTracked(context, request, { track }, settle);
  kind.prepare?.(next, current, { nowMs: context.clock.wallMs(), creating: false, user: target.user });
  if (isUnclaimedDefinition(kind, current)) forgetUnusedVersions(context.store, next as CustomResourceDefinition);
  admitRoleWrite(context.access, { user: target.user, kind, next, previous: current });
  const claims = isServiceKind(kind) ? context.claims.claim(next, current) : undefined;
  countGeneration(next, current, kind);
  await context.turns.afterStep(target.lane);
  const found = kind.validatePausing && (await runInSlices(kind.validatePausing(next, current), slicerOf(context)));
  const errors = uniqueErrors(
    withEarlier(claims?.errors, errorsOfChange(kind, next, current, found)),
    validateMetadataUpdate(next.metadata, current.metadata),
    errorsOfUpdate(kind, next, current),
    target.resolved.version.validate?.(next, current) ?? [],
  );
  refuseInvalid(kind, target.name, options, unlessRestored(kind, next, options, errors));
  await context.turns.afterStep(target.lane);
  options.warnings.push(...firstWarnings(kind.warnings?.(next, current)));
  await context.admission.validate(request, context);
  return withAdmitted(finished(context, kind, next) ?? { next, ...claims }, request);
}

type StatusTarget = NamedTarget & { subresource: string };

async function planStatus(
  context: WriteContext,
  target: StatusTarget,
  { current, next: given, track, options }: Change,
): Promise<Plan> {
  const { subresource } = target;
  const { kind } = target.resolved;
  // The old status may be most of the object. A placeholder keeps the order of the members.
  const based = copyJson({ ...withoutManaged(current), status: null });
  setStatus(based, (given as Loose).status);
  takeMetadata(based, given, kind);
  const request = admissionRequest({ operation: 'UPDATE', target, object: based, oldObject: current, options });
  const next = await mutateTracked(context, request, { track }, (object) => {
    inheritOwned(object, current);
    kind.setDefaults?.(object);
  });
  kind.prepareStatus?.(next, current, { nowMs: context.clock.wallMs(), subresource });
  const found = kind.validatePausing && (await runInSlices(kind.validatePausing(next, current), slicerOf(context)));
  const errors = uniqueErrors(
    validateMetadata(next.metadata, { namespaced: kind.namespaced, nameCheck: () => [], anyFinalizers: true }),
    validateMetadataUpdate(next.metadata, current.metadata),
    errorsOfStatus(kind, next, current, subresource, found),
  );
  refuseInvalid(kind, target.name, options, errors);
  await context.admission.validate(request, context);
  return withAdmitted(finished(context, kind, next) ?? { next }, request);
}

/** A status update of most kinds can also change labels, annotations and the like. */
function takeMetadata(based: KubeObject, { metadata }: KubeObject, { statusKeeps = [] }: KindDefinition): void {
  if (statusKeeps === 'all') return;
  const kept = Object.fromEntries(statusKeeps.map((name) => [name, based.metadata[name]]));
  based.metadata = { ...metadata, ...kept };
}

function setStatus(object: KubeObject, status: unknown): void {
  if (status === undefined) delete (object as Loose).status;
  else (object as Loose).status = copyJson(status);
}

/** An object that is being deleted is removed with its last finalizer. */
export function finished(context: WriteContext, kind: KindDefinition, next: KubeObject): Plan | undefined {
  const { deletionTimestamp, deletionGracePeriodSeconds = 0, finalizers = [] } = next.metadata;
  if (!deletionTimestamp || deletionGracePeriodSeconds > 0 || finalizers.length > 0) return undefined;
  if (isNamespaceKind(kind) && namespaceFinalizers(next).length > 0) return undefined;
  return { next: undefined, last: next, operations: isServiceKind(kind) ? context.claims.release(next) : [] };
}
