/** Ages in the format of the server's tables, `2m5s`, which advance while the page is open. Pure. */
const sizes = { s: 1, m: 60, h: 3_600, d: 86_400, y: 365 * 86_400 };
type Unit = keyof typeof sizes;

/** Which units an age has, as kubectl writes it. */
const forms: readonly [below: number, unit: Unit, smaller?: Unit][] = [
  [2 * sizes.m, 's'],
  [10 * sizes.m, 'm', 's'],
  [3 * sizes.h, 'm'],
  [8 * sizes.h, 'h', 'm'],
  [2 * sizes.d, 'h'],
  [8 * sizes.d, 'd', 'h'],
  [2 * sizes.y, 'd'],
  [8 * sizes.y, 'y', 'd'],
  [Number.POSITIVE_INFINITY, 'y'],
];

export function ageText(seconds: number): string {
  const [, unit, smaller] = forms.find(([below]) => seconds < below) ?? [0, 's' as const];
  const rest = smaller ? Math.floor((seconds % sizes[unit]) / sizes[smaller]) : 0;
  return `${Math.max(0, Math.floor(seconds / sizes[unit]))}${unit}${rest > 0 ? `${rest}${smaller}` : ''}`;
}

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
