import { existsSync } from 'node:fs';
import { keyFileOf, type OpenArchive, readArchive } from '../../migrate-engine/archive.ts';
import { hasRecoveryKey, type RecoveryKeyOptions, recoveryKeys } from '../recovery/recovery-key.ts';

/** Opens an export with the user's key, else with the key file beside it. */
export function openArchive(dir: string, options: RecoveryKeyOptions): Promise<OpenArchive> {
  const usesKeyFile = !hasRecoveryKey(options) && existsSync(keyFileOf(dir));
  return readArchive(dir, recoveryKeys(usesKeyFile ? { recoveryKey: keyFileOf(dir) } : options));
}
