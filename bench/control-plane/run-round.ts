import { spawnSync } from 'node:child_process';
import { LabNetwork } from '../../src/local-cluster/network.ts';
import { execute, Lab } from '../../test/support/lab.ts';

/** Runs a command that prints figures as JSON. */
export function figuresOf<Figure>([command = '', ...words]: string[]): Figure[] {
  const { stdout, status } = spawnSync(command, words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) throw new Error(`${command} ${words.join(' ')} failed`);
  return JSON.parse(stdout) as Figure[];
}

/** Runs `COMMAND… DIR LAUNCHER` in the network of a new local cluster of three nodes. */
export async function clusterFigures<Figure>(command: string[], launcher: string): Promise<Figure[]> {
  const lab = new Lab();
  try {
    const { code, stderr } = await execute(launcher, ['dev', 'up', '--no-ports', '--nodes', '3', '--dir', lab.dir]);
    if (code !== 0) throw new Error(`${launcher} dev up: ${stderr}`);
    return figuresOf(['nsenter', `--net=${new LabNetwork(lab.state.id).bridgeFile}`, ...command, lab.dir, launcher]);
  } finally {
    await lab.down();
  }
}
