/** Deletes folders of the agent: small ones at once, since to start `rm` takes many times as long. */
import { lstatSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from './types.ts';

const entriesMax = 100;
/** The most bytes of a file, or of a folder's list, that are deleted here. Larger ones would hold up this process. */
const bytesMax = 64 * 1024;
const timeoutMs = 10 * 60_000;

/** Nothing may be mounted below `path`: of another file system there nothing is deleted, and this fails. AgentError 'CommandFailed'. */
export async function deleteAll(executor: Pick<Executor, 'check'>, path: string): Promise<void> {
  // The removal is not synchronous: what was mounted on a folder, and still is for other processes, ends with it. A mirrored volume then writes
  // its last changes, and may need this process for that.
  if (isSmall(path)) await rm(path, { recursive: true, force: true });
  else await executor.check('rm', ['-rf', '--one-file-system', path], { timeoutMs });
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
