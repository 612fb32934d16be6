/** Row ordering and scroll anchoring for long tables. Pure. */

/** A key for natural sorting: web-2 before web-10. */
export const naturalKey = (text: string) => text.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'));

/** Numbers before texts. */
export function compareKeys(a: number | string, b: number | string): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  if (typeof a !== typeof b) return typeof a === 'number' ? -1 : 1;
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * How many positions the visible rows, starting at `top`, have moved. The majority decides, so that one removed or reordered row
 * does not drag the view along.
 */
export function shiftOf(inView: readonly string[], top: number, count: number, keyAt: (index: number) => string): number {
  if (inView.every((key, index) => top + index < count && keyAt(top + index) === key)) return 0;
  const positions = new Map(inView.map((key, index) => [key, top + index]));
  const shifts: number[] = [];
  for (let index = 0; index < count && shifts.length < positions.size; index++) {
    const before = positions.get(keyAt(index));
    if (before !== undefined) shifts.push(index - before);
  }
  return shifts.sort((a, b) => a - b)[shifts.length >> 1] ?? 0;
}
