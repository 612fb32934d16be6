/** Destroys a local cluster, and restores it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { callDaemon } from '../../src/cli/client/control-client.ts';
import { resetNode } from '../../src/cluster/membership/linux/reset.ts';
import { pathsOf } from '../../src/config/config.ts';
import { loadConfig } from '../../src/config/linux/load.ts';
import { silentLogger } from '../../src/lib/logging/logger.ts';
import { onPeer, stopPeer } from '../../src/local-cluster/peers.ts';
import { persistentVolumes } from '../../src/machinery/resources/resources.ts';
import { backedUpMs } from '../../src/machinery/volumes/backups.ts';
import type { RestoreReport } from '../../src/restore-engine/full/data.ts';
import type { Lab } from './lab.ts';

/** Runs `kontiki` on the first node. */
export const onFirstNode = (lab: Lab, ...words: string[]) =>
  lab.on('1', './kontiki', ...words, '--config', lab.state.peers[0]!.configFile);

/** Waits for the PVCs with these names, or else for all. */
export async function untilVolumesBackedUp(lab: Lab, sinceMs: number, claims?: readonly string[]): Promise<void> {
  const areSaved = async () => {
    const { items } = await lab.request((client) => client.list(persistentVolumes));
    const awaited = items.filter(({ spec }) => claims?.includes(spec?.claimRef?.name ?? '') ?? true);
    return awaited.every((volume) => (backedUpMs(volume) ?? 0) >= sinceMs) || undefined;
  };
  await lab.eventually('a backup of every volume', areSaved, 600_000);
}

/** Leaves hosts without a cluster, with these node names. */
export async function destroyNodes(lab: Lab, names: readonly string[], volumes: 'delete' | 'keep' = 'delete'): Promise<void> {
  const { peers } = lab.state;
  await Promise.all(peers.map((peer) => stopPeer(peer, 'SIGKILL')));

  for (const [index, { configFile }] of peers.entries()) {
    const config = loadConfig(configFile);
    await resetNode(config, volumes, silentLogger);
    rmSync(config.noteFile, { force: true });
    writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(/^nodeName: .*/m, `nodeName: ${names[index]}`));
  }
}

/** Starts `kontiki backup restore --full` on the first node. Its progress goes to standard error. */
export function startRestore(lab: Lab, words: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const first = lab.state.peers[0]!;
  const command = ['./kontiki', 'backup', 'restore', ...words, '--full', '--yes', '-o', 'json', '--config', first.configFile];
  const child = spawn('nsenter', onPeer(lab.state, first, command), {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = Promise.all([text(child.stdout), once(child, 'close')]);

  return {
    async kill(): Promise<void> {
      child.kill('SIGKILL');
      await ended;
    },
    /** Rejects for another exit code. */
    async report(expectedCode = 0): Promise<RestoreReport> {
      const [output, [code]] = await ended;
      if (code !== expectedCode) throw new Error(`the restore exited with ${code}: ${output}\n${lab.logs()}`);
      return JSON.parse(output).report;
    },
  };
}

/** Resolves once the first node's daemon runs. */
export function joinOffer(lab: Lab) {
  const { peers } = lab.state;
  const { controlSocket } = pathsOf(peers[0]!.dataDir);
  return lab.eventually('a join token', () => callDaemon(controlSocket, 'POST /members/add', { nodes: peers.length }));
}
