/** The Raft metrics of one peer. They are kept in its thread, so a write costs no message, and a scrape needs no quorum. */
import type { ConsensusStatus } from '../consensus/types.ts';
import type { Member } from '../gossip/types.ts';
import { apiMetrics, type Metric } from '../machinery/metrics/declarations.ts';
import { Distribution } from '../machinery/metrics/distribution.ts';
import { family, headOf, labelsText } from '../machinery/metrics/text.ts';

/** From 0.25 ms to 8 s. */
const syncBounds = Array.from({ length: 16 }, (_, step) => 0.00025 * 2 ** step);

const single = (metric: Metric, value: number | boolean) => family(metric, [['', Number(value)]]);

export class RaftMetrics {
  readonly #syncs = new Distribution(syncBounds);
  #lastLeaderTerm = 0;
  #leaderChanges = 0;
  #pendingProposals = 0;
  #failedProposals = 0;

  observeSync(ms: number): void {
    this.#syncs.observe(ms / 1_000);
  }

  observeStatus({ leader, term }: ConsensusStatus): void {
    if (leader === undefined || term === this.#lastLeaderTerm) return;
    this.#lastLeaderTerm = term;
    this.#leaderChanges++;
  }

  async observeProposal<T>(proposal: Promise<T>): Promise<T> {
    this.#pendingProposals++;
    try {
      return await proposal;
    } catch (error) {
      this.#failedProposals++;
      throw error;
    } finally {
      this.#pendingProposals--;
    }
  }

  /** In Prometheus' text format. */
  text(status: ConsensusStatus, members: readonly Member[]): string {
    // A node that rejoins may briefly have two identities. Prometheus rejects duplicate series.
    const lags = new Map<string, number>();
    for (const { id, nodeName } of members) {
      const progress = status.progress[id];
      if (progress) lags.set(labelsText({ follower: nodeName }), status.lastIndex - progress.match);
    }

    return [
      single(apiMetrics.kontiki_raft_has_leader, status.leader !== undefined),
      single(apiMetrics.kontiki_raft_is_leader, status.role === 'leader'),
      single(apiMetrics.kontiki_raft_term, status.term),
      single(apiMetrics.kontiki_raft_leader_changes_seen_total, this.#leaderChanges),
      single(apiMetrics.kontiki_raft_commit_index, status.committed),
      single(apiMetrics.kontiki_raft_applied_index, status.applied),
      single(apiMetrics.kontiki_raft_proposals_pending, this.#pendingProposals),
      single(apiMetrics.kontiki_raft_proposals_failed_total, this.#failedProposals),
      family(apiMetrics.kontiki_raft_follower_lag_entries, lags),
      headOf(apiMetrics.kontiki_raft_fsync_duration_seconds),
      this.#syncs.lines(apiMetrics.kontiki_raft_fsync_duration_seconds, ''),
    ].join('');
  }
}
