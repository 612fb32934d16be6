import { hash } from 'node:crypto';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import { isObject } from '../../lib/collections/json.ts';
import type { DefinitionVersion } from '../../machinery/custom/definition.ts';
import { itemSchema, type JsonSchema, memberSchema, parts, propertyOf } from '../../machinery/custom/json-schema.ts';
import { checkObject } from '../../machinery/schemas/schemas.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { externalOnly, invalidValue, notPermitted, required, unsupported } from '../objects/field-errors.ts';
import { defaultErrors, defaultRuleErrors } from './default-validation.ts';
import { addErrors, firstErrors } from './error-lists.ts';
import { ruleErrors } from './rule-validation.ts';
import { structuralErrors } from './structural.ts';

const types = ['array', 'boolean', 'integer', 'number', 'object', 'string'];
const mapTypes = ['atomic', 'granular'];
const listTypes = ['atomic', 'set', 'map'];
const reasons = ['FieldValueDuplicate', 'FieldValueForbidden', 'FieldValueInvalid', 'FieldValueRequired'];
/** Maximum schema depth. The parser allows only a few hundred levels anyway. */
const depthMax = 100;
/** Keywords allowed at the root of a schema with the status subresource. */
const rootKeywords = new Set([
  'description',
  'type',
  'format',
  'title',
  'maximum',
  'exclusiveMaximum',
  'minimum',
  'exclusiveMinimum',
  'maxLength',
  'minLength',
  'pattern',
  'maxItems',
  'minItems',
  'uniqueItems',
  'multipleOf',
  'required',
  'items',
  'properties',
  'externalDocs',
  'example',
  'x-kubernetes-preserve-unknown-fields',
  'x-kubernetes-validations',
]);

export interface SchemaContext {
  hasStatus?: boolean;
  /** The rules were accepted before and stay valid, whatever their estimated cost is now. */
  rulesAreKnown?: boolean;
}

/**
 * Digests of valid schemas. Every CRD status update revalidates its schemas, as does a new leader for the built-in CRDs, and a
 * large schema takes tens of milliseconds.
 */
const validDigests = new BoundedMap<string, true>('valid schemas', 1_000);

/** `path` is that of the schema, for example `spec.versions[0].schema.openAPIV3Schema`. */
export function schemaErrors(schema: JsonSchema, path: string, context: SchemaContext = {}): FieldError[] {
  const digest = digestOf(schema, context.hasStatus);
  if (validDigests.has(digest)) return [];
  const errors = firstErrors(findErrors(schema, path, context));
  if (errors.length === 0 && !context.rulesAreKnown) validDigests.set(digest, true);
  return errors;
}

function digestOf(schema: JsonSchema, hasStatus = false): string {
  return hash('sha256', JSON.stringify([hasStatus, schema]), 'base64');
}

/** Marks built-in schemas as valid. Tests have checked them, so nodes need not. */
export function markSchemasValid(versions: readonly DefinitionVersion[]): void {
  for (const { schema, subresources } of versions) {
    if (schema?.openAPIV3Schema) validDigests.set(digestOf(schema.openAPIV3Schema, subresources?.status !== undefined), true);
  }
}

function findErrors(schema: JsonSchema, path: string, { hasStatus, rulesAreKnown }: SchemaContext): FieldError[] {
  const malformed = malformedErrors(schema, path, 0);
  if (malformed.length > 0) return malformed;
  const errors = hasStatus ? rootErrors(schema, path) : [];
  if (schema.nullable) errors.push(notPermitted(`${path}.nullable`, 'nullable cannot be true at the root'));
  const structure = structuralErrors(schema, path);
  const own = keywordErrors(schema, path, { root: true });
  addErrors(errors, structure.length > 0 ? structure : defaultErrors(schema, path), own);
  if (errors.length === 0 && !rulesAreKnown) addErrors(errors, ruleErrors(schema, path));
  // Rules that do not compile cannot check defaults.
  if (errors.length === 0) addErrors(errors, defaultRuleErrors(schema, path, true));
  return errors;
}

/** Reports wrong types that the decoder accepts, because these fields may hold either a schema or a plain value. */
function malformedErrors(schema: JsonSchema, path: string, depth: number): FieldError[] {
  if (depth > depthMax) return [invalidValue(path, '', `must not be nested more than ${depthMax} levels deep`)];
  const errors: FieldError[] = [];
  const { items, additionalProperties } = schema as { items?: unknown; additionalProperties?: unknown };
  for (const [word, value] of Object.entries({ items, additionalProperties })) {
    if (!isObject(value)) continue;
    const [problem] = checkObject(value, 'apiextensions.v1.JSONSchemaProps').errors;
    if (problem) return [invalidValue(`${path}.${word}`, '', problem)];
  }
  if (Array.isArray(items)) errors.push(notPermitted(`${path}.items`, 'items must be a schema object and not an array'));
  else if (items !== undefined && !isObject(items)) errors.push(invalidValue(`${path}.items`, items, 'must be a schema'));
  if (additionalProperties !== undefined && typeof additionalProperties !== 'boolean' && !isObject(additionalProperties)) {
    errors.push(invalidValue(`${path}.additionalProperties`, additionalProperties, 'must be a schema or a boolean'));
  }
  for (const [step, part] of allParts(schema)) addErrors(errors, malformedErrors(part, `${path}.${step}`, depth + 1));
  return errors;
}

/** All direct subschemas, including those in allOf and the like. */
export function* allParts(schema: JsonSchema): Generator<[string, JsonSchema]> {
  yield* parts(schema);
  for (const word of ['allOf', 'anyOf', 'oneOf'] as const) {
    for (const [index, one] of (schema[word] ?? []).entries()) yield [`${word}[${index}]`, one];
  }
  if (schema.not) yield ['not', schema.not];
}

function rootErrors(schema: JsonSchema, path: string): FieldError[] {
  if (schema.type && schema.type !== 'object') {
    const why = 'only "object" is allowed as the type at the root of the schema if the status subresource is enabled';
    return [invalidValue(`${path}.type`, schema.type, why)];
  }
  const odd = Object.entries(schema).find(([word, value]) => value !== undefined && !rootKeywords.has(word));
  if (!odd) return [];
  const allowed = [...rootKeywords].map((word) => word[0]!.toUpperCase() + word.slice(1)).join(' ');
  const why = `only [${allowed}] fields are allowed at the root of the schema if the status subresource is enabled`;
  return [invalidValue(path, schema, why)];
}

interface SchemaPosition {
  root?: boolean;
  /** Within the apiVersion, kind or metadata of a resource. */
  meta?: boolean;
  /** Why defaults are not allowed here. */
  noDefault?: string;
}

/** Checks single keywords, at every level. */
function keywordErrors(schema: JsonSchema, path: string, position: SchemaPosition): FieldError[] {
  const errors = forbiddenWords(schema, path, position);
  addErrors(errors, mapErrors(schema, path), listErrors(schema, path), validationErrors(schema, path));
  const resource = position.root || schema['x-kubernetes-embedded-resource'];
  for (const [step, part] of allParts(schema)) {
    const name = /^properties\[(.*)\]$/s.exec(step)?.[1];
    const meta = resource && name !== undefined && ['metadata', 'kind', 'apiVersion'].includes(name);
    const inherited: SchemaPosition = { meta: meta || position.meta, noDefault: position.noDefault };
    if (meta && position.root) inherited.noDefault = `in top-level ${name}`;
    if (step === 'additionalProperties' && position.meta) {
      inherited.noDefault = 'inside additionalProperties applying to object metadata';
    }
    addErrors(errors, keywordErrors(part, `${path}.${step}`, inherited));
  }
  return errors;
}

function forbiddenWords(schema: JsonSchema, path: string, position: SchemaPosition): FieldError[] {
  const errors: FieldError[] = [];
  const { type } = schema;
  if (type && !types.includes(type)) errors.push(unsupported(`${path}.type`, type, types));
  if (schema.default !== undefined && position.noDefault) {
    errors.push(notPermitted(`${path}.default`, `must not be set ${position.noDefault}`));
  }
  for (const word of ['id', 'additionalItems', 'patternProperties', 'definitions', 'dependencies', '$ref'] as const) {
    if (schema[word] !== undefined && schema[word] !== '') {
      errors.push(notPermitted(`${path}.${word}`, `${word} is not supported`));
    }
  }
  if (schema.$schema) errors.push(invalidValue(path, '', "OpenAPIV3Schema 'schema' is not supported"));
  if (type === 'null') {
    errors.push(notPermitted(`${path}.type`, 'type cannot be set to null, use nullable as an alternative'));
  }
  if (position.meta && schema['x-kubernetes-embedded-resource']) {
    errors.push(notPermitted(`${path}.x-kubernetes-embedded-resource`, 'must not be used inside of resource meta'));
  }
  if (schema.uniqueItems) {
    const why = 'uniqueItems cannot be set to true since the runtime complexity becomes quadratic';
    errors.push(notPermitted(`${path}.uniqueItems`, why));
  }
  const { additionalProperties, properties = {} } = schema;
  if (additionalProperties !== undefined && additionalProperties !== true && Object.keys(properties).length > 0) {
    errors.push(notPermitted(`${path}.additionalProperties`, 'additionalProperties and properties are mutual exclusive'));
  }
  if (schema['x-kubernetes-preserve-unknown-fields'] === false) {
    errors.push(invalidValue(`${path}.x-kubernetes-preserve-unknown-fields`, false, 'must be true or undefined'));
  }
  return errors;
}

function wrongType(path: string, type: string | undefined, detail: string): FieldError {
  return type ? invalidValue(`${path}.type`, type, detail) : required(`${path}.type`, detail);
}

function mapErrors(schema: JsonSchema, path: string): FieldError[] {
  const mapType = schema['x-kubernetes-map-type'];
  if (mapType === undefined) return [];
  const errors: FieldError[] = [];
  if (schema.type !== 'object') {
    errors.push(wrongType(path, schema.type, 'must be object if x-kubernetes-map-type is specified'));
  }
  if (!mapTypes.includes(mapType)) errors.push(unsupported(`${path}.x-kubernetes-map-type`, mapType, mapTypes));
  return errors;
}

function listErrors(schema: JsonSchema, path: string): FieldError[] {
  const listType = schema['x-kubernetes-list-type'];
  const keys = schema['x-kubernetes-list-map-keys'] ?? [];
  const at = `${path}.x-kubernetes-list-type`;
  const errors: FieldError[] = [];
  if (keys.length > 0 && listType !== 'map') {
    const why = 'must be map if x-kubernetes-list-map-keys is non-empty';
    errors.push(listType === undefined ? required(at, why) : invalidValue(at, listType, why));
  }
  if (listType === undefined) return errors;
  if (schema.type !== 'array') {
    errors.push(wrongType(path, schema.type, 'must be array if x-kubernetes-list-type is specified'));
  }
  if (!listTypes.includes(listType)) errors.push(unsupported(at, listType, listTypes));
  const item = itemSchema(schema);
  if ((listType === 'set' || listType === 'map') && item?.nullable) {
    const why = `cannot be nullable when x-kubernetes-list-type is ${listType}`;
    errors.push(notPermitted(`${path}.items.nullable`, why));
  }
  if (listType === 'set' && item) addErrors(errors, setErrors(item, path));
  if (listType === 'map') addErrors(errors, keyErrors(item, keys, path));
  return errors;
}

/** Items of a set are compared as a whole, so their fields cannot have different owners. */
function setErrors(item: JsonSchema, path: string): FieldError[] {
  const why = 'must be atomic as item of a list with x-kubernetes-list-type=set';
  const listType = item['x-kubernetes-list-type'];
  const mapType = item['x-kubernetes-map-type'];
  if (item.type === 'array' && listType !== undefined && listType !== 'atomic') {
    return [invalidValue(`${path}.items.x-kubernetes-list-type`, listType, why)];
  }
  return item.type === 'object' && mapType !== 'atomic'
    ? [invalidValue(`${path}.items.x-kubernetes-map-type`, mapType ?? null, why)]
    : [];
}

function keyErrors(item: JsonSchema | undefined, keys: readonly string[], path: string): FieldError[] {
  const at = `${path}.x-kubernetes-list-map-keys`;
  const errors: FieldError[] = [];
  if (keys.length === 0) errors.push(required(at, 'must not be empty if x-kubernetes-list-type is map'));
  if (!item) return [...errors, required(`${path}.items`, 'must have a schema if x-kubernetes-list-type is map')];
  if (item.type !== 'object') {
    const why = "must be object if parent array's x-kubernetes-list-type is map";
    return [...errors, invalidValue(`${path}.items.type`, item.type ?? '', why)];
  }
  if (new Set(keys).size < keys.length) errors.push(invalidValue(at, keys, 'must not contain duplicate entries'));
  if (keys.some((key) => !propertyOf(item, key)))
    errors.push(invalidValue(at, keys, 'entries must all be names of item properties'));
  const requiredNames = new Set(item.required);
  for (const key of keys) {
    const property = propertyOf(item, key);
    if (!property) continue;
    const keyPath = `${path}.items.properties[${key}]`;
    if (property.type === 'array' || property.type === 'object') {
      const why = "must be a scalar type if parent array's x-kubernetes-list-type is map";
      errors.push(invalidValue(`${keyPath}.type`, property.type, why));
    }
    if (property.default === undefined && !requiredNames.has(key)) {
      const why = 'this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property';
      errors.push(required(`${keyPath}.default`, why));
    }
    if (property.nullable) {
      errors.push(
        notPermitted(`${keyPath}.nullable`, 'this property is in x-kubernetes-list-map-keys, so it cannot be nullable'),
      );
    }
  }
  return errors;
}

/** The structure of rules. The expressions are checked once the rest of the schema is valid. */
function validationErrors(schema: JsonSchema, path: string): FieldError[] {
  return (schema['x-kubernetes-validations'] ?? []).flatMap((rule, index) => {
    const at = `${path}.x-kubernetes-validations[${index}]`;
    const errors: FieldError[] = [];
    const { message, messageExpression, reason, fieldPath } = rule;
    if (!rule.rule?.trim()) errors.push(required(`${at}.rule`, 'rule is not specified'));
    if (message !== undefined && message.trim() === '' && message !== '') {
      errors.push(invalidValue(`${at}.message`, message, 'must be non-empty if specified'));
    } else if (message && /[\r\n]/.test(message.trim())) {
      errors.push(invalidValue(`${at}.message`, message, 'must not contain line breaks'));
    } else if (!message && /[\r\n]/.test(rule.rule?.trim() ?? '')) {
      errors.push(required(`${at}.message`, 'message must be specified if rule contains line breaks'));
    }
    if (messageExpression && messageExpression.trim() === '') {
      errors.push(required(`${at}.messageExpression`, 'messageExpression must be non-empty if specified'));
    }
    if (reason !== undefined && !reasons.includes(reason)) errors.push(unsupported(`${at}.reason`, reason, reasons));
    if (fieldPath && fieldPath.trim() === '') {
      errors.push(invalidValue(`${at}.fieldPath`, fieldPath, 'must be non-empty if specified'));
    } else if (fieldPath && /[\r\n]/.test(fieldPath)) {
      errors.push(invalidValue(`${at}.fieldPath`, fieldPath, 'must not contain line breaks'));
    }
    if (fieldPath && !leadsToField(fieldPath, schema)) {
      addErrors(errors, externalOnly([invalidValue(`${at}.fieldPath`, fieldPath, 'must be a valid path')]));
    }
    return errors;
  });
}

/** Each step of `fieldPath` is `.name` or `['name']`. */
function leadsToField(fieldPath: string, schema: JsonSchema): boolean {
  let position: JsonSchema | undefined = schema;
  let read = 0;
  for (const [step, plain, quoted = ''] of fieldPath.matchAll(/\.([^.[\]]+)|\['((?:[^'\\]|\\.)*)'\]/gy)) {
    position = fieldOf(position, plain ?? quoted.replace(/\\(.)/g, '$1'));
    read += step.length;
  }
  return position !== undefined && read === fieldPath.length;
}

/** The schema of an object's field or a map's member. */
export function fieldOf(schema: JsonSchema | undefined, name: string): JsonSchema | undefined {
  if (schema?.properties) return propertyOf(schema, name);
  return schema?.additionalProperties === undefined ? undefined : (memberSchema(schema) ?? {});
}
