/** Backups that have failed, or are overdue, damaged or not encrypted. */

import { type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { finishRestoreFix, pendingChoices } from '../../../machinery/volumes/restoring.ts';
import type { BackupStatus, DamagedVolume } from '../../../rpc/messages/backup.ts';
import { holdText, isKeyMissing, stateFailures } from '../../backup/index.ts';
import type { Detector } from '../detector.ts';
import { missingRepositories } from './backup-repository.ts';
import { pointProblems } from './recovery-points.ts';

export const backupDetector: Detector = {
  name: 'backups',
  area: 'backups',
  resources: [r.persistentVolumeClaims],
  async detect(facts) {
    const status = await facts.node.backups();
    return [
      ...(await missingRepositories(facts, status)),
      ...lateBackups(status, status.isPaused && pendingChoices(facts.list(r.persistentVolumes)).size > 0),
      ...failedBackups(status),
      ...damagedBackups(status.damagedVolumes),
      ...pointProblems(status),
      ...heldPruning(status),
      ...unencryptedBackups(status),
    ];
  },
};

const minute = 60_000;

export function lateBackups(
  { isPaused, isOverdue, makers, last, overdueVolumes = [] }: BackupStatus,
  isRestorePending = false,
): Problem[] {
  const fault = (id: string, about: string, cause: string): Problem => ({
    id: `backups/${id}`,
    name: 'BackupOverdue',
    severity: 'warning',
    about,
    cause,
    fix: 'see kontiki status for the cause; to back up now: kontiki backup create',
    afterMs: 0,
  });
  if (isPaused) {
    const fix = isRestorePending ? finishRestoreFix : 'if this cluster replaces the original: kontiki backup resume';
    return [{ ...fault('state', 'the cluster', 'backups are paused since the restore'), fix, afterMs: 10 * minute }];
  }

  const problem = stateFailures({ makers, last })[0]?.message;
  const state = `the cluster backup is overdue${problem ? `: ${problem}` : ''}`;
  return [
    ...(isOverdue ? [fault('state', 'the cluster', state)] : []),
    ...overdueVolumes.map(({ claim, nodeName, isUnconfigured }) => ({
      ...fault(`volume/${claim}`, `volume ${claim}`, `the backup of volume ${claim} on ${nodeName} is overdue`),
      object: problemObject(r.persistentVolumeClaims, claim),
      fix: isUnconfigured ? 'set a backup target: kontiki setup backups TARGET' : 'see kubectl describe pvc for the cause',
    })),
  ];
}

/** They fire no alert, since a later attempt may succeed before the backup is overdue. */
function failedBackups(status: BackupStatus): Problem[] {
  const { isOverdue, failedVolumes = [] } = status;
  const failure = { name: 'BackupFailed', severity: 'warning' } as const;

  const state = (isOverdue ? [] : stateFailures(status)).slice(0, 1).map(({ nodeName, message }) => ({
    ...failure,
    id: 'backups/failed',
    about: 'the cluster',
    cause: `the last backup of the cluster state failed on ${nodeName}: ${message}`,
    fix: 'fix that, then run: kontiki backup create',
  }));
  const volumes = failedVolumes.map(({ claim, message }) => {
    const object = problemObject(r.persistentVolumeClaims, claim);
    return {
      ...failure,
      id: `backups/failed/${claim}`,
      about: `volume ${claim}`,
      object,
      cause: `the last backup of volume ${claim} failed: ${message}`,
      fix: `fix that, then run: kontiki backup create --pvc ${object.name} -n ${object.namespace}`,
    };
  });
  return [...state, ...volumes];
}

function heldPruning({ holds = [] }: BackupStatus): Problem[] {
  return holds.map((hold) => ({
    id: `backups/hold/${hold.reason}`,
    name: 'BackupPruningPaused',
    severity: hold.reason === 'Foreign' ? 'critical' : 'warning',
    about: 'the cluster',
    cause: `old backups are not pruned, because ${holdText(hold).cause}`,
    fix: holdText(hold).fix,
    afterMs: 0,
  }));
}

/** The time to create the key after setting up backups. */
const keyMs = 10 * minute;

export function unencryptedBackups(status: Pick<BackupStatus, 'makers' | 'key'>): Problem[] {
  if (!isKeyMissing(status)) return [];
  return [
    {
      id: 'backups/encryption',
      name: 'BackupsNotEncrypted',
      severity: 'warning',
      about: 'the cluster',
      cause: 'backups are not encrypted: anyone with access to them can read volumes and all objects except Secrets',
      fix: 'kontiki backup key create; or, to keep backups unencrypted: kontiki backup key off',
      afterMs: keyMs,
    },
  ];
}

export function damagedBackups(volumes: readonly DamagedVolume[] = []): Problem[] {
  return volumes.map(({ claim, backups }) => ({
    id: `backups/damaged/${claim}`,
    name: 'BackupDamaged',
    severity: 'critical',
    about: `volume ${claim}`,
    object: problemObject(r.persistentVolumeClaims, claim),
    cause: `the backups of volume ${claim} had damaged data; ${backups.length > 0 ? `${backups.length} of them cannot be restored` : 'it was uploaded again'}`,
    fix: "check the backup target's disk, then run kontiki backup verify, and delete the backups that it names",
    afterMs: 0,
  }));
}
