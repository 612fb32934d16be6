/** Finds unsupported fields in other controllers' objects, so that none is ignored silently. Pure. */
import { ownProperty } from '../lib/collections/own-property.ts';
import { fieldsIn } from './values.ts';

/** The fields that are read: `true` with everything below them. A list has the shape of its items. */
export interface Shape {
  readonly [field: string]: Shape | true;
}

/** A shape from names that are separated by spaces. */
export const fields = (names: string): Shape => Object.fromEntries(names.split(/\s+/).map((name) => [name, true]));

const isUnset = (value: unknown) => value === null || value === '' || (Array.isArray(value) && value.length === 0);

/** The paths of the fields outside `shape`, each once. `path` is that of `value`. */
export function unreadFields(value: unknown, shape: Shape, path: string): string[] {
  if (Array.isArray(value)) return [...new Set(value.flatMap((item) => unreadFields(item, shape, path)))];
  return Object.entries(fieldsIn(value)).flatMap(([name, inner]) => {
    const known = ownProperty(shape, name);
    if (known === true || isUnset(inner)) return [];
    return known ? unreadFields(inner, known, `${path}.${name}`) : [`${path}.${name}`];
  });
}

/** Nothing if the list is empty. `subject` names the object: `Middleware shop/retry`. */
export const ignoredFieldsText = (subject: string, paths: readonly string[]): string[] =>
  paths.length === 0 ? [] : [`These fields of ${subject} are not supported and have no effect: ${paths.join(', ')}`];
