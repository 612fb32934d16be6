/** Atomic writes: a file has its old or its new content, never a mixture. A file must have one writer at a time. */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ignoring, tolerating } from '../../lib/errors.ts';
import type { Shape } from '../../lib/files/shape.ts';
import { type FileFormat, parseDisposable, parseStored } from '../../lib/files/stored-file.ts';
import { replaceAtomically, syncNow } from '../../lib/files/sync.ts';

const mode = 0o600;
const temporaryOf = (file: string): string => `${file}.new`;

/** Atomic across a power failure. */
export function writeAtomic(file: string, content: string | Uint8Array): Promise<void> {
  return replaceAtomically(file, (temporary) => writeFile(temporary, content, { mode, flush: true }));
}

/** `writeAtomic`, blocking. */
export function writeDurably(file: string, content: string | Uint8Array): void {
  writeFileSync(temporaryOf(file), content, { mode });
  syncNow(temporaryOf(file));
  renameSync(temporaryOf(file), file);
  syncNow(dirname(file));
}

/** Atomic only across a crash of this process. For files about running processes, which do not survive a power failure either. */
export async function writeReplacing(file: string, content: string): Promise<void> {
  await writeFile(temporaryOf(file), content, { mode });
  await rename(temporaryOf(file), file);
}

/** `writeReplacing`, blocking. */
export function writeReplacingSync(file: string, content: string): void {
  writeFileSync(temporaryOf(file), content, { mode });
  renameSync(temporaryOf(file), file);
}

/** Reads JSON that was written without a sync. Undefined if the file is missing, or a power failure left it empty or garbled. */
export async function readUnsynced<T>(file: string, shape: Shape): Promise<T | undefined> {
  return parseDisposable<T>(await readOptional(file), shape);
}

/** Undefined only if the file does not exist. Throws StoredFileError. */
export async function readStored<T>(file: string, format: FileFormat): Promise<T | undefined> {
  return parseStored<T>(file, await readOptional(file), format);
}

/** Undefined if the file does not exist. */
export function readOptional(file: string): Promise<string | undefined> {
  return readFile(file, 'utf8').catch(ignoring('ENOENT'));
}

/** `readOptional`, blocking. */
export function readIfExists(file: string): string | undefined {
  return tolerating(['ENOENT'], () => new TextDecoder().decode(readFileSync(file)));
}
