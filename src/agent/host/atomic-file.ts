/** Writes small state files atomically: readers see the old or the new content. */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ignoring } from '../../lib/errors.ts';
import { sync } from '../../lib/sync.ts';

/** Replaces the file at once, even if the machine crashes: it is flushed first. There must be one writer at a time. */
export async function writeAtomic(file: string, content: string | Uint8Array): Promise<void> {
  const temporary = `${file}.new`;
  await writeFile(temporary, content, { mode: 0o600, flush: true });
  await rename(temporary, file);
  await sync(dirname(file));
}

/**
 * Atomic if this process crashes; after a crash of the machine the file may be empty or garbled. For files about running processes, which do not
 * survive that either.
 */
export async function writeReplacing(file: string, content: string): Promise<void> {
  const temporary = `${file}.new`;
  await writeFile(temporary, content, { mode: 0o600 });
  await rename(temporary, file);
}

/** Reads JSON that was written without a sync. Undefined when the file is missing, or a power failure has left it empty or garbled. */
export async function readUnsynced<T>(file: string): Promise<T | undefined> {
  const text = await readOptional(file);
  try {
    return text ? (JSON.parse(text) as T) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** The file's text; undefined when it does not exist. */
export async function readOptional(file: string): Promise<string | undefined> {
  return readFile(file, 'utf8').catch(ignoring('ENOENT'));
}
