/**
 * Member administration. A command checks that the quorum would survive, writes the desired role into the member's record, and
 * waits until the leader's membership reconciler has applied it. Works on any peer.
 */

import type { ConsensusStatus } from '../../consensus/types.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorMessage } from '../../lib/errors.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { versionIn } from '../../lib/version.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { counted } from '../../machinery/values/words.ts';
import { isWitness, type MemberRecord, memberKey, memberRecords, type Wanted } from '../../records/cluster-records.ts';
import { memberNamed, membersIn } from '../../records/recorded-members.ts';
import type { AcceptedLosses, MemberView, RemovalCheck } from '../../rpc/messages/membership.ts';
import { decodePeerResponse, encodePeerRequest } from '../../rpc/peer-requests.ts';
import type { ClusterStore, Operation } from '../../store/types.ts';
import { votersMax } from './control-plane-size.ts';
import { recordedMembers } from './leader.ts';
import { guardRemoval } from './leave/removal-guard.ts';
import { memberPaths } from './member-paths.ts';
import { impactWith, impactWithout, isReachable, type QuorumImpact } from './plan.ts';
import type { MembershipView } from './view.ts';

/**
 * How long a command waits for the leader; a role change restarts the node's daemon. After a timeout the leader still applies
 * what was recorded.
 */
const timeoutMs = 80_000;
const pollMs = 100;

export interface MemberAdministrationOptions {
  ownId: string;
  store: ClusterStore;
  nodeHealth: NodeHealth;
  client: Client;
  /** For the writes that a user has requested. */
  clientFor(author: string): Client;
  status: () => Promise<ConsensusStatus>;
  /** Queries a connected member. */
  sendRequest: (peer: string, request: Uint8Array) => Promise<Uint8Array>;
  /** Revokes the credentials that were on the node's disk, if any. */
  onRemoved?: (nodeName: string, signal: AbortSignal) => Promise<void>;
  /** Whether `onRemoved` has yet to revoke any. */
  hasCredentials?: (nodeName: string) => boolean;
  clock: Clock;
}

export class MemberAdministration {
  readonly #options: MemberAdministrationOptions;

  constructor(options: MemberAdministrationOptions) {
    this.#options = options;
  }

  /** Uses only what this peer knows, so it also works without a quorum. */
  async list(): Promise<MemberView[]> {
    const { ownId, nodeHealth } = this.#options;
    const { status, known } = await this.#leadersStatus();
    const { voters, votersOutgoing, learners } = status.membership;
    const { items } = await this.#options.client.list(nodes, { resourceVersion: '0' });
    const versions = new Map(items.map(({ metadata, status }) => [metadata.name, versionIn(status?.nodeInfo?.kubeletVersion)]));
    const byName = membersIn(this.#options.store).sort((a, b) => (a.nodeName < b.nodeName ? -1 : 1));
    const pathsOf = memberPaths(byName, nodeHealth, items);
    return byName.map((record) => {
      const { id, nodeName, addresses, apiPort, incarnation, wanted = 'auto', log = 'held' } = record;
      const votes = voters.includes(id) || votersOutgoing.includes(id);
      const outside = log === 'none' || log === 'dismissed' ? 'client' : 'joining';
      const role = id === status.leader ? 'leader' : votes ? 'voter' : learners.includes(id) ? 'learner' : outside;
      const match = id === status.leader ? status.lastIndex : status.progress[id]?.match;
      const lag = !known || match === undefined ? null : Math.max(0, status.lastIndex - match);
      const verdict = id === ownId ? 'alive' : (nodeHealth.get(nodeName)?.verdict ?? 'suspect');
      const version = versions.get(nodeName) ?? nodeHealth.get(nodeName)?.version ?? null;
      const kind = isWitness(record) && ({ witness: true } as const);
      return {
        name: nodeName,
        id,
        role,
        ...kind,
        verdict,
        wanted,
        addresses,
        apiPort,
        lag,
        incarnation: incarnation ?? null,
        version,
        ...pathsOf(record),
      };
    });
  }

  /** Throws what `remove` would throw for the member's vote. Changes nothing. */
  async checkRemoval(name: string, force: boolean, signal: AbortSignal): Promise<RemovalCheck> {
    const { store, client, ownId } = this.#options;
    await this.#confirm(signal);
    const member = memberNamed(store, name);
    const isKnown = member || this.#options.hasCredentials?.(name) || (await ifFound(client.get(nodes, name, { signal })));
    if (!isKnown) throw this.#noSuchMember(name);

    const hasBegun = !member || member.wanted === 'gone';
    if (!hasBegun) this.#refuse('removing', name, impactWithout(await this.#view(), member.id), force);
    return { hasBegun, isSelf: member?.id === ownId };
  }

  /**
   * Removes a node from the cluster. Throws NodeError 'NoSuchMember' or 'MemberRefused'. `also` is written atomically with the
   * request.
   */
  async remove(
    name: string,
    force: boolean,
    signal: AbortSignal,
    { also = [], author, ...accepted }: { also?: readonly Operation[]; author?: string | undefined } & AcceptedLosses = {},
  ): Promise<string> {
    const { store, client, ownId } = this.#options;
    await this.#confirm(signal);
    const member = memberNamed(store, name);
    if (!member) {
      // An earlier removal was interrupted.
      const hadCredentials = this.#options.hasCredentials?.(name);
      await this.#options.onRemoved?.(name, signal);
      if (await this.#deleteNode(name, signal, author)) return `${name} was no longer a member; its Node is deleted`;
      if (hadCredentials) return `${name} was no longer a member; its credentials are revoked`;
      throw this.#noSuchMember(name);
    }
    if (member.id === ownId) {
      throw new NodeError('MemberRefused', `${name} cannot remove itself: run this on another node`);
    }
    if (member.wanted !== 'gone') {
      await guardRemoval(client, name, accepted, signal);
      this.#refuse('removing', name, impactWithout(await this.#view(), member.id), force);
      await this.#want(member.id, 'gone', signal, also);
    } else if (also.length > 0) await store.write({ conditions: [], operations: [...also] }, signal);
    await this.#until(`the removal of ${name}`, signal, async () => store.get(memberKey(member.id)) === undefined);
    await this.#options.onRemoved?.(name, signal);
    await this.#deleteNode(name, signal, author);
    return `${name} is no longer a member${isWitness(member) ? '' : '; its Node is deleted and its pods are rescheduled'}`;
  }

  /**
   * Makes a node a voter. Throws NodeError 'NoSuchMember' or 'MemberRefused'. With `shouldWait` false it only records the request: a
   * worker that promotes itself restarts and would not see the outcome.
   */
  async promote(name: string, signal: AbortSignal, shouldWait = true): Promise<string> {
    await this.#confirm(signal);
    const member = this.#mustFindNode(name);
    const view = await this.#view();
    const { voters } = view.status.membership;
    if (!voters.includes(member.id)) {
      if (voters.length >= votersMax) {
        throw new NodeError('MemberRefused', `the cluster already has the maximum of ${votersMax} voters; demote one first`);
      }
      if (!isReachable(view, member.id)) {
        const { voters: after, reachable, needed } = impactWith(view, member.id);
        const what = `${name} is unreachable; promoting it would make ${after} voters with ${reachable} reachable, and a quorum of ${needed}`;
        throw new NodeError('MemberRefused', `${what} would be required for every write: start it first, or remove it`);
      }
    }
    await this.#want(member.id, 'voter', signal);
    if (!shouldWait) return `${name} is restarting as a control-plane node to replicate the Raft log; see: kontiki member list`;
    const votes = async () => (await this.#options.status()).membership.voters.includes(member.id);
    await this.#until(`the promotion of ${name}`, signal, votes);
    const count = (await this.#options.status()).membership.voters.length;
    const even = count % 2 === 0 ? `; ${count} voters tolerate no more failures than ${count - 1}` : '';
    return `${name} is now a control-plane node${even}`;
  }

  /** Makes a node a worker: it drops its vote, its log and its state. Throws NodeError 'NoSuchMember' or 'MemberRefused'. */
  async demote(name: string, force: boolean, signal: AbortSignal): Promise<string> {
    await this.#confirm(signal);
    const member = this.#mustFindNode(name);
    this.#refuse('demoting', name, impactWithout(await this.#view(), member.id), force);
    await this.#want(member.id, 'client', signal);
    if (member.id === this.#options.ownId) return `${name} is restarting as a worker node; see: kontiki member list`;
    await this.#until(`the demotion of ${name}`, signal, async () => {
      const { voters, votersOutgoing } = (await this.#options.status()).membership;
      if ([...voters, ...votersOutgoing].includes(member.id)) return false;
      const { log } = this.#mustFind(name);
      return log === 'none' || log === 'dismissed';
    });
    return `${name} is now a worker node`;
  }

  /** Undoes promote or demote: the leader chooses the role again. Throws NodeError 'NoSuchMember' or 'MemberRefused'. */
  async auto(name: string, signal: AbortSignal): Promise<string> {
    await this.#confirm(signal);
    const member = this.#mustFind(name);
    await this.#want(member.id, 'auto', signal);
    return `the role of ${name} is assigned automatically again`;
  }

  /** Fails early when there is no quorum: nothing could be changed then. */
  async #confirm(signal: AbortSignal): Promise<void> {
    try {
      await this.#options.store.barrier(signal);
    } catch (error) {
      signal.throwIfAborted();
      const { voters } = (await this.#options.status()).membership;
      const needed = Math.floor(voters.length / 2) + 1;
      const message = `the cluster has no leader: any change requires a quorum of ${needed} of its ${voters.length} voters`;
      throw new NodeError('MemberRefused', `${message} (${errorMessage(error)})`, { voters }, error);
    }
  }

  #refuse(doing: string, name: string, impact: QuorumImpact, force: boolean): void {
    const { verdict, voters, reachable, needed } = impact;
    const left = `${doing} ${name} leaves ${counted(voters, 'voter')}, ${reachable} of them reachable`;
    if (verdict === 'fatal') {
      const what =
        voters === 0 ? 'the cluster could no longer accept writes' : `quorum requires ${needed}, so all writes would stop`;
      throw new NodeError('MemberRefused', `${left}; ${what}. Start the unreachable nodes, or first remove those that are lost`);
    }
    if (verdict === 'fragile' && !force) {
      const what = `quorum requires ${needed}, so the next failure would stop all writes`;
      throw new NodeError('MemberRefused', `${left}; ${what}. Add another node first, or use --force`);
    }
  }

  async #want(id: string, wanted: Wanted, signal: AbortSignal, also: readonly Operation[] = []): Promise<void> {
    const { store } = this.#options;
    const member = memberRecords.at(id);
    for (;;) {
      const { value: record, unchanged } = member.read(store);
      if (!record) return;
      if (record.wanted === 'gone') throw new NodeError('MemberRefused', `${record.nodeName} is being removed`);
      if ((record.wanted ?? 'auto') === wanted) return;
      const operations = [member.put({ ...record, wanted }), ...also];
      if ((await store.write({ conditions: [unchanged], operations }, signal)).ok) return;
    }
  }

  async #until(what: string, signal: AbortSignal, done: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#options;
    if (await poll({ clock, intervalMs: pollMs, timeoutMs, signal }, done)) return;

    const message = `${what} was accepted, but did not complete within ${timeoutMs / 1000} s; the leader keeps retrying`;
    throw new NodeError('MemberRefused', `${message}; see: kontiki member list`);
  }

  /** Returns false when there was no Node. */
  async #deleteNode(name: string, signal: AbortSignal, author?: string): Promise<boolean> {
    const client = author === undefined ? this.#options.client : this.#options.clientFor(author);
    return (await ifFound(client.delete(nodes, name, { signal }).then(() => true))) ?? false;
  }

  /** The membership as the leader sees it. Throws NodeError 'MemberRefused' when no leader responds. */
  async #view(): Promise<MembershipView> {
    const { store, nodeHealth, clock } = this.#options;
    const { status, known } = await this.#leadersStatus();
    if (!known) throw new NodeError('MemberRefused', "the leader did not report the members' replication progress; try again");
    return { status, recorded: recordedMembers(store, nodeHealth, new Map(), clock.monotonicMs()) };
  }

  /** This peer's status with the leader's ID, last index and follower progress, if the leader has responded (`known`). */
  async #leadersStatus(): Promise<{ status: ConsensusStatus; known: boolean }> {
    const { status: ownStatus, sendRequest } = this.#options;
    const status = await ownStatus();
    if (status.role === 'leader') return { status, known: true };
    if (status.leader === undefined) return { status, known: false };
    // When the leader does not respond, its progress is shown as unknown.
    const reply = await sendRequest(status.leader, encodePeerRequest({ type: 'progress' })).catch(() => undefined);
    const leader = reply && decodePeerResponse('progress', reply)?.leader;
    return leader ? { status: { ...status, id: status.leader, ...leader }, known: true } : { status, known: false };
  }

  #mustFind(name: string): MemberRecord {
    const member = memberNamed(this.#options.store, name);
    if (!member) throw this.#noSuchMember(name);
    return member;
  }

  /** A witness cannot change its role. */
  #mustFindNode(name: string): MemberRecord {
    const member = this.#mustFind(name);
    if (!isWitness(member)) return member;
    const what = `${name} is a witness, which votes automatically when needed`;
    throw new NodeError('MemberRefused', `${what}; to remove it from the cluster: kontiki member remove ${name}`);
  }

  #noSuchMember(name: string): NodeError {
    const names = membersIn(this.#options.store).map(({ nodeName }) => nodeName);
    return new NodeError('NoSuchMember', `member ${name} not found; members: ${names.join(', ')}`);
  }
}
