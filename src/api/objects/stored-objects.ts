/**
 * Objects as the store holds them: keys, encoding and decoding. A stored value is JSON that begins with apiVersion, kind and metadata. It
 * has no resourceVersion: that is the record's revision and is inserted when served, so that reads copy bytes instead of parsing them.
 */

import { assert } from '../../lib/assert.ts';
import { asBuffer } from '../../lib/text/bytes.ts';
import { readJson } from '../../machinery/bodies/exact-json.ts';
import type { KubeObject, ObjectMeta } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import type { StoreRecord } from '../../store/types.ts';
import { apiVersionOf, isStorageVersion, type ResolvedKind } from './kind-table.ts';

/** The key prefix of a kind, or of its objects in a namespace. Ends with a slash. */
export function prefixOf(kind: KindDefinition, namespace?: string): string {
  const root = `/registry/${kind.group || 'core'}/${kind.plural}/`;
  return kind.namespaced && namespace ? `${root}${namespace}/` : root;
}

export function keyOf(kind: KindDefinition, namespace: string | undefined, name: string): string {
  assert(!kind.namespaced || namespace, `key of ${kind.plural} needs a namespace`);
  return prefixOf(kind, namespace) + name;
}

export function namespaceKey(name: string): string {
  return `/registry/core/namespaces/${name}`;
}

/** The bytes to store. Undefined members are dropped. */
export function encodeObject(object: KubeObject): Buffer {
  const { apiVersion, kind, metadata, ...rest } = object;
  if (keepsManaged(metadata)) return encodeWithManaged(object, asBuffer(metadata[stored]));
  const { name, resourceVersion: _, ...others } = metadata;
  return Buffer.from(JSON.stringify({ apiVersion, kind, metadata: { name, ...others }, ...rest }));
}

/** Like `encodeObject`, but copies the managedFields of `from` without parsing or re-encoding them. */
function encodeWithManaged(object: KubeObject, from: Buffer): Buffer {
  const { apiVersion, kind, metadata: _, ...rest } = object;
  const { name, resourceVersion: __, ...others } = withoutManaged(object).metadata;
  const { start, end } = managedFieldsIn(from) as Span;
  const head = JSON.stringify({ apiVersion, kind, metadata: { name, ...others } });
  const tail = JSON.stringify(rest);
  const closed = tail === '{}' ? '}}' : `},${tail.slice(1)}`;
  return Buffer.from(head.slice(0, -2) + from.toString('utf8', start, end) + closed);
}

/**
 * Caches a record's parsed object on the record itself, in a hidden property. With a WeakMap, V8 goes through all keys when it grows and in
 * every full collection: with 60,000 records that blocks the thread for 30 to 100 ms.
 */
const parsed = Symbol('parsed');

interface ParsedRecord extends StoreRecord {
  /** A weak reference, so that unused objects can be collected. */
  [parsed]?: WeakRef<KubeObject>;
}

/** The record's object with its resourceVersion; reparsed only after garbage collection. Shared: never mutate it. */
export function objectOf(record: StoreRecord): KubeObject {
  const known = (record as ParsedRecord)[parsed]?.deref();
  if (known) return known;
  const object = parseValue(record.value, record.modRevision);
  Object.defineProperty(record, parsed, { value: new WeakRef(object), writable: true });
  return object;
}

/** Parses only the metadata about ownership and deletion: a tenth of the whole, for code that holds many objects. */
export function parseOwnership(value: Uint8Array, revision: number): ObjectMeta {
  const text = asBuffer(value).toString('utf8', metadataStart(value) - 1, metadataEnd(value) + 1);
  const { name, namespace, uid, deletionTimestamp, finalizers, ownerReferences } = JSON.parse(text) as ObjectMeta;
  return { name, namespace, uid, resourceVersion: String(revision), deletionTimestamp, finalizers, ownerReferences };
}

/** Where metadata keeps the stored bytes until its managedFields are read. */
const stored = Symbol('stored');

/** managedFields take two thirds of a parsed pod's memory, and only writes read them. So they are parsed on first read or copy. */
const managedFields = {
  enumerable: true,
  configurable: true,
  get(this: { [stored]: Uint8Array }): unknown {
    const bytes = asBuffer(this[stored]);
    const { start, end } = managedFieldsIn(bytes) as Span;
    return JSON.parse(bytes.toString('utf8', start + managedFieldsStart.length - 1, end));
  },
};

type WithStored = ObjectMeta & { [stored]: Uint8Array };

/** Whether the managedFields are still those of the stored bytes, and not parsed. */
export function keepsManaged(metadata: ObjectMeta): metadata is WithStored {
  return stored in metadata && Object.hasOwn(metadata, 'managedFields');
}

function keepManaged(metadata: ObjectMeta, value: Uint8Array): void {
  Object.defineProperty(metadata, stored, { value });
  Object.defineProperty(metadata, 'managedFields', managedFields);
}

/** A copy of the object without managedFields, sharing everything else. */
export function withoutManaged<T extends KubeObject>(object: T): T {
  if (!('managedFields' in object.metadata)) return object;
  const all = object.metadata as object as Record<string, unknown>;
  const metadata: Record<string, unknown> = {};
  // Do not read the managedFields, since that would parse them.
  for (const name in all) if (name !== 'managedFields') metadata[name] = all[name];
  return { ...object, metadata };
}

/** A deep copy for a write that leaves the managedFields as they are: they cannot be assigned. */
export function copyKeepingManaged<T extends KubeObject>(object: T): T {
  if (!keepsManaged(object.metadata)) return copyJson(object);
  const copy = copyJson(withoutManaged(object));
  keepManaged(copy.metadata, object.metadata[stored]);
  return copy;
}

/** Parses a new object from stored bytes, as of `revision`. Its managedFields cannot be assigned: copy the object first. */
export function parseValue(value: Uint8Array, revision: number): KubeObject {
  const bytes = asBuffer(value);
  const managed = managedFieldsIn(bytes);
  const object = parseWithout(bytes, managed, revision);
  if (managed) keepManaged(object.metadata, value);
  return object;
}

/** Like `parseValue`, without managedFields or a reference to the bytes. Writing such an object keeps the stored managedFields. */
export function parseUnmanaged(value: Uint8Array, revision: number): KubeObject {
  const bytes = asBuffer(value);
  return parseWithout(bytes, managedFieldsIn(bytes), revision);
}

function parseWithout(bytes: Buffer, left: Span | undefined, revision: number): KubeObject {
  const text = left ? bytes.toString('utf8', 0, left.start) + bytes.toString('utf8', left.end) : bytes.toString('utf8');
  const object = readJson(text) as KubeObject;
  object.metadata.resourceVersion = String(revision);
  return object;
}

/** The record's object as if last changed at `revision`, for DELETED events. */
export function objectAt(record: StoreRecord, revision: number): KubeObject {
  const object = objectOf(record);
  if (revision === record.modRevision) return object;
  return { ...object, metadata: { ...object.metadata, resourceVersion: String(revision) } };
}

const [quote, backslash, opening, closing] = [0x22, 0x5c, 0x7b, 0x7d];
/** The bit in which braces differ from square brackets. */
const braceBit = 0x20;

/** The start of the metadata's members: after the second opening brace, since apiVersion and kind are strings without braces. */
export function metadataStart(value: Uint8Array): number {
  const at = value.indexOf(opening, 1);
  assert(at > 0, 'a stored value has no metadata');
  return at + 1;
}

/** The position of the metadata's closing brace. */
export function metadataEnd(value: Uint8Array): number {
  const end = closingOf(value, metadataStart(value));
  assert(end < value.length, 'the metadata of a stored value has no end');
  return end;
}

interface Span {
  start: number;
  end: number;
}

/** Cannot occur in a string, where quotes are escaped. Another member always precedes it, hence the comma. */
const managedFieldsStart = ',"managedFields":[';

/** The position of managedFields, including the comma before it. */
function managedFieldsIn(value: Buffer): Span | undefined {
  const start = value.indexOf(managedFieldsStart);
  // A custom resource may have a member of this name outside of its metadata.
  if (start < 0 || closingOf(value, metadataStart(value), start) < start) return undefined;
  return { start, end: closingOf(value, start + managedFieldsStart.length) + 1 };
}

/** The position of the bracket that closes the one open at `from`, or `limit` if it comes later. */
function closingOf(value: Uint8Array, from: number, limit = value.length): number {
  let depth = 1;
  for (let at = from; at < limit; at++) {
    const byte = value[at] as number;
    if (byte === quote) {
      // Skip the string; quotes inside are escaped.
      for (at++; value[at] !== quote && at < limit; at++) if (value[at] === backslash) at++;
    } else if ((byte | braceBit) === opening) depth++;
    else if ((byte | braceBit) === closing && --depth === 0) return at;
  }
  return limit;
}

const ownershipMembers = ['ownerReferences', 'finalizers', 'deletionTimestamp'].map((member) => Buffer.from(`"${member}":`));

/**
 * False if the stored object certainly has no owners, finalizers or deletionTimestamp. May give false positives, since other
 * fields can have these names.
 */
export function mayBeOwned(value: Uint8Array): boolean {
  const bytes = asBuffer(value);
  return ownershipMembers.some((member) => bytes.includes(member));
}

/** The resourceVersion member, to be inserted at `metadataStart`. */
export function revisionMember(revision: number): string {
  return `"resourceVersion":"${revision}",`;
}

/** A copy of the stored bytes with the resourceVersion inserted. */
export function withRevision(value: Uint8Array, revision: number): Buffer {
  const cut = metadataStart(value);
  const member = revisionMember(revision);
  const copy = Buffer.allocUnsafe(value.length + member.length);
  copy.set(value);
  copy.copyWithin(cut + member.length, cut, value.length);
  copy.write(member, cut, 'latin1');
  return copy;
}

/** Converts a stored or shared object to the requested version. Never changes `object`. */
export function fromStorage(resolved: ResolvedKind, object: KubeObject): KubeObject {
  if (isStorageVersion(resolved)) return object;
  const converted = resolved.version.fromStorage?.(copyJson(object)) ?? object;
  return { ...converted, apiVersion: apiVersionOf(resolved) };
}

/** Converts a caller's object to the storage version. May change `object`. */
export function toStorage(resolved: ResolvedKind, object: KubeObject): KubeObject {
  if (isStorageVersion(resolved)) return object;
  const converted = resolved.version.toStorage?.(object) ?? object;
  const storage = { kind: resolved.kind, version: resolved.kind.versions[0] };
  return { ...converted, apiVersion: apiVersionOf(storage) };
}

export const bootstrapSecretKey = (tokenId: string) => `/registry/core/secrets/kube-system/bootstrap-token-${tokenId}`;
