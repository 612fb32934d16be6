/** The backup status, for users and metrics, and the inventory for recovery points. */

import type { NodeConfig } from '../../config/config.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { clusterSettings, nodes, persistentVolumeClaims, persistentVolumes, pods } from '../../machinery/resources/resources.ts';
import { checkSettings } from '../../machinery/settings/cluster-settings.ts';
import type { BackupInventory, BackupStatus } from '../../rpc/messages/backup.ts';
import type { StoreReader } from '../../store/types.ts';
import { openHolds } from './holds.ts';
import { inventoryOf } from './inventory.ts';
import { backupStatus, overdueVolumes, volumeCoverage } from './plan.ts';
import { backupStateIn } from './record.ts';
import { backupSettings } from './settings.ts';

/** Runs on a control-plane node. Without a quorum it reports the local state. */
export async function backupReport(store: StoreReader, client: Client, clock: Clock): Promise<BackupStatus> {
  const backupState = backupStateIn(store);
  const stored = { resourceVersion: '0' };
  const [{ items }, settings] = await Promise.all([client.list(persistentVolumes, stored), client.list(clusterSettings, stored)]);
  const { backup } = checkSettings(settings.items[0]?.spec ?? {}).value as Pick<NodeConfig, 'backup'>;
  const nowMs = clock.wallMs();
  const overdue = overdueVolumes(items, backupState.makers, nowMs, backupSettings({ backup })?.everyMs);
  const holds = openHolds(backupState, items, nowMs);
  const pruning = { ...(holds.length > 0 && { holds }), ...(backupState.clocksDiffer && { clocksDiffer: true as const }) };
  return { ...backupStatus(backupState, nowMs), ...pruning, overdueVolumes: overdue, ...volumeCoverage(items) };
}

export async function readBackupInventory(
  client: Client,
  allVolumes: boolean | undefined,
  signal: AbortSignal,
): Promise<BackupInventory> {
  const { items: volumes } = await client.list(persistentVolumes, { signal });
  const { items: claims } = await client.list(persistentVolumeClaims, { signal });
  const { items: members } = await client.list(nodes, { signal });
  // Pods only tell which volumes belong together.
  const users = volumes.length > 1 ? (await client.list(pods, { signal })).items : [];

  const nodeNames = members.map(({ metadata }) => metadata.name);
  return inventoryOf({ volumes, claims, pods: users, allVolumes }, nodeNames);
}
