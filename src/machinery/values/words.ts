/** Human-readable amounts, durations and lists. Pure. */

const binary = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** `cpu` in millicores, memory and storage in bytes, everything else as a count. */
export function amountText(resource: string, amount: number): string {
  if (resource === 'cpu') return `${trimmed(amount / 1_000)} CPU`;
  if (!/memory|storage|hugepages/.test(resource)) return String(amount);
  let [value, unit] = [amount, 0];
  while (value >= 1_024 && unit < binary.length - 1) {
    value /= 1_024;
    unit++;
  }
  return `${trimmed(value)} ${binary[unit]}`;
}

/** A number with at most two digits after the point, rounded down: what is free must not look like enough. */
const trimmed = (value: number) => String(Math.floor(value * 100 + 1e-6) / 100);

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
  return `${Math.round(seconds / size)} ${name}`;
}

export function sinceText(time: string | number | null | undefined, nowMs: number): string {
  const atMs = typeof time === 'number' ? time : Date.parse(time ?? '');
  return Number.isNaN(atMs) ? '' : durationText(Math.max(0, (nowMs - atMs) / 1_000));
}

/** Strips the trailing period from a third-party message. */
export const withoutPeriod = (text: string) => text.trim().replace(/\.$/, '');

/** A size such as 1.23 MB: decimal, three digits, as registries show sizes. */
export function readableBytes(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < units.length - 1) {
    value /= 1_000;
    unit++;
  }
  return `${unit === 0 ? value : Number(value.toPrecision(3))} ${units[unit]}`;
}
