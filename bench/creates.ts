import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { LabNetwork } from '../src/local-cluster/network.ts';
import type { Lab } from '../test/support/lab.ts';
import type { CreateFigures } from './create-load.ts';

/** Runs create-load.ts in the network of a local cluster. */
export function measureCreates(lab: Lab, ...options: string[]): CreateFigures {
  const load = [...process.execArgv, join(import.meta.dirname, 'create-load.ts'), lab.dir, ...options];
  const network = `--net=${new LabNetwork(lab.state.id).bridgeFile}`;
  const { stdout, status } = spawnSync('nsenter', [network, process.execPath, ...load], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  if (status !== 0) throw new Error('create-load.ts failed');
  return JSON.parse(stdout) as CreateFigures;
}
