/** Converts values to text, for `string()` and for messages. */
import { formatDuration, formatTimestamp } from '../time.ts';
import { CelDuration, CelOpaque, CelTimestamp, CelTypeValue, CelUint, type CelValue } from '../values.ts';

/** Formats a double like Go, with an exponent from 1e6 up and below 0.0001: `1.5e+06`. */
export function doubleText(value: number): string {
  if (Number.isNaN(value)) return 'NaN';
  if (!Number.isFinite(value)) return value > 0 ? '+Inf' : '-Inf';
  if (Object.is(value, -0)) return '-0';
  const [digits = '', power = ''] = value.toExponential().split('e');
  const exponent = Number(power);
  if (exponent >= -4 && exponent < 6) return String(value);
  return `${digits}e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

/** The text of a scalar; undefined for other values. */
export function textOf(value: CelValue): string | undefined {
  if (typeof value === 'string') return value;
  if (typeof value === 'bigint' || typeof value === 'boolean') return String(value);
  if (typeof value === 'number') return doubleText(value);
  if (value instanceof CelUint) return String(value.value);
  if (value instanceof CelTimestamp) return formatTimestamp(value);
  if (value instanceof CelDuration) return formatDuration(value);
  if (value instanceof CelTypeValue) return value.name;
  if (value instanceof CelOpaque) return value.form;
  return undefined;
}

/** Formats a key or index for error messages. */
export function shown(value: CelValue): string {
  return textOf(value) ?? (value === null ? 'null' : '');
}
