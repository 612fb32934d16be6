/**
 * A file beside the data folder that says where the cluster has its backups. `kontiki snapshot restore latest` needs it when there is no cluster to
 * ask, and often no data folder either. Like the data folder, only root can read it.
 */
import type { NodeConfig } from '../../config/config.ts';
import { type RetryContext, retriedWriter } from '../../data-dir/retried-write.ts';
import type { Files } from '../../host/host.ts';
import { errorCode } from '../../lib/errors.ts';
import type { ClusterPart } from '../../rpc/messages/settings.ts';
import { fileDecidesBackup } from './plan.ts';

export interface PlaceNote {
  /** Undefined: this machine is not told, as it is a worker. */
  backup: ClusterPart['backup'] | undefined;
  /** See fileDecidesBackup. */
  backupOfFiles: string | undefined;
}

/** The result takes undefined when this node's configuration file decides. A node that cannot write the file works all the same. */
export function placeWriter(
  context: RetryContext & { host: { files: Files }; config: Pick<NodeConfig, 'placeFile'> },
): (note: PlaceNote | undefined) => void {
  const { files } = context.host;
  const { placeFile } = context.config;
  const failure = 'failed to record the backup target locally; commands on this node cannot find it while the cluster is down';
  const write = retriedWriter(context, placeFile, failure);
  return (note) =>
    write(() => {
      const text = `${JSON.stringify(note)}\n`;
      if (note === undefined) files.remove(placeFile);
      else if (text !== files.read(placeFile)) files.write(placeFile, text);
    });
}

/** Where the backups are, for commands that work without the daemon. */
export function knownBackup(files: Files, config: NodeConfig): NodeConfig['backup'] {
  const note = readPlace(files, config);
  if (note === undefined || fileDecidesBackup(config, note.backupOfFiles)) return config.backup;
  // What the file says may be long out of date, and so would be what is restored from there.
  const { to: _, ...access } = config.backup;
  return note.backup ?? access;
}

function readPlace(files: Files, { placeFile, backup }: NodeConfig): PlaceNote | undefined {
  try {
    return JSON.parse(files.read(placeFile) ?? 'null') ?? undefined;
  } catch (error) {
    // Whoever is not root can go by the configuration. A damaged note is none.
    if (error instanceof SyntaxError || (errorCode(error) === 'EACCES' && backup.to !== undefined)) return undefined;
    throw error;
  }
}
