/** A relative time, with the exact local time as its detail. */

import { signal } from '@preact/signals';
import { durationText } from '../../machinery/values/words.ts';

/** Components that read this signal re-render every second. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) now.value = Date.now();
}, 1_000);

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
