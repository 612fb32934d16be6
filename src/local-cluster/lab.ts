/** Creates, repairs and removes a local cluster. Each peer is a real daemon in its own network namespace. */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { loadReset } from '../cluster/membership/cli.ts';
import { pathsOf } from '../config/config.ts';
import { loadConfig } from '../config/linux/load.ts';
import { readIdentity } from '../data-dir/cli.ts';
import { readIfExists, writeDurably } from '../host/linux/durable-file.ts';
import { linuxFiles } from '../host/linux/index.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { silentLogger } from '../lib/logging/logger.ts';
import { destroy, removeScratchSync } from '../lib/removal.ts';
import { CliError, commandFailed } from '../machinery/commands/errors.ts';
import { namespaces } from '../machinery/resources/resources.ts';
import { isReason } from '../machinery/values/status.ts';
import { controlClient } from '../rpc/control-client.ts';
import { labClient } from './api.ts';
import { endApiBalancer, isBalancing, startApiBalancer } from './balancer.ts';
import { isMounted, mountDisk, unmountDisk } from './disk.ts';
import { endForwarder } from './forwarder.ts';
import { LabNetwork } from './network.ts';
import { signalPeer, startPeer, statusWhenReady, stopPeer, writePeerConfig } from './peers.ts';
import type { Setting } from './settings.ts';
import { healDisk } from './slow-disk.ts';
import { blockLeakedTraffic, unblockLeakedTraffic } from './state/leak-guard.ts';
import { refuseExisting } from './state/ownership.ts';
import { isAlive, kubeconfigOf, type LabPeer, type LabState, labId, peerPort, saveLab } from './state/state.ts';

type Report = (line: string) => void;

/** The description comes last: until it is removed, `dev down` can be repeated. */
const ownFiles = ['kubeconfig', 'ports.json', 'balancer.log', 'lab.json'];

/**
 * Creates everything but the daemons, which `startLab` starts. `diskMiB` gives each peer a fillable disk of that size.
 * `settings` apply to all peers. With `hasWitness` the last peer is a witness.
 */
export async function prepareLab(
  dir: string,
  peerCount: number,
  report: Report,
  settings: readonly Setting[],
  diskMiB?: number,
  hasWitness = false,
): Promise<LabState> {
  const directory = resolve(dir);
  const id = labId(dir);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const state: LabState = { id, dir: directory, port: 0, unfinished: true, peers: [] };
  for (let number = 1; number <= peerCount; number++) state.peers.push(newPeer(state, number, diskMiB !== undefined));
  if (hasWitness) Object.assign(state.peers.at(-1)!, { isWitness: true });
  refuseExisting(directory, [...ownFiles, ...state.peers.map(({ name }) => name)]);
  saveLab(state);

  await makeNetwork(state, report);
  await startApiBalancer(state);
  for (const { disk } of state.peers) if (disk !== undefined && diskMiB !== undefined) await mountDisk(disk, diskMiB);
  const network = new LabNetwork(id);
  for (const peer of state.peers) writePeerConfig(state, peer, network.peer(peer.number).address, settings);
  return state;
}

/** Resolves when all peers are members. */
export async function startLab(state: LabState, report: Report): Promise<void> {
  const [first, ...others] = state.peers as [LabPeer, ...LabPeer[]];
  report(`bootstrapping the cluster on ${first.name}`);
  startPeer(state, first);
  await statusWhenReady(first);
  if (others.length > 0) await joinPeers(state, others, first, report);
  await writeKubeconfig(state, first);
  delete state.unfinished;
  saveLab(state);
}

async function makeNetwork(state: LabState, report: Report): Promise<void> {
  report('creating network namespaces');
  const network = new LabNetwork(state.id);
  // Removes leftovers of an earlier cluster in this directory.
  await network.down();
  await network.up(state.peers.map((peer) => peer.number));
  const warning = await blockLeakedTraffic();
  if (warning) report(warning);
}

async function joinPeers(state: LabState, peers: readonly LabPeer[], through: LabPeer, report: Report): Promise<void> {
  const { controlSocket } = pathsOf(through.dataDir);
  const offer = { ttlMs: 600_000, nodes: peers.length };
  const { token } = await controlClient().callDaemon(controlSocket, 'POST /tokens', offer);
  const address = `${loadConfig(through.configFile).nodeIp}:${peerPort}`;
  for (const peer of peers) startPeer(state, peer, { address, token });
  report(`joining ${peers.map((peer) => peer.name).join(' and ')}`);
  await Promise.all(peers.map((peer) => statusWhenReady(peer)));
}

async function writeKubeconfig(state: LabState, peer: LabPeer): Promise<void> {
  const server = `https://127.0.0.1:${state.port}`;
  const { controlSocket } = pathsOf(peer.dataDir);
  const { kubeconfig } = await controlClient().callDaemon(controlSocket, 'POST /kubeconfig', { server });
  writeDurably(kubeconfigOf(state), kubeconfig);
}

/** Whether the cluster rejects its own kubeconfig because the administrator certificates were revoked. */
async function isRevoked(state: LabState): Promise<boolean> {
  const client = labClient(state);
  try {
    await client.get(namespaces, 'default');
    return false;
  } catch (error) {
    return isReason(error, 'Unauthorized');
  } finally {
    client.close();
  }
}

/**
 * Repairs a cluster after a host reboot, or after peers were killed, paused, partitioned or slowed down. Returns its member
 * peers, all running. Idempotent. Throws CliError.
 */
export async function repairLab(state: LabState, report: Report): Promise<LabPeer[]> {
  if (state.peers.some(({ disk }) => disk !== undefined && !isMounted(disk))) {
    const fix = 'recreate it: kontiki dev down, then kontiki dev up';
    throw new CliError('NotReady', `the disks of this cluster were in memory and were lost when the host rebooted; ${fix}`);
  }
  const network = new LabNetwork(state.id);
  if (!network.exists()) {
    endApiBalancer(state);
    await endForwarder(state);
    await makeNetwork(state, report);
    for (const peer of state.peers) await network.readdress(peer.number, loadConfig(peer.configFile).nodeIp);
  }
  await network.heal();
  if (!isBalancing(state)) {
    await endForwarder(state);
    await startApiBalancer(state);
  }
  const alive = state.peers.filter(isAlive);
  for (const peer of alive) await signalPeer(peer, 'SIGCONT');
  await Promise.all(alive.map(healDisk));
  const members = state.peers.filter((peer) => readIdentity(linuxFiles, pathsOf(peer.dataDir))?.removed !== true);
  const down = members.filter((peer) => !isAlive(peer));
  const isMember = (peer: LabPeer) => readIdentity(linuxFiles, pathsOf(peer.dataDir))?.member === true;
  const isWorker = (peer: LabPeer) => peer.isWitness || readIdentity(linuxFiles, pathsOf(peer.dataDir))?.client === true;
  const known = down.filter(isMember);
  for (const peer of known) startPeer(state, peer);
  if (known.length > 0) report(`restarting ${known.map((peer) => peer.name).join(' and ')}`);
  await Promise.all([...alive, ...known].map((peer) => statusWhenReady(peer)));
  // A worker can neither admit nodes nor issue a kubeconfig.
  const through = members.find((peer) => isMember(peer) && !isWorker(peer));
  if (!through)
    throw new CliError(
      'NotReady',
      'no node has the cluster data any more; recreate the cluster: kontiki dev down, then kontiki dev up',
    );
  const fresh = down.filter((peer) => !known.includes(peer));
  if (fresh.length > 0) await joinPeers(state, fresh, through, report);
  const kubeconfig = existsSync(kubeconfigOf(state)) ? readFileSync(kubeconfigOf(state), 'utf8') : '';
  const isGood = kubeconfig.includes(`https://127.0.0.1:${state.port}\n`) && !(await isRevoked(state));
  if (!isGood) await writeKubeconfig(state, through);
  return members;
}

function newPeer(state: LabState, number: number, ownDisk: boolean): LabPeer {
  const dir = `${state.dir}/peer-${number}`;
  const disk = `${dir}/disk`;
  return {
    ...(ownDisk ? { disk } : {}),
    number,
    name: `peer-${number}`,
    dataDir: ownDisk ? `${disk}/data` : `${dir}/data`,
    configFile: `${dir}/config.yaml`,
    logFile: `${dir}/log`,
    pidFile: `${dir}/pid`,
    localPort: 0,
  };
}

/** Stops everything and removes what was created. Continues after failures and reports them all at the end. */
export function destroyLab(state: LabState, logger: Logger): Promise<void> {
  const removal = { reason: { type: 'command', command: 'kontiki dev down' }, logger } as const;
  return destroy(state.dir, removal, () => removeLab(state));
}

/** The caller has logged the removal of the whole cluster, so the nodes log none of their own. */
async function removeLab(state: LabState): Promise<void> {
  const failures: string[] = [];
  const attempt = async (step: () => Promise<void> | void) => {
    try {
      await step();
    } catch (error) {
      failures.push(errorMessage(error));
    }
  };
  await attempt(() => saveLab({ ...state, unfinished: true }));
  await attempt(() => endForwarder(state));
  endApiBalancer(state);
  await Promise.all(state.peers.map((peer) => attempt(() => stopPeer(peer, 'SIGTERM'))));
  for (const peer of state.peers) {
    if (readIfExists(peer.configFile) !== undefined)
      await attempt(async () => (await loadReset()).resetNode(loadConfig(peer.configFile), 'delete', silentLogger));
  }
  for (const { disk } of state.peers) if (disk !== undefined) await attempt(() => unmountDisk(disk));
  await attempt(() => new LabNetwork(state.id).down());
  await attempt(unblockLeakedTraffic);
  await attempt(() => removeEmptyCgroups(`kontiki-${state.id}`));
  if (failures.length > 0) throw commandFailed(`failed to remove parts of the local cluster: ${failures.join('; ')}`);
  for (const peer of state.peers) removeScratchSync(`${state.dir}/peer-${peer.number}`);
  for (const file of ownFiles) rmSync(`${state.dir}/${file}`, { force: true });
}

/** Removes the parent of the peers' cgroups from each hierarchy. */
function removeEmptyCgroups(name: string): void {
  const mount = '/sys/fs/cgroup';
  const hierarchies = existsSync(`${mount}/cgroup.controllers`) ? [mount] : readdirSync(mount).map((one) => `${mount}/${one}`);
  for (const hierarchy of hierarchies) if (existsSync(`${hierarchy}/${name}`)) rmdirSync(`${hierarchy}/${name}`);
}
