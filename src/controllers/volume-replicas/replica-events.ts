/** Events for changes to a volume's replicas. Pure. */

import { type ReplicaRecord, replicaNodesOf } from '../../machinery/volumes/replica-record.ts';
import type { PlannedEvent } from '../context.ts';

export interface ReplicaEvent extends PlannedEvent {
  reason: 'CopyLost' | 'CopyRestored' | 'DiskFailed' | 'ReplicasDiverged' | 'RecordOutdated';
}

export function replicaEvents(before: ReplicaRecord, now: ReplicaRecord): ReplicaEvent[] {
  const { length } = now.current;
  const part = length > now.wanted ? `${length}` : `${length} of ${now.wanted}`;
  const count = `${part} replicas ${length === 1 ? 'is' : 'are'} in sync`;
  const lost = before.current.filter((name) => now.behind[name]);
  const restored = now.current.filter((name) => before.behind[name]);
  // A writer loses its replica only through its disk.
  const failed = before.writer !== undefined && !replicaNodesOf(now).includes(before.writer) ? [before.writer] : [];
  return [
    ...reconciliationEvents(before, now),
    ...failed.map((name): ReplicaEvent => {
      const message = `The disk of ${name} failed, and its replica was removed: ${count}`;
      return { type: 'Warning', reason: 'DiskFailed', message };
    }),
    ...lost.map((name): ReplicaEvent => {
      return { type: 'Warning', reason: 'CopyLost', message: `The replica on ${name} is out of sync: ${count}` };
    }),
    ...restored.map((name): ReplicaEvent => {
      return { type: 'Normal', reason: 'CopyRestored', message: `The replica on ${name} is in sync: ${count}` };
    }),
  ];
}

function reconciliationEvents(before: ReplicaRecord, now: ReplicaRecord): ReplicaEvent[] {
  if (now.conflict && !before.conflict) {
    const message = `The replicas on ${Object.keys(now.conflict).join(' and ')} have diverged. Pods cannot start until you run kontiki volume resolve`;
    return [{ type: 'Warning', reason: 'ReplicasDiverged', message }];
  }
  const [newest = ''] = now.current;
  // Otherwise an out-of-sync replica has rejoined the in-sync set, or an administrator has chosen it.
  if (now.writer !== undefined || now.line !== before.line || !before.behind[newest]) return [];
  const message = `The replica on ${newest} has newer data than recorded, for example after a cluster restore. The volume continues from this replica`;
  return [{ type: 'Warning', reason: 'RecordOutdated', message }];
}
