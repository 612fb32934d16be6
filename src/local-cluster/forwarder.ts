/**
 * Forwards the cluster's ports to 127.0.0.1: a separate process watches Services and Gateways, and starts a balancer for each
 * port that they expose on the nodes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import type { Server } from 'node:net';
import { poll } from '../lib/async/poll.ts';
import { createLogger } from '../lib/logging/logger.ts';
import { systemRandom } from '../lib/random.ts';
import { systemClock } from '../lib/time/clock.ts';
import { Informer } from '../machinery/client/informer.ts';
import { CliError } from '../machinery/commands/errors.ts';
import { nodes as nodeResource, services as serviceResource } from '../machinery/resources/resources.ts';
import { labClient } from './api.ts';
import { balance, listenLocally, portOf } from './balancer.ts';
import {
  endpointKey,
  localPorts,
  type OpenPort,
  openPortsMax,
  readPorts,
  type ServedPort,
  savePorts,
  servedPorts,
} from './state/ports.ts';
import { commandOf, type LabState } from './state/state.ts';

const pollMs = 50;
const timeoutMs = 60_000;
/** The delay before restarting a balancer that has exited. */
const pauseMs = 1_000;

/** Runs until the signal. */
export async function forwardPorts(state: LabState, signal: AbortSignal): Promise<void> {
  const logger = createLogger('dev', 'info');
  const client = labClient(state);
  const options = { client, clock: systemClock, random: systemRandom, logger };
  const services = new Informer({ ...options, resource: serviceResource });
  const nodes = new Informer({ ...options, resource: nodeResource });
  const open = new Map<string, OpenPort & { balancer: ChildProcess }>();
  const before = new Map(readPorts(state)?.ports.map((one) => [endpointKey(one), one.localPort]));
  let wake = () => {};
  let changed = Promise.resolve();
  const notify = () => wake();

  const openOne = async (served: ServedPort) => {
    const endpoint = endpointKey(served);
    const server = await firstFree([before.get(endpoint) ?? [], localPorts(served.port)].flat());
    if (!server)
      return logger.warn({ place: endpoint }, 'cannot forward a cluster port to this host: no free port near it on 127.0.0.1');
    const localPort = portOf(server);
    const balancer = balance(state, [server], { ...served, mortal: true });
    before.set(endpoint, localPort);
    open.set(endpoint, { ...served, localPort, balancer });
    balancer.once('exit', () => {
      if (open.get(endpoint)?.balancer !== balancer) return;
      open.delete(endpoint);
      systemClock.setTimer(pauseMs, notify);
    });
  };

  for (const informer of [services, nodes]) {
    informer.onChange(notify);
    void informer.start(signal);
  }
  signal.addEventListener('abort', notify);
  while (!signal.aborted) {
    changed = new Promise((resolve) => {
      wake = resolve;
    });
    const served = servedPorts(services.list(), nodes.list());
    if (served.length > openPortsMax)
      logger.warn({ ports: served.length, openPortsMax }, 'too many cluster ports: only some are forwarded to 127.0.0.1');
    const wanted = new Map(served.slice(0, openPortsMax).map((one) => [endpointKey(one), one]));
    // Before the first lists, previously open ports are not known to be gone.
    for (const [endpoint, { balancer }] of open) {
      if (wanted.has(endpoint) || !services.isSynced || !nodes.isSynced) continue;
      open.delete(endpoint);
      balancer.kill();
    }
    for (const [endpoint, served] of wanted) if (!open.has(endpoint)) await openOne(served);
    try {
      savePorts(state, { pid: process.pid, ports: [...open.values()].map(({ balancer: _, ...port }) => port) });
    } catch (error) {
      // The disk may be full. The ports stay open.
      logger.warn({ error }, 'failed to write the list of forwarded ports; retrying');
      systemClock.setTimer(pauseMs, notify);
    }
    await changed;
  }
  client.close();
  const balancers = [...open.values()].map(({ balancer }) => balancer);
  open.clear();
  await Promise.all(balancers.map((balancer) => balancer.kill() && once(balancer, 'exit')));
}

async function firstFree(ports: readonly number[]): Promise<Server | undefined> {
  for (const port of ports) {
    const server = await listenLocally(port);
    if (server) return server;
  }
  return undefined;
}

/** The process id of the cluster's forwarder, if it runs. */
function forwarderOf(state: LabState): number | undefined {
  const pid = readPorts(state)?.pid;
  const command = pid === undefined ? [] : commandOf(pid);
  return command.includes('forward') && command.includes(state.dir) ? pid : undefined;
}

/** Resolves when the Ingress ports are open. Does nothing if it already runs. Throws CliError 'NotReady'. */
export async function startForwarder(state: LabState): Promise<void> {
  if (forwarderOf(state) !== undefined) return;
  const log = openSync(`${state.dir}/balancer.log`, 'a', 0o600);
  const command = [...process.execArgv, process.argv[1] as string, 'dev', 'forward', '--dir', state.dir];
  const child = spawn(process.execPath, command, { detached: true, stdio: ['ignore', log, log], cwd: '/' });
  closeSync(log);
  child.unref();

  const isForwarding = () => readPorts(state)?.pid === child.pid;
  await poll({ clock: systemClock, intervalMs: pollMs, timeoutMs }, () => isForwarding() || child.exitCode !== null);
  if (!isForwarding())
    throw new CliError('NotReady', `failed to forward the cluster's ports to this host; see ${state.dir}/balancer.log`);
}

/** Resolves when all ports are closed. Idempotent. */
export async function endForwarder(state: LabState): Promise<void> {
  const pid = forwarderOf(state);
  if (pid === undefined) return;
  process.kill(pid, 'SIGTERM');
  const timeout = AbortSignal.timeout(timeoutMs);
  await poll({ clock: systemClock, intervalMs: pollMs }, () => {
    if (forwarderOf(state) === undefined) return true;
    if (timeout.aborted) process.kill(pid, 'SIGKILL');
    return false;
  });
}
