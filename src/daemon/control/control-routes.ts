import type { BackupBook } from '../../cluster/backup/book.ts';
import { bookRoutes } from '../../cluster/backup/relayed-book.ts';
import { backupReport } from '../../cluster/backup/report.ts';
import { backupSettings, savesVolumes } from '../../cluster/backup/settings.ts';
import type { DaemonContext } from '../../cluster/context.ts';
import { pruneRoutes } from '../../cluster/gitops/pruning/routes.ts';
import type { HistoryReconciler } from '../../cluster/history/keeper.ts';
import type { OpenedCluster } from '../../cluster/membership/entering/founding.ts';
import type { OwnMembership } from '../../cluster/membership/entering/own-membership.ts';
import type { HealthTable } from '../../cluster/membership/health-table.ts';
import type { MemberAdministration } from '../../cluster/membership/voting/administration.ts';
import { clusterRoutes } from '../../cluster/membership/workers/cluster-routes.ts';
import { KeyOrders } from '../../cluster/pki/rotation/orders.ts';
import type { People } from '../../cluster/pki/users/people.ts';
import type { FollowedSettings } from '../../cluster/settings/followed-settings.ts';
import type { UpgradeHandlers } from '../../cluster/upgrade/orders.ts';
import type { AddressTrouble } from '../../machinery/settings/address-trouble.ts';
import type { ControlPlaneHandlers } from '../../rpc/table.ts';
import { accessRoutes, serverUrl } from './access-routes.ts';
import { type MachineParts, machineRoutes } from './machine-routes.ts';
import { memberRoutes } from './member-routes.ts';

export interface ControlledParts extends MachineParts {
  upgrade: UpgradeHandlers;
  membership: OwnMembership;
  opened: OpenedCluster;
  administration: MemberAdministration;
  health: HealthTable;
  book: BackupBook;
  past: HistoryReconciler | undefined;
  people: People;
  shared: FollowedSettings;
  addressTrouble: () => AddressTrouble | undefined;
}

export function controlRoutes(context: DaemonContext, controlled: ControlledParts): ControlPlaneHandlers {
  const { config, clock } = context;
  const { state, membership, administration, opened, api, shared } = controlled;
  const { local } = state;
  const { joinService, inviter, questions } = membership;
  const { store } = opened.encryption;
  const orders = new KeyOrders({ store, administration, api, nodeHealth: controlled.health, clock });
  return {
    ...machineRoutes({ ...controlled, ...opened, config, joinService, clock }),
    ...memberRoutes({ administration, orders, joinService, inviter, config, store, clock }),
    ...accessRoutes(
      () => controlled.people,
      () => serverUrl(config, controlled.addressTrouble() ? undefined : shared.sharedAddress),
    ),
    ...pruneRoutes(store, clock),
    ...bookRoutes(controlled.book),
    ...controlled.past?.routes,
    ...controlled.upgrade,
    'GET /settings': async () => shared.report(),
    'GET /backup-settings': async () => ({ settings: backupSettings(shared.now) }),
    'POST /cluster/backup-settings': async ({ nodeName }) =>
      shared.backup && nodeName && (await savesVolumes(api.client(), nodeName)) ? { backup: shared.backup } : {},
    'GET /cluster/backups': () => backupReport(local, api.client(), clock),
    ...clusterRoutes({
      host: context.host,
      store,
      applied: () => local.applied.index,
      asks: questions,
      authority: opened.authority,
      settings: () => shared.news(),
      client: api.client,
      clock,
    }),
  };
}
