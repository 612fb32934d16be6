/** The Protobuf wire format (protobuf.dev, "Encoding"): fields, without their meaning. The API, gRPC and OpenAPI build on it. */
import { badRequest, type StatusError } from '../values/status.ts';

/** An encoded field: an integer, eight or four raw bytes, or bytes of any length. */
export type Wire = { number: number; integer: bigint } | { number: number; bytes: Buffer; fixed: boolean };

export const wireType = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const;

export const malformed = (why: string): StatusError => badRequest(`the protobuf body cannot be decoded: ${why}`);

function readVarint(bytes: Buffer, cursor: { at: number }): bigint {
  let value = 0n;
  for (let shift = 0n; shift < 70n; shift += 7n) {
    if (cursor.at >= bytes.length) throw malformed('truncated varint');
    const byte = bytes[cursor.at++]!;
    value |= BigInt(byte & 0x7f) << shift;
    if (byte < 0x80) return BigInt.asUintN(64, value);
  }
  throw malformed('varint overflow');
}

/** A tag or a length. Most have one byte, and need no bigint. */
function readSmall(bytes: Buffer, cursor: { at: number }): number | undefined {
  const byte = bytes[cursor.at];
  if (byte === undefined || byte >= 0x80) return undefined;
  cursor.at++;
  return byte;
}

/** StatusError 400 when the bytes are not a message. */
export function* fieldsOf(bytes: Buffer): Generator<Wire> {
  const cursor = { at: 0 };
  const varint = () => readVarint(bytes, cursor);
  while (cursor.at < bytes.length) {
    const tag = readSmall(bytes, cursor) ?? Number(varint() & 0xffffffffn);
    const number = tag >>> 3;
    const kind = tag & 7;
    if (number === 0) throw malformed('field number 0');
    if (kind === wireType.varint) {
      yield { number, integer: varint() };
      continue;
    }
    if (kind !== wireType.fixed64 && kind !== wireType.bytes && kind !== wireType.fixed32) throw malformed(`wire type ${kind}`);
    const length = kind === wireType.bytes ? (readSmall(bytes, cursor) ?? Number(varint())) : kind === wireType.fixed64 ? 8 : 4;
    if (length > bytes.length - cursor.at) throw malformed('truncated field');
    yield { number, bytes: bytes.subarray(cursor.at, cursor.at + length), fixed: kind !== wireType.bytes };
    cursor.at += length;
  }
}

/** The elements of a packed list of integers. */
export function* packedVarints(bytes: Buffer): Generator<bigint> {
  for (const cursor = { at: 0 }; cursor.at < bytes.length;) yield readVarint(bytes, cursor);
}

export function varint(value: number | bigint): number[] {
  if (value >= 0 && value < 0x80) return [Number(value)];
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, BigInt(value));
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return [...bytes, Number(rest)];
}

export const integerField = (number: number, value: number | bigint): Buffer =>
  Buffer.from([...varint(number << 3), ...varint(value)]);

/** What precedes `length` bytes of content. */
export const bytesFieldHead = (number: number, length: number): Buffer =>
  Buffer.from([...varint((number << 3) | wireType.bytes), ...varint(length)]);

export function bytesField(number: number, content: Buffer | string | readonly Buffer[]): Buffer {
  const parts = typeof content === 'string' ? [Buffer.from(content)] : Buffer.isBuffer(content) ? [content] : content;
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return Buffer.concat([bytesFieldHead(number, length), ...parts]);
}

export function doubleField(number: number, value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(value);
  return Buffer.concat([Buffer.from(varint((number << 3) | wireType.fixed64)), bytes]);
}
