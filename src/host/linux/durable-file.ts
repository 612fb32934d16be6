/** Files that have either the old or the new content after a crash, never a mixture. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorCode } from '../../lib/errors.ts';
import { syncNow } from '../../lib/sync.ts';

/** Writes a temporary file, syncs it, renames it to `file`, and syncs the folder. Mode 0600. */
export function writeDurably(file: string, content: string | Uint8Array): void {
  const temporary = `${file}.new`;
  writeFileSync(temporary, content, { mode: 0o600 });
  syncNow(temporary);
  renameSync(temporary, file);
  syncNow(dirname(file));
}

/** Undefined when the file does not exist. */
export function readIfExists(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}
