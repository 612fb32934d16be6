/** Makes the daemon's part that keeps backups. */

import type { NodeConfig } from '../../config/config.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { DaemonContext } from '../context.ts';
import type { FollowedSettings } from '../settings/node.ts';
import { showBackups } from '../state/metrics.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { BackupRunner } from './backup-runner.ts';
import { type BackupBook, StoredBackupBook } from './book.ts';
import { BackupKeeper, type BackupKeeperOptions } from './keeper.ts';
import type { SnapshotSource } from './recovery/backup.ts';
import { backupReport } from './report.ts';
import { backupSettings } from './settings.ts';
import { backupTroubles } from './troubles.ts';

interface MemberBackups {
  state: Pick<StateReplica, 'local' | 'cluster'>;
  client: Client;
  settings: Pick<FollowedSettings, 'now' | 'onChange'>;
  snapshots: Pick<SnapshotSource, 'open'>;
  clusterId: string;
  /** Aborts when the daemon stops. */
  signal: AbortSignal;
}

/** The backups on a machine that holds the state. The keeper follows the settings of the cluster. */
export function memberBackups(
  context: Pick<DaemonContext, 'config' | 'clock' | 'logger'>,
  { state, client, settings, snapshots, clusterId, signal }: MemberBackups,
): { book: BackupBook; backups: BackupKeeper } {
  const { clock, logger } = context;
  const book = new StoredBackupBook(state.cluster, backupTroubles({ client, clock, logger, signal }));
  const cluster = { book, clusterId: async () => clusterId, snapshot: () => snapshots.open() };
  const backups = backupKeeper(context, cluster, settings.now.backup);
  settings.onChange(() => backups.follow(backupSettings(settings.now)));
  showBackups(() => backupReport(state.local, client, clock));
  return { book, backups };
}

export function backupKeeper(
  { config, clock, logger }: Pick<DaemonContext, 'config' | 'clock' | 'logger'>,
  cluster: Pick<BackupKeeperOptions, 'book' | 'clusterId' | 'snapshot'>,
  /** What counts when the daemon starts. */
  backup: NodeConfig['backup'],
): BackupKeeper {
  const runner = new BackupRunner();
  return new BackupKeeper({
    ...cluster,
    nodeName: config.nodeName,
    settings: backupSettings({ backup }),
    run: (task, content, signal) => runner.run(task, content, signal),
    clock,
    logger: logger.child({ part: 'backup' }),
  });
}
