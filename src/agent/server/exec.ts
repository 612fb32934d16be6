/**
 * `POST /exec/…`: runs a command in a container. Its standard streams are pipes, or a terminal. When the client disconnects, a terminal
 * is hung up. A command without one gets the end of its input and runs on, as in Kubernetes: some clients have no other way to end the
 * input of an upload.
 */

import type { Readable, Writable } from 'node:stream';
import { spawnWithPipes } from '../../host/linux/processes/piped-process.ts';
import { tryParse } from '../../lib/collections/json.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Status } from '../../machinery/values/status.ts';
import { channels, type Frame } from '../../protocols/streams/stream-frames.ts';
import { type CommandLines, type ExecCommand, prepareExec } from '../runtime/exec.ts';
import { exitStatus, type FrameSocket, failureStatus } from './frame-socket.ts';
import type { ExecRequest } from './sessions.ts';
import type { Size } from './terminal-size.ts';

/** The time that a command has after a hang-up. */
const graceMs = 1_000;
const messageBytesMax = 0xffff;
const killedCode = 137;
/** The output that is discarded after the client has left. Then the pipe is closed, so that `tail -f` and `yes` end by SIGPIPE. */
const discardedBytesMax = 1024 * 1024;

export interface ExecOptions {
  runtime: CommandLines;
}

/** Resolves when the session is over and its process has ended. */
export async function serveExec(options: ExecOptions, request: ExecRequest, socket: FrameSocket, head: Buffer): Promise<void> {
  let exec: ExecCommand | undefined;
  try {
    exec = await prepareExec(options.runtime, request.target, request.argv, { tty: request.tty });
    await (request.tty ? onTerminal(exec, request, socket, head) : onPipes(exec, request, socket, head));
  } catch (error) {
    socket.finish(failureStatus(errorMessage(error)));
  } finally {
    await exec?.cleanUp();
  }
}

async function onPipes(exec: ExecCommand, request: ExecRequest, socket: FrameSocket, head: Buffer): Promise<void> {
  const { stdin, stdout, stderr, exited } = await spawnWithPipes(exec.command, exec.args, { hasInput: request.stdin });
  stdin?.on('error', () => {}); // The program closed its input, so further input is dropped.
  socket.resumeWith(stdin);
  const clientLeft = new Promise<void>((resolve) => socket.listen(head, (frame) => takeInput(frame, stdin), resolve));
  void clientLeft.then(() => stdin?.end());

  const outputSent = Promise.all([
    request.stdout ? pump(stdout, channels.stdout, socket) : stdout.resume(),
    request.stderr ? pump(stderr, channels.stderr, socket) : stderr.resume(),
  ]);
  const status = statusOf(exec, request, (await exited) ?? killedCode);
  // Later, the command's pid may be that of another process.
  await exec.cleanUp();

  // A child may still write, as in `dump > >(xz)`. No timeout can tell that from a daemon, so this waits like containerd.
  await Promise.race([outputSent, clientLeft]);
  socket.finish(status);
}

/** The runtime's own failure is no exit code of the command. A killed command's pid file may be gone with its pod. */
function statusOf(exec: ExecCommand, { argv }: ExecRequest, exitCode: number): Status {
  if (exitCode === 0 || exitCode === killedCode || exec.began()) return exitStatus(exitCode);
  return failureStatus(`OCI runtime exec failed: unable to start container process ${JSON.stringify(argv[0])}`);
}

/** Passes a frame of input to a program. False: wait for `drain`. */
export function takeInput(frame: Frame, stdin: Writable | null | undefined): boolean {
  if (frame.channel === channels.stdin && stdin?.writable) return stdin.write(Buffer.from(frame.payload));
  if (frame.channel === channels.close && frame.payload[0] === channels.stdin) stdin?.end();
  return true;
}

/** Copies an output stream at the client's speed. */
export async function pump(source: Readable, channel: number, socket: FrameSocket): Promise<void> {
  let discardedBytes = 0;
  for await (const chunk of source as AsyncIterable<Buffer>) {
    if (!socket.isClosed && !socket.send(channel, chunk)) await socket.drained();
    if (socket.isClosed) discardedBytes += chunk.length;
    if (discardedBytes > discardedBytesMax) return;
  }
}

async function onTerminal(exec: ExecCommand, request: ExecRequest, socket: FrameSocket, head: Buffer): Promise<void> {
  const { stdin, stdout, stderr, exited } = await spawnWithPipes(exec.command, exec.args, { hasInput: true });
  const terminal = stdin!;
  terminal.on('error', () => {}); // The command has ended, so further input is dropped.
  socket.resumeWith(terminal);
  socket.listen(
    head,
    (frame) => !terminal.writable || terminal.write(terminalMessages(frame, request)),
    () => hangUp(exec, terminal),
  );

  // Standard error has only the runtime's own errors.
  const outputs = [stdout, stderr].map((output) => (request.stdout ? pump(output, channels.stdout, socket) : output.resume()));
  const [exitCode] = await Promise.all([exited, ...outputs]);
  socket.finish(statusOf(exec, request, exitCode ?? killedCode));
}

/** A client's frame in the format of exec-terminal.pl. Empty if it is neither input nor a size. */
function terminalMessages({ channel, payload }: Frame, request: ExecRequest): Buffer {
  const header = (first: number, second: number) => Buffer.from([first >> 8, first, second >> 8, second]);

  const size = channel === channels.resize ? parseSize(payload) : undefined;
  if (size) return header(size.rows, size.columns);

  const parts: Buffer[] = [];
  const input = channel === channels.stdin && request.stdin ? payload : Buffer.alloc(0);
  for (let start = 0; start < input.length; start += messageBytesMax) {
    const part = input.subarray(start, start + messageBytesMax);
    parts.push(header(0, part.length), part);
  }
  return Buffer.concat(parts);
}

/** The client has disconnected: hangs up the terminal, then kills what still runs in the container. */
function hangUp(exec: ExecCommand, terminal: Writable): void {
  void exec
    .willEnd()
    .catch(() => undefined)
    .then(() => terminal.end());
  setTimeout(() => void exec.cleanUp().catch(() => undefined), graceMs).unref();
}

/** Parses a resize frame; undefined when it is invalid. */
export function parseSize(payload: Buffer): Size | undefined {
  const { Width, Height } = (tryParse(payload.toString('utf8')) ?? {}) as { Width?: number; Height?: number };
  const valid = (n: unknown): n is number => typeof n === 'number' && n >= 1 && n < 65_536;
  return valid(Width) && valid(Height) ? { columns: Math.floor(Width), rows: Math.floor(Height) } : undefined;
}
