/** The parts of a support bundle that need no daemon: versions, the OS, the network and the log. */

import { execFile } from 'node:child_process';
import { existsSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { open, readFile, statfs } from 'node:fs/promises';
import * as os from 'node:os';
import { promisify } from 'node:util';
import { ignoring } from '../../lib/errors.ts';
import { kubernetesVersion, version } from '../../lib/version.ts';
import { commandFailed } from '../terminal/errors.ts';
import type { Part } from './bundle.ts';

/** Older lines of the log are left out. */
const logLinesMax = 10_000;
const logBytesMax = 4 << 20;
/** A program that prints more is listed as not collected. */
const outputBytesMax = 32 << 20;

async function outputOf([program = '', ...args]: readonly string[], signal: AbortSignal): Promise<string> {
  return (await promisify(execFile)(program, args, { signal, killSignal: 'SIGKILL', maxBuffer: outputBytesMax })).stdout;
}

/** None of these prints a key. `wg showconf` and `ip xfrm` would. */
const commands: Record<string, string> = {
  'network/addresses.txt': 'ip -details -statistics address',
  'network/routes-ipv4.txt': 'ip -4 route show table all',
  'network/routes-ipv6.txt': 'ip -6 route show table all',
  'network/rules.txt': 'ip rule',
  'network/neighbours.txt': 'ip neighbour',
  'network/listening.txt': 'ss --listening --numeric --tcp --udp',
  'network/nftables.txt': 'nft list ruleset',
};

export interface LogHints {
  /** The running daemon. */
  pid: number | undefined;
  /** The log of a node of a local cluster. */
  file: string | undefined;
}

export function hostParts(dataDir: string, log: LogHints): Part[] {
  const versions = { kontiki: version, kubernetes: kubernetesVersion, nodejs: process.versions.node };
  return [
    { file: 'versions.json', collect: async () => ({ content: versions }) },
    { file: 'host.json', collect: async () => ({ content: await hostFacts(dataDir) }) },
    { file: 'kontiki.log', collect: async (signal) => ({ content: await readLog(log, signal) }) },
    ...Object.entries(commands).map(
      ([file, command]): Part => ({ file, collect: async (signal) => ({ content: await outputOf(command.split(' '), signal) }) }),
    ),
  ];
}

async function hostFacts(dataDir: string): Promise<object> {
  const release = await readFile('/etc/os-release', 'utf8').catch(ignoring('ENOENT'));
  const disk = await statfs(dataDir).catch(ignoring('ENOENT'));
  return {
    time: new Date().toISOString(),
    hostname: os.hostname(),
    os: /^PRETTY_NAME="?([^"\n]*)/m.exec(release ?? '')?.[1],
    kernel: `${os.release()} ${os.version()}`,
    architecture: os.machine(),
    cgroupVersion: existsSync('/sys/fs/cgroup/cgroup.controllers') ? 2 : 1,
    cpus: os.availableParallelism(),
    loadAverage: os.loadavg(),
    uptimeSeconds: os.uptime(),
    memory: { totalBytes: os.totalmem(), availableBytes: os.freemem() },
    dataDir: disk && { totalBytes: disk.blocks * disk.bsize, freeBytes: disk.bavail * disk.bsize, freeInodes: disk.ffree },
  };
}

const unit = 'kontiki.service';
const unitFiles = ['/etc', '/lib', '/usr/lib'].map((root) => `${root}/systemd/system/${unit}`);
/** The logs of the OpenRC and runit services. */
const serviceLogs = ['/var/log/kontiki.log', '/var/log/kontiki/current'];

const isFile = (path: string) => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/** The daemon and the agent write to the same log. */
async function readLog({ pid, file }: LogHints, signal: AbortSignal): Promise<string> {
  const journal = async (name: string) => {
    const command = ['journalctl', '--unit', name, '--output', 'cat', '--lines', `${logLinesMax}`, '--quiet', '--no-pager'];
    const output = Buffer.from(await outputOf(command, signal));
    return lastLines(output.subarray(-logBytesMax), output.length > logBytesMax);
  };
  if (file) return tailOf(file);
  if (pid !== undefined) {
    const stderr = `/proc/${pid}/fd/2`;
    if (isFile(stderr)) return tailOf(stderr);
    const ownUnit = /\/([^/]+\.service)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1];
    if (ownUnit && readlinkSync(stderr).startsWith('socket:')) return journal(ownUnit);
  } else if (unitFiles.some(isFile)) return journal(unit);
  const serviceLog = serviceLogs.find(isFile);
  if (serviceLog) return tailOf(serviceLog);
  throw commandFailed("no log file or journal found; look where the daemon's output goes, such as syslog");
}

export async function tailOf(file: string): Promise<string> {
  const handle = await open(file);
  try {
    const { size } = await handle.stat();
    const position = Math.max(0, size - logBytesMax);
    const { buffer, bytesRead } = await handle.read({ buffer: Buffer.alloc(size - position), position });
    return lastLines(buffer.subarray(0, bytesRead), position > 0);
  } finally {
    await handle.close();
  }
}

/** A line that was cut is dropped: the scrubber would not recognize half a credential. */
function lastLines(bytes: Buffer, isCut: boolean): string {
  const lines = bytes.toString().split('\n');
  return lines.slice(Math.max(isCut ? 1 : 0, lines.length - logLinesMax - 1)).join('\n');
}
