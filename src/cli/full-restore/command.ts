/** Completes `kontiki backup restore`. A full restore uses most other parts of the CLI, some of which import recovery/. */
import type { Command } from 'commander';
import { restoreState } from '../recovery/recovery-commands.ts';
import { isFullRestore, type RestoreOptions, withFullRestore } from './options.ts';

export function addRestoreAction(restore: Command): void {
  withFullRestore(restore).action(async (named: string, options: RestoreOptions) =>
    isFullRestore(options) ? (await import('./index.ts')).restoreFully(named, options) : restoreState(named, options),
  );
}
