/** Starts a benchmark's local cluster with a release's binary, or with the current build (`today`). Returns the launcher. */
import { join, resolve } from 'node:path';
import { execute, type Lab } from '../test/support/lab.ts';
import { unpackRelease } from '../test/support/programs.ts';

export async function startProgram(lab: Lab, name: string, peers: number): Promise<string> {
  const program = name === 'today' ? resolve('kontiki') : unpackRelease(name, join(lab.dir, 'release'));
  const { code, stderr } = await execute(program, ['dev', 'up', '--nodes', String(peers), '--dir', lab.dir]);
  if (code !== 0) throw new Error(`${program} dev up: ${stderr}`);
  return program;
}
