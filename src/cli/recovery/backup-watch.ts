/** Reads how the backups of volumes stand: from their PVs, or for the user of one namespace from the reports on its PVCs. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { nodes, persistentVolumes } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { backupProgress, backupResponseOf, backupRetry } from '../../machinery/volumes/backups.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { type VolumeBackupReport, type VolumeReports, volumesPath } from '../../machinery/volumes/volume-report.ts';
import type { Api } from '../client/api-access.ts';

export interface Claim {
  namespace: string;
  name: string;
  uid?: string | undefined;
}

export interface BackupView extends Pick<VolumeBackupReport, 'progress' | 'retry' | 'answer'> {
  /** For messages. */
  node: string;
  /** Its node is seen to work on this backup or another. */
  isNodeBusy: boolean;
}

/** Undefined if the PVC has no volume. */
export type ViewBackup = (claim: Claim) => Promise<BackupView | undefined>;

export function claimOf({ spec }: PersistentVolume): Claim {
  const { namespace = '', name = '', uid } = spec?.claimRef ?? {};
  return { namespace, name, uid };
}

export const viewOfVolumes =
  ({ client }: Api, volumes: readonly PersistentVolume[]): ViewBackup =>
  async ({ namespace, name }) => {
    const own = volumes.find(({ spec }) => spec?.claimRef?.namespace === namespace && spec.claimRef.name === name);
    const { items } = await client.list(persistentVolumes);
    const volume = items.find(({ metadata }) => metadata.uid === own?.metadata.uid);
    if (!volume) return undefined;

    const nodeName = localVolumeOf(volume)?.node ?? '';
    const hasProgress = items.some(
      (each) => localVolumeOf(each)?.node === nodeName && each.metadata.annotations?.[backupProgress],
    );
    // A failed node cannot remove its progress.
    const node = hasProgress ? await ifFound(client.get(nodes, nodeName)) : undefined;
    const { [backupProgress]: progress, [backupRetry]: retry } = volume.metadata.annotations ?? {};
    return { progress, retry, answer: backupResponseOf(volume), node: `node ${nodeName}`, isNodeBusy: !!node && isReady(node) };
  };

/** It cannot see the backups of other namespaces. */
export const viewOfReports =
  (api: Api): ViewBackup =>
  async ({ namespace, uid }) => {
    const { items } = await api.request<VolumeReports>('GET', `${volumesPath}?${new URLSearchParams({ namespace })}`);
    const own = items.find((report) => report.uid === uid);
    const isNodeBusy = items.some(
      ({ backup, health }) => backup.progress && !['Unavailable', 'RestorePending', 'Lost'].includes(health),
    );
    return own && { ...own.backup, node: 'its node', isNodeBusy };
  };
