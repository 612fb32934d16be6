/**
 * Decides whether the cluster may store new data: a majority of its voters must have disk space. One full disk of three stops
 * nothing; that node uses its reserve. Each peer reports its disk in its heartbeats.
 */

import type { ConsensusStatus } from '../../consensus/types.ts';
import type { DiskSpace, DiskState } from '../../data-dir/disk-space.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import type { PeerThread } from '../../peer/peer-thread-handle.ts';
import { memberRecords } from '../../records/cluster-records.ts';
import type { Store } from '../../store/index.ts';
import { Reconciler } from '../part.ts';
import { showDisk } from './metrics.ts';

const pollIntervalMsMin = 250;
const pollIntervalMsMax = 1_000;
/** No disk is written faster. */
const bytesPerMsMax = 10e6;

/** Whether a voter's disk is low, as far as this peer knows. */
export interface VoterDisk {
  nodeName: string;
  low: boolean;
}

/** The reason why no new data may be stored; undefined when it may. Pure. */
export function diskPressure(voters: readonly VoterDisk[]): string | undefined {
  const low = voters.filter(({ low }) => low).map(({ nodeName }) => nodeName);
  if (voters.length === 0 || (voters.length - low.length) * 2 > voters.length) return undefined;
  const disks = low.length === 1 ? 'the disk of' : 'the disks of';
  return `not enough free space on ${disks} ${low.sort().join(', ')}`;
}

/** The voters as this peer knows them. `status` is undefined while it does not know them yet. */
export function voterDisks(context: {
  status: ConsensusStatus | undefined;
  store: Pick<Store, 'get'>;
  health: Pick<NodeHealth, 'get'>;
  ownId: string;
  ownLow: boolean;
}): VoterDisk[] {
  const { status, store, health, ownId, ownLow } = context;
  return (status?.membership.voters ?? []).map((id) => {
    const nodeName = memberRecords.at(id).get(store)?.nodeName ?? id;
    return { nodeName, low: id === ownId ? ownLow : health.get(nodeName)?.diskLow === true };
  });
}

/** The delay of the next disk check: a large disk cannot become low within a second. Pure. */
export function nextDiskCheckMs({ low, freeBytes, lowBytes }: DiskState): number {
  if (low) return pollIntervalMsMin;
  return Math.min(pollIntervalMsMax, Math.max(pollIntervalMsMin, (freeBytes - lowBytes) / bytesPerMsMax));
}

/** Checks the disk up to four times a second, updates the metrics, and reports changes to the other peers. */
export function watchDiskSpace(
  disk: DiskSpace,
  { peer, clock, logger }: { peer: Pick<PeerThread, 'setDiskLow'>; clock: Clock; logger: Logger },
): Reconciler {
  let reported: boolean | undefined;
  const reconcile = () => {
    disk.check();
    const { low } = disk.state;
    if (low !== reported) peer.setDiskLow(low);
    reported = low;
    showDisk(disk.state);
  };
  const failure = 'failed to check free disk space; retrying';
  return new Reconciler({
    name: 'free disk space',
    clock,
    logger,
    intervalMs: () => nextDiskCheckMs(disk.state),
    reconcile,
    failure,
  });
}
