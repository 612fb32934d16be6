/** The parts of history, virtual IP, GitOps, upgrades, backups and alerts. */
import type { Api, Explain } from '../api/types.ts';
import { alertKeeper } from '../cluster/alerts/daemon-part.ts';
import { backupKeeper, memberBackups } from '../cluster/backup/daemon-part.ts';
import { SnapshotSource } from '../cluster/backup/recovery/backup.ts';
import { relayedBook } from '../cluster/backup/relayed-book.ts';
import { backupSettings } from '../cluster/backup/settings.ts';
import { manifestsParts } from '../cluster/gitops/daemon-part.ts';
import { manifestStatus } from '../cluster/gitops/report.ts';
import type { HistoryReconciler } from '../cluster/history/keeper.ts';
import { openHistory } from '../cluster/history/open.ts';
import type { MemberAdministration } from '../cluster/membership/administration.ts';
import type { HealthTable } from '../cluster/membership/health-table.ts';
import type { Updates } from '../cluster/membership/worker-part.ts';
import type { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import type { PartContext, Task } from '../cluster/part.ts';
import { knownBackup } from '../cluster/settings/backup-target-file.ts';
import type { FollowedSettings } from '../cluster/settings/node.ts';
import { workerReport } from '../cluster/settings/plan.ts';
import type { Encryption } from '../cluster/state/encryption.ts';
import type { StateReplica } from '../cluster/state/state-replica.ts';
import { machineUpgrade, memberUpgrade } from '../cluster/upgrade/daemon-part.ts';
import { troubleOf } from '../cluster/vip/check.ts';
import { shareAddress } from '../cluster/vip/daemon-part.ts';
import { Wire } from '../cluster/vip/wire.ts';
import type { DiskSpace } from '../data-dir/disk-space.ts';
import type { MemberRecord, SettingsRecord } from '../records/cluster-records.ts';
import { membersIn } from '../records/recorded-members.ts';
import type { UpgradeOrder } from '../records/upgrade-record.ts';
import type { Store } from '../store/index.ts';

interface Needs {
  local: Store;
  disk: DiskSpace;
  later: { state: StateReplica };
  state: StateReplica;
  past: HistoryReconciler | undefined;
  encryption: Encryption;
  settings: SettingsRecord;
  shared: FollowedSettings;
  api: Api;
  health: HealthTable;
  wire: Wire;
  self: MemberRecord;
  snapshots: SnapshotSource;
  administration: MemberAdministration;
  explain: Explain;
  upgrade: Task;
  relay: ClusterRelay;
  updates: Updates;
}

type Node<Names extends keyof Needs> = PartContext & Pick<Needs, Names>;

/** Must come before the replica opens the log. */
export async function openHistoryPart(node: Node<'local' | 'disk' | 'later'>) {
  const { local: store, disk, later, clock } = node;
  const isTrusted = () => later.state.distrusted === undefined;
  return { past: await openHistory(node, { store, disk, isTrusted, status: () => later.state.lastStatus, clock }) };
}

/** The history closes before the replica. */
export function closeHistoryPart({ past, defer }: Node<'past'>): void {
  defer(() => past?.close());
}

export function historyPart({ past }: Node<'past'>): void {
  past?.start();
}

export function snapshotsPart({ config, identity, state, encryption, clock }: Node<'state' | 'encryption'>) {
  const { local: store, cluster } = state;
  const { clusterKeys } = encryption;
  return { snapshots: new SnapshotSource({ store, cluster, clusterKeys, nodeName: config.nodeName, peer: identity.id, clock }) };
}

export function vipCheckPart({ config, local, host, logger, defer }: Node<'local'>) {
  const wire = new Wire({ clock: host.alignedClock, logger });
  defer(() => wire.close());
  const members = () => membersIn(local);
  return { wire, checkAddress: (address: string) => troubleOf(address, { nodeName: config.nodeName, members, wire }) };
}

export function vipPart(node: Node<'state' | 'api' | 'shared' | 'health' | 'wire'>) {
  const holder = shareAddress(node, { ...node, members: () => membersIn(node.state.local) });
  node.defer(() => holder.stop());
  return { addressTrouble: () => holder.trouble };
}

export function gitopsPart(node: Node<'api' | 'encryption' | 'shared'>): void {
  const manifests = manifestsParts(node, { ...node, store: node.encryption.store });
  node.run(manifests.folder);
  node.whileLeading(manifests.leaderParts);
}

export function upgradePart(node: Node<'state' | 'api' | 'health' | 'self'>) {
  const upgrade = memberUpgrade(node, { ...node, store: node.state.cluster });
  node.whileLeading(() => [upgrade.leaderPart()]);
  return { upgrade };
}

/** Comes last: its start confirms that this version works. */
export function startUpgradePart({ upgrade, run }: Node<'upgrade'>): void {
  run(upgrade);
}

export function backupPart(node: Node<'state' | 'api' | 'shared' | 'snapshots' | 'settings'>) {
  const { api, shared, settings } = node;
  const { book, backups } = memberBackups(node, {
    ...node,
    client: api.client(),
    settings: shared,
    clusterId: settings.clusterId,
  });
  return { book, backups: node.run(backups) };
}

export function alertsPart(
  node: Node<'state' | 'api' | 'administration' | 'health' | 'explain' | 'encryption' | 'shared'>,
): void {
  const manifests = () => manifestStatus(node.encryption.store.local);
  node.run(alertKeeper(node, { ...node, manifests, settings: () => node.shared.now.alerts }));
}

export function workerBackupPart(node: Node<'relay' | 'updates'>) {
  const { config, relay } = node;
  const backups = backupKeeper(
    node,
    {
      book: relayedBook(relay),
      clusterId: async (stop) => (await relay.facts(stop)).settings.clusterId,
      // A worker passes on what it cannot read.
      snapshot: (stop) => relay.stream('POST /snapshot', { encrypted: true }, stop),
    },
    knownBackup(node.host.files, config),
  );
  node.updates(({ settings }) => {
    if (!settings) return;
    const { backup } = workerReport(config, settings).now;
    backups.follow(backup && backupSettings({ backup }));
  });
  return { backups: node.run(backups) };
}

export function workerUpgradePart(node: Node<'relay' | 'updates' | 'self'>) {
  const { relay, self } = node;
  let order: UpgradeOrder | undefined;
  const upgrade = machineUpgrade(node, {
    order: async () => order,
    async tell(program, stop) {
      self.program = program;
      await relay.putRecord(self, stop);
    },
    restart: node.onReplaced,
  });
  node.updates((update) => {
    order = update.upgrade;
    upgrade.now();
  });
  return { upgrade };
}
