/** Opens connections to members and guests: directly, or through a relay where that fails. */
import type { Connection } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { Semaphore } from '../lib/async/semaphore.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import { dialAny } from './dialer.ts';
import { TransportError } from './errors.ts';
import { addressDialTimeoutMs, type CreatedNode, parallelDialsMax } from './libp2p-node.ts';
import { setupTimeoutMs } from './link.ts';
import { PathSearch, relayAfterMs } from './path-search.ts';
import { Relay } from './relay.ts';
import type { Services } from './services.ts';
import type { PeerAddress, PeerId, TransportMember } from './types.ts';

/** The members that one attempt tries as relays. The next attempt draws others. */
const candidatesMax = 16;
/** The head start of an address over the next. */
const staggerMs = 300;

export interface PathsOptions {
  id: PeerId;
  libp2p: () => CreatedNode;
  services: Services;
  members: ReadonlyMap<PeerId, TransportMember>;
  /** The members whose links are up. */
  connected: ReadonlySet<PeerId>;
  /** The connection of a member's link, while that is up. */
  linkTo: (peer: PeerId) => Connection | undefined;
  isGuest: (peer: PeerId) => boolean;
  /** Unverified addresses of a member, which are dialed after its known ones. */
  hints: (peer: PeerId) => readonly string[];
  clock: Clock;
  random: Random;
  logger: Logger;
}

export class Paths {
  readonly #options: PathsOptions;
  readonly #relay: Relay;
  readonly #dials = new Semaphore(parallelDialsMax);
  readonly #searches = new Map<PeerId, PathSearch>();

  constructor(options: PathsOptions) {
    const { services, libp2p, linkTo, members, isGuest, logger } = options;
    this.#options = options;
    const accepts = (peer: PeerId) => members.has(peer) || isGuest(peer);
    this.#relay = new Relay({ services, upgrader: () => libp2p().internals.upgrader, linkTo, accepts, logger });
  }

  /** Starts the path search for a new member. */
  add(peer: PeerId): void {
    const { id, members, clock, random, logger } = this.#options;
    const search = new PathSearch({
      dialsFirst: id < peer,
      clock,
      random,
      logger: logger.child({ peer }),
      dialDirect: () => this.dialMember(peer, AbortSignal.timeout(setupTimeoutMs)),
      dialRelayed: async (furtherMax, signal) =>
        members.get(peer)?.findsOwnRelay || this.#relay.dial(peer, this.#candidates(), furtherMax, signal),
    });
    this.#searches.set(peer, search);
  }

  remove(peer: PeerId, reason: Error): void {
    this.#searches.get(peer)?.stop(reason);
    this.#searches.delete(peer);
  }

  /** Call when a link has come up, moved or ended. */
  linkChanged(peer: PeerId): void {
    const { linkTo, members } = this.#options;
    const connection = linkTo(peer);
    this.#searches.get(peer)?.changed(connection ? (connection.direct ? 'direct' : 'relayed') : 'none');
    if (!connection?.direct) return;
    for (const [other, search] of this.#searches) if (!members.get(other)?.findsOwnRelay) search.relayAppeared();
  }

  dialMember(id: PeerId, signal: AbortSignal): Promise<Connection> {
    const { members, hints } = this.#options;
    const addresses = new Set([...(members.get(id)?.addresses ?? []), ...hints(id)]);
    return this.#dialDirect({ id, addresses: [...addresses] }, signal);
  }

  /** A guest has no link that could move later, so a relay is tried as if it were one more address. */
  dialGuest(guest: PeerAddress, signal: AbortSignal): Promise<Connection> {
    const dial = (path: string) =>
      path === 'direct' ? this.#dialDirect(guest, signal) : this.#relay.dial(guest.id, this.#candidates(), 0, signal);
    return dialAny(['direct', 'relayed'], dial, this.#options.clock, relayAfterMs);
  }

  async #dialDirect({ id, addresses }: PeerAddress, signal: AbortSignal): Promise<Connection> {
    const [only, second] = addresses;
    if (only === undefined) throw new TransportError('NotConnected', `no address of peer ${id} is known`, { peer: id });
    // `force` prevents libp2p from reusing a connection from before the peer was a member.
    if (second === undefined)
      return await this.#options.libp2p().node.dial(multiaddr(`${only}/p2p/${id}`), { signal, force: true });
    const dial = (address: string) => this.#dials.run(signal, () => this.#dialAddress(`${address}/p2p/${id}`, signal));
    return await dialAny(addresses, dial, this.#options.clock, staggerMs);
  }

  /** Bypasses libp2p's dial queue, which has one dial for each peer. */
  async #dialAddress(address: string, signal: AbortSignal): Promise<Connection> {
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(addressDialTimeoutMs)]);
    // A socket is destroyed when the signal of its dial aborts, however much later.
    const dialing = new AbortController();
    const abort = () => dialing.abort(bounded.reason);
    bounded.addEventListener('abort', abort);
    try {
      return await this.#options.libp2p().internals.transportManager.dial(multiaddr(address), { signal: dialing.signal });
    } finally {
      bounded.removeEventListener('abort', abort);
    }
  }

  /** The members with a direct link, in random order to spread relayed connections. */
  #candidates(): PeerId[] {
    const { connected, members, linkTo, random } = this.#options;
    const ranked = [...connected].flatMap((peer) => {
      const { isWitness, findsOwnRelay } = members.get(peer) ?? {};
      // A member that finds its own relay has few links, and rarely one to the target.
      return linkTo(peer)?.direct ? { peer, rank: random.float() + (findsOwnRelay ? 2 : isWitness ? 1 : 0) } : [];
    });
    ranked.sort((a, b) => a.rank - b.rank);
    return ranked.slice(0, candidatesMax).map(({ peer }) => peer);
  }
}
