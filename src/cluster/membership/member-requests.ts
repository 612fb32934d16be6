/** Serves the requests of other peers, and of non-members, on a control-plane node. */

import type { ConsensusStatus } from '../../consensus/types.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { type CaRecord, holdsState, type MemberRecord, memberKey, memberRecords } from '../../records/cluster-records.ts';
import { isWorker, knownAmong } from '../../records/links.ts';
import type { PeerResponse } from '../../rpc/peer-requests.ts';
import { type PeerResponder, readPeerMessage } from '../../rpc/peer-requests.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { JoinService } from './join/join-service.ts';
import { isNewcomer } from './join/protocol.ts';
import { membersOf } from './member-list.ts';
import { caPublicKeyOf, signMembers } from './rejoin/signed-members.ts';
import { replaceMember } from './replace/replace-member.ts';

export interface MemberResponderOptions {
  id: string;
  store: ClusterStore;
  clock: Clock;
  joinService: JoinService;
  status: () => Promise<ConsensusStatus>;
  loggedBy: (peer: string) => Promise<number | undefined>;
  /** Waits until the state can be decrypted. */
  ca: () => Promise<CaRecord>;
  /** The active key first; empty while this peer has none. */
  clusterKeys: () => readonly Buffer[];
}

export class MemberResponder implements PeerResponder {
  readonly #options: MemberResponderOptions;

  constructor(options: MemberResponderOptions) {
    this.#options = options;
  }

  respond(from: string, bytes: Uint8Array): Promise<Uint8Array> {
    return this.respondFor(this.#options.id, from, bytes);
  }

  async respondFor(id: string, from: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { joinService } = this.#options;
    const request = readPeerMessage(bytes);
    switch (request?.type) {
      case 'standing':
        return Buffer.from(JSON.stringify(await this.#standing(from)));
      case 'logged':
        return Buffer.from(JSON.stringify(await this.#logged(from)));
      case 'progress':
        return Buffer.from(JSON.stringify(await this.#progress(from)));
      case 'log-members':
        return Buffer.from(JSON.stringify(await this.#logMembers(from)));
      case 'cluster-key':
        return Buffer.from(JSON.stringify(await this.#clusterKey(from)));
      case 'ca':
        return Buffer.from(JSON.stringify(await this.#ca()));
      case 'members':
        return Buffer.from(JSON.stringify(await this.#members(from, String(request.nonce))));
      case 'holds':
        return Buffer.from(JSON.stringify(await this.#holds(String(request.peer))));
      case 'replace':
        return Buffer.from(JSON.stringify(await this.#replace(from, request.member)));
      default:
        return await joinService.respond(id, from, bytes);
    }
  }

  async #standing(from: string): Promise<PeerResponse<'standing'>> {
    const { store } = this.#options;
    await store.barrier();
    return { type: 'standing', member: store.get(memberKey(from)) !== undefined };
  }

  async #logged(from: string): Promise<PeerResponse<'logged'>> {
    return { type: 'logged', index: await this.#options.loggedBy(from) };
  }

  async #clusterKey(from: string): Promise<PeerResponse<'cluster-key'>> {
    const { store, clusterKeys } = this.#options;
    await store.barrier();
    const record = memberRecords.at(from).get(store);
    const [key, ...others] = clusterKeys().map((each) => each.toString('base64'));
    if (!key || !record || record.wanted === 'gone' || !holdsState(record)) return { type: 'cluster-key' };
    return { type: 'cluster-key', key, others };
  }

  async #ca(): Promise<PeerResponse<'ca'>> {
    const { store, ca } = this.#options;
    // A replica that is catching up may still have a CA that was rotated out.
    await store.barrier();
    return { type: 'ca', publicKey: caPublicKeyOf(await ca()) };
  }

  async #members(from: string, nonce: string): Promise<PeerResponse<'members'>> {
    const { store, ca } = this.#options;
    await store.barrier();
    if (!store.get(memberKey(from))) return { type: 'members' };

    // The workers of a large cluster would not fit into a response.
    const members = knownAmong(membersOf(store))(from).filter((member) => member.id === from || !isWorker(member));
    return { type: 'members', signed: signMembers(await ca(), { from, nonce }, members) };
  }

  async #holds(peer: string): Promise<PeerResponse<'holds'>> {
    const { store } = this.#options;
    await store.barrier();
    const found = memberRecords.at(peer).get(store);
    return { type: 'holds', holds: found !== undefined && holdsState(found) };
  }

  /** A witness has no state to read this from. */
  async #logMembers(from: string): Promise<PeerResponse<'log-members'>> {
    const { store } = this.#options;
    await store.barrier();
    if (!store.get(memberKey(from))) return { type: 'log-members' };
    const members = membersOf(store).filter(({ log }) => log !== 'none');
    return { type: 'log-members', members };
  }

  async #replace(from: string, member: unknown): Promise<PeerResponse<'replace'>> {
    const { id } = (member ?? {}) as Partial<MemberRecord>;
    if (!isNewcomer(member) || typeof id !== 'string' || !/^[0-9A-Za-z]{1,128}$/.test(id) || id === from) {
      return { type: 'replace', outcome: 'malformed request' };
    }
    return { type: 'replace', outcome: await replaceMember(this.#options, from, { ...member, id }) };
  }

  async #progress(from: string): Promise<PeerResponse<'progress'>> {
    const { store, status } = this.#options;
    if (!store.get(memberKey(from))) return { type: 'progress' };
    const { role, lastIndex, progress } = await status();
    return role === 'leader' ? { type: 'progress', leader: { lastIndex, progress } } : { type: 'progress' };
  }
}
