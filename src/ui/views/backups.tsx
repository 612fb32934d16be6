/** The cluster's backups: the last and the next, their problems, and the recovery points. */

import { durationText } from '../../machinery/values/words.ts';
import { type BackupSchedule, backupsPath, lacksText } from '../../machinery/volumes/backup-report.ts';
import { backUpAll } from '../client/backups.ts';
import { useAllPermissions } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { useVolumes } from '../client/volumes.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { Command } from '../parts/command.tsx';
import { sentence } from '../parts/plain-text.ts';
import { Ago, now } from '../parts/times.tsx';
import { LastBackup } from '../parts/volume-state.tsx';
import { linkTo } from '../router.ts';
import { useChecklist } from './checklist.tsx';
import { ProblemCards, useProblems } from './problems.tsx';
import { RecoveryPoints } from './recovery-points.tsx';

const pollIntervalMs = 5_000;
const claims = { group: '', resource: 'persistentvolumeclaims' };
const adviceIds: readonly string[] = ['recovery-key', 'backups', 'volume-backups', 'verified-backup'];

export function Backups() {
  const { isKnown, mayGet } = useAllPermissions();
  return (
    <>
      <h1>Backups</h1>
      {mayGet(backupsPath) && <ClusterBackups />}
      {isKnown && !mayGet(backupsPath) && (
        <p>
          You may not see the cluster's backups. <a href={linkTo(['persistentvolumeclaims'])}>Volumes</a> shows the last backup of
          each of your PVCs.
        </p>
      )}
    </>
  );
}

function ClusterBackups() {
  const { result: schedule, failure } = usePolled<BackupSchedule>(backupsPath, pollIntervalMs);
  const problems = useProblems(undefined).result?.problems.filter(({ id }) => id?.startsWith('backups/')) ?? [];
  if (failure) return <p role="alert">{failure}</p>;
  if (!schedule) return <p class="note">Loading …</p>;

  return (
    <>
      <ProblemCards problems={problems} more={0} />
      <div class="columns">
        <Schedule {...schedule} />
        <Advice key={schedule.pointsVersion} />
      </div>
      {schedule.to !== undefined && <RecoveryPoints schedule={schedule} />}
    </>
  );
}

function Schedule(schedule: BackupSchedule) {
  const { to, everyMs = 0, last, isEncrypted } = schedule;
  const { may, mayPost } = useAllPermissions();
  const mayBackUp = mayPost(backupsPath) && may('patch', claims);

  return (
    <section aria-label="Schedule">
      <h2>Schedule</h2>
      <dl class="facts">
        <dt>Last backup</dt>
        <dd>
          {last ? <Ago at={last.savedMs} /> : <span class="waiting">none</span>} <small>of the cluster state</small>
          {last?.lacks && <div class="waiting">Partial: {lacksText(last.lacks)}</div>}
        </dd>
        {may('list', claims) && <VolumeData />}
        <dt>Next backup</dt>
        <dd>
          <Next {...schedule} />
        </dd>
        {to !== undefined && (
          <>
            <dt>Interval</dt>
            <dd>{durationText(everyMs / 1_000)}</dd>
            <dt>Target</dt>
            <dd>
              {to} <small>{isEncrypted ? 'encrypted' : 'not encrypted'}</small>
            </dd>
          </>
        )}
      </dl>
      {to !== undefined && mayBackUp && (
        <div class="actions">
          <ActionButtons actions={[{ name: 'Back up now', run: backUpAll, isOurs: true }]} />
          <span class="note">The volumes with scheduled backups, then the cluster state.</span>
        </div>
      )}
    </section>
  );
}

/** The state can be backed up without the volumes, so their data may be older. */
function VolumeData() {
  const scheduled = useVolumes({}).items.filter(({ backup }) => backup.isScheduled);
  const [oldest] = scheduled.sort((a, b) => (a.backup.last?.savedMs ?? 0) - (b.backup.last?.savedMs ?? 0));
  if (!oldest) return null;

  return (
    <>
      <dt>Volume data</dt>
      <dd>
        <LastBackup backup={oldest.backup} />{' '}
        <small>
          {scheduled.length > 1 && 'the oldest: '}PVC {oldest.namespace}/{oldest.name}
        </small>
      </dd>
    </>
  );
}

function Next({ nextMs, isOverdue, isPaused }: BackupSchedule) {
  if (isPaused) return <span class="bad">paused since the restore</span>;
  if (nextMs === undefined) return <span class="waiting">not scheduled</span>;

  const seconds = (nextMs - now.value) / 1_000;
  if (isOverdue) return <span class="bad">overdue by {durationText(-seconds)}</span>;
  return <span title={new Date(nextMs).toLocaleString()}>{seconds > 0 ? `in ${durationText(seconds)}` : 'now'}</span>;
}

/** The checklist's open items about backups. */
function Advice() {
  const open = useChecklist().result?.items.filter(({ id, state }) => state === 'open' && adviceIds.includes(id)) ?? [];
  if (open.length === 0) return null;

  return (
    <section aria-label="Still to do">
      <h2>Still to do</h2>
      {open.map(({ id, message, command }) => (
        <div key={id} class="advice">
          {sentence(message)}
          {command && <Command text={command} />}
        </div>
      ))}
    </section>
  );
}
