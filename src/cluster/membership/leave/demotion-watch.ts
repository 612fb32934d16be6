/**
 * Notifies a control-plane node when the leader has demoted it. Once it has left the Raft membership, consensus no longer informs
 * it, so while it has no leader or no vote it watches the member list through another node.
 */

import type { ConsensusStatus } from '../../../consensus/types.ts';
import type { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { MemberUpdate } from '../../../rpc/messages/membership.ts';
import { Reconciler } from '../../part.ts';
import type { ClusterRelay } from '../workers/cluster-relay.ts';
import { memberFeed } from '../workers/feed.ts';

const pollIntervalMs = 1_000;

export interface DemotionWatchOptions {
  id: string;
  /** The last status from consensus; undefined before it has started. */
  status: () => ConsensusStatus | undefined;
  relay: Pick<ClusterRelay, 'stream'>;
  /** Called once. Everything up to `index` is committed, and this node is not a Raft member at that index. */
  onDismissed: (index: number) => void;
  clock: Clock;
  logger: Logger;
}

export class DemotionWatch extends Reconciler {
  readonly #feed: RepeatingTask;

  constructor({ id, status, relay, onDismissed, clock, logger }: DemotionWatchOptions) {
    let hasNotified = false;
    const onUpdate = async ({ index, members }: MemberUpdate) => {
      // A node whose disk was rolled back may believe that it still holds the log, although it has long been a worker.
      const { log = 'held' } = members.find((member) => member.id === id) ?? {};
      if (hasNotified || log === 'held') return;
      hasNotified = true;
      onDismissed(index);
    };
    const feed = memberFeed({ relay, onUpdate, clock, logger });
    const reconcile = async () => {
      const { role, leader } = status() ?? {};
      if (role === 'leader' || (role === 'follower' && leader !== undefined)) await feed.stop();
      else if (role !== undefined) feed.start();
    };
    super({
      name: "the node's role",
      logger,
      clock,
      intervalMs: pollIntervalMs,
      reconcile,
      failure: "failed to check this node's role; retrying",
    });
    this.#feed = feed;
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#feed.stop();
  }
}
