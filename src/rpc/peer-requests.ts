/**
 * The requests that peers send each other over the transport, outside Raft. Any peer may send one, so a removed node can learn of
 * its removal; the transport authenticates the sender. The join handshake (src/cluster/membership/join) uses the same channel.
 */
import type { ConsensusStatus } from '../consensus/types.ts';
import { tryParse } from '../lib/collections/json.ts';
import { version } from '../lib/version.ts';
import type { MemberRecord } from '../records/cluster-records.ts';
import type { MemberUpdate } from './messages/membership.ts';

export interface SignedMembers {
  members: MemberUpdate['members'];
  /** The cross-certificates from former CAs to the current one, oldest first. */
  bridges: string[];
  signature: string;
}

interface PeerRequests {
  /** The first request of the join handshake. */
  hello: { response: { version?: string } };
  /** The public key of the cluster's CA. */
  ca: { response: { publicKey: string } };
  /** The sender and the members that it needs to rejoin, confirmed by a quorum. Only to members. */
  members: { request: { nonce: string }; response: { signed?: SignedMembers } };
  /** Whether the sender is a member, confirmed by a quorum. */
  standing: { response: { member: boolean } };
  /** The last log index that the sender has reported as durable, if this peer knows one. */
  logged: { response: { index?: number } };
  /** Whether that peer holds the state. */
  holds: { request: { peer: string }; response: { holds: boolean } };
  /** Replication progress. Only the leader responds, and only to members. */
  progress: { response: { leader?: Pick<ConsensusStatus, 'lastIndex' | 'progress'> } };
  /** All nodes that hold the log. Only to members. */
  'log-members': { response: { members?: MemberUpdate['members'] } };
  /** In base64; `others` are former and next keys. Only to members that hold the state. */
  'cluster-key': { response: { key?: string; others?: string[] } };
  /** Replaces the sender by its new identity. The outcome is 'replaced', 'unknown' (not a member), or the error. */
  replace: { request: { member: MemberRecord }; response: { outcome: string } };
}

type RequestType = keyof PeerRequests;
type PeerRequest = {
  [Type in RequestType]: { type: Type } & (PeerRequests[Type] extends { request: infer Fields } ? Fields : unknown);
}[RequestType];
export type PeerResponse<Type extends RequestType> = { type: Type } & PeerRequests[Type]['response'];

/** With `peer`, a member that cannot be dialed at `address` is queried over its link, or over a connection that it opens. */
export type SendPeerRequest = (
  address: string,
  request: Uint8Array,
  peer?: string,
) => Promise<{ from: string; response: Uint8Array }>;

export interface PeerResponder {
  /** `id` is the node that was queried: this one, or a worker that forwarded the request. */
  respondFor(id: string, from: string, bytes: Uint8Array): Promise<Uint8Array>;
}

/** A witness of 1.3.0 joins only with `knowsWitness`. That release sends no `version`. */
export const helloResponse = { type: 'hello', version, knowsWitness: true } as const;

export const encodePeerRequest = (request: PeerRequest): Uint8Array => Buffer.from(JSON.stringify(request));

/** Undefined if the bytes are not a response of this type. */
export function decodePeerResponse<Type extends RequestType>(type: Type, bytes: Uint8Array): PeerResponse<Type> | undefined {
  const response = readPeerMessage(bytes);
  return response?.type === type ? (response as PeerResponse<Type>) : undefined;
}

/** The fields are untrusted. Undefined if the bytes are not JSON. */
export function readPeerMessage(
  bytes: Uint8Array,
): { type?: string; member?: unknown; peer?: unknown; nonce?: unknown } | undefined {
  return tryParse(Buffer.from(bytes).toString()) ?? undefined;
}
