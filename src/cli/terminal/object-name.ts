/** Reads `TYPE NAME` and `TYPE/NAME`, as kubectl does. */
import { usageError } from './errors.ts';

/** Returns `TYPE/NAME`, or `first` alone if there is no name. Throws CliError 'Usage' if both forms are mixed. */
export function objectName(first: string, name: string | undefined): string {
  if (name === undefined) return first;
  if (first.includes('/')) throw usageError(`expected TYPE/NAME or TYPE NAME, got "${first} ${name}"`);
  return `${first}/${name}`;
}
