/**
 * Runs one backup task in a separate process: a hung network file system blocks its user in the kernel, which must not be the
 * daemon. Argument: a task as JSON; stdin: the snapshot; stdout: the outcome as JSON. On failure, stdout has a
 * TaskFailure and a newline.
 */

import type { ImageTask } from '../../../backup/image-archive.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import { runImageTask } from './agent-images.ts';
import { unmarked } from './end-marker.ts';
import { type ServerTask, serveTarget } from './target-server.ts';
import { type BackupTask, runTask } from './tasks.ts';

export interface TaskFailure {
  message: string;
  code?: string;
}

async function run(task: BackupTask | ImageTask | ServerTask): Promise<unknown> {
  if ('agentSocket' in task) return runImageTask(task);
  if (!('socket' in task)) return runTask(task, unmarked(process.stdin as AsyncIterable<Uint8Array>));

  // It ends with the daemon. `exit` would wait for threads that hang.
  process.stdin.resume().once('close', () => process.kill(process.pid, 'SIGKILL'));
  await serveTarget(task);
  return 'listening';
}

try {
  const task = JSON.parse(process.argv[2] ?? '') as BackupTask | ImageTask | ServerTask;
  process.stdout.write(JSON.stringify(await run(task)));
} catch (error) {
  const failure: TaskFailure = { message: errorMessage(error), code: errorCode(error) };
  process.stdout.write(`${JSON.stringify(failure)}\n`);
  process.exitCode = 1;
}
