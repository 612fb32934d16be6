/** Numbers of pods that can be given as a percentage. Pure. */

export const isPercentage = (value: number | string): boolean => typeof value === 'string' && /^[0-9]+%$/.test(value);

/** 25 for `25%`. As in Kubernetes, anything but a number or percentage counts as 0. */
export function numberIn(value: number | string): number {
  if (typeof value === 'number') return value;
  return isPercentage(value) || /^[+-]?[0-9]+$/.test(value) ? Number.parseInt(value, 10) : 0;
}

/** `25%` of a total, or a plain number; never negative. */
export function amountOf(value: string | number, total: number, round: (value: number) => number): number {
  const number = Math.max(0, numberIn(value));
  return isPercentage(value) ? round((number * total) / 100) : number;
}
