/** `kontiki dev load`: loads a Docker or Podman image, or an archive, into the local cluster. */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathsOf } from '../../config/config.ts';
import { removeScratchSync } from '../../lib/removal.ts';
import { isAlive, labExists, readLab } from '../../local-cluster/state/state.ts';
import { startedAgent } from '../client/agent-start.ts';
import { importImage } from '../images/image-commands.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';
import { ContainerCluster, containerEngine } from './containers.ts';

/** `image`: a name, or a file. Resolves with the names of the peers that have it now. */
export async function loadImage(image: string, dir: string): Promise<string[]> {
  if (existsSync(image)) return give(image, dir);
  const engine = containerEngine();
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-load-'));
  try {
    const file = join(directory, 'image.tar');
    const { status, stderr } = spawnSync(engine, ['save', '--output', file, image], { encoding: 'utf8' });
    if (status !== 0) throw commandFailed(`${engine} save: ${stderr.trim()}`);
    // Podman names its own web:1 localhost/web:1, which pods would not find.
    return await give(file, dir, image);
  } finally {
    removeScratchSync(directory);
  }
}

async function give(file: string, dir: string, name?: string): Promise<string[]> {
  if (!labExists(dir)) {
    const peers = ContainerCluster.in(dir)?.load(file, name);
    if (!peers) throw new CliError('NoLab', 'there is no local cluster: start one with kontiki dev up');
    return peers;
  }
  const alive = readLab(dir).peers.filter(isAlive);
  const sockets = await Promise.all(alive.map((peer) => startedAgent(pathsOf(peer.dataDir))));
  await importImage(sockets, file, name);
  return alive.map(({ name }) => name);
}
