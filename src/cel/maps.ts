/** The implementations of CelMap. Equal numbers are the same key, whether they are int, uint or double. */
import { countSteps } from '../lib/step-limit.ts';
import { CelMap, CelUint, type CelValue } from './values.ts';

/** The canonical form of a key; undefined for values that cannot be keys. */
export function keyForm(key: CelValue): string | undefined {
  countSteps(typeof key === 'string' ? 30 + key.length / 4 : 30);
  if (typeof key === 'string') return `s${key}`;
  if (typeof key === 'bigint') return `n${key}`;
  if (key instanceof CelUint) return `n${key.value}`;
  if (typeof key === 'number') return Number.isInteger(key) ? `n${BigInt(key)}` : undefined;
  if (typeof key === 'boolean') return `b${key}`;
  return undefined;
}

/** A map created by an expression. */
export class ValueMap extends CelMap {
  readonly #entries: ReadonlyMap<string, readonly [CelValue, CelValue]>;

  /** `entries` is keyed by the canonical form of each key. */
  constructor(entries: ReadonlyMap<string, readonly [CelValue, CelValue]>) {
    super();
    this.#entries = entries;
  }

  static of(pairs: Iterable<readonly [CelValue, CelValue]>): ValueMap {
    return new ValueMap(new Map([...pairs].map((pair) => [keyForm(pair[0]) as string, pair])));
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: CelValue): CelValue | undefined {
    const form = keyForm(key);
    return form === undefined ? undefined : this.#entries.get(form)?.[1];
  }

  keys(): CelValue[] {
    countSteps(2 * this.size);
    return [...this.#entries.values()].map(([key]) => key);
  }
}

/** The declared fields of a JSON object. */
interface DeclaredObject {
  name: string;
  /** The member for a field name in an expression. */
  nameOf(field: string): string;
  hidden(): CelMap | undefined;
}

/** A JSON object. `convert` is called for each member when it is first read. */
export class JsonMap extends CelMap {
  override readonly objectName: string | undefined;
  readonly #json: Readonly<Record<string, unknown>>;
  readonly #names: readonly string[];
  readonly #convert: (json: unknown, name: string) => CelValue;
  readonly #object: DeclaredObject | undefined;
  readonly #converted = new Map<string, CelValue>();

  /** `names` are the visible members. */
  constructor(
    json: Readonly<Record<string, unknown>>,
    names: readonly string[],
    convert: (json: unknown, name: string) => CelValue,
    object?: DeclaredObject,
  ) {
    super();
    this.#json = json;
    this.#names = names;
    this.#convert = convert;
    this.objectName = object?.name;
    this.#object = object;
  }

  override get hidden(): CelMap | undefined {
    return this.#object?.hidden();
  }

  get size(): number {
    return this.#names.length;
  }

  get(key: CelValue): CelValue | undefined {
    return typeof key === 'string' ? this.#member(key) : undefined;
  }

  override field(name: string): CelValue | undefined {
    return this.#member(this.#object?.nameOf(name) ?? name);
  }

  keys(): CelValue[] {
    countSteps(this.size / 4);
    return [...this.#names];
  }

  #member(name: string): CelValue | undefined {
    countSteps(name.length / 16);
    const known = this.#converted.get(name);
    if (known !== undefined) return known;
    countSteps(20 + name.length / 4);
    if (!Object.hasOwn(this.#json, name) || this.#json[name] === undefined) return undefined;
    // A null field of an object counts as absent. Map entries can be null.
    if (this.#json[name] === null && this.#object) return undefined;
    const value = this.#convert(this.#json[name], name);
    this.#converted.set(name, value);
    return value;
  }
}
