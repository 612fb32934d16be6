/** What the leader knows of the cluster's machines when it decides who votes. */
import type { ConsensusStatus, PeerId } from '../../consensus/types.ts';
import type { LogPlace, Wanted } from '../../records/cluster-records.ts';

export interface RecordedMember {
  wanted: Wanted;
  /** How long the failure detector has called the machine dead; undefined when it does not. */
  deadForMs: number | undefined;
  log: LogPlace;
}

export interface MembershipView {
  /** The leader's own status. */
  status: ConsensusStatus;
  /** Every machine with a record, by peer id. */
  recorded: ReadonlyMap<PeerId, RecordedMember>;
}
