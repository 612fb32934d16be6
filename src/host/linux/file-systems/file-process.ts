/** One process of file-calls.pl. It keeps its parent alive only while it starts. */
import { constants } from 'node:fs';
import type { Socket } from 'node:net';
import { KontikiError } from '../../../lib/errors.ts';
import { FrameReader } from '../../../lib/streams/frames.ts';
import { listOf, partsOf } from '../executor/executor-protocol.ts';
import { namedArguments, perlProgram } from '../perl/programs.ts';
import { namedCalls } from '../perl/system-call-table.ts';
import { spawn } from '../processes/spawn.ts';

export type Request = readonly (string | Uint8Array)[];

export interface FileProcess {
  readonly hasEnded: boolean;
  /** One at a time. Rejects with 'FileProcessLost' when the process ends. */
  request(request: Request): Promise<Buffer[]>;
  kill(): void;
}

export async function startFileProcess(): Promise<FileProcess> {
  const args = namedArguments({ ...namedCalls('prctl', 'statx', 'statfs', 'fsync', 'mount'), O_NOFOLLOW: constants.O_NOFOLLOW });
  // A process that cannot be killed must not hold the service's log open.
  const child = spawn('perl', [perlProgram('file-calls.pl'), ...args], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: { ...process.env, LC_ALL: 'C' },
  });
  let reply = Promise.withResolvers<Buffer[]>();
  let hasEnded = false;

  function end(why: string): void {
    hasEnded = true;
    reply.reject(new KontikiError('FileProcessLost', `the process for file system calls has ended: ${why}`));
  }
  child.on('error', (error) => end(error.message));
  child.once('exit', (code, signal) => end(signal ?? `exit code ${code}`));
  child.stdin.on('error', (error) => end(error.message));

  // Each request limits the size of its reply.
  const reader = new FrameReader(Number.POSITIVE_INFINITY, (message) => reply.resolve(partsOf(message)));
  child.stdout.on('data', (chunk: Buffer) => reader.push(chunk));

  await reply.promise;
  for (const handle of [child, child.stdin as Socket, child.stdout as Socket]) handle.unref();

  return {
    get hasEnded() {
      return hasEnded;
    },
    request(request) {
      reply = Promise.withResolvers();
      child.stdin.write(listOf(request));
      return reply.promise;
    },
    kill() {
      hasEnded = true;
      child.kill('SIGKILL');
    },
  };
}
