/** The recovery points in the backup target: what each lacks, and the commands that restore it. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { counted } from '../../machinery/values/words.ts';
import {
  type BackupSchedule,
  lacksText,
  type ReportedPoint,
  type ReportedPoints,
  recoveryPointsPath,
} from '../../machinery/volumes/backup-report.ts';
import { usePolled } from '../client/polling.ts';
import { Command } from '../parts/command.tsx';
import { sentence } from '../parts/plain-text.ts';
import { pointRestoreCommand, volumeRestoreCommand } from '../parts/restore-commands.ts';
import { Ago } from '../parts/times.tsx';

/** Each listing reads the whole target's indexes, and S3 providers charge for requests. */
const pollIntervalMs = 10 * 60_000;

export function RecoveryPoints({ schedule: { pointsVersion } }: { schedule: BackupSchedule }) {
  const { result, failure, again } = usePolled<ReportedPoints>(recoveryPointsPath, pollIntervalMs);
  const listedVersion = useRef(pointsVersion);
  useEffect(() => {
    if (listedVersion.current !== pointsVersion) again();
    listedVersion.current = pointsVersion;
  }, [pointsVersion]);

  const hasOtherClusters = new Set(result?.items.map(({ cluster }) => cluster)).size > 1;
  return (
    <section aria-label="Recovery points">
      <h2>Recovery points</h2>
      {failure && (
        <p role="alert">
          {failure}{' '}
          <button type="button" onClick={again}>
            Try again
          </button>
        </p>
      )}
      {!result && !failure && <p class="note">Reading the backup target …</p>}
      {result?.items.length === 0 && <p class="note">The target has no recovery points yet.</p>}
      {result?.items.map((point) => (
        <Point key={point.name} to={result.to} point={point} showsCluster={hasOtherClusters} />
      ))}
      {Boolean(result?.more) && <p class="note">{result?.more} older ones are not shown: kontiki backup list has all.</p>}
    </section>
  );
}

function Point({ to, point, showsCluster }: { to: string; point: ReportedPoint; showsCluster: boolean }) {
  const [isOpen, setOpen] = useState(false);
  const { savedAt, cluster, volumes } = point;
  const { style, text } = statusOf(point);
  const [oldest] = volumes.map((volume) => volume.savedAt).sort();

  return (
    <details class="point" aria-label={point.name} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <span>
          {new Date(savedAt).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' })}{' '}
          <small>
            <Ago at={savedAt} />, {counted(volumes.length, 'PVC')}
            {oldest && (
              <>
                , {volumes.length > 1 && 'oldest '}data from <Ago at={oldest} />
              </>
            )}
            {showsCluster && `, cluster ${cluster}`}
          </small>
        </span>
        <span class={style}>{text}</span>
      </summary>
      {isOpen && <PointContent to={to} point={point} />}
    </details>
  );
}

function statusOf({ faults, lacks, isRebuilt }: ReportedPoint): { style: string; text: string } {
  const [first, ...others] = faults;
  if (first) return { style: 'bad', text: `Incomplete: ${first}${others.length > 0 ? `, and ${others.length} more` : ''}` };
  if (lacks.length > 0) return { style: 'waiting', text: `Partial: ${lacksText(lacks)}` };
  return isRebuilt ? { style: 'waiting', text: 'Rebuilt: may lack PVCs' } : { style: 'good', text: 'Complete' };
}

function PointContent({ to, point }: { to: string; point: ReportedPoint }) {
  const { faults, lacks, excluded, volumes, isEncrypted, isRebuilt } = point;
  const [chosen, setChosen] = useState(0);
  const volume = volumes[chosen] ?? volumes[0];

  return (
    <div>
      {faults.map((fault) => (
        <p key={fault} class="bad">
          {sentence(fault)}
        </p>
      ))}
      {lacks.length > 0 && (
        <p class="waiting">This point has no data of {lacks.join(', ')}. A restore takes a later backup, if there is one.</p>
      )}
      {excluded.length > 0 && <p class="note">Excluded on purpose: {excluded.join(', ')}.</p>}
      {isRebuilt && <p class="note">This point has no record, so it is unknown whether it lacks a PVC.</p>}

      {volume && (
        <>
          <h3>
            <label>
              Restore one PVC{' '}
              <select value={chosen} onChange={(event) => setChosen(Number(event.currentTarget.value))}>
                {volumes.map(({ namespace, claim }, index) => (
                  <option key={index} value={index}>
                    {namespace}/{claim}
                  </option>
                ))}
              </select>
            </label>
          </h3>
          <p class="note">
            Its data is from <Ago at={volume.savedAt} />. Run this as root on a node. It creates a new PVC, and leaves the present
            one as it is.
          </p>
          <Command text={volumeRestoreCommand(volume, isEncrypted)} />
        </>
      )}

      <h3>Restore the whole cluster</h3>
      <p class="note">
        Run this as root on a new host, while the original nodes are off.
        {to.startsWith('s3://') && ' Set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, except for Amazon, AWS_ENDPOINT_URL.'}
        {!isEncrypted && ' Its Secrets need --cluster-key with a copy of cluster.key.'} To try it beside the running cluster,
        replace --full with --rehearse.
      </p>
      <Command text={pointRestoreCommand(to, point)} />
    </div>
  );
}
