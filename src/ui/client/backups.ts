/** Makes backups on request, as `kontiki backup create` does. */
import { listed } from '../../machinery/values/words.ts';
import { type BackupOutcome, backupsPath, lacksFix, lacksText } from '../../machinery/volumes/backup-report.ts';
import { BackupRequest } from '../../machinery/volumes/backup-requests.ts';
import type { VolumeReport, VolumeReports } from '../../machinery/volumes/volume-report.ts';
import { call } from './call.ts';
import { backupRequest } from './local-volumes.ts';
import type { Work } from './tasks.ts';
import { volumesPathOf } from './volumes.ts';
import { ifThere, pause } from './writes.ts';

/** If no backup runs for this many polls, the nodes are not going to start the remaining ones. */
const idlePollsMax = 90;

/** The volumes that have scheduled backups, and then the state, which records the recovery point. */
export const backUpAll: Work = async (report, signal) => {
  const { items } = await call<VolumeReports>(volumesPathOf({}), { signal });
  const scheduled = items.filter(({ backup }) => backup.isScheduled);
  await backUpVolumes(scheduled, undefined, report, signal);

  report('Backing up the cluster state …');
  const outcome = await call<BackupOutcome>(backupsPath, { method: 'POST', signal });
  if ('error' in outcome) throw new Error(outcome.error);
  if (outcome.lacks) throw new Error(`The recovery point ${outcome.name} ${lacksText(outcome.lacks)}: ${lacksFix}`);
  return `Saved the recovery point ${outcome.name}.`;
};

export const backUpVolume =
  (volume: VolumeReport): Work =>
  async (report, signal) => {
    await backUpVolumes([volume], volume.namespace, report, signal);
    return 'The volume was backed up.';
  };

/** Rejects if a backup has failed, after all have ended. */
async function backUpVolumes(
  volumes: readonly VolumeReport[],
  namespace: string | undefined,
  ...[report, signal]: Parameters<Work>
): Promise<void> {
  const request = crypto.randomUUID();
  const requested = new Map<VolumeReport, BackupRequest>();
  try {
    for (const volume of volumes) {
      requested.set(volume, new BackupRequest(request, await requestOn(volume, signal)));
      await annotate(volume, request);
    }
    const failures = await awaitResponses(requested, { namespace, request }, report, signal);
    if (failures.length > 0) throw new Error(failures.join('; '));
  } finally {
    for (const volume of requested.keys()) await withdraw(volume, request);
  }
}

/** Resolves with the failures. */
async function awaitResponses(
  requested: ReadonlyMap<VolumeReport, BackupRequest>,
  { namespace, request }: { namespace: string | undefined; request: string },
  ...[report, signal]: Parameters<Work>
): Promise<string[]> {
  const awaited = new Map(requested);
  const failures: string[] = [];

  for (let idlePolls = 0; awaited.size > 0; idlePolls++) {
    if (idlePolls > idlePollsMax)
      return [...failures, `no node has started the backup of ${listed([...awaited.keys()].map(claimOf))}`];
    await pause(signal);
    for (const [volume, open] of awaited) await ifThere(async () => open.observe(await requestOn(volume, signal)), signal);
    const { items = [] } = (await ifThere(() => call<VolumeReports>(volumesPathOf({ namespace }), { signal }), signal)) ?? {};

    const byUid = new Map(items.map((volume) => [volume.uid, volume]));
    for (const [volume, open] of awaited) {
      const answer = byUid.has(volume.uid) ? byUid.get(volume.uid)?.backup.answer : { request, error: 'it was deleted' };
      const state = open.stateAfter(answer?.request);
      if (state === 'Lost') await annotate(volume, request);
      if (state !== 'Done') continue;
      if (answer?.error !== undefined) failures.push(`PVC ${claimOf(volume)}: ${answer.error}`);
      awaited.delete(volume);
    }

    // A failed node cannot remove its progress.
    const running = items.filter(
      ({ backup, health }) => backup.progress && !['Unavailable', 'RestorePending', 'Lost'].includes(health),
    );
    if (running.length > 0) idlePolls = 0;
    const progress = running.map((volume) => {
      const { progress, retry } = volume.backup;
      return `${claimOf(volume)}: ${progress}${retry ? `, retrying: ${retry}` : ''}`;
    });
    report([`Volumes: ${requested.size - awaited.size} of ${requested.size} done.`, ...progress].join(' '));
  }
  return failures;
}

const claimOf = ({ namespace, name }: VolumeReport) => `${namespace}/${name}`;
const pathOf = ({ namespace, name }: VolumeReport) => `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}`;

async function requestOn(volume: VolumeReport, signal: AbortSignal): Promise<string | undefined> {
  const claim = await call<{ metadata: { annotations?: Record<string, string> } }>(pathOf(volume), { signal });
  return claim.metadata.annotations?.[backupRequest];
}

function annotate(volume: VolumeReport, request: string | null): Promise<unknown> {
  const body = { metadata: { uid: volume.uid, annotations: { [backupRequest]: request } } };
  return call(pathOf(volume), { method: 'PATCH', type: 'application/merge-patch+json', body });
}

/** Long enough for a node to restart. */
const withdrawalMsMax = 30_000;

/** While a request exists, the volume's node gets the credentials of the target. So this runs after a cancellation too. */
async function withdraw(volume: VolumeReport, request: string): Promise<void> {
  const signal = AbortSignal.timeout(withdrawalMsMax);
  const current = await ifThere(() => requestOn(volume, signal), signal);
  if (current === request) await ifThere(() => annotate(volume, null), signal);
}
