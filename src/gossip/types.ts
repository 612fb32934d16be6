/** Members, heartbeats and verdicts. */
import type { LogRole } from '../records/cluster-records.ts';
import type { CloneSighting, PeerAddress } from '../transport/types.ts';

/** What a peer needs to know about a member of the cluster. */
export interface Member extends PeerAddress {
  nodeName: string;
  log?: LogRole;
}

export interface Resources {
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

/** What is wrong with a link between two live peers. */
export interface BadLink {
  /** away: it flaps or cannot be established. loss: packets are lost. delay: the latency is high. */
  failure: 'away' | 'loss' | 'delay';
  /**
   * away: how often it was down or reconnected. loss: the fraction of packets; both from 0 to 1. delay: the round trip in
   * milliseconds.
   */
  amount: number;
}

/**
 * How far a host's shutdown is. `stopping`: it stops its pods. `waiting`: it hears a node that does; in a large cluster, not every
 * node hears that one.
 */
export const shutdownPhases = ['stopping', 'waiting', 'stopped'] as const;
export type ShutdownPhase = (typeof shutdownPhases)[number];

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
  /** False when the agent does not respond. */
  agentReady: boolean;
  /** Milliseconds since this peer last heard each other peer. Other peers use it as evidence. */
  heardMs: Record<string, number>;
  /** The sender's latest state hashes, for comparison; at most 8. */
  stateHashes: readonly HeartbeatStateHash[];
  /** The remaining duration of the sender's fencing lease at send time. */
  leaseMs: number;
  /** The median time of the latest writes to the sender's log. */
  syncMs: number;
  diskLow: boolean;
  /** A clone of the sender was refused recently. */
  clone?: CloneSighting;
  /** Whether the sender has a link to every member that it considers not dead. */
  reachesAll: boolean;
  /** Only sent. Without these two, 1.3.0 shortens its grants, and sends its heartbeats by gossipsub. */
  fencedAfterMs?: number;
  overLinks?: true;
  /**
   * Set in a response: in a large cluster, control-plane nodes respond to workers' heartbeats, which come at this interval.
   * Missing earlier heartbeats were then sent only to others.
   */
  answeredEveryMs?: number;
  /** The sender's view of consensus. Workers send none. */
  quorum?: QuorumReport;
  /** The sender's bad connections, by peer. */
  badLinks?: Record<string, BadLink>;
  /** The sender's indirect links, by peer: the relays on each, or none if the link is down. */
  paths?: Record<string, string[]>;
  /** A witness's version. Other nodes report theirs in the Node. */
  version?: string;
  shutdown?: ShutdownPhase;
}

export interface QuorumReport {
  /** Whether the sender votes. */
  votes: boolean;
  term: number;
  /** The leader in this term, which may be the sender itself. */
  leader?: string;
  /** The last committed index on the sender's disk. */
  logged: number;
  /** The time since the sender last heard from a leader of an earlier term, or was one. */
  formerLeaderMs: number;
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
export interface ObservedVoter {
  peer: string;
  verdict: Verdict;
  /** 0 when it is partitioned from the quorum. */
  leaseMs: number;
  /** Whether its Raft knows no leader. */
  isLeaderless?: boolean;
}

export interface VoterHealth {
  alive: boolean;
  /** The median latency of its log writes; undefined if it has not reported one. */
  syncMs: number | undefined;
}
