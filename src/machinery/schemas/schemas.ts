/**
 * The schemas of the built-in kinds, from generated files: their fields, the fields' types, and how patches merge them. Decoded JSON is
 * checked against them, with Kubernetes' error messages, which clients show to people.
 */

import { isObject } from '../../lib/collections/json.ts';
import { isBase64 } from '../../lib/text/bytes.ts';
import { jsonDepthMax, tooDeepText } from '../bodies/depth.ts';
import { parseGoDuration } from '../values/duration.ts';
import { quantityProblem } from '../values/quantity.ts';
import { timeProblem } from '../values/timestamps.ts';
import { decoderWords, type Mismatch, type TypeWords } from './type-errors.ts';
import { TypeFile } from './type-file.ts';

export type ValueType =
  | 'string'
  | 'int32'
  | 'int64'
  | 'double'
  | 'boolean'
  | 'bytes'
  | 'time'
  | 'microtime'
  | 'duration'
  | 'quantity'
  | 'intOrString'
  | 'object'
  /** Anything: embedded objects, JSON schemas' alternatives. */
  | 'any';

export type ListType = 'atomic' | 'set' | 'map';

export interface FieldSchema {
  /** The type of the value, or with `container` of each member. */
  type: ValueType;
  container?: 'list' | 'map' | 'mapOfLists';
  /** Name of the schema when type is 'object'. */
  ref?: string;
  required?: true;
  /** The field is a struct in Go and not a pointer, so Kubernetes' objects always have it. */
  embedded?: true;
  /** The field is not a pointer in Go, so Kubernetes cannot distinguish a zero or empty value from a missing one, and leaves it out. */
  omitEmpty?: true;
  /** What Go's JSON has when the field is not set: null, or the type's zero value. Omitted: the key is absent. */
  unset?: 'null' | 'zero';
  /** The value of this field of a JSON schema is a schema, or else a boolean, a list of schemas or a list of strings. */
  schemaOr?: 'boolean' | 'schemas' | 'strings';
  /** The name of its string type in Go, for error messages. */
  go?: string;
  /** All values that its string type can have. */
  enum?: string[];
  default?: string | number | boolean;
  strategy?: ('merge' | 'replace' | 'retainKeys')[];
  mergeKey?: string;
  listType?: ListType;
  listKeys?: string[];
  mapType?: 'atomic' | 'granular';
}

export interface Schema {
  /** The type's name, for example `apps.v1.Deployment`. */
  name: string;
  fields: Record<string, FieldSchema>;
  mapType?: 'atomic';
}

const types = new TypeFile<Schema>('schemas.json');
/** By the name that was requested: each write looks up the schemas of all its parts several times. */
const knownSchemas = new Map<string, Schema>();
const errorsMax = 50;

/** `name` is `<group>.<version>.<Type>`, with the first label of the group, or `core`, which can be left out: `apps.v1.Deployment`, `v1.Pod`. */
export function schema(name: string): Schema | undefined {
  const known = knownSchemas.get(name);
  if (known) return known;

  const full = /^v\d\w*\.\w+$/.test(name) ? `core.${name}` : name;
  const found = types.get(full);
  if (!found) return undefined;

  found.name ??= full;
  knownSchemas.set(name, found);
  return found;
}

/** Changes with the schemas, so that clients notice that their copy of the OpenAPI documents is outdated. */
export function schemasDigest(): Buffer {
  return types.digest();
}

/** Ignores inherited properties, so that a field called `constructor` is unknown like any other. */
export function fieldOf(objectSchema: Schema | undefined, name: string): FieldSchema | undefined {
  return objectSchema && Object.hasOwn(objectSchema.fields, name) ? objectSchema.fields[name] : undefined;
}

export interface CheckResult {
  /** Paths such as `spec.template.spec.containers[0].foo`, in the order of the object. */
  unknownFields: string[];
  /** The type errors, at most 50. The first is the one that Kubernetes would report. */
  errors: string[];
  /** The path of the first of them. */
  errorPath?: string;
  /** Whether there are nulls, or empty fields that Kubernetes would leave out: then `pruneUnknown` has something to do. */
  hasEmpty: boolean;
}

const goTypes: Partial<Record<ValueType, string>> = {
  int32: 'int32',
  int64: 'int64',
  double: 'float64',
  boolean: 'bool',
  string: 'string',
  bytes: '[]uint8',
  time: 'v1.Time',
  microtime: 'v1.MicroTime',
  duration: 'v1.Duration',
  quantity: 'resource.Quantity',
  intOrString: 'intstr.IntOrString',
};

function goMember(field: FieldSchema): string {
  if (field.type === 'object') return field.ref!.split('.').slice(1).join('.');
  return field.go ?? goTypes[field.type] ?? 'interface {}';
}

function goContainer(field: FieldSchema): string {
  if (field.container === 'list') return `[]${goMember(field)}`;
  if (field.container === 'map') return field.type === 'quantity' ? 'v1.ResourceList' : `map[string]${goMember(field)}`;
  return field.container === 'mapOfLists' ? `map[string][]${goMember(field)}` : goMember(field);
}

/** Integers that need more than 64 bits are never bigints (exact-json.ts). */
function isInteger(value: unknown, type: 'int32' | 'int64'): boolean {
  if (typeof value === 'bigint') return type === 'int64';
  if (typeof value !== 'number' || !Number.isInteger(value)) return false;
  return type === 'int32' ? value === (value | 0) : Math.abs(value) < 2 ** 63;
}

/** The position in the object: the display path, and Go's path, which has neither indexes nor keys. */
interface FieldLocation {
  path: string;
  goPath: string;
  /** Go's name of the struct that holds the field. */
  struct: string;
  depth: number;
}

const isPlainText = (value: unknown, field: FieldSchema) => field.type === 'string' && typeof value === 'string';

function formOfText(type: ValueType): Mismatch['form'] {
  if (type === 'bytes') return 'slice';
  return type === 'string' ? 'plain' : 'own';
}

const jsonSchema: FieldSchema = { type: 'object', ref: 'apiextensions.v1.JSONSchemaProps' };

/** The alternative that the value of a field with `schemaOr` has. Undefined when it has none of them. */
function alternativeOf(value: unknown, { schemaOr }: FieldSchema): FieldSchema | undefined {
  if (isObject(value)) return jsonSchema;
  if (schemaOr === 'boolean') return typeof value === 'boolean' ? { type: 'boolean' } : undefined;
  if (!Array.isArray(value)) return undefined;
  return schemaOr === 'schemas' ? { ...jsonSchema, container: 'list' } : { type: 'string', container: 'list' };
}

class Checker {
  readonly result: CheckResult = { unknownFields: [], errors: [], hasEmpty: false };
  readonly #words: TypeWords;

  constructor(words: TypeWords) {
    this.#words = words;
  }

  #fail(text: string, { path }: FieldLocation): void {
    this.result.errorPath ??= path;
    if (this.result.errors.length < errorsMax) this.result.errors.push(text);
  }

  #mismatch(value: unknown, location: FieldLocation, goType: string, form: Mismatch['form']): void {
    const { struct, goPath } = location;
    if (this.result.errors.length < errorsMax)
      this.#fail(this.#words.mismatch({ value, goType, form, struct, goPath }), location);
  }

  object(value: unknown, objectSchema: Schema, location: FieldLocation): void {
    if (value === null || value === undefined) return;
    if (!isObject(value)) this.#mismatch(value, location, objectSchema.name.split('.').slice(1).join('.'), 'struct');
    else if (location.depth > jsonDepthMax) this.#fail(tooDeepText, location);
    else this.#fields(value, objectSchema, location);
  }

  #fields(value: Record<string, unknown>, objectSchema: Schema, location: FieldLocation): void {
    const struct = objectSchema.name.slice(objectSchema.name.lastIndexOf('.') + 1);
    for (const name in value) {
      const member = value[name];
      const field = fieldOf(objectSchema, name);
      if (member === null || (field?.omitEmpty && isEmpty(member))) this.result.hasEmpty = true;
      // Most fields are plain text, and need no path for errors.
      if (field && isPlainText(member, field) && !field.container) continue;
      const path = location.path === '' ? name : `${location.path}.${name}`;
      if (!field) {
        this.result.unknownFields.push(path);
        continue;
      }
      const goPath = location.goPath === '' ? name : `${location.goPath}.${name}`;
      this.#field(member, field, { path, goPath, struct, depth: location.depth + 1 });
    }
  }

  #field(value: unknown, field: FieldSchema, location: FieldLocation): void {
    if (value === null || value === undefined) return;
    if (!field.container) this.#value(value, field, location);
    else if (field.container === 'list') this.#list(value, field, location);
    else if (!isObject(value)) this.#mismatch(value, location, goContainer(field), 'map');
    else {
      for (const key in value) {
        const member = value[key];
        if (field.container === 'map' && isPlainText(member, field)) continue;
        if (member === null) this.result.hasEmpty = true;
        const at = { ...location, path: `${location.path}.${key}` };
        if (field.container === 'map') this.#value(member, field, at);
        else this.#list(member, field, at);
      }
    }
  }

  #list(value: unknown, field: FieldSchema, location: FieldLocation): void {
    if (value === null) return;
    if (!Array.isArray(value)) this.#mismatch(value, location, `[]${goMember(field)}`, 'slice');
    else {
      for (const [index, member] of value.entries()) {
        if (isPlainText(member, field)) continue;
        if (member === null) this.result.hasEmpty = true;
        this.#value(member, field, { ...location, path: `${location.path}[${index}]` });
      }
    }
  }

  #value(value: unknown, field: FieldSchema, location: FieldLocation): void {
    if (value === null || value === undefined) return;
    switch (field.type) {
      case 'any':
        if (field.schemaOr) this.#alternative(value, field, location);
        return;
      case 'object': {
        const objectSchema = schema(field.ref!);
        if (objectSchema) this.object(value, objectSchema, location);
        return;
      }
      case 'int32':
      case 'int64':
        if (!isInteger(value, field.type)) this.#mismatch(value, location, field.type, 'plain');
        return;
      case 'double':
        if (typeof value !== 'number' && typeof value !== 'bigint') this.#mismatch(value, location, 'float64', 'plain');
        return;
      case 'boolean':
        if (typeof value !== 'boolean') this.#mismatch(value, location, 'bool', 'plain');
        return;
      case 'intOrString':
        if (typeof value === 'string') return;
        if (!isInteger(value, 'int32')) this.#mismatch(value, location, 'int32', 'own');
        return;
      case 'quantity': {
        const problem =
          typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint'
            ? quantityProblem(String(value))
            : quantityProblem('');
        if (problem) this.#fail(this.#words.badQuantity ?? problem, location);
        return;
      }
      default:
        if (typeof value !== 'string') this.#mismatch(value, location, goMember(field), formOfText(field.type));
        else this.#text(value, field.type, location);
    }
  }

  /** Go decodes these on their own: errors have a path of their own, and unknown fields are dropped without a warning. */
  #alternative(value: unknown, field: FieldSchema, location: FieldLocation): void {
    const actual = alternativeOf(value, field);
    const { unknownFields } = this.result;
    const known = unknownFields.length;
    if (actual) this.#field(value, actual, { path: '', goPath: '', struct: '', depth: location.depth });
    else if (field.schemaOr === 'boolean') this.#fail('boolean or JSON schema expected', location);
    if (!actual || unknownFields.length > known) this.result.hasEmpty = true;
    unknownFields.length = known;
  }

  #text(value: string, type: ValueType, location: FieldLocation): void {
    if (type === 'bytes' && !isBase64(value.replace(/[\r\n]/g, ''))) {
      const at = /[^A-Za-z0-9+/\r\n]/.exec(value)?.index ?? Math.max(0, value.length - (value.length % 4 || 4));
      this.#fail(this.#words.badBase64(at), location);
    }
    const problem = (type === 'time' || type === 'microtime') && timeProblem(value, type === 'microtime');
    if (problem) this.#fail(problem, location);
    if (type === 'duration' && parseGoDuration(value) === undefined)
      this.#fail(`time: invalid duration ${JSON.stringify(value)}`, location);
  }
}

/** Checks decoded JSON against a schema. Without such a schema there are no errors, since custom resources are checked elsewhere. */
export function checkObject(object: unknown, schemaName: string, words = decoderWords): CheckResult {
  const checker = new Checker(words);
  const objectSchema = schema(schemaName);
  if (objectSchema) checker.object(object, objectSchema, { path: '', goPath: '', struct: '', depth: 0 });
  return checker.result;
}

function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return value === '' || value === 0 || value === false;
  for (const _ in value) return false;
  return true;
}

/** Go's zero value, which also replaces a null in a list or map. */
export function zero(type: ValueType): unknown {
  if (type === 'object') return {};
  if (type === 'boolean') return false;
  if (type === 'any' || type === 'time' || type === 'microtime') return null;
  if (type === 'quantity') return '0';
  if (type === 'duration') return '0s';
  return type === 'int32' || type === 'int64' || type === 'double' || type === 'intOrString' ? 0 : '';
}

function pruneValue(value: unknown, field: FieldSchema): void {
  const actual = field.schemaOr && alternativeOf(value, field);
  if (actual?.container) pruneMembers(value as unknown[], actual);
  else if (actual) pruneValue(value, actual);
  const objectSchema = field.type === 'object' ? schema(field.ref!) : undefined;
  if (objectSchema && isObject(value)) pruneMap(value, objectSchema);
}

function pruneMembers(holder: Record<string, unknown> | unknown[], field: FieldSchema): void {
  for (const [key, member] of Object.entries(holder)) {
    if (member === null) (holder as Record<string, unknown>)[key] = zero(field.type);
    else pruneValue(member, field);
  }
}

function pruneMap(value: Record<string, unknown>, objectSchema: Schema): void {
  for (const [name, member] of Object.entries(value)) {
    const field = fieldOf(objectSchema, name);
    if (!field || member === null || member === undefined || (field.omitEmpty && isEmpty(member))) delete value[name];
    else if (field.schemaOr && !field.container && !alternativeOf(member, field)) delete value[name];
    else if (!field.container) pruneValue(member, field);
    else if (field.container === 'mapOfLists') {
      for (const list of Object.values(member)) if (Array.isArray(list)) pruneMembers(list, field);
    } else if (typeof member === 'object') pruneMembers(member as Record<string, unknown>, field);
  }
}

/**
 * Gives an object the form that it has after Kubernetes' decoding, in place: drops unknown fields, nulls, and the empty fields that
 * Kubernetes leaves out, and replaces a null in a list or map by the type's zero value. Call it only if checkObject found no type errors.
 */
export function pruneUnknown(object: unknown, schemaName: string): void {
  const objectSchema = schema(schemaName);
  if (objectSchema && isObject(object)) pruneMap(object, objectSchema);
}
