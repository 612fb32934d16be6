/** The options of a full restore. */
import type { Command } from 'commander';
import { type NodeOptions, nodeKeysOf, withNodeOptions } from '../nodes/node-options.ts';
import type { StateRestoreOptions } from '../recovery/state-options.ts';
import { usageError } from '../terminal/errors.ts';

export interface RestoreOptions extends StateRestoreOptions, NodeOptions {
  full?: boolean;
  rehearse?: boolean;
  keep?: boolean;
  nodes?: string;
  timeout?: string;
}

export const withFullRestore = (command: Command): Command =>
  withNodeOptions(
    command
      .option('--full', 'also start the node, and restore volumes and imported images. Repeat the command to resume it')
      .option('--rehearse', 'try a full restore in an isolated cluster on this host, report the result, and remove that cluster')
      .option('--keep', 'with --rehearse: keep the cluster, for inspection')
      .option('--nodes <number>', 'how many nodes the restored cluster has; default: as many as the original')
      .option('--timeout <duration>', 'how long to wait for volumes and pods while nothing advances; default: 5m'),
  );

/** Throws CliError 'Usage' for options that would have no effect. */
export function isFullRestore(options: RestoreOptions): boolean {
  const { full = false, rehearse = false, keep, nodes, timeout } = options;
  if (keep && !rehearse) throw usageError('--keep requires --rehearse');
  if (Object.keys(nodeKeysOf(options)).length > 0 && !full)
    throw usageError("options for the node's name and addresses require --full");
  if ((nodes ?? timeout) !== undefined && !full && !rehearse)
    throw usageError('--nodes and --timeout require --full or --rehearse');
  return full || rehearse;
}
