/** Consensus errors. Each code documents whether a retry is safe. */
import { KontikiError } from '../lib/errors.ts';

export type ConsensusErrorCode =
  /** No leader is known, and none was elected in time. Nothing was written: safe to retry. */
  | 'NoLeader'
  /** Only the leader can do this. Nothing was written. */
  | 'NotLeader'
  /** The proposal was only for a term that this peer no longer leads. Nothing was written. */
  | 'TermEnded'
  /** A limit is reached. Nothing was written: retry later. */
  | 'Busy'
  /** The proposal is not in the log and never will be: safe to retry. */
  | 'ProposalDropped'
  /** The proposal may or may not be committed: retry only what is idempotent. */
  | 'ProposalUnknown'
  /** The proposal is larger than `proposalBytesMax`. */
  | 'ProposalTooLarge'
  /** Another membership change is not committed yet. */
  | 'ChangePending'
  /** The new leader has not committed an entry of its term yet. This takes one round trip. */
  | 'NotReady'
  /** The change is invalid for the current members. */
  | 'InvalidChange'
  /** The recently active members could not form a quorum after the change. */
  | 'QuorumAtRisk'
  /** The learner's log is too far behind for a promotion. */
  | 'LearnerBehind'
  /** The transferee did not take over in time. */
  | 'TransferFailed'
  /** The on-disk log is corrupt. The fields give the location and cause. */
  | 'LogCorrupt'
  /** The peer had a log, but there is none. */
  | 'LogMissing'
  /** The log ends before entries that this peer has acknowledged: its disk lost them or was rolled back. */
  | 'LogSetBack'
  /** A write or fsync failed. */
  | 'StorageFailed'
  /** The state machine does not match the on-disk log. */
  | 'StateMismatch'
  /** The state machine stopped persisting, so the log could not be compacted and is full. */
  | 'StateMachineStuck'
  /** Another peer sent bytes that are not a valid frame. */
  | 'BadFrame'
  /** A snapshot did not arrive, or its checksum is wrong. */
  | 'SnapshotFailed'
  /** This peer's consensus has stopped or failed. */
  | 'Stopped';

/** Throws 'LogSetBack' when the log ends before the index that this peer has acknowledged. */
export function checkLogNotRolledBack(lastIndex: number, confirmed: number): void {
  if (confirmed <= lastIndex) return;
  const what = `the Raft log ends at ${lastIndex}, but this node has acknowledged ${confirmed}: the disk has lost entries or was rolled back to an earlier state`;
  throw new ConsensusError('LogSetBack', what, { lastIndex, confirmed });
}

export class ConsensusError extends KontikiError<ConsensusErrorCode> {
  constructor(code: ConsensusErrorCode, message: string, fields: Record<string, unknown> = {}, cause?: unknown) {
    super(code, message, fields, cause);
    this.name = 'ConsensusError';
  }
}
