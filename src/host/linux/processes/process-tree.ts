/**
 * Kills a command and everything that it started. Its first process may have exited, so members are found by session (setsid(2)),
 * whose id is not reused while any member lives, plus their children in any session.
 */
import { readdir } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';
import { linksOf, type ProcessIdentity, type ProcessLinks, processStart, sessionOf, signalProcess } from './process-identity.ts';

export interface ProcessTree {
  first: ProcessIdentity;
  /** Undefined if the session is shared with other commands of the agent. */
  session: number | undefined;
  /** The session leader's start time; undefined if it had already exited. */
  leaderStart: string | undefined;
}

/** Each round finds what was started during the one before. */
const roundsMax = 100;
/** Processes to read before yielding to the event loop. */
const readAtOnce = 50;

/** Undefined when the process is gone. */
export async function processTreeOf(pid: number): Promise<ProcessTree | undefined> {
  const start = await processStart(pid);
  const session = sessionOf(pid);
  if (start === undefined || session === undefined) return undefined;
  const isOwn = session === sessionOf(process.pid);
  return { first: { pid, start }, session: isOwn ? undefined : session, leaderStart: await processStart(session) };
}

/** Returns the processes that it has signaled. */
export async function killProcessTree(family: ProcessTree): Promise<ProcessIdentity[]> {
  const signaled = new Map<string, ProcessIdentity>();
  for (let round = 0; round < roundsMax; round++) {
    const found = membersOf(family, await allProcesses()).filter(({ pid, start }) => !signaled.has(`${pid} ${start}`));
    if (found.length === 0) break;
    for (const { pid, start } of found) {
      signaled.set(`${pid} ${start}`, { pid, start });
      await signalProcess({ pid, start }, 'SIGKILL');
    }
  }
  return [...signaled.values()];
}

/** Pure. */
export function membersOf({ first, session, leaderStart }: ProcessTree, all: readonly ProcessLinks[]): ProcessLinks[] {
  const leader = all.find(({ pid }) => pid === session);
  const isReused = leader !== undefined && leader.start !== leaderStart;
  const isMember = (one: ProcessLinks) =>
    (one.pid === first.pid && one.start === first.start) || (one.session === session && !isReused);
  const members = new Set(all.filter(isMember));
  const childrenOf = Map.groupBy(all, ({ parent }) => parent);
  // Set iteration also visits elements added meanwhile.
  for (const { pid } of members) for (const child of childrenOf.get(pid) ?? []) members.add(child);
  return [...members];
}

async function allProcesses(): Promise<ProcessLinks[]> {
  const found: ProcessLinks[] = [];
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number);
  for (const [index, pid] of pids.entries()) {
    if (index % readAtOnce === 0) await setImmediate();
    const links = linksOf(pid);
    if (links) found.push(links);
  }
  return found;
}
