import { errorCode, errorMessage } from './errors.ts';

/**
 * Whether `error` or its cause indicates lost, altered or unreadable data on disk, where a retry does not help. Covers LevelDB
 * (classic-level) and system error codes.
 */
export function isCorruption(error: unknown): boolean {
  const code = errorCode(error);
  if (code === 'LEVEL_CORRUPTION' || code === 'EIO') return true;
  if (code === 'LEVEL_IO_ERROR' && /No such file|Input\/output error/.test(errorMessage(error))) return true;
  return error instanceof Error && error.cause !== undefined && isCorruption(error.cause);
}
