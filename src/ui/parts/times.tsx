/** A relative time, with the exact local time as its detail. */
import { signal } from '@preact/signals';

/** Components that read this signal re-render every second. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

const units: readonly [seconds: number, name: string][] = [
  [86_400, 'd'],
  [3_600, 'h'],
  [60, 'min'],
  [1, 's'],
];

export function durationText(seconds: number): string {
  const [size, name] = units.find(([size]) => seconds >= 2 * size) ?? [1, 's'];
  return `${Math.max(0, Math.round(seconds / size))} ${name}`;
}

export function Ago({ at }: { at: string | number | undefined }) {
  const ms = typeof at === 'number' ? at : Date.parse(at ?? '');
  if (Number.isNaN(ms)) return null;
  const time = new Date(ms);
  return (
    <time dateTime={time.toISOString()} title={time.toLocaleString()}>
      {durationText((now.value - ms) / 1_000)} ago
    </time>
  );
}
