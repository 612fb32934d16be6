/**
 * Converts OpenAPI v3 documents to v2: the same paths and types in another form. What v2 cannot express (null values, several types) is
 * left out, as in Kubernetes. Source: OpenAPI Specification 2.0 and 3.0. Pure.
 */
import { isObject, type JsonObject } from '../../lib/collections/json.ts';

export interface OpenApiV2Part {
  paths: JsonObject;
  definitions: Record<string, JsonObject>;
}

const preserves = 'x-kubernetes-preserve-unknown-fields';
const kindsKey = 'x-kubernetes-group-version-kind';

/**
 * Converts one document; v2 has a single document, composed of the parts of all groups. `known` are the definitions of the parts before: most
 * types are in many documents, and are converted once.
 */
export function openApiV2Part(document: JsonObject, known: ReadonlyMap<string, JsonObject> = new Map()): OpenApiV2Part {
  const { schemas } = isObject(document.components) ? document.components : {};
  const converted = (name: string, schema: JsonObject) => {
    const before = known.get(name);
    if (before) return withKinds(before, schema);
    return definition(name.startsWith('io.k8s.') ? withoutValues(schema) : schema);
  };
  return {
    paths: mapped(document.paths, pathItem),
    definitions: Object.fromEntries(
      Object.entries(isObject(schemas) ? schemas : {}).map(([name, schema]) => [name, converted(name, schema as JsonObject)]),
    ),
  };
}

/** Option types belong to every group, and each document lists only its own. */
function withKinds(known: JsonObject, found: JsonObject): JsonObject {
  const [before, more] = [known[kindsKey], found[kindsKey]];
  if (!Array.isArray(before) || !Array.isArray(more)) return known;
  const all = new Map([...before, ...more].map((kind) => [JSON.stringify(kind), kind]));
  return { ...known, [kindsKey]: [...all.values()] };
}

/** Kubernetes' own types have no enums and defaults in v2. */
function withoutValues({ enum: _enum, default: _default, ...schema }: JsonObject): JsonObject {
  return {
    ...schema,
    ...(isObject(schema.properties) ? { properties: mapped(schema.properties, withoutValues) } : {}),
    ...(isObject(schema.items) ? { items: withoutValues(schema.items) } : {}),
    ...(isObject(schema.additionalProperties) ? { additionalProperties: withoutValues(schema.additionalProperties) } : {}),
  };
}

function mapped(record: unknown, change: (value: JsonObject) => JsonObject): JsonObject {
  if (!isObject(record)) return {};
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, isObject(value) ? change(value) : value]));
}

function pathItem({ parameters, ...operations }: JsonObject): JsonObject {
  return { ...mapped(operations, operation), ...(Array.isArray(parameters) ? { parameters: parameters.map(parameter) } : {}) };
}

function operation({ parameters = [], requestBody, responses, ...rest }: JsonObject): JsonObject {
  const others = (Array.isArray(parameters) ? parameters : []).map(parameter);
  const results = Object.values(isObject(responses) ? responses : {});
  const produces = [...new Set(results.flatMap((response) => Object.keys(contentOf(response))))];
  const body = isObject(requestBody)
    ? [{ name: 'body', in: 'body', ...(requestBody.required ? { required: true } : {}), schema: bodySchema(requestBody) }]
    : [];
  return {
    ...rest,
    ...(body.length > 0 ? { consumes: Object.keys(contentOf(requestBody)) } : {}),
    ...(produces.length > 0 ? { produces } : {}),
    parameters: [...body, ...others],
    responses: mapped(responses, (response) => {
      const { content, ...said } = response;
      return content ? { ...said, schema: bodySchema(response) } : said;
    }),
  };
}

const parameters = new WeakMap<JsonObject, JsonObject>();

/** Operations share most of their parameters. */
function parameter(v3Parameter: JsonObject): JsonObject {
  const known = parameters.get(v3Parameter);
  if (known) return known;
  const { schema, ...rest } = v3Parameter;
  const converted = { ...rest, ...(isObject(schema) ? definition(schema) : {}) };
  parameters.set(v3Parameter, converted);
  return converted;
}

function contentOf(body: unknown): JsonObject {
  return isObject(body) && isObject(body.content) ? body.content : {};
}

/** All content types have the same schema. */
function bodySchema(body: JsonObject): JsonObject {
  const [first] = Object.values(contentOf(body));
  return isObject(first) && isObject(first.schema) ? definition(first.schema) : {};
}

function definition({ $ref, allOf, oneOf, anyOf, not, nullable, ...schema }: JsonObject): JsonObject {
  if (typeof $ref === 'string') return { ...schema, $ref: $ref.replace('#/components/schemas/', '#/definitions/') };
  const [only, ...more] = Array.isArray(allOf) ? (allOf as JsonObject[]) : [];
  // It was only wrapped because references cannot have siblings in v3.
  if (only?.$ref && more.length === 0) return { ...schema, ...definition(only) };
  // kubectl treats described fields as complete, so an open type must not list any.
  if (schema[preserves] && schema[kindsKey]) return { type: 'object', [kindsKey]: schema[kindsKey] };
  const open = nullable === true || schema[preserves] === true;
  const { type, properties, items, additionalProperties, required, ...rest } = schema;
  const untyped = nullable || (open && type === 'object') || (type === 'array' && (open || !isObject(items)));
  // Quantities, and values that are a number or a name, are described as strings for simple clients.
  const named = oneOf && !type && !rest['x-kubernetes-int-or-string'] ? { type: 'string' } : {};
  const wanted = stillRequired(schema);
  return {
    ...rest,
    ...(type === undefined || untyped ? named : { type }),
    ...(wanted.length > 0 ? { required: wanted } : {}),
    ...(properties && !open ? { properties: mapped(properties, definition) } : {}),
    ...(isObject(items) && !open ? { items: definition(items) } : {}),
    ...(additionalProperties === undefined
      ? {}
      : { additionalProperties: isObject(additionalProperties) ? definition(additionalProperties) : additionalProperties }),
  };
}

/** A field that can be null can also be missing. */
function stillRequired({ required, properties, additionalProperties }: JsonObject): unknown[] {
  const mayBeNull = (jsonSchema: unknown) => isObject(jsonSchema) && jsonSchema.nullable === true;
  if (!Array.isArray(required) || mayBeNull(additionalProperties)) return [];
  return required.filter((name) => !(isObject(properties) && Object.hasOwn(properties, name) && mayBeNull(properties[name])));
}
