/**
 * The join protocol: a node proves to any member that it knows a join token, the member writes a record for it, and the leader's
 * membership reconciler adds it. Both proofs are bound to the peer IDs, which the transport has authenticated.
 */

import { isIP } from 'node:net';
import type { Network, Route } from '../../../host/interfaces.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { MemberRecord } from '../../../records/cluster-records.ts';
import type { PeerResponse } from '../../../rpc/peer-requests.ts';

/** What a joining node reports about itself. */
export type Newcomer = Omit<MemberRecord, 'id'> & { version?: string; networks?: readonly Network[]; routes?: readonly Route[] };

export type JoinRequest = { type: 'hello' } | { type: 'join'; tokenId: string; nonce: string; member: Newcomer; proof: string };

export type JoinResponse =
  | PeerResponse<'hello'>
  | { type: 'admitted'; members: Member[]; caHash: string; proof: string }
  | { type: 'refused'; message: string };

export const encode = (message: JoinRequest | JoinResponse) => Buffer.from(JSON.stringify(message));

/** A joining node reports no more networks, and no more routes. */
export const networksMax = 100;

/** Whether all fields of a member record except the id have the right types. */
export function isNewcomer(value: unknown): value is Newcomer {
  const member = value as Partial<Newcomer> | null;
  return (
    typeof member === 'object' &&
    member !== null &&
    typeof member.nodeName === 'string' &&
    /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(member.nodeName) &&
    Array.isArray(member.addresses) &&
    member.addresses.length > 0 &&
    member.addresses.length <= 16 &&
    member.addresses.every((address) => typeof address === 'string' && address.length < 256) &&
    typeof member.apiAddress === 'string' &&
    Number.isInteger(member.apiPort) &&
    (member.incarnation === undefined || Number.isInteger(member.incarnation)) &&
    (member.log === undefined || typeof member.log === 'string') &&
    (member.version === undefined || typeof member.version === 'string') &&
    (member.program?.build === undefined || typeof member.program.build === 'string') &&
    (member.networks === undefined || (Array.isArray(member.networks) && member.networks.length <= networksMax)) &&
    (member.networks ?? []).every(isNetwork) &&
    (member.routes === undefined || (Array.isArray(member.routes) && member.routes.length <= networksMax)) &&
    (member.routes ?? []).every(isRoute)
  );
}

function isRoute(value: unknown): value is Route {
  const { gateway } = (value ?? {}) as Partial<Route>;
  return isNetwork(value) && typeof gateway === 'string' && isIP(gateway) !== 0;
}

function isNetwork(value: unknown): value is Network {
  const { device, range } = (value ?? {}) as Partial<Network>;
  const [address = '', bits = ''] = typeof range === 'string' ? range.split('/') : [];
  const bitsMax = { 0: -1, 4: 32, 6: 128 }[isIP(address) as 0 | 4 | 6];
  return typeof device === 'string' && device.length < 256 && /^\d{1,3}$/.test(bits) && Number(bits) <= bitsMax;
}
