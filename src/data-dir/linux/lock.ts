/**
 * Only one process at a time may use a data directory: the daemon, or a command that replaces its files. The lock is flock(2) on
 * the directory `run`, which the kernel releases on any exit. The PID file is only for error messages.
 */

import { closeSync, mkdirSync, openSync, readdirSync, rmSync, statSync } from 'node:fs';
import type { NodePaths } from '../../config/config.ts';
import { readIfExists, writeDurably } from '../../host/linux/durable-file.ts';
import { spawnSync } from '../../host/linux/processes/spawn.ts';
import { errorCode } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';

/** Commands that take the lock, as they appear in a process's arguments. */
const holders = ['up', 'restore', 'recover'];

/** The open handles of the directories that this process has locked. */
const locked = new Map<string, number>();

/** Does nothing when this process holds the lock already. Throws NodeError 'AlreadyRunning'. */
export function takeLock(paths: NodePaths): void {
  if (locked.has(paths.run)) return;
  requireUnlocked(paths);
  mkdirSync(paths.run, { recursive: true, mode: 0o700 });
  const dir = openSync(paths.run, 'r');
  try {
    lockOpen(dir);
  } catch (error) {
    closeSync(dir);
    throw error;
  }
  locked.set(paths.run, dir);
  writeDurably(paths.lock, String(process.pid));
}

/** The PID of the daemon that uses this data directory. */
export function runningDaemon(paths: Pick<NodePaths, 'lock' | 'run'>): number | undefined {
  const pid = Number(readIfExists(paths.lock) ?? 0);
  return pid > 0 && commandOf(pid, paths.run) === 'up' ? pid : undefined;
}

export function requireUnlocked(paths: NodePaths): void {
  const pid = Number(readIfExists(paths.lock) ?? 0);
  const command = pid > 0 && pid !== process.pid ? commandOf(pid, paths.run) : undefined;
  if (command) {
    throw new NodeError(
      'AlreadyRunning',
      `kontiki ${command} is already running on this host (PID ${pid}); stop it first: kill ${pid}${command === 'up' ? ', or, for the service: systemctl stop kontiki' : ''}`,
    );
  }
}

export function releaseLock(paths: NodePaths): void {
  rmSync(paths.lock, { force: true });
  const dir = locked.get(paths.run);
  if (dir === undefined) return;
  locked.delete(paths.run);
  closeSync(dir);
}

/** The lock belongs to the open file, which flock(1) inherits, so it outlives that command. */
export function lockOpen(dir: number): void {
  const { status, stderr, error } = spawnSync('flock', ['--nonblock', '3'], { stdio: ['ignore', 'ignore', 'pipe', dir] });
  if (error) throw error;
  if (status === 1)
    throw new NodeError('AlreadyRunning', 'another kontiki process is starting on this host: try again in a moment');
  if (status !== 0) throw new NodeError('InvalidConfig', `failed to lock the data directory: ${stderr}`);
}

/**
 * Undefined when the process is gone, or its PID was reused, as after a power failure. The new process may have such an argument
 * too, but only the lock holder keeps the directory open.
 */
function commandOf(pid: number, run: string): string | undefined {
  try {
    const words = (readIfExists(`/proc/${pid}/cmdline`) ?? '').split('\0');
    const command = holders.find((holder) => words.includes(holder));
    return command && hasOpen(pid, run) ? command : undefined;
  } catch (error) {
    if (['ESRCH', 'ENOENT'].includes(errorCode(error) ?? '')) return undefined;
    throw error;
  }
}

function hasOpen(pid: number, dir: string): boolean {
  const { dev, ino } = statSync(dir);
  return readdirSync(`/proc/${pid}/fd`).some((handle) => {
    const open = statSync(`/proc/${pid}/fd/${handle}`, { throwIfNoEntry: false });
    return open?.dev === dev && open.ino === ino;
  });
}
