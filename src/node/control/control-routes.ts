import type { AddressTrouble } from '../../machinery/settings/address-trouble.ts';
import { backupSettingsPath } from '../../machinery/volumes/backups.ts';
import type { People } from '../access/people.ts';
import type { BackupBook } from '../backup/book.ts';
import { bookRoutes } from '../backup/relayed-book.ts';
import { backupReport } from '../backup/report.ts';
import { backupSettings, savesVolumes } from '../backup/settings.ts';
import type { NodeConfig } from '../config/config.ts';
import type { ControlRoutes } from '../control-server.ts';
import type { DaemonContext } from '../daemon-context.ts';
import { pruneRoutes } from '../manifests/pruning/routes.ts';
import type { OpenedCluster } from '../members/entering/founding.ts';
import type { OwnMembership } from '../members/entering/own-membership.ts';
import type { HealthTable } from '../members/health-table.ts';
import type { MemberAdministration } from '../members/voting/administration.ts';
import { clusterRoutes } from '../members/workers/cluster-routes.ts';
import type { PastKeeper } from '../past/keeper.ts';
import { KeyOrders } from '../rotation/orders.ts';
import type { FollowedSettings } from '../settings/followed-settings.ts';
import { accessRoutes, serverUrl } from './access-routes.ts';
import { type MachineParts, machineRoutes } from './machine-routes.ts';
import { memberRoutes } from './member-routes.ts';

export interface ControlledParts extends MachineParts {
  upgrade: ControlRoutes;
  membership: OwnMembership;
  opened: OpenedCluster;
  administration: MemberAdministration;
  health: HealthTable;
  book: BackupBook;
  past: PastKeeper | undefined;
  people: People;
  shared: FollowedSettings;
  addressTrouble: () => AddressTrouble | undefined;
}

export function controlRoutes(context: DaemonContext, controlled: ControlledParts): ControlRoutes {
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
    [`GET ${backupSettingsPath}`]: async () => ({ settings: backupSettings(shared.now) }),
    'POST /cluster/backup-settings': async (body): Promise<{ backup?: NodeConfig['backup'] }> => {
      const { nodeName } = body as { nodeName: string };
      return shared.backup && (await savesVolumes(api.client(), nodeName)) ? { backup: shared.backup } : {};
    },
    'GET /cluster/backups': () => backupReport(local, api.client(), clock),
    ...clusterRoutes({
      store,
      applied: () => local.applied.index,
      asks: questions,
      settings: () => shared.news(),
      client: api.client,
      clock,
    }),
  };
}
