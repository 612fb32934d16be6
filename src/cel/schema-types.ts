/**
 * Derives CEL types from structural OpenAPI schemas. Expressions cannot see untyped fields, lists without items or preserved
 * unknown fields. Size bounds come from the schema's limits, or else from the 3 MiB request limit.
 */
import { countSteps } from '../lib/step-limit.ts';
import type { JsonSchema } from '../machinery/custom/json-schema.ts';
import { escapeFieldName } from './escaping.ts';
import { type CelType, celTypes, listOf, mapOf, type ObjectType } from './types.ts';
import type { ListSemantics } from './values.ts';

const requestSizeMax = 3 * 1024 * 1024;
const durationSizeMax = 32;
const dateSize = 12;
const dateTimeSizeMax = 32;
const depthMax = 500;

/** A type, and the size of its smallest value in JSON, in bytes. */
export interface Described {
  type: CelType;
  least: number;
}

export interface SchemaTypeOptions {
  /** The schema describes a whole object, which always has apiVersion, kind, metadata.name and metadata.generateName. */
  resource?: boolean;
  /** The name of the type. Its parts are called NAME.FIELD. */
  name?: string;
}

/** Dyn when the schema describes nothing that expressions can see. */
export const typeOfSchema = (schema: unknown, options?: SchemaTypeOptions): CelType => describeSchema(schema, options).type;

export function describeSchema(schema: unknown, { resource = false, name = 'object' }: SchemaTypeOptions = {}): Described {
  return describe(asSchema(schema), name, resource, 0) ?? { type: celTypes.dyn, least: 1 };
}

const asSchema = (schema: unknown): JsonSchema => (typeof schema === 'object' && schema !== null ? (schema as JsonSchema) : {});
/** A schema's limit may be a bigint, as any number in an object. */
const count = (bound: number) => Math.max(0, Number(bound));

function describe(schema: JsonSchema, name: string, resource: boolean, depth: number): Described | undefined {
  if (depth > depthMax) return undefined;
  countSteps(100 + (schema.enum?.length ?? 0) * 5 + (schema.required?.length ?? 0) * 5);
  if (schema['x-kubernetes-int-or-string']) {
    return { type: { kind: 'dyn', maxSize: requestSizeMax - 2 }, least: 1 };
  }
  const whole = resource ? withObjectMeta(schema) : schema;
  switch (whole.type) {
    case 'array':
      return describeList(whole, name, depth);
    case 'object':
      return describeObject(whole, name, depth);
    case 'string':
      return describeString(whole);
    case 'boolean':
      return { type: { kind: 'bool', maxSize: 0 }, least: 4 };
    case 'integer':
      return { type: { kind: 'int', maxSize: 0 }, least: 1 };
    case 'number':
      return { type: { kind: 'double', maxSize: 0 }, least: 1 };
    default:
      return undefined;
  }
}

/** A schema that declares these fields itself, as that of an embedded resource may, is left unchanged. */
function withObjectMeta(schema: JsonSchema): JsonSchema {
  const { kind, apiVersion, metadata: own } = schema.properties ?? {};
  const described = [kind, apiVersion, own?.properties?.name, own?.properties?.generateName];
  if (own?.type === 'object' && described.every((field) => field?.type === 'string')) return schema;
  const text: JsonSchema = { type: 'string' };
  const metadata: JsonSchema = { type: 'object', properties: { name: text, generateName: text } };
  return {
    ...schema,
    type: 'object',
    additionalProperties: undefined,
    properties: { ...schema.properties, kind: text, apiVersion: text, metadata },
  };
}

const part = (schema: JsonSchema, name: string, depth: number) =>
  describe(schema, name, schema['x-kubernetes-embedded-resource'] === true, depth + 1);

function describeList(schema: JsonSchema, name: string, depth: number): Described | undefined {
  const element = schema.items && part(asSchema(schema.items), `${name}.@items`, depth);
  if (!element) return undefined;
  const maxSize = schema.maxItems === undefined ? Math.floor((requestSizeMax - 2) / (element.least + 1)) : count(schema.maxItems);
  return { type: listOf(element.type, { maxSize, semantics: semanticsOf(schema) }), least: 2 };
}

function semanticsOf(schema: JsonSchema): ListSemantics | undefined {
  const kind = schema['x-kubernetes-list-type'];
  if (kind === 'set') return { kind };
  return kind === 'map' ? { kind, keys: schema['x-kubernetes-list-map-keys'] ?? [] } : undefined;
}

function describeObject(schema: JsonSchema, name: string, depth: number): Described | undefined {
  const { additionalProperties } = schema;
  if (typeof additionalProperties === 'object' && additionalProperties !== null) {
    const value = part(additionalProperties, `${name}.@values`, depth);
    if (!value) return undefined;
    const maxSize =
      schema.maxProperties === undefined ? Math.floor((requestSizeMax - 2) / (value.least + 6)) : count(schema.maxProperties);
    return { type: mapOf({ kind: 'string', maxSize: 0 }, value.type, maxSize), least: 2 };
  }
  const fields: Record<string, CelType> = {};
  const required = new Set(schema.required ?? []);
  let least = 2;
  for (const [property, propertySchema] of Object.entries(schema.properties ?? {})) {
    const described = part(asSchema(propertySchema), `${name}.${property}`, depth);
    if (!described) continue;
    const escaped = escapeFieldName(property);
    if (escaped !== undefined) fields[escaped] = described.type;
    if (required.has(property) && propertySchema.default === undefined) least += property.length + described.least + 4;
  }
  const type: ObjectType = { kind: 'object', name, fields, maxSize: 0 };
  return { type, least };
}

function describeString(schema: JsonSchema): Described {
  switch (schema.format) {
    case 'byte':
      return {
        type: { kind: 'bytes', maxSize: schema.maxLength === undefined ? requestSizeMax - 2 : count(schema.maxLength) },
        least: 2,
      };
    case 'duration':
      return { type: { kind: 'duration', maxSize: durationSizeMax }, least: 3 };
    case 'date':
      return { type: { kind: 'timestamp', maxSize: dateSize }, least: dateSize };
    case 'date-time':
      return { type: { kind: 'timestamp', maxSize: dateTimeSizeMax }, least: 21 };
    default:
      return { type: { kind: 'string', maxSize: stringSizeMax(schema) }, least: 2 };
  }
}

function stringSizeMax(schema: JsonSchema): number {
  // A character can take four bytes.
  if (schema.maxLength !== undefined) return count(schema.maxLength) * 4;
  if (!schema.enum?.length) return requestSizeMax - 2;
  return schema.enum.reduce<number>((most, value) => Math.max(most, typeof value === 'string' ? Buffer.byteLength(value) : 0), 0);
}
