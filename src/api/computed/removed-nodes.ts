/** Finds in the history which nodes were removed, since their logs went with them. */
import type { HistorySource } from '../../history/source.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { nodeNamePrefix } from '../../machinery/nodes/node-names.ts';
import type { RemovedNode } from '../../machinery/pods/log-search.ts';

/** For a search without a start: as long as a node keeps a deleted pod's logs. */
const recentMs = 3 * 86_400_000;
/** Older removals are forgotten. */
const removalsMax = 1_000;

/** The function returns the oldest first. Each call reads only the changes since the last one. */
export function removedNodes(history: HistorySource | undefined, clock: Clock, logger: Logger) {
  let known = { revision: 0, removals: [] as RemovedNode[] };

  async function catchUp(source: HistorySource): Promise<void> {
    const before = known;
    let { revision } = before;
    const changes = await source.latest({
      afterRevision: before.revision,
      most: removalsMax,
      isWanted(change, key) {
        revision = Math.max(revision, change.revision);
        return key.startsWith(nodeNamePrefix);
      },
    });
    const added = changes
      .filter(({ value }) => !value)
      .map(({ key, atMs }) => ({ node: key.slice(nodeNamePrefix.length), time: new Date(atMs).toISOString() }));
    if (revision > known.revision) known = { revision, removals: [...before.removals, ...added.reverse()].slice(-removalsMax) };
  }

  return async (sinceMs = clock.wallMs() - recentMs): Promise<RemovedNode[]> => {
    // The logs matter more than this note.
    if (history) await catchUp(history).catch((error) => logger.warn({ error }, 'failed to read node removals from the history'));
    return known.removals.filter(({ time }) => Date.parse(time) >= sinceMs);
  };
}
