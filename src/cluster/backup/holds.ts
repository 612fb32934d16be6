/** What stops the pruning of backups, as the nodes have reported it, and the owner's response (ADR 94). Pure. */
import { type Hold, heldMs, isOpen } from '../../backup/hold.ts';
import type { Acceptance } from '../../backup/target.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { backupHoldOf } from '../../machinery/volumes/backups.ts';
import type { BackupState } from '../../rpc/messages/backup.ts';

/** The latest of each reason. */
export function openHolds({ makers, last, accepted }: BackupState, volumes: readonly PersistentVolume[], nowMs: number): Hold[] {
  if (makers.length === 0) return [];
  const reported = [last?.points?.hold, ...volumes.map(backupHoldOf)].filter((hold) => hold !== undefined);
  const open = reported.filter((hold) => isOpen(hold, accepted, nowMs)).sort((a, b) => heldMs(a) - heldMs(b));
  return [...new Map(open.map((hold) => [hold.reason, hold])).values()];
}

/** It covers all foreign backups until now, since not every volume may have reported its own yet. */
export function acceptanceOf(holds: readonly Hold[], earlier: Acceptance | undefined, nowMs: number): Acceptance {
  const accepted = { ...earlier, Foreign: nowMs };
  for (const hold of holds) accepted[hold.reason] = Math.max(nowMs, heldMs(hold));
  return accepted;
}

export function holdText({ reason, file }: Hold): { cause: string; fix: string } {
  if (reason === 'Future')
    return { cause: `${file} is dated in the future`, fix: 'check the clocks; if they are right now: kontiki backup resume' };
  return {
    cause: `the target has backups with this cluster's ID that it has not made (${file}): a node was copied, or reverted to a snapshot`,
    fix: 'shut down the copy, or give it another backup.to; then, on the cluster that owns the target: kontiki backup resume',
  };
}
