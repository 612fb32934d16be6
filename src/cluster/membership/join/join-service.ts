/** A member's side of the join protocol (protocol.ts). */

import type { Host } from '../../../host/host.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import { version } from '../../../lib/version.ts';
import {
  isWitness,
  type MemberRecord,
  memberFlags,
  memberRecords,
  nodeNameRecords,
  tokenRecords,
} from '../../../records/cluster-records.ts';
import { createToken, formatToken, hashOf, hashOfCa, joinProof, sameProof } from '../../../records/join-token.ts';
import { knownAmong } from '../../../records/links.ts';
import { caOf } from '../../../records/pki.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import { helloResponse } from '../../../rpc/peer-requests.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { tooOldText } from '../../../transport/oldest-release.ts';
import { controlPlaneSize } from '../control-plane-size.ts';
import { membersOf } from '../member-list.ts';
import { cidrConflict, familyConflict, seemsTooOld, witnessConflict } from './conflicts.ts';
import { encode, isNewcomer, type JoinRequest, type JoinResponse } from './protocol.ts';
import { isExpired } from './tokens.ts';

const refused = (message: string): JoinResponse => ({ type: 'refused', message });

const wrongToken = 'the join token is invalid; create a new one on a member with: kontiki token create';
const usedToken =
  'the join token has no uses left; create a new one for each node: kontiki member add, ' +
  'or one for N nodes: kontiki token create --nodes N';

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

  /** Responds to one request of the peer `from`. `ownId` is the id of this peer. */
  async respond(ownId: string, from: string, bytes: Uint8Array): Promise<Uint8Array> {
    let request: JoinRequest;
    try {
      request = decodeJson<JoinRequest>(bytes);
    } catch {
      return encode(refused('malformed request'));
    }
    if (request.type === 'hello') return encode(helloResponse);
    if (request.type !== 'join' || !isNewcomer(request.member)) return encode(refused('malformed request'));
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
    const conflict =
      cidrConflict(store, from, request.member) ??
      familyConflict(store, request.member) ??
      (isWitness({ log }) ? witnessConflict(membersIn(store), from) : undefined);
    if (conflict) return refused(conflict);

    const role = {
      ...(token.forWorkers && !isWitness({ log }) && { wanted: 'client' as const }),
      ...memberFlags,
      ...(isWitness({ log }) && { log }),
    };
    const member = { id: from, nodeName, addresses, apiAddress, apiPort, incarnation, ...role };
    const refusal = await this.#writeMember(store, member, token.id);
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
  async #writeMember(store: ClusterStore, member: MemberRecord, tokenId: string): Promise<string | undefined> {
    for (;;) {
      const namesake = membersIn(store).find((other) => other.nodeName === member.nodeName && other.id !== member.id);
      if (namesake) {
        return (
          `a node named ${member.nodeName} is already a member, with a different identity; if that was this host and its data is ` +
          `lost, run on a member: kontiki member remove ${member.nodeName}, then join again; otherwise choose another nodeName`
        );
      }

      const record = memberRecords.at(member.id);
      const { value: before, unchanged } = record.read(store);
      const wanted = before?.wanted ?? member.wanted;
      const others = membersIn(store).filter(({ id }) => id !== member.id);
      const log = before?.log ?? member.log ?? (wanted === 'client' ? 'none' : initialLogRole(others));
      const next = { ...member, log, ...(wanted ? { wanted } : {}) };
      if (wanted === 'gone') return `${member.nodeName} is being removed; join again when the removal has finished`;

      // The token may have been revoked meanwhile.
      const tokenRecord = tokenRecords.at(tokenId);
      const { value: token, unchanged: tokenUnchanged } = tokenRecord.read(store);
      if (!token) return wrongToken;
      const { nodesLeft } = token;
      const isCounted = nodesLeft !== undefined && !before;
      if (isCounted && nodesLeft < 1) return usedToken;

      const name = nodeNameRecords.at(member.nodeName);
      const tokenUse = isCounted ? [tokenRecord.put({ ...token, nodesLeft: nodesLeft - 1 })] : [];
      const result = await store.write({
        conditions: [unchanged, name.read(store).unchanged, tokenUnchanged],
        operations: [record.put(next), name.put(member.id), ...tokenUse],
      });
      if (result.ok) return undefined;
    }
  }
}

/** Whether a new node should hold the log from the start, rather than be promoted later. */
export function initialLogRole(others: readonly MemberRecord[]): 'held' | 'none' {
  const willing = others.filter((record) => !isWitness(record) && ['auto', 'voter'].includes(record.wanted ?? 'auto'));
  const holding = willing.filter(({ log = 'held' }) => log === 'held' || log === 'called');
  return holding.length < controlPlaneSize(willing.length + 1) ? 'held' : 'none';
}
