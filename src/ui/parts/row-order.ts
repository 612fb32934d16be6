/** The order of a long table's rows, and how far those in view have moved in it. Pure. */

/** Texts with this key sort as people count: web-2 before web-10. */
export const naturalKey = (text: string) => text.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'));

/** Numbers before texts. */
export function compareKeys(a: number | string, b: number | string): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1;
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * The number of places by which the rows in view have moved, which were at `top` and below. Most of them decide: one that has gone, or has got
 * another place, must not take the view along.
 */
export function shiftOf(inView: readonly string[], top: number, count: number, keyAt: (index: number) => string): number {
  if (inView.every((key, index) => top + index < count && keyAt(top + index) === key)) return 0;
  const places = new Map(inView.map((key, index) => [key, top + index]));
  const shifts: number[] = [];
  for (let index = 0; index < count && shifts.length < places.size; index++) {
    const before = places.get(keyAt(index));
    if (before !== undefined) shifts.push(index - before);
  }
  return shifts.sort((a, b) => a - b)[shifts.length >> 1] ?? 0;
}
