/** Limits the number of values in a body. They decide its cost more than its bytes do: 3 MiB hold a million empty objects. */
import { failure, type StatusError } from '../values/status.ts';

/** An object with more values, not counting its managedFields, gets 413. */
export const objectValuesMax = 125_000;
/** A body with more gets 413. It may hold an object and its managedFields. */
export const bodyValuesMax = 2 * objectValuesMax;

export interface ValueCount {
  /** List items and members of objects, at any depth. */
  values: number;
  listItems: number;
}

/** Recursive: `value` must not be deep. */
export function countValues(value: unknown, count: ValueCount = { values: 0, listItems: 0 }): ValueCount {
  if (typeof value !== 'object' || value === null) return count;
  if (Array.isArray(value)) {
    count.values += value.length;
    count.listItems += value.length;
    for (const item of value) countValues(item, count);
    return count;
  }
  for (const name in value) {
    count.values++;
    countValues((value as Record<string, unknown>)[name], count);
  }
  return count;
}

/** StatusError 413. `what` follows the number. */
export function overLimit(subject: string, max: number, what: string): StatusError {
  return failure(413, 'RequestEntityTooLarge', `${subject} has more than ${max} ${what}; split it into smaller ones`);
}
