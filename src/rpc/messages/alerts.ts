/** Messages about alerts. */

import type { LoopFailure } from '../../machinery/diagnosis/failing-loops.ts';
import type { Problem } from '../../machinery/diagnosis/problems.ts';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import type { HeartbeatConfig, ReceiverConfig } from '../../machinery/settings/alert-receivers.ts';

/** A problem that has fired. All times are wall times in milliseconds. */
export interface Alert extends Pick<Problem, 'id' | 'name' | 'about' | 'object' | 'cause' | 'fix' | 'causeIds' | 'isPartial'> {
  /** Set if `cause` and `fix` have a diagnosis, which was made with all permissions: the texts without it. */
  undiagnosed?: Pick<Problem, 'cause' | 'fix'>;
  sinceMs: number;
  /** Set when it is resolved. */
  endedMs?: number;
  /** The receivers notified of it, and those notified of its resolution. */
  told: string[];
  toldEnd: string[];
}

/** A problem that has not lasted long enough to fire, or an alert that has not been clear long enough to resolve. */
export interface Waiting {
  id: string;
  sinceMs: number;
}

/** The record in the replicated state. */
export interface AlertRecord {
  alerts: Alert[];
  /** Pending alerts, so that a new leader need not start over. */
  waiting?: Waiting[];
  /** The leader's receivers, without their secrets, and their delivery errors. */
  receivers: { name: string; problem?: string }[];
  /** Set if a heartbeat URL is configured. */
  heartbeat?: { problem?: string };
  /** The leader. */
  by: string;
}

/** The record as one node has it, with that node's QuorumLost alert. */
export interface AlertReport extends AlertRecord {
  noQuorum?: QuorumLoss;
}

/** Like the section `alerts` of the settings. */
export interface AlertTest {
  receivers?: ReceiverConfig[];
  heartbeat?: HeartbeatConfig;
}

/** All loops of a node that keep failing. */
export interface LoopFailureReport {
  nodeName: string;
  incarnation: number;
  failures: LoopFailure[];
}
