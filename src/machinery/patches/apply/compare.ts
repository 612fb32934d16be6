/** Compares two states of an object and returns sets of changed fields. */
import { isObject } from '../../../lib/collections/json.ts';
import { type FieldSet, FieldSetBuilder, isEmpty } from './field-set.ts';
import { deduced, leaf, type Shape } from './shapes.ts';
import { isAbsent, type ListShape, type Members, memberShape, sameValue, stepsOf, walkOf } from './values.ts';

export interface Difference {
  added: FieldSet;
  modified: FieldSet;
  removed: FieldSet;
}

export const isSame = ({ added, modified, removed }: Difference) => isEmpty(added) && isEmpty(modified) && isEmpty(removed);

/**
 * Changes from `before` to `after`; undefined stands for a missing object. A value that becomes null counts as modified, a missing one as
 * removed. The order does not matter in lists whose items have keys.
 */
export function compare(before: unknown, after: unknown, shape: Shape): Difference {
  const comparison = new Comparison();
  comparison.walk(before, after, shape);
  return { added: comparison.added.set, modified: comparison.modified.set, removed: comparison.removed.set };
}

class Comparison {
  readonly added = new FieldSetBuilder();
  readonly modified = new FieldSetBuilder();
  readonly removed = new FieldSetBuilder();
  readonly #path: string[] = [];

  walk(before: unknown, after: unknown, shape: Shape): void {
    if (before === after || (isAbsent(before) && isAbsent(after))) return;
    const walk = walkOf(shape, before, after);
    // A value that becomes null is one change, whatever it contained.
    if (walk === 'leaf' || after === null || (isVoid(before) && isVoid(after) && !hasMembersAnyway(shape))) {
      this.#leaf(before, after);
      // In a field without a schema, an object may replace a plain value, or the reverse.
      if (shape.form === 'deduced' && walk === 'leaf' && after !== null) {
        this.#members(isObject(before) ? before : undefined, isObject(after) ? after : undefined, shape);
      }
      return;
    }
    if (walk === 'members') this.#members(before as Members | undefined, after as Members | undefined, shape);
    else this.#items(before as unknown[] | undefined, after as unknown[] | undefined, shape as ListShape);
    if (isAbsent(before)) this.#add(this.added);
    else if (after === undefined) this.#add(this.removed);
  }

  #leaf(before: unknown, after: unknown): void {
    if (isAbsent(before)) this.#add(this.added);
    else if (after === undefined) this.#add(this.removed);
    else if (!sameValue(before, after)) this.#add(this.modified);
  }

  #add(to: FieldSetBuilder): void {
    if (this.#path.length > 0) to.add(this.#path);
  }

  #members(before: Members | undefined, after: Members | undefined, shape: Shape): void {
    for (const name in before) if (before[name] !== undefined) this.#member(name, before, after, shape);
    for (const name in after) if (!before || before[name] === undefined) this.#member(name, before, after, shape);
    if ((before && after) || shape.form !== 'struct') return;
    for (const name of shape.alwaysPresent ?? []) {
      if ((before ?? after)?.[name] === undefined) this.#member(name, before, after, shape);
    }
  }

  #member(name: string, before: Members | undefined, after: Members | undefined, shape: Shape): void {
    const standIn = shape.form === 'struct' ? shape.field(name)?.standIn : undefined;
    const was = before ? (withStandIn(before[name], standIn) ?? standIn) : undefined;
    const is = after ? withStandIn(after[name], standIn) : undefined;
    this.#path.push(`f:${name}`);
    // Go's null appears and disappears with its struct.
    if (standIn === null && isAbsent(was) && isAbsent(is) && !(before && after)) this.#add(after ? this.added : this.removed);
    else this.walk(was, is, memberShape(shape, name));
    this.#path.pop();
  }

  #items(before: unknown[] | undefined, after: unknown[] | undefined, shape: ListShape): void {
    const [was, is] = [itemsOf(before, shape), itemsOf(after, shape)];
    for (const [step, items] of was) this.#item(step, items, is.get(step), shape);
    for (const [step, items] of is) if (!was.has(step)) this.#item(step, undefined, items, shape);
  }

  #item(step: string, before: unknown[] | undefined, after: unknown[] | undefined, shape: ListShape): void {
    this.#path.push(step);
    const item = shape.form === 'keyed' ? shape.item : leaf;
    const [was, is] = [before?.length ?? 0, after?.length ?? 0];
    // Items with one key are owned as a whole. They replace a single item with all its members, or give way to one.
    if (was > 1 && is > 1) this.walk(before, after, leaf);
    else this.walk(was > 1 ? undefined : before?.[0], is > 1 ? undefined : after?.[0], item);
    if (was > 1 !== is > 1) this.#add(is > 1 ? this.added : this.removed);
    this.#path.pop();
  }
}

/** An empty list is stored where Go has null, and must not count as a value that somebody has set. */
function withStandIn(value: unknown, standIn: unknown): unknown {
  if (standIn === null && Array.isArray(value) && value.length === 0) return null;
  return standIn === undefined ? value : (value ?? standIn);
}

const hasMembersAnyway = (shape: Shape) => shape.form === 'struct' && Boolean(shape.alwaysPresent?.length);

const isVoid = (value: unknown) =>
  isAbsent(value) || (Array.isArray(value) ? value.length === 0 : isObject(value) && isEmptyMap(value));

function isEmptyMap(value: Members): boolean {
  for (const name in value) if (value[name] !== undefined) return false;
  return true;
}

/** The items of a list by step; stored lists may contain a step more than once. */
function itemsOf(list: unknown[] | undefined, shape: ListShape): Map<string, unknown[]> {
  const items = new Map<string, unknown[]>();
  for (const [index, step] of (list ? stepsOf(list, shape) : undefined)?.entries() ?? []) {
    const same = items.get(step);
    if (same) same.push(list?.[index]);
    else items.set(step, [list?.[index]]);
  }
  return items;
}

/**
 * The fields that the applier of a configuration owns: leaves, map members and list items, but the structs and maps around them only if
 * they are empty.
 */
export function fieldsOf(value: unknown, shape: Shape): FieldSet {
  const builder = new FieldSetBuilder();
  collect(value, shape, [], builder);
  return builder.set;
}

function collect(value: unknown, shape: Shape, path: string[], into: FieldSetBuilder): void {
  const walk = walkOf(shape, value);
  if (walk === 'leaf' || value === null) {
    if (path.length > 0) into.add(path);
    return;
  }
  if (walk === 'members') {
    for (const [name, member] of Object.entries(value as Members)) {
      if (member === undefined) continue;
      path.push(`f:${name}`);
      collect(member, memberShape(shape, name), path, into);
      const declared = shape.form === 'struct' && shape.field(name) !== undefined;
      if (!declared || (isObject(member) && isEmptyMap(member))) into.add(path);
      path.pop();
    }
    return;
  }
  const list = value as unknown[];
  const listShape = shape as ListShape;
  for (const [index, step] of (stepsOf(list, listShape) ?? []).entries()) {
    path.push(step);
    if (listShape.form === 'keyed') collect(list[index], listShape.item ?? deduced, path, into);
    into.add(path);
    path.pop();
  }
}
