/**
 * A file next to the data directory that records the cluster's backup target. `kontiki backup restore latest` needs it when
 * there is no cluster, and often no data directory either. Like the data directory, only root can read it.
 */
import type { NodeConfig } from '../../config/config.ts';
import { type RetryContext, retriedWriter } from '../../data-dir/retried-write.ts';
import type { Files } from '../../host/host.ts';
import { errorCode } from '../../lib/errors.ts';
import * as shape from '../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../lib/files/stored-file.ts';
import type { ClusterPart } from '../../rpc/messages/settings.ts';
import { fileDecidesBackup } from './plan.ts';

export interface BackupTargetFile {
  /** Undefined on a worker, which does not receive it. */
  backup: ClusterPart['backup'] | undefined;
  /** See fileDecidesBackup. */
  backupOfFiles: string | undefined;
}

const format: FileFormat = {
  shape: shape.object({
    backup: shape.optional(shape.object({ to: shape.optional(shape.string) })),
    backupOfFiles: shape.optional(shape.string),
  }),
  fix: "restart the daemon, which rewrites it; without a cluster, remove the file, and set backup.to in the configuration to the cluster's current target",
};

/** Call the result with undefined when this node's configuration file decides. A node that cannot write the file still works. */
export function backupTargetWriter(
  context: RetryContext & { host: { files: Files }; config: Pick<NodeConfig, 'backupTargetFile'> },
): (note: BackupTargetFile | undefined) => void {
  const { files } = context.host;
  const { backupTargetFile } = context.config;
  const failure = 'failed to record the backup target locally; commands on this node cannot find it while the cluster is down';
  const write = retriedWriter(context, backupTargetFile, failure);
  return (note) =>
    write(() => {
      const text = `${JSON.stringify(note)}\n`;
      if (note === undefined) files.remove(backupTargetFile);
      else if (text !== files.read(backupTargetFile)) files.write(backupTargetFile, text);
    });
}

/** The backup target, for commands that work without the daemon. Throws StoredFileError. */
export function knownBackup(files: Files, config: NodeConfig): NodeConfig['backup'] {
  const note = readBackupTarget(files, config);
  if (note === undefined || fileDecidesBackup(config, note.backupOfFiles)) return config.backup;
  // The configured target may be long outdated, and so would be a restore from it.
  const { to: _, ...access } = config.backup;
  return note.backup ?? access;
}

function readBackupTarget(files: Files, { backupTargetFile, backup }: NodeConfig): BackupTargetFile | undefined {
  try {
    return parseStored(backupTargetFile, files.read(backupTargetFile), format);
  } catch (error) {
    // A non-root user can fall back to the configuration.
    if (errorCode(error) === 'EACCES' && backup.to !== undefined) return undefined;
    throw error;
  }
}
