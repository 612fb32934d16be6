/**
 * Server-side apply: a PATCH with the fields that its manager wants to own. It is merged into the live object, or creates it, and continues
 * as an update.
 */

import { isObject } from '../../lib/collections/json.ts';
import { checkDepth } from '../../machinery/bodies/depth.ts';
import { firstProblems } from '../../machinery/bodies/listed-problems.ts';
import { goForm } from '../../machinery/go-form/go-json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { compare, fieldsOf } from '../../machinery/patches/apply/compare.ts';
import { problemsOf } from '../../machinery/patches/apply/configuration.ts';
import { isEmpty, union } from '../../machinery/patches/apply/field-set.ts';
import { cameFromLastApplied, kubectlManager, withLastApplied } from '../../machinery/patches/apply/last-applied.ts';
import { entriesOf, makeEntry, type Owner } from '../../machinery/patches/apply/managers.ts';
import { extractFields } from '../../machinery/patches/apply/merge.ts';
import {
  type Applied,
  ApplyConflict,
  applyConfiguration,
  type Conflict,
  ownable,
  type WriteFacts,
} from '../../machinery/patches/apply/ownership.ts';
import { groupOf } from '../../machinery/resources/kind.ts';
import { checkObject } from '../../machinery/schemas/schemas.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import {
  alreadyExists,
  badRequest,
  conflict,
  failure,
  notFound,
  type StatusError,
  unexpected,
} from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import { repairedObjectOf } from '../objects/go-records.ts';
import { apiVersionOf, groupResource, type ResolvedKind } from '../objects/kind-table.ts';
import { checkSameUid, newUid } from '../objects/object-metadata.ts';
import { fromStorage, objectOf, withoutManaged } from '../objects/stored-objects.ts';
import { checkIdentity, decodeInput } from '../requests/object-input.ts';
import { outcomeOf } from '../requests/outcome.ts';
import type { NamedTarget, Outcome, WriteOptions } from '../requests/types.ts';
import { systemUser } from '../requests/user.ts';
import { authorizeCreate, planCreation } from './creation.ts';
import { checkPatchOptions, formsOf, type Track, writeFacts } from './field-tracking.ts';
import { checkObjectSize } from './object-size.ts';
import { claims } from './unclaimed-definitions.ts';
import { planUpdate } from './update.ts';
import { type Plan, type WriteContext, writeLoop } from './write-loop.ts';

/** The subresource may be 'status'. */
export async function applyObject(
  context: WriteContext,
  target: NamedTarget,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  checkPatchOptions('apply', options);
  const { resolved } = target;
  await context.turns.afterStep(target.lane);
  checkDepth(body);
  checkObjectSize(context, target, body, options);
  await context.turns.afterStep(target.lane);
  const config = decodeConfiguration(target, body);
  const uid = newUid(context.random);
  const warningsBefore = options.warnings.length;
  let created = false;
  const done = await writeLoop(context, target, options.dryRun, async (record) => {
    if (record && options.createOnly) throw alreadyExists(groupResource(resolved.kind), target.name);
    const attempt = { ...options, warnings: options.warnings.slice(0, warningsBefore) };
    created = !record;
    const plan = await (record
      ? planApply(context, target, record, config, attempt)
      : planFirst(context, target, config, { uid, options: attempt }));
    options.warnings.splice(0, Number.POSITIVE_INFINITY, ...attempt.warnings);
    return plan;
  });
  return outcomeOf(resolved, done, (done.created ?? created) ? 201 : 200);
}

async function planApply(
  context: WriteContext,
  target: NamedTarget,
  record: StoreRecord,
  config: KubeObject,
  options: WriteOptions,
): Promise<Plan> {
  const { resolved } = target;
  if (target.user !== systemUser && !target.subresource && claims(resolved.kind, config, objectOf(record))) {
    const { object, entries } = await configured(context, target, config, options);
    return planUpdate(context, target, record, object, { track: () => entries, options });
  }
  const stored = options.external ? repairedObjectOf(resolved.kind, record) : objectOf(record);
  const bare = withoutManaged(fromStorage(resolved, stored));
  // Atomic values are compared as a whole, with the keys that Go always writes.
  const live = options.external ? goForm(bare, resolved.version.schema) : bare;
  const facts = { ...writeFacts(context, target, options, 'Apply'), form: formsOf(resolved.kind).of(apiVersionOf(resolved)) };
  await context.turns.afterStep(target.lane);
  const { object, entries } = applyTo(live, stored, config, { ...facts, force: options.force ?? false });
  await context.turns.afterStep(target.lane);
  checkObjectSize(context, target, object, options);
  const next = decodeApplied(resolved, object, options);
  const { uid, resourceVersion } = config.metadata;
  if (uid) next.metadata.uid = uid;
  if (resourceVersion) next.metadata.resourceVersion = resourceVersion;
  checkIdentity(target, next);
  checkSameUid(next, stored, resolved.kind);
  return planUpdate(context, target, record, next, { track: () => entries, options });
}

function applyTo(live: KubeObject, stored: KubeObject, config: object, facts: WriteFacts & { force: boolean }): Applied {
  const recorded = entriesOf(stored);
  const kubectl = facts.owner.manager === kubectlManager && !facts.owner.subresource;
  try {
    const applied = applyConfiguration(live, config, recorded, facts);
    return kubectl ? { ...applied, object: withLastApplied(applied.object, config) } : applied;
  } catch (error) {
    if (!(error instanceof ApplyConflict)) throw error;
    if (!kubectl || !cameFromLastApplied(live, error.fields, facts)) throw conflictStatus(error.conflicts);
    const applied = applyConfiguration(live, config, recorded, { ...facts, force: true });
    return { ...applied, object: withLastApplied(applied.object, config) };
  }
}

/** Nothing exists yet, so the configuration becomes the object. */
async function planFirst(
  context: WriteContext,
  target: NamedTarget,
  config: KubeObject,
  { uid, options }: { uid: string; options: WriteOptions },
): Promise<Plan> {
  const { resolved } = target;
  if (target.subresource) throw notFound(groupResource(resolved.kind), target.name);
  authorizeCreate(context, target);
  const wanted = config.metadata;
  if (wanted.uid) {
    const why = `uid mismatch: the provided object specified uid ${wanted.uid}, and no existing object was found`;
    throw conflict(groupResource(resolved.kind), target.name, why);
  }
  if (wanted.resourceVersion && wanted.resourceVersion !== '0') throw conflict(groupResource(resolved.kind), target.name);
  const { object, entries } = await configured(context, target, config, options);
  return planCreation(context, target, object, { uid, track: () => entries, options });
}

/** The configuration as an object of its own, all of which belongs to its manager. */
async function configured(context: WriteContext, target: NamedTarget, config: KubeObject, options: WriteOptions) {
  const { resolved } = target;
  const { owner, now, inScope } = writeFacts(context, target, options, 'Apply');
  const { shape } = formsOf(resolved.kind).of(owner.apiVersion);
  const fields = fieldsOf(ownable(config, inScope), shape);
  const entries = isEmpty(fields) ? [] : [makeEntry(owner, fields, now)];
  await context.turns.afterStep(target.lane);
  const object = decodeApplied(resolved, config, options);
  checkIdentity(target, object);
  return { object, entries };
}

/**
 * A custom resource may still have unknown fields here, below a schema that preserves them. Kubernetes prunes these even in a strict
 * apply, so they only cause a warning.
 */
function decodeApplied(resolved: ResolvedKind, object: object, options: WriteOptions): KubeObject {
  const onlyWarns = resolved.version.decode !== undefined && options.fieldValidation === 'Strict';
  return decodeInput(resolved, copyJson(object), onlyWarns ? { ...options, fieldValidation: 'Warn' } : options, 'patch');
}

/** StatusError 400 when the body does not configure this object. */
function decodeConfiguration(target: NamedTarget, body: unknown): KubeObject {
  const { resolved } = target;
  if (!isObject(body)) throw badRequest('the body of the request is not a JSON object');
  const expected = apiVersionOf(resolved);
  const { apiVersion = '', kind } = body;
  if (apiVersion !== expected) {
    throw badRequest(
      `Incorrect version specified in apply patch. Specified patch version: ${String(apiVersion)}, expected: ${expected}`,
    );
  }
  if (kind !== resolved.kind.kind) {
    throw badRequest(`the kind in the data (${String(kind ?? '')}) does not match the expected kind (${resolved.kind.kind})`);
  }
  if (body.metadata !== undefined && !isObject(body.metadata)) throw badRequest('metadata is not an object');
  const config = { ...body, metadata: { ...(body.metadata as object | undefined) } } as KubeObject;
  const { managedFields } = config.metadata;
  if (Array.isArray(managedFields) ? managedFields.length > 0 : managedFields) {
    throw badRequest('metadata.managedFields must be nil');
  }
  delete config.metadata.managedFields;
  const { name = '', namespace = '' } = config.metadata;
  checkIdentity(target, config);
  const problems = problemsOf(config, formsOf(resolved.kind).of(expected).shape);
  if (problems.length === 0) problems.push(...checkObject(config, resolved.version.schema).errors);
  if (problems.length > 0) throw unexpected(unfit(`${namespace}/${name}`, resolved, problems));
  return config;
}

function unfit(object: string, { kind, version }: ResolvedKind, problems: string[]): string {
  const what = problems.length === 1 ? problems[0] : `errors:\n${problems.map((text) => `  ${text}`).join('\n')}`;
  return `failed to create typed patch object (${object}; ${groupOf(kind, version)}/${version.name}, Kind=${kind.kind}): ${what}`;
}

/** Further conflicts are counted, but not listed. */
const conflictsMax = 1_000;

function* conflictLines(conflicts: readonly Conflict[]): Generator<string> {
  for (const { owner, path } of conflicts) yield ownerText(owner) + path;
}

/** 409, with one cause for each listed field. */
function conflictStatus(all: readonly Conflict[]): StatusError {
  const conflicts = all.slice(0, firstProblems(conflictLines(all), conflictsMax).length);
  const causes = conflicts.map(({ owner, path }) => ({
    reason: 'FieldManagerConflict',
    message: `conflict with ${ownerText(owner)}`,
    field: path,
  }));
  return failure(409, 'Conflict', conflictText(conflicts, all.length), { causes });
}

function conflictText(conflicts: readonly Conflict[], count: number): string {
  const [first] = conflicts;
  if (first && count === 1) {
    return `Apply failed with 1 conflict: conflict with ${ownerText(first.owner)}: ${first.path}`;
  }
  const byOwner = Map.groupBy(conflicts, ({ owner }) => ownerText(owner));
  const parts = [...byOwner].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  const lines = parts.flatMap(([owner, fields]) => [`conflicts with ${owner}:`, ...fields.map(({ path }) => `- ${path}`)]);
  return `Apply failed with ${count} conflicts: ${lines.join('\n')}`;
}

function ownerText({ manager, operation, apiVersion, subresource }: Owner): string {
  const name = JSON.stringify(manager) + (subresource ? ` with subresource ${JSON.stringify(subresource)}` : '');
  return operation === 'Update' ? `${name} using ${apiVersion}` : name;
}

/**
 * Applies the number of replicas through `/scale`, as if its manager had applied only that field of the object. `replicas` is undefined
 * when the configuration has none. Returns the new object and its field ownership.
 */
export function appliedScale(
  context: WriteContext,
  target: NamedTarget,
  { record, replicas, options }: { record: StoreRecord; replicas: number | undefined; options: WriteOptions },
): { object: KubeObject; track: Track } {
  const { kind } = target.resolved;
  const stored = objectOf(record);
  const live = withoutManaged(stored);
  const facts = writeFacts(context, { ...target, resolved: { kind, version: kind.versions[0] } }, options, 'Apply');
  const withReplicas = (count: number) => {
    const object = copyJson(live);
    kind.scale?.setReplicas(object, count);
    return object;
  };
  const appliedPart = replicas === undefined ? {} : scaleField(live, withReplicas, facts, replicas);
  const { object, entries } = applyTo(live, stored, appliedPart, { ...facts, force: options.force ?? false });
  return { object: object as KubeObject, track: () => entries };
}

/** The part of the object that holds the number of replicas, found by changing it. */
function scaleField(
  live: KubeObject,
  withReplicas: (count: number) => KubeObject,
  { form }: WriteFacts,
  replicas: number,
): object {
  const { added, modified } = compare(withReplicas(replicas), withReplicas(replicas + 1), form.shape);
  const missing = compare(live, withReplicas(replicas + 1), form.shape);
  const fields = union(union(added, modified), missing.added);
  return (extractFields(withReplicas(replicas), fields, form.shape) as object | undefined) ?? {};
}
