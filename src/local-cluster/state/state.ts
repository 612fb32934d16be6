/** The description of a local cluster, stored in its directory. */

import { resolve } from 'node:path';
import { readIfExists, writeDurably } from '../../host/linux/durable-file.ts';
import * as shape from '../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../lib/files/stored-file.ts';
import { CliError, usageError } from '../../machinery/commands/errors.ts';

export interface LabPeer {
  number: number;
  name: string;
  dataDir: string;
  configFile: string;
  logFile: string;
  /** Holds the daemon's process id. Each peer has its own file, because commands may run at the same time. */
  pidFile: string;
  /** The port on 127.0.0.1 that forwards to this peer's API. */
  localPort: number;
  /** Set by `kontiki dev move`. */
  address?: string;
  /** A witness only votes and has no Node. */
  isWitness?: true;
  /** The mount point of the peer's own disk, which holds its data directory. Undefined when it shares the host's disk. */
  disk?: string;
}

export interface LabState {
  /** The name of this cluster's namespaces and cgroups. */
  id: string;
  dir: string;
  /** The load balancer's port on 127.0.0.1. */
  port: number;
  balancerPid?: number;
  /** True during creation and removal. If found later, that was interrupted and the remains are unusable. */
  unfinished?: boolean;
  /** Environment variables for all daemons. */
  env?: Record<string, string>;
  peers: LabPeer[];
}

const format: FileFormat = {
  shape: shape.object({
    id: shape.string,
    dir: shape.string,
    port: shape.number,
    peers: shape.list(shape.object({ number: shape.number, name: shape.string, dataDir: shape.string })),
  }),
  fix: 'repair it, or reboot the host to stop the local cluster, and delete its directory',
};

export const labDirDefault = '.kontiki';
export const peerApiPort = 6443;
export const peerPort = 7420;

export function labId(dir: string): string {
  // Loaded here, because it is a tenth of a command's start, and few commands need it.
  const { createHash } = process.getBuiltinModule('node:crypto');
  return createHash('sha256').update(resolve(dir)).digest('hex').slice(0, 6);
}

export function kubeconfigOf(state: Pick<LabState, 'dir'>): string {
  return `${state.dir}/kubeconfig`;
}

const stateFile = (dir: string) => `${resolve(dir)}/lab.json`;

/** Throws CliError 'NoLab'. */
export function readLab(dir: string): LabState {
  const text = readIfExists(stateFile(dir));
  if (text === undefined)
    throw new CliError('NoLab', `there is no local cluster in ${resolve(dir)}; start one with: kontiki dev up`);
  return parseStored<LabState>(stateFile(dir), text, format);
}

export function labExists(dir: string): boolean {
  return readIfExists(stateFile(dir)) !== undefined;
}

export function saveLab(state: LabState): void {
  writeDurably(stateFile(state.dir), `${JSON.stringify(state, null, 2)}\n`);
}

/** Throws CliError 'Usage' with the existing numbers. */
export function peerOf(state: LabState, text: string): LabPeer {
  const peer = state.peers.find((candidate) => String(candidate.number) === text || candidate.name === text);
  if (!peer) throw usageError(`there is no node ${text}; valid nodes: ${state.peers.map((one) => one.number).join(', ')}`);
  return peer;
}

/** A process's command line as arguments; empty when it has ended. */
export function commandOf(pid: number): string[] {
  return (readIfExists(`/proc/${pid}/cmdline`) ?? '').split('\0').filter(Boolean);
}

/** The daemon's process id; undefined when it does not run. Another program may have got that id since. */
export function pidOf(peer: LabPeer): number | undefined {
  const pid = Number(readIfExists(peer.pidFile) ?? 0);
  if (!(pid > 0)) return undefined;
  const command = commandOf(pid);
  // While a process replaces its program (nsenter by the daemon), its command line is empty for a moment, like that of a dead
  // process.
  const runs = command.length === 0 ? isRunning(pid) : command.includes(peer.configFile);
  return runs ? pid : undefined;
}

/**
 * False for a zombie. A process whose main thread has exited holds its files, and so the data directory, until all its threads
 * exit: disk I/O may block them for seconds.
 */
function isRunning(pid: number): boolean {
  const stat = readIfExists(`/proc/${pid}/stat`);
  if (stat === undefined) return false;
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, threads] = [fields[0], Number(fields[17])];
  return (state !== 'Z' && state !== 'X') || threads > 1;
}

export function isAlive(peer: LabPeer): boolean {
  return pidOf(peer) !== undefined;
}
