/** fsync for a file's content or a directory's entries. */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { open } from 'node:fs/promises';

export async function sync(path: string): Promise<void> {
  await using handle = await open(path);
  await handle.sync();
}

export function syncNow(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
