/**
 * `POST /portforward/NAMESPACE/POD?port=N`: a TCP connection to a port inside the pod's network namespace, as raw bytes. A process enters
 * the namespace and connects there (pod-connection.pl), because the pod has its own 127.0.0.1. With `to=pod` it connects to the pod's
 * address, like a client in the network, so ports on the pod's loopback stay private. Each side may finish first and still read the other
 * (half-close), and sees a reset when the other one breaks off.
 */
import type { ChildProcess } from 'node:child_process';
import { type Duplex, finished } from 'node:stream';
import { text } from 'node:stream/consumers';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { socketAddress } from '../../host/linux/socket-address.ts';
import { poll } from '../../lib/async/poll.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { failure } from '../../machinery/values/status.ts';
import { ConnectionResetError, withExplicitEof } from '../../protocols/streams/explicit-eof.ts';
import type { ContainerRun } from '../pod-facts/record.ts';
import type { PodWorker } from '../pods/worker.ts';
import { namespacesOf } from '../runtime/sandboxes.ts';
import { isRunEnding } from './targets.ts';

const program = perlProgram('pod-connection.pl');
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
  const { port, hosts, socket, open, failsWithPod } = forward;
  const runs = failsWithPod ? Object.values(worker.record.containers).map(({ current }) => current) : [];
  const running = runs.filter((run): run is ContainerRun => run?.state === 'running');
  const { net = '' } = namespacesOf(worker.pod(), worker.paths);
  const addresses = hosts.map((host) => socketAddress(host, port));
  const args = [program, ...namedArguments({ ...namedCalls('setns', 'prctl'), network: net }, addresses)];
  const child = spawn('perl', args, { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] });
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const kill = () => void child.kill('SIGKILL');
  socket.once('close', kill);
  const refusal = await refusalOf(child);
  if (socket.destroyed) return;
  if (refusal) throw failure(502, 'InternalError', `dial tcp ${hostPort(hosts[0]!, port)}: connect: ${refusal}`);
  const client = open();
  const server = withExplicitEof(child.stdio[3] as Duplex);
  // Data that either side sent before closing may still be in flight when the socket closes.
  socket.off('close', kill);
  finished(client, (error) => error && kill());
  // A reset must not overtake the data.
  const fail = (error: Error) => (client.writable ? client.write('', () => client.destroy(error)) : client.destroy(error));
  server.on('error', fail);
  server.on('end', async () => ((await hasDied(worker, running)) ? fail(new ConnectionResetError()) : client.end()));
  client.pipe(server).pipe(client, { end: false });
  await ended;
}

/** Whether one of the runs has failed, or was stopped with its pod. */
async function hasDied(worker: PodWorker, runs: readonly ContainerRun[]): Promise<boolean> {
  const ending = runs.filter(isRunEnding);
  const isKnown = () => ending.every(({ exit }) => exit);
  await poll({ clock: systemClock, intervalMs: exitPollMs, timeoutMs: exitMsMax }, isKnown);
  return ending.some(({ exit }) => exit?.code !== 0 || worker.terminating);
}

/** Empty: connected. */
async function refusalOf(child: ChildProcess): Promise<string> {
  const failed = new Promise<never>((_resolve, reject) => child.once('error', reject));
  return Promise.race([text(child.stderr!), failed]);
}
