import { access } from 'node:fs/promises';
import { succeeds } from '../async/promises.ts';

/** Resolves once Node.js' I/O threads have served a call. A process whose threads are all blocked still runs its event loop. */
export async function threadPoolResponds(): Promise<void> {
  // No disk is involved, so a slow one only delays the response by the calls that are queued.
  await succeeds(access('/proc'));
}
