/**
 * The requests that peers send each other over the transport, outside Raft. Any peer may send one, so a removed node can learn of
 * its removal; the transport authenticates the sender. The join handshake (src/cluster/membership/join) uses the same channel.
 */
import type { ConsensusStatus } from '../consensus/types.ts';
import { version } from '../lib/version.ts';
import type { MemberRecord } from '../records/cluster-records.ts';
import type { MemberUpdate } from './messages/membership.ts';

export interface SignedMembers {
  members: MemberUpdate['members'];
  /** The cross-certificates from former CAs to the current one, oldest first. */
  bridges: string[];
  signature: string;
}

interface Questions {
  /** The first request of the join handshake. */
  hello: { answer: { version?: string } };
  /** The public key of the cluster's CA. */
  ca: { answer: { publicKey: string } };
  /** The sender and the members that it needs to rejoin, confirmed by a quorum. Only to members. */
  members: { question: { nonce: string }; answer: { signed?: SignedMembers } };
  /** Whether the sender is a member, confirmed by a quorum. */
  standing: { answer: { member: boolean } };
  /** The last log index that the sender has reported as durable, if this peer knows one. */
  logged: { answer: { index?: number } };
  /** Whether that peer holds the state. */
  holds: { question: { peer: string }; answer: { holds: boolean } };
  /** Replication progress. Only the leader responds, and only to members. */
  progress: { answer: { leader?: Pick<ConsensusStatus, 'lastIndex' | 'progress'> } };
  /** All nodes that hold the log. Only to members. */
  'log-members': { answer: { members?: MemberUpdate['members'] } };
  /** In base64; `others` are former and next keys. Only to members that hold the state. */
  'cluster-key': { answer: { key?: string; others?: string[] } };
  /** Replaces the sender by its new identity. The outcome is 'replaced', 'unknown' (not a member), or the error. */
  replace: { question: { member: MemberRecord }; answer: { outcome: string } };
}

type QuestionType = keyof Questions;
type Question = {
  [Type in QuestionType]: { type: Type } & (Questions[Type] extends { question: infer Fields } ? Fields : unknown);
}[QuestionType];
export type AnswerTo<Type extends QuestionType> = { type: Type } & Questions[Type]['answer'];

/** With `peer`, a member that cannot be dialed at `address` is asked over its link, or over a connection that it opens. */
export type AskPeer = (address: string, request: Uint8Array, peer?: string) => Promise<{ from: string; answer: Uint8Array }>;

export interface AnswersQuestions {
  /** `id` is the node that was asked: this one, or a worker that forwarded the request. */
  answerFor(id: string, from: string, bytes: Uint8Array): Promise<Uint8Array>;
}

/** A witness of 1.3.0 joins only with `knowsWitness`. That release sends no `version`. */
export const helloAnswer = { type: 'hello', version, knowsWitness: true } as const;

export const encodeQuestion = (question: Question): Uint8Array => Buffer.from(JSON.stringify(question));

/** Undefined if the bytes are not an answer of this type. */
export function decodeAnswer<Type extends QuestionType>(type: Type, bytes: Uint8Array): AnswerTo<Type> | undefined {
  const answer = readQuestion(bytes);
  return answer?.type === type ? (answer as AnswerTo<Type>) : undefined;
}

/** The fields are untrusted. Undefined if the bytes are not JSON. */
export function readQuestion(
  bytes: Uint8Array,
): { type?: string; member?: unknown; peer?: unknown; nonce?: unknown } | undefined {
  try {
    return JSON.parse(Buffer.from(bytes).toString()) ?? undefined;
  } catch {
    return undefined;
  }
}
