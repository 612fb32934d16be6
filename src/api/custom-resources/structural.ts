/**
 * Checks that a schema is structural: each field has a type, and allOf, anyOf, oneOf and not only restrict values. Pruning, defaulting and
 * field ownership depend on that. Source: the Kubernetes page "Extend the Kubernetes API with CustomResourceDefinitions", section
 * "Specifying a structural schema". The messages are those of Kubernetes.
 */

import { patternComplaint } from '../../cel/regex/index.ts';
import { isObject } from '../../lib/collections/json.ts';
import { itemSchema, type JsonSchema, memberSchema, propertyOf } from '../../machinery/custom/json-schema.ts';
import { identicalJson } from '../../machinery/values/same-json.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { externalOnly, invalidValue, notPermitted, required } from '../objects/field-errors.ts';
import { addErrors } from './error-lists.ts';

type Level = 'root' | 'field' | 'item';

const intOrString: JsonSchema[] = [{ type: 'integer' }, { type: 'string' }];

const emptyType: Record<Level, string> = {
  root: 'must not be empty at the root',
  item: 'must not be empty for specified array items',
  field: 'must not be empty for specified object fields',
};

/** Why the schema is not structural. `path` is its path in the CRD. */
export function structuralErrors(schema: JsonSchema, path: string): FieldError[] {
  return [...invariants(schema, 'root', path), ...externalOnly(undeclared(schema, schema, path, path))];
}

function invariants(schema: JsonSchema, level: Level, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const item = itemSchema(schema);
  if (schema.type === 'array' && !item) errors.push(required(`${path}.items`, 'must be specified'));
  if (item) addErrors(errors, invariants(item, 'item', `${path}.items`));
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    addErrors(errors, invariants(property, 'field', `${path}.properties[${name}]`));
  }
  if (schema.additionalProperties !== undefined && level === 'root') {
    errors.push(notPermitted(`${path}.additionalProperties`, 'must not be used at the root'));
  }
  const member = memberSchema(schema);
  if (member) addErrors(errors, invariants(member, 'field', `${path}.additionalProperties`));
  const skip = {
    anyOf: identicalJson(schema.anyOf, intOrString),
    allOf: identicalJson(schema.allOf?.[0]?.anyOf, intOrString),
  };
  addErrors(errors, extensionErrors(schema, path), restrictions(schema, skip, path), typeErrors(schema, level, path));
  if (level === 'root' || schema['x-kubernetes-embedded-resource']) addErrors(errors, resourceErrors(schema, level, path));
  return errors;
}

/** The fields that allOf, anyOf, oneOf and not restrict must be declared. Kubernetes checks only the restrictions of the root. */
function undeclared(check: JsonSchema, schema: JsonSchema, checkPath: string, path: string): FieldError[] {
  const checks = (['allOf', 'anyOf', 'oneOf'] as const).flatMap((word) =>
    (check[word] ?? []).map((one, index): [string, JsonSchema] => [`${word}[${index}]`, one]),
  );
  if (isObject(check.not)) checks.push(['not', check.not]);
  return checks.flatMap(([step, one]) => undeclaredWithin(one, schema, `${checkPath}.${step}`, path));
}

function undeclaredWithin(check: JsonSchema, schema: JsonSchema | undefined, checkPath: string, path: string): FieldError[] {
  if (!schema) return [required(path, `because it is defined in ${checkPath}`)];
  const errors = undeclared(check, schema, checkPath, path);
  const item = itemSchema(check);
  if (item) addErrors(errors, undeclaredWithin(item, itemSchema(schema), `${checkPath}.items`, `${path}.items`));
  for (const [name, property] of Object.entries(check.properties ?? {})) {
    const step = `.properties[${name}]`;
    addErrors(errors, undeclaredWithin(property, propertyOf(schema, name), checkPath + step, path + step));
  }
  return errors;
}

function extensionErrors(schema: JsonSchema, path: string): FieldError[] {
  if (!schema['x-kubernetes-int-or-string']) return [];
  return (['x-kubernetes-preserve-unknown-fields', 'x-kubernetes-embedded-resource'] as const)
    .filter((name) => schema[name])
    .map((name) => invalidValue(`${path}.${name}`, true, 'must be false if x-kubernetes-int-or-string is true'));
}

function typeErrors(schema: JsonSchema, level: Level, path: string): FieldError[] {
  const { type } = schema;
  const at = `${path}.type`;
  const errors: FieldError[] = [];
  const embedded = 'must be object if x-kubernetes-embedded-resource is true';
  if (schema['x-kubernetes-embedded-resource'] && type !== 'object') {
    errors.push(type ? invalidValue(at, type, embedded) : required(at, embedded));
  } else if (!type && !schema['x-kubernetes-int-or-string'] && !schema['x-kubernetes-preserve-unknown-fields']) {
    errors.push(required(at, emptyType[level]));
  }
  if (level === 'root' && type && type !== 'object') errors.push(invalidValue(at, type, 'must be object at the root'));
  return errors;
}

/** Rules for schemas of whole resources, whose apiVersion, kind and metadata Kubernetes defines. */
function resourceErrors(schema: JsonSchema, level: Level, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const embedded = schema['x-kubernetes-embedded-resource'];
  if (embedded && schema.additionalProperties !== undefined) {
    errors.push(notPermitted(`${path}.additionalProperties`, 'must not be used if x-kubernetes-embedded-resource is set'));
  }
  for (const name of ['kind', 'apiVersion']) {
    const property = propertyOf(schema, name);
    if (property && property.type !== 'string') {
      errors.push(invalidValue(`${path}.properties[${name}].type`, property.type ?? '', 'must be string'));
    }
  }
  const metadata = propertyOf(schema, 'metadata');
  if (metadata) addErrors(errors, metadataErrors(metadata, level, `${path}.properties[metadata]`));
  const empty = Object.keys(schema.properties ?? {}).length === 0;
  if (embedded && !schema['x-kubernetes-preserve-unknown-fields'] && empty) {
    const why = 'must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields';
    errors.push(required(`${path}.properties`, why));
  }
  return errors;
}

function metadataErrors(schema: JsonSchema, level: Level, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (schema.type !== 'object') errors.push(invalidValue(`${path}.type`, schema.type ?? '', 'must be object'));
  if (level !== 'root') return errors;
  const { type: _type, default: _default, description: _description, properties = {}, ...rest } = schema;
  const names = Object.keys(properties);
  const onlyNames = names.every((name) => name === 'name' || name === 'generateName');
  if (!onlyNames || Object.values(rest).some((value) => value !== undefined)) {
    const why = 'must not specify anything other than name and generateName, but metadata is implicitly specified';
    errors.push(notPermitted(path, why));
  }
  return errors;
}

interface Skipped {
  anyOf?: boolean;
  /** The check is skipped within the `anyOf` of the first element of allOf. */
  allOf?: boolean;
}

function restrictions(schema: JsonSchema, skip: Skipped, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const word of ['anyOf', 'allOf', 'oneOf'] as const) {
    if (word === 'anyOf' && skip.anyOf) continue;
    for (const [index, one] of (schema[word] ?? []).entries()) {
      const first = word === 'allOf' && index === 0 && skip.allOf === true;
      addErrors(errors, restriction(one, { anyOf: first }, `${path}.${word}[${index}]`, word === 'allOf'));
    }
  }
  if (isObject(schema.not)) addErrors(errors, restriction(schema.not, {}, `${path}.not`, false));
  if (schema.pattern) {
    const problem = patternComplaint(schema.pattern);
    if (problem !== undefined) {
      const why = `must be a valid regular expression, but isn't: ${problem}`;
      errors.push(invalidValue(`${path}.pattern`, schema.pattern, why));
    }
  }
  return errors;
}

/** Keywords that define a field rather than restrict it. */
const forbiddenInside: [word: keyof JsonSchema, detail: string][] = [
  ['type', 'must be empty to be structural'],
  ['additionalProperties', 'must be undefined to be structural'],
  ['default', 'must be undefined to be structural'],
  ['title', 'must be empty to be structural'],
  ['description', 'must be empty to be structural'],
  ['nullable', 'must be false to be structural'],
  ['x-kubernetes-preserve-unknown-fields', 'must be false to be structural'],
  ['x-kubernetes-embedded-resource', 'must be false to be structural'],
  ['x-kubernetes-int-or-string', 'must be false to be structural'],
  ['x-kubernetes-list-map-keys', 'must be empty to be structural'],
  ['x-kubernetes-list-type', 'must be undefined to be structural'],
  ['x-kubernetes-map-type', 'must be undefined to be structural'],
];

/** A schema inside allOf, anyOf, oneOf or not. `rules`: it may have rules of its own. */
function restriction(schema: JsonSchema, skip: Skipped, path: string, rules: boolean): FieldError[] {
  const errors = restrictions(schema, skip, path);
  const item = itemSchema(schema);
  if (item) addErrors(errors, restriction(item, {}, `${path}.items`, rules));
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    addErrors(errors, restriction(property, {}, `${path}.properties[${name}]`, rules));
  }
  for (const [word, detail] of forbiddenInside) {
    const value = schema[word];
    if (value === undefined || value === '' || value === false || (Array.isArray(value) && value.length === 0)) continue;
    errors.push(notPermitted(`${path}.${word}`, detail));
  }
  if (schema['x-kubernetes-validations']?.length && !rules) {
    errors.push(notPermitted(`${path}.x-kubernetes-validations`, 'must be empty to be structural'));
  }
  if (propertyOf(schema, 'metadata')) {
    errors.push(notPermitted(`${path}.properties[metadata]`, 'must not be specified in a nested context'));
  }
  return errors;
}
