/**
 * Announces this node's share of the load balancer pool. In contact with the quorum, the share follows from Services, endpoints
 * and Nodes. Otherwise the node probes the network: it takes over addresses that nobody answers for, and releases those that
 * another host answers for (ADR 58).
 */

import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { type Informer, keyOf } from '../../machinery/client/informer.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/kinds/types.ts';
import type { AddressPool } from '../../machinery/network/address-pool.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { isUnreachable } from '../../machinery/objects/conditions.ts';
import type { AddressAnnouncer } from '../pod/announcing/address-announcer.ts';
import type { QuorumContact } from '../quorum-contact.ts';
import type { AddressChecks } from './address-checks.ts';
import { addressRanks, addressUses, changesCandidates } from './announced.ts';
import { sliceIndex } from './service-proxy.ts';
import { UnprovenAddresses } from './unproven-addresses.ts';

export interface PoolAnnouncementsOptions {
  pool: AddressPool;
  nodeName: string;
  services: Informer<Service>;
  /** The slices, with the index `sliceIndex`. */
  slices: Informer<EndpointSlice>;
  nodes: Informer<Node>;
  announcer: Pick<AddressAnnouncer, 'set' | 'repeat' | 'claimedElsewhere'>;
  checks?: Pick<AddressChecks, 'setUses' | 'setConflicts'>;
  contact: QuorumContact;
  clock: Clock;
  logger: Logger;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

/** Services of type LoadBalancer: all under '', and each under its key. */
const balancedIndex = 'balanced';
const isBalanced = ({ spec }: Service) => spec?.type === 'LoadBalancer';

const roundMs = 1_000;
/** The first-ranked node releases an address after this many conflicts in a row, the others after one. So only one side yields. */
const conflictsMax = 3;
/** Clients may have cached a node without a lease, whose endpoints are stale. So nodes with one repeat their announcements. */
const repeatEveryRounds = 2;
/** Rounds after the last unreachable node is back. It has released what it took over by then. */
const finalRounds = 10;
/** An address that another device uses is probed again after this time. */
const conflictRetryMs = 10_000;

export class PoolAnnouncements {
  readonly #options: PoolAnnouncementsOptions;
  readonly #writes: CoalescingWriter;
  /** The addresses to announce, each with the number of consecutive probes that another host has responded. */
  readonly #held = new Map<string, number>();
  readonly #unproven: UnprovenAddresses;
  #conflictRetry: Timer | undefined;
  #hasConflicts = false;
  #ranks = new Map<string, number | undefined>();
  #served: readonly string[] = [];
  #announcedKey: string | undefined;
  #signal: AbortSignal | undefined;
  /** Set until the round has ended. */
  #nextRound: Timer | undefined;
  #round = 0;
  #lastRound = 0;
  #isFailing = false;

  constructor(options: PoolAnnouncementsOptions) {
    this.#options = options;
    const { nodeName, services, slices, nodes, contact, logger, retry } = options;
    this.#unproven = new UnprovenAddresses(nodeName);
    this.#writes = new CoalescingWriter({
      health: new LoopHealth('load balancer addresses', logger),
      write: () => this.#announce(),
      onError: (error) => logger.warn({ error }, 'failed to announce load balancer IP addresses; retrying'),
      retry,
    });

    services.addIndex(balancedIndex, (service) => (isBalanced(service) ? ['', keyOf(service)] : []));
    const isOfLoadBalancer = (slice: EndpointSlice) => services.countIn(balancedIndex, serviceKeyOf(slice)) > 0;
    services.onChange(({ object, previous = object }) => [object, previous].some(isBalanced) && this.#reconcile());
    slices.onChange(({ object, previous = object }) => [object, previous].some(isOfLoadBalancer) && this.#reconcile());
    nodes.onChange((change) => changesCandidates(change) && this.#reconcile());
    contact.onChange(() => this.#reconcile());
  }

  /** Called when the pod network is up and all services are routed. */
  async start(signal: AbortSignal): Promise<void> {
    await this.#options.nodes.synced(signal);
    this.#signal = signal;
    const stop = () => {
      this.#nextRound?.cancel();
      this.#conflictRetry?.cancel();
    };
    signal.addEventListener('abort', stop, { once: true });
    this.#reconcile();
  }

  setPool(ranges: readonly string[]): void {
    this.#options.pool.set(ranges);
    this.#reconcile();
  }

  /** See AnnouncedOptions.served. */
  setServed(ips: readonly string[]): void {
    this.#served = ips;
    this.#reconcile();
  }

  /** See AddressAnnouncerOptions.onConflicts. */
  setConflicts(conflicts: ReadonlyMap<string, string>): void {
    this.#options.checks?.setConflicts(conflicts);
    this.#hasConflicts = conflicts.size > 0;
    this.#retryConflicts();
  }

  #retryConflicts(): void {
    this.#conflictRetry?.cancel();
    if (!this.#hasConflicts || this.#signal?.aborted) return;

    this.#conflictRetry = this.#options.clock.setTimer(conflictRetryMs, () => {
      this.#writes.changed();
      this.#retryConflicts();
    });
  }

  #announce(): Promise<void> {
    const { announcer, clock } = this.#options;
    const ips = [...this.#held.keys()];
    return announcer.set(
      ips,
      ips.filter((ip) => this.#unproven.has(ip, clock.monotonicMs())),
    );
  }

  #reconcile(): void {
    if (!this.#signal) return;
    const { pool, nodeName, services, slices, nodes, checks, clock } = this.#options;
    const slicesOf = (service: Service) => slices.byIndex(sliceIndex, keyOf(service));
    const objects = pool.isEmpty
      ? { services: [], nodes: [] }
      : { services: services.byIndex(balancedIndex, ''), nodes: nodes.list() };
    const options = { ...objects, pool, nodeName, slicesOf, served: this.#served };

    const uses = addressUses(options);
    this.#ranks = addressRanks(options, uses);
    this.#unproven.update(uses, objects.nodes, clock.monotonicMs());
    checks?.setUses(uses, slicesOf);

    this.#apply();
    this.#scheduleRound();
  }

  #apply(): void {
    const { state } = this.#options.contact;
    for (const ip of this.#held.keys()) if (state === 'steady' || !this.#ranks.has(ip)) this.#held.delete(ip);
    for (const [ip, rank] of this.#ranks) if (rank === 0 && state !== 'lost') this.#held.set(ip, 0);

    const key = [...this.#held.keys()].sort().join();
    if (key === this.#announcedKey) return;
    this.#announcedKey = key;
    this.#writes.changed();
  }

  /** Rounds run only while this node or another one may be deciding without the quorum. */
  #scheduleRound(): void {
    const { contact, nodes, clock } = this.#options;
    if (this.#ranks.size === 0 || this.#signal?.aborted) return;
    if (contact.state !== 'steady' || nodes.list().some(isUnreachable)) this.#lastRound = this.#round + finalRounds;
    if (this.#round < this.#lastRound) this.#nextRound ??= clock.setTimer(roundMs, () => void this.#runRound());
  }

  async #runRound(): Promise<void> {
    const { contact, announcer, logger } = this.#options;
    this.#round++;
    try {
      if (contact.state !== 'steady') await this.#probe();
      if (contact.state !== 'lost' && this.#round % repeatEveryRounds === 0) await announcer.repeat([...this.#held.keys()]);
      this.#isFailing = false;
    } catch (error) {
      // Every round fails while the link is down.
      if (!this.#isFailing) logger.warn({ error }, 'failed to check load balancer IP addresses on the network; retrying');
      this.#isFailing = true;
    }

    this.#nextRound = undefined;
    this.#scheduleRound();
  }

  async #probe(): Promise<void> {
    // Lower ranks probe less often. That bounds the broadcasts of a large cluster, and few nodes take an address at the same time.
    const isTurnOf = (rank: number | undefined) => rank !== undefined && this.#round % (rank + 1) === 0;
    const due = [...this.#ranks].filter(([ip, rank]) => this.#held.has(ip) || isTurnOf(rank));
    const responded = await this.#options.announcer.claimedElsewhere(due.map(([ip]) => ip));

    for (const [ip, rank] of due) {
      const conflicts = (this.#held.get(ip) ?? conflictsMax) + 1;
      if (!responded.has(ip)) this.#held.set(ip, 0);
      else if (rank === 0 && conflicts < conflictsMax) this.#held.set(ip, conflicts);
      else this.#held.delete(ip);
    }
    this.#apply();
  }
}
