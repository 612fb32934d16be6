/** Errors of consensus. Each says whether a retry is safe. */
import { KontikiError } from '../lib/errors.ts';

export type ConsensusErrorCode =
  /** No leader is known, and none was elected in time. Nothing was written: safe to retry. */
  | 'NoLeader'
  /** Only the leader can do this. Nothing was written. */
  | 'NotLeader'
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
  /** The change makes no sense for the present members. */
  | 'InvalidChange'
  /** The members that were heard recently could not form a quorum after the change. */
  | 'QuorumAtRisk'
  /** The learner's log is too far behind for a promotion. */
  | 'LearnerBehind'
  /** The other peer did not take over in time. */
  | 'TransferFailed'
  /** The log on disk is damaged. The fields say where and how. */
  | 'LogCorrupt'
  /** The peer had a log, but there is none. */
  | 'LogMissing'
  /** The log ends before entries that this peer has confirmed: its disk has lost them, or was put back to an earlier state. */
  | 'LogSetBack'
  /** The disk refused a write or fsync. */
  | 'StorageFailed'
  /** The state machine and the log on disk do not belong together. */
  | 'StateMismatch'
  /** The state machine no longer gets durable, so the log could not be compacted and has reached its limit. */
  | 'StateMachineStuck'
  /** Another peer sent bytes that are not a valid frame. */
  | 'BadFrame'
  /** A snapshot did not arrive, or its checksum is wrong. */
  | 'SnapshotFailed'
  /** This peer's consensus has stopped or failed. */
  | 'Stopped';

/** Throws 'LogSetBack' when a log ends before what its peer has confirmed. */
export function demandConfirmed(lastIndex: number, confirmed: number): void {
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
