/** Starts a benchmark's local cluster with the previous release, or with the current build. */
import { join, resolve } from 'node:path';
import { execute, type Lab } from '../test/support/lab.ts';
import { previousRelease, unpackPreviousRelease } from '../test/support/programs.ts';

export const builds = [previousRelease, 'today'];

/** Returns the launcher. */
export async function startProgram(lab: Lab, name: string, peers: number): Promise<string> {
  const program = name === 'today' ? resolve('kontiki') : unpackPreviousRelease(join(lab.dir, 'release'));
  const { code, stderr } = await execute(program, ['dev', 'up', '--nodes', String(peers), '--dir', lab.dir]);
  if (code !== 0) throw new Error(`${program} dev up: ${stderr}`);
  return program;
}
