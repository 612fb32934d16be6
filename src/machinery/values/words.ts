/** Human-readable amounts, durations and lists. Pure. */
import { roundedDown, sizeText } from '../../lib/text/size-text.ts';

/** `cpu` in millicores, memory and storage in bytes, everything else as a count. */
export function amountText(resource: string, amount: number): string {
  if (resource === 'cpu') return `${roundedDown(amount / 1_000)} CPU`;
  if (!/memory|storage|hugepages/.test(resource)) return String(amount);
  return sizeText(amount, 'amount');
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** `a, b and c`. Items beyond `most` are only counted. */
export function listed(items: readonly string[], word = 'and', most = 5): string {
  const shown = items.length > most ? [...items.slice(0, most), `${items.length - most} more`] : [...items];
  const last = shown.pop() ?? '';
  return shown.length === 0 ? last : `${shown.join(', ')} ${word} ${last}`;
}

const units: [seconds: number, name: string][] = [
  [86_400, 'd'],
  [3_600, 'h'],
  [60, 'min'],
  [1, 's'],
];

/** A time in the largest unit that has two or more: `90 s`, `5 min`. */
export function durationText(seconds: number): string {
  const [size, name] = units.find(([size]) => seconds >= 2 * size) ?? [1, 's'];
  return `${Math.max(0, Math.round(seconds / size))} ${name}`;
}

export function sinceText(time: string | number | null | undefined, nowMs: number): string {
  const atMs = typeof time === 'number' ? time : Date.parse(time ?? '');
  return Number.isNaN(atMs) ? '' : durationText(Math.max(0, (nowMs - atMs) / 1_000));
}

/** Strips the trailing period from a third-party message. */
export const withoutPeriod = (text: string) => text.trim().replace(/\.$/, '');

/** The size of an image, a backup or a transfer. */
export const readableBytes = (bytes: number): string => sizeText(bytes, 'decimal');
