/** The daemons of a local cluster. Each starts as on its own host, in the peer's namespace. */

import { spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { stringify } from 'yaml';
import { pathsOf } from '../config/config.ts';
import { daemonTree } from '../daemon/cli.ts';
import { readIfExists, writeDurably } from '../host/linux/durable-file.ts';
import { poll } from '../lib/async/poll.ts';
import { tolerating } from '../lib/errors.ts';
import { logExcerpt } from '../lib/logging/log-text.ts';
import { delay, systemClock } from '../lib/time/clock.ts';
import { readYaml } from '../machinery/bodies/yaml-text.ts';
import { CliError, commandFailed, usageError } from '../machinery/commands/errors.ts';
import { tokenVariable } from '../records/cli.ts';
import { controlClient } from '../rpc/control-client.ts';
import type { DaemonStatus } from '../rpc/messages/status.ts';
import { renewApiBalancer } from './balancer.ts';
import { LabNetwork, podCidr, serviceCidr } from './network.ts';
import { type Setting, withSettings } from './settings.ts';
import { isAlive, type LabPeer, type LabState, peerApiPort, peerPort, pidOf } from './state/state.ts';

const pollMs = 50;
/** Both timeouts are for hung daemons, and much longer than a busy host needs. */
const startTimeoutMs = 180_000;
const stopTimeoutMs = 60_000;

/** What a new node needs to join. */
export interface Joining {
  address: string;
  token: string;
}

/** Changes the node's IP address. Throws CliError 'Usage' while its daemon runs. */
export async function movePeer(state: LabState, peer: LabPeer, address: string): Promise<void> {
  if (isAlive(peer)) throw usageError(`${peer.name} is running; stop it first`);
  await new LabNetwork(state.id).readdress(peer.number, address);
  const config = readYaml(readFileSync(peer.configFile)).value as Record<string, object>;
  // The rest may have been changed by hand.
  writeDurably(peer.configFile, stringify({ ...config, nodeIp: address, api: { ...config.api, address } }));
  peer.address = address;
  await renewApiBalancer(state);
}

/** The local cluster shares a developer's disk, which may be nearly full. No pod should be evicted for that. */
const diskOff = { 'nodefs.available': '0%', 'nodefs.inodesFree': '0%', 'imagefs.available': '0%', 'imagefs.inodesFree': '0%' };

/** `settings` add to or override the keys that the local cluster does not control. */
export function writePeerConfig(state: LabState, peer: LabPeer, address: string, settings: readonly Setting[]): void {
  mkdirSync(peer.dataDir, { recursive: true, mode: 0o700 });
  const config = {
    nodeName: peer.name,
    nodeIp: address,
    dataDir: peer.dataDir,
    peer: { port: peerPort },
    api: { address, port: peerApiPort },
    ...(peer.isWitness && { witness: true }),
    cluster: { podCidr, serviceCidr },
    // The host's manifests directory belongs to the host's own daemon.
    manifestsPath: `${dirname(peer.configFile)}/manifests`,
    // Image GC is off because the disk is shared, too.
    agent: { cgroupRoot: `kontiki-${state.id}/${peer.name}`, imageGCHighThresholdPercent: 100, eviction: { hard: diskOff } },
  };
  writeDurably(peer.configFile, stringify(withSettings(config, settings)));
}

/** The nsenter arguments that run a command in the peer's network and under its host name. */
export function onPeer(state: LabState, { name, number }: LabPeer, command: readonly string[]): string[] {
  const { netnsFile } = new LabNetwork(state.id).peer(number);
  return [`--net=${netnsFile}`, 'unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name, ...command];
}

/** The command line that runs `kontiki` like this process. */
export const ownProgram = () => [process.execPath, ...process.execArgv, process.argv[1] as string];

/** Starts the daemon detached. `join` is for the first start of a joining node. */
export function startPeer(state: LabState, peer: LabPeer, join: Partial<Joining> = {}, program = ownProgram()): void {
  const log = openSync(peer.logFile, 'a', 0o600);
  const { address, token } = join;
  const daemon = [...program, 'up', '--config', peer.configFile, ...(address ? ['--join', address] : [])];
  const env = { ...process.env, ...state.env, ...(token ? { [tokenVariable]: token } : {}) };
  const child = spawn('nsenter', onPeer(state, peer, daemon), { detached: true, stdio: ['ignore', log, log], cwd: '/', env });
  closeSync(log);
  child.on('error', (error) => {
    throw commandFailed(`failed to start nsenter: ${error.message}`);
  });
  child.unref();
  // Each wrapper execs the next, so this becomes the daemon's pid.
  writeDurably(peer.pidFile, String(child.pid));
}

/** Undefined when the daemon does not respond. */
export async function statusOf(peer: LabPeer, timeoutMs = 1_000): Promise<DaemonStatus | undefined> {
  try {
    return await controlClient().callDaemon(pathsOf(peer.dataDir).controlSocket, 'GET /status', undefined, timeoutMs);
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/** Waits until the daemon responds. Throws CliError 'NotReady' with the end of its log when it has died or takes too long. */
export async function statusWhenReady(peer: LabPeer): Promise<DaemonStatus> {
  const deadline = AbortSignal.timeout(startTimeoutMs);
  while (!deadline.aborted && isAlive(peer)) {
    const status = existsSync(pathsOf(peer.dataDir).controlSocket) ? await statusOf(peer) : undefined;
    if (status) return status;
    await delay(systemClock, pollMs);
  }
  const log = logExcerpt((readIfExists(peer.logFile) ?? '').trimEnd().split('\n').slice(-5));
  const what = isAlive(peer) ? `did not become ready within ${startTimeoutMs / 1000} s` : 'exited';
  throw new CliError('NotReady', `the daemon of ${peer.name} ${what}; last lines of ${peer.logFile}:\n${log}`);
}

/** Sends SIGTERM, then SIGKILL after a while. Resolves when the daemon has ended. */
export async function stopPeer(peer: LabPeer, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const pid = pidOf(peer);
  if (pid === undefined) return;
  // A stopped process would not handle SIGTERM.
  await signalPeer(peer, 'SIGCONT');
  trySignal(pid, signal);
  const timeout = AbortSignal.timeout(stopTimeoutMs);
  await poll({ clock: systemClock, intervalMs: pollMs }, () => {
    if (!isAlive(peer)) return true;
    if (timeout.aborted) trySignal(pid, 'SIGKILL');
    return false;
  });
}

/** Signals the daemon, its agent and their helpers, but no containers. Does nothing when the daemon is not running. */
export async function signalPeer(peer: LabPeer, signal: NodeJS.Signals): Promise<void> {
  const pid = pidOf(peer);
  if (pid !== undefined) for (const one of await daemonTree(pid)) trySignal(one, signal);
}

export function trySignal(pid: number, signal: NodeJS.Signals): void {
  tolerating(['ESRCH'], () => process.kill(pid, signal));
}
