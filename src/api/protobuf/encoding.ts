/**
 * Encodes built-in objects as Protobuf, byte for byte as Go does: fields in the order of their numbers, map entries sorted by key, and every
 * field that is not a pointer, even when it is zero.
 */

import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { goEscaped } from '../../machinery/bodies/exact-json.ts';
import { bytesField, bytesFieldHead, doubleField, integerField } from '../../machinery/bodies/protobuf-wire.ts';
import { parseGoDuration } from '../../machinery/values/duration.ts';
import { canonicalTime } from '../../machinery/values/timestamps.ts';
import { magic, messageName, messages } from './decoding.ts';
import type { ProtoField, ProtoMessage } from './types.ts';

const nothing = Buffer.alloc(0);
const schemaMessage = 'apiextensions.v1.JSONSchemaProps';

function timeFields(value: unknown, micro: boolean): Buffer[] {
  const text = typeof value === 'string' ? canonicalTime(value, micro) : null;
  if (!text) return [];
  const nanos = micro ? Number(text.slice(20, 26)) * 1000 : 0;
  return [integerField(1, Date.parse(`${text.slice(0, 19)}Z`) / 1000), integerField(2, nanos)];
}

const schemaField = (number: number, value: unknown) => bytesField(number, fieldsOf(schemaMessage, value));

/** The fields of the message that stands for `value`. Undefined stands for the zero value. */
function contentOf(value: unknown, { type, ref }: ProtoField): Buffer[] {
  switch (type) {
    case 'quantity':
      return [bytesField(1, String(value ?? 0))];
    case 'intOrString':
      if (typeof value === 'string') return [integerField(1, 1), integerField(2, 0), bytesField(3, value)];
      return [integerField(1, 0), integerField(2, Number(value ?? 0)), bytesField(3, '')];
    case 'time':
    case 'microtime':
      return timeFields(value, type === 'microtime');
    case 'duration':
      return [integerField(1, parseGoDuration(String(value ?? 0)) ?? 0)];
    case 'raw':
      return value === undefined ? [] : [bytesField(1, goEscaped(JSON.stringify(value)))];
    case 'strings':
      return ((value ?? []) as string[]).map((text) => bytesField(1, text));
    case 'schemaOrBool':
      return isObject(value) ? [integerField(1, 1), schemaField(2, value)] : [integerField(1, value ? 1 : 0)];
    case 'schemaOrArray':
      return Array.isArray(value) ? value.map((item) => schemaField(2, item)) : [schemaField(1, value)];
    case 'schemaOrStrings':
      return Array.isArray(value) ? value.map((text) => bytesField(2, String(text))) : [schemaField(1, value)];
    default:
      return fieldsOf(ref!, value);
  }
}

function valueField(number: number, value: unknown, field: ProtoField): Buffer {
  switch (field.type) {
    case 'int':
      return integerField(number, (value ?? 0) as number | bigint);
    case 'bool':
      return integerField(number, value ? 1 : 0);
    case 'double':
      return doubleField(number, Number(value ?? 0));
    case 'string':
      return bytesField(number, String(value ?? ''));
    case 'bytes':
      return bytesField(number, Buffer.from(String(value ?? ''), 'base64'));
    default:
      return bytesField(number, contentOf(value, field));
  }
}

function memberField(value: unknown, field: ProtoField): Buffer {
  const { number, container, pointer, type } = field;
  if (value === undefined && (container || pointer || type === 'bytes')) return nothing;
  if (!container) return valueField(number, value, field);
  if (container === 'list')
    return Buffer.concat((value as unknown[]).map((item) => valueField(number, item ?? undefined, field)));
  const entries = Object.entries(value as JsonObject).sort(([a], [b]) => (a < b ? -1 : 1));
  return Buffer.concat(
    entries.map(([key, member]) => bytesField(number, [bytesField(1, key), valueField(2, member ?? undefined, field)])),
  );
}

const ordered = new WeakMap<ProtoMessage, [string, ProtoField][]>();

function fieldsOf(name: string, value: unknown): Buffer[] {
  const message = messages.get(name);
  if (!message) throw new RangeError(`there is no Protobuf message ${name}`);
  const fields = ordered.getOrInsertComputed(message, () => Object.entries(message).sort(([, a], [, b]) => a.number - b.number));
  const object = isObject(value) ? value : {};
  return fields.map(([member, field]) => memberField(field.inline ? object : (object[member] ?? undefined), field));
}

interface Typed {
  apiVersion?: string;
  kind: string;
}

const envelopeTail = Buffer.concat([bytesField(3, ''), bytesField(4, '')]);

const typeField = ({ apiVersion = '', kind }: Typed) => bytesField(1, [bytesField(1, apiVersion), bytesField(2, kind)]);

const fieldsOfObject = (object: Typed) => fieldsOf(messageName(object.apiVersion ?? 'v1', object.kind), object);

/** False for custom resources and for Kontiki's own kinds. */
export const hasProtobuf = (schemaName: string): boolean =>
  messages.get(/^v\d/.test(schemaName) ? `core.${schemaName}` : schemaName) !== undefined;

/** A body of type `application/vnd.kubernetes.protobuf`. The object must fit its schema. */
export const encodeProtobuf = (object: Typed): Buffer =>
  Buffer.concat([magic, typeField(object), bytesField(2, fieldsOfObject(object)), envelopeTail]);

/** One item for `protobufListFrame`, so that a long list can be encoded in steps. */
export const encodeProtobufItem = (object: Typed): Buffer => bytesField(2, fieldsOfObject(object));

/** What precedes and follows a list's items, which have `itemBytes` in all. */
export function protobufListFrame(list: Typed & { metadata: object }, itemBytes: number): { head: Buffer; tail: Buffer } {
  const metadata = bytesField(1, fieldsOf('meta.v1.ListMeta', list.metadata));
  const head = Buffer.concat([magic, typeField(list), bytesFieldHead(2, metadata.length + itemBytes), metadata]);
  return { head, tail: envelopeTail };
}

/** The message WatchEvent, which has no envelope of its own. */
export function encodeProtobufEvent(type: string, object: Typed): Buffer {
  return Buffer.concat([bytesField(1, type), bytesField(2, bytesField(1, encodeProtobuf(object)))]);
}
