/** The node's service proxy: watches Services and EndpointSlices, and updates the pod network. Changes during an update are batched. */

import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { poll } from '../../lib/async/poll.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { familyOf, parseAddress } from '../../lib/net/addresses.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { type Informer, keyOf, splitKey } from '../../machinery/client/informer.ts';
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import type { EndpointSlice, Node, Service } from '../../machinery/kinds/types.ts';
import { addressesOfNode } from '../../machinery/network/balanced-nodes.ts';
import { headlessKeyOf } from '../../machinery/network/compose-services.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { entriesOfService, ServiceLimit } from '../../machinery/network-checks/service-limit.ts';
import { serviceCidrs } from '../../machinery/resources/resources.ts';
import { addressesOf } from '../pod/addresses/ranges.ts';
import type { PodNetwork, ServiceFrontend } from '../pod/types.ts';
import type { ContactState } from '../quorum-contact.ts';
import { frontendsOf, type HealthCheck, healthCheckOf, type NodeTopology } from './frontends.ts';
import { HealthChecks } from './health-checks.ts';
import { HeldFrontends } from './held-frontends.ts';

export interface ServiceProxyOptions {
  services: Informer<Service>;
  /** The informer is not shared, since an index is added. */
  slices: Informer<EndpointSlice>;
  network: Pick<PodNetwork, 'setServices'>;
  nodeName: string;
  node: () => Node;
  /** All nodes. Default: only this one. */
  nodes?: () => readonly Node[];
  logger: Logger;
  /** The address ranges of services; requested again when a service is in none of them. */
  ranges: (signal: AbortSignal) => Promise<readonly string[]>;
  /** Removes the rules of all Services, and writes none. */
  isDisabled?: boolean;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

const pollIntervalMs = 5;

export const zoneLabel = 'topology.kubernetes.io/zone';
export const sliceIndex = 'service';
const virtualIpIndex = 'virtualIpOf';

export class ServiceProxy {
  readonly #options: ServiceProxyOptions;
  /** Keyed by service. */
  readonly #frontends = new Map<string, ServiceFrontend[]>();
  readonly #held: HeldFrontends;
  readonly #healthChecks = new Map<string, HealthCheck>();
  readonly #healthServers: HealthChecks;
  /** Frontends that belong to no Service. */
  #extraFrontends: readonly ServiceFrontend[] = [];
  #ingressFrontends: readonly ServiceFrontend[] = [];
  readonly #limit = new ServiceLimit();
  readonly #changed = new Set<string>();
  /** The zone and the IP addresses of this node, as of the last sync. */
  #location = '';
  readonly #readyBeforeOutage = new Set<string>();
  #unreachable: ReadonlySet<string> = new Set();
  readonly #topologyListeners: (() => void)[] = [];
  #ranges: readonly string[] = [];
  /** Frontends already covered by the known Service CIDRs. */
  readonly #inRanges = new WeakSet<ServiceFrontend>();
  readonly #writes: CoalescingWriter;
  /** The latest EndpointSlice revision that this node has seen. */
  #seenRevision = 0;
  #live = false;
  #signal: AbortSignal | undefined;

  constructor(options: ServiceProxyOptions) {
    this.#options = options;
    const { services, slices, network, node, nodes = () => [], logger, retry } = options;
    this.#held = new HeldFrontends({ services: () => services.list(), nodes, node });
    this.#healthServers = new HealthChecks(logger);
    this.#writes = new CoalescingWriter({
      health: new LoopHealth(trafficLoops.services, logger),
      write: async () => {
        this.#compute();
        const frontends = this.#allFrontends();
        await this.#refreshRanges(frontends);
        await network.setServices(frontends, this.#ranges);
        await this.#healthServers.set([...this.#healthChecks.values()]);
      },
      onError: (error) => logger.warn({ error }, 'failed to sync Service rules; retrying'),
      retry,
    });
    slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(slice)]);
    services.addIndex(virtualIpIndex, (service) => [headlessKeyOf(service) ?? []].flat());
    services.onChange(({ object }) => {
      this.#held.reset();
      this.#touch(keyOf(object));
    });
    slices.onChange(({ object, previous }) => {
      this.#seenRevision = Math.max(this.#seenRevision, Number(object.metadata.resourceVersion ?? 0));
      this.#touch(serviceKeyOf(object));
      if (previous) this.#touch(serviceKeyOf(previous));
    });
  }

  /** Called when the pod network is up. Resolves when all known services are routed, so that no pod starts before that. */
  async start(signal: AbortSignal): Promise<void> {
    const { services, slices } = this.#options;
    await Promise.all([services.synced(signal), slices.synced(signal)]);
    this.#signal = signal;
    this.#ranges = await this.#options.ranges(signal);
    signal.addEventListener('abort', () => this.#healthServers.close(), { once: true });
    this.#live = true;
    await this.#writes.written();
  }

  /** Resolves once new connections are routed by the EndpointSlices as of this revision. */
  async synced(revision: number, clock: Clock, signal: AbortSignal): Promise<void> {
    const isBehind = () => this.#seenRevision < revision;
    await poll({ clock, intervalMs: pollIntervalMs, signal }, () => !isBehind());
    await this.#writes.settled();
  }

  /** A cluster may become dual-stack, or get more Service CIDRs, at runtime. */
  async #refreshRanges(frontends: readonly ServiceFrontend[]): Promise<void> {
    const known = this.#ranges.map((range) => addressesOf(range, familyOf(range))).filter((one) => one !== undefined);
    const isNew = (frontend: ServiceFrontend) => {
      if (this.#inRanges.has(frontend)) return false;
      const address = frontend.ip === undefined || frontend.public ? undefined : parseAddress(frontend.ip);
      if (address !== undefined && !known.some(([first, last]) => first <= address && address <= last)) return true;
      this.#inRanges.add(frontend);
      return false;
    };
    if (this.#signal && known.length > 0 && frontends.some(isNew)) this.#ranges = await this.#options.ranges(this.#signal);
  }

  /** Sets the frontends that the kernel forwards to pods besides Services. */
  setExtraFrontends(frontends: readonly ServiceFrontend[]): void {
    if (JSON.stringify(frontends) === JSON.stringify(this.#extraFrontends)) return;
    this.#extraFrontends = frontends;
    if (this.#live) this.#writes.changed();
  }

  /** Sets the frontends that lead to haproxy. After `start`, it resolves when the kernel has them. */
  async setIngressFrontends(frontends: readonly ServiceFrontend[]): Promise<void> {
    this.#ingressFrontends = frontends;
    if (this.#live) await this.#writes.written();
  }

  /** Must be called when the node's labels change, since Services may prefer pods in its zone. */
  labelsChanged(): void {
    if (this.#live) this.#writes.changed();
  }

  /** Must be called when the addresses of a node change, or the ports that this one's host uses. */
  holdersChanged(): void {
    this.#held.reset();
    if (this.#live) this.#writes.changed();
  }

  /** Must be called with each change. See NodeTopology.readyBeforeOutage. */
  contactChanged(state: ContactState): void {
    const { slices, nodeName } = this.#options;
    if (state === 'steady') {
      this.#readyBeforeOutage.clear();
      this.#topologyChanged();
    } else if (state === 'lost') {
      for (const { nodeName: node, conditions, targetRef } of slices.list().flatMap(({ endpoints }) => endpoints ?? [])) {
        if (node === nodeName && conditions?.ready !== false && targetRef?.uid) this.#readyBeforeOutage.add(targetRef.uid);
      }
    }
  }

  /** See NodeTopology.unreachable. */
  setUnreachable(unreachable: ReadonlySet<string>): void {
    this.#unreachable = unreachable;
    this.#topologyChanged();
  }

  /** The listener is called when an outage, or its end, makes `topology` select other pods. */
  onTopology(listener: () => void): void {
    this.#topologyListeners.push(listener);
  }

  topology(): NodeTopology {
    const { nodeName, node } = this.#options;
    return {
      nodeName,
      zone: node().metadata.labels?.[zoneLabel],
      nodeIps: addressesOfNode(node()),
      readyBeforeOutage: this.#readyBeforeOutage,
      unreachable: this.#unreachable,
    };
  }

  #topologyChanged(): void {
    for (const key of this.#frontends.keys()) this.#changed.add(key);
    if (this.#live) this.#writes.changed();
    for (const listener of this.#topologyListeners) listener();
  }

  #touch(key: string): void {
    this.#changed.add(key);
    for (const service of this.#options.services.byIndex(virtualIpIndex, key)) this.#changed.add(keyOf(service));
    if (this.#live) this.#writes.changed();
  }

  #allFrontends(): ServiceFrontend[] {
    const ofServices = [...this.#frontends].flatMap(([key, frontends]) => {
      const service = () => this.#options.services.get(splitKey(key).namespace, splitKey(key).name);
      return this.#held.of(service, frontends);
    });
    return [...ofServices, ...this.#extraFrontends, ...this.#ingressFrontends];
  }

  #compute(): void {
    const { services } = this.#options;
    const topology = this.topology();
    const location = JSON.stringify([topology.zone, topology.nodeIps]);
    if (location !== this.#location) for (const service of services.list()) this.#changed.add(keyOf(service));
    this.#location = location;

    const sizes = [...this.#changed].map((key) => {
      const { service, own } = this.#objectsAt(key);
      return [key, service ? entriesOfService(service, own) : 0] as const;
    });
    for (const key of this.#limit.update(sizes)) this.#changed.add(key);

    for (const key of this.#changed) {
      const { service, own } = this.#limit.isLeftOut(key) ? { service: undefined, own: [] } : this.#objectsAt(key);
      const frontends = service ? frontendsOf(service, own, topology) : [];
      const healthCheck = service && healthCheckOf(service, own, topology);
      if (healthCheck) this.#healthChecks.set(key, healthCheck);
      else this.#healthChecks.delete(key);
      if (frontends.length > 0) this.#frontends.set(key, frontends);
      else this.#frontends.delete(key);
    }
    this.#changed.clear();
  }

  #objectsAt(key: string): { service: Service | undefined; own: EndpointSlice[] } {
    const { services, slices, isDisabled } = this.#options;
    const { namespace, name } = splitKey(key);
    const service = isDisabled ? undefined : services.get(namespace, name);
    return { service, own: service ? slices.byIndex(sliceIndex, headlessKeyOf(service) ?? key) : [] };
  }
}

export async function serviceRanges(client: Client, signal: AbortSignal): Promise<string[]> {
  const { items } = await client.list(serviceCidrs, { signal });
  return items.flatMap(({ spec }) => spec?.cidrs ?? []);
}
