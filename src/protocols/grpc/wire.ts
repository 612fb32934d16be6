/** Encodes and decodes hand-described protobuf messages for local gRPC calls. Omitted fields have their zero value, as in proto3. */
import { bytesField, fieldsOf, integerField, type Wire } from '../../machinery/bodies/protobuf-wire.ts';

type Scalar = 'string' | 'bool' | 'int';

/** `T` is the type of its value. */
export interface Field<T> {
  readonly number: number;
  readonly type: Scalar | Shape;
  readonly many?: 'list' | 'map';
  /** Never set: it only carries the type. */
  readonly value?: T;
}
/** A message: its fields by name. */
export interface Shape {
  readonly [name: string]: Field<unknown>;
}
export type MessageOf<S extends Shape> = { -readonly [Name in keyof S]?: S[Name] extends Field<infer T> ? T : never };

export const string = (number: number): Field<string> => ({ number, type: 'string' });
export const bool = (number: number): Field<boolean> => ({ number, type: 'bool' });
/** Sizes in bytes and members of enums, which all fit into a number. */
export const int = (number: number): Field<number> => ({ number, type: 'int' });
export const ints = (number: number): Field<number[]> => ({ number, type: 'int', many: 'list' });
export const strings = (number: number): Field<string[]> => ({ number, type: 'string', many: 'list' });
export const stringMap = (number: number): Field<Record<string, string>> => ({ number, type: 'string', many: 'map' });
export const messageMap = <S extends Shape>(number: number, type: S): Field<Record<string, MessageOf<S>>> => ({
  number,
  type,
  many: 'map',
});
export const message = <S extends Shape>(number: number, type: S): Field<MessageOf<S>> => ({ number, type });
export const messages = <S extends Shape>(number: number, type: S): Field<MessageOf<S>[]> => ({ number, type, many: 'list' });

export function encode<S extends Shape>(shape: S, value: MessageOf<S>): Buffer {
  const parts: Buffer[] = [];
  for (const [name, field] of Object.entries(shape)) {
    const given = (value as Record<string, unknown>)[name];
    if (given === undefined) continue;
    if (field.many === 'list') for (const item of given as unknown[]) parts.push(encodeField(field, item));
    else if (field.many === 'map') {
      for (const [key, item] of Object.entries(given as object)) {
        parts.push(bytesField(field.number, encode(entryOf(field), { key, value: item })));
      }
    } else if (given !== '' && given !== 0 && given !== false) parts.push(encodeField(field, given));
  }
  return Buffer.concat(parts);
}

/** An entry of a map is a message of its own. */
const entryOf = ({ type }: Field<unknown>) => ({ key: string(1), value: { number: 2, type } as Field<unknown> });

function encodeField({ number, type }: Field<unknown>, value: unknown): Buffer {
  if (type === 'string') return bytesField(number, value as string);
  if (typeof type === 'object') return bytesField(number, encode(type, value as object));
  return integerField(number, BigInt(value as number | boolean));
}

/** Unknown fields are skipped. StatusError 400 for a malformed message. */
export function decode<S extends Shape>(shape: S, bytes: Buffer): MessageOf<S> {
  const names = new Map(Object.entries(shape).map(([name, field]) => [field.number, { name, field }]));
  const value: Record<string, unknown> = {};
  for (const wire of fieldsOf(bytes)) {
    const known = names.get(wire.number);
    if (!known) continue;
    const { name, field } = known;
    if (field.many === 'list') value[name] = [...((value[name] as unknown[]) ?? []), decodeField(field, wire)];
    else if (field.many === 'map') {
      const { key = '', value: item = typeof field.type === 'object' ? {} : '' } = decode(entryOf(field), bytesOf(wire));
      value[name] = { ...(value[name] as object), [key]: item };
    } else value[name] = decodeField(field, wire);
  }
  return value as MessageOf<S>;
}

function decodeField({ type }: Field<unknown>, wire: Wire): unknown {
  if (type === 'string') return bytesOf(wire).toString('utf8');
  if (typeof type === 'object') return decode(type, bytesOf(wire));
  const number = 'integer' in wire ? Number(BigInt.asIntN(64, wire.integer)) : 0;
  return type === 'bool' ? number !== 0 : number;
}

const bytesOf = (wire: Wire) => ('bytes' in wire ? wire.bytes : Buffer.alloc(0));
