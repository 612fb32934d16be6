/** Formats durations: ages like `kubectl get`, with at most two units, and durations like Go. */

const secondMs = 1000;
const minuteMs = 60 * secondMs;
const hourMs = 60 * minuteMs;

/** Two units, without the second if it is zero: `2m5s`, `2m`. */
function pair(big: number, bigUnit: string, small: number, smallUnit: string): string {
  return small === 0 ? `${big}${bigUnit}` : `${big}${bigUnit}${small}${smallUnit}`;
}

/** `5s`, `2m3s`, `4h`, `3d` … Up to two seconds in the future count as now, since clocks differ; beyond that `<invalid>`. */
export function humanDuration(ms: number): string {
  const seconds = Math.trunc(ms / secondMs);
  if (Number.isNaN(ms) || seconds < -1) return '<invalid>';
  if (seconds < 0) return '0s';
  if (seconds < 120) return `${seconds}s`;
  const minutes = Math.trunc(ms / minuteMs);
  if (minutes < 10) return pair(minutes, 'm', seconds % 60, 's');
  if (minutes < 180) return `${minutes}m`;
  const hours = Math.trunc(ms / hourMs);
  if (hours < 8) return pair(hours, 'h', minutes % 60, 'm');
  if (hours < 48) return `${hours}h`;
  const days = Math.trunc(hours / 24);
  if (days < 8) return pair(days, 'd', hours % 24, 'h');
  if (days < 2 * 365) return `${days}d`;
  const years = Math.trunc(days / 365);
  if (years < 8) return pair(years, 'y', days % 365, 'd');
  return `${years}y`;
}

/** The age of an RFC 3339 timestamp; `<unknown>` without one. `nowMs` is wall time. */
export function ageOf(timestamp: string | null | undefined, nowMs: number): string {
  if (!timestamp) return '<unknown>';
  const since = Date.parse(timestamp);
  return Number.isNaN(since) ? '<unknown>' : humanDuration(nowMs - since);
}

/** Formats nanoseconds like Go: `1m30s`, `250ms`. */
export function goDuration(nanos: bigint): string {
  if (nanos === 0n) return '0s';
  const sign = nanos < 0n ? '-' : '';
  const size = nanos < 0n ? -nanos : nanos;
  const units: [string, bigint][] = [
    ['ns', 1n],
    ['µs', 1_000n],
    ['ms', 1_000_000n],
  ];
  if (size < 1_000_000_000n) {
    const [unit, scale] = units.findLast(([, least]) => size >= least)!;
    return `${sign}${Number(size) / Number(scale)}${unit}`;
  }
  const seconds = Number(size % 60_000_000_000n) / 1e9;
  const minutes = size / 60_000_000_000n;
  if (minutes === 0n) return `${sign}${seconds}s`;
  return minutes < 60n ? `${sign}${minutes}m${seconds}s` : `${sign}${minutes / 60n}h${minutes % 60n}m${seconds}s`;
}

const unitMs: Record<string, number> = { h: hourMs, m: minuteMs, s: secondMs, ms: 1, µs: 1e-3, us: 1e-3, ns: 1e-6 };

/** Milliseconds of what `goDuration` prints; 0 for anything else. */
export function durationMs(text: string): number {
  let ms = 0;
  // The lookbehind avoids quadratic time on long numbers.
  for (const [, number, unit = ''] of text.matchAll(/(?<![\d.])([\d.]+)(h|ms|m|s|\u00b5s|us|ns)/g))
    ms += Number(number) * (unitMs[unit] ?? 0);
  return ms;
}

const unitNanos: Record<string, bigint> = {
  ns: 1n,
  us: 1_000n,
  µs: 1_000n,
  μs: 1_000n,
  ms: 1_000_000n,
  s: 1_000_000_000n,
  m: 60_000_000_000n,
  h: 3_600_000_000_000n,
};

/** The nanoseconds of a duration in Go's format: `1h30m`, `-1.5s`, `0`. Undefined when it is not one, or exceeds 64 bits. */
export function parseGoDuration(text: string): bigint | undefined {
  const match = text.length <= 64 && /^([+-]?)(0|(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|\u00b5s|\u03bcs|ms|s|m|h))+)$/.exec(text);
  if (!match) return undefined;
  let nanos = 0n;
  for (const [, whole, fraction, unit] of match[2]!.matchAll(/(\d*)\.?(\d*)(ns|us|\u00b5s|\u03bcs|ms|s|m|h)/g)) {
    const scale = unitNanos[unit!]!;
    nanos += BigInt(whole || 0) * scale;
    if (fraction) nanos += (BigInt(fraction) * scale) / 10n ** BigInt(fraction.length);
  }
  if (match[1] === '-') nanos = -nanos;
  return BigInt.asIntN(64, nanos) === nanos ? nanos : undefined;
}
