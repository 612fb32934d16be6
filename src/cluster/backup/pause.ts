/** A restored cluster inherits the backup target, but writes to it only once it is known to replace the original. */
import { NodeError } from '../../lib/node-error.ts';
import type { BackupState } from '../../rpc/messages/backup.ts';
import type { ClusterStore } from '../../store/types.ts';
import { originRecord } from './record.ts';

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

export async function resumeBackups(store: ClusterStore, signal: AbortSignal): Promise<{ wasPaused: boolean }> {
  await store.barrier(signal);
  refuseRehearsal({ origin: originRecord.get(store) });

  return { wasPaused: await originRecord.update(store, ({ pause, ...origin }) => pause && origin, signal) };
}
