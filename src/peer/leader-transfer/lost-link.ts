/**
 * Hands leadership to a voter with links to all living machines when the leader has lost its own to one of them. That machine lives in
 * gossip, so its pods start nowhere else, but it gets neither the log nor a lease: it has to stop pods, and can start none. A lease by way of
 * another machine would not be safe: without the log it does not learn that a pod was deleted by force, and would run it beside the new one.
 * While that machine still has a lease, there is no time to lose. One that has just started has none, and its links may take a moment.
 */
import type { VoterHealth } from '../../gossip/types.ts';
import type { RepeatingTask } from '../../lib/repeating-task.ts';
import { betterLeader } from './slow-disk.ts';
import { type TransferOptions, transferWhenDegraded } from './when-degraded.ts';

export interface LostLinkOptions extends TransferOptions {
  /** Whether a voter, by default this peer, has a link to every machine that it does not call dead. */
  reachesAll: (peer?: string) => boolean;
  /** Whether a machine without a link to this peer lives and still has its lease. */
  endsLease: () => boolean;
  health: (peer: string) => VoterHealth;
}

export function transferOnLostLink({ reachesAll, endsLease, health, ...options }: LostLinkOptions): RepeatingTask {
  const linked = (peer: string) => ({ ...health(peer), alive: health(peer).alive && reachesAll(peer) });
  return transferWhenDegraded(options, () => {
    // Links to a machine that starts come one after another, so a new leader waits as long as others.
    if (options.status().role !== 'leader' || reachesAll()) return undefined;
    const text = 'the leader has no connection to a live node';
    return { text, isUrgent: endsLease(), successor: (status) => betterLeader(status, linked, Number.POSITIVE_INFINITY) };
  });
}
