/** What people are told when the copies of a volume change. Pure. */
import { type Copies, holdersOf } from '../../machinery/volumes/copies.ts';

export interface CopyNews {
  type: 'Normal' | 'Warning';
  reason: 'CopyLost' | 'CopyRestored' | 'DiskFailed' | 'ReplicasDiverged' | 'RecordOutdated';
  message: string;
}

export function copyNews(before: Copies, now: Copies): CopyNews[] {
  const { length } = now.current;
  const part = length > now.wanted ? `${length}` : `${length} of ${now.wanted}`;
  const count = `${part} copies ${length === 1 ? 'is' : 'are'} up to date`;
  const lost = before.current.filter((name) => now.behind[name]);
  const restored = now.current.filter((name) => before.behind[name]);
  // Only its disk takes the copy of a writer away.
  const failed = before.writer !== undefined && !holdersOf(now).includes(before.writer) ? [before.writer] : [];
  return [
    ...reconciliationNews(before, now),
    ...failed.map((name): CopyNews => {
      const message = `The disk of ${name} has failed, and its copy is given up: ${count}`;
      return { type: 'Warning', reason: 'DiskFailed', message };
    }),
    ...lost.map((name): CopyNews => {
      return { type: 'Warning', reason: 'CopyLost', message: `The copy on ${name} lacks the latest writes: ${count}` };
    }),
    ...restored.map((name): CopyNews => {
      return { type: 'Normal', reason: 'CopyRestored', message: `The copy on ${name} is complete: ${count}` };
    }),
  ];
}

function reconciliationNews(before: Copies, now: Copies): CopyNews[] {
  if (now.conflict && !before.conflict) {
    const message = `The replicas on ${Object.keys(now.conflict).join(' and ')} have diverged. Pods wait for kontiki volume resolve`;
    return [{ type: 'Warning', reason: 'ReplicasDiverged', message }];
  }
  const [newest = ''] = now.current;
  // Otherwise a replica that is behind joins the in-sync ones, or a person has chosen it.
  if (now.writer !== undefined || now.line !== before.line || !before.behind[newest]) return [];
  const message = `The replica on ${newest} has newer data than the record said, as after a restore. The volume goes on with it`;
  return [{ type: 'Warning', reason: 'RecordOutdated', message }];
}
