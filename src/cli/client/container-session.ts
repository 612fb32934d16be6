/** Connects this process to a container, as `kubectl exec` and `kubectl attach` do. */

import { text } from 'node:stream/consumers';
import type WebSocket from 'ws';
import { tryParse } from '../../lib/collections/json.ts';
import { errorMessage } from '../../lib/errors.ts';
import { channels, exitCodeOf, openSocket } from '../../machinery/commands/exec-socket.ts';
import type { Status } from '../../machinery/values/status.ts';
import { commandFailed } from '../terminal/errors.ts';
import type { Api } from './api-access.ts';

export interface SessionRequest {
  pod: string;
  container: string;
  /** If omitted, attaches to the container's own process. */
  command?: readonly string[];
  /** Whether to print the container's output. */
  output: boolean;
  tty: boolean;
  /** Ends the session without an error. */
  signal?: AbortSignal;
}

/** Returns the command's exit code. Throws CliError if it cannot start, or the connection is lost. */
export async function runSession(api: Api, request: SessionRequest): Promise<number> {
  const socket = await connect(api, request);
  const ended = Promise.withResolvers<Status | undefined>();
  const abort = () => socket.terminate();
  const outputs = [process.stdout, process.stderr];
  let releaseInput: (() => void) | undefined;
  let status = '';

  socket.on('open', () => {
    releaseInput = forwardInput(socket, request.tty);
  });
  socket.on('message', (message: Buffer) => {
    const payload = message.subarray(1);
    if (message[0] === channels.status) status += payload.toString();
    else if (request.output) forwardOutput(socket, message[0] === channels.stderr ? process.stderr : process.stdout, payload);
  });
  socket.on('unexpected-response', (_, response) => {
    text(response).then((body) => ended.reject(new Error((tryParse(body) as Status | undefined)?.message ?? body)), ended.reject);
  });
  socket.on('error', ended.reject);
  socket.on('close', () => ended.resolve(tryParse(status) as Status | undefined));
  // Output that cannot be written must not leave the container waiting.
  for (const output of outputs) output.on('error', ended.reject);
  request.signal?.addEventListener('abort', abort);
  if (request.signal?.aborted) abort();

  try {
    return exitCodeOf(await ended.promise);
  } catch (error) {
    if (request.signal?.aborted) return 0;
    throw commandFailed(errorMessage(error), error);
  } finally {
    request.signal?.removeEventListener('abort', abort);
    for (const output of outputs) output.off('error', ended.reject);
    releaseInput?.();
    socket.terminate();
  }
}

function connect({ server, namespace }: Api, { pod, container, command, tty }: SessionRequest): Promise<WebSocket> {
  const query = new URLSearchParams({ container, stdin: 'true', stdout: 'true', stderr: `${!tty}`, tty: `${tty}` });
  for (const word of command ?? []) query.append('command', word);
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}/${command ? 'exec' : 'attach'}?${query}`;
  return openSocket(server, path, ['v5.channel.k8s.io']);
}

function forwardOutput(socket: WebSocket, to: NodeJS.WriteStream, payload: Buffer): void {
  if (to.write(payload) || socket.isPaused) return;
  socket.pause();
  to.once('drain', () => socket.resume());
}

/** Returns a function that restores the terminal. */
function forwardInput(socket: WebSocket, tty: boolean): () => void {
  const { stdin, stdout } = process;
  const send = (channel: number, payload: Buffer, onSent?: () => void) =>
    socket.send(Buffer.concat([Buffer.of(channel), payload]), onSent);
  const sendSize = () => send(channels.resize, Buffer.from(JSON.stringify({ Width: stdout.columns, Height: stdout.rows })));

  if (tty) {
    stdin.setRawMode(true);
    stdout.on('resize', sendSize);
    sendSize();
  }
  stdin.on('data', (chunk: Buffer) => {
    stdin.pause();
    send(channels.stdin, chunk, () => stdin.resume());
  });
  stdin.on('end', () => send(channels.close, Buffer.of(channels.stdin)));

  return () => {
    if (tty) stdin.setRawMode(false);
    stdout.off('resize', sendSize);
    stdin.destroy();
  };
}
