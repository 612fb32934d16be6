/** Streams the output of a command in a pod. */
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { tryParse } from '../../lib/collections/json.ts';
import type { Api } from '../../machinery/commands/api.ts';
import { commandFailed } from '../../machinery/commands/errors.ts';
import { channels, exitCodeOf, openSocket } from '../../machinery/commands/exec-socket.ts';
import { lastLines } from '../../machinery/commands/ssh.ts';
import type { Status } from '../../machinery/values/status.ts';
import { messageBytesMax } from './shell.ts';

/** Pings keep proxies from closing a quiet connection, and make TCP notice a dead one. */
const pingMs = 15_000;

export interface Exec {
  namespace: string;
  pod: string;
  container: string;
  command: readonly string[];
  signal: AbortSignal;
}

export async function* execOutput({ server }: Pick<Api, 'server'>, exec: Exec): AsyncGenerator<Uint8Array> {
  const { namespace, pod, container, command, signal } = exec;
  const query = new URLSearchParams({ container, stdout: 'true', stderr: 'true' });
  for (const word of command) query.append('command', word);
  // Kubernetes before 1.30 lacks version 5.
  const protocols = ['v5.channel.k8s.io', 'v4.channel.k8s.io'];
  const socket = await openSocket(server, `/api/v1/namespaces/${namespace}/pods/${pod}/exec?${query}`, protocols);

  const output = new PassThrough({ highWaterMark: 1 << 20, signal }).on('drain', () => socket.resume());
  const fail = (error: Error) => output.destroy(error);
  let errors = '';
  let status = '';
  socket.on('message', (message: Buffer) => {
    const payload = message.subarray(1);
    if (message[0] === channels.status) status += payload.toString();
    else if (message[0] === channels.stderr) errors = (errors + payload.toString()).slice(-messageBytesMax);
    else if (!output.write(payload)) socket.pause();
  });
  socket.on('unexpected-response', (_, response) => {
    text(response).then((body) => fail(commandFailed((tryParse(body) as Status | undefined)?.message ?? body)), fail);
  });
  socket.on('error', fail);
  socket.on('close', () => output.end());
  const pings = setInterval(() => socket.readyState === socket.OPEN && socket.ping(), pingMs);

  try {
    yield* output;
    const code = exitCodeOf(tryParse(status) as Status | undefined);
    if (code !== 0) throw commandFailed(lastLines(errors) || `the command in pod ${pod} exited with ${code}`);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    clearInterval(pings);
    socket.terminate();
  }
}
