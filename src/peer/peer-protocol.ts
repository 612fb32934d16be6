/** The calls and notices between the main thread and the peer thread. */

import type { ConsensusNodeOptions, LogLoan } from '../consensus/index.ts';
import type { ConsensusStatus, DiscardedLog, MembershipChange } from '../consensus/types.ts';
import type { StateJudgement } from '../gossip/state-hashes.ts';
import type { Member } from '../gossip/types.ts';
import type { LogLevel } from '../lib/logging/logger.ts';
import type { ThreadRpc } from '../lib/process/thread-rpc.ts';
import type { RecentFailure } from '../machinery/diagnosis/failing-loops.ts';
import type { NodeHealthView } from '../machinery/nodes/node-health.ts';
import type { StateHash } from '../store/types.ts';
import type { Stranger, TransportResponse } from '../transport/types.ts';
import type { EntryBatch } from './log/entry-batch.ts';
import type { OpenLoan, ReturnedLog } from './log/log-loan.ts';
import type { QuorumContact } from './quorum-contact.ts';

export type { Member };

export interface PeerThreadOptions {
  id: string;
  /** Base64. */
  privateKey: string;
  incarnation: number;
  nodeName: string;
  dataDir: string;
  nodeIp: string;
  /** The external address of 1:1 NAT. */
  externalIp?: string | undefined;
  peerPort: number;
  /** Undefined on a worker, which holds no log and takes no part in consensus. */
  raftDir: string | undefined;
  /** The end of a log that was dropped earlier: see Forgotten. */
  forgotten?: DiscardedLog | undefined;
  agentSocket: string;
  streamsSocket: string;
  leaseSocket: string;
  /** The socket on which this node's agent serves its images. */
  imagesSocket: string;
  /** The socket of this node's replication process, if it accepts streams. */
  replicationSocket?: string;
  /** See markAlone. */
  aloneFile: string;
  /** See announceStop. */
  awayFile: string;
  /** The socket on which a control-plane node's daemon serves other members: see listenForPeers. */
  rpcSocket: string;
  /** The last entry that the store has on disk. */
  durable: { index: number; term: number };
  logLevel: LogLevel;
}

/** What the peer thread gets when it starts. */
export interface PeerThreadData extends PeerThreadOptions {
  /** See SolePeriod. */
  sole: SharedArrayBuffer;
}

export interface Served {
  by: string | undefined;
  term: number;
  leader: string | undefined;
}

/** See Transport. */
export interface Neighbors {
  connected: string[];
  strangers: Stranger[];
}

export interface StartOptions extends Pick<ConsensusNodeOptions, 'bootstrap' | 'expectsLog' | 'confirmed'> {
  members: Member[];
}

/** The arguments of `ConsensusNode.propose`. */
export type Proposal = [data: Uint8Array, leaderTerm: number | undefined];

/** Calls from the main thread. */
export interface PeerCalls {
  /** Connects to the members and starts consensus. Only `request` works before this. */
  start(argument: StartOptions): Promise<void>;
  addresses(argument: null): Promise<string[]>;
  propose(proposal: Proposal): Promise<{ index: number }>;
  /** Proposes, and requests the end of the log: see log-loan.ts. */
  proposeAndLend(proposal: Proposal): Promise<LogLoan | undefined>;
  readIndex(argument: null): Promise<number>;
  changeMembership(change: MembershipChange): Promise<void>;
  transferLeadership(to: string): Promise<void>;
  status(argument: null): Promise<ConsensusStatus>;
  /** The Raft metrics, in Prometheus' text format. */
  metrics(argument: null): Promise<string>;
  /** The node that serves this worker, and what it knows of the leader. */
  served(argument: null): Promise<Served>;
  contact(argument: null): Promise<QuorumContact>;
  /** See SendPeerRequest. */
  request(argument: { address: string; request: Uint8Array; peer?: string | undefined }): Promise<TransportResponse>;
  requestFromMember(argument: { peer: string; request: Uint8Array }): Promise<Uint8Array>;
  isTooOldAt(address: string): Promise<boolean>;
  /** A member's last persisted log index, from its latest heartbeat. */
  loggedBy(peer: string): Promise<number | undefined>;
  /** Members that do not accept this peer as a member. */
  refusedBy(argument: null): Promise<string[]>;
  neighbors(argument: null): Promise<Neighbors>;
  /** See HostShutdown. */
  beginShutdown(argument: null): Promise<void>;
  waitForShutdowns(graceMs: number): Promise<void>;
  stop(argument: null): Promise<void>;
}

/** Calls from the peer thread. */
export interface MainCalls {
  /** Resolves when the entries are applied in memory. */
  apply(entries: EntryBatch): Promise<void>;
  snapshotOpen(argument: null): Promise<{ stream: number; index: number; term: number }>;
  /** Returns undefined at the end. */
  snapshotNext(stream: number): Promise<Uint8Array | undefined>;
  snapshotClose(stream: number): Promise<void>;
  restoreOpen(meta: { index: number; term: number }): Promise<number>;
  restoreChunk(argument: { stream: number; chunk: Uint8Array }): Promise<void>;
  /** Resolves when the new state is in place and durable. */
  restoreEnd(argument: { stream: number; complete: boolean }): Promise<void>;
  respond(argument: { from: string; request: Uint8Array }): Promise<Uint8Array>;
  /** Responds as long as the thread does. The calls also show the main thread that the peer thread runs, and what fails there. */
  alive(failures: readonly RecentFailure[]): Promise<void>;
}

export interface MainNotices {
  changed: ConsensusStatus;
  health: NodeHealthView[];
  /** Sent when the comparison of this peer's state with the others' has a new result. */
  stateJudged: StateJudgement;
  fatal: { message: string; code: string | undefined };
}

export interface PeerNotices {
  durable: { index: number; term: number };
  logReturned: ReturnedLog;
  diskLow: boolean;
  stateHashes: readonly StateHash[];
  members: Member[];
  /** Some member can be reached at this multiaddr; it is unknown which one. */
  hint: string;
  /** See `ResumableServices.hold`. */
  holdStream: { from: string; id: string; isHeld: boolean };
}

export type MainCaller = <Method extends keyof MainCalls>(
  method: Method,
  argument: Parameters<MainCalls[Method]>[0],
) => ReturnType<MainCalls[Method]>;

export type Handlers<Calls, Notices> = Pick<Calls, keyof Calls> & {
  [Name in keyof Notices]: (argument: Notices[Name]) => void;
};

/** One end of the connection between the main thread and its peer. Calls, responses and notices arrive in order. */
export type Port = Pick<ThreadRpc, 'call' | 'notify' | 'flush'>;

/** Runs one peer (runNodePeer) in another thread, or in this one. */
export interface PeerRunner {
  /** `onExit` is called when the peer is gone. */
  start(options: PeerThreadData, handlers: Handlers<MainCalls, MainNotices>, onExit: (error: Error) => void): RunningPeer;
  /** Ends the peer at once, whether or not it has started. */
  terminate(): Promise<unknown>;
}

export interface RunningPeer {
  port: Port;
  borrowLog: OpenLoan;
  /** How long the peer has been unresponsive. */
  silentMs(): number;
  /** Calls `stop`, then ends the thread. */
  stop(): Promise<void>;
}
