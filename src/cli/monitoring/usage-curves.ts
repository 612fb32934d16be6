/** Draws usage over time as text sparklines. Pure. */
import { sizeText } from '../../lib/text/size-text.ts';
import type { UsageColumns, UsageField } from '../../machinery/metrics/usage.ts';

/** The marks from lowest to highest. The second set is for terminals without Unicode. */
const marks = { blocks: '▁▂▃▄▅▆▇█', letters: '_.-~=+*#' };
export type Marks = keyof typeof marks;

/** The time range of a curve, in Unix seconds. */
export interface Span {
  from: number;
  to: number;
}

/** One character per time bucket, or a space without data. `top` is the value of the highest mark; default: the maximum. */
export function curve(
  at: readonly number[],
  values: readonly (number | null)[],
  { from, to }: Span,
  width: number,
  set: Marks,
  top?: number,
): string {
  const parts: number[][] = Array.from({ length: width }, () => []);
  for (const [index, value] of values.entries()) {
    const column = Math.floor((((at[index] ?? 0) - from) / (to - from)) * width);
    if (value !== null && column >= 0) parts[Math.min(column, width - 1)]?.push(value);
  }
  // With fewer points than characters, a point extends to the next, but at most twice their usual distance.
  const step = width / Math.max(1, Math.min(width, at.length));
  const highest = top ?? Math.max(...values.map((value) => value ?? 0));
  let last: { column: number; value: number } | undefined;
  return parts
    .map((part, column) => {
      if (part.length > 0) last = { column, value: Math.max(...part) };
      if (!last || column - last.column > 2 * step) return ' ';
      const level = highest > 0 ? Math.ceil((last.value / highest) * marks[set].length) - 1 : 0;
      return marks[set][Math.max(0, Math.min(level, marks[set].length - 1))];
    })
    .join('');
}

/** Three digits at most. */
const rounded = (value: number) => (value >= 100 ? value.toFixed(0) : String(Number(value.toPrecision(2))));

export function valueText(field: UsageField, value: number): string {
  if (field === 'cpu') return `${rounded(value / 1_000)} CPU`;
  if (field === 'received' || field === 'sent') return `${bytesText(value)}/s`;
  return field.endsWith('Pressure') ? `${rounded(value)} %` : bytesText(value);
}

export const lastOf = (values: readonly (number | null)[] = []): number | undefined =>
  values.findLast((value) => value !== null) ?? undefined;

/** Column labels. `size` has no curve: it is the upper bound of the `disk` curve. */
export const shownFields: [field: Exclude<UsageField, 'size'>, heading: string, meaning: string][] = [
  ['cpu', 'CPU', 'CPU'],
  ['memory', 'MEMORY', 'memory'],
  ['disk', 'DISK', 'disk'],
  ['received', 'RECEIVED', 'received'],
  ['sent', 'SENT', 'sent'],
  ['cpuPressure', 'CPU WAIT', 'CPU pressure'],
  ['memoryPressure', 'MEMORY WAIT', 'memory pressure'],
  ['ioPressure', 'DISK WAIT', 'I/O pressure'],
];

/** How full it is, if it has a size. */
export function fullness({ disk, size }: UsageColumns): string {
  const [used, all] = [lastOf(disk), lastOf(size)];
  return used !== undefined && all ? `${Math.round((used / all) * 100)} % of ${bytesText(all)}` : '';
}

export const bytesText = (bytes: number): string => sizeText(bytes, 'column');
