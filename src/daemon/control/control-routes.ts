import type { Api } from '../../api/types.ts';
import { alertBook } from '../../cluster/alerts/book.ts';
import type { BackupBook } from '../../cluster/backup/book.ts';
import type { BackupKeeper } from '../../cluster/backup/keeper.ts';
import type { SnapshotSource } from '../../cluster/backup/recovery/backup.ts';
import { bookRoutes } from '../../cluster/backup/relayed-book.ts';
import { backupReport } from '../../cluster/backup/report.ts';
import { backupSettings, savesVolumes } from '../../cluster/backup/settings.ts';
import type { DaemonContext } from '../../cluster/context.ts';
import { pruneRoutes } from '../../cluster/gitops/pruning/routes.ts';
import type { HistoryReconciler } from '../../cluster/history/keeper.ts';
import type { OpenedCluster } from '../../cluster/membership/bootstrap.ts';
import type { FollowedSettings } from '../../cluster/settings/node.ts';
import type { StateReplica } from '../../cluster/state/state-replica.ts';
import type { UpgradeHandlers } from '../../cluster/upgrade/orders.ts';
import type { Handlers } from '../../rpc/table.ts';

interface Needs {
  api: Api;
  state: StateReplica;
  opened: OpenedCluster;
  shared: FollowedSettings;
  upgrade: { routes: UpgradeHandlers };
  book: BackupBook;
  backups: BackupKeeper;
  snapshots: SnapshotSource;
  past: HistoryReconciler | undefined;
}

export function featureCallsPart(node: DaemonContext & Needs) {
  const { api, shared, snapshots, backups, clock } = node;
  const { local } = node.state;
  const handlers = {
    ...pruneRoutes(node.opened.encryption.store, clock),
    ...bookRoutes(node.book),
    ...node.past?.routes,
    ...node.upgrade.routes,
    'GET /alerts': async () => alertBook(local),
    'POST /snapshot': ({ encrypted }) => snapshots.open({ mustBeEncrypted: encrypted === true }),
    'POST /backup': () => backups.now(),
    'GET /backup-settings': async () => ({ settings: backupSettings(shared.now) }),
    'POST /cluster/backup-settings': async ({ nodeName }) =>
      shared.backup && nodeName && (await savesVolumes(api.client(), nodeName)) ? { backup: shared.backup } : {},
    'GET /cluster/backups': () => backupReport(local, api.client(), clock),
  } satisfies Partial<Handlers>;
  return { handlers };
}
