/** The options of a full restore. */
import type { Command } from 'commander';
import { type NodeOptions, nodeKeysOf, withNodeOptions } from '../nodes/node-options.ts';
import type { StateRestoreOptions } from '../recovery/state-options.ts';
import { usageError } from '../terminal/errors.ts';
import { momentOf } from '../terminal/moment.ts';
import { collected } from '../terminal/output.ts';

export interface RestoreOptions extends StateRestoreOptions, NodeOptions {
  full?: boolean;
  rehearse?: boolean;
  keep?: boolean;
  nodes?: string;
  timeout?: string;
  at?: string;
  allowMixed?: boolean;
  quickCheck?: boolean;
  useBackup?: string[];
  useFile?: string[];
}

export const withFullRestore = (command: Command): Command =>
  withNodeOptions(
    command
      .option('--full', 'also start the node, and restore volumes and imported images. Repeat the command to resume it')
      .option('--rehearse', 'try a full restore in an isolated cluster on this host, report the result, and remove that cluster')
      .option('--keep', 'with --rehearse: keep the cluster, for inspection')
      .option(
        '--at <time>',
        'use the last backups up to this time, such as 2d, "yesterday 14:00" or a time from "kontiki backup list"',
      )
      .option(
        '--allow-mixed',
        'give each volume its newest usable backup, even if the volumes of a pod are then from different moments',
      )
      .option(
        '--use-backup <pvc>',
        'restore the backup of this PVC although a node still has its file: NAMESPACE/NAME or all; can be repeated',
        collected,
      )
      .option('--use-file <pvc>', 'keep that file instead, and restore no backup of the PVC; can be repeated', collected)
      .option('--quick-check', 'before the restore, check only that all files exist, instead of reading them')
      .option('--nodes <number>', 'how many nodes the restored cluster has; default: as many as the original')
      .option('--timeout <duration>', 'how long to wait for volumes and pods while nothing advances; default: 5m'),
  );

/** Throws CliError 'Usage'. */
export function timeOf({ at }: RestoreOptions, nowMs: number): number | undefined {
  if (at === undefined) return undefined;
  const requested = momentOf(at, nowMs);
  if ('revision' in requested) throw usageError('--at must be a time, not a revision');
  return requested.atMs;
}

/** Throws CliError 'Usage' for options that would have no effect. */
export function isFullRestore(options: RestoreOptions): boolean {
  const { full = false, rehearse = false, keep, nodes, timeout } = options;
  if (keep && !rehearse) throw usageError('--keep requires --rehearse');
  if (Object.keys(nodeKeysOf(options)).length > 0 && !full)
    throw usageError("options for the node's name and addresses require --full");
  if ((options.useBackup ?? options.useFile) && (!full || rehearse))
    throw usageError('--use-backup and --use-file require --full');
  if ((nodes ?? timeout) !== undefined && !full && !rehearse)
    throw usageError('--nodes and --timeout require --full or --rehearse');
  if ((options.at ?? options.allowMixed ?? options.quickCheck) !== undefined && !full && !rehearse)
    throw usageError('--at, --allow-mixed and --quick-check require --full or --rehearse');
  return full || rehearse;
}
