/** Members, heartbeats and verdicts. */
import type { LogPlace } from '../records/cluster-records.ts';
import type { PeerAddress } from '../transport/types.ts';

/** What a peer needs to know about a member of the cluster. */
export interface Member extends PeerAddress {
  nodeName: string;
  log?: LogPlace;
}

export interface Resources {
  /** Thousandths of a core. */
  cpuMilli: number;
  memoryBytes: number;
  ephemeralStorageBytes: number;
  pods: number;
}

/** The hash of a peer's state after applying the log up to `index`. */
export interface HeartbeatStateHash {
  index: number;
  hash: string;
}

/** What is wrong with a connection between two living peers. */
export interface BadLink {
  /** away: it breaks again and again, or cannot be made. loss: packets get lost. delay: they take long. */
  trouble: 'away' | 'loss' | 'delay';
  /** away: how often it was not there or made anew. loss: the share of the packets; both from 0 to 1. delay: milliseconds there and back. */
  amount: number;
}

export interface Heartbeat {
  peer: string;
  nodeName: string;
  /** When this daemon started, in milliseconds of wall time. A later incarnation replaces an earlier one. */
  incarnation: number;
  /** Counts 1, 2, 3, … within the incarnation. */
  sequence: number;
  /** Where other peers can reach this one. */
  addresses: string[];
  capacity: Resources;
  allocatable: Resources;
  /** The total of the reservations in the agent's ledger. */
  reserved: Resources;
  usage: { cpuMilli: number; memoryBytes: number; load1: number };
  /** False when the agent process does not answer. */
  agentReady: boolean;
  /** Milliseconds since this peer has heard each other peer. Other peers use it as evidence. */
  heardMs: Record<string, number>;
  /** The sender's latest state hashes, for comparison; at most 8. Peers of earlier versions send none. */
  stateHashes?: readonly HeartbeatStateHash[];
  /** How long the sender's fencing lease still lasted when it sent this. */
  leaseMs?: number;
  /** How long the sender, as a new leader, waits for leases that its predecessor may have granted. Peers of earlier versions do not say. */
  fencedAfterMs?: number;
  /** The median time of the latest writes to the sender's log. */
  syncMs?: number;
  diskLow?: boolean;
  /** Whether the sender has a link to every member that it does not call dead. Peers of earlier versions do not say. */
  reachesAll?: boolean;
  /** The sender takes heartbeats over its links, not only by gossipsub. Peers of earlier versions do not say. */
  overLinks?: boolean;
  /**
   * Members that hold the log answer the heartbeats of workers in a large cluster, which come this often. An answer says so, and earlier
   * heartbeats that are missing were sent to others only.
   */
  answeredEveryMs?: number;
  /** The sender's view of consensus. Workers send none. */
  quorum?: QuorumReport;
  /** The sender's bad connections, by peer. */
  badLinks?: Record<string, BadLink>;
  /**
   * The sender's links that are not direct, by peer: the relays that each passes, or none if the link is down. Peers of earlier versions do not
   * say.
   */
  paths?: Record<string, string[]>;
  /** What a witness runs. The Node tells it of other nodes. */
  version?: string;
}

export interface QuorumReport {
  /** Whether the sender votes. */
  votes: boolean;
  term: number;
  /** The leader in this term, which may be the sender itself. */
  leader?: string;
  /** The index up to which the sender has the log on its disk, committed. Peers of earlier versions do not say. */
  logged?: number;
  /** How long the sender has heard from no leader of an earlier term, and has not been one. Peers of earlier versions do not say. */
  formerLeaderMs?: number;
}

export type Verdict = 'alive' | 'suspect' | 'dead';

export interface MemberView {
  heartbeat: Heartbeat;
  verdict: Verdict;
  /** The local monotonic time of the last new heartbeat. */
  lastHeardMs: number;
  /** Peers whose evidence agrees with the suspicion. */
  accusers: string[];
}

/** A voter as its heartbeats describe it. */
export interface HeardVoter {
  peer: string;
  verdict: Verdict;
  /** 0 when it is cut off from the quorum. */
  leaseMs: number;
}

export interface VoterHealth {
  alive: boolean;
  /** The median latency of its log writes; undefined if it has not reported one. */
  syncMs: number | undefined;
}
