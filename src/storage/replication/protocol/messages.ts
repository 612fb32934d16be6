/** The replication protocol: ordered messages over one connection per replica. Unknown types and fields are ignored. */
import type { History, ReplicaState } from './history.ts';
import type { Extent } from './volume-replica.ts';

/** A follower names it in its `welcome`. One that names none is refused, as is a writer whose state has no baseline. */
export const protocolRevision = 2;

/** A request to a follower's disk counts as hung after this time. */
export const followerTimeoutMs = 10_000;

/** See replica-lease.ts. The response is `granted`, or else `here`. */
export interface LeaseRequest {
  type: 'lease';
  /** On the writer's clock. It comes back with the grant. */
  askedMs: number;
  /** The writer's agent stopped responding while its node had contact with the quorum. */
  isAgentDown: boolean;
}

/** The error for a peer that speaks an earlier revision. */
export const unsupportedPeer = 'EPROTONOSUPPORT';

export interface Write {
  type: 'write';
  at: number;
  data: Uint8Array;
}

/** What a resync needs to know of a follower's replica. */
export interface MarkedState {
  state: ReplicaState;
  marks: Uint32Array;
}

export type ToReplica =
  /** The only message of its connection. It changes nothing. A follower of 1.3.0 closes the connection instead of responding. */
  | { type: 'inspect' }
  /**
   * The first message. A writer with a stale term is rejected, as is one that lacks writes of the replica. `state`: the writer's
   * own. `isBehind`: writes are acknowledged without the replica.
   */
  | { type: 'hello'; term: number; line: number; mark: number; size: number; state: ReplicaState; isBehind: boolean }
  | Write
  /** Zeroes the range and frees its disk space. */
  | { type: 'zero'; at: number; length: number }
  | { type: 'resize'; id: number; size: number }
  /** Acknowledged when all earlier writes, and then `history`, are on disk. */
  | { type: 'flush'; id: number; history?: History }
  /** The reply is empty for an unreadable range. */
  | { type: 'digest'; id: number; at: number; length: number }
  | { type: 'drop-cache' }
  /** Acknowledged when the follower has taken all earlier messages. */
  | { type: 'ping'; id: number }
  | { type: 'extents'; id: number; at: number; length: number }
  /** Marks the regions that a resync compares, or that are zeroed during it. */
  | { type: 'dirty'; regions: Uint32Array }
  /** Saves the range before a resync overwrites it. */
  | { type: 'keep'; id: number; at: number; length: number }
  /** All data was compared: see ReplicaState. */
  | { type: 'baseline'; baseline: string }
  /** Later changes are recorded with this mark. */
  | { type: 'mark'; mark: number }
  /** Both replicas were identical at the start of this mark. */
  | { type: 'common'; mark: number }
  | LeaseRequest
  /** The writer relies on no grant any more. */
  | { type: 'release' };

export type FromReplica =
  | ({ type: 'inspection' } & MarkedState)
  /** Only writers of 1.3.0 read `grantsLeases`. */
  | ({ type: 'welcome'; mark: number; grantsLeases: true; revision: number } & MarkedState)
  | { type: 'granted'; askedMs: number }
  | { type: 'done'; id: number }
  /** `id` 0: the replica cannot continue. `code`: the errno name. */
  | { type: 'failed'; id: number; code: string }
  | { type: 'digest'; id: number; digest: Uint8Array }
  | { type: 'extents'; id: number; extents: Extent[] }
  /** `load`: see ApplicationLoad. */
  | { type: 'pong'; id: number; load: number }
  /** A heartbeat, sent twice a second while the replica receives data or its disk is busy. */
  | { type: 'here'; isHung?: boolean };

/** A trusted connection between two processes. Messages arrive complete and in order, or it closes. */
export interface Channel<Sent, Received> {
  /** Never waits: senders bound what is in flight. A write's data is copied, and may leave only with the next other message. */
  send(message: Sent): void;
  /** Ends with the connection. */
  readonly received: AsyncIterable<Received>;
  /** Called when a part of a message has arrived. */
  onPartial?: () => void;
  /** Ends `received` soon, also if the peer has vanished. */
  close(): void;
}
