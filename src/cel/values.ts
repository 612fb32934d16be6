/**
 * Values at run time. int is a bigint, double a number, bytes a Uint8Array; types without a JavaScript equivalent are classes here. Sizes
 * of strings are in code points.
 */
import { countSteps } from '../lib/step-limit.ts';

export const intMax = 2n ** 63n - 1n;
export const intMin = -(2n ** 63n);
export const uintMax = 2n ** 64n - 1n;

export class CelUint {
  readonly value: bigint;
  constructor(value: bigint) {
    this.value = value;
  }
}

/** Nanoseconds, within 64 bits. */
export class CelDuration {
  readonly nanos: bigint;
  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

/** Nanoseconds since 1970 in UTC; years 1 to 9999. */
export class CelTimestamp {
  readonly nanos: bigint;
  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

/** A type as a value: `type(1)`, `int`. */
export class CelTypeValue {
  readonly name: string;
  constructor(name: string) {
    this.name = name;
  }
}

export class CelOptional {
  static readonly none = new CelOptional(undefined);
  /** `undefined` is `optional.none()`. */
  readonly value: CelValue | undefined;
  constructor(value: CelValue | undefined) {
    this.value = value;
  }
}

/** Values of libraries: IP addresses, quantities, URLs … `typeName` is the result of `type()`. */
export abstract class CelOpaque {
  abstract readonly typeName: string;
  /** Values of the same type are equal if their canonical forms are. */
  abstract readonly form: string;
}

/** How Kubernetes compares and merges a list: x-kubernetes-list-type and x-kubernetes-list-map-keys. */
export type ListSemantics = { kind: 'atomic' } | { kind: 'set' } | { kind: 'map'; keys: readonly string[] };

export const atomicList: ListSemantics = { kind: 'atomic' };

/** The elements of a list in an object are converted when it is first read. */
export class CelList {
  readonly size: number;
  readonly semantics: ListSemantics;
  #items: readonly CelValue[] | undefined;
  readonly #convert: () => readonly CelValue[];

  private constructor(size: number, convert: () => readonly CelValue[], semantics: ListSemantics) {
    this.size = size;
    this.#convert = convert;
    this.semantics = semantics;
  }

  static of(items: readonly CelValue[], semantics = atomicList): CelList {
    return new CelList(items.length, () => items, semantics);
  }

  /** A list of `size` elements. `convert` produces them and is called once, on first use. */
  static lazy(size: number, convert: () => readonly CelValue[], semantics = atomicList): CelList {
    return new CelList(size, convert, semantics);
  }

  get items(): readonly CelValue[] {
    this.#items ??= this.#convert();
    return this.#items;
  }
}

/** A map or an object, both read by key. maps.ts implements it. */
export abstract class CelMap {
  /** The name of its type, for objects with declared fields. */
  readonly objectName: string | undefined = undefined;
  /** Fields that a schema preserves without types. Expressions cannot read them, but they count in comparisons. */
  get hidden(): CelMap | undefined {
    return undefined;
  }
  abstract readonly size: number;
  abstract get(key: CelValue): CelValue | undefined;
  abstract keys(): CelValue[];

  /** Whether it has an entry for this key. A map can have a value for keys without one. */
  has(key: CelValue): boolean {
    return this.get(key) !== undefined;
  }

  /** The field or key that `.name` reads. */
  field(name: string): CelValue | undefined {
    return this.get(name);
  }
}

export type CelValue =
  | null
  | boolean
  | bigint
  | number
  | string
  | Uint8Array
  | CelUint
  | CelDuration
  | CelTimestamp
  | CelTypeValue
  | CelOptional
  | CelOpaque
  | CelList
  | CelMap;

export type ValueKind =
  | 'null'
  | 'bool'
  | 'int'
  | 'double'
  | 'string'
  | 'bytes'
  | 'uint'
  | 'duration'
  | 'timestamp'
  | 'type'
  | 'optional'
  | 'opaque'
  | 'list'
  | 'map';

export function kindOf(value: CelValue): ValueKind {
  switch (typeof value) {
    case 'string':
      return 'string';
    case 'bigint':
      return 'int';
    case 'number':
      return 'double';
    case 'boolean':
      return 'bool';
    default:
  }
  if (value === null) return 'null';
  if (value instanceof CelMap) return 'map';
  if (value instanceof CelList) return 'list';
  if (value instanceof CelUint) return 'uint';
  if (value instanceof Uint8Array) return 'bytes';
  if (value instanceof CelDuration) return 'duration';
  if (value instanceof CelTimestamp) return 'timestamp';
  if (value instanceof CelOptional) return 'optional';
  if (value instanceof CelOpaque) return 'opaque';
  return 'type';
}

const typeNames: Partial<Record<ValueKind, string>> = {
  null: 'null_type',
  duration: 'google.protobuf.Duration',
  timestamp: 'google.protobuf.Timestamp',
  optional: 'optional_type',
};

/** The result of `type(value)`: `int`, `google.protobuf.Duration`, `net.IP`, or an object type's name. */
export function typeNameOf(value: CelValue): string {
  if (value instanceof CelOpaque) return value.typeName;
  if (value instanceof CelMap && value.objectName !== undefined) return value.objectName;
  const kind = kindOf(value);
  return typeNames[kind] ?? kind;
}

export function stringSize(text: string): number {
  countSteps(text.length / 16);
  if (!/[\ud800-\udbff]/.test(text)) return text.length;

  countSteps(2 * text.length);
  let size = text.length;
  for (let index = 0; index < text.length - 1; index++) {
    const unit = text.charCodeAt(index);
    if (unit >= 0xd800 && unit <= 0xdbff) {
      const next = text.charCodeAt(index + 1);
      if (next >= 0xdc00 && next <= 0xdfff) {
        size--;
        index++;
      }
    }
  }
  return size;
}

/** The size for cost computation: the length of strings, bytes, lists and maps, otherwise 1. */
export function sizeOf(value: CelValue): number {
  if (typeof value === 'string') return stringSize(value);
  if (value instanceof CelList || value instanceof CelMap) return value.size;
  if (value instanceof Uint8Array) return value.length;
  if (value instanceof CelOptional && value.value !== undefined) return sizeOf(value.value);
  return 1;
}
