/**
 * The format of transactions in the log. One transaction is a version byte and a msgpack array. Concurrent transactions share an
 * entry, because each entry costs every peer a log slot, a frame and a write: another version byte, then the length and bytes of
 * each. Decoding is strict, so that every peer judges the same bytes in the same way.
 */
import { Packr, Unpackr } from 'msgpackr';
import { asBuffer } from '../lib/text/bytes.ts';
import { StoreError } from './errors.ts';
import type { Condition, Operation, Transaction } from './types.ts';

/** Limits of one transaction. They are part of the format: all peers of a cluster must have the same. */
export const transactionBytesMax = 4 * 1024 * 1024;
export const operationsMax = 256;
export const keyLengthMax = 2048;
export const requestIdLengthMax = 128;

const formatVersion = 1;
const severalVersion = 2;
const lengthBytes = 4;
const packer = new Packr({ useRecords: false });
const unpacker = new Unpackr({ useRecords: false, int64AsType: 'number' });

function invalid(reason: string): StoreError {
  return new StoreError('InvalidTransaction', `invalid transaction: ${reason}`, { reason });
}

function checkKey(key: unknown): asserts key is string {
  if (typeof key !== 'string' || key.length === 0 || key.length > keyLengthMax || !key.isWellFormed()) {
    throw invalid(`a key must be a well-formed string of 1 to ${keyLengthMax} characters`);
  }
}

/** Up to this many keys are compared pairwise, without a set. Nearly all writes have fewer. */
const fewKeys = 8;

function checkUnique(items: readonly { key: string }[], what: string): void {
  if (items.length > fewKeys) {
    if (new Set(items.map(({ key }) => key)).size !== items.length) throw invalid(`${what} contain a duplicate key`);
    return;
  }
  for (let one = 1; one < items.length; one++) {
    for (let other = 0; other < one; other++) {
      if (items[one]!.key === items[other]!.key) throw invalid(`${what} contain a duplicate key`);
    }
  }
}

function check(transaction: Transaction): Transaction {
  const { requestId, conditions, operations } = transaction;
  if (typeof requestId !== 'string' || requestId.length === 0 || requestId.length > requestIdLengthMax) {
    throw invalid(`the request id must have 1 to ${requestIdLengthMax} characters`);
  }
  if (!requestId.isWellFormed()) throw invalid('the request id is not a well-formed string');
  if (operations.length > operationsMax) throw invalid(`more than ${operationsMax} operations`);
  if (conditions.length > operationsMax) throw invalid(`more than ${operationsMax} conditions`);
  for (const { key, modRevision } of conditions) {
    checkKey(key);
    if (!Number.isSafeInteger(modRevision) || modRevision < 0) throw invalid(`the revision of ${key} is not an integer`);
  }
  for (const operation of operations) {
    checkKey(operation.key);
    if (operation.type === 'put' && !(operation.value instanceof Uint8Array)) {
      throw invalid(`the value of ${operation.key} is not bytes`);
    }
  }
  checkUnique(conditions, 'the conditions');
  checkUnique(operations, 'the operations');
  return transaction;
}

/** Throws StoreError 'InvalidTransaction' or 'TransactionTooLarge'. */
export function encodeTransaction(transaction: Transaction): Buffer {
  check(transaction);
  const packed = packer.pack([
    transaction.requestId,
    transaction.conditions.map(({ key, modRevision }) => [key, modRevision]),
    transaction.operations.map((operation) =>
      operation.type === 'put' ? [operation.key, asBuffer(operation.value)] : [operation.key],
    ),
  ]);
  if (packed.length + 1 > transactionBytesMax) {
    throw new StoreError('TransactionTooLarge', `a transaction of ${packed.length + 1} bytes exceeds ${transactionBytesMax}`, {
      bytes: packed.length + 1,
      bytesMax: transactionBytesMax,
    });
  }
  const encoded = Buffer.allocUnsafe(packed.length + 1);
  encoded[0] = formatVersion;
  packed.copy(encoded, 1);
  return encoded;
}

/** Joins at least one encoded transaction into the data of one entry. They take effect in this order, independently. */
export function joinTransactions(encoded: readonly Uint8Array[]): Uint8Array {
  const [first] = encoded;
  if (encoded.length === 1) return first as Uint8Array;
  const joined = Buffer.allocUnsafeSlow(encoded.reduce((sum, { length }) => sum + lengthBytes + length, 1));
  let at = joined.writeUInt8(severalVersion);
  for (const one of encoded) {
    at = joined.writeUInt32BE(one.length, at);
    joined.set(one, at);
    at += one.length;
  }
  return joined;
}

/** The encoded transactions of an entry, as views. `decodeTransaction` detects invalid ones. */
export function splitTransactions(data: Uint8Array): Uint8Array[] {
  if (data[0] !== severalVersion) return [data];
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  const parts: Uint8Array[] = [];
  for (let at = 1; at < data.length;) {
    const from = at + lengthBytes;
    const end = from > data.length ? data.length + 1 : from + view.getUint32(at);
    // Everything from the first truncated part on is invalid.
    if (end > data.length) return [...parts, data.subarray(data.length)];
    parts.push(data.subarray(from, end));
    at = end;
  }
  return parts;
}

/** Values are views into `data`, so copy those that are kept. Throws StoreError 'InvalidTransaction'. */
export function decodeTransaction(data: Uint8Array): Transaction {
  if (data.length > transactionBytesMax) throw invalid('too many bytes');
  if (data[0] !== formatVersion) throw invalid(`unknown format version ${data[0]}`);
  let parts: unknown;
  try {
    parts = unpacker.unpack(data.subarray(1));
  } catch (error) {
    throw new StoreError('InvalidTransaction', 'invalid transaction: not msgpack', { reason: 'not msgpack' }, error);
  }
  if (!Array.isArray(parts) || parts.length !== 3) throw invalid('not an array of three parts');
  const [requestId, conditions, operations] = parts as unknown[];
  if (!Array.isArray(conditions) || !Array.isArray(operations)) throw invalid('conditions and operations must be arrays');
  return check({
    requestId: requestId as string,
    conditions: conditions.map((item: unknown): Condition => {
      if (!Array.isArray(item) || item.length !== 2) throw invalid('a condition has two parts');
      return { key: item[0] as string, modRevision: item[1] as number };
    }),
    operations: operations.map((item: unknown): Operation => {
      if (!Array.isArray(item) || (item.length !== 1 && item.length !== 2)) throw invalid('an operation has one or two parts');
      if (item.length === 1) return { type: 'delete', key: item[0] as string };
      return { type: 'put', key: item[0] as string, value: item[1] as Uint8Array };
    }),
  });
}
