/** Kills the orphans of a lost daemon or executor, which must not run alongside their successors. */
import { readFile, writeFile } from 'node:fs/promises';
import { poll } from '../../../lib/async/poll.ts';
import { ignoring } from '../../../lib/errors.ts';
import { oomScores, setOomScore } from '../../../lib/process/oom-score.ts';
import { systemClock } from '../../../lib/time/clock.ts';
import { HostError } from '../../errors.ts';
import { readOptional } from '../durable-file.ts';
import { processStart, sessionOf, signalProcess } from './process-identity.ts';

/** The cgroup of the executor and the processes that it starts. */
interface MonitorCgroup {
  monitors(): Promise<number[]>;
  addMonitor(pid: number): Promise<void>;
}

const pollIntervalMs = 5;
/** A killed process that waits for a disk may take a while to end. */
const timeoutMs = 10_000;
const monitorName = 'conmon';

/** The `$0` of a session leader whose processes may run to completion even when orphaned. */
export const sparedName = 'kontiki-spared';

/**
 * Makes this process the only agent of its socket. An agent exits when its daemon dies, but one that hangs or is paused does not.
 * It would wake up later, and take the socket and the replication process from this one.
 */
export async function succeedAgent(socket: string): Promise<void> {
  const file = `${socket}.pid`;
  const pid = Number(await readOptional(file));
  // PIDs are reused. An agent has its options as an argument.
  const isAgent = async () => (await argumentsOf(pid)).some((word) => word.includes(`"agentSocket":${JSON.stringify(socket)}`));
  if (pid > 0 && pid !== process.pid && (await isAgent())) await endProcesses(async () => [pid]);
  // An agent must start on a full disk, to free space.
  await writeFile(file, `${process.pid}`).catch(ignoring('ENOSPC', 'EDQUOT'));
}

/**
 * Makes `pid` the new executor. Resolves once the previous executor's commands have ended. Everything that it started is in the
 * monitors' cgroup: commands, and container monitors, which stay.
 */
export async function succeedExecutor(cgroups: MonitorCgroup, pid: number): Promise<void> {
  const orphans = async () => {
    const found = await cgroups.monitors();
    const spared = await Promise.all(found.map(async (one) => one === pid || (await outlivesAgent(one))));
    return found.filter((_, at) => !spared[at]);
  };
  // One that outlasts SIGKILL waits for a hung file system. It runs no more code, and must not keep the node from working.
  await endProcesses(orphans).catch(ignoring('CommandFailed'));
  await cgroups.addMonitor(pid);

  // Monitors outlive upgrades. Those that were started before 1.0.0 are unprotected.
  for (const survivor of await cgroups.monitors()) setOomScore(survivor, oomScores.node);
}

/** Whether the process survives the agent and the executor. */
export async function outlivesAgent(pid: number): Promise<boolean> {
  if ((await read(pid, 'comm')).trim() === monitorName) return true;
  const session = sessionOf(pid);
  return session !== undefined && (await argumentsOf(session)).includes(sparedName);
}

/** Kills the processes that `find` returns until none is left. HostError 'CommandFailed' after ten seconds. */
export async function endProcesses(find: () => Promise<number[]>): Promise<void> {
  let alive: number[] = [];
  await poll({ clock: systemClock, intervalMs: pollIntervalMs, timeoutMs }, async () => {
    alive = [];
    for (const pid of await find()) {
      const start = await processStart(pid);
      if (start !== undefined && (await signalProcess({ pid, start }, 'SIGKILL'))) alive.push(pid);
    }
    return alive.length === 0;
  });

  if (alive.length > 0)
    throw new HostError('CommandFailed', `timed out waiting for processes to exit: ${alive.join(', ')}`, { living: alive });
}

/** The arguments of a process; none when it is gone. */
export async function argumentsOf(pid: number): Promise<string[]> {
  return (await read(pid, 'cmdline')).split('\0').filter(Boolean);
}

const read = async (pid: number, file: string): Promise<string> =>
  (await readFile(`/proc/${pid}/${file}`, 'utf8').catch(ignoring('ENOENT', 'ESRCH'))) ?? '';
