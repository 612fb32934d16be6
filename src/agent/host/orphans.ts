/**
 * Ends processes that a lost executor has left. The executor is in the monitors' cgroup, so everything it started is found there: commands,
 * which must not run beside those of its successor, and the monitors of containers, which stay.
 */
import { readFile } from 'node:fs/promises';
import { delay, systemClock } from '../../lib/clock.ts';
import { ignoring } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';
import type { Cgroups } from './cgroups.ts';
import { processStart, sessionOf, signalProcess } from './process-identity.ts';

const lookMs = 5;
/** A killed process that waits for a disk may take a while to end. */
const patienceMs = 10_000;
const monitorName = 'conmon';

/** The `$0` of a shell that leads a session whose processes may finish, even if nobody waits for them any more. */
export const sparedName = 'kontiki-spared';

/** The process `pid` replaces an earlier executor. Resolves when that one's commands have ended. */
export async function succeedExecutor(cgroups: Cgroups, pid: number): Promise<void> {
  await endProcesses(async () => {
    const found = await cgroups.monitors();
    const spared = await Promise.all(found.map(async (one) => one === pid || (await livesOn(one))));
    return found.filter((_, at) => !spared[at]);
  });
  await cgroups.addMonitor(pid);
}

/** Whether the process goes on when agent and executor end. */
export async function livesOn(pid: number): Promise<boolean> {
  if ((await read(pid, 'comm')).trim() === monitorName) return true;
  const session = sessionOf(pid);
  return session !== undefined && (await argumentsOf(session)).includes(sparedName);
}

/** Kills the processes that `find` returns until none is left. AgentError 'CommandFailed' after ten seconds. */
export async function endProcesses(find: () => Promise<number[]>): Promise<void> {
  const patience = AbortSignal.timeout(patienceMs);
  for (;;) {
    const living: number[] = [];
    for (const pid of await find()) {
      const start = await processStart(pid);
      if (start !== undefined && (await signalProcess({ pid, start }, 'SIGKILL'))) living.push(pid);
    }
    if (living.length === 0) return;
    if (patience.aborted)
      throw new AgentError('CommandFailed', `timed out waiting for processes to exit: ${living.join(', ')}`, { living });
    await delay(systemClock, lookMs);
  }
}

/** The arguments of a process; none when it is gone. */
export async function argumentsOf(pid: number): Promise<string[]> {
  return (await read(pid, 'cmdline')).split('\0').filter(Boolean);
}

const read = async (pid: number, file: string): Promise<string> =>
  (await readFile(`/proc/${pid}/${file}`, 'utf8').catch(ignoring('ENOENT', 'ESRCH'))) ?? '';
