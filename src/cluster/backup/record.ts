/** The replicated records of backups. One node at a time holds the lease, so a partitioned node neither creates nor deletes backups. */
import { isDeepStrictEqual } from 'node:util';
import type { NodeImage } from '../../backup/points/point.ts';
import type { Acceptance } from '../../backup/target.ts';
import { RecordSet, TypedRecord } from '../../records/record.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type {
  BackupLeaseRecord,
  BackupNode,
  BackupState,
  ClusterOrigin,
  ImageReport,
  LastBackup,
} from '../../rpc/messages/backup.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import { alertsIn } from '../alert-record.ts';
import { backupKeyRecord } from './key.ts';
import { backedUpVolumeIds } from './new-volumes.ts';

/** The calls of a node that makes backups. Workers make them through a control-plane node. */
export interface BackupRecords {
  read(signal: AbortSignal): Promise<BackupState>;
  /** Compare-and-swap of the lease: false when it is no longer `from`. Undefined means not held. */
  moveTurn(change: { from?: BackupLeaseRecord; to?: BackupLeaseRecord }, signal: AbortSignal): Promise<boolean>;
  /** Without `maker`, the node makes no backups. */
  setMaker(change: { nodeName: string; maker?: BackupNode }, signal: AbortSignal): Promise<void>;
  setImages(report: ImageReport, signal: AbortSignal): Promise<void>;
  setLast(last: LastBackup, signal: AbortSignal): Promise<void>;
}

export const originRecord = new TypedRecord<ClusterOrigin>('/kontiki/backups/origin');
export const leaseRecord = new TypedRecord<BackupLeaseRecord>('/kontiki/backups/turn');
export const lastRecord = new TypedRecord<LastBackup>('/kontiki/backups/last');
export const acceptedRecord = new TypedRecord<Acceptance>('/kontiki/backups/accepted');
export const makerRecords = new RecordSet<BackupNode>('/kontiki/backups/makers/');
/** Not in `makerRecords`, which every node polls. */
const imageRecords = new RecordSet<ImageReport>('/kontiki/backups/images/');

/** The leader measures the clocks. This alert tells all nodes not to prune. */
export const clocksDifferId = 'clocks/all/pruning';

export function backupStateIn(store: StoreReader): BackupState {
  const [turn, last, key] = [leaseRecord.get(store), lastRecord.get(store), backupKeyRecord.get(store)];
  const members = new Set(membersIn(store).map(({ nodeName }) => nodeName));
  // The record of a removed node stays behind.
  const makers = makerRecords.list(store).filter(({ nodeName }) => members.has(nodeName));
  const origin = originRecord.get(store);
  const accepted = acceptedRecord.get(store);
  const clocksDiffer = alertsIn(store).alerts.some(({ id, endedMs }) => id === clocksDifferId && endedMs === undefined);
  const pruning = { ...(accepted && { accepted }), ...(clocksDiffer && { clocksDiffer }) };
  return { makers, ...pruning, ...(origin && { origin }), ...(turn && { turn }), ...(last && { last }), ...(key && { key }) };
}

/** The images that belong into a recovery point. */
export function reportedImagesIn(store: StoreReader): NodeImage[] {
  return backupStateIn(store).makers.flatMap(({ nodeName: node, imageProblem }) => {
    // A node whose upload fails has images, even if it has not reported which.
    const ids = imageRecords.at(node).get(store)?.ids ?? (imageProblem ? ['unknown'] : []);
    return ids.map((id) => ({ node, id }));
  });
}

export class StoredBackupRecords implements BackupRecords {
  readonly #store: ClusterStore;
  readonly #onProblem: (maker: BackupNode) => void;

  constructor(store: ClusterStore, onProblem: (maker: BackupNode) => void = () => undefined) {
    this.#store = store;
    this.#onProblem = onProblem;
  }

  async read(signal: AbortSignal): Promise<BackupState> {
    await this.#store.barrier(signal);
    const volumeIds = backedUpVolumeIds(this.#store);
    return { ...backupStateIn(this.#store), ...(volumeIds.length > 0 && { volumeIds }) };
  }

  async moveTurn({ from, to }: { from?: BackupLeaseRecord; to?: BackupLeaseRecord }, signal: AbortSignal): Promise<boolean> {
    await this.#store.barrier(signal);
    const { value, unchanged } = leaseRecord.read(this.#store);
    if (!isDeepStrictEqual(value, from)) return false;
    return (await leaseRecord.write(this.#store, to, signal, unchanged.modRevision)) !== undefined;
  }

  async setMaker({ nodeName, maker }: { nodeName: string; maker?: BackupNode }, signal: AbortSignal): Promise<void> {
    const record = makerRecords.at(nodeName);
    if (!maker && !record.get(this.#store)) return;
    await record.write(this.#store, maker, signal);
    if (maker?.problem) this.#onProblem(maker);
  }

  async setImages({ nodeName, ids }: ImageReport, signal: AbortSignal): Promise<void> {
    await this.#store.barrier(signal);
    const record = imageRecords.at(nodeName);
    if (!isDeepStrictEqual(record.get(this.#store)?.ids ?? [], ids)) await record.write(this.#store, { nodeName, ids }, signal);
  }

  async setLast(last: LastBackup, signal: AbortSignal): Promise<void> {
    await lastRecord.write(this.#store, last, signal);
  }
}
