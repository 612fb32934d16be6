/** Exposes node ports on 127.0.0.1. The listening sockets are opened here and passed to a process in the bridge's namespace. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { pathsOf } from '../config/config.ts';
import { writeDurably } from '../host/linux/durable-file.ts';
import { perlProgram } from '../host/linux/perl/programs.ts';
import { poll } from '../lib/async/poll.ts';
import { errorCode } from '../lib/errors.ts';
import { systemClock } from '../lib/time/clock.ts';
import { LabNetwork } from './network.ts';
import { commandOf, kubeconfigOf, type LabState, peerApiPort, saveLab } from './state/state.ts';

const pollMs = 20;
const program = perlProgram('balancer.pl');

export const portOf = (server: Server) => (server.address() as AddressInfo).port;

/** Undefined when the port is in use or not permitted. 0 means any free port. */
export function listenLocally(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error) => {
      if (['EADDRINUSE', 'EACCES'].includes(errorCode(error) ?? '')) resolve(undefined);
      else reject(error);
    });
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

/**
 * Takes ownership of the servers: the first forwards to all peers, the others to one each. `address` overrides the peers'
 * addresses. With `mortal` the process exits with this one.
 */
export function balance(
  state: LabState,
  servers: readonly Server[],
  { port, address, mortal }: { port: number; address?: string | undefined; mortal: boolean },
): ChildProcess {
  const network = new LabNetwork(state.id);
  const descriptors = servers.map((server) => (server as unknown as { _handle: { fd: number } })._handle.fd);
  const log = openSync(`${state.dir}/balancer.log`, 'a', 0o600);
  const peers = state.peers.flatMap(({ number, dataDir, address: moved }) => [
    address ?? moved ?? network.peer(number).address,
    String(port),
    pathsOf(dataDir).apiSocket,
  ]);
  const command = [`--net=${network.bridgeFile}`, 'perl', program, String(descriptors.length), ...peers];
  const child = spawn('nsenter', command, {
    detached: !mortal,
    stdio: [mortal ? 'pipe' : 'ignore', log, log, ...descriptors],
    cwd: '/',
  });
  closeSync(log);
  for (const server of servers) server.close();
  return child;
}

/** Opens one API port for all peers and one per peer, reusing the previous ports if they are free. */
export async function startApiBalancer(state: LabState): Promise<void> {
  const wanted = [state.port, ...state.peers.map((peer) => peer.localPort)];
  const servers = await Promise.all(
    wanted.map(async (port) => ((await listenLocally(port)) ?? (await listenLocally(0))) as Server),
  );
  const [port, ...peerPorts] = servers.map(portOf);
  state.port = port as number;
  state.peers.forEach((peer, index) => {
    peer.localPort = peerPorts[index] as number;
  });
  const child = balance(state, servers, { port: peerApiPort, mortal: false });
  child.unref();
  state.balancerPid = child.pid as number;
  saveLab(state);
}

/** Keeps the balancer's ports, unless another program takes one at this moment. Peer addresses may have changed. */
export async function renewApiBalancer(state: LabState): Promise<void> {
  const { port } = state;
  endApiBalancer(state);
  await poll({ clock: systemClock, intervalMs: pollMs }, () => !isBalancing(state));
  await startApiBalancer(state);
  updateKubeconfigPort(state, port);
}

/** Updates the balancer's port in the cluster's kubeconfig. */
export function updateKubeconfigPort(state: Pick<LabState, 'dir' | 'port'>, before: number): void {
  if (state.port === before) return;
  const file = kubeconfigOf(state);
  const urlOf = (port: number) => `https://127.0.0.1:${port}\n`;
  writeDurably(file, readFileSync(file, 'utf8').replace(urlOf(before), urlOf(state.port)));
}

/** The pid may have been reused. Clusters of the first release run `kontiki dev balancer`. */
export const isBalancing = ({ balancerPid }: LabState) =>
  balancerPid !== undefined && commandOf(balancerPid).some((word) => word === 'balancer' || word.endsWith('/balancer.pl'));

export function endApiBalancer(state: LabState): void {
  if (isBalancing(state)) process.kill(state.balancerPid as number, 'SIGTERM');
}
