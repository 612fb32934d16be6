/** Records the object history (src/history) on each control-plane node. */
import type { NodeConfig } from '../../config/config.ts';
import type { readOfflineLog } from '../../consensus/offline-log.ts';
import type { DiskState } from '../../data-dir/disk-space.ts';
import { Archive, type HistoryDirectory } from '../../history/archive.ts';
import type { HistoryChange } from '../../history/changes.ts';
import { changesFromLog } from '../../history/from-log.ts';
import { periodMs } from '../../machinery/settings/schema-check.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { RpcClient } from '../../rpc/table.ts';
import type { Store } from '../../store/store.ts';
import type { PartContext } from '../part.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { type HistoryHandlers, historyHandlers, remoteHistory } from './calls.ts';
import { HistoryReconciler, type HistorySettings } from './node.ts';
import { type NodeReach, reachCollector } from './reaches.ts';

export type { HistoryReconciler, NodeReach };

export interface HistoryPlatform {
  openHistoryDirectory(path: string): HistoryDirectory;
  readOfflineLog: typeof readOfflineLog;
}

interface Needs extends PartContext, HistoryPlatform {
  local: Store;
  disk: { readonly state: DiskState };
  remote(peer: string): RpcClient;
  later: { state: Pick<StateReplica, 'distrusted' | 'lastStatus'> };
}

type WithHistory = PartContext & { history: HistoryReconciler | undefined };

export const historySettings = ({ keep, maxSizeMiB }: NodeConfig['history']): HistorySettings => ({
  keepMs: periodMs(keep)!,
  bytesMax: maxSizeMiB * 2 ** 20,
});

/**
 * Reads the Raft log, so it must start before the replica opens that. The cluster's settings are not known yet: `limit` sets them
 * later. If the directory is unusable, the daemon runs without a history.
 */
export async function openHistoryPart(node: Needs): Promise<Pick<WithHistory, 'history'>> {
  const { local: store, disk, later, paths, clock, logger } = node;
  try {
    const archive = await Archive.open(node.openHistoryDirectory(paths.history));
    const history = new HistoryReconciler({
      store,
      archive,
      missed: await missedChanges(node, archive.last),
      disk,
      isTrusted: () => later.state.distrusted === undefined,
      status: () => later.state.lastStatus,
      open: (peer) => remoteHistory(node.remote(peer)),
      clock,
      logger: logger.child({ part: 'history' }),
    });
    return { history };
  } catch (error) {
    logger.error({ error, dir: paths.history }, 'history is disabled: its directory is unusable');
    return { history: undefined };
  }
}

/** The history closes before the replica. */
export function closeHistoryPart({ history, defer }: WithHistory): void {
  defer(() => history?.close());
}

export function historyPart(node: WithHistory & Pick<Needs, 'local' | 'remote'>) {
  const { history, local, config, clock, logger } = node;
  history?.start();

  const historyReaches = reachCollector({
    nodeName: config.nodeName,
    own: () => history?.reach,
    peers() {
      const ids = history?.peers ?? [];
      return membersIn(local).filter(({ id }) => ids.includes(id));
    },
    request: async (peer, signal) => (await node.remote(peer).call('GET /past/reach', undefined, signal)).reach,
    clock,
    logger,
  });
  const handlers: Partial<HistoryHandlers> = history ? historyHandlers(history) : {};
  return { historyReaches, handlers };
}

/** The changes that a crash lost. Undefined if the log lacks them too: the history then restarts from the current state. */
async function missedChanges(node: Needs, last: number | undefined): Promise<HistoryChange[] | undefined> {
  const { local: store, paths, logger } = node;
  if (last === undefined || store.damage !== undefined) return undefined;
  if (last >= store.revision) return [];
  try {
    const log = await node.readOfflineLog(paths.raft, store.applied);
    return log && changesFromLog(log.entries, (requestId) => store.resultOf(requestId), { from: last, to: store.revision });
  } catch (error) {
    // Consensus finds the same corruption when it starts, and reports it.
    logger.debug({ error }, 'failed to read the latest changes from the Raft log');
    return undefined;
  }
}
