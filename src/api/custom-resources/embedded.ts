/**
 * Validates resources embedded in custom resources (`x-kubernetes-embedded-resource`): they have a kind, a version and metadata like any
 * other.
 */

import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { itemSchema, type JsonSchema, memberSchema, parts, propertyOf } from '../../machinery/custom/json-schema.ts';
import type { ObjectMeta } from '../../machinery/kinds/types.ts';
import { checkObject } from '../../machinery/schemas/schemas.ts';
import { isDns1035Label } from '../../machinery/values/names.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { invalidValue, required } from '../objects/field-errors.ts';
import { validateMetadata } from '../objects/metadata-validation.ts';
import { badName } from '../objects/refused-object.ts';
import { addErrors, errorsMax, firstErrors } from './error-lists.ts';

export function embeddedErrors(object: JsonObject, schema: JsonSchema): FieldError[] {
  const errors: FieldError[] = [];
  visitParts(object, schema, '', errors);
  return firstErrors(errors);
}

/** Also checks `value` itself, if its schema makes it a resource. */
export function embeddedErrorsAt(value: unknown, schema: JsonSchema, path: string): FieldError[] {
  const errors: FieldError[] = [];
  visit(value, schema, path, errors);
  return errors;
}

function visit(value: unknown, schema: JsonSchema, path: string, errors: FieldError[]): void {
  if (errors.length >= errorsMax || !embeds(schema)) return;
  if (schema['x-kubernetes-embedded-resource'] && isObject(value)) addErrors(errors, resourceErrors(value, path));
  visitParts(value, schema, path, errors);
}

function visitParts(value: unknown, schema: JsonSchema, path: string, errors: FieldError[]): void {
  const item = itemSchema(schema);
  if (Array.isArray(value) && item)
    for (const [index, member] of value.entries()) visit(member, item, `${path}[${index}]`, errors);
  if (!isObject(value)) return;
  for (const name of Object.keys(value)) {
    const known = propertyOf(schema, name) ?? memberSchema(schema);
    if (known) visit(value[name], known, path === '' ? name : `${path}.${name}`, errors);
  }
}

const embedding = new WeakMap<JsonSchema, boolean>();

/** Whether the schema or a part of it describes a resource. Most do not, and their values need no walk. */
function embeds(schema: JsonSchema): boolean {
  return embedding.getOrInsertComputed(
    schema,
    () => schema['x-kubernetes-embedded-resource'] === true || parts(schema).some(([, part]) => embeds(part)),
  );
}

function resourceErrors({ apiVersion, kind, metadata }: JsonObject, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const text = (name: string, value: unknown) => {
    if (value === undefined || value === '') errors.push(required(`${path}.${name}`));
    else if (typeof value !== 'string') errors.push(invalidValue(`${path}.${name}`, value, 'must be a string'));
  };
  text('apiVersion', apiVersion);
  text('kind', kind);
  const [unfitKind] = typeof kind === 'string' && kind ? isDns1035Label(kind.toLowerCase()) : [];
  if (unfitKind) errors.push(invalidValue(`${path}.kind`, kind, `may have mixed case, but should otherwise match: ${unfitKind}`));
  if (metadata === undefined) return errors;
  const [problem] = checkObject(metadata, 'meta.v1.ObjectMeta').errors;
  if (!isObject(metadata) || problem) {
    return [...errors, invalidValue(`${path}.metadata`, metadata, problem ?? 'must be an object')];
  }
  const meta = metadata as unknown as ObjectMeta;
  const namespaced = meta.namespace !== undefined;
  const found = validateMetadata(meta, { namespaced, nameCheck: () => [], path: `${path}.metadata`, anyFinalizers: true });
  const name = `${path}.metadata.name`;
  const unfit = meta.name ? badName(meta.name) : undefined;
  return [...errors, ...found.filter(({ field }) => field !== name), ...(unfit ? [{ ...unfit, field: name }] : [])];
}
