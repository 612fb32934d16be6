/** Index lists such as `1,3-5` for the pods of an indexed Job. Source: API reference, "JobStatus v1 batch". Pure. */
import { firstPosition } from '../../lib/collections/binary-search.ts';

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
  for (let [i, j] = [0, 0]; i < left.length && j < right.length;) {
    const [a, b] = [left[i] as Interval, right[j] as Interval];
    if (a.first <= b.last && b.first <= a.last) return Math.max(a.first, b.first);
    if (a.first <= b.first) i++;
    else j++;
  }
  return undefined;
}

/** A set of indexes as intervals, since a short text can name billions. */
export class IndexSet {
  /** Sorted. They neither overlap nor touch. */
  readonly #intervals: Interval[] = [];
  #size = 0;

  /** Indexes from `end` on are ignored, since a Job can shrink. */
  constructor(text: string | undefined, end: number) {
    const intervals = validIntervals(text ?? '', Number.POSITIVE_INFINITY).filter(({ first }) => first < end);
    for (const { first, last } of intervals.sort((a, b) => a.first - b.first)) {
      const previous = this.#intervals.at(-1);
      const kept = Math.min(last, end - 1);
      if (previous && first <= previous.last + 1) previous.last = Math.max(previous.last, kept);
      else this.#intervals.push({ first, last: kept });
    }
    for (const { first, last } of this.#intervals) this.#size += last - first + 1;
  }

  get size(): number {
    return this.#size;
  }

  has(index: number): boolean {
    return this.firstMissingFrom(index) !== index;
  }

  firstMissingFrom(index: number): number {
    const interval = this.#intervals[this.#positionOf(index)];
    return interval && interval.first <= index ? interval.last + 1 : index;
  }

  add(index: number): void {
    if (this.has(index)) return;

    const at = this.#positionOf(index);
    const [before, after] = [this.#intervals[at - 1], this.#intervals[at]];
    const touching = [before?.last === index - 1 && before, after?.first === index + 1 && after] as const;
    const joined = { first: touching[0] ? touching[0].first : index, last: touching[1] ? touching[1].last : index };
    this.#intervals.splice(touching[0] ? at - 1 : at, touching.filter(Boolean).length, joined);
    this.#size++;
  }

  /** The number of indexes that both sets have. */
  countShared(other: IndexSet): number {
    let count = 0;
    for (const { first, last } of this.#intervals) {
      for (let at = other.#positionOf(first); (other.#intervals[at]?.first ?? Infinity) <= last; at++) {
        const theirs = other.#intervals[at]!;
        count += Math.min(last, theirs.last) - Math.max(first, theirs.first) + 1;
      }
    }
    return count;
  }

  toString(): string {
    // Two adjacent numbers are written as `1,2` and not as a range, as in Kubernetes.
    return this.#intervals
      .map(({ first, last }) => (first === last ? first : `${first}${last === first + 1 ? ',' : '-'}${last}`))
      .join();
  }

  /** The position of the first interval that does not end before the index. */
  #positionOf(index: number): number {
    return firstPosition(this.#intervals, ({ last }) => last >= index);
  }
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
