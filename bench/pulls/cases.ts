import type { LineOptions } from './line.ts';

export interface Layer {
  /** Also the directory of its files, and the seed that chooses them. */
  name: string;
  megabytes: number;
  /** Files and directories of this host. 0: one file of random bytes. */
  entries: number;
  compression: 'gzip' | 'zstd';
}

/** The layers above BusyBox, by the image's name. */
export type Images = Record<string, Layer[]>;

export interface Case {
  /** They are pulled at once. */
  images: Images;
  /** Unset: the registry is reached directly. */
  line?: LineOptions;
  /** Measures other pods instead of the pull. */
  hasNeighbors?: boolean;
}

const base: Layer = { name: 'base', megabytes: 160, entries: 7_500, compression: 'gzip' };

function layers(name: string, count: number, megabytes: number, entries: number): Layer[] {
  return Array.from({ length: count }, (_, at) => ({ ...base, name: `${name}-${at}`, megabytes, entries }));
}

const small = { small: [base] };
const large = { large: [base, ...layers('large', 4, 310, 18_125)] };

export const cases: Record<string, Case> = {
  gzip: { images: small },
  zstd: { images: { zstd: [{ ...base, compression: 'zstd' }] } },
  large: { images: large },
  five: { images: Object.fromEntries(layers('app', 5, 40, 2_000).map((top) => [top.name, [base, top]])) },
  layers: { images: { layers: layers('tiny', 39, 0.1, 20) } },
  // The window is the largest of Linux' defaults.
  distant: { images: small, line: { roundTripMs: 100, windowBytes: 6 * 2 ** 20 } },
  // About 100 Mbit/s.
  breaking: {
    images: { noise: layers('noise', 1, 1_000, 0) },
    line: { roundTripMs: 20, windowBytes: 2 ** 18, breaksEveryMs: 20_000 },
  },
  neighbors: { images: large, hasNeighbors: true },
};

export const defaultCases = ['gzip', 'zstd', 'large', 'five', 'layers', 'distant'];
