/**
 * Checks the fields that a node's network reads. The API accepts spellings that nft does not, and objects that were stored before
 * 1.2.0 may hold anything. A check returns the value in canonical form, which is the same object if nothing changes, or a Fault. Pure.
 */

import { isObject } from '../../lib/collections/json.ts';
import { canonicalCidr, canonicalIp } from '../../lib/net/addresses.ts';
import { fixText } from '../diagnosis/hints.ts';
import type { KubeObject } from '../kinds/types.ts';

/** Longer values are cut in messages. */
const shownLengthMax = 80;

export class Fault {
  readonly #value: unknown;
  readonly #expected: string;
  #path = '';
  /** The path of the list item that is left out for it. Undefined: the whole object is. */
  #item: string | undefined;

  constructor(value: unknown, expected: string) {
    this.#value = value;
    this.#expected = expected;
  }

  within(step: string): this {
    this.#path = step + this.#path;
    if (this.#item !== undefined) this.#item = step + this.#item;
    return this;
  }

  costsItem(index: number): this {
    this.#item = '';
    return this.within(`[${index}]`);
  }

  costsList(): this {
    this.#item = undefined;
    return this;
  }

  /** `loss`: what happens if the whole object is left out. */
  message(loss: string): string {
    const json = JSON.stringify(this.#value) ?? 'missing';
    const shown = json.length > shownLengthMax ? `${json.slice(0, shownLengthMax).toWellFormed()}…` : json;
    const effect = this.#item === undefined ? loss : `Nodes leave out ${this.#item.slice(1)}, and apply the rest`;
    return `${this.#path.slice(1)} is ${shown}, but must be ${this.#expected}. ${effect}. ${fixText(['correct that field'])}`;
  }
}

/** `skipped` collects the faults of list items that were left out. */
export type Check = (value: unknown, skipped: Fault[]) => unknown;

const satisfying =
  (expected: string, isValid: (value: unknown) => boolean): Check =>
  (value) =>
    isValid(value) ? value : new Fault(value, expected);

/** `parse` returns the canonical text. */
export const parsed =
  (expected: string, parse: (text: string) => string | undefined): Check =>
  (value) =>
    (typeof value === 'string' ? parse(value) : undefined) ?? new Fault(value, expected);

export const integer = (expected: string, min: number, max: number): Check =>
  satisfying(
    `${expected} from ${min} to ${max}`,
    (value) => typeof value === 'number' && Number.isInteger(value) && min <= value && value <= max,
  );

export const oneOf = (...values: unknown[]): Check => satisfying(values.join(' or '), (value) => values.includes(value));

/** Also accepts these values, which mean "none". */
export const or =
  (check: Check, ...values: unknown[]): Check =>
  (value, skipped) =>
    values.includes(value) ? value : check(value, skipped);

export const text: Check = satisfying('a string', (value) => typeof value === 'string');
export const flag: Check = oneOf(true, false);
export const ip: Check = parsed('an IP address', canonicalIp);
export const cidr: Check = parsed('a CIDR', canonicalCidr);
export const port: Check = integer('a port', 1, 65_535);
export const protocol: Check = oneOf('TCP', 'UDP', 'SCTP');
export const textMap: Check = satisfying(
  'a map of strings',
  (value) => isObject(value) && Object.values(value).every((one) => typeof one === 'string'),
);

/** Other fields pass unchecked. As in Kubernetes, null is the same as a missing field. */
export function fields(checks: Record<string, Check>, required: readonly string[] = []): Check {
  const entries = Object.entries(checks);
  return (object, skipped) => {
    if (!isObject(object)) return new Fault(object, 'an object');

    let result = object;
    for (const [name, check] of entries) {
      const value = object[name] ?? undefined;
      const count = skipped.length;
      const checked = value !== undefined || required.includes(name) ? check(value, skipped) : undefined;
      if (checked instanceof Fault) return checked.within(`.${name}`);

      for (let at = count; at < skipped.length; at++) skipped[at]?.within(`.${name}`);
      if (checked !== object[name]) result = { ...result, [name]: checked };
    }
    return result;
  };
}

/** A list that is valid only as a whole. `check` must skip nothing. */
export const allOf =
  (check: Check): Check =>
  (list) => {
    const faults: Fault[] = [];
    const checked = someOf(check)(list, faults);
    return faults[0]?.costsList() ?? checked;
  };

/** A list whose bad items are left out. */
export const someOf =
  (check: Check): Check =>
  (list, skipped) => {
    if (!Array.isArray(list)) return new Fault(list, 'a list');

    const kept: unknown[] = [];
    for (const [index, item] of list.entries()) {
      const count = skipped.length;
      const checked = check(item, skipped);
      if (checked instanceof Fault) {
        skipped.length = count;
        skipped.push(checked.costsItem(index));
        continue;
      }

      for (let at = count; at < skipped.length; at++) skipped[at]?.within(`[${index}]`);
      kept.push(checked);
    }
    return kept.length === list.length && kept.every((item, index) => item === list[index]) ? list : kept;
  };

/** Like `someOf`, for a list that allows everything when it is empty: it fails rather than lose its last item. */
export const allowList =
  (check: Check): Check =>
  (list, skipped) => {
    const count = skipped.length;
    const kept = someOf(check)(list, skipped);
    const first = skipped[count];
    return first && (kept as unknown[]).length === 0 ? first.costsList() : kept;
  };

export interface Checked<T> {
  /** What nodes apply. */
  object: T;
  /** What they leave out, why, and the fix. It names the first fault. */
  problem?: string | undefined;
}

/** An object without content. Nodes have no rules or names for it. */
export function emptied<T extends KubeObject>({ apiVersion, kind, metadata }: T): T {
  const { name, namespace, uid, resourceVersion } = metadata;
  return { apiVersion, kind, metadata: { name, namespace, uid, resourceVersion } } as T;
}

/** With its labels, policies still select a pod. */
export function withLabelsOnly<T extends KubeObject>(object: T): T {
  const empty = emptied(object);
  return { ...empty, metadata: { ...empty.metadata, labels: object.metadata.labels } };
}

export interface WholeLoss<T> {
  /** What nodes apply in place of an object that is left out. */
  substitute: (object: T) => T;
  /** The effect of that, as a sentence. */
  loss: string;
}

export function checkObject<T>(object: T, check: Check, { substitute, loss }: WholeLoss<T>): Checked<T> {
  const skipped: Fault[] = [];
  const checked = check(object, skipped);
  if (checked instanceof Fault) return { object: substitute(object), problem: checked.message(loss) };
  return { object: checked as T, problem: skipped[0]?.message(loss) };
}

/** Each version of an object is checked once, and keeps its identity. */
export function once<T extends object, Result extends object>(compute: (object: T) => Result): (object: T) => Result {
  const results = new WeakMap<T, Result>();
  return (object) => results.getOrInsertComputed(object, compute);
}
