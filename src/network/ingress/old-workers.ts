/** Bounds the memory of the workers that reloads leave behind. Each has a whole configuration, and lives as long as its last WebSocket. */
import { childrenOf, memoryOf, type ProcessIdentity, signalProcess } from '../../host/linux/processes/process-identity.ts';

/** Of the node's memory. At the limit, the oldest workers are ended with their connections. */
const memoryShare = 0.1;

/** Returns the workers that it has ended. The newest of the old ones always stays, since it has the requests that are under way. */
export async function boundOldWorkers(master: number, current: number, nodeBytes: number): Promise<ProcessIdentity[]> {
  const newestFirst = childrenOf(master)
    .filter(({ pid }) => pid !== current)
    .sort((a, b) => Number(b.start) - Number(a.start));

  let usedBytes = 0;
  const excess = newestFirst.filter(({ pid }, index) => {
    usedBytes += memoryOf(pid);
    return index > 0 && usedBytes > memoryShare * nodeBytes;
  });
  for (const worker of excess) await signalProcess(worker, 'SIGTERM');
  return excess;
}
