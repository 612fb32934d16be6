/**
 * The join protocol: a node proves to any member that it knows a join token, the member writes a record for it, and the leader's
 * membership reconciler adds it. Both proofs are bound to the peer IDs, which the transport has authenticated.
 */

import { isIP } from 'node:net';
import { familyProblem } from '../../../config/ranges.ts';
import type { Host } from '../../../host/host.ts';
import type { Network, Route } from '../../../host/interfaces.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { type Random, randomBytes } from '../../../lib/random.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import { version } from '../../../lib/version.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import {
  isWitness,
  type MemberRecord,
  memberFlags,
  memberRecords,
  nodeNameRecords,
  settingsRecord,
  tokenRecords,
} from '../../../records/cluster-records.ts';
import { createToken, formatToken, hashOf, hashOfCa, joinProof, parseToken, sameProof } from '../../../records/join-token.ts';
import { knownAmong } from '../../../records/links.ts';
import { caOf } from '../../../records/pki.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import { helloResponse, type PeerResponse, type SendPeerRequest } from '../../../rpc/peer-requests.ts';
import type { ClusterStore, StoreReader } from '../../../store/types.ts';
import { isTooOld, tooOldText, upgradeFix } from '../../../transport/oldest-release.ts';
import { rangeProblems, routeProblems } from '../cidrs.ts';
import { controlPlaneSize } from '../control-plane-size.ts';
import { membersOf } from '../member-list.ts';
import { multiaddrOf } from '../multiaddr.ts';
import { isExpired } from './tokens.ts';

/** What a joining node reports about itself. */
type Newcomer = Omit<MemberRecord, 'id'> & { version?: string; networks?: readonly Network[]; routes?: readonly Route[] };

type JoinRequest = { type: 'hello' } | { type: 'join'; tokenId: string; nonce: string; member: Newcomer; proof: string };

type JoinResponse =
  | PeerResponse<'hello'>
  | { type: 'admitted'; members: Member[]; caHash: string; proof: string }
  | { type: 'refused'; message: string };

const refused = (message: string): JoinResponse => ({ type: 'refused', message });
const encode = (message: JoinRequest | JoinResponse) => Buffer.from(JSON.stringify(message));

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

const wrongToken = 'the join token is invalid; create a new one on a member with: kontiki token create';
const usedToken =
  'the join token has no uses left; create a new one for each node: kontiki member add, ' +
  'or one for N nodes: kontiki token create --nodes N';

const apiPortUsual = 6443;
const networksMax = 100;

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
    const reach = { networks: networks.slice(0, networksMax), routes: routes.slice(0, networksMax) };
    const member: Newcomer = { ...record, ...memberFlags, version, ...reach };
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

    // A member that names no version shows its release only now that it knows this node. A witness never does.
    const contact = response.members.find(({ id, log }) => id === from && !isWitness({ log }));
    if (contact && decodeJson<PeerResponse<'hello'>>(greeting).version === undefined && (await isTooOldAt(multiaddr))) {
      const undo = `Then join again, or run on a member: kontiki member remove ${self.nodeName}`;
      throw new NodeError('JoinRefused', `${tooOldText(contact.nodeName)}: ${upgradeFix}. ${undo}`);
    }
    return response.members;
  } catch (error) {
    if (error instanceof NodeError) throw error;
    const port = Number(address.split(':').at(-1));
    const reason = [apiPortUsual, self.apiPort].includes(port)
      ? `${port} is the API server port; use the peer port: 7420, unless peer.port is set on that node`
      : errorMessage(error);
    throw new NodeError('JoinRefused', `cannot join through ${address}: ${reason}`, { address }, error);
  }
}

/** Serves join requests on a member. */
export class JoinService {
  readonly #opening: Promise<ClusterStore>;
  readonly #host: Pick<Host, 'clock' | 'random'>;

  /** `store` decrypts tokens and the CA. Requests wait until it resolves; it must not reject. */
  constructor(store: ClusterStore | Promise<ClusterStore>, host: Pick<Host, 'clock' | 'random'>) {
    this.#opening = Promise.resolve(store);
    this.#host = host;
  }

  /** Creates a token that is valid for `ttlMs` and admits `nodes` nodes; unlimited by default. */
  async issueToken(ttlMs: number, nodes?: number, forWorkers = false, madeBy?: string[]): Promise<string> {
    const store = await this.#opening;
    await store.barrier();
    const token = createToken(hashOfCa(caOf(store)), this.#host.random);
    const expiresMs = this.#host.clock.wallMs() + ttlMs;
    const limits = { expiresMs, ttlMs, nodesLeft: nodes, ...(forWorkers && { forWorkers }), madeBy };
    await tokenRecords.at(token.id).write(store, { id: token.id, secretHash: hashOf(token.secret), ...limits }, undefined, 0);
    return formatToken(token);
  }

  /** Answers one request of the peer `from`. `ownId` is the id of this peer. */
  async respond(ownId: string, from: string, bytes: Uint8Array): Promise<Uint8Array> {
    let request: JoinRequest;
    try {
      request = decodeJson<JoinRequest>(bytes);
    } catch {
      return encode(refused('malformed request'));
    }
    if (request.type === 'hello') return encode(helloResponse);
    if (request.type !== 'join' || !isMember(request.member)) return encode(refused('malformed request'));
    return encode(await this.#admit(ownId, from, request));
  }

  async #admit(ownId: string, from: string, request: Extract<JoinRequest, { type: 'join' }>): Promise<JoinResponse> {
    const store = await this.#opening;
    await store.barrier();
    const token = typeof request.tokenId === 'string' ? tokenRecords.at(request.tokenId).get(store) : undefined;
    const content = JSON.stringify(request.member);
    const expected = token && joinProof('newcomer', token.secretHash, from, ownId, String(request.nonce), content);
    if (!token || !expected || !sameProof(expected, String(request.proof))) return refused(wrongToken);
    const nowMs = this.#host.clock.wallMs();
    if (isExpired(token, nowMs)) {
      const why = token.expiresMs < nowMs ? 'has expired' : "was created on a node whose clock was ahead of this member's";
      return refused(`the join token ${why}; create a new one on a member with: kontiki token create`);
    }
    const { nodeName, addresses, apiAddress, apiPort, incarnation, log } = request.member;
    if (seemsTooOld(request.member)) return refused(`${tooOldText('this host')}: install ${version} on it, then join again`);
    const misplaced = misplacement(store, from, request.member) ?? wrongFamily(store, request.member);
    if (misplaced) return refused(misplaced);
    const unfit = isWitness({ log }) && secondWitness(membersIn(store), from);
    if (unfit) return refused(unfit);
    const kept = {
      ...(token.forWorkers && !isWitness({ log }) && { wanted: 'client' as const }),
      ...memberFlags,
      ...(isWitness({ log }) && { log }),
    };
    const member = { id: from, nodeName, addresses, apiAddress, apiPort, incarnation, ...kept };
    const refusal = await this.#record(store, member, token.id);
    if (refusal) return refused(refusal);
    // All members of a large cluster would not fit into a response.
    const members = knownAmong(membersOf(store))(from);
    const caHash = hashOfCa(caOf(store));
    const proof = joinProof('member', token.secretHash, from, ownId, String(request.nonce), JSON.stringify([members, caHash]));
    return { type: 'admitted', members, caHash, proof };
  }

  /**
   * Writes the new member's record and decrements the token's uses in one transaction. A retry after a lost response consumes no
   * second use. Returns the reason for a rejection.
   */
  async #record(store: ClusterStore, member: MemberRecord, tokenId: string): Promise<string | undefined> {
    for (;;) {
      const holder = membersIn(store).find((other) => other.nodeName === member.nodeName && other.id !== member.id);
      if (holder) {
        return (
          `a node named ${member.nodeName} is already a member, with a different identity; if that was this host and its data is ` +
          `lost, run on a member: kontiki member remove ${member.nodeName}, then join again; otherwise choose another nodeName`
        );
      }
      const own = memberRecords.at(member.id);
      const { value: before, unchanged } = own.read(store);
      const wanted = before?.wanted ?? member.wanted;
      const others = membersIn(store).filter(({ id }) => id !== member.id);
      const log = before?.log ?? member.log ?? (wanted === 'client' ? 'none' : initialLogRole(others));
      const next = { ...member, log, ...(wanted ? { wanted } : {}) };
      if (wanted === 'gone') return `${member.nodeName} is being removed; join again when the removal has finished`;
      // It may have been revoked meanwhile.
      const admission = tokenRecords.at(tokenId);
      const { value: token, unchanged: tokenUnchanged } = admission.read(store);
      if (!token) return wrongToken;
      const { nodesLeft } = token;
      const isCounted = nodesLeft !== undefined && !before;
      if (isCounted && nodesLeft < 1) return usedToken;
      const name = nodeNameRecords.at(member.nodeName);
      const use = isCounted ? [admission.put({ ...token, nodesLeft: nodesLeft - 1 })] : [];
      const result = await store.write({
        conditions: [unchanged, name.read(store).unchanged, tokenUnchanged],
        operations: [own.put(next), name.put(member.id), ...use],
      });
      if (result.ok) return undefined;
    }
  }
}

/**
 * A new node's IP address must not be in a cluster CIDR, nor may its networks overlap one. Clusters that were bootstrapped with
 * nodes in their CIDRs keep accepting them.
 */
function misplacement(store: StoreReader, id: string, { apiAddress, networks, routes = [] }: Newcomer): string | undefined {
  const settings = settingsRecord.get(store);
  if (!settings || !isIP(apiAddress)) return undefined;

  const others = membersIn(store).filter((member) => isIP(member.apiAddress));
  // A route through a member leads to this cluster's own pods and Services.
  const foreign = routes.filter(({ gateway }) => !others.some((member) => member.apiAddress === gateway));
  const [problem] = [...rangeProblems(settings, apiAddress, networks), ...routeProblems(settings, foreign)];
  if (problem === undefined) return undefined;

  const isUsual = others.some((member) => member.id === id || rangeProblems(settings, member.apiAddress).length > 0);
  return isUsual ? undefined : problem;
}

/** A node of an IP family that the pod CIDR lacks would never become Ready. A witness has no pods. */
function wrongFamily(store: StoreReader, { apiAddress, log }: Newcomer): string | undefined {
  const settings = settingsRecord.get(store);
  if (!settings || !isIP(apiAddress) || isWitness({ log })) return undefined;
  return familyProblem(settings, apiAddress);
}

/**
 * 1.3.0 names its version only in the build of a single binary, and reports its memory unless it is a witness. An older node that
 * passes here gets no link.
 */
function seemsTooOld({ version: named, program, memoryBytes, log }: Newcomer): boolean {
  const release = named ?? program?.build;
  return release === undefined ? memoryBytes === undefined && !isWitness({ log }) : isTooOld(release);
}

function secondWitness(members: readonly MemberRecord[], id: string): string | undefined {
  const present = members.find((member) => member.id !== id && isWitness(member));
  if (!present) return undefined;

  const fix = `if it is lost, run on a member: kontiki member remove ${present.nodeName}`;
  return `the cluster already has a witness, ${present.nodeName}, and needs only one; ${fix}`;
}

/** Whether a new node should hold the log from the start, rather than be promoted later. */
export function initialLogRole(others: readonly MemberRecord[]): 'held' | 'none' {
  const willing = others.filter((record) => !isWitness(record) && ['auto', 'voter'].includes(record.wanted ?? 'auto'));
  const holding = willing.filter(({ log = 'held' }) => log === 'held' || log === 'called');
  return holding.length < controlPlaneSize(willing.length + 1) ? 'held' : 'none';
}

/** Whether all fields of a member record except the id have the right types. */
export function isMember(value: unknown): value is Newcomer {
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
