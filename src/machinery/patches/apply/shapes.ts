/**
 * How an object's fields are owned: as a whole or member by member, and what identifies list items. Derived from the schemas of built-in
 * kinds; custom resources provide their own shapes.
 */
import { unsetText } from '../../go-form/go-json.ts';
import { type FieldSchema, type Schema, schema, zero } from '../../schemas/schemas.ts';

export type Shape =
  /** Owned as a whole: a scalar, an atomic map with the shape `within`, or an atomic list with the shape `item`. Both only serve checks. */
  | { form: 'leaf'; within?: Shape; item?: Shape }
  /** Depends on the value: maps member by member, everything else as a whole. */
  | { form: 'deduced' }
  | StructShape
  | { form: 'map'; member: Shape }
  /** A list of scalars, each owned separately. */
  | { form: 'set' }
  /** A list whose items are identified by some of their members. */
  | { form: 'keyed'; keys: readonly string[]; defaults: Readonly<Record<string, unknown>>; item: Shape };

export interface FieldShape {
  shape: Shape;
  /** The value that Kubernetes' typed objects have where JSON has none. */
  standIn?: unknown;
}

export interface StructShape {
  form: 'struct';
  field(name: string): FieldShape | undefined;
  /** The fields that have a `standIn`. */
  alwaysPresent?: readonly string[];
}

export const leaf: Shape = { form: 'leaf' };
export const deduced: Shape = { form: 'deduced' };
export const atomicMap = (within: Shape): Shape => ({ form: 'leaf', within });
export const atomicList = (item: Shape): Shape => ({ form: 'leaf', item });

/** Default values of keys that items can omit. */
const keyDefaults: Record<string, Record<string, unknown>> = {
  'core.v1.ContainerPort': { protocol: 'TCP' },
  'core.v1.ServicePort': { protocol: 'TCP' },
  'core.v1.LocalObjectReference': { name: '' },
};

const shapes = new Map<string, StructShape>();
/** The shape for kinds without a generated schema: only the metadata is known. */
const untyped: StructShape = {
  form: 'struct',
  field: (name) => (name === 'metadata' ? { shape: shapeOf('meta.v1.ObjectMeta'), standIn: {} } : { shape: deduced }),
};

export function shapeOf(schemaName: string): StructShape {
  const known = shapes.get(schemaName);
  if (known) return known;
  const objectSchema = schema(schemaName);
  const shape = objectSchema ? structOf(objectSchema) : untyped;
  shapes.set(schemaName, shape);
  return shape;
}

function structOf(objectSchema: Schema): StructShape {
  // Kubernetes takes a type without fields for a map of anything.
  if (Object.keys(objectSchema.fields).length === 0) return { form: 'struct', field: () => ({ shape: deduced }) };
  const fields = new Map<string, FieldShape>();
  return {
    form: 'struct',
    alwaysPresent: Object.keys(objectSchema.fields).filter((name) => objectSchema.fields[name]!.unset),
    field(name) {
      if (!fields.has(name) && Object.hasOwn(objectSchema.fields, name)) fields.set(name, fieldShape(objectSchema.fields[name]!));
      return fields.get(name);
    },
  };
}

function fieldShape(field: FieldSchema): FieldShape {
  const shape = shapeOfField(field);
  if (!field.unset) return { shape };
  // A null in place of a list or map has no members, and no path of its own.
  if (shape.form === 'keyed' || shape.form === 'set') return { shape, standIn: [] };
  return { shape, standIn: shape.form === 'map' ? {} : JSON.parse(unsetText(field)) };
}

function shapeOfField(field: FieldSchema): Shape {
  const { container, mapType } = field;
  if (!container) return mapType === 'atomic' ? atomicMap(valueShape(field)) : valueShape(field);
  if (container === 'list') return listShape(field);
  const map: Shape = { form: 'map', member: container === 'map' ? valueShape(field) : leaf };
  return mapType === 'atomic' ? atomicMap(map) : map;
}

function valueShape({ type, ref, mapType }: FieldSchema): Shape {
  if (type !== 'object') return leaf;
  const objectSchema = schema(ref!);
  if (!objectSchema) return deduced;
  return objectSchema.mapType === 'atomic' && mapType !== 'granular' ? atomicMap(shapeOf(ref!)) : shapeOf(ref!);
}

function listShape(field: FieldSchema): Shape {
  if (field.listType === 'set') return { form: 'set' };
  if (field.listType !== 'map' || !field.listKeys) return atomicList(valueShape(field));
  const keys = [...field.listKeys].sort();
  const objectSchema = schema(field.ref ?? '');
  const zeros = keys.flatMap((key) =>
    objectSchema?.fields[key]?.unset === 'zero' ? [[key, zero(objectSchema.fields[key].type)]] : [],
  );
  const defaults = { ...Object.fromEntries(zeros), ...keyDefaults[field.ref ?? ''] };
  return { form: 'keyed', keys, defaults, item: valueShape(field) };
}
