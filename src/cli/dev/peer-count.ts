import { usageError } from '../terminal/errors.ts';

/** Parses `--nodes`. Throws CliError 'Usage'. */
export function peersOf(text = '3'): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= 15) return count;
  throw usageError('--nodes must be a number from 1 to 15');
}
