/** Compares JSON values, ignoring key order. */

/** Missing fields, undefined and null are equal. */
export function sameJson(a: unknown, b: unknown): boolean {
  if (a === b || (a == null && b == null)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    return Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((item, index) => sameJson(item, b[index]));
  }
  const left = a as Record<string, unknown>;
  const right = b as Record<string, unknown>;
  for (const name in left) if (!sameJson(left[name], right[name])) return false;
  for (const name in right) if (right[name] != null && !Object.hasOwn(left, name)) return false;
  return true;
}

/** Null is a value of its own. Undefined fields of `a` count as missing; `b` has none. */
export function identicalJson(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const [left, right] = [a as Record<string, unknown>, b as Record<string, unknown>];
  for (const name in right) if (!Object.hasOwn(left, name) || !identicalJson(left[name], right[name])) return false;
  for (const name in left) if (left[name] !== undefined && !Object.hasOwn(right, name)) return false;
  return true;
}

/** The same value with all keys sorted. */
export function sortedJson(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortedJson);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(fields.map(([name, field]) => [name, sortedJson(field)]));
}

/** A text that is equal for values that are `sameJson`, to find them in a Set. */
export const jsonKey = (value: unknown): string => JSON.stringify(sortedJson(value), (_, member) => member ?? undefined);
