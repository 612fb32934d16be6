/** The agent's side of probe.pl. */
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { Executor } from '../../host/executor.ts';
import { inNetwork } from '../../host/linux/executor/system-calls.ts';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { callNumbers, namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { socketAddress } from '../../host/linux/socket-address.ts';
import type { Family } from '../../lib/net/addresses.ts';
import { NetworkError } from '../errors.ts';

/** The TCP port of the probe's server, which only exists in its own network namespace. */
export const probePort = 4_242;
/** Its port for probes that another node forwards. Traces ignore it, so that their loss never marks a node. */
export const forwardedPort = 4_243;

interface Destination {
  ip: string;
  port: number;
}

export type Outcome = 'ok' | 'small' | 'large' | 'refused';
/** The outcome of each IP address that was probed. */
export type Round = ReadonlyMap<string, Outcome>;

export interface ProbeProcess {
  /** The files of its network namespaces, valid while it runs. */
  readonly namespaces: { client: string; server: string };
  /** Takes effect with the next round. Unless `verbose`, most rounds without a loss are not reported. */
  setTargets(targets: readonly Destination[], verbose: boolean): void;
  /** Resolves with the cause when the process has exited. */
  readonly exited: Promise<string>;
  kill(): void;
}

const program = perlProgram('probe.pl');
const anyAddress = { IPv4: '0.0.0.0', IPv6: '::' } as const;
/** A round takes 2 s. */
const roundTimeoutMs = 10_000;

/** NetworkError 'Network' when it does not start. */
export async function startProbeProcess(families: readonly Family[], onRound: (round: Round) => void): Promise<ProbeProcess> {
  const addresses = families.flatMap((family) =>
    [probePort, forwardedPort].map((port) => socketAddress(anyAddress[family], port)),
  );
  const args = probeArguments('serve', [...callNumbers('unshare'), ...addresses]);
  const child = spawn('perl', args, { env: { ...process.env, LC_ALL: 'C' } });
  // A write to a process that has exited fails; `exited` reports that.
  child.stdin.on('error', () => {});
  const exited = new Promise<string>((resolve) => {
    const stderr = text(child.stderr);
    child.once('error', (error) => resolve(error.message));
    child.once('exit', async (code, signal) => resolve((await stderr).trim() || (signal ?? `exit code ${code}`)));
  });
  const lines = createInterface({ input: child.stdout });
  const ready = new Promise<string>((resolve) => lines.once('line', resolve));
  const [word, server, client] = (await Promise.race([ready, exited])).split(' ');
  if (word !== 'ready') throw new NetworkError('Network', `failed to start the probe process: ${await exited}`);
  let targets: readonly Destination[] = [];
  let sent = '';
  lines.on('line', (line) => onRound(parseRound(line, targets)));
  return {
    namespaces: { client: `/proc/${child.pid}/fd/${client}`, server: `/proc/${child.pid}/fd/${server}` },
    setTargets(next, verbose) {
      targets = next;
      const line = [verbose ? 'verbose' : 'quiet', ...targets.map(encode)].join(' ');
      if (line !== sent) child.stdin.write(`${line}\n`);
      sent = line;
    },
    exited,
    kill: () => void child.kill('SIGKILL'),
  };
}

export interface SingleRound {
  /** Default: the node's network namespace. */
  netnsFile?: string | undefined;
  ips: readonly string[];
  /** Only opens connections to this port. Unset: the addresses are probe servers. */
  port?: number;
  signal: AbortSignal;
}

/** One round in a process of its own. HostError 'CommandFailed'. */
export async function runRound(executor: Executor, { netnsFile, ips, port, signal }: SingleRound): Promise<Round> {
  const targets = ips.map((ip) => ({ ip, port: port ?? probePort }));
  const args = probeArguments(port ? 'connect' : 'probe', targets.map(encode));
  const command: [string, string[]] = netnsFile ? inNetwork(netnsFile, 'perl', args) : ['perl', args];
  return parseRound(await executor.check(...command, { timeoutMs: roundTimeoutMs, signal }), targets);
}

const probeArguments = (mode: 'serve' | 'probe' | 'connect', list: readonly string[]) => [
  program,
  ...namedArguments({ ...namedCalls('clock_gettime'), mode }, list),
];

const encode = ({ ip, port }: Destination) => socketAddress(ip, port);

/** Leaves out addresses that are no longer targets. */
function parseRound(line: string, targets: readonly Destination[]): Round {
  const words = line.trim().split(' ');
  const outcomes = new Map(words.map((word) => word.split('=') as [string, Outcome]));
  return new Map(
    targets.flatMap(({ ip, port }) => {
      const outcome = outcomes.get(socketAddress(ip, port));
      return outcome ? [[ip, outcome] as const] : [];
    }),
  );
}
