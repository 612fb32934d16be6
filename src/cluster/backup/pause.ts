/** A restored cluster inherits the backup target, but writes to it only once it is known to replace the original. */
import type { Hold } from '../../backup/hold.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { BackupState, BackupStatus } from '../../rpc/messages/backup.ts';
import type { ClusterStore } from '../../store/types.ts';
import { acceptanceOf } from './holds.ts';
import { acceptedRecord, originRecord } from './record.ts';

const reasons = {
  restored: 'backups are paused since the restore: if this cluster replaces the original, run kontiki backup resume',
  rehearsal: 'this cluster is a rehearsal, which never writes to the backup target',
};

/** Throws NodeError 'BackupFailed'. */
export function refuseIfPaused({ origin }: Pick<BackupState, 'origin'>): void {
  if (origin?.pause) throw new NodeError('BackupFailed', reasons[origin.pause]);
}

export function refuseRehearsal(state: Pick<BackupState, 'origin'>): void {
  if (state.origin?.pause === 'rehearsal') refuseIfPaused(state);
}

/** Also accepts the backups that have stopped the pruning. */
export async function resumeBackups(
  store: ClusterStore,
  { report, clock }: { report: () => Promise<BackupStatus>; clock: Clock },
  signal: AbortSignal,
): Promise<{ wasPaused: boolean; accepted: Hold[] }> {
  await store.barrier(signal);
  refuseRehearsal({ origin: originRecord.get(store) });

  const { holds = [] } = await report();
  if (holds.length > 0) await acceptedRecord.write(store, acceptanceOf(holds, acceptedRecord.get(store), clock.wallMs()), signal);
  return { wasPaused: await originRecord.update(store, ({ pause, ...origin }) => pause && origin, signal), accepted: holds };
}
