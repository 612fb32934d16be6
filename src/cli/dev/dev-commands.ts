/** `kontiki dev`: a local cluster on one host, with fault injection. Commands load their own dependencies lazily. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { readGivenToken } from '../../cluster/membership/cli.ts';
import { pathsOf } from '../../config/config.ts';
import { configVariable } from '../../config/linux/load.ts';
import { daemonTree } from '../../daemon/cli.ts';
import { fillDisk, freeDisk } from '../../local-cluster/disk.ts';
import { LabNetwork } from '../../local-cluster/network.ts';
import {
  movePeer,
  onPeer,
  signalPeer,
  startPeer,
  statusOf,
  statusWhenReady,
  stopPeer,
  trySignal,
} from '../../local-cluster/peers.ts';
import { healDisk, slowDisk, slowDiskMsMax } from '../../local-cluster/slow-disk.ts';
import { run } from '../../local-cluster/state/commands.ts';
import { readOwnLab } from '../../local-cluster/state/ownership.ts';
import { readPorts } from '../../local-cluster/state/ports.ts';
import {
  isAlive,
  type LabPeer,
  type LabState,
  labDirDefault,
  labExists,
  peerOf,
  pidOf,
  readLab,
} from '../../local-cluster/state/state.ts';
import { startedAgent } from '../client/agent-start.ts';
import { nameHelp } from '../images/image-text.ts';
import { type GivenToken, joiningOf } from '../nodes/joining.ts';
import { roleText } from '../nodes/status-text.ts';
import { commandLogger } from '../terminal/command-logger.ts';
import { usageError } from '../terminal/errors.ts';
import { print, say, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import type { UpOptions } from './dev-up.ts';
import { peersOf } from './peer-count.ts';

/** A daemon whose main thread hangs for 30 s exits anyway. */
const stallMsMax = 600_000;

interface DirOption {
  dir: string;
}

export function addDevCommands(program: Command): void {
  // This is for "shell"; the groups below inherit it.
  program.enablePositionalOptions();
  const dev = program
    .command('dev')
    .topic('Development', 1)
    .description('run a local multi-node cluster on this Linux host, and inject faults');
  const command = (usage: string, description: string) =>
    dev.command(usage).description(description).option('--dir <directory>', 'directory of the local cluster', labDirDefault);
  const nodeCommand = (verb: string, description: string, action: (name: string, dir: string) => Promise<void> | void) =>
    command(`${verb} <node>`, description)
      .runs('linux')
      .action((name: string, { dir }: DirOption) => action(name, dir));

  command('up', 'start or repair the local cluster. Waits until its nodes are Ready')
    .option('--nodes <number>', 'number of nodes; default: 3')
    .option('--witness', 'make the last node a witness: for example, two nodes and a tiebreaker')
    .option('--disk <MiB>', 'give each node an in-memory disk of this size, for "dev fill"')
    .option('--config <file>', 'extra configuration for all nodes of a new cluster')
    .option('--no-ports', "do not forward the nodes' ports to 127.0.0.1")
    .option('--docker', 'run the nodes as Docker or Podman containers; needs no root')
    .runs('linux')
    .examples('kontiki dev up', 'kontiki dev up --nodes 5')
    .action(async ({ nodes, ...others }: UpOptions & { nodes?: string; docker?: boolean }) => {
      const options = { ...others, peers: nodes };
      if (!options.docker) return (await import('./dev-up.ts')).devUp(options);
      const { ContainerCluster, containerEngine } = await import('./containers.ts');
      const made = new ContainerCluster(containerEngine(), options.dir).up(peersOf(options.peers));
      say(`export KUBECONFIG=${await withProgress('starting containers', made)}`);
    });
  command('down', 'stop the local cluster and delete all its data')
    .runs('linux')
    .examples('kontiki dev down')
    .action(async ({ dir }: DirOption) => {
      if (!labExists(dir)) {
        const { ContainerCluster } = await import('./containers.ts');
        const cluster = ContainerCluster.in(dir);
        cluster?.down();
        return say(cluster ? 'removed' : `there is no local cluster in ${resolve(dir)}`);
      }
      const [{ withLabLock }, { destroyLab }] = await Promise.all([import('./dev-up.ts'), import('../../local-cluster/lab.ts')]);
      const destroying = withLabLock(dir, () => destroyLab(readOwnLab(dir), commandLogger()));
      await withProgress('stopping the local cluster', destroying);
      say('removed');
    });
  withOutput(command('ports', 'list the ports on 127.0.0.1 that are forwarded to the cluster'))
    .runs('linux')
    .examples('kontiki dev ports')
    .action(ports);
  dev
    .command('forward', { hidden: true })
    .requiredOption('--dir <directory>')
    .action(async ({ dir }: DirOption) => {
      const { forwardPorts } = await import('../../local-cluster/forwarder.ts');
      const stopping = new AbortController();
      process.once('SIGTERM', () => stopping.abort(new Error('the cluster is stopping')));
      return forwardPorts(readLab(dir), stopping.signal);
    });
  withOutput(command('status', 'list the nodes of the local cluster'))
    .runs('linux')
    .examples('kontiki dev status')
    .action(status);
  nodeCommand('kill', "kill a node's daemon and agent with SIGKILL", kill).examples('kontiki dev kill 1');
  nodeCommand('stop', 'stop a node gracefully. Its containers keep running', (name, dir) =>
    withProgress(`stopping ${name}`, stopPeer(peerIn(name, dir), 'SIGTERM')),
  ).examples('kontiki dev stop 2');
  command('start <node>', 'start a node that was stopped or killed')
    .option('--join <address>', 'as for kontiki up')
    .option('--token-file <file>', 'as for kontiki up')
    .option('--token <token>', 'as for kontiki up')
    .runs('linux')
    .examples('kontiki dev start 2')
    .action(async (name: string, { dir, ...options }: DirOption & GivenToken & { join?: string }) => {
      const state = readLab(dir);
      const peer = peerOf(state, name);
      if (isAlive(peer)) throw usageError(`${peer.name} is already running (process ${pidOf(peer)})`);
      const { address, token, tokenFile } = joiningOf(options, process.env) ?? {};
      startPeer(state, peer, { address, token: tokenFile === undefined ? token : await readGivenToken(tokenFile) });
      await withProgress(`starting ${peer.name}`, statusWhenReady(peer));
    });
  command('move <node> <address>', 'give a stopped node another IP address in 10.77.0.0/24')
    .runs('linux')
    .examples('kontiki dev move 2 10.77.0.42')
    .action(async (name: string, address: string, { dir }: DirOption) => {
      const state = readLab(dir);
      await movePeer(state, peerOf(state, name), address);
    });
  nodeCommand('pause', "freeze a node's daemon and agent", (name, dir) => signalPeer(runningPeer(name, dir), 'SIGSTOP')).examples(
    'kontiki dev pause 1',
  );
  nodeCommand('resume', 'resume a paused node', (name, dir) => signalPeer(runningPeer(name, dir), 'SIGCONT')).examples(
    'kontiki dev resume 1',
  );
  command('stall <node> <ms>', "block the main thread of a node's daemon, but not its peer thread")
    .runs('linux')
    .examples('kontiki dev stall 1 5000')
    .action(stall);
  nodeCommand('fill', "fill a node's disk. Requires a cluster started with --disk", (name, dir) =>
    fillDisk(peerIn(name, dir)),
  ).examples('kontiki dev fill 2');
  nodeCommand('free', 'free the disk space taken by fill', (name, dir) => freeDisk(peerIn(name, dir))).examples(
    'kontiki dev free 2',
  );
  command('cut <nodes>', 'partition the network. 1,2 isolates these nodes from all others; 1:2 only from each other')
    .option('--one-way', 'drop only packets that these nodes send (with 1:2, from 1 to 2)')
    .runs('linux')
    .examples('kontiki dev cut 1', 'kontiki dev cut 1:2 --one-way')
    .action(cut);
  command('slow-disk <node>', "delay every fsync of a node's daemon. Requires strace")
    .requiredOption('--ms <number>', 'delay of each fsync, in milliseconds')
    .runs('linux')
    .examples('kontiki dev slow-disk 1 --ms 200')
    .action(async (name: string, { dir, ms }: DirOption & { ms: string }) => {
      if (!(Number(ms) > 0 && Number(ms) <= slowDiskMsMax)) throw usageError(`--ms must be a number from 1 to ${slowDiskMsMax}`);
      const lab = readLab(dir);
      await slowDisk(peerOf(lab, name), Number(ms), lab.peers.length === 1);
    });
  command('heal', 'undo all network partitions and slow disks').runs('linux').examples('kontiki dev heal').action(heal);
  // The arguments after the node belong to the inner command.
  command('shell <node> [command...]', 'run a shell or a command on a node')
    .passThroughOptions()
    .runs('linux')
    .examples('kontiki dev shell 1', 'kontiki dev shell 2 df -h')
    .action((peer: string, words: string[], { dir }: DirOption) => shell(peer, innerCommand(words, dir)));
  command('load <image>', 'load an image from Docker, Podman or an archive into every node')
    .runs('linux')
    .examples('kontiki dev load web:1.0')
    .action(async (image: string, { dir }: DirOption) => {
      const { loadImage } = await import('./load.ts');
      const peers = await withProgress(`loading ${image}`, loadImage(image, dir));
      say(`${image} is on ${peers.join(', ')}`);
    });
  const image = dev.command('image').description('manage the container images on all nodes');
  image
    .command('import <file>')
    .description('import an OCI or Docker archive into every node. - is standard input')
    .option('--name <name>', nameHelp)
    .option('--dir <directory>', 'directory of the local cluster', labDirDefault)
    .runs('linux')
    .examples('kontiki dev image import web.tar --name web:1.0')
    .action(async (file: string, { dir, name }: DirOption & { name?: string }) => {
      const { importImage } = await import('../images/image-commands.ts');
      const alive = readLab(dir).peers.filter((peer) => isAlive(peer) && !peer.isWitness);
      const sockets = await Promise.all(alive.map((peer) => startedAgent(pathsOf(peer.dataDir))));
      await withProgress(`importing ${file}`, importImage(sockets, file, name));
      say(`imported into ${alive.map((peer) => peer.name).join(', ')}`);
    });
  dev.command('stall-here <pid> <ms>', { hidden: true }).action(async (pid: string, ms: string) => {
    const { stallMainThread } = await import('../../local-cluster/stall.ts');
    await stallMainThread(Number(pid), Number(ms));
  });
}

export interface PeerRow {
  name: string;
  pid: number | undefined;
  role: 'leader' | 'follower' | 'learner' | 'client' | undefined;
  alive: boolean;
  apiPort: number;
}

/** A daemon that does not respond within a second is shown without a role. */
export function peerRows(state: LabState): Promise<PeerRow[]> {
  const rowOf = async (peer: LabPeer): Promise<PeerRow> => {
    const response = isAlive(peer) ? await statusOf(peer) : undefined;
    const role = response && roleOf(response.consensus.role);
    return { name: peer.name, pid: pidOf(peer), role, alive: isAlive(peer), apiPort: peer.localPort };
  };
  return Promise.all(state.peers.map(rowOf));
}

function ports({ dir, ...output }: DirOption & { output?: string }): void {
  const isJson = wantsJson(output);
  const open = readPorts(readLab(dir))?.ports ?? [];
  if (isJson) {
    print(open);
    return;
  }
  const rows = open.map((one) => [`127.0.0.1:${one.localPort}`, `${one.address ? `${one.address}:` : ''}${one.port}`, one.for]);
  stdout.write(textTable([['LOCAL', 'CLUSTER', 'TARGET'], ...rows]));
}

async function status({ dir, ...output }: DirOption & { output?: string }): Promise<void> {
  const isJson = wantsJson(output);
  const rows = await peerRows(readLab(dir));
  if (isJson) return print(rows);
  const cells = rows.map(({ name, pid = '-', role = '-', alive, apiPort }) => {
    return [name, String(pid), roleText(role), String(alive), `127.0.0.1:${apiPort}`];
  });
  stdout.write(textTable([['NAME', 'PID', 'ROLE', 'ALIVE', 'API'], ...cells]));
}

function roleOf(role: string): PeerRow['role'] {
  return role === 'leader' || role === 'learner' || role === 'client' ? role : 'follower';
}

/** Containers and their supervisors keep running. */
async function kill(name: string, dir: string): Promise<void> {
  const peer = runningPeer(name, dir);
  const [, ...children] = await daemonTree(pidOf(peer) as number);
  await stopPeer(peer, 'SIGKILL');
  for (const pid of children) trySignal(pid, 'SIGKILL');
}

const peerIn = (name: string, dir: string) => peerOf(readLab(dir), name);

function runningPeer(name: string, dir: string): LabPeer {
  const peer = peerIn(name, dir);
  if (!isAlive(peer)) throw usageError(`${peer.name} is not running`);
  return peer;
}

/** Resolves when the stall is over. */
async function stall(name: string, ms: string, { dir }: DirOption): Promise<void> {
  const state = readLab(dir);
  const peer = peerOf(state, name);
  const pid = pidOf(peer);
  if (pid === undefined) throw usageError(`${peer.name} is not running`);
  if (!(Number(ms) > 0 && Number(ms) <= stallMsMax)) throw usageError(`<ms> must be a number from 1 to ${stallMsMax}`);
  const { netnsFile } = new LabNetwork(state.id).peer(peer.number);
  const command = [process.execPath, ...process.execArgv, process.argv[1] as string, 'dev', 'stall-here', String(pid), ms];
  await run('nsenter', [`--net=${netnsFile}`, ...command]);
}

async function cut(peers: string, { dir, oneWay }: DirOption & { oneWay?: boolean }): Promise<void> {
  const state = readLab(dir);
  const network = new LabNetwork(state.id);
  const pair = peers.split(':');
  if (pair.length === 2) {
    const [left, right] = pair.map((name) => peerOf(state, name).number) as [number, number];
    if (left === right) throw usageError('a pair needs two different nodes');
    return network.cutPair(left, right, oneWay);
  }
  const isolated = peers.split(',').map((name) => peerOf(state, name).number);
  const all = state.peers.map((peer) => peer.number);
  await network.cut(isolated, all, oneWay);
}

async function heal({ dir }: DirOption): Promise<void> {
  const state = readLab(dir);
  await Promise.all([new LabNetwork(state.id).heal(), ...state.peers.map(healDisk)]);
}

/** `--dir` and the `--` separator may also appear between the node and the command. */
export function innerCommand(words: readonly string[], dir: string): DirOption & { command: string[] } {
  const [first = '', second = '', ...rest] = words;
  if (first === '--dir' && second) return innerCommand(rest, second);
  if (first.startsWith('--dir=')) return innerCommand(words.slice(1), first.slice('--dir='.length));
  return { dir, command: words.slice(first === '--' ? 1 : 0) };
}

async function shell(name: string, { dir, command }: ReturnType<typeof innerCommand>): Promise<void> {
  const state = readLab(dir);
  const peer = peerOf(state, name);
  const words = command.length > 0 ? command : [process.env.SHELL ?? '/bin/sh'];
  // The user's kubeconfig points to 127.0.0.1, which is a different loopback in that namespace.
  const ofPeer = { KUBECONFIG: pathsOf(peer.dataDir).kubeconfig, [configVariable]: peer.configFile };
  const env = { ...process.env, ...ofPeer, PS1: `${peer.name}# ` };
  const [code] = await once(spawn('nsenter', onPeer(state, peer, words), { stdio: 'inherit', env }), 'exit');
  process.exitCode = code ?? 1;
}
