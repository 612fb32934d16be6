/** Moves this node's dedicated addresses to other nodes before its host shuts down (ADR 99). */
import { poll } from '../../lib/async/poll.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { Informer } from '../../machinery/client/informer.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { takesBalancedConnections } from '../../machinery/network/balanced-nodes.ts';
import { nodesServing } from '../../machinery/network/served-addresses.ts';
import type { AddressAnnouncer } from '../pod/announcing/address-announcer.ts';
import type { PoolAnnouncements } from '../services/pool-announcements.ts';
import type { ServiceProxy } from '../services/service-proxy.ts';
import type { IngressServer } from './ingress-server.ts';
import type { ServedAddresses } from './served-addresses.ts';

export interface AddressHandoverOptions {
  nodeName: string;
  nodes: Informer<Node>;
  addresses: ServedAddresses;
  announcements: PoolAnnouncements;
  announcer: AddressAnnouncer;
  proxy: ServiceProxy;
  ingress: IngressServer;
  clock: Clock;
}

/** The shutdown goes on if other nodes or the API take longer. */
const timeoutMs = 3_000;
/** For the new node's announcement to reach clients, and for begun handshakes. */
const settleMs = 300;
/** WebSockets and idle connections would otherwise take the whole grace period. They are closed after this time. */
const drainMsMax = 30_000;
const pollIntervalMs = 50;

export class AddressHandover {
  readonly #options: AddressHandoverOptions;
  #hasMoved = false;

  constructor(options: AddressHandoverOptions) {
    this.#options = options;
  }

  /** Resolves when new connections go to other nodes. These take over because the Node is no longer Ready. */
  async release(): Promise<void> {
    const { nodeName, nodes, addresses, announcements, announcer, clock } = this.#options;
    const others = nodes.list().filter((node) => node.metadata.name !== nodeName && takesBalancedConnections(node));
    const ips = addresses.list().flatMap(({ ip }) => (nodesServing(ip, others).length > 0 ? ip : []));
    if (ips.length === 0) return;

    announcements.setServed([]);
    await poll({ clock, intervalMs: pollIntervalMs, timeoutMs }, async () => {
      this.#hasMoved = (await announcer.claimedElsewhere(ips)).size === ips.length;
      return this.#hasMoved;
    });
    await delay(clock, settleMs);
  }

  /** Finishes the open connections, whose packets the new nodes pass here. Without a successor, haproxy serves to the end. */
  async drain(graceMs: number): Promise<void> {
    const { addresses, proxy, ingress, clock } = this.#options;
    if (!this.#hasMoved) return;

    await proxy.setIngressFrontends([]);
    await delay(clock, settleMs);
    await ingress.drain(Math.min(graceMs, drainMsMax));
    await waitAtMost(clock, timeoutMs, addresses.withdraw());
  }
}
