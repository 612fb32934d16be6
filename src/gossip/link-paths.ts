/** Which of this peer's links are not direct: for its heartbeats, and for the alert about a broken connection. */

import { reportedPaths } from '../records/links.ts';
import type { Transport } from '../transport/types.ts';
import type { Heartbeat, Member } from './types.ts';

export class LinkPaths {
  readonly #self: string;
  readonly #transport: Pick<Transport, 'relaysTo'>;
  #reported: readonly string[] = [];
  /** The addresses that each member had when its link was last seen to be direct. */
  readonly #directAt = new Map<string, string>();

  constructor(self: string, transport: Pick<Transport, 'relaysTo'>) {
    this.#self = self;
    this.#transport = transport;
  }

  setMembers(members: readonly Member[]): void {
    const own = members.find(({ id }) => id === this.#self);
    this.#reported = own ? reportedPaths(members)(own).map(({ id }) => id) : [];
    const present = new Set(members.map(({ id }) => id));
    for (const peer of this.#directAt.keys()) if (!present.has(peer)) this.#directAt.delete(peer);
  }

  /** See Heartbeat.paths. */
  indirect(): NonNullable<Heartbeat['paths']> {
    const paths: Record<string, string[]> = {};
    for (const peer of this.#reported) {
      const relays = this.#transport.relaysTo(peer);
      if (relays?.length !== 0) paths[peer] = relays ?? [];
    }
    return paths;
  }

  /**
   * Whether a relay stands in for a failed direct link. That is a network fault, which the relay must not hide, unless the sites
   * never had a direct link. Call it periodically.
   */
  hasLostDirect({ peer, addresses }: Pick<Heartbeat, 'peer' | 'addresses'>): boolean {
    const isDirect = this.#transport.relaysTo(peer)?.length === 0;
    if (isDirect) this.#directAt.set(peer, addresses.join());
    return !isDirect && this.#directAt.get(peer) === addresses.join();
  }
}
