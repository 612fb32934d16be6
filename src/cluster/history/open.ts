/** Opens the history on this machine, and finds in the log what a crash took from it. */

import type { NodeConfig, NodePaths } from '../../config/config.ts';
import { readOfflineLog } from '../../consensus/offline-log.ts';
import { Archive, parseName } from '../../history/archive.ts';
import type { HistoryChange } from '../../history/changes.ts';
import { changesFromLog } from '../../history/from-log.ts';
import { DiskDirectory } from '../../history/linux/directory.ts';
import type { Host } from '../../host/host.ts';
import type { Logger } from '../../lib/logger.ts';
import { periodMs } from '../../machinery/settings/schema-check.ts';
import type { Store } from '../../store/store.ts';
import { ClusterRelay } from '../membership/workers/cluster-relay.ts';
import { HistoryReconciler, type HistoryReconcilerOptions, type HistorySettings, type RemoteHistory } from './keeper.ts';

export const historySettings = ({ keep, maxSizeMiB }: NodeConfig['history']): HistorySettings => ({
  keepMs: periodMs(keep)!,
  bytesMax: maxSizeMiB * 2 ** 20,
});

/**
 * Must be called while nobody writes to the log, and so before the settings of the cluster can be read: `limit` tells them later. Undefined when
 * the folder cannot be used: then the daemon runs without a history.
 */
export async function openHistory(
  { host, paths, logger }: { host: Host; paths: NodePaths; logger: Logger },
  options: Omit<HistoryReconcilerOptions, 'archive' | 'missed' | 'settings' | 'open' | 'logger'>,
): Promise<HistoryReconciler | undefined> {
  const { store } = options;
  try {
    const archive = await Archive.open(new DiskDirectory(paths.past));
    return new HistoryReconciler({
      ...options,
      archive,
      missed: await missedChanges(paths.raft, store, archive.last, logger),
      open: (peer) => remoteHistory(new ClusterRelay({ host, paths }, peer)),
      logger: logger.child({ part: 'history' }),
    });
  } catch (error) {
    logger.error({ error, folder: paths.past }, 'history is disabled: its directory is unusable');
    return undefined;
  }
}

/** Undefined when the log does not have them either; then the history goes on from the present state. */
async function missedChanges(
  raft: string,
  store: Store,
  last: number | undefined,
  logger: Logger,
): Promise<HistoryChange[] | undefined> {
  if (last === undefined || store.damage !== undefined) return undefined;
  if (last >= store.revision) return [];
  try {
    const log = await readOfflineLog(raft, store.applied);
    return log && changesFromLog(log.entries, (requestId) => store.resultOf(requestId), { from: last, to: store.revision });
  } catch (error) {
    // Consensus finds the same damage when it starts, and says what happens then.
    logger.debug({ error }, 'failed to read the latest changes from the Raft log');
    return undefined;
  }
}

function remoteHistory(relay: ClusterRelay): RemoteHistory {
  return {
    async files(signal) {
      const { files } = await relay.call('GET /past/files', undefined, signal);
      return files.flatMap(({ name, bytes }) => parseName(name, bytes) ?? []);
    },
    read: (name, signal) => relay.stream('POST /past/file', { name }, signal),
  };
}
