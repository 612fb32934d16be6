/**
 * Member addresses beyond those in their records. All addresses may change while the cluster is down, and no record can be
 * updated before the peers have found each other. An address is only a hint: the peer there proves its identity with its key.
 * Pure.
 */
import { isWitness } from '../records/cluster-records.ts';
import { isWorker, meshMax } from '../records/links.ts';
import type { TransportMember } from '../transport/types.ts';
import type { Member } from './peer-protocol.ts';

const usable = /^\/(ip4|ip6|dns4|dns6|dns)\/[^/\s]+\/tcp\/\d{1,5}$/;

export class LearnedAddresses {
  readonly #learned = new Map<string, string[]>();
  /** Each peer's last reported addresses, including unusable ones. Nearly every heartbeat repeats them. */
  readonly #reported = new Map<string, string>();
  #hint: string | undefined;
  /** The member that has responded at `name`. */
  nameOwner: string | undefined;

  /** The hint, if it has a DNS name. */
  get name(): string | undefined {
    return this.#hint?.startsWith('/dns') ? this.#hint : undefined;
  }

  /** Some member can be reached at this address. It is tried for every member until that has announced its own addresses. */
  hint(address: string): void {
    this.#hint = address;
  }

  /** Returns whether the addresses are new. */
  learn(peer: string, addresses: readonly string[]): boolean {
    const reported = addresses.join();
    if (reported === this.#reported.get(peer)) return false;
    this.#reported.set(peer, reported);
    const good = addresses.filter((address) => usable.test(address));
    if (good.length === 0 || good.join() === this.#learned.get(peer)?.join()) return false;
    this.#learned.set(peer, good);
    return true;
  }

  /** Prepends the learned addresses to the members' own, and forgets peers that are not members. */
  merge(members: readonly Member[]): Member[] {
    const present = new Set(members.map(({ id }) => id));
    for (const known of [this.#learned, this.#reported])
      for (const peer of known.keys()) if (!present.has(peer)) known.delete(peer);
    if (this.nameOwner !== undefined && !present.has(this.nameOwner)) this.nameOwner = undefined;

    const hinted = this.#hint === undefined ? [] : [this.#hint];
    const named = ({ id }: Member) => (id === this.nameOwner ? hinted : []);
    return members.map((member) => ({
      ...member,
      addresses: [...new Set([...(this.#learned.get(member.id) ?? hinted), ...member.addresses, ...named(member)])],
    }));
  }
}

/**
 * Adds what the transport needs to choose relays. A witness is often small and far away. The workers of a large cluster have a few links each, while a control-plane node that has lost hundreds
 * of them would search for each.
 */
export function transportMembers(members: readonly Member[]): TransportMember[] {
  const isLarge = members.length > meshMax;
  return members.map(({ id, addresses, nodeName, log }) => ({
    id,
    addresses,
    nodeName,
    isWitness: isWitness({ log }),
    findsOwnRelay: isLarge && isWorker({ log }),
  }));
}
