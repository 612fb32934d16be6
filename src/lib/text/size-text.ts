/** Formats sizes for people. */

const binary = { base: 1_024, units: ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] };
const decimal = { base: 1_000, units: ['B', 'kB', 'MB', 'GB', 'TB'] };

interface Form {
  base: number;
  units: readonly string[];
  /** From this value on, the next unit is used. */
  limit: number;
  round(value: number, power: number): number;
}

/** At most two digits after the point, rounded down: what is free must not look like enough. */
export const roundedDown = (value: number): number => Math.floor(value * 100 + 1e-6) / 100;

const forms = {
  /** `1.49 GiB`, for amounts that are compared with limits. */
  amount: { ...binary, limit: 1_024, round: roundedDown },
  /** `1.5 GiB`, `12 MiB`: three digits at most, for narrow columns. */
  column: { ...binary, limit: 1_000, round: (value) => Number(value >= 100 ? value.toFixed(0) : value.toPrecision(2)) },
  /** `1.5 GiB`, `2 MiB`: whole numbers below a GiB, for the dashboard. */
  graph: { ...binary, limit: 1_024, round: (value, power) => Number(value.toFixed(power > 2 ? 1 : 0)) },
  /** `1.23 MB`, as registries show sizes. */
  decimal: { ...decimal, limit: 999.5, round: (value, power) => (power === 0 ? value : Number(value.toPrecision(3))) },
} satisfies Record<string, Form>;

export function sizeText(bytes: number, form: keyof typeof forms): string {
  const { base, units, limit, round }: Form = forms[form];
  let [value, power] = [bytes, 0];
  while (value >= limit && power < units.length - 1) {
    value /= base;
    power++;
  }
  return `${round(value, power)} ${units[power]}`;
}
