/** How a file of readers/ describes its readers of users' text. It exports them as `readers`. */
import { globSync } from 'node:fs';
import { basename } from 'node:path';
import type { Random } from '../../../src/lib/random.ts';

/** An input that grows in one dimension. */
export interface Growth<Input> {
  dimension: 'length' | 'depth' | 'references' | 'nested references';
  name: string;
  /** The smaller size. The larger one is ten times that, and should cost 20 to 100 ms. */
  size: number;
  input(size: number, random: Random): Input;
  /** Whether the reader may refuse it. Otherwise a mistake in the input would be measured. */
  mayBeRefused?: true;
  /** The largest size that the limits admit, for `npm run bench -- readers`. */
  sizeAtLimit?: number;
}

export interface Reader<Input = unknown> {
  name: string;
  /** May return a promise. */
  read(input: Input): unknown;
  /** Whether this is the reader's own error for bad input, and no raw one such as a RangeError. */
  isRefusal(error: unknown): boolean;
  growths: Growth<Input>[];
  /** Valid texts or bytes, which the fuzzer mutates. For the parsers of this project. */
  samples?: Input[];
}

const growthIn =
  (dimension: Growth<unknown>['dimension']) =>
  <Input>(name: string, size: number, input: Growth<Input>['input'], more = {}): Growth<Input> => ({
    dimension,
    name,
    size,
    input,
    ...more,
  });

export const length = growthIn('length');
export const depth = growthIn('depth');
export const references = growthIn('references');
export const nested = growthIn('nested references');
export const refused = { mayBeRefused: true } as const;

export const readerFiles = globSync(`${import.meta.dirname}/readers/*.ts`)
  .map((path) => basename(path, '.ts'))
  .sort();

export const readersIn = async (file: string): Promise<Reader[]> => (await import(`./readers/${file}.ts`)).readers;

/** The texts for 0 to `count - 1`, joined. */
export const repeated = (count: number, text: (index: number) => string, separator = ''): string =>
  Array.from({ length: count }, (_, index) => text(index)).join(separator);
