/**
 * Keeps a node's `Reach` current. It watches only what the last verdicts have read: most routes lead to the pods of their own
 * namespace, which takes no further watch.
 */
import { delayUnlessAborted } from '../../lib/time/clock.ts';
import type { Change, Informer } from '../../machinery/client/informer.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { serviceKeyOf } from '../../machinery/network/slice-labels.ts';
import { checkPod } from '../../machinery/network-checks/pods.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { Middleware } from '../../routing/traefik/types.ts';
import { CallerPolicies } from '../policies/caller-policies.ts';
import { PeerPods, type PeerPodsOptions } from '../policies/peer-pods.ts';
import { differs, type PolicyWatches } from '../policies/policy-watches.ts';
import type { NodeTopology } from '../services/frontends.ts';
import { sliceIndex } from '../services/service-proxy.ts';
import { withSharedAuthServers } from './calls.ts';
import { byAddress, nodeIpsOf, podCidrsOf, Reach } from './reach.ts';

export interface ReachWatchOptions extends Omit<PeerPodsOptions, 'onChange'> {
  watches: PolicyWatches;
  services: Informer<Service>;
  slices: Informer<EndpointSlice>;
  nodes: Informer<Node>;
  podCidrs: readonly string[];
  topology: () => NodeTopology;
  /** Called when a verdict may have changed. */
  onChange: () => void;
}

/** After an agent restart haproxy has working routes, which unknown pods would close. A longer wait would delay all other routes. */
const listWaitMs = 2_000;

/** What the verdicts have read. */
class Read {
  /** The namespaces of pods. Undefined stands for all. */
  readonly namespaces = new Set<string | undefined>();
  readonly podIps = new Set<string>();
  readonly slices = new Set<string>();
  services = false;
  localPods = false;
}

export class ReachWatch {
  readonly #options: ReachWatchOptions;
  readonly #peers: PeerPods;
  #middlewares: readonly Middleware[] = [];
  #pods: () => Pod[] = () => [];
  /** What is watched, or being listed. */
  #followed: unknown = [[], false];
  #read = new Read();
  #policies: CallerPolicies | undefined;
  #reach: Reach | undefined;

  constructor(options: ReachWatchOptions) {
    this.#options = options;
    const { watches, services, slices, nodes } = options;
    this.#peers = new PeerPods({ ...options, onChange: (change) => this.#podChanged(change) });

    const policiesChanged = () => {
      this.#policies = undefined;
      this.#changed();
    };
    watches.policies.onChange(policiesChanged);
    watches.namespaces.onChange((change) => differs(change, ({ metadata }) => metadata.labels) && policiesChanged());
    nodes.onChange((change) => differs(change, nodeIpsOf) && policiesChanged());
    watches.pods.onChange((change) => this.#read.localPods && differs(change, identityOf) && this.#changed());
    services.onChange(() => this.#read.services && this.#changed());
    slices.onChange(({ object, previous = object }) => {
      if ([object, previous].some((one) => this.#read.slices.has(serviceKeyOf(one)))) this.#changed();
    });
  }

  synced(signal: AbortSignal): Promise<void> {
    return this.#options.watches.policies.synced(signal);
  }

  /** Must be called after the signal was aborted. */
  close(): Promise<void> {
    return this.#peers.close();
  }

  /** Must be called when the routes are computed. */
  setMiddlewares(middlewares: readonly Middleware[]): void {
    this.#middlewares = middlewares;
    this.#policies = undefined;
  }

  /** By what is known now. */
  get reach(): Reach {
    this.#reach ??= this.#newReach();
    return this.#reach;
  }

  /** Calls `judge`, which must request all verdicts that are in use. If these need more watches, it is called again after their lists. */
  async settled<T>(judge: () => T): Promise<T> {
    const { watches, clock, signal } = this.#options;
    this.#read = new Read();
    this.#reach = undefined;
    const result = judge();

    const { namespaces, localPods } = this.#read;
    const wanted = [[...namespaces].sort(), localPods];
    if (sameJson(wanted, this.#followed)) return result;
    this.#followed = wanted;

    const pods = this.#peers.follow(namespaces.has(undefined) ? 'all' : (namespaces as Set<string>));
    const listed = Promise.all([pods, (localPods || namespaces.size > 0) && watches.startLabels()]).then(
      ([found]) => {
        if (this.#followed === wanted) this.#pods = found;
        this.#changed();
      },
      // The lists fail only when the agent stops.
      () => undefined,
    );
    await Promise.race([listed, delayUnlessAborted(clock, listWaitMs, signal)]);
    return judge();
  }

  #changed(): void {
    // Then no verdict is in use, or they are about to be renewed.
    if (!this.#reach) return;
    this.#reach = undefined;
    this.#options.onChange();
  }

  #podChanged(change: Change<Pod>): void {
    const { object, previous = object } = change;
    const wasRead = [object, previous].flatMap(podAddresses).some((ip) => this.#read.podIps.has(ip));
    if (wasRead && differs(change, identityOf)) this.#changed();
  }

  #newReach(): Reach {
    const { watches, services, slices, nodes, topology } = this.#options;
    const read = this.#read;
    const podCidrs = podCidrsOf(nodes.list(), this.#options.podCidrs);
    const service = (namespace: string, name: string) => services.get(namespace, name);
    this.#policies ??= new CallerPolicies(
      withSharedAuthServers(watches.policies.list(), this.#middlewares, service),
      watches.namespaces.list(),
      podCidrs,
    );

    let pods: ReadonlyMap<string, Pod[]> | undefined;
    let localPods: Pod[] | undefined;
    return new Reach({
      policies: this.#policies,
      podCidrs,
      topology: topology(),
      nodes: () => nodes.list(),
      service,
      services() {
        read.services = true;
        return services.list();
      },
      slicesOf(key) {
        read.slices.add(key);
        return slices.byIndex(sliceIndex, key);
      },
      podsAt: (ip, namespace) => {
        read.namespaces.add(namespace);
        read.podIps.add(ip);
        pods ??= byAddress(this.#pods());
        return pods.get(ip) ?? [];
      },
      localPods() {
        read.localPods = true;
        localPods ??= watches.pods.list().map((pod) => checkPod(pod).object);
        return localPods;
      },
    });
  }
}

const identityOf = (pod: Pod) => [pod.metadata.labels, podAddresses(pod)];
