/**
 * Decodes a caller's object into the storage version: compares its identity with the URL, checks fields against the schema, drops unknown fields,
 * and reads nulls as Kubernetes does.
 */

import { isObject } from '../../lib/collections/json.ts';
import { firstProblems } from '../../machinery/bodies/listed-problems.ts';
import { repaired } from '../../machinery/go-form/go-json.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { type CheckResult, checkObject, pruneUnknown, schema } from '../../machinery/schemas/schemas.ts';
import { converterWords, decoderWords } from '../../machinery/schemas/type-errors.ts';
import { goShape } from '../../machinery/values/go-format.ts';
import { badRequest, invalid, type StatusError } from '../../machinery/values/status.ts';
import { apiVersionOf, type ResolvedKind } from '../objects/kind-table.ts';
import { toStorage } from '../objects/stored-objects.ts';
import type { Target, WriteOptions } from './types.ts';

/** Further unknown fields are not listed, as in Kubernetes. */
const unknownFieldsMax = 100;

type InputOptions = Pick<WriteOptions, 'fieldValidation' | 'warnings' | 'complaints' | 'external'>;

/**
 * May change `body`. `origin` 'patch' means that `body` is the result of a patch; `patch` is that patch if it was a strategic one, for
 * error messages. StatusError 400 or 422 when the body is not an object of the kind.
 */
export function decodeInput(
  resolved: ResolvedKind,
  body: unknown,
  options: InputOptions,
  origin: 'body' | 'patch' = 'body',
  patch?: unknown,
): KubeObject {
  if (!isObject(body)) throw badRequest('the body of the request is not a JSON object');
  const object = body as unknown as KubeObject;
  checkType(resolved, object);
  const { decode, schema: schemaName } = resolved.version;
  if (!decode && !schema(schemaName)) dropNulls(body);
  if (object.metadata === null) delete (object as { metadata?: unknown }).metadata;
  if (object.metadata === undefined) object.metadata = { name: '' };
  const words = patch === undefined ? decoderWords : converterWords;
  const refusal = (detail: string) =>
    origin === 'body' ? badRequest(`${cannotBeHandled(resolved)}: ${detail}`) : unfitPatch(detail, object, patch);
  const { metadata } = object;
  if (!isObject(metadata)) {
    const field = { goType: 'v1.ObjectMeta', form: 'struct', struct: resolved.kind.kind, goPath: 'metadata' } as const;
    throw refusal(words.mismatch({ value: metadata, ...field }));
  }
  if (decode) complain(decode(object), options, origin, refusal);
  else if (schema(schemaName)) {
    let result = checkObject(object, schemaName, words);
    // Kontiki's own clients write back stored objects, which only an earlier release may have accepted.
    if (result.errors.length > 0 && !options.external) {
      result = checkObject(Object.assign(object, repaired(object, schemaName)), schemaName, words);
    }
    complain(result, options, origin, refusal);
    if (result.unknownFields.length > 0 || result.hasEmpty) pruneUnknown(object, schemaName);
  }
  const stored = toStorage(resolved, object);
  // A zero value that is required in one version may be omitted in another.
  if (resolved.version.toStorage) pruneUnknown(stored, resolved.kind.versions[0].schema);
  return stored;
}

function checkType(resolved: ResolvedKind, object: KubeObject): void {
  const expected = apiVersionOf(resolved);
  const { kind } = resolved.kind;
  object.apiVersion ||= expected;
  object.kind ||= kind;
  if (object.apiVersion === expected && object.kind === kind) return;
  const [version = '', group = ''] = object.apiVersion.split('/').reverse();
  const known = resolved.version.decode !== undefined || schema(`${firstLabel(group)}.${version}.${object.kind}`) !== undefined;
  if (!known) {
    throw unfit(resolved, object, `no kind "${object.kind}" is registered for version "${object.apiVersion}"`);
  }
  if (object.kind === kind && (group === resolved.kind.group || resolved.version.decode)) {
    throw badRequest(`the API version in the data (${object.apiVersion}) does not match the expected API version (${expected})`);
  }
  const types = `(${version}.${object.kind}) to (${firstLabel(resolved.kind.group)}.${kind})`;
  throw unfit(resolved, object, `converting ${types}: unknown conversion`);
}

const firstLabel = (group: string) => group.split('.')[0] || 'core';

function unfit(resolved: ResolvedKind, { apiVersion, kind }: KubeObject, why: string): StatusError {
  const version = JSON.stringify(apiVersion.slice(apiVersion.indexOf('/') + 1));
  return badRequest(`${kind} in version ${version} cannot be handled as a ${resolved.kind.kind}: ${why}`);
}

function complain(
  { unknownFields, errors }: Pick<CheckResult, 'unknownFields' | 'errors'>,
  options: InputOptions,
  origin: 'body' | 'patch',
  refusal: (detail: string) => StatusError,
): void {
  const [first] = errors;
  if (first !== undefined) throw refusal(first);
  const problems = [
    ...firstProblems(unknownFields, unknownFieldsMax).map((field) => `unknown field ${JSON.stringify(field)}`),
    ...(origin === 'body' ? (options.complaints ?? []) : []),
  ];
  if (problems.length > 0 && options.fieldValidation === 'Strict') {
    throw refusal(`strict decoding error: ${problems.join(', ')}`);
  }
  if (options.fieldValidation === 'Warn') options.warnings.push(...problems);
}

/** Shows a strategic patch itself, and of other patches the result. */
function unfitPatch(detail: string, patched: KubeObject, patch: unknown): StatusError {
  const sorted = Object.entries(patched).sort(([a], [b]) => (a < b ? -1 : 1));
  const value = patch === undefined ? JSON.stringify(Object.fromEntries(sorted)) : goShape(patch);
  return invalid('', '', '', [{ type: 'Invalid', field: 'patch', value, detail }]);
}

function cannotBeHandled({ kind, version }: ResolvedKind): string {
  return `${kind.kind} in version ${JSON.stringify(version.name)} cannot be handled as a ${kind.kind}`;
}

/** Sets namespace and name from the URL. StatusError 400 when the object contradicts them; a cluster-wide one may name any namespace. */
export function checkIdentity(target: Target & { name?: string }, object: KubeObject): void {
  const { metadata } = object;
  const namespace = target.resolved.kind.namespaced ? target.namespace : undefined;
  if (namespace && metadata.namespace && metadata.namespace !== namespace) {
    throw badRequest('the namespace of the provided object does not match the namespace sent on the request');
  }
  if (namespace) metadata.namespace = namespace;
  else delete metadata.namespace;
  if (target.name === undefined) return;
  metadata.name ||= target.name;
  if (metadata.name !== target.name) {
    throw badRequest(`the name of the object (${metadata.name}) does not match the name on the URL (${target.name})`);
  }
}

/** Works like `checkIdentity`, for updates: their object must have a name. */
export function checkNamed(target: Target & { name: string }, object: KubeObject): void {
  if (!object.metadata.name) {
    throw badRequest(`the name of the object (${target.name} based on URL) was undeterminable: name must be provided`);
  }
  checkIdentity(target, object);
}

/** Removes members that are null, at any depth. Nulls in lists stay. */
export function dropNulls(value: unknown): void {
  if (Array.isArray(value)) {
    for (const item of value) dropNulls(item);
  } else if (isObject(value)) {
    for (const [key, member] of Object.entries(value)) {
      if (member === null || member === undefined) delete value[key];
      else if (typeof member === 'object') dropNulls(member);
    }
  }
}

/** Decodes a body that is not stored, such as a Binding or an Eviction. StatusError 400. */
export function bodyOf(body: unknown, kind: string): object {
  if (!isObject(body)) throw badRequest('the body of the request is not a JSON object');
  dropNulls(body);
  if (body.kind !== undefined && body.kind !== kind) {
    throw badRequest(`the kind in the data (${String(body.kind)}) does not match the expected kind (${kind})`);
  }
  return body;
}
