/** `kontiki reset`: takes this node out of service, after reporting what happens to its volumes. */

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { loadReset } from '../../cluster/membership/cli.ts';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { loadHostCleanup } from '../../daemon/cli.ts';
import { requireUnlocked } from '../../data-dir/cli.ts';
import type { StoredVolume } from '../../doctor/left-volumes.ts';
import { errorMessage } from '../../lib/errors.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { peerWith } from '../client/local-cluster.ts';
import { commandLogger } from '../terminal/command-logger.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { usageError } from '../terminal/errors.ts';
import { textTable, withConfig } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { judgeReset, queryCluster } from './reset-guard.ts';

interface ResetOptions {
  config?: string;
  yes?: boolean;
  keepData?: boolean;
  deleteVolumes?: boolean;
  abandonReplicas?: boolean;
}

export function addResetCommand(program: Command): void {
  const description =
    "remove this node's containers and data, except PVC volumes. They are usable again after a rejoin. Stop the daemon first";
  withConfig(program.command('reset').description(description))
    .option('--yes', 'do not ask')
    .option('--keep-data', 'only stop all containers; keep images, volumes and the cluster state for the next start')
    .option('--delete-volumes', 'also delete PVC volumes; this cannot be undone')
    .option('--abandon-replicas', 'continue even if this node has, or may have, the last in-sync replica of a volume')
    .topic('This host', 4)
    .runs({
      text: 'Needs a node.',
      // Scripts run it before they install.
      of: ({ yes }) => (yes ? 'host' : 'node'),
    })
    .examples('kontiki reset', 'kontiki reset --keep-data')
    .action(async (options: ResetOptions) => {
      await guardReplicas(options);
      await reset(options);
    });
}

/** This comes before the check that the daemon has stopped, because the replicas can only move while it runs. */
export async function guardReplicas(options: ResetOptions): Promise<void> {
  const { config: file, keepData, deleteVolumes = false, abandonReplicas } = options;
  if (keepData || abandonReplicas) return;
  const config = loadConfig(file);
  const replicas = (await loadReset()).replicasOf(config);
  if (replicas.length === 0) return;
  const cluster = await withProgress('checking the replicas on this node', queryCluster(config));
  stdout.write(judgeReset(config.nodeName, replicas, cluster, deleteVolumes));
}

export async function reset({ config: file, yes, keepData, deleteVolumes }: ResetOptions): Promise<void> {
  if (keepData && deleteVolumes) throw usageError('--keep-data and --delete-volumes are mutually exclusive');
  const config = loadConfig(file);
  requireUnlocked(pathsOf(config.dataDir));
  const { clearNode, resetNode, volumesOf } = await loadReset();
  if (!keepData) stdout.write(resetText(config, volumesOf(config), deleteVolumes === true) + clusterKeyText(config.dataDir));
  if (!keepData && !deleteVolumes && existsSync(config.backupTargetFile)) {
    stdout.write(
      `${config.backupTargetFile} is kept: it records the backup target for kontiki backup restore latest; --delete-volumes deletes it.\n`,
    );
  }
  if (!(await confirmed(yes, 'Continue?'))) return stdout.write('Nothing was changed.\n');
  for (const error of await withProgress('stopping the containers', clearNode(config))) {
    stderr.write(
      `kontiki: the container runtime still has a record of a terminated pod: ${errorMessage(error)}\nto remove it from containerd: ctr -n k8s.io containers list, then … containers rm ID\n`,
    );
  }
  // A local cluster's peer is in another network namespace.
  if (!peerWith(file)) {
    const { cleanUpHost } = await loadHostCleanup();
    for (const error of await cleanUpHost(config, commandLogger())) {
      stderr.write(`kontiki: failed to remove part of the pod network; it remains until the next boot: ${errorMessage(error)}\n`);
    }
  }
  if (!keepData) await resetNode(config, deleteVolumes ? 'delete' : 'keep', commandLogger());
  stdout.write(keepData ? `Stopped the containers of ${config.nodeName}.\n` : `${config.nodeName} has been reset.\n`);
}

/** Empty on a node without the key, such as a worker. */
export function clusterKeyText(dataDir: string): string {
  const { clusterKey } = pathsOf(dataDir);
  if (!existsSync(clusterKey)) return '';

  return `${clusterKey} is deleted. If no other node has it, copy it first: the Secrets of an unencrypted backup need it.\n`;
}

export function resetText(
  { nodeName, dataDir }: { nodeName: string; dataDir: string },
  volumes: readonly StoredVolume[],
  deletes: boolean,
): string {
  const lost = `${nodeName} will lose its containers, images, logs and cluster membership (${dataDir}).\n`;
  if (volumes.length === 0) return `${lost}It has no PVC volumes.\n`;
  const rows = volumes.map(({ claim = 'unknown', bytes, handle, isTrashed }) => [
    nodeName,
    isTrashed ? `${claim} (deleted)` : claim,
    formatBytes(bytes),
    handle,
  ]);
  const volumeOutcome = deletes
    ? 'These volumes will be DELETED with all their data:'
    : 'These volumes are kept, and their PVCs can use them again when the node rejoins under the same name; --delete-volumes deletes them:';
  return `${lost}${volumeOutcome}\n${textTable([['NODE', 'PVC', 'SIZE', 'VOLUME'], ...rows])}`;
}
