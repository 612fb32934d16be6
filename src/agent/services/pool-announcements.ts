/**
 * Announces this node's share of the load balancer pool, watching Services, endpoints and Nodes. Without the lease it announces
 * nothing, since another node has taken over.
 */

import { CoalescingWriter } from '../../lib/coalescing-writer.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Informer, keyOf } from '../../machinery/client/informer.ts';
import type { AddressPool } from '../../machinery/network/address-pool.ts';
import { takesBalancedConnections } from '../../machinery/network/balanced-nodes.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/types.ts';
import type { AddressAnnouncer } from '../network/address-announcer.ts';
import { announcedHere } from './announced.ts';
import { sliceIndex } from './service-proxy.ts';

export interface PoolAnnouncementsOptions {
  pool: AddressPool;
  nodeName: string;
  services: Informer<Service>;
  /** The slices, with the index `sliceIndex`. */
  slices: Informer<EndpointSlice>;
  nodes: Informer<Node>;
  announcer: Pick<AddressAnnouncer, 'set'>;
  /** If false, nothing is announced until `setLeased`. */
  leased: boolean;
  logger: Logger;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

/** Services of type LoadBalancer: all under '', and each under its key. */
const balancedIndex = 'balanced';
const isBalanced = ({ spec }: Service) => spec?.type === 'LoadBalancer';

export class PoolAnnouncements {
  readonly #options: PoolAnnouncementsOptions;
  readonly #writes: CoalescingWriter;
  #live = false;
  #leased: boolean;
  #announcedKey = '';

  constructor(options: PoolAnnouncementsOptions) {
    this.#options = options;
    this.#leased = options.leased;
    const { services, slices, nodes, logger, retry } = options;
    this.#writes = new CoalescingWriter({
      write: () => this.#write(),
      onError: (error) => logger.warn({ error }, 'failed to announce load balancer IP addresses; retrying'),
      retry,
    });
    services.addIndex(balancedIndex, (service) => (isBalanced(service) ? ['', keyOf(service)] : []));
    const isOfLoadBalancer = (slice: EndpointSlice) => services.countIn(balancedIndex, serviceKeyOf(slice)) > 0;
    services.onChange(({ object, previous = object }) => [object, previous].some(isBalanced) && this.#reconcile());
    slices.onChange(({ object, previous = object }) => [object, previous].some(isOfLoadBalancer) && this.#reconcile());
    nodes.onChange(({ type, object, previous = object }) => {
      if (type !== 'updated' || takesBalancedConnections(object) !== takesBalancedConnections(previous)) this.#reconcile();
    });
  }

  /** Called when the pod network is up and all services are routed. */
  async start(signal: AbortSignal): Promise<void> {
    await this.#options.nodes.synced(signal);
    this.#live = true;
    this.#writes.changed();
  }

  setLeased(leased: boolean): void {
    this.#leased = leased;
    this.#reconcile();
  }

  setPool(ranges: readonly string[]): void {
    this.#options.pool.set(ranges);
    this.#reconcile();
  }

  #reconcile(): void {
    if (this.#live && this.#wanted().join() !== this.#announcedKey) this.#writes.changed();
  }

  async #write(): Promise<void> {
    const wanted = this.#wanted();
    // Recorded before it is applied, so that a revert in the meantime counts as a change.
    this.#announcedKey = wanted.join();
    await this.#options.announcer.set(wanted);
  }

  #wanted(): string[] {
    const { pool, nodeName, services, slices, nodes } = this.#options;
    if (!this.#leased || pool.isEmpty) return [];
    const slicesOf = (service: Service) => slices.byIndex(sliceIndex, keyOf(service));
    return announcedHere({ pool, nodeName, services: services.byIndex(balancedIndex, ''), nodes: nodes.list(), slicesOf });
  }
}
