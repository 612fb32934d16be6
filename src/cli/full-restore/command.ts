/** Completes `kontiki backup restore`. A full restore uses most other parts of the CLI, some of which import recovery/. */
import type { Command } from 'commander';
import { restoreState } from '../recovery/recovery-commands.ts';
import { isFullRestore, type RestoreOptions, withFullRestore } from './options.ts';

export function addRestoreAction(restore: Command): void {
  withFullRestore(restore)
    .runs('host')
    .examples(
      'kontiki backup restore /mnt/nas/kontiki --full --recovery-key recovery.key',
      'kontiki backup restore s3://backups/kontiki --rehearse --recovery-key recovery.key',
      'kontiki backup restore latest --recovery-key recovery.key',
      'kontiki backup restore cluster.snapshot --cluster-key cluster.key',
    )
    .action(async (named: string, options: RestoreOptions) =>
      isFullRestore(options) ? (await import('./index.ts')).restoreFully(named, options) : restoreState(named, options),
    );
}
