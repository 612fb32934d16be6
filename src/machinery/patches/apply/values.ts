/** Shared helpers for walking over objects: types of values, equality, and the steps that identify list items. */
import { isObject } from '../../../lib/collections/json.ts';
import { deduced, type Shape } from './shapes.ts';

export type Members = Record<string, unknown>;

/** Undefined and null count as missing. */
export const isAbsent = (value: unknown): value is null | undefined => value === null || value === undefined;

/** Compares JSON values; null and undefined members count as missing. */
export function sameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (isAbsent(a) || isAbsent(b)) return isAbsent(a) && isAbsent(b);
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((item, index) => sameValue(item, b[index]));
  }
  if (!isObject(a) || !isObject(b)) return false;
  for (const key in a) if (!sameValue(a[key], b[key])) return false;
  for (const key in b) if (!(key in a) && !isAbsent(b[key])) return false;
  return true;
}

export type ListShape = Extract<Shape, { form: 'keyed' | 'set' }>;

/** The step that identifies a list item, by the keys that it has. Undefined when all are missing, or an item of a set is not a scalar. */
export function stepOf(item: unknown, shape: ListShape): string | undefined {
  if (!hasStep(item, shape)) return undefined;
  if (shape.form === 'set') return `v:${JSON.stringify(item)}`;
  const key: Members = {};
  for (const name of shape.keys) key[name] = (item as Members)[name] ?? shape.defaults[name] ?? undefined;
  return `k:${JSON.stringify(key)}`;
}

function hasStep(item: unknown, shape: ListShape): boolean {
  if (shape.form === 'set') return typeof item !== 'object';
  return isObject(item) && shape.keys.some((name) => !isAbsent(item[name] ?? shape.defaults[name]));
}

/** The list items by their steps, in order. Undefined when an item has no step; such a list is owned as a whole. */
export function stepsOf(list: readonly unknown[], shape: ListShape): string[] | undefined {
  const steps: string[] = [];
  for (const item of list) {
    const step = stepOf(item, shape);
    if (step === undefined) return undefined;
    steps.push(step);
  }
  return steps;
}

/** The shape of a map's member; for unknown members it depends on the value. */
export function memberShape(shape: Shape, name: string): Shape {
  if (shape.form === 'struct') return shape.field(name)?.shape ?? deduced;
  return shape.form === 'map' ? shape.member : shape;
}

/** How to walk over a value: by members, by items, or not at all. */
export function walkOf(shape: Shape, one: unknown, other?: unknown): 'members' | 'items' | 'leaf' {
  if (shape.form === 'leaf') return 'leaf';
  if (shape.form === 'keyed' || shape.form === 'set') {
    const fits = (value: unknown) => isAbsent(value) || (Array.isArray(value) && value.every((item) => hasStep(item, shape)));
    return fits(one) && fits(other) ? 'items' : 'leaf';
  }
  return (isAbsent(one) || isObject(one)) && (isAbsent(other) || isObject(other)) ? 'members' : 'leaf';
}
