/** The joining node's side of the join protocol (protocol.ts). */

import type { Network, Route } from '../../../host/interfaces.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { type Random, randomBytes } from '../../../lib/random.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import { version } from '../../../lib/version.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import { isWitness, type MemberRecord, memberFlags } from '../../../records/cluster-records.ts';
import { hashOf, joinProof, parseToken, sameProof } from '../../../records/join-token.ts';
import type { PeerResponse, SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { tooOldText, upgradeFix } from '../../../transport/oldest-release.ts';
import { multiaddrOf } from '../multiaddr.ts';
import { encode, type JoinResponse, type Newcomer, networksMax } from './protocol.ts';

export interface JoinOptions {
  /** `host:port` of any member's peer port. */
  address: string;
  token: string;
  self: MemberRecord;
  /** This node's networks, which must not overlap the cluster's CIDRs. */
  networks?: readonly Network[];
  routes?: readonly Route[];
  sendRequest: SendPeerRequest;
  /** See Transport. */
  isTooOldAt: (address: string) => Promise<boolean>;
  random: Random;
}

const apiPortDefault = 6443;

/** Returns the members to connect to. Throws NodeError 'InvalidToken' or 'JoinRefused'. */
export async function joinCluster({
  address,
  token: text,
  self,
  networks = [],
  routes = [],
  sendRequest,
  isTooOldAt,
  random,
}: JoinOptions): Promise<Member[]> {
  const token = parseToken(text);
  const multiaddr = multiaddrOf(address);
  try {
    const { from, response: greeting } = await sendRequest(multiaddr, encode({ type: 'hello' }));
    const nonce = randomBytes(random, 16).toString('hex');
    const secretHash = hashOf(token.secret);
    const { id: _id, ...record } = self;
    const hostNetwork = { networks: networks.slice(0, networksMax), routes: routes.slice(0, networksMax) };
    const member: Newcomer = { ...record, ...memberFlags, version, ...hostNetwork };
    const proof = joinProof('newcomer', secretHash, self.id, from, nonce, JSON.stringify(member));
    const reply = await sendRequest(multiaddr, encode({ type: 'join', tokenId: token.id, nonce, member, proof }));

    if (reply.from !== from) throw new NodeError('JoinRefused', `the identity of ${address} changed during the join`);
    const response = decodeJson<JoinResponse>(reply.response);
    if (response.type === 'refused') throw new NodeError('JoinRefused', response.message);
    if (response.type !== 'admitted') throw new NodeError('JoinRefused', `unexpected response from ${address}`);
    const content = JSON.stringify([response.members, response.caHash]);
    const expected = joinProof('member', secretHash, self.id, from, nonce, content);
    if (!sameProof(expected, response.proof) || response.caHash.slice(0, 32) !== token.caHash) {
      throw new NodeError('JoinRefused', `${address} is not a member of the cluster that issued this token`);
    }

    // If its greeting has no version, the member reveals its release only to nodes that it knows, so only now. A witness never does.
    const contact = response.members.find(({ id, log }) => id === from && !isWitness({ log }));
    if (contact && decodeJson<PeerResponse<'hello'>>(greeting).version === undefined && (await isTooOldAt(multiaddr))) {
      const undo = `Then join again, or run on a member: kontiki member remove ${self.nodeName}`;
      throw new NodeError('JoinRefused', `${tooOldText(contact.nodeName)}: ${upgradeFix}. ${undo}`);
    }
    return response.members;
  } catch (error) {
    if (error instanceof NodeError) throw error;
    const port = Number(address.split(':').at(-1));
    const reason = [apiPortDefault, self.apiPort].includes(port)
      ? `${port} is the API server port; use the peer port: 7420, unless peer.port is set on that node`
      : errorMessage(error);
    throw new NodeError('JoinRefused', `cannot join through ${address}: ${reason}`, { address }, error);
  }
}
