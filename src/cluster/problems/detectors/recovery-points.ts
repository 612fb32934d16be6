/** Recovery points that have lost files, or that an object lock does not cover. */
import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import type { BackupStatus } from '../../../rpc/messages/backup.ts';

export function pointProblems({ makers, last }: Pick<BackupStatus, 'makers' | 'last'>): Problem[] {
  // A target that is no longer used is not checked again.
  if (!last?.points || !makers.some(({ to }) => to === last.to)) return [];
  const { damaged, loss, unlocked } = last.points;
  const common = { about: 'the cluster', afterMs: 0 };

  const problems: Problem[] = [];
  if (damaged.length > 0) {
    problems.push({
      ...common,
      id: 'backups/points',
      name: 'RecoveryPointDamaged',
      severity: damaged.includes(last.name) ? 'critical' : 'warning',
      cause: `${damaged.length} of the recovery points in ${last.to} cannot be restored in full: ${loss}`,
      fix: 'check the backup target, run kontiki backup verify and follow its advice, then run kontiki backup create --volumes',
    });
  }
  if (unlocked) {
    problems.push({
      ...common,
      id: 'backups/locks',
      name: 'RecoveryPointNotLocked',
      severity: 'warning',
      cause: `the object lock may not cover all data of the latest recovery point: ${unlocked}`,
      fix: 'allow s3:GetObjectRetention and s3:PutObjectRetention, then run kontiki backup create',
    });
  }
  return problems;
}
