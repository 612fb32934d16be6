/**
 * Removes what a machine's daemon has made: processes, mounts, cgroups, data; claims' volumes only when asked to. Works without the daemon,
 * from what the kernel reports, so it also cleans up after a crash. Deletes nothing while anything is mounted below the data folder.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { leaveRuntime } from '../../../agent/cri/leave-runtime.ts';
import { isAgentError } from '../../../agent/errors.ts';
import { childCgroups, processesIn, removeCgroup } from '../../../agent/host/cgroup-hierarchies.ts';
import { thawPausedVolumes } from '../../../agent/volumes/local/disk-guard.ts';
import { copiesFolder, storedVolumes, volumesFolder } from '../../../agent/volumes/local/stored-volumes.ts';
import { type Clock, delay, systemClock } from '../../../lib/clock.ts';
import { errorCode } from '../../../lib/errors.ts';
import { createLogger } from '../../../lib/logger.ts';
import { type Removal, removeDataSync } from '../../../lib/removal.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { realFolder } from '../../config/real-folder.ts';
import { foreignNames } from '../../disk/private-folder.ts';
import { NodeError } from '../../errors.ts';
import { demandUnlocked } from '../../machine-lock.ts';
import { noteReset } from '../membership-note.ts';

const cgroupMount = '/sys/fs/cgroup';
const roundsMax = 100;
const roundMs = 50;
/** Everything that holds the data of volumes in the agent's directory has a name that starts like this. */
const volumePrefix = 'volume';

/**
 * Can be repeated. Kept volumes are found by the next agent, and `kontiki snapshot restore latest` still finds the backups. Throws NodeError 'AlreadyRunning' while the daemon, a restore or a recovery works
 * on the data folder.
 */
export async function resetMachine(
  config: NodeConfig,
  volumes: 'keep' | 'delete' = 'keep',
  clock: Clock = systemClock,
): Promise<void> {
  await clearMachine(config, clock);
  noteReset(config);
  const { agent } = pathsOf(config.dataDir);
  if (volumes === 'delete') rmSync(config.placeFile, { force: true });
  const command = volumes === 'delete' ? 'kontiki reset --delete-volumes' : 'kontiki reset';
  // The command has listed what it deletes, and the node's log goes with the data.
  const removal: Removal = { reason: { type: 'command', command }, logger: createLogger('node', 'error') };
  const kept = volumes === 'delete' ? [] : volumeEntriesIn(realFolder(agent));
  const foreign = existsSync(config.dataDir) ? foreignNames(config.dataDir) : [];
  removeFolder(realFolder(agent), kept, removal);
  removeFolder(config.dataDir, kept.length > 0 ? [...foreign, basename(agent)] : foreign, removal);
}

/** What a reset keeps: none if there is no file in these directories. Files that `volumesOf` does not list count too, such as the trash. */
function volumeEntriesIn(agent: string): string[] {
  const entries = existsSync(agent) ? readdirSync(agent).filter((name) => name.startsWith(volumePrefix)) : [];
  // A link whose disk is not mounted may lead to volumes.
  const hasFiles = (path: string) =>
    !existsSync(path) ||
    (statSync(path).isDirectory() &&
      readdirSync(path, { recursive: true, withFileTypes: true }).some((one) => !one.isDirectory()));
  return entries.some((name) => hasFiles(join(agent, name))) ? entries : [];
}

/** The volumes of claims on this machine's disk. */
export const volumesOf = ({ dataDir }: NodeConfig) => storedVolumes(realFolder(pathsOf(dataDir).agent));

/** Those of them that are replicas of a replicated volume. */
export const replicasOf = (config: NodeConfig) =>
  volumesOf(config).filter(({ file }) => basename(dirname(file)) === copiesFolder);

/** That of the agent may be a link to a larger disk. */
const foldersOf = ({ dataDir }: NodeConfig) => [realFolder(pathsOf(dataDir).agent), dataDir];

/** The directory itself stays if anything in it is kept. */
function removeFolder(folder: string, kept: readonly string[], removal: Removal): void {
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder)) if (!kept.includes(name)) removeDataSync(join(folder, name), removal);
  if (kept.length > 0) return;
  try {
    rmdirSync(folder);
  } catch (error) {
    // A disk of its own stays mounted there.
    if (errorCode(error) !== 'EBUSY') throw error;
  }
}

/**
 * Works like resetMachine, but the data stays: the daemon's next start finds the machine as after a reboot. Returns why another container runtime
 * still has records of pods, whose processes have ended.
 */
export async function clearMachine(config: NodeConfig, clock: Clock = systemClock): Promise<Error[]> {
  demandUnlocked(pathsOf(config.dataDir));
  const roots = cgroupRoots(config.agent.cgroupRoot);
  const leave = () =>
    leaveRuntime(realFolder(pathsOf(config.dataDir).agent)).catch((error: unknown) => {
      // What it runs ends below. Only its own records of that stay, in a runtime that is perhaps gone.
      if (!isAgentError(error, 'RuntimeAway')) throw error;
      return [];
    });
  const stuck = await leave();
  await killAll(config, clock);
  // A runtime that could not end a pod may remove it now.
  const left = stuck.length > 0 ? await leave() : [];
  for (const folder of foldersOf(config)) unmountBelow(folder);
  for (const root of roots) await removeCgroup(root, clock);
  return left;
}

/** Kills everything that this machine's agent runs. The agent must have ended. */
export async function endContainers(config: NodeConfig, clock: Clock): Promise<void> {
  await killAll(config, clock);
}

/** The cgroup's folder in each controller's hierarchy (v1), or its only folder (v2). */
function cgroupRoots(name: string): string[] {
  const hierarchies = existsSync(`${cgroupMount}/cgroup.controllers`)
    ? [cgroupMount]
    : readdirSync(cgroupMount).map((controller) => `${cgroupMount}/${controller}`);
  return hierarchies.map((hierarchy) => `${hierarchy}/${name}`).filter((folder) => existsSync(folder));
}

async function killAll(config: NodeConfig, clock: Clock): Promise<void> {
  const roots = cgroupRoots(config.agent.cgroupRoot);
  for (let round = 0; round < roundsMax; round++) {
    const pids = new Set((await Promise.all(roots.map(processesBelow))).flat());
    if (pids.size === 0) return;
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch (error) {
        if (errorCode(error) !== 'ESRCH') throw error;
      }
    }
    thawPausedVolumes(join(realFolder(pathsOf(config.dataDir).agent), volumesFolder));
    await delay(clock, roundMs);
  }
  throw new NodeError('InvalidConfig', `processes below ${roots.join(', ')} do not end`);
}

async function processesBelow(folder: string): Promise<number[]> {
  const below = (await childCgroups(folder)).map((name) => processesBelow(join(folder, name)));
  return [...(await processesIn(folder)), ...(await Promise.all(below)).flat()];
}

/** Unmounts the latest and deepest mounts first. */
function unmountBelow(dataDir: string): void {
  for (let round = 0; round < roundsMax; round++) {
    const mounts = readFileSync('/proc/self/mountinfo', 'utf8')
      .split('\n')
      .map((line) => (line.split(' ')[4] ?? '').replaceAll('\\040', ' '))
      .filter((path) => path.startsWith(`${dataDir}/`));
    if (mounts.length === 0) return;
    for (const mount of mounts.reverse()) spawnSync('umount', ['--lazy', mount], { stdio: 'ignore' });
  }
  throw new NodeError('InvalidConfig', `something below ${dataDir} stays mounted; see: grep ${dataDir} /proc/self/mountinfo`);
}
