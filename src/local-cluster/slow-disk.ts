/**
 * Slows a daemon's disk: strace delays the return of each sync. It traces only the threads that use files, so the rest of the
 * daemon keeps its speed. No state is stored: the kernel knows each thread's tracer, and a tracer exits with the daemon.
 */

import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { poll } from '../lib/async/poll.ts';
import { tolerating } from '../lib/errors.ts';
import { systemClock } from '../lib/time/clock.ts';
import { CliError, commandFailed, usageError } from '../machinery/commands/errors.ts';
import { commandOf, type LabPeer, pidOf } from './state/state.ts';

/** The longest delay of one sync. More is refused. */
export const slowDiskMsMax = 60_000;

/** The system's name for the threads of Node.js's pool, which do all work on files, including LevelDB's. */
const poolThread = 'libuv-worker';
/** Writes the log itself while its node is the only member (src/peer/peer.ts). */
const peerThread = 'peer-thread';
const pollMs = 50;
/** Timeout for attaching to and detaching from the daemon. */
const timeoutMs = 60_000;

/**
 * Makes each sync of the peer's daemon take `ms` longer until `healDisk`. Throws CliError 'Usage', 'CommandFailed' or 'NotReady'.
 */
export async function slowDisk(peer: LabPeer, ms: number, isAlone: boolean): Promise<void> {
  const pid = pidOf(peer);
  if (pid === undefined) throw usageError(`${peer.name} is not running`);
  if (tracersOf(pid).size > 0) throw usageError(`the disk of ${peer.name} is already slow; to undo that: kontiki dev heal`);
  await slowSyncs(pid, peer.name, ms, isAlone ? [poolThread, peerThread] : [poolThread]);
}

/** Like `slowDisk`, for any Node.js process. `names` are those of the writing threads. */
export async function slowSyncs(pid: number, name: string, ms: number, names = [poolThread]): Promise<void> {
  const pool = threadsOf(pid).filter((thread) => names.includes(aboutThread(pid, thread, 'comm').trim()));
  // pwrite64 is included because the log syncs with each write. Nothing else writes at a position.
  const calls = 'fsync,fdatasync,pwrite64';
  const inject = `inject=${calls}:delay_exit=${Math.round(ms * 1000)}`;
  const threads = pool.flatMap((thread) => ['-p', String(thread)]);
  const args = ['-qq', '-o', '/dev/null', '-e', `trace=${calls}`, '-e', inject, ...threads];
  const child = spawn('strace', args, { detached: true, stdio: 'ignore' });
  let failure: string | undefined;
  child.on('error', ({ message }) => {
    failure = `failed to start: ${message}`;
  });
  child.on('exit', (code, signal) => {
    failure = `exited: ${signal ?? code}`;
  });
  child.unref();
  await until(`strace did not attach to ${name}`, () => {
    if (failure !== undefined) throw commandFailed(`strace ${failure}`);
    return pool.every((thread) => tracerOf(pid, thread) === child.pid);
  });
}

/** Resolves when the daemon is no longer delayed. Idempotent. Throws CliError 'NotReady'. */
export async function healDisk(peer: LabPeer): Promise<void> {
  const pid = pidOf(peer);
  if (pid !== undefined) await healSyncs(pid, peer.name);
}

export async function healSyncs(pid: number, name: string): Promise<void> {
  for (const tracer of tracersOf(pid)) unlessGone(() => process.kill(tracer, 'SIGTERM'));
  await until(`strace did not detach from ${name}`, () => tracersOf(pid).size === 0);
}

/** The straces that are attached to a process, but not a user's debugger. */
function tracersOf(pid: number): Set<number> {
  const tracers = threadsOf(pid).map((thread) => tracerOf(pid, thread));
  return new Set(tracers.filter((tracer) => tracer > 0 && commandOf(tracer)[0] === 'strace'));
}

/** 0 when the thread is not traced. */
function tracerOf(pid: number, thread: number): number {
  return Number(/^TracerPid:\s*(\d+)$/m.exec(aboutThread(pid, thread, 'status'))?.[1] ?? 0);
}

/** Empty when the process has ended. */
function threadsOf(pid: number): number[] {
  return unlessGone(() => readdirSync(`/proc/${pid}/task`).map(Number)) ?? [];
}

/** Empty when the thread has ended. */
function aboutThread(pid: number, thread: number, file: 'comm' | 'status'): string {
  return unlessGone(() => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8')) ?? '';
}

/** Threads and processes may end at any time. */
function unlessGone<T>(read: () => T): T | undefined {
  return tolerating(['ENOENT', 'ESRCH'], read);
}

async function until(late: string, holds: () => boolean): Promise<void> {
  const isInTime = await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs }, holds);
  if (!isInTime) throw new CliError('NotReady', `${late} within ${timeoutMs / 1000} s`);
}
