/** Checks that the configured backup target works, and that changed blocks are tracked. */

import { hasBackups, repositoryId } from '../backup/repository.ts';
import { type BackupTarget, isBucket, openTarget, TargetError, type TargetSettings } from '../backup/targets/index.ts';
import { backupSettings } from '../cluster/backup/settings.ts';
import { knownBackup } from '../cluster/settings/backup-target-file.ts';
import type { NodeConfig } from '../config/config.ts';
import { isUnresponsive } from '../host/linux/file-systems/file-calls.ts';
import { userFiles } from '../host/linux/file-systems/user-files.ts';
import { linuxFiles } from '../host/linux/index.ts';
import { unlessDamaged } from '../lib/files/stored-file.ts';
import { guidePath } from '../lib/manual.ts';
import { systemClock } from '../lib/time/clock.ts';
import { whyNoTracking } from '../storage/index.ts';
import { adviceFindings } from './bucket-advice.ts';
import { type Finding, good, hint, problem, warning } from './finding.ts';

const about = 'backups';

/** The target as the daemon reaches it, with the keys, CAs and proxy of its environment. Undefined if it does not relay it. */
export type DaemonTarget = (place: TargetSettings) => Promise<BackupTarget | undefined>;

export async function examineBackupTarget(config: NodeConfig, ofDaemon?: DaemonTarget): Promise<Finding[]> {
  // stored-files.ts reports the damage.
  const backup = unlessDamaged(() => knownBackup(linuxFiles, config));
  if (!backup) return [];
  const settings = backupSettings({ backup });
  if (!settings) return [];
  const { to } = settings.place;
  try {
    if (!isBucket(to)) await userFiles.probe(to);
    const target = (isBucket(to) && (await ofDaemon?.(settings.place))) || (await openTarget(settings.place, systemClock));
    const findings = adviceFindings((await (target.examine?.('read') ?? target.checkWritable())) ?? []);

    // A test file for each run would pile up in a bucket that forbids deletions.
    const works = `backup target ${to} is ${isBucket(to) ? 'reachable' : 'writable'}`;
    if ((await repositoryId(target)) || (await hasBackups(target))) return [good(about, works), ...findings];

    const fix = `if it had backups, ${isBucket(to) ? `see ${guidePath('stolen-node.md')}` : 'mount its disk'}; otherwise: kontiki backup create`;
    return [hint(about, `${works}, but has no backup repository`, fix), ...findings];
  } catch (error) {
    if (!(error instanceof TargetError || isUnresponsive(error))) throw error;
    const fix = 'fix this, then test it: kontiki backup create';
    // The cluster's backup target need not be available on all nodes.
    return [backup === config.backup ? problem(about, error.message, fix) : warning(about, error.message, fix)];
  }
}

export async function examineWriteTracking(): Promise<Finding[]> {
  // Only root can find out.
  if (process.getuid?.() !== 0) return [];
  const why = await whyNoTracking();
  if (why === undefined) return [good('volume backups', 'changed blocks are tracked, so backups pause writes only briefly')];

  const effect = 'without reflinks, a backup or snapshot pauses writes while it reads all used data of the volume';
  const fix = 'use Linux 5.15 or newer with tracefs, or put dataDir on XFS or btrfs';
  return [hint('volume backups', `changed blocks cannot be tracked (${why.split('\n').at(-1)}): ${effect}`, fix)];
}
