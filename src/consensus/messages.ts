/**
 * The messages between peers. The core creates and handles them as plain objects; `frames.ts` encodes them. They follow Ongaro's
 * dissertation, chapters 3, 4, 6 and 9 (pre-vote 9.6, transfer 3.10, read index 6.4).
 */
import type { Entry, PeerId, SnapshotMeta } from './types.ts';

interface Envelope {
  from: PeerId;
  to: PeerId;
  /** The sender's term. For 'preVote' and a positive response to it, the term that the candidate would enter. */
  term: number;
}

/** Requests a vote; as 'preVote', checks whether it would be granted. */
export interface VoteRequest extends Envelope {
  type: 'preVote' | 'vote';
  /** The candidate's last entry. */
  lastIndex: number;
  lastTerm: number;
  /** The old leader requested this election, so its lease does not prevent it. */
  transfer: boolean;
}

export interface VoteResponse extends Envelope {
  type: 'preVoteResponse' | 'voteResponse';
  granted: boolean;
}

/** New entries after (prevIndex, prevTerm). Without entries it probes, or reports the commit index. */
export interface Append extends Envelope {
  type: 'append';
  prevIndex: number;
  prevTerm: number;
  commit: number;
  entries: Entry[];
  /** Only reports the commit index; a match needs no response. */
  quiet?: boolean;
}

export interface AppendResponse extends Envelope {
  type: 'appendResponse';
  rejected: boolean;
  /** Accepted: everything up to here is on the sender's disk. Rejected: the prevIndex that did not match. */
  index: number;
  /** On rejection: where the logs may still match, and the term there. */
  hintIndex: number;
  hintTerm: number;
}

export interface Heartbeat extends Envelope {
  type: 'heartbeat';
  /** Never beyond what the receiver is known to have. */
  commit: number;
  /** The latest read round. The response confirms leadership for all reads up to this round. */
  round: number;
}

export interface HeartbeatResponse extends Envelope {
  type: 'heartbeatResponse';
  round: number;
}

/** Offers a snapshot. The snapshot itself is sent outside of the core. */
export interface SnapshotOffer extends Envelope {
  type: 'snapshot';
  meta: SnapshotMeta;
}

/** Tells the receiver to start an election at once. */
export interface TimeoutNow extends Envelope {
  type: 'timeoutNow';
}

export type Message =
  VoteRequest | VoteResponse | Append | AppendResponse | Heartbeat | HeartbeatResponse | SnapshotOffer | TimeoutNow;

/**
 * Whether a message promises state that must survive a crash of its sender. It is sent only once all earlier decisions of the
 * core are durable. This includes vote requests: if their term and log were lost, the same peer could be elected twice in one
 * term.
 */
export function waitsForDisk(message: Message): boolean {
  switch (message.type) {
    case 'vote':
      return true;
    case 'voteResponse':
      return message.granted;
    case 'appendResponse':
      return !message.rejected;
    default:
      return false;
  }
}

/** Only the leader of the message's term sends these types. */
export function isFromLeader(type: Message['type']): boolean {
  return type === 'append' || type === 'heartbeat' || type === 'snapshot' || type === 'timeoutNow';
}
