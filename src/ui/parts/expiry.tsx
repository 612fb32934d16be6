import { durationText } from '../../machinery/values/words.ts';

export const dateText = (ms: number): string => new Date(ms).toLocaleDateString(undefined, { dateStyle: 'medium' });

/** When a certificate expires. */
export function Expiry({ atMs }: { atMs: number }) {
  const secondsLeft = (atMs - Date.now()) / 1_000;
  return (
    <span class={secondsLeft > 0 ? undefined : 'bad'} title={new Date(atMs).toLocaleString()}>
      {secondsLeft > 0 ? `Expires on ${dateText(atMs)}, in ${durationText(secondsLeft)}` : `Expired on ${dateText(atMs)}`}
    </span>
  );
}
