/**
 * `POST /portforward/NAMESPACE/POD?port=N&uid=UID`: a TCP connection to a port inside the pod's network namespace, as raw bytes. Its socket
 * is created there, because the pod has its own 127.0.0.1. With `to=pod` it connects to the pod's address, like a client in the network,
 * so ports on the pod's loopback stay private. Each side may finish first and still read the other (half-close), and sees a reset when
 * the other one breaks off.
 */
import { once } from 'node:events';
import { type Duplex, finished } from 'node:stream';
import { getSystemErrorMessage } from 'node:util';
import { NamespaceSocket } from '../../host/linux/namespace-socket.ts';
import { poll } from '../../lib/async/poll.ts';
import { familyOf, hostPort } from '../../lib/net/addresses.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { failure } from '../../machinery/values/status.ts';
import { ConnectionResetError } from '../../protocols/streams/explicit-eof.ts';
import type { ContainerRun } from '../pod-facts/record.ts';
import type { PodWorker } from '../pods/worker.ts';
import { namespacesOf } from '../runtime/sandboxes.ts';
import { isRunEnding } from './targets.ts';

/** When a pod is deleted, its address may go before the rest of its response has arrived. Only a probe ends that connection. */
const keepalive = { enable: true, initialDelay: 10_000, interval: 1_000, count: 9 };
const exitPollMs = 20;
/** A container whose exit code takes longer counts as failed. */
const exitMsMax = 5_000;

export interface PortForward {
  port: number;
  /** Tried one after the other. */
  hosts: readonly string[];
  socket: Duplex;
  /** Called when the port has accepted the connection. Returns its bytes, from and to `socket`. */
  open(): Duplex;
  /** Whether the death of a container resets the connection. The kernel closes it like that of a server that has finished. */
  failsWithPod?: boolean;
}

/** Resolves when the connection is over. StatusError 502 if nothing listens; then `open` was not called. */
export async function servePortForward(worker: PodWorker, forward: PortForward): Promise<void> {
  const runs = forward.failsWithPod ? Object.values(worker.record.containers).map(({ current }) => current) : [];
  const running = runs.filter((run): run is ContainerRun => run?.state === 'running');
  const server = await connectInPod(namespacesOf(worker.pod(), worker.paths).net, forward);
  if (!server) return;

  const client = forward.open();
  // Data that either side sent before closing may still be in flight when the socket closes.
  finished(client, (error) => error && server.destroy());
  // A client may leave after its half-close. A silent server would keep the connection forever.
  server.once('finish', () => finished(forward.socket, { writable: false }, () => client.destroy()));
  // A reset must not overtake the data.
  const reset = () => {
    const fail = () => client.destroy(new ConnectionResetError());
    if (client.writable) client.write('', fail);
    else fail();
  };
  server.on('error', reset);
  server.on('end', async () => (server.wasReset || (await hasDied(worker, running)) ? reset() : client.end()));
  client.pipe(server).copyTo(client);
  await new Promise((resolve) => server.once('close', resolve));
}

/** Undefined if the client has left meanwhile. */
async function connectInPod(
  network: string | undefined,
  { hosts, port, socket }: PortForward,
): Promise<NamespaceSocket | undefined> {
  let server: NamespaceSocket | undefined;
  let refusal: string | undefined;
  const cancel = () => server?.destroy(new Error('the client has left'));
  socket.once('close', cancel);
  try {
    for (const host of hosts) {
      if (socket.destroyed) break;
      try {
        server = new NamespaceSocket(network, familyOf(host));
        await once(server.connect({ host, port }), 'connect');
        return server.setNoDelay().setKeepAlive(keepalive);
      } catch (error) {
        refusal ??= refusalOf(error as NodeJS.ErrnoException);
      }
    }
  } finally {
    socket.off('close', cancel);
  }
  if (socket.destroyed) return undefined;
  throw failure(502, 'InternalError', `dial tcp ${hostPort(hosts[0]!, port)}: connect: ${refusal}`);
}

function refusalOf({ code, errno, syscall, message }: NodeJS.ErrnoException): string {
  if (errno && syscall === 'connect') return getSystemErrorMessage(errno);
  // A namespace's file is unmounted before it is deleted.
  return code === 'ENOENT' || code === 'EINVAL' ? 'the pod no longer exists' : message;
}

/** Whether one of the runs has failed, or was stopped with its pod. */
async function hasDied(worker: PodWorker, runs: readonly ContainerRun[]): Promise<boolean> {
  const ending = runs.filter(isRunEnding);
  const isKnown = () => ending.every(({ exit }) => exit);
  await poll({ clock: systemClock, intervalMs: exitPollMs, timeoutMs: exitMsMax }, isKnown);
  return ending.some(({ exit }) => exit?.code !== 0 || worker.terminating);
}
