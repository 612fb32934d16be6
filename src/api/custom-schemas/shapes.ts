/** Derives the field ownership of custom resources from their schema: see machinery/patches/apply/shapes.ts. */

import { itemSchema, type JsonSchema, memberSchema, propertyOf } from '../../machinery/custom/json-schema.ts';
import {
  atomicList,
  atomicMap,
  deduced,
  type FieldShape,
  leaf,
  type Shape,
  type StructShape,
  shapeOf,
} from '../../machinery/patches/apply/shapes.ts';

const scalar: FieldShape = { shape: leaf };

/** The shape of a whole resource. */
export function customShape(schema: JsonSchema): StructShape {
  const { field } = structShape(schema, true, false);
  // Unlike an embedded resource, it always has metadata.
  const metadata = { shape: shapeOf('meta.v1.ObjectMeta'), standIn: {} };
  return { form: 'struct', field: (name) => (name === 'metadata' ? metadata : field(name)) };
}

/** Unknown fields are allowed everywhere below a schema that preserves them. They are pruned later where their own schema does not. */
const isOpen = (schema: JsonSchema, above: boolean) => above || schema['x-kubernetes-preserve-unknown-fields'] === true;

function structShape(schema: JsonSchema, isResource: boolean, above: boolean): StructShape {
  const open = isOpen(schema, above);
  const fields = new Map<string, FieldShape | undefined>();
  const fieldOf = (name: string): FieldShape | undefined => {
    if (isResource && name === 'metadata') return { shape: shapeOf('meta.v1.ObjectMeta') };
    if (isResource && (name === 'apiVersion' || name === 'kind')) return scalar;
    const property = propertyOf(schema, name);
    if (property) return { shape: valueShape(property, open) };
    return open ? { shape: deduced } : undefined;
  };
  return {
    form: 'struct',
    field(name) {
      // Users choose the other names, so a cache of them would have no limit.
      if (!propertyOf(schema, name)) return fieldOf(name);
      return fields.getOrInsertComputed(name, () => fieldOf(name));
    },
  };
}

function valueShape(schema: JsonSchema, above: boolean): Shape {
  const open = isOpen(schema, above);
  if (schema.type === 'array') return listShape(schema, open);
  if (schema.type !== 'object') return schema['x-kubernetes-preserve-unknown-fields'] ? deduced : leaf;
  return schema['x-kubernetes-map-type'] === 'atomic' ? atomicMap(mapShape(schema, open)) : mapShape(schema, open);
}

function mapShape(schema: JsonSchema, open: boolean): Shape {
  if (schema['x-kubernetes-embedded-resource']) return structShape(schema, true, open);
  const member = memberSchema(schema);
  if (member) return { form: 'map', member: valueShape(member, open) };
  if (!schema.properties) return deduced;
  return structShape(schema, false, open);
}

function listShape(schema: JsonSchema, open: boolean): Shape {
  const type = schema['x-kubernetes-list-type'];
  if (type === 'set') return { form: 'set' };
  const item = itemSchema(schema);
  const keys = schema['x-kubernetes-list-map-keys'];
  if (!item) return leaf;
  if (type !== 'map' || !keys) return atomicList(valueShape(item, open));
  const defaults: Record<string, unknown> = {};
  for (const key of keys) {
    const value = propertyOf(item, key)?.default;
    if (value !== undefined) defaults[key] = value;
  }
  return { form: 'keyed', keys: [...keys].sort(), defaults, item: valueShape(item, open) };
}
