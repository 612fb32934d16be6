/**
 * A file beside the data folder that says where the cluster has its backups. `kontiki snapshot restore latest` needs it when there is no cluster to
 * ask, and often no data folder either. Like the data folder, only root can read it.
 */
import { rmSync } from 'node:fs';
import type { NodeConfig } from '../../config/config.ts';
import { readIfExists, writeDurably } from '../../host/linux/durable-file.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ClusterPart } from '../../rpc/messages/settings.ts';
import { fileDecidesBackup } from './in-force.ts';

export interface PlaceNote {
  /** Undefined: this machine is not told, as it is a worker. */
  backup: ClusterPart['backup'] | undefined;
  /** See fileDecidesBackup. */
  backupOfFiles: string | undefined;
}

/** Undefined: the machine's file decides. A machine that cannot write it works all the same. */
export function notePlace({ placeFile }: Pick<NodeConfig, 'placeFile'>, note: PlaceNote | undefined, logger: Logger): void {
  try {
    const text = `${JSON.stringify(note)}\n`;
    if (note === undefined) rmSync(placeFile, { force: true });
    else if (text !== readIfExists(placeFile)) writeDurably(placeFile, text);
  } catch (error) {
    logger.warn(
      { file: placeFile, error: errorMessage(error) },
      'failed to record the backup target locally; commands on this node cannot find it while the cluster is down',
    );
  }
}

/** Where the backups are, for commands that work without the daemon. */
export function knownBackup(config: NodeConfig): NodeConfig['backup'] {
  const note = readPlace(config);
  if (note === undefined || fileDecidesBackup(config, note.backupOfFiles)) return config.backup;
  // What the file says may be long out of date, and so would be what is restored from there.
  const { to: _, ...access } = config.backup;
  return note.backup ?? access;
}

function readPlace({ placeFile, backup }: NodeConfig): PlaceNote | undefined {
  try {
    return JSON.parse(readIfExists(placeFile) ?? 'null') ?? undefined;
  } catch (error) {
    // Whoever is not root can go by the configuration. A damaged note is none.
    if (error instanceof SyntaxError || (errorCode(error) === 'EACCES' && backup.to !== undefined)) return undefined;
    throw error;
  }
}
