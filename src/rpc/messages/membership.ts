/** Messages about members, join tokens, and what a worker learns of its cluster. */

import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import type { PodPath } from '../../machinery/network/pod-paths.ts';
import type { MemberRecord, SettingsRecord, Wanted } from '../../records/cluster-records.ts';
import type { SettingsUpdate } from './settings.ts';
import type { UpgradeSpec } from './upgrade.ts';

export interface TokenRequest {
  /** How many nodes may join with the token. */
  nodes?: number;
  forWorkers?: boolean;
}

/** When a node is removed despite its data. */
export interface AcceptedLosses {
  /** Even if it has the last in-sync replica of a volume. */
  abandonReplicas?: boolean;
  /** Even if it is alive, and has volumes without replicas. */
  abandonLocalVolumes?: boolean;
}

export interface RemovalRequest extends AcceptedLosses {
  name: string;
  force?: boolean;
  /** Also rotates the keys that the node had. `sinceMs` is the wall time of the theft. */
  stolen?: boolean;
  sinceMs?: number;
}

export interface RemovalCheck {
  /** An earlier removal was accepted, and then interrupted. */
  hasBegun: boolean;
  /** The node that has responded is the one to be removed, which only another can do. */
  isSelf: boolean;
}

/** What another node needs to join. */
export interface JoinOffer {
  address: string;
  token: string;
}

/** A peer's request that a worker or a witness forwards, because it has no state to serve it from. */
export interface ForwardedRequest {
  /** The peer IDs of the node that was queried, and of the requester. */
  asked: string;
  from: string;
  /** Base64. */
  request: string;
}

export interface MemberPath {
  to: string;
  path: 'direct' | 'relayed' | 'none';
  /** The relays of a relayed path, in order. */
  via?: string[];
  /** The path of pod traffic. Missing if unknown, or if one of the two is a witness. */
  pods?: PodPath;
}

export interface MemberPaths {
  /** Missing while the member sends no heartbeats. In a large cluster, only the paths to control-plane nodes. */
  paths?: MemberPath[];
  /** Why the node cannot send pod traffic to other sites, with the fix. */
  podNetworkProblem?: string;
}

export interface MemberView extends MemberPaths {
  name: string;
  id: string;
  /** 'client': a worker, which holds no log. 'joining': will hold the log, but is not a Raft member yet. */
  role: 'leader' | 'voter' | 'learner' | 'client' | 'joining';
  /** It only votes: no pods, no state, no API. */
  witness?: true;
  verdict: 'alive' | 'suspect' | 'dead';
  wanted: Wanted;
  addresses: string[];
  /** Missing in a list that was read from `members.json`. */
  apiPort?: number;
  /** Entries behind the leader; null when no leader has responded. */
  lag: number | null;
  incarnation: number | null;
  /** From its Node or its heartbeats; null while unknown. */
  version: string | null;
  /** Only in the entry of the node that responds. */
  noQuorum?: QuorumLoss;
}

export interface TokenView {
  id: string;
  expiresMs: number;
  /** It has expired by this member's clock. */
  expired: boolean;
  /** Missing: unlimited. */
  nodesLeft?: number;
}

/** The current members. `index` is a committed log entry that is at least as new as this list. */
export interface MemberUpdate {
  /** Workers of 1.3.0 need it. */
  adoptedDefaults?: string[];
  index: number;
  members: Pick<MemberRecord, 'id' | 'addresses' | 'nodeName' | 'log'>[];
  /** Changes when this node needs a new certificate: see caMark. */
  authority?: string;
  /** The id of the key that signs service account tokens, for the agent. */
  tokenKey?: string;
  settings: SettingsUpdate;
  /** Missing if there has been no upgrade. */
  upgrade?: UpgradeSpec;
  /** The node that is to request its order to reboot. */
  dueForReboot?: string;
}

/** What a worker knows of its cluster. */
export interface WorkerFacts {
  settings: SettingsRecord;
  /** The trusted CA certificates, PEM. */
  ca: string;
}
