/** Sparklines of the last day's usage of nodes, pods and volumes. */
import { usePolled } from '../client/polling.ts';
import { durationText } from './times.tsx';

type Field = 'cpu' | 'memory' | 'disk' | 'size';

export interface Usage extends Partial<Record<Field, (number | null)[]>> {
  namespace?: string;
  name: string;
  /** Unix seconds. */
  at: number[];
}

interface Asked {
  of: 'nodes' | 'pods' | 'volumes';
  namespace?: string | undefined;
  name?: string | undefined;
}

const daySeconds = 86_400;
const points = 120;
/** A new value comes each minute. */
const pollIntervalMs = 30_000;
const [width, height] = [160, 32];
const shown: readonly [field: Field, name: string][] = [
  ['cpu', 'CPU'],
  ['memory', 'Memory'],
  ['disk', 'Disk'],
];

/** Empty without permission or data. Undefined `asked` fetches nothing. */
export function useUsage(asked: Asked | undefined): readonly Usage[] {
  const query = new URLSearchParams({ of: asked?.of ?? '', sinceSeconds: String(daySeconds), points: String(points) });
  if (asked?.namespace) query.set('namespace', asked.namespace);
  if (asked?.name) query.set('name', asked.name);
  const { answer } = usePolled<{ items: Usage[] }>(asked && `/kontiki/usage?${query}`, pollIntervalMs);
  return (answer?.items ?? []).filter(({ at }) => at.length > 0);
}

export function UsageCurves(asked: Asked) {
  const items = useUsage(asked);
  if (items.length === 0) return null;
  const title = `Usage in the last ${spanOf(items)}`;
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {items.map((item) => (
        <Curves key={`${item.namespace}/${item.name}/${item.at[0]}`} usage={item} />
      ))}
    </section>
  );
}

/** `day`, or a shorter span if there is less data. */
export function spanOf(items: readonly Usage[]): string {
  const begin = Math.min(...items.flatMap(({ at }) => at[0] ?? []));
  const seconds = Date.now() / 1_000 - begin;
  return seconds > 0.9 * daySeconds ? 'day' : durationText(Math.max(60, seconds));
}

export function Curves({ usage }: { usage: Usage }) {
  return (
    <div class="curves">
      {shown.map(([field, label]) => usage[field] && <Curve key={field} label={label} field={field} usage={usage} />)}
    </div>
  );
}

function Curve({ label, field, usage }: { label: string; field: Field; usage: Usage }) {
  const { at, size: sizes } = usage;
  const values = usage[field] ?? [];
  const known = values.filter((value) => value !== null);
  const most = Math.max(...known, 0);
  const now = known.at(-1) ?? 0;
  const size = field === 'disk' ? sizes?.at(-1) : undefined;
  // A new node has less than a day of data.
  const [begin = 0, end = 1] = [at[0], at.at(-1)];
  const top = size || most || 1;
  const x = (seconds: number) => ((width * (seconds - begin)) / Math.max(1, end - begin)).toFixed(1);
  const y = (value: number) => (height - 1 - (height - 2) * Math.min(1, value / top)).toFixed(1);
  const line = values.map((value, index) => (value === null ? '' : `${x(at[index] as number)},${y(value)}`)).filter(Boolean);
  return (
    <figure>
      <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
        <polyline points={line.join(' ')} />
      </svg>
      <figcaption>
        {label}: {amountText(field, now)}
        {size ? ` of ${amountText(field, size)}` : ''}
        {line.length > 1 && `, peak ${amountText(field, most)}`}
      </figcaption>
    </figure>
  );
}

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

function amountText(field: Field, value: number): string {
  if (field === 'cpu') return `${(value / 1_000).toFixed(2)} CPU`;
  const power = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(1, value)) / 10)));
  return `${(value / 1_024 ** power).toFixed(power > 2 ? 1 : 0)} ${units[power]}`;
}
