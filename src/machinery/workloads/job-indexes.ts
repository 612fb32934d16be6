/** Index lists such as `1,3-5` for the pods of an indexed Job. Source: API reference, "JobStatus v1 batch". Pure. */

interface Interval {
  first: number;
  last: number;
}

/** The number of indexes in the text, or why it is invalid. All must be below `completions`. */
export function countIndexes(text: string, completions: number): number | string {
  let previous = -1;
  let count = 0;
  for (const part of partsOf(text)) {
    const interval = parseInterval(part, completions);
    if (typeof interval === 'string') return interval;
    if (interval.first <= previous) return disorder(previous, interval.first);
    count += interval.last - interval.first + 1;
    previous = interval.last;
  }
  return count;
}

/** The first index in both texts. `countIndexes` reports malformed parts. */
export function firstShared(one: string, other: string, completions: number): number | undefined {
  const [left, right] = [validIntervals(one, completions), validIntervals(other, completions)];
  // Both lists are sorted, so one pass suffices, however long they are.
  for (let [i, j] = [0, 0]; i < left.length && j < right.length; ) {
    const [a, b] = [left[i] as Interval, right[j] as Interval];
    if (a.first <= b.last && b.first <= a.last) return Math.max(a.first, b.first);
    if (a.first <= b.first) i++;
    else j++;
  }
  return undefined;
}

/** Indexes from `end` on are ignored, since a Job can shrink. */
export function parseIndexes(text: string | undefined, end: number): Set<number> {
  const indexes = new Set<number>();
  for (const { first, last } of validIntervals(text ?? '', Number.POSITIVE_INFINITY)) {
    for (let index = first; index <= last && index < end; index++) indexes.add(index);
  }
  return indexes;
}

export function formatIndexes(indexes: ReadonlySet<number>): string {
  const sorted = [...indexes].sort((a, b) => a - b);
  const parts: string[] = [];
  for (let start = 0; start < sorted.length; ) {
    let end = start;
    while (sorted[end + 1] === (sorted[end] as number) + 1) end++;
    // Two adjacent numbers are written as `1,2` and not as a range, as in Kubernetes.
    const [first, last] = [sorted[start], sorted[end]];
    parts.push(end === start ? `${first}` : end === start + 1 ? `${first},${last}` : `${first}-${last}`);
    start = end + 1;
  }
  return parts.join();
}

function validIntervals(text: string, completions: number): Interval[] {
  return partsOf(text)
    .map((part) => parseInterval(part, completions))
    .filter((interval) => typeof interval !== 'string');
}

const partsOf = (text: string) => (text === '' ? [] : text.split(','));
const disorder = (previous: number, current: number) => `non-increasing order, previous: ${previous}, current: ${current}`;

function parseInterval(part: string, completions: number): Interval | string {
  const limits = part.split('-');
  if (limits.length > 2) {
    const rule = "an index interval can have at most two parts separated by '-'";
    return `the fragment ${JSON.stringify(part)} violates the requirement that ${rule}`;
  }
  for (const limit of limits) {
    if (!/^\d+$/.test(limit)) return `cannot convert string to integer for index: ${JSON.stringify(limit)}`;
    if (Number(limit) >= completions) return `too large index: ${JSON.stringify(limit)}`;
  }
  const [first = 0, last] = limits.map(Number);
  if (last !== undefined && last <= first) return disorder(first, last);
  return { first, last: last ?? first };
}
