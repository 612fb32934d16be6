/**
 * Questions that peers ask each other outside of consensus. Strangers may ask them too: to join; whether the asker is a member (a
 * removed peer is a stranger to the others and learns of its removal this way); how far the log's followers are; who holds the log; to replace the
 * asker by its new identity; how far its own log was; whether a member holds the state; for the cluster key, which only such members get.
 */
import type { ConsensusStatus } from '../../consensus/types.ts';
import type { Member } from '../../peer/peer-protocol.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';

/** `peer`: who is expected at the address. With it, a member that cannot be dialed is asked over its link, or over a connection that it opens. */
export type AskPeer = (address: string, request: Uint8Array, peer?: string) => Promise<{ from: string; answer: Uint8Array }>;

type Question =
  | { type: 'standing' }
  | { type: 'logged' }
  | { type: 'cluster-key' }
  | { type: 'holds'; peer: string }
  | { type: 'progress' }
  | { type: 'log-members' }
  | { type: 'replace'; member: MemberRecord };

export interface MembershipAnswer {
  type: 'standing';
  /** Confirmed by a quorum after the question came. */
  member: boolean;
}

export interface LogMembersAnswer {
  type: 'log-members';
  /** All that hold the log; missing when the asker is no member. */
  members?: Member[];
}

export interface ProgressAnswer {
  type: 'progress';
  /** Missing when this peer does not lead, or when the asker is no member. */
  leader?: Pick<ConsensusStatus, 'lastIndex' | 'progress'>;
}

export interface LoggedAnswer {
  type: 'logged';
  /** How far the asker's log was on its disk, as it said itself; missing when this peer has not heard that. */
  index?: number;
}

export interface ReplacementAnswer {
  type: 'replace';
  /** 'replaced', 'unknown' (the asker is no member), or the reason why it failed. */
  outcome: string;
}

export interface ClusterKeyAnswer {
  type: 'cluster-key';
  /** Base64. Missing when the asker does not hold the state, or when this peer has no key yet. */
  key?: string;
  /** Former and next ones; missing in answers of earlier releases. */
  others?: string[];
}

export const encodeQuestion = (question: Question): Uint8Array => Buffer.from(JSON.stringify(question));

/** Undefined when the bytes are not an answer of this type. */
export function decodeAnswer<
  T extends MembershipAnswer | LoggedAnswer | ProgressAnswer | LogMembersAnswer | ReplacementAnswer | ClusterKeyAnswer,
>(type: T['type'], bytes: Uint8Array): T | undefined {
  const answer = readQuestion(bytes);
  return answer?.type === type ? (answer as T) : undefined;
}

/** Undefined when the bytes are not JSON; join.ts then refuses the request. */
export function readQuestion(bytes: Uint8Array): { type?: string; member?: unknown; peer?: unknown } | undefined {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) ?? undefined;
  } catch {
    return undefined;
  }
}

export interface AnswersQuestions {
  /** Answers for `id`, a worker that was asked and passed the question on. */
  answerFor(id: string, from: string, bytes: Uint8Array): Promise<Uint8Array>;
}
