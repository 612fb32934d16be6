/**
 * Removes what a node's daemon has created: processes, mounts, devices, cgroups, data; PVC volumes only on request. Works without the
 * daemon, from what the kernel reports, so it also cleans up after a crash. A user's files and mounts next to Kontiki's stay.
 */

import { existsSync, lstatSync, readdirSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { childCgroups, ingressCgroupOf, processesIn, removeCgroup } from '../../../agent/cgroups/cgroup-hierarchies.ts';
import { leaveRuntime } from '../../../agent/cri/leave-runtime.ts';
import { isAgentError } from '../../../agent/errors.ts';
import { removeHostEntries } from '../../../agent/layout/host-entries.ts';
import { type NodeConfig, pathsOf } from '../../../config/config.ts';
import { foreignAgentNames } from '../../../data-dir/linux/agent-entries.ts';
import { requireUnlocked } from '../../../data-dir/linux/lock.ts';
import { foreignNames } from '../../../data-dir/linux/private-directory.ts';
import { linuxFiles } from '../../../host/linux/index.ts';
import { execFile, spawnSync } from '../../../host/linux/processes/spawn.ts';
import { realDir } from '../../../host/linux/real-path.ts';
import { tolerating } from '../../../lib/errors.ts';
import { mountsAt } from '../../../lib/files/mount-table.ts';
import { syncNow } from '../../../lib/files/sync.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { destroy, type Removal, removeScratchSync } from '../../../lib/removal.ts';
import { type Clock, delay, systemClock } from '../../../lib/time/clock.ts';
import { attachedRawDevices, isReplica, storedVolumes, thawPausedVolumes, volumesDir } from '../../../storage/index.ts';
import { recordReset } from '../membership-file.ts';

const cgroupMount = '/sys/fs/cgroup';
const roundsMax = 100;
const roundMs = 50;
/** The name prefix of everything in the agent's directory that holds volume data. */
const volumePrefix = 'volume';

/**
 * Idempotent. The next agent finds the kept volumes, and `kontiki backup restore latest` still finds the backups. Throws
 * NodeError 'AlreadyRunning' while the daemon, a restore or a recovery uses the data directory.
 */
export async function resetNode(config: NodeConfig, volumes: 'keep' | 'delete', logger: Removal['logger']): Promise<void> {
  await clearNode(config);
  removeNodeData(config, volumes, logger);
}

/** The second half of `resetNode`, when nothing of the node runs any more. */
export function removeNodeData(config: NodeConfig, volumes: 'keep' | 'delete', logger: Removal['logger']): void {
  recordReset(linuxFiles, config);
  const { agent } = pathsOf(config.dataDir);
  if (volumes === 'delete') rmSync(config.backupTargetFile, { force: true });
  const command = volumes === 'delete' ? 'kontiki reset --delete-volumes' : 'kontiki reset';
  const [ofAgent, ofNode] = directoriesOf(config);
  const kept = volumes === 'delete' ? [] : volumeEntriesIn(ofAgent);
  destroy(config.dataDir, { reason: { type: 'command', command }, logger }, () => {
    removeDir(ofAgent.path, [...ofAgent.foreign, ...kept]);
    removeDir(ofNode.path, kept.length > 0 ? [...ofNode.foreign, basename(agent)] : ofNode.foreign);
  });
  // Otherwise a power failure could bring back the old cluster's state, or a part of it.
  for (const dir of [ofAgent.path, ofNode.path, dirname(ofNode.path)]) if (existsSync(dir)) syncNow(dir);
}

interface Directory {
  path: string;
  /** The entries that are a user's. They are neither deleted nor unmounted. */
  foreign: string[];
}

/** The agent's directory may be a disk of its own, or a symlink to a directory on one. */
function directoriesOf({ dataDir }: NodeConfig): [agent: Directory, node: Directory] {
  const { agent } = pathsOf(dataDir);
  const entry = lstatSync(agent, { throwIfNoEntry: false });
  const isMounted = entry !== undefined && mountsAt(agent).some(({ point }) => point === agent);
  const path = realDir(agent);
  const foreign = existsSync(dataDir) ? foreignNames(dataDir) : [];
  return [
    { path, foreign: isMounted || entry?.isSymbolicLink() ? foreignAgentNames(path) : [] },
    { path: dataDir, foreign: isMounted ? [...foreign, basename(agent)] : foreign },
  ];
}

/** What a reset keeps: none if there is no file in these directories. Files that `volumesOf` does not list count too, such as the trash. */
function volumeEntriesIn({ path: agent, foreign }: Directory): string[] {
  const isOfVolumes = (name: string) => name.startsWith(volumePrefix) && !foreign.includes(name);
  const entries = existsSync(agent) ? readdirSync(agent).filter(isOfVolumes) : [];
  // A symlink to an unmounted disk may point to volumes.
  const hasFiles = (path: string) =>
    !existsSync(path) ||
    (statSync(path).isDirectory() &&
      readdirSync(path, { recursive: true, withFileTypes: true }).some((one) => !one.isDirectory()));
  return entries.some((name) => hasFiles(join(agent, name))) ? entries : [];
}

/** The PVC volumes on this node's disk. */
export const volumesOf = ({ dataDir }: NodeConfig) => storedVolumes(realDir(pathsOf(dataDir).agent));

/** Those that are replicas of a replicated volume. */
export const replicasOf = (config: NodeConfig) => volumesOf(config).filter(isReplica);

/** The directory itself stays if anything in it is kept. */
function removeDir(dir: string, kept: readonly string[]): void {
  if (!existsSync(dir)) return;
  for (const name of readdirSync(dir)) if (!kept.includes(name)) removeScratchSync(join(dir, name));
  if (kept.length > 0) return;
  // A separate disk stays mounted there.
  tolerating(['EBUSY'], () => rmdirSync(dir));
}

/**
 * Like resetNode, but keeps the data: the daemon's next start finds the host as after a reboot. Returns why another container
 * runtime still has records of pods whose processes have exited.
 */
export async function clearNode(config: NodeConfig, clock: Clock = systemClock): Promise<Error[]> {
  requireUnlocked(pathsOf(config.dataDir));
  const roots = cgroupRoots(config.agent.cgroupRoot);
  const leave = () =>
    leaveRuntime(realDir(pathsOf(config.dataDir).agent)).catch((error: unknown) => {
      // Its containers are killed below. Only its own records stay, in a runtime that may be gone.
      if (!isAgentError(error, 'RuntimeAway')) throw error;
      return [];
    });
  const stuck = await leave();
  await endContainers(config, clock);
  // A runtime that could not stop a pod may remove it now.
  const left = stuck.length > 0 ? await leave() : [];
  removeHostEntries(realDir(pathsOf(config.dataDir).agent));
  // Once a replicated volume is unmounted, its device no longer names it.
  await detachRawVolumes(config);
  for (const directory of directoriesOf(config)) unmountBelow(directory);
  for (const root of roots) await removeCgroup(root, clock);
  return left;
}

/** The directories of the node's cgroups, in each controller's hierarchy (v1) or in the only one (v2). */
function cgroupRoots(name: string): string[] {
  const hierarchies = existsSync(`${cgroupMount}/cgroup.controllers`)
    ? [cgroupMount]
    : readdirSync(cgroupMount).map((controller) => `${cgroupMount}/${controller}`);
  return hierarchies
    .flatMap((hierarchy) => [`${hierarchy}/${name}`, `${hierarchy}/${ingressCgroupOf(name)}`])
    .filter((dir) => existsSync(dir));
}

/** Kills everything that this node's agent runs. The agent must have exited. */
export async function endContainers(config: NodeConfig, clock: Clock): Promise<void> {
  const roots = cgroupRoots(config.agent.cgroupRoot);
  for (let round = 0; round < roundsMax; round++) {
    const pids = new Set((await Promise.all(roots.map(processesBelow))).flat());
    if (pids.size === 0) return;
    for (const pid of pids) {
      tolerating(['ESRCH'], () => process.kill(pid, 'SIGKILL'));
    }
    thawPausedVolumes(join(realDir(pathsOf(config.dataDir).agent), volumesDir));
    await delay(clock, roundMs);
  }
  throw new NodeError('InvalidConfig', `failed to kill the processes under ${roots.join(', ')}`);
}

async function processesBelow(dir: string): Promise<number[]> {
  const below = (await childCgroups(dir)).map((name) => processesBelow(join(dir, name)));
  return [...(await processesIn(dir)), ...(await Promise.all(below)).flat()];
}

/** Unlike that of a file system, their loop device outlives its mounts, and would keep a deleted volume's data and space. */
async function detachRawVolumes({ dataDir }: NodeConfig): Promise<void> {
  const dir = join(pathsOf(dataDir).agent, volumesDir);
  for (const name of await attachedRawDevices(dir)) await promisify(execFile)('losetup', ['--detach', `/dev/${name}`]);
}

/** Unmounts the latest and deepest mounts first. */
function unmountBelow({ path, foreign }: Directory): void {
  if (!existsSync(path)) return;
  const isOurs = (point: string) => point !== path && !foreign.some((name) => `${point}/`.startsWith(join(path, name, '/')));
  for (let round = 0; round < roundsMax; round++) {
    const mounts = mountsAt(path).filter(({ point }) => isOurs(point));
    if (mounts.length === 0) return;
    for (const { point } of mounts)
      spawnSync('umount', ['--lazy', '--no-canonicalize', '--internal-only', point], { stdio: 'ignore' });
  }
  throw new NodeError('InvalidConfig', `failed to unmount everything under ${path}; see: grep ${path} /proc/self/mountinfo`);
}
