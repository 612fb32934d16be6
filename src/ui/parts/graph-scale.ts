/** The amounts, scales and lines of usage graphs. Pure. */
import { sizeText } from '../../lib/text/size-text.ts';

export const bytesText = (bytes: number): string => sizeText(bytes, 'graph');

/** In Kubernetes' notation: `250m` is a quarter of a core. */
export const cpuText = (millicores: number): string => `${Math.round(millicores)}m`;

/** A round upper end for a scale: 1, 2 or 5 times a power of ten, and at least 10 millicores. Above one core, whole cores. */
export function cpuTop(peak: number): number {
  // A sample of a saturated node can be slightly above its capacity.
  if (peak > 1_000) return 1_000 * Math.ceil(peak / 1_000 - 0.1);
  const decade = 10 ** Math.floor(Math.log10(Math.max(10, peak)));
  return decade * ([1, 2, 5].find((factor) => factor * decade >= peak) ?? 10);
}

/** A power of two, and at least 1 MiB. */
export const bytesTop = (peak: number): number => 2 ** Math.ceil(Math.log2(Math.max(2 ** 20, peak)));

export type Sample = readonly [seconds: number, value: number];

/** A step of more than this many usual ones is a time without samples. */
const gapSteps = 3;

/** The stretches without a gap, so that no line is drawn where nothing was measured. */
export function stretchesOf(at: readonly number[], values: readonly (number | null)[]): Sample[][] {
  const samples = at.flatMap((seconds, index): Sample[] => (typeof values[index] === 'number' ? [[seconds, values[index]]] : []));
  const steps = samples.map(([seconds], index) => seconds - (samples[index - 1]?.[0] ?? seconds));
  const usual = steps.slice(1).sort((a, b) => a - b)[(steps.length - 2) >> 1] ?? 0;

  const stretches: Sample[][] = [];
  for (const [index, sample] of samples.entries()) {
    if (index === 0 || (steps[index] as number) > gapSteps * usual) stretches.push([]);
    stretches.at(-1)?.push(sample);
  }
  return stretches;
}
