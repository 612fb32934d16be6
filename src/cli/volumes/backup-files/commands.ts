/** `kontiki volume backup list-files` and `copy-files`. */

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { readTimedName } from '../../../backup/timed-name.ts';
import { manifestKind } from '../../../backup/volumes/manifest.ts';
import { type BackedUpClaim, backedUpClaim } from '../../../restore-engine/volume/backup-choice.ts';
import type { VolumeContent } from '../../../restore-engine/volume/content.ts';
import { namespaceOf, withApi } from '../../client/api-access.ts';
import { forAdministrators } from '../../client/cluster-rights.ts';
import { type RecoveryKeyOptions, recoveryKeys, withRecoveryKey } from '../../recovery/recovery-key.ts';
import { CliError, usageError } from '../../terminal/errors.ts';
import { print, say, wantsJson, withOutput } from '../../terminal/output.ts';
import { withProgress } from '../../terminal/progress.ts';
import { stdout } from '../../terminal/streams.ts';
import type { Varying } from '../../tree/command.ts';
import type { VolumeOptions } from '../volume-access.ts';
import { volumeContent } from '../volume-backups.ts';
import { copyFiles } from './copy.ts';
import { listFiles, listingText } from './listing.ts';

type Options = VolumeOptions & RecoveryKeyOptions & { of?: string; recursive?: true; block?: true };

const backupHelp = `
BACKUP is "latest" or a name from "kontiki volume backup list", with --of; such a name after its directory or s3://BUCKET/PREFIX; or a backup file.
PATH starts at the root of the volume.`;

const copyHelp = `
DESTINATION is a new name, or a directory to copy into. Nothing is overwritten. Owners, modes, times and links are kept.
For a raw block volume, the path / copies its image.`;

/** These commands mount a backup, and refuse other users themselves. */
const mounting: Varying = { text: 'Needs root on Linux.', of: () => 'linux' };

export function addBackupFileCommands(command: (usage: string, description: string) => Command): void {
  const reading = (usage: string, description: string) =>
    withRecoveryKey(command(usage, description)).option('--of <pvc>', 'PVC whose scheduled backup to use');

  withOutput(reading('list-files <backup> [path]', 'list the files in a volume backup'))
    .option('-R, --recursive', 'also list subdirectories')
    .addHelpText('after', backupHelp)
    .runs(mounting)
    .examples('kontiki volume backup list-files latest /uploads --of data -n shop')
    .action(list);
  reading('copy-files <backup> <path> <destination>', 'copy a file or directory out of a volume backup')
    .option('--block', 'the backup file is of a raw block volume (volumeMode: Block)')
    .addHelpText('after', backupHelp + copyHelp)
    .runs(mounting)
    .examples('kontiki volume backup copy-files latest /uploads/logo.png . --of data -n shop')
    .action(copy);
}

async function list(backup: string, path: string | undefined, options: Options): Promise<void> {
  const isJson = wantsJson(options);
  const source = await openBackup(backup, options);
  const files = await interruptibly((signal) => listFiles(source, path ?? '/', options.recursive === true, signal));

  if (isJson) print(files);
  else stdout.write(listingText(files));
}

async function copy(backup: string, path: string, destination: string, options: Options): Promise<void> {
  const source = await openBackup(backup, options);
  const created = await interruptibly((signal) => copyFiles(source, path, destination, signal));
  say(`copied ${path} from ${source.name} to ${created}`);
}

async function openBackup(backup: string, options: Options): Promise<VolumeContent> {
  if (process.getuid?.() !== 0) {
    const fix = 'run it as root; with sudo on a workstation, also pass --kubeconfig FILE';
    throw new CliError('NotRoot', `this command mounts the backup: ${fix}`);
  }

  const claim = await claimOf(backup, options);
  return volumeContent(backup, options.block === true, claim, options, recoveryKeys(options));
}

/** Only `latest` needs a cluster, and a path needs no PVC. */
async function claimOf(backup: string, { of: claim, ...options }: Options): Promise<BackedUpClaim> {
  const isName = backup === 'latest' || readTimedName(backup, manifestKind) !== undefined;
  if (!isName || existsSync(backup)) return { namespace: '', claim: '' };
  if (claim === undefined) throw usageError('name the backed-up PVC with --of: kontiki volume backup list shows them');

  if (backup === 'latest') return withApi(options, (api) => backedUpClaim(api, api.namespace, claim).catch(forAdministrators()));
  return { namespace: options.namespace ?? namespaceOf(options), claim };
}

/** The first signal lets `work` clean up, and a second one ends the process. */
async function interruptibly<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
  const controller = new AbortController();
  const interrupt = () => controller.abort(new CliError('CommandFailed', 'interrupted'));

  for (const name of signals) process.once(name, interrupt);
  try {
    return await withProgress('reading the backup', work(controller.signal));
  } finally {
    for (const name of signals) process.off(name, interrupt);
  }
}
