/**
 * Decodes protobuf bodies, which newer clients send for built-in kinds, to JSON. The messages are generated, so every built-in kind is
 * known. Wire format: protobuf.dev, "Encoding"; envelope: the four bytes `k8s\0`, then a message Unknown with the type and the object's
 * bytes.
 *
 * As in Kubernetes' JSON, zero values are dropped unless the field is a pointer or lacks `omitempty`.
 */

import type { JsonObject } from '../../lib/collections/json.ts';
import { checkDepth } from '../../machinery/bodies/depth.ts';
import { jsonInteger, readJson } from '../../machinery/bodies/exact-json.ts';
import { countValuesInText } from '../../machinery/bodies/json-text.ts';
import { fieldsOf, malformed, packedVarints, type Wire } from '../../machinery/bodies/protobuf-wire.ts';
import { overLimit } from '../../machinery/bodies/value-count.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { TypeFile } from '../../machinery/schemas/type-file.ts';
import { goDuration } from '../../machinery/values/duration.ts';
import { failure } from '../../machinery/values/status.ts';
import type { ProtoField, ProtoMessage } from './types.ts';

export const messages = new TypeFile<ProtoMessage>('protobuf.json');
export const protobufType = 'application/vnd.kubernetes.protobuf';
export const magic = Buffer.from('k8s\0', 'latin1');
const depthMax = 100;
/** A body with more fields gets 413. Go also writes the fields that are not set. */
const fieldsMax = 500_000;

/** What is left of the limits for one body, including the objects that are embedded in it. */
class Budget {
  #depth = 0;
  #fields = 0;

  spend(fields: number): void {
    this.#fields += fields;
    if (this.#fields > fieldsMax) throw overLimit('the protobuf body', fieldsMax, 'fields');
  }

  fieldsOf(bytes: Buffer): Wire[] {
    const wires: Wire[] = [];
    for (const wire of fieldsOf(bytes)) {
      this.spend(1);
      wires.push(wire);
    }
    return wires;
  }

  enter(): void {
    if (this.#depth++ > depthMax) throw malformed('it is nested too deeply');
  }

  leave(): void {
    this.#depth--;
  }
}

function runOf(wire: Wire): Buffer {
  if (!('bytes' in wire) || wire.fixed) throw malformed(`field ${wire.number} is not length-delimited`);
  return wire.bytes;
}

function integerOf(wire: Wire): bigint {
  if (!('integer' in wire)) throw malformed(`field ${wire.number} is not a number`);
  return BigInt.asIntN(64, wire.integer);
}

/** The fields of a small message, by number; the last one of a number counts. */
function smallMessage(bytes: Buffer, budget: Budget): Map<number, Wire> {
  return new Map(budget.fieldsOf(bytes).map((wire) => [wire.number, wire]));
}
const textAt = (fields: Map<number, Wire>, number: number) => {
  const wire = fields.get(number);
  return wire ? runOf(wire).toString('utf8') : '';
};
const integerAt = (fields: Map<number, Wire>, number: number) => {
  const wire = fields.get(number);
  return wire ? integerOf(wire) : 0n;
};

/** Undefined for the zero time, which is null in JSON and then dropped. */
function timeOf(fields: Map<number, Wire>, micro: boolean): string | undefined {
  const seconds = integerAt(fields, 1);
  const nanos = Number(integerAt(fields, 2));
  if (fields.size === 0 || seconds === -62135596800n) return undefined;
  const date = new Date(Number(seconds) * 1000);
  if (Number.isNaN(date.getTime())) throw malformed('a time is out of range');
  const whole = date.toISOString().slice(0, -5);
  return micro ? `${whole}.${String(Math.trunc(nanos / 1000)).padStart(6, '0')}Z` : `${whole}Z`;
}

function rawOf(bytes: Buffer, budget: Budget): unknown {
  const raw = smallMessage(bytes, budget).get(1);
  if (!raw) return undefined;
  const run = runOf(raw);
  if (run.length === 0) return undefined;
  if (run.subarray(0, 4).equals(magic)) return objectOf(run, budget);
  const text = run.toString('utf8');
  // A value counts twice, so that this is no way around the limit of JSON bodies.
  budget.spend(2 * countValuesInText(text));
  try {
    return readJson(text);
  } catch {
    throw malformed('an embedded object is not JSON');
  }
}

/** Some fields of JSON schemas are either a schema or something simpler. */
function alternativeOf(bytes: Buffer, type: ProtoField['type'], budget: Budget): unknown {
  const wires = budget.fieldsOf(bytes);
  const schemaNumber = type === 'schemaOrBool' ? 2 : 1;
  const found = wires.find(({ number }) => number === schemaNumber);
  if (found) return messageOf(runOf(found), 'apiextensions.v1.JSONSchemaProps', budget);
  if (type === 'schemaOrBool') return wires.some((wire) => wire.number === 1 && integerOf(wire) !== 0n);
  const rest = wires.filter(({ number }) => number === 2).map(runOf);
  if (type === 'schemaOrStrings') return rest.map((run) => run.toString('utf8'));
  return rest.map((run) => messageOf(run, 'apiextensions.v1.JSONSchemaProps', budget));
}

function decoded(wire: Wire, field: ProtoField, budget: Budget): unknown {
  switch (field.type) {
    case 'int':
      return jsonInteger(integerOf(wire));
    case 'bool':
      return integerOf(wire) !== 0n;
    case 'double':
      if (!('bytes' in wire) || wire.bytes.length !== 8) throw malformed(`field ${wire.number} is not a double`);
      if (!Number.isFinite(wire.bytes.readDoubleLE())) throw malformed(`field ${wire.number} is not a finite number`);
      return wire.bytes.readDoubleLE();
    case 'string':
      return runOf(wire).toString('utf8');
    case 'bytes':
      return runOf(wire).toString('base64');
    case 'message':
      return messageOf(runOf(wire), field.ref!, budget);
    case 'quantity':
      return textAt(smallMessage(runOf(wire), budget), 1) || '0';
    case 'time':
    case 'microtime':
      return timeOf(smallMessage(runOf(wire), budget), field.type === 'microtime');
    case 'duration':
      return goDuration(integerAt(smallMessage(runOf(wire), budget), 1));
    case 'raw':
      return rawOf(runOf(wire), budget);
    case 'strings':
      return budget.fieldsOf(runOf(wire)).map((item) => runOf(item).toString('utf8'));
    case 'intOrString': {
      const fields = smallMessage(runOf(wire), budget);
      return integerAt(fields, 1) === 0n ? Number(integerAt(fields, 2)) : textAt(fields, 3);
    }
    default:
      return alternativeOf(runOf(wire), field.type, budget);
  }
}

/** The value of a map entry that leaves it out. */
function zeroOf(field: ProtoField, budget: Budget): unknown {
  if (field.type === 'int' || field.type === 'double') return 0;
  if (field.type === 'bool') return false;
  if (field.type === 'string' || field.type === 'bytes') return '';
  return decoded({ number: 2, bytes: Buffer.alloc(0), fixed: false }, field, budget);
}

function isOmitted(value: unknown, { type, keepsZero }: ProtoField): boolean {
  if ((value === '' && type !== 'intOrString') || value === 0 || value === false) return !keepsZero;
  return type === 'message' && Object.keys(value as JsonObject).length === 0;
}

function store(into: JsonObject, name: string, field: ProtoField, value: unknown): void {
  if (value === undefined) return;
  if (field.container === undefined && !field.pointer && isOmitted(value, field)) return;
  Object.defineProperty(into, name, { value, writable: true, enumerable: true, configurable: true });
}

/** A packed list of numbers is one field. */
function* packed(run: Buffer, field: ProtoField): Generator<unknown> {
  if (field.type === 'double') {
    for (let at = 0; at + 8 <= run.length; at += 8) yield run.readDoubleLE(at);
    return;
  }
  for (const value of packedVarints(run)) yield field.type === 'bool' ? value !== 0n : jsonInteger(BigInt.asIntN(64, value));
}

function addMember(into: JsonObject, name: string, field: ProtoField, wire: Wire, budget: Budget): void {
  if (field.container === 'map') {
    const entry = smallMessage(runOf(wire), budget);
    into[name] ??= {};
    const value = entry.get(2);
    store(
      into[name] as JsonObject,
      textAt(entry, 1),
      { ...field, container: undefined, pointer: true },
      (value ? decoded(value, field, budget) : zeroOf(field, budget)) ?? null,
    );
    return;
  }
  into[name] ??= [];
  const list = into[name] as unknown[];
  const isNumber = field.type === 'int' || field.type === 'bool' || field.type === 'double';
  if (isNumber && 'bytes' in wire && !wire.fixed) {
    for (const value of packed(wire.bytes, field)) {
      budget.spend(1);
      list.push(value);
    }
  } else list.push(decoded(wire, field, budget) ?? null);
}

const byNumber = new WeakMap<ProtoMessage, Map<number, [string, ProtoField]>>();

function numbersOf(message: ProtoMessage): Map<number, [string, ProtoField]> {
  return byNumber.getOrInsertComputed(
    message,
    () => new Map(Object.entries(message).map(([name, field]) => [field.number, [name, field]])),
  );
}

function messageOf(bytes: Buffer, name: string, budget: Budget): JsonObject {
  budget.enter();
  const message = messages.get(name);
  if (!message) throw unsupported(name);
  const numbers = numbersOf(message);
  const object: JsonObject = {};
  for (const wire of fieldsOf(bytes)) {
    budget.spend(1);
    // Unknown fields from newer clients are dropped.
    const known = numbers.get(wire.number);
    if (!known) continue;
    const [jsonName, field] = known;
    if (field.inline) Object.assign(object, messageOf(runOf(wire), field.ref!, budget));
    else if (field.container) addMember(object, jsonName, field, wire, budget);
    else store(object, jsonName, field, decoded(wire, field, budget));
  }
  budget.leave();
  return object;
}

const unsupported = (what: string) =>
  failure(415, 'UnsupportedMediaType', `the body of the request cannot be decoded: there is no protobuf form of ${what}`);

/** `apps/v1` becomes `apps.v1`. Some old versions have the messages of v1. The API's own types (DeleteOptions, Status) may name any group. */
export function messageName(apiVersion: string, kind: string): string {
  const [group, version] = apiVersion.includes('/') ? (apiVersion.split('/') as [string, string]) : ['core', apiVersion];
  const names = [version, 'v1'].map((each) => `${group.split('.')[0]}.${each}.${kind}`);
  return names.find((name) => messages.get(name)) ?? `meta.v1.${kind}`;
}

/** Decodes a body of type `application/vnd.kubernetes.protobuf`. StatusError 400 when it is malformed, 413 when it has too many fields, 415 when the kind is not built in. */
export function decodeProtobuf(body: Uint8Array): KubeObject {
  const object = objectOf(Buffer.from(body.buffer, body.byteOffset, body.byteLength), new Budget());
  // Embedded JSON adds to the depth of the messages.
  checkDepth(object);
  return object;
}

function objectOf(bytes: Buffer, budget: Budget): KubeObject {
  if (!bytes.subarray(0, magic.length).equals(magic)) throw malformed('it does not begin with "k8s\\0"');
  const envelope = smallMessage(bytes.subarray(magic.length), budget);
  const type = envelope.get(1);
  const raw = envelope.get(2);
  const typeMeta = type ? smallMessage(runOf(type), budget) : new Map<number, Wire>();
  const apiVersion = textAt(typeMeta, 1);
  const kind = textAt(typeMeta, 2);
  if (kind === '' || apiVersion === '') throw malformed('it names no kind');
  if (textAt(envelope, 3) !== '') throw unsupported(`content encoding ${textAt(envelope, 3)}`);
  const object = messageOf(raw ? runOf(raw) : Buffer.alloc(0), messageName(apiVersion, kind), budget);
  return { apiVersion, kind, ...object } as KubeObject;
}
