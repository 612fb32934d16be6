/**
 * A control-plane node's own membership: it bootstraps or joins a cluster, runs consensus, serves other peers' requests, and
 * detects its removal or demotion.
 */

import { readClusterKeys } from '../../data-dir/cluster-key-file.ts';
import { saveIdentity } from '../../data-dir/identity.ts';
import { readSavedMembers } from '../../data-dir/members.ts';
import { retryUntilAborted } from '../../lib/async/retry.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Member } from '../../peer/peer-protocol.ts';
import { type MemberRecord, memberPrefix } from '../../records/cluster-records.ts';
import { caOf } from '../../records/pki.ts';
import type { SendPeerRequest } from '../../rpc/peer-requests.ts';
import type { DaemonContext } from '../context.ts';
import { records } from '../part.ts';
import type { Encryption } from '../state/encryption.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { foreignRoutes } from './cidrs.ts';
import { JoinService } from './join/join-service.ts';
import { Inviter, Joiner } from './join/reverse-join.ts';
import { DemotionWatch } from './leave/demotion-watch.ts';
import { watchForRemoval } from './leave/removal-watch.ts';
import { memberListPublisher, membersOf } from './member-list.ts';
import { MemberResponder } from './member-requests.ts';
import { multiaddrOf } from './multiaddr.ts';
import { greetIfMoved } from './rejoin/clone-check.ts';
import { memberSearch } from './rejoin/member-search.ts';
import { requestConfirmed } from './replace/confirmed-index.ts';
import { logDamage } from './replace/log-damage.ts';
import { requestReplacement } from './replace/replacement.ts';
import { ClusterRelay } from './workers/cluster-relay.ts';

const retryMs = 500;

/** A member to join through. The token is needed only for the first start: its file may be gone later. */
export interface Joining {
  address: string;
  token?: string;
  /** Read when there is no `token`; `-` is standard input. */
  tokenFile?: string;
}

export interface OwnMembershipOptions extends DaemonContext {
  state: StateReplica;
  readToken: (file: string) => Promise<string>;
  onRemoved: () => Promise<void>;
  /** Called when this node should no longer hold the log (see Forgotten). */
  onDismissed: (index: number) => void;
}

export class OwnMembership {
  readonly joinService: JoinService;
  readonly inviter: Inviter;
  readonly responder: MemberResponder;
  /** Sends a request to whichever peer listens at an address. */
  readonly sendRequest: SendPeerRequest;
  readonly #options: OwnMembershipOptions;
  readonly #joiner: Joiner;
  readonly #encryption = Promise.withResolvers<Encryption>();
  /** The members at this node's start, used until its replica has caught up. */
  #earlier: readonly Member[] = [];
  /** The members that a search has found. They take precedence over the replica's until that has caught up. */
  #found: readonly Member[] = [];
  /** Undefined until the cluster is bootstrapped. */
  #publish: ((members: Member[]) => void) | undefined;
  readonly #closing = new AbortController();
  readonly #watches: { stop(): Promise<void> }[] = [];

  constructor(options: OwnMembershipOptions) {
    const { identity, state, paths, host, clock, logger } = options;
    this.#options = options;
    this.sendRequest = (address, request, peer) => state.peer.call('request', { address, request, peer });
    const decrypted = this.#encryption.promise.then(({ store }) => store);
    this.joinService = new JoinService(decrypted, host);
    const { signal } = this.#closing;
    const { network } = host;
    this.inviter = new Inviter({
      ownId: identity.id,
      store: decrypted,
      sendRequest: this.sendRequest,
      network,
      clock,
      logger,
      signal,
    });
    this.#joiner = new Joiner(clock);
    this.responder = new MemberResponder({
      id: identity.id,
      store: state.cluster,
      clock,
      joinService: this.joinService,
      status: () => state.status(),
      loggedBy: (peer) => state.peer.call('loggedBy', peer),
      ca: async () => caOf(await decrypted),
      clusterKeys: () => readClusterKeys(host.files, paths.clusterKey),
    });
    state.onPeerRequest((from, request) => this.#joiner.respond(from, request) ?? this.responder.respond(from, request));
  }

  /**
   * Bootstraps or joins a cluster, unless this node is already a member, and starts consensus. Throws NodeError 'BecomesWorker'
   * when there are enough control-plane nodes. Resolves with 'replaced' when the log is damaged and the cluster has given this
   * node a new identity. Then everything must be closed, `finishReplacement` called, and the daemon started again.
   */
  async enter(self: MemberRecord, join: Joining | undefined): Promise<'entered' | 'replaced'> {
    const { identity, state, host, logger, paths } = this.#options;
    const hint = join && multiaddrOf(join.address);
    // A new node gets the members' addresses when it joins. Only a DNS name is of use later.
    if (hint && (identity.member || hint.startsWith('/dns')) && !self.addresses.includes(hint)) state.peer.hintAddress(hint);
    const members = await this.#becomeMember(self, join);
    this.#earlier = members;
    const damage = identity.replacement?.reason ?? (await this.#startConsensus(self, members));
    if (damage !== undefined) {
      const strangers = async () => (await state.peer.call('neighbors', null)).strangers;
      await requestReplacement({
        paths,
        identity,
        self,
        members,
        reason: damage,
        sendRequest: this.sendRequest,
        strangers,
        host,
        logger,
      });
      return 'replaced';
    }
    this.#watch(members);
    return 'entered';
  }

  /**
   * Passes member changes to the transport and to `members.json`. Requires a bootstrapped cluster. A replica that is catching up
   * replays old member lists; forgetting the other members meanwhile could cut this node off from the leader permanently.
   */
  watchMembers(): void {
    const { state } = this.#options;
    this.#publish = memberListPublisher({ ...this.#options, signal: this.#closing.signal }, (members) =>
      state.peer.setMembers(members),
    );
    const update = () => this.#publish?.(this.#known());
    // The watch ends with the store: the transport needs the members until consensus has stopped.
    records(state.local, memberPrefix)(update);
    update();
    void this.#caughtUp().then(() => {
      this.#earlier = [];
      update();
    });
  }

  #known(): Member[] {
    const known = new Map<string, Member>();
    for (const member of [...this.#found, ...membersOf(this.#options.state.local), ...this.#earlier]) {
      if (!known.has(member.id)) known.set(member.id, member);
    }
    return [...known.values()];
  }

  #adopt(found: Member[]): void {
    const isCatchingUp = this.#found.length > 0;
    this.#found = found;
    if (this.#publish) this.#publish(this.#known());
    else this.#options.state.peer.setMembers(this.#known());
    if (isCatchingUp) return;

    void this.#caughtUp().then(() => {
      // A node that restarts as a worker needs them in `members.json`.
      if (this.#closing.signal.aborted) return;
      this.#found = [];
      this.#publish?.(this.#known());
    });
  }

  /** Resolves when the local replica has caught up with the cluster as of this call, or when the daemon stops. */
  async #caughtUp(): Promise<void> {
    const { state, clock, logger } = this.#options;
    const { signal } = this.#closing;
    const onRetry = (error: unknown) => logger.debug({ error }, 'this node has not caught up with the cluster yet');
    await retryUntilAborted({ clock, delayMs: retryMs, onRetry, signal }, () => state.cluster.barrier(signal));
  }

  /** Call once the state can be decrypted. From then on, nodes can join through this one. */
  opened(encryption: Encryption): void {
    this.#encryption.resolve(encryption);
  }

  async close(): Promise<void> {
    this.#closing.abort(new Error('the daemon is stopping'));
    for (const watch of this.#watches.toReversed()) await watch.stop();
  }

  /** Returns the members to connect to. */
  async #becomeMember(self: MemberRecord, join: Joining | undefined): Promise<Member[]> {
    const { config, identity, paths, state, host } = this.#options;
    const known = readSavedMembers(host.files, paths.members);
    if (identity.member && known) return known;
    let members: Member[] = [{ id: self.id, addresses: self.addresses, nodeName: self.nodeName }];
    if (join && !identity.member) {
      const { address, tokenFile } = join;
      const token = join.token ?? (tokenFile === undefined ? undefined : await this.#options.readToken(tokenFile));
      if (token === undefined) {
        throw new NodeError(
          'JoinRefused',
          'this host is not a cluster member yet: also pass a join token, from: kontiki token create',
        );
      }
      const networks = host.network.subnets();
      const routes = foreignRoutes(config, host.network);
      const isTooOldAt = (at: string) => state.peer.call('isTooOldAt', at);
      const { random } = host;
      members = await this.#joiner.join({
        address,
        token,
        self,
        networks,
        routes,
        sendRequest: this.sendRequest,
        isTooOldAt,
        random,
      });
    } else if (!identity.member) {
      identity.founder = true;
    }
    const worker = members.find(({ id }) => id === self.id)?.log === 'none';
    host.files.write(paths.members, JSON.stringify(members));
    identity.member = true;
    if (worker) identity.client = true;
    saveIdentity(host.files, paths, identity);
    if (worker) throw new NodeError('BecomesWorker', 'the cluster has enough control-plane nodes; running as a worker node');
    return members;
  }

  /** Resolves when this peer takes part in consensus, or with the reason why its log is unusable under this identity. */
  async #startConsensus(self: MemberRecord, members: Member[]): Promise<string | undefined> {
    const { identity, paths, state, host, clock } = this.#options;
    try {
      const expectsLog = identity.logged === true;
      const [confirmed] = await Promise.all([
        expectsLog ? requestConfirmed(identity.id, members, this.sendRequest, clock) : undefined,
        greetIfMoved(self, members, this.sendRequest, clock),
      ]);
      await state.peer.call('start', { members, bootstrap: identity.founder, expectsLog, confirmed });
    } catch (error) {
      const damage = logDamage(error);
      if (damage === undefined) throw error;
      return damage;
    }
    if (!identity.logged) {
      identity.logged = true;
      saveIdentity(host.files, paths, identity);
    }
    return undefined;
  }

  /** `members` are those to query while this node has no state yet. */
  #watch(members: Member[]): void {
    const { identity, paths, state, onRemoved, onDismissed, host, logger } = this.#options;
    const clock = host.alignedClock;
    const removal = watchForRemoval({
      peer: state.peer,
      onRemoved,
      clock,
      logger,
      members: () => {
        const now = membersOf(state.local);
        return now.length > 0 ? now : members;
      },
    });
    const dismissal = new DemotionWatch({
      id: identity.id,
      status: () => state.lastStatus,
      relay: new ClusterRelay({ host: this.#options.host, paths }),
      onDismissed,
      clock,
      logger: logger.child({ part: 'place' }),
    });
    dismissal.start();
    const search = memberSearch({
      ...this.#options,
      sendRequest: this.sendRequest,
      members: () => this.#known(),
      neighbors: () => state.peer.call('neighbors', null),
      onFound: (found) => this.#adopt(found),
      signal: this.#closing.signal,
    });
    search.start();
    this.#watches.push(removal, dismissal, search);
  }
}
