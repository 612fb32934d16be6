/**
 * Consensus types, and the interfaces through which the driver (`node.ts`) gets a clock, log storage, a network and a state
 * machine.
 */

/** A peer's identity: its libp2p peer id, never an address. */
export type PeerId = string;

export interface Entry {
  /** Counts 1, 2, 3, … without gaps. */
  index: number;
  term: number;
  kind: 'normal' | 'membership' | 'empty';
  /** The content: any bytes for 'normal', an encoded Membership for 'membership', none for 'empty'. */
  data: Uint8Array;
}

/** The members as of one membership entry. `votersOutgoing` is empty except during a joint change. */
export interface Membership {
  voters: PeerId[];
  votersOutgoing: PeerId[];
  learners: PeerId[];
}

export type MembershipChange =
  | { type: 'addLearner'; peer: PeerId }
  | { type: 'promote'; peer: PeerId }
  | { type: 'demote'; peer: PeerId }
  | { type: 'remove'; peer: PeerId }
  /**
   * Sets all members at once. If more than one voter changes, this goes through a joint membership, which the leader then leaves.
   * The call succeeds when the joint membership is committed. New voters must already be members.
   */
  | { type: 'set'; voters: PeerId[]; learners: PeerId[] };

export interface SnapshotMeta {
  /** The last entry that the snapshot includes. */
  index: number;
  term: number;
  membership: Membership;
}

/**
 * What a removed peer that discarded its log must remember: its term at that time, and a committed index that covers its own
 * removal. Without it, the peer could vote for a candidate that lacks entries which the peer once acknowledged.
 */
export interface DiscardedLog {
  term: number;
  index: number;
}

export type Role = 'leader' | 'follower' | 'candidate' | 'preCandidate' | 'learner';

export interface ConsensusStatus {
  id: PeerId;
  role: Role;
  term: number;
  leader: PeerId | undefined;
  committed: number;
  applied: number;
  firstIndex: number;
  lastIndex: number;
  membership: Membership;
  /** The leader's view of each other member: the last index known to be on its disk, and whether it was recently active. */
  progress: Record<PeerId, { match: number; active: boolean }>;
}

/** Sends frames to other peers. Frames may be lost or, after a reconnect, reordered: Raft copes. */
export interface ConsensusNetwork {
  /** Sends one encoded batch of messages. Returns false when it could not be queued, which counts as lost. */
  send(to: PeerId, frame: Uint8Array): boolean;
  onFrame(handler: (from: PeerId, frame: Uint8Array) => void): void;
  /** Calls `handler` when the connection to a peer breaks. Optional for networks that cannot detect this. */
  onDisconnect?(handler: (from: PeerId) => void): void;
}

/** The replicated state machine as the driver sees it. It may run in another thread. */
export interface StateMachine {
  /**
   * Applies committed entries in order, exactly once each. 'membership' and 'empty' entries come too and only advance the applied
   * index. Resolves when the entries are applied in memory; `onDurable` reports later what is on disk.
   */
  apply(entries: Entry[]): Promise<void>;
  /** The last index and term that would survive a crash. The driver compacts the log only up to there. */
  durable(): { index: number; term: number };
  /** A consistent snapshot as of the last applied entry, in chunks of at most 1 MiB. */
  snapshot(signal: AbortSignal): Promise<{ index: number; term: number; chunks: AsyncIterable<Uint8Array> }>;
  /** Replaces the whole state. When it rejects, the old state is unchanged. Durable when it resolves. */
  restore(meta: { index: number; term: number }, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/** A proposal's log position. The proposal is committed when the entry with this index and term is. */
export interface Position {
  index: number;
  term: number;
}
