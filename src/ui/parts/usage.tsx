/** Graphs of the usage of nodes, pods and volumes. */
import { useState } from 'preact/hooks';
import { usePolled } from '../client/polling.ts';
import { bytesText, bytesTop, cpuText, cpuTop, stretchesOf } from './graph-scale.ts';

type Field = 'cpu' | 'memory' | 'disk' | 'size';

export interface Usage extends Partial<Record<Field, (number | null)[]>> {
  namespace?: string;
  name: string;
  node: string;
  /** Unix seconds. */
  at: number[];
}

interface UsageSubject {
  of: 'nodes' | 'pods' | 'volumes';
  namespace?: string | undefined;
  name?: string | undefined;
}

const daySeconds = 86_400;
const ranges: readonly [seconds: number, name: string][] = [
  [3_600, 'Last hour'],
  [daySeconds, 'Last day'],
  [7 * daySeconds, 'Last 7 days'],
  [30 * daySeconds, 'Last 30 days'],
];
const points = 120;
/** A new value comes each minute. */
const pollIntervalMs = 30_000;
const [width, height] = [160, 32];
const shown: readonly [field: Field, name: string][] = [
  ['cpu', 'CPU'],
  ['memory', 'Memory'],
  ['disk', 'Disk'],
];

/** Undefined while it loads, and without permission. Undefined `subject` fetches nothing. */
export function useUsage(subject: UsageSubject | undefined, seconds = daySeconds): readonly Usage[] | undefined {
  const query = new URLSearchParams({ of: subject?.of ?? '', sinceSeconds: String(seconds), points: String(points) });
  if (subject?.namespace) query.set('namespace', subject.namespace);
  if (subject?.name) query.set('name', subject.name);
  const { result } = usePolled<{ items: Usage[] }>(subject && `/kontiki/usage?${query}`, pollIntervalMs);
  return result?.items.filter(({ at }) => at.length > 0);
}

export function UsageCurves(subject: UsageSubject) {
  const [seconds, setSeconds] = useState(daySeconds);
  const items = useUsage(subject, seconds);

  return (
    <section aria-label="Usage" class="usage">
      <div class="tools">
        <h2>Usage</h2>
        <select aria-label="Time range" value={seconds} onChange={(event) => setSeconds(Number(event.currentTarget.value))}>
          {ranges.map(([value, name]) => (
            <option key={value} value={value}>
              {name}
            </option>
          ))}
        </select>
      </div>
      {items?.length === 0 && <p class="note">No samples in this time range.</p>}
      {items?.map((item) => (
        <div key={`${item.node}/${item.at[0]}`}>
          {items.length > 1 && <h3>On {item.node}</h3>}
          <Curves usage={item} />
        </div>
      ))}
    </section>
  );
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
  const stretches = stretchesOf(at, usage[field] ?? []);
  const known = stretches.flat().map(([, value]) => value);
  const peak = Math.max(...known, 0);
  const size = field === 'disk' ? sizes?.at(-1) : undefined;
  const [amountText, roundUp] = field === 'cpu' ? [cpuText, cpuTop] : [bytesText, bytesTop];

  // A new object has data for only a part of the range.
  const [begin = 0, end = 1] = [at[0], at.at(-1)];
  const top = size && size >= peak ? size : roundUp(peak);
  const x = (seconds: number) => (end > begin ? (width * (seconds - begin)) / (end - begin) : width).toFixed(1);
  const y = (value: number) => (height * Math.max(0, 1 - value / top)).toFixed(2);
  // `h0` makes a single sample a dot.
  const path = stretches.map((samples) => `M${samples.map(([seconds, value]) => `${x(seconds)},${y(value)}`).join(' ')}h0`);

  return (
    <figure>
      <figcaption>
        {label}: <strong>{amountText(known.at(-1) ?? 0)}</strong>
        {size ? ` of ${amountText(size)}` : ''}
        {known.length > 1 && <span class="peak">, peak {amountText(peak)}</span>}
      </figcaption>
      <div class="graph">
        <div class="scale">
          <span>{amountText(top)}</span>
          <span>0</span>
        </div>
        <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
          <path d={path.join('')} />
        </svg>
        <div class="times">
          <span>{end > begin && timeText(begin)}</span>
          <span>{timeText(end)}</span>
        </div>
      </div>
    </figure>
  );
}

/** The local time, and the date unless it is today. */
function timeText(seconds: number): string {
  const time = new Date(seconds * 1_000);
  const isToday = time.toDateString() === new Date().toDateString();
  const date = isToday ? {} : ({ month: 'short', day: 'numeric' } as const);
  return time.toLocaleString(undefined, { ...date, hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
}
