/** `kontiki backup verify` for a whole target: reads all backups, finds the missing ones, and has the cluster replace what is damaged. */
import { randomUUID } from 'node:crypto';
import type { Secrets } from '../../backup/encryption.ts';
import { conflictMarkers } from '../../backup/hold.ts';
import { markDeleted } from '../../backup/points/deletions.ts';
import { missingVolumeBackups } from '../../backup/points/missing-volumes.ts';
import { isLacking, type PointFault, type RecoveryPoint } from '../../backup/points/point.ts';
import { repositoryId, repositoryIds } from '../../backup/repository.ts';
import { type BackupTarget, readsAtOnce } from '../../backup/target.ts';
import { Audit } from '../../backup/volumes/audit.ts';
import { claimDir, type ListedVolumeBackup, listVolumeBackups } from '../../backup/volumes/catalog.ts';
import { IndexCache } from '../../backup/volumes/index-cache.ts';
import { holdText, inventoryOf } from '../../cluster/backup/cli.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { mapConcurrently } from '../../lib/async/promises.ts';
import { errorMessage, ignoring } from '../../lib/errors.ts';
import { verifiedAnnotation } from '../../machinery/diagnosis/checklist.ts';
import { clusterSettings, persistentVolumes } from '../../machinery/resources/resources.ts';
import { settingsName } from '../../machinery/settings/cluster-settings.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import {
  backupDamage,
  backupTargetOf,
  backupVerified,
  damagedBackupsOf,
  damageText,
  wantsBackup,
} from '../../machinery/volumes/backups.ts';
import { type AccessOptions, type Api, withApi } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { print, say, wantsJson } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { claimOf } from './backup-watch.ts';
import { shownPoint, verifiedLines } from './point-text.ts';
import { neverBackedUp, verifyPoints } from './point-verify.ts';
import { hasRecoveryKey, type RecoveryKeyOptions, recoveryKeys } from './recovery-key.ts';
import { openBackupTarget } from './snapshot-source.ts';
import { requestBackup } from './volume-backup-request.ts';

interface VerifyOptions extends RecoveryKeyOptions, AccessOptions {
  output?: string;
}

type Verified = ListedVolumeBackup & { valid: boolean; newerFormat?: true; otherKey?: true };

const isDamaged = ({ valid, newerFormat }: Verified): boolean => !valid && !newerFormat;

/** The other faults of a point are no fault of the target. */
const failures: PointFault['reason'][] = ['Missing', 'Damaged', 'NewerFormat', 'WrongKey'];
const filesShown = 10;

const warning = (what: string) => (error: unknown) => void say(`WARNING: ${what}: ${errorMessage(error)}`, stderr);

/** `named`: another target than the cluster's. */
export async function verifyTarget(named: string | undefined, options: VerifyOptions): Promise<void> {
  const isJson = wantsJson(options);
  const report = (line: string) => say(line, isJson ? stderr : stdout);
  const secrets = hasRecoveryKey(options) ? recoveryKeys(options) : undefined;
  const opened = await openBackupTarget(named, loadConfig(options.config), options);
  const { to, target } = opened;

  const warnWithoutCluster = warning('cannot ask the cluster which backups it has made');
  const memory =
    named === undefined ? await withApi(options, (api) => readMemory(api, target)).catch(warnWithoutCluster) : undefined;
  const listed = await listVolumeBackups(target);
  // Users end the alert for a damaged backup by deleting it.
  const deleted = memory?.damaged.filter((path) => !listed.some((backup) => backup.path === path)) ?? [];
  for (const path of deleted) await markDeleted(target, path).catch(warning(`cannot record that ${path} was deleted`));
  const cache = new IndexCache(target);
  const missing = await missingVolumeBackups(target, listed, memory?.latest ?? [], cache);

  const backups = await verifyVolumes({ to, target, cache }, listed, secrets, report);
  for (const path of missing) report(`MISSING: ${to}/${path}`);
  if (missing.length > 0) report('  to accept the loss of a backup, create an empty file with its name and the suffix .deleted');

  const damaged = backups.filter(isDamaged).map(({ path }) => path);
  const points = await withProgress('reading the recovery points', verifyPoints(opened, { damaged, secrets }));
  if (listed.length + missing.length + points.length === 0) throw commandFailed(`no backups in ${to}; is its disk mounted?`);
  for (const line of verifiedLines(points)) report(line);

  if (memory) {
    const record = (api: Api) => recordDamage(api, backups, missing, report);
    await withApi(options, record).catch(warning('the cluster did not get this result'));
  }

  const lacksVolumes = listed.length === 0 && mayNeedVolumes(points.at(-1));
  if (lacksVolumes) report(`no volume backups in ${to}; to verify only the cluster state: kontiki backup verify latest`);

  const overdue = await neverBackedUp(opened);
  for (const claim of overdue) report(`NO BACKUP: the first backup of PVC ${claim} is overdue; see: kontiki status`);

  // The marker of a cluster that has since been replaced has nobody to remove it.
  const conflicts = points.length > 0 ? await conflictMarkers(target, points.at(-1)!.cluster) : [];
  for (const { cause, fix } of conflicts.map((file) => holdText({ reason: 'Foreign', file })))
    report(`CONFLICT: ${cause}; ${fix}`);

  const hasFailedPoint = points.some(({ faults }) => faults.some(({ reason }) => failures.includes(reason)));
  const isIntact =
    !hasFailedPoint &&
    !lacksVolumes &&
    missing.length + overdue.length + conflicts.length === 0 &&
    backups.every((backup) => backup.valid && !backup.otherKey);
  const latest = points.at(-1);
  if (memory) {
    // The checklist has another item for the PVCs that backups lack.
    const record = (api: Api) => recordVerification(api, target, { isIntact, latest, hasKey: secrets !== undefined });
    await withApi(options, record).catch(warning('the checklist did not get this result'));
  }

  const valid = isIntact && !latest?.volumes.some(isLacking);
  if (isJson) print({ to, valid, backups, missing, conflicts, neverBackedUp: overdue, points: points.map(shownPoint) });
  if (!valid) process.exitCode = 1;
}

/** Closes or reopens the checklist's item. Without the key, it stays unknown whether encrypted backups can be opened. */
async function recordVerification(
  { client }: Api,
  target: BackupTarget,
  { isIntact, latest, hasKey }: { isIntact: boolean; latest: RecoveryPoint | undefined; hasKey: boolean },
): Promise<void> {
  if (isIntact && (!latest || (latest.keys.length > 0 && !hasKey))) return;

  const value = isIntact ? [await repositoryId(target), ...(latest?.keys ?? [])].join() : null;
  await client.patch(clusterSettings, settingsName, 'merge', { metadata: { annotations: { [verifiedAnnotation]: value } } });
}

/** Only a record shows that the cluster had no volume to back up. */
function mayNeedVolumes(point: RecoveryPoint | undefined): boolean {
  return !point || point.rebuilt === true || point.volumes.some(({ excluded }) => !excluded);
}

/** What the PVs say about their backups in this repository, as paths of manifests. */
async function readMemory({ client }: Api, target: BackupTarget): Promise<{ latest: string[]; damaged: string[] }> {
  const { items } = await client.list(persistentVolumes);
  const ids = await repositoryIds(target);
  // Nothing may be written to an empty mount point.
  const here = items.filter((volume) => ids.includes(backupTargetOf(volume)?.id ?? ids[0] ?? ''));

  const { volumes, damaged } = inventoryOf({ volumes: here, pods: [] });
  return { latest: volumes.flatMap(({ lastBackup }) => lastBackup?.path ?? []), damaged };
}

export async function verifyVolumes(
  { to, target, cache }: { to: string; target: BackupTarget; cache: IndexCache },
  listed: readonly ListedVolumeBackup[],
  secrets: Secrets | undefined,
  report: (line: string) => void,
): Promise<Verified[]> {
  const backups: Verified[] = [];
  for await (const { dir, verified, isPartial, files } of verifyClaims(target, listed, secrets, cache)) {
    const invalid = verified.filter(({ valid }) => !valid);
    report(`${dir}: ${verified.length - invalid.length} of ${verified.length} backups are valid`);
    for (const { path, newerFormat } of invalid)
      report(newerFormat ? `  NOT CHECKED: ${to}/${path} needs a newer version of Kontiki` : `  DAMAGED: ${to}/${path}`);
    if (invalid.some(isDamaged)) for (const file of files) report(`  missing or corrupt file: ${to}/${file}`);
    for (const { path } of verified.filter(({ otherKey }) => otherKey))
      report(`  OTHER KEY: ${to}/${path} needs another recovery key; put both keys into the key file`);
    if (isPartial) report('  the content of encrypted backups of earlier releases is checked only with --recovery-key');
    backups.push(...verified);
  }
  return backups;
}

/** In batches, so that results appear in order while the rest is being read. */
async function* verifyClaims(
  target: BackupTarget,
  listed: readonly ListedVolumeBackup[],
  secrets: Secrets | undefined,
  cache: IndexCache,
) {
  const claims = [...Map.groupBy(listed, claimDir)];
  while (claims.length > 0) {
    const batch = claims.splice(0, readsAtOnce);
    const results = mapConcurrently(batch, readsAtOnce, async ([dir, backups]) => {
      const result = await verifyClaim(target, backups, secrets, cache);
      cache.forget(`${dir}/`);
      return { dir, ...result };
    });
    yield* await withProgress(`reading ${batch[0]![0]}`, results);
  }
}

/** The backups for another key are checked as without a key. */
export async function verifyClaim(
  target: BackupTarget,
  backups: ListedVolumeBackup[],
  secrets: Secrets | undefined,
  cache?: IndexCache,
) {
  const audit = new Audit(target, { reads: () => true, secrets, cache });
  const keyless = new Audit(target, { reads: () => true, cache });
  await audit.prefetch(backups.map(({ path }) => path));
  const verified: Verified[] = [];
  for (const backup of backups) {
    const valid = await audit.check(backup.path).catch(ignoring('WrongKey'));
    if (valid === undefined) verified.push({ ...backup, valid: await keyless.check(backup.path), otherKey: true });
    else verified.push({ ...backup, valid, ...(audit.newer.has(backup.path) && { newerFormat: true }) });
  }

  // A backup that was pruned meanwhile is not damaged.
  const remaining = new Set((await listVolumeBackups(target, backups[0])).map(({ name }) => name));
  const files = [...audit.damagedFiles(), ...keyless.damagedFiles()].slice(0, filesShown);
  return { files, verified: verified.filter(({ name }) => remaining.has(name)), isPartial: audit.needsKey };
}

/** Raises or ends the alert of each volume. New damage gets a backup that first verifies what it reuses. */
async function recordDamage(
  api: Api,
  backups: readonly Verified[],
  missing: readonly string[],
  report: (line: string) => void,
): Promise<void> {
  const { items } = await api.client.list(persistentVolumes);
  for (const volume of items) {
    const { namespace, name } = volume.spec?.claimRef ?? {};
    const [ids] = seriesHistoryOf(volume);
    const own = backups.filter(
      (backup) => backup.namespace === namespace && backup.claim === name && ids.includes(backup.series),
    );
    // A partial result must not end an alert.
    if (own.some(({ newerFormat }) => newerFormat) && !own.some(isDamaged)) continue;

    const damaged = own.filter(isDamaged).map((backup) => backup.name);
    const latest = inventoryOf({ volumes: [volume], pods: [] }).volumes[0]?.lastBackup;
    const hasLostLatest = wantsBackup(volume) && missing.includes(latest?.path ?? '');
    const isChanged = own.length > 0 && (damaged.length > 0 || damagedBackupsOf(volume) !== undefined);
    if (!hasLostLatest && !isChanged) continue;

    const needsBackup = hasLostLatest || (isDamaged(own.at(-1)!) && volume.status?.phase === 'Bound');
    const annotations = { [backupDamage]: damageText(damaged) || null, ...(needsBackup && { [backupVerified]: null }) };
    await api.client.patch(persistentVolumes, volume.metadata.name, 'merge', { metadata: { annotations } });
    if (!needsBackup) continue;

    await requestBackup(api, claimOf(volume), randomUUID());
    report(`requested a new backup of PVC ${namespace}/${name}, which uploads the lost data again`);
  }
}
