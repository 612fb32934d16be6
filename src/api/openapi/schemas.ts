/**
 * The types of the built-in kinds as OpenAPI v3 components, with descriptions for `kubectl explain` and the patch strategies that `kubectl
 * apply` and `diff` use. Source: the Kubernetes page "OpenAPI V3" and the extensions that it lists.
 */
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { type FieldSchema, schema } from '../../machinery/schemas/schemas.ts';
import { TypeFile } from '../../machinery/schemas/type-file.ts';

/** Descriptions of fields by name; that of the type itself has an empty name. */
const descriptions = new TypeFile<Record<string, string>>('descriptions.json');

export const descriptionsDigest = (): Buffer => descriptions.digest();

const machinery = 'io.k8s.apimachinery.pkg';
const prefixes: Record<string, string> = {
  meta: `${machinery}.apis`,
  apiextensions: 'io.k8s.apiextensions-apiserver.pkg.apis',
  apiregistration: 'io.k8s.kube-aggregator.pkg.apis',
};

/** Named types that are plain values in JSON. For the last two, each field has its own description. */
const namedValues: Record<string, { name: string; schema: JsonObject }> = {
  time: {
    name: `${machinery}.apis.meta.v1.Time`,
    schema: { type: 'string', format: 'date-time', description: 'An RFC 3339 timestamp with second precision.' },
  },
  microtime: {
    name: `${machinery}.apis.meta.v1.MicroTime`,
    schema: { type: 'string', format: 'date-time', description: 'An RFC 3339 timestamp with microsecond precision.' },
  },
  duration: {
    name: `${machinery}.apis.meta.v1.Duration`,
    schema: { type: 'string', description: 'A duration such as 1m30s.' },
  },
  quantity: {
    name: `${machinery}.api.resource.Quantity`,
    schema: {
      oneOf: [{ type: 'string' }, { type: 'number' }],
      description: 'A quantity with an optional suffix, such as 250m, 1.5 or 64Mi.',
    },
  },
  intOrString: {
    name: `${machinery}.util.intstr.IntOrString`,
    schema: {
      format: 'int-or-string',
      oneOf: [{ type: 'integer' }, { type: 'string' }],
    },
  },
};

const plainValues: Record<string, JsonObject> = {
  string: { type: 'string' },
  boolean: { type: 'boolean' },
  bytes: { type: 'string', format: 'byte' },
  int32: { type: 'integer', format: 'int32' },
  int64: { type: 'integer', format: 'int64' },
  double: { type: 'number', format: 'double' },
  any: {},
};

/** `core.v1.Pod` → `io.k8s.api.core.v1.Pod`. */
export function componentName(schemaName: string): string {
  const full = /^v\d\w*\.\w+$/.test(schemaName) ? `core.${schemaName}` : schemaName;
  return `${prefixes[full.split('.')[0]!] ?? 'io.k8s.api'}.${full}`;
}

export const reference = (component: string): JsonObject => ({ $ref: `#/components/schemas/${component}` });

export interface GroupVersionKind {
  group: string;
  kind: string;
  version: string;
}

/** Collects the components of a document: all types that can be reached from the requested ones. */
export class Components {
  readonly schemas: Record<string, JsonObject> = {};
  readonly #kinds: Map<string, GroupVersionKind[]>;
  /** Component names of schemas that are not generated. */
  readonly #defined = new Map<string, string>();

  /** `kinds` by schema name, for the extension that names a type's kinds. */
  constructor(kinds: Map<string, GroupVersionKind[]>) {
    this.#kinds = kinds;
  }

  /** Returns a reference to the type and adds it to the document. An unknown type becomes any object. */
  use(schemaName: string): JsonObject {
    const defined = this.#defined.get(schemaName);
    if (defined) return reference(defined);
    const objectSchema = schema(schemaName);
    if (!objectSchema) return { type: 'object' };
    const name = componentName(schemaName);
    if (!this.schemas[name]) this.#define(name, objectSchema.name);
    return reference(name);
  }

  /** Adds a schema for types without a generated schema, such as the body of a patch. */
  add(name: string, jsonSchema: JsonObject): JsonObject {
    this.schemas[name] ??= jsonSchema;
    return reference(name);
  }

  /** Adds a custom resource kind and its list. `openApi` is its schema, registered as `schemaName`. */
  define(schemaName: string, name: string, openApi: object, gvk: GroupVersionKind): void {
    const whole = this.#withEmbedded(openApi as JsonObject);
    this.schemas[name] = {
      ...whole,
      properties: { ...(whole.properties as JsonObject), ...this.#objectFields() },
      'x-kubernetes-group-version-kind': [gvk],
    };
    const { apiVersion, kind } = this.#objectFields();
    this.schemas[`${name}List`] = {
      type: 'object',
      description: `${gvk.kind}List is a list of ${gvk.kind}.`,
      required: ['items'],
      properties: {
        apiVersion,
        items: { type: 'array', items: reference(name), description: 'The objects.' },
        kind,
        metadata: { allOf: [this.use('meta.v1.ListMeta')], description: 'Standard list metadata.' },
      },
      'x-kubernetes-group-version-kind': [{ ...gvk, kind: `${gvk.kind}List` }],
    };
    this.#defined.set(schemaName, name);
    this.#defined.set(`${schemaName}List`, `${name}List`);
  }

  /** What every object has, described as in built-in kinds. */
  #objectFields(): JsonObject {
    const texts = descriptions.get('core.v1.ConfigMap') ?? {};
    return {
      apiVersion: { type: 'string', description: texts.apiVersion },
      kind: { type: 'string', description: texts.kind },
      metadata: { allOf: [this.use('meta.v1.ObjectMeta')], description: texts.metadata },
    };
  }

  /** Adds the standard object fields to embedded resources in the schema. */
  #withEmbedded(jsonSchema: JsonObject): JsonObject {
    const copy = { ...jsonSchema };
    if (isObject(jsonSchema.properties)) {
      copy.properties = Object.fromEntries(
        Object.entries(jsonSchema.properties).map(([name, value]) => [name, this.#withEmbedded(value as JsonObject)]),
      );
    }
    for (const name of ['items', 'additionalProperties']) {
      if (isObject(jsonSchema[name])) copy[name] = this.#withEmbedded(jsonSchema[name]);
    }
    if (jsonSchema['x-kubernetes-embedded-resource'] !== true) return copy;
    const required = new Set([...((jsonSchema.required as string[] | undefined) ?? []), 'kind', 'apiVersion']);
    return { ...copy, properties: { ...(copy.properties as JsonObject), ...this.#objectFields() }, required: [...required] };
  }

  #define(name: string, schemaName: string): void {
    const objectSchema = schema(schemaName)!;
    const texts = descriptions.peek(objectSchema.name) ?? {};
    const component: JsonObject = { type: 'object' };
    // Registered before its fields are converted, because types can be recursive.
    this.schemas[name] = component;
    if (texts['']) component.description = texts[''];
    const properties: JsonObject = {};
    const required: string[] = [];
    for (const [field, rule] of Object.entries(objectSchema.fields)) {
      properties[field] = this.#property(rule, texts[field]);
      if (rule.required) required.push(field);
    }
    if (Object.keys(properties).length > 0) component.properties = properties;
    if (required.length > 0) component.required = required;
    if (objectSchema.mapType) component['x-kubernetes-map-type'] = objectSchema.mapType;
    const kinds = this.#kinds.get(objectSchema.name);
    if (kinds) component['x-kubernetes-group-version-kind'] = kinds;
  }

  #property(rule: FieldSchema, description: string | undefined): JsonObject {
    const member = this.#member(rule);
    const property: JsonObject = rule.container ? contained(member, rule.container) : { ...member };
    if (description) property.description = description;
    if (rule.default !== undefined) property.default = rule.default;
    if (rule.strategy) property['x-kubernetes-patch-strategy'] = rule.strategy.join(',');
    if (rule.mergeKey) property['x-kubernetes-patch-merge-key'] = rule.mergeKey;
    if (rule.listType) property['x-kubernetes-list-type'] = rule.listType;
    if (rule.listKeys) property['x-kubernetes-list-map-keys'] = rule.listKeys;
    if (rule.mapType) property['x-kubernetes-map-type'] = rule.mapType;
    return property;
  }

  /** A reference cannot have siblings in OpenAPI 3.0, so it is wrapped. */
  #member({ type, ref, enum: values }: FieldSchema): JsonObject {
    if (type === 'object') return schema(ref!) ? { allOf: [this.use(ref!)] } : { type: 'object' };
    const named = namedValues[type];
    if (named) return { allOf: [this.add(named.name, named.schema)] };
    return values ? { ...plainValues[type], enum: values } : plainValues[type]!;
  }
}

function contained(member: JsonObject, container: NonNullable<FieldSchema['container']>): JsonObject {
  if (container === 'list') return { type: 'array', items: member };
  const additionalProperties = container === 'map' ? member : { type: 'array', items: member };
  return { type: 'object', additionalProperties };
}
