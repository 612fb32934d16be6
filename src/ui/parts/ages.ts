/** Ages in the format of the server's tables, `2m5s`, which advance while the page is open. Pure. */
import { humanDuration } from '../../machinery/values/duration.ts';

const sizes = { s: 1, m: 60, h: 3_600, d: 86_400, y: 365 * 86_400 };
type Unit = keyof typeof sizes;

export const ageText = (seconds: number): string => humanDuration(Math.max(0, seconds) * 1_000);

export function secondsIn(text: string): number | undefined {
  if (!/^(\d+[smhdy]){1,2}$/.test(text)) return undefined;
  return [...text.matchAll(/(\d+)([smhdy])/g)].reduce((sum, [, count, unit]) => sum + Number(count) * sizes[unit as Unit], 0);
}

/** The text some seconds later: `5s` or `3 (5s ago)`. Other texts stay. */
export function grown(text: string, bySeconds: number): string {
  return text.replace(/^\w+$|(?<=\()\w+(?= ago\)$)/, (age) => {
    const seconds = secondsIn(age);
    return seconds === undefined ? age : ageText(seconds + bySeconds);
  });
}
