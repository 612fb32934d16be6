/** Deletes folders of the agent: small ones at once, since to start `rm` takes many times as long. */

import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { removalCommand, removeScratch } from '../../lib/removal.ts';
import type { Executor } from './types.ts';

const entriesMax = 100;
/** The most bytes of a file, or of a folder's list, that are deleted here. Larger ones would hold up this process. */
const bytesMax = 64 * 1024;
const timeoutMs = 10 * 60_000;

/** Fails with 'StillMounted' while something is mounted below `path`, or with AgentError 'CommandFailed'. */
export async function deleteAll(executor: Pick<Executor, 'check'>, path: string): Promise<void> {
  // The removal is not synchronous: what was mounted on a folder, and still is for other processes, ends with it. A mirrored volume then writes
  // its last changes, and may need this process for that.
  if (isSmall(path)) await removeScratch(path);
  else await executor.check(...removalCommand(path), { timeoutMs });
}

function isSmall(path: string): boolean {
  const top = lstatSync(path, { throwIfNoEntry: false });
  if (!top) return true;
  const all = [path];
  for (const each of all) {
    // Nothing is found under a name that is not UTF-8, which `rm` can handle.
    const found = lstatSync(each, { throwIfNoEntry: false });
    if (!found || found.dev !== top.dev || found.size > bytesMax) return false;
    if (found.isDirectory()) all.push(...readdirSync(each).map((name) => join(each, name)));
    if (all.length > entriesMax) return false;
  }
  return true;
}
