/**
 * fallocate(2), SEEK_DATA and FIEMAP, which Node.js lacks. Mounting a volume takes hundreds of calls, so one helper process serves them
 * all and exits when idle. Each rejects with the kernel's code.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { FileHandle } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { getSystemErrorName } from 'node:util';
import { HostError } from '../../../host/errors.ts';
import { namedArguments, preloadProgram } from '../../../host/linux/perl/programs.ts';
import { namedCalls } from '../../../host/linux/perl/system-call-table.ts';
import { ignoring } from '../../../lib/errors.ts';
import type { Extent } from '../protocol/volume-replica.ts';

const program = preloadProgram('sparse-files.pl');
const idleMs = 10_000;

type Command = 'allocate' | 'punch' | 'release' | 'extents';

interface PendingRequest {
  command: Command;
  resolve(results: number[]): void;
  reject(error: Error): void;
}

let running:
  | { child: ChildProcessByStdio<Writable, Readable, null>; pending: PendingRequest[]; timer: NodeJS.Timeout | undefined }
  | undefined;

/** Keeps the content and the size. */
export async function preallocate(file: FileHandle, at: number, length: number): Promise<void> {
  await request('allocate', file, at, length);
}

/** The range reads as zeros afterwards. */
export async function deallocate(file: FileHandle, at: number, length: number): Promise<void> {
  await request('punch', file, at, length);
}

/** See VolumeReplica. */
export async function releaseUnwritten(file: FileHandle): Promise<void> {
  // ZFS has no FIEMAP, and preallocates nothing.
  await request('release', file, 0, (await file.stat()).size).catch(ignoring('ENOTSUP', 'ENOTTY'));
}

/** See VolumeReplica. */
export async function extentsOf(file: FileHandle, at: number, length: number): Promise<Extent[]> {
  const bounds = await request('extents', file, at, length);
  return Array.from({ length: bounds.length / 2 }, (_, index) => ({ from: bounds[2 * index]!, to: bounds[2 * index + 1]! }));
}

function request(command: Command, file: FileHandle, at: number, length: number): Promise<number[]> {
  running ??= start();
  const { child, pending, timer } = running;
  clearTimeout(timer);
  return new Promise((resolve, reject) => {
    pending.push({ command, resolve, reject });
    child.stdin.write(`${command} ${file.fd} ${at} ${length}\n`);
  });
}

function start(): NonNullable<typeof running> {
  const child = spawn('perl', [...program, ...namedArguments({ ...namedCalls('fallocate'), pid: process.pid })], {
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const started = { child, pending: [] as PendingRequest[], timer: undefined as NodeJS.Timeout | undefined };
  const end = (error: Error) => {
    if (running === started) running = undefined;
    for (const { reject } of started.pending.splice(0)) reject(error);
  };
  child.on('error', end);
  child.on('close', (exitCode) => end(new HostError('CommandFailed', `perl exited with ${exitCode}`)));
  // The helper has exited, which is reported above.
  child.stdin.on('error', () => undefined);
  createInterface({ input: child.stdout }).on('line', (line) => {
    const { command, resolve, reject } = started.pending.shift()!;
    const [errno, ...results] = line.split(' ').map(Number);
    const code = errno === 0 ? undefined : getSystemErrorName(-errno!);
    if (code) reject(Object.assign(new Error(`${code}: ${command}`), { code }));
    else resolve(results);
    if (started.pending.length > 0 || running !== started) return;
    started.timer = setTimeout(() => {
      running = undefined;
      child.stdin.end();
    }, idleMs);
    started.timer.unref();
  });
  return started;
}
