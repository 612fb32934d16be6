/** Condenses a PersistentVolume of a built-in class into its health, replicas, usage and backups. Pure. */
import { timedName } from '../../backup/timed-name.ts';
import { manifestKind } from '../../backup/volumes/manifest.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import { isQuantity, quantityValue } from '../../machinery/values/quantity.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import {
  backedUpMs,
  backupProgress,
  backupResponseOf,
  backupRetry,
  backupTargetOf,
  backupWanted,
  damagedBackupsOf,
  wantsBackup,
} from '../../machinery/volumes/backups.ts';
import { ioFaultOf } from '../../machinery/volumes/io-fault.ts';
import { type ListedReplicas, listedReplicas } from '../../machinery/volumes/listed-replicas.ts';
import { localVolumeOf, usedSize } from '../../machinery/volumes/local.ts';
import { isMissing, lossOf } from '../../machinery/volumes/lost.ts';
import { awaitsRestore } from '../../machinery/volumes/restoring.ts';
import type { ReplicaReport, VolumeBackupReport, VolumeHealth, VolumeReport } from '../../machinery/volumes/volume-report.ts';

/** Whether each node of the cluster is Ready. */
export type Readiness = ReadonlyMap<string, boolean>;

/** Undefined for other volume types, and for a volume that is not this PVC's: a PVC can name any volume. */
export function volumeReport(claim: PersistentVolumeClaim, volume: PersistentVolume, nodes: Readiness): VolumeReport | undefined {
  const { namespace = '', name, uid = '' } = claim.metadata;
  const primary = localVolumeOf(volume)?.node;
  if (primary === undefined || volume.spec?.claimRef?.uid !== uid || claim.status?.phase !== 'Bound') return undefined;

  const listed = listedReplicas(volume) ?? { wanted: 1, current: [primary], behind: [] };
  const replicas = replicasOf(listed, nodes, isMissing(volume) ? primary : undefined);
  const used = volume.metadata.annotations?.[usedSize];
  return {
    namespace,
    name,
    uid,
    volume: volume.metadata.name,
    health: absenceOf(volume, nodes) ?? healthOf(volume, listed, replicas),
    wanted: listed.wanted,
    replicas,
    sizeBytes: quantityValue(volume.spec.capacity?.storage ?? '0'),
    ...(used !== undefined && isQuantity(used) && { usedBytes: quantityValue(used) }),
    backup: backupOf(volume),
  };
}

/** `wiped`: the node whose disk lacks the volume's file. */
function replicasOf({ current, behind }: ListedReplicas, nodes: Readiness, wiped: string | undefined): ReplicaReport[] {
  const recorded: ReplicaReport[] = [
    ...current.map((node): ReplicaReport => ({ node, state: node === wiped ? 'Missing' : 'InSync' })),
    ...behind.map(
      ({ node, progress, secondsLeft }): ReplicaReport =>
        progress === undefined ? { node, state: 'OutOfSync' } : { node, state: 'Resyncing', progress, secondsLeft },
    ),
  ];

  // The record of a volume that no pod uses does not change when a node fails.
  return recorded.map((replica) => (nodes.get(replica.node) ? replica : { node: replica.node, state: 'NodeNotReady' }));
}

function absenceOf(volume: PersistentVolume, nodes: Readiness): VolumeHealth | undefined {
  if (awaitsRestore(volume)) return 'RestorePending';
  return lossOf(volume, (node) => nodes.has(node)) ? 'Lost' : undefined;
}

function healthOf(volume: PersistentVolume, listed: ListedReplicas, replicas: readonly ReplicaReport[]): VolumeHealth {
  const count = (wanted: ReplicaReport['state']) => replicas.filter(({ state }) => state === wanted).length;
  if (listed.diverged || listed.unverified || listed.differing) return 'Inconsistent';
  if (count('InSync') === 0) return 'Unavailable';

  const fault = ioFaultOf(volume);
  if (fault) return fault.type;
  if (count('InSync') >= listed.wanted) return 'Healthy';
  return count('InSync') + count('Resyncing') >= listed.wanted ? 'Resyncing' : 'Degraded';
}

function backupOf(volume: PersistentVolume): VolumeBackupReport {
  const { annotations = {} } = volume.metadata;
  const [[series]] = seriesHistoryOf(volume);
  const savedMs = backedUpMs(volume);
  // Releases up to 1.0.0 named their backups differently.
  const nameAt = (ms: number) => (backupTargetOf(volume) ? timedName(ms, series, manifestKind) : 'latest');

  return {
    isScheduled: wantsBackup(volume),
    isExcluded: annotations[backupWanted] === 'false',
    last: savedMs ? { name: nameAt(savedMs), savedMs } : undefined,
    isDamaged: Boolean(damagedBackupsOf(volume)?.length),
    progress: annotations[backupProgress],
    retry: annotations[backupRetry],
    answer: backupResponseOf(volume),
  };
}
