/** The output of `kontiki top`: a line of sparklines per object, or wide charts for a single one. Pure. */
import type { UsageColumns, UsageResponse } from '../../machinery/metrics/usage.ts';
import { curve, fullness, lastOf, type Marks, type Span, shownFields, valueText } from './usage-curves.ts';

export interface View extends Span {
  /** The width of the terminal. */
  width: number;
  marks: Marks;
}

const curveMin = 8;
const curveMax = 40;
const gap = 2;
/** CPU, memory and disk always stay, if necessary without curves. Other columns are dropped for them. */
const columnsMin = 3;

export function usageText({ items, missing }: UsageResponse, what: string, view: View, one: boolean): string {
  const nothing = `no usage data for ${what} in this period: each node samples usage once a minute while its agent is running\n`;
  const silent = missing.length > 0 ? `no data from ${missing.join(', ')}: unreachable, or nothing recorded\n` : '';
  if (items.length === 0) return nothing + silent;
  return (one ? items.map((item) => closely(item, view)).join('\n') : list(items, view)) + silent;
}

const nameOf = ({ namespace, name }: UsageColumns) => (namespace ? `${namespace}/${name}` : name);

/** Curves shrink first; then the last columns are dropped. */
function list(items: readonly UsageColumns[], view: View): string {
  const until = (last: number) => (last < view.to - endedSeconds ? ` (until ${clock(last)})` : '');
  const names = ['NAME', ...items.map((item) => nameOf(item) + until(item.at.at(-1)!))];
  const nameWidth = Math.max(...names.map((name) => name.length));
  const columns = shownFields
    .filter(([field]) => items.some((item) => lastOf(item[field])))
    .map(([field, heading]) => {
      const texts = items.map((item) => {
        const last = lastOf(item[field]);
        return last === undefined ? '' : field === 'disk' && fullness(item) ? fullness(item) : valueText(field, last);
      });
      return { field, heading, texts, width: Math.max(heading.length, ...texts.map(({ length }) => length)) };
    });
  const freeWidth = () => view.width - nameWidth - columns.reduce((sum, { width }) => sum + width + gap, 0);
  const widthLeft = () => Math.min(curveMax, Math.floor(freeWidth() / columns.length) - 1);
  while (columns.length > 1 && (freeWidth() < 0 || (columns.length > columnsMin && widthLeft() < curveMin))) columns.pop();
  const curveWidth = widthLeft();
  const drawn = curveWidth >= curveMin;
  // One scale for all, so that curves can be compared.
  const tops = columns.map(({ field }) => Math.max(...items.flatMap((item) => (item[field] ?? []).map((value) => value ?? 0))));
  const rows = items.map((item, row) =>
    columns.map(({ field, texts, width }, column) => {
      const text = (texts[row] ?? '').padStart(width);
      const top = (field === 'disk' && lastOf(item.size)) || tops[column];
      return drawn ? `${curve(item.at, item[field] ?? [], view, curveWidth, view.marks, top)} ${text}` : text;
    }),
  );
  const heads = columns.map(({ heading, width }) => heading.padStart(width + (drawn ? curveWidth + 1 : 0)));
  return [heads, ...rows]
    .map((cells, row) => `${[(names[row] ?? '').padEnd(nameWidth), ...cells].join(' '.repeat(gap)).trimEnd()}\n`)
    .join('');
}

/** An object without a value for this long counts as ended. */
const endedSeconds = 300;

function closely(item: UsageColumns, view: View): string {
  const { at, node, kind } = item;
  const [first = 0, last = 0] = [at[0], at.at(-1)];
  const ended = last < view.to - endedSeconds;
  const where = kind === 'nodes' ? '' : ` on ${node}`;
  const time = `${clock(first)} to ${ended ? `${clock(last)}, when it terminated or moved` : 'now'}`;
  const rows = shownFields.flatMap(([field, , meaning]) => {
    const values = item[field];
    const now = lastOf(values);
    if (!values || now === undefined) return [];
    const most = Math.max(...values.map((value) => value ?? 0));
    const when = at[values.indexOf(most)] ?? last;
    const full = field === 'disk' ? fullness(item) : '';
    const numbers = `${valueText(field, now)}${full ? ` (${full})` : ''}, peak ${valueText(field, most)} at ${clock(when)}`;
    return [{ field, values, meaning, numbers }];
  });
  const meaningWidth = Math.max(...rows.map(({ meaning }) => meaning.length));
  const numbersWidth = Math.max(...rows.map(({ numbers }) => numbers.length));
  const width = Math.min(2 * curveMax, view.width - meaningWidth - numbersWidth - 2 * gap - 2);
  const span = { from: Math.max(view.from, first), to: ended ? last + 1 : view.to };
  const lines = rows.map(({ field, values, meaning, numbers }) => {
    const top = field === 'disk' ? lastOf(item.size) : undefined;
    const drawn = width >= curveMin ? `${curve(at, values, span, width, view.marks, top)}${' '.repeat(gap)}` : '';
    return `  ${meaning.padEnd(meaningWidth)}${' '.repeat(gap)}${drawn}${numbers}\n`;
  });
  return `${nameOf(item)}${where}, ${time}\n${lines.join('')}`;
}

/** Local time, with the date unless it is today. */
function clock(seconds: number): string {
  const time = new Date(seconds * 1_000);
  const two = (value: number) => String(value).padStart(2, '0');
  const day = time.toDateString() === new Date().toDateString() ? '' : `${two(time.getMonth() + 1)}-${two(time.getDate())} `;
  return `${day}${two(time.getHours())}:${two(time.getMinutes())}`;
}
