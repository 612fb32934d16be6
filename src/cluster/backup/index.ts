/** Scheduled backups of the cluster state. Targets, formats and encryption are in src/backup; restores are in recovery/. */

import type { Api } from '../../api/types.ts';
import type { ImageSource } from '../../backup/image-archive.ts';
import type { NodeConfig } from '../../config/config.ts';
import { diskPolicyOf } from '../../config/eviction-settings.ts';
import { pathsOf } from '../../config/paths.ts';
import { unlessDamaged } from '../../lib/files/stored-file.ts';
import { holdsState, type SettingsRecord } from '../../records/cluster-records.ts';
import { memberNamed } from '../../records/recorded-members.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { ClusterKeys } from '../../store/index.ts';
import type { Updates } from '../membership/worker-part.ts';
import { type PartContext, Reconciler } from '../part.ts';
import { knownBackup } from '../settings/backup-target-file.ts';
import type { SettingsWatcher } from '../settings/node.ts';
import { fileDecidesBackup, workerReport } from '../settings/plan.ts';
import { showBackups } from '../state/metrics.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { recordHandlers, remoteBackupRecords, remoteInventory } from './calls.ts';
import { backupFailureEvents } from './events.ts';
import { imageBackups } from './image-backups.ts';
import { agentSettings } from './known-target.ts';
import { BackupScheduler, type BackupSchedulerOptions } from './node.ts';
import { refuseIfPaused, resumeBackups } from './pause.ts';
import { backupStateIn, reportedImagesIn, StoredBackupRecords } from './record.ts';
import { backupReport, readBackupInventory } from './report.ts';
import { backupRoutes } from './routes.ts';
import { backupSettings, savesVolumes } from './settings.ts';
import { SnapshotSource } from './snapshot-source.ts';
import { type SendToTarget, targetHandlers } from './target-call.ts';

export { holdText } from './holds.ts';
export { pointVolumes } from './inventory.ts';
export { backupKeyRoute } from './key.ts';
export { isKeyMissing, stateFailures, volumeCoverage } from './plan.ts';
export { clocksDifferId } from './record.ts';
export { formerNodesPart } from './recovery/former-nodes-part.ts';
export type { BackupRoutes } from './routes.ts';
export {
  agentSettings,
  type BackupScheduler,
  backupReport,
  backupSettings,
  backupStateIn,
  refuseIfPaused,
  remoteBackupRecords,
  type SnapshotSource,
};

export interface BackupPlatform {
  createBackupRunner(): Pick<BackupSchedulerOptions, 'run'>;
  /** If unset, the target is not relayed to workstations. */
  createTargetProcesses?(socketDir: string): { send: SendToTarget; close(): void };
  /** If unset, images are not backed up. */
  createImageSource?(): ImageSource;
  /** If unset, the state is not staged on the local disk. */
  expireStagedUpload?(dir: string, nowMs: number): Promise<void>;
}

type Node = PartContext & BackupPlatform;

/** Starts before the API, which serves snapshots. */
export function snapshotsPart(node: PartContext & { state: StateReplica; encryption: { clusterKeys: ClusterKeys } }) {
  const { config, identity, state, encryption, clock } = node;
  const { local: store, cluster } = state;
  const { clusterKeys } = encryption;
  return { snapshots: new SnapshotSource({ store, cluster, clusterKeys, nodeName: config.nodeName, peer: identity.id, clock }) };
}

export function backupPart(
  node: Node & {
    state: StateReplica;
    api: Api;
    shared: SettingsWatcher;
    snapshots: SnapshotSource;
    settings: SettingsRecord;
    remote(peer: string): RpcClient;
  },
) {
  const { state, shared, snapshots, settings, signal, clock, logger } = node;
  const client = node.api.client();
  const records = new StoredBackupRecords(state.cluster, backupFailureEvents({ client, clock, logger, signal }));
  const inventory = async (signal: AbortSignal) => ({
    ...(await readBackupInventory(client, shared.backup?.allVolumes ?? shared.now.backup.allVolumes, signal)),
    images: reportedImagesIn(state.local),
  });
  const cluster = { records, inventory, clusterId: async () => settings.clusterId, snapshot: () => snapshots.open() };
  const backups = scheduler(node, cluster, shared.now.backup);
  shared.onChange(() => backups.follow(backupSettings(shared.now)));
  const report = () => backupReport(state.local, client, clock);
  showBackups(report);
  node.run(backups);
  startUploadExpiry(node);
  const images = startImageBackups(node, cluster, backups);
  shared.onChange(() => images?.task.now());
  const backUp = async () => {
    await images?.now(signal);
    return backups.now();
  };

  const lister = node.createBackupRunner();
  const routes = backupRoutes({
    nodeName: node.config.nodeName,
    clusterId: settings.clusterId,
    settings: () => backups.settings,
    status: report,
    damaged: async (signal) => (await inventory(signal)).damaged,
    backUp,
    run: (task, content, signal) => lister.run(task, content, signal),
    clock,
    signal,
  });

  const targets = node.createTargetProcesses?.(node.paths.run);
  node.defer(() => targets?.close());
  const relayed = targetHandlers({
    nodeName: node.config.nodeName,
    clusterId: settings.clusterId,
    settings: () => backups.settings,
    isFromFile: () => fileDecidesBackup(node.config, shared.news().backupOfFiles),
    last: () => backupStateIn(state.local).last,
    backUp,
    send: targets && ((...request) => targets.send(...request)),
    peer(nodeName) {
      const member = memberNamed(state.local, nodeName);
      return member && holdsState(member) ? node.remote(member.id) : undefined;
    },
    clock,
  });

  const handlers = {
    ...recordHandlers(records, clock, inventory),
    ...relayed,
    'POST /backup': backUp,
    'POST /backup/resume': (_body, signal) => resumeBackups(state.cluster, { report, clock }, signal),
    'POST /snapshot': ({ encrypted }) => snapshots.open({ mustBeEncrypted: encrypted === true }),
    'GET /backup-settings': async () => {
      const backupState = backupStateIn(state.local);
      refuseIfPaused(backupState);
      const own = backupSettings(shared.now);
      return {
        settings: own && agentSettings(own, backupState, node.config.nodeName, settings.clusterId),
      };
    },
    'GET /cluster/backups': report,
    'POST /cluster/backup-settings': async ({ nodeName }) =>
      shared.backup && nodeName && (await savesVolumes(client, nodeName, shared.backup.allVolumes))
        ? { backup: shared.backup }
        : {},
  } satisfies Partial<Handlers>;
  return { handlers, backupRoutes: routes };
}

export function workerBackupPart(node: Node & { relay: RpcClient; updates: Updates }) {
  const { config, relay } = node;
  const cluster = {
    records: remoteBackupRecords(relay),
    inventory: remoteInventory(relay, config.nodeName),
    clusterId: async (signal: AbortSignal) => (await relay.call('GET /cluster/facts', undefined, signal)).settings.clusterId,
    // A worker only gets snapshots that it cannot read.
    snapshot: (signal: AbortSignal) => relay.stream('POST /snapshot', { encrypted: true }, signal),
  };
  // With a damaged file, backups wait for the cluster's settings.
  const initial = unlessDamaged(() => knownBackup(node.host.files, config)) ?? { ...config.backup, to: undefined };
  const backups = scheduler(node, cluster, initial);
  node.updates(({ settings }) => {
    if (!settings) return;
    const { backup } = workerReport(config, settings).now;
    backups.follow(backup && backupSettings({ backup }));
  });
  startImageBackups(node, cluster, backups);
  startUploadExpiry(node);
  return { backups: node.run(backups) };
}

function startImageBackups(node: Node, cluster: Pick<BackupSchedulerOptions, 'records' | 'clusterId'>, backups: BackupScheduler) {
  const { config, clock, logger } = node;
  const source = node.createImageSource?.();
  // The agent cannot export the images of a CRI runtime.
  if (!source || config.agent.runtimeEndpoint) return undefined;

  const { agentSocket, imageUpload } = pathsOf(config.dataDir);
  const images = imageBackups({
    ...cluster,
    source,
    agentSocket,
    stagingDir: imageUpload,
    diskPolicy: diskPolicyOf(config.agent),
    scheduler: backups,
    nodeName: config.nodeName,
    clock,
    logger,
  });
  node.run(images.task);
  return images;
}

function startUploadExpiry(node: Node): void {
  const { config, expireStagedUpload, clock, logger } = node;
  if (!expireStagedUpload) return;

  const { stateUpload, imageUpload } = pathsOf(config.dataDir);
  const reconcile = async () => {
    for (const dir of [stateUpload, imageUpload]) await expireStagedUpload(dir, clock.wallMs());
  };
  const failure = (error: unknown) => logger.warn({ error }, 'failed to remove an abandoned backup upload');
  node.run(new Reconciler({ name: 'abandoned backup uploads', clock, logger, intervalMs: 3_600_000, reconcile, failure }));
}

function scheduler(
  { config, createBackupRunner, expireStagedUpload, host, clock, logger }: Node,
  cluster: Pick<BackupSchedulerOptions, 'records' | 'clusterId' | 'snapshot' | 'inventory'>,
  backup: NodeConfig['backup'],
): BackupScheduler {
  const runner = createBackupRunner();
  return new BackupScheduler({
    ...cluster,
    nodeName: config.nodeName,
    settings: backupSettings({ backup }),
    stagingDir: expireStagedUpload && pathsOf(config.dataDir).stateUpload,
    diskPolicy: diskPolicyOf(config.agent),
    run: (task, content, signal) => runner.run(task, content, signal),
    clock,
    random: host.random,
    logger: logger.child({ part: 'backup' }),
  });
}
