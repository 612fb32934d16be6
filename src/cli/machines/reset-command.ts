/** `kontiki reset`: takes this machine out of service. It says first what becomes of the volumes on its disk. */
import { existsSync } from 'node:fs';
import { stdin, stdout } from 'node:process';
import type { Command } from 'commander';
import { errorMessage } from '../../lib/errors.ts';
import { createLogger } from '../../lib/logger.ts';
import { formatBytes } from '../../machinery/quantity.ts';
import { loadConfig, pathsOf } from '../../node/config/config.ts';
import type { StoredVolume } from '../../node/doctor/left-volumes.ts';
import { demandUnlocked } from '../../node/machine-lock.ts';
import { removeTraces } from '../../node/machine-traces.ts';
import { clearMachine, replicasOf, resetMachine, volumesOf } from '../../node/members/leaving/machine-reset.ts';
import { peerWith } from '../client/local-cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError } from '../terminal/errors.ts';
import { textTable, withConfig } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { askCluster, judgeReset } from './reset-guard.ts';

interface ResetOptions {
  config?: string;
  yes?: boolean;
  keepData?: boolean;
  deleteVolumes?: boolean;
  abandonReplicas?: boolean;
}

export function addResetCommand(program: Command): void {
  const description =
    'remove all containers and data of this machine, except the volumes of claims, which are usable again when it rejoins; the daemon must be stopped';
  withConfig(program.command('reset').description(description))
    .option('--yes', 'do not ask')
    .option('--keep-data', 'only stop all containers; images, volumes and the state of the cluster are kept for the next start')
    .option('--delete-volumes', 'also delete the volumes of claims; this cannot be undone')
    .option('--abandon-replicas', 'continue even if this node has, or may have, the last in-sync replica of a volume')
    .action(async (options: ResetOptions) => {
      await guardReplicas(options);
      await reset(options);
    });
}

/** This comes before the check that the daemon has stopped, because the replicas can only move while it runs. */
export async function guardReplicas({
  config: file,
  keepData,
  deleteVolumes = false,
  abandonReplicas,
}: ResetOptions): Promise<void> {
  if (keepData || abandonReplicas) return;
  const config = loadConfig(file);
  const replicas = replicasOf(config);
  if (replicas.length === 0) return;
  const cluster = await withProgress('asking the cluster about the replicas on this node', askCluster(config));
  stdout.write(judgeReset(config.nodeName, replicas, cluster, deleteVolumes));
}

export async function reset({ config: file, yes, keepData, deleteVolumes }: ResetOptions): Promise<void> {
  if (keepData && deleteVolumes) throw new CliError('Usage', '--keep-data and --delete-volumes contradict each other');
  const config = loadConfig(file);
  demandUnlocked(pathsOf(config.dataDir));
  if (!keepData) stdout.write(resetText(config, volumesOf(config), deleteVolumes === true));
  if (!keepData && !deleteVolumes && existsSync(config.placeFile)) {
    stdout.write(
      `${config.placeFile} stays, which says where the backups are, for kontiki snapshot restore latest; --delete-volumes deletes it.\n`,
    );
  }
  if (!(await confirmed(yes, 'Continue?', stdin.isTTY && stdout.isTTY))) return void stdout.write('Nothing was changed.\n');
  for (const error of await withProgress('stopping the containers', clearMachine(config))) {
    process.stderr.write(
      `kontiki: the container runtime still has a record of a pod, which has ended: ${errorMessage(error)}\nto remove it from containerd: ctr -n k8s.io containers list, then … containers rm ID\n`,
    );
  }
  // The network of a local cluster's peer is not this one.
  if (!peerWith(file)) {
    for (const error of await removeTraces(config, createLogger('node', 'error'))) {
      process.stderr.write(
        `kontiki: a part of the pod network could not be removed and stays until the next boot: ${errorMessage(error)}\n`,
      );
    }
  }
  if (!keepData) await resetMachine(config, deleteVolumes ? 'delete' : 'keep');
}

export function resetText(
  { nodeName, dataDir }: { nodeName: string; dataDir: string },
  volumes: readonly StoredVolume[],
  deletes: boolean,
): string {
  const lost = `${nodeName} loses its containers, images, logs and place in the cluster (${dataDir}).\n`;
  if (volumes.length === 0) return `${lost}Its disk has no volumes of claims.\n`;
  const rows = volumes.map(({ claim = 'unknown', bytes, handle, isTrashed }) => [
    nodeName,
    isTrashed ? `${claim} (deleted)` : claim,
    formatBytes(bytes),
    handle,
  ]);
  const fate = deletes
    ? 'These volumes are DELETED with all their files:'
    : 'These volumes stay on its disk, and their claims can use them again when it joins under the same name; --delete-volumes deletes them:';
  return `${lost}${fate}\n${textTable([['MACHINE', 'CLAIM', 'SIZE', 'VOLUME'], ...rows])}`;
}
