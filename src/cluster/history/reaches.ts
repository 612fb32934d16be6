/** Collects the reach of every control-plane node's history: their disks and settings may differ. */
import { abortable } from '../../lib/async/deferred.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { HistoryReach } from '../../rpc/messages/history.ts';

export type NodeReach = HistoryReach & { node: string };

export interface ReachSources {
  nodeName: string;
  own: () => HistoryReach | undefined;
  peers: () => readonly { id: string; nodeName: string }[];
  request: (peer: string, signal: AbortSignal) => Promise<HistoryReach | undefined>;
  clock: Clock;
  logger: Logger;
}

const refreshMs = 5 * 60_000;
const timeoutMs = 10_000;
/** A slower response serves the next caller. */
const waitMs = 500;

/** A node that does not respond keeps its last report. */
export function reachCollector({ nodeName, own, peers, request, clock, logger }: ReachSources): () => Promise<NodeReach[]> {
  const reports = new Map<string, HistoryReach | undefined>();
  let requestedMs = Number.NEGATIVE_INFINITY;

  async function refresh({ id }: { id: string }): Promise<void> {
    try {
      reports.set(id, await request(id, timeoutSignal(clock, timeoutMs)));
    } catch (error) {
      logger.debug({ peer: id, error }, 'failed to read the reach of the history of a node');
    }
  }

  return async () => {
    const others = peers();
    if (others.length > 0 && clock.monotonicMs() - requestedMs >= refreshMs) {
      requestedMs = clock.monotonicMs();
      for (const known of reports.keys()) if (!others.some(({ id }) => id === known)) reports.delete(known);
      // Only the timeout rejects.
      await abortable(Promise.all(others.map(refresh)), timeoutSignal(clock, waitMs)).catch(() => undefined);
    }

    const named = (node: string, reach: HistoryReach | undefined) => (reach ? [{ ...reach, node }] : []);
    return [...named(nodeName, own()), ...others.flatMap((peer) => named(peer.nodeName, reports.get(peer.id)))];
  };
}
