import { usageError } from '../terminal/errors.ts';

export const peersMax = 15;

/** Parses `--nodes`. Throws CliError 'Usage'. */
export function peersOf(text = '3'): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= peersMax) return count;
  throw usageError(`--nodes must be a number from 1 to ${peersMax}`);
}
