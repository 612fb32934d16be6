/**
 * Applies NetworkPolicies to this node's pods. It watches the policies and, once one is in its pods' namespaces, also namespaces,
 * its pods' labels, and peer pods. A pod's first process starts only after its policies are in effect.
 */

import { CoalescingWriter } from '../../lib/async/coalescing-writer.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Change } from '../../machinery/client/informer.ts';
import { trafficLoops } from '../../machinery/diagnosis/failing-loops.ts';
import { fixText } from '../../machinery/diagnosis/hints.ts';
import type { NetworkPolicy } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { checkPod } from '../../machinery/network-checks/pods.ts';
import { policyEntriesMax } from '../../machinery/network-checks/policies.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { PodIsolation, PodNetwork } from '../pod/types.ts';
import { isolationsOf, mayBePeerOf, type PodWithIp, peerNamespacesOf } from './isolation.ts';
import { PeerPods } from './peer-pods.ts';
import { differs, PolicyWatches } from './policy-watches.ts';

export interface PolicyEnforcerOptions {
  client: Client;
  network: Pick<PodNetwork, 'setPolicies'>;
  nodeName: string;
  /** Pseudo-pods besides those of the API. Call `refresh` when they change. */
  furtherPods?: () => Promise<readonly PodWithIp[]>;
  events?: PodEvents;
  clock: Clock;
  random: Random;
  logger: Logger;
  signal: AbortSignal;
  /** Removes the rules of all policies, and writes none. */
  isDisabled?: boolean;
  /** Schedules a retry. */
  retry: (again: () => void) => void;
}

/** How long a pod's start waits for the API. */
const responseMsMax = 2_000;

const overLimitMessage = [
  `The NetworkPolicies of this namespace need more than ${policyEntriesMax} entries on this node.`,
  'They allow this pod nothing, and still isolate it.',
  fixText(['give them fewer peers and ports', 'let their peers select fewer pods']),
].join(' ');

export class PolicyEnforcer {
  readonly watches: PolicyWatches;
  readonly #options: PolicyEnforcerOptions;
  readonly #peers: PeerPods;
  readonly #writes: CoalescingWriter;
  /** This node's pods, by uid. Their addresses are known here before the API has them. */
  readonly #own = new Map<string, { pod: Pod; ips: readonly string[]; isOverLimit?: boolean }>();
  /** Matches the possible peers as of the last write. Anything that changes the result triggers another write. */
  #mayBePeer: (pod: Pod) => boolean = () => false;
  #live = false;

  constructor(options: PolicyEnforcerOptions) {
    this.#options = options;
    const { network, logger, retry } = options;
    this.watches = new PolicyWatches(options);
    this.#peers = new PeerPods({ ...options, onChange: (change) => this.#peerChanged(change) });
    this.#writes = new CoalescingWriter({
      health: new LoopHealth(trafficLoops.policies, logger),
      write: async () => network.setPolicies(await this.#isolations()),
      onError: (error) => options.signal.aborted || logger.warn({ error }, 'failed to apply NetworkPolicy rules; retrying'),
      retry,
    });
    this.watches.policies.onChange(({ object }) => this.#ownNamespaces().has(object.metadata.namespace) && this.refresh());
    this.watches.namespaces.onChange((change) => differs(change, ({ metadata }) => metadata.labels) && this.refresh());
    this.watches.pods.onChange((change) => {
      const own = this.#own.get(change.object.metadata.uid as string);
      if (own && differs({ previous: own.pod, ...change }, ({ metadata }) => metadata.labels)) this.refresh();
    });
  }

  /** Resolves after the signal was aborted. */
  async follow(): Promise<void> {
    await this.watches.follow();
    await this.#peers.close();
  }

  /** Called when the pod network is up. Resolves when the policies of all running pods are in effect. */
  async start(): Promise<void> {
    const { client, signal } = this.#options;
    // The informer would retry a refusal forever. This makes it the reason why the node is not ready.
    await client.list(r.networkPolicies, { signal });
    await this.watches.policies.synced(signal);
    this.#live = true;
    await this.#writes.written();
  }

  /** Adopts a pod that already runs here. */
  adopt(pod: Pod, ips: readonly string[]): void {
    this.#own.set(pod.metadata.uid as string, { pod, ips });
    this.refresh();
  }

  /** Called when the pod has its addresses but runs no process yet. Resolves when its policies are in effect. */
  async admit(pod: Pod, ips: readonly string[]): Promise<void> {
    this.#own.set(pod.metadata.uid as string, { pod, ips });
    await this.#catchUp(pod.metadata.namespace ?? '');
    await this.#writes.written();
  }

  /** A policy created just before the pod may arrive after it. If the API does not respond, the cached policies apply. */
  async #catchUp(namespace: string): Promise<void> {
    const { client, logger } = this.#options;
    const signal = timeoutSignal(this.#options.clock, responseMsMax, this.#options.signal);
    try {
      // The API server that delivered the pod need not consult the others.
      const { items } = await client.list(r.networkPolicies, { namespace, resourceVersion: '0', signal });
      const known = new Map(
        this.watches.policies.list(namespace).map(({ metadata }) => [metadata.name, metadata.resourceVersion]),
      );
      if (items.some(({ metadata }) => known.get(metadata.name) !== metadata.resourceVersion))
        await this.watches.policies.renew(signal);
    } catch (error) {
      logger.debug({ error }, 'failed to check for newer NetworkPolicies');
    }
  }

  /** The pod's address may now be given to another one. */
  release(podUid: string): void {
    if (this.#own.delete(podUid)) this.refresh();
  }

  /** Must be called when `furtherPods` change. */
  refresh(): void {
    if (this.#live) this.#writes.changed();
  }

  #ownNamespaces(): Set<string | undefined> {
    return new Set(this.#own.values().map(({ pod }) => pod.metadata.namespace));
  }

  /** The policies that may select a pod of this node. */
  #ownPolicies(): NetworkPolicy[] {
    if (this.#options.isDisabled) return [];
    return [...this.#ownNamespaces()].flatMap((namespace) => this.watches.policies.list(namespace));
  }

  #peerChanged(change: Change<Pod>): void {
    const { object, previous } = change;
    if (object.spec?.nodeName === this.#options.nodeName) return;
    if (!this.#mayBePeer(object) && !(previous && this.#mayBePeer(previous))) return;
    if (differs(change, (pod) => [pod.metadata.labels, podAddresses(pod)])) this.refresh();
  }

  async #isolations(): Promise<PodIsolation[]> {
    const { nodeName } = this.#options;
    if (this.#ownPolicies().length === 0) {
      await this.#peers.follow(new Set());
      return [];
    }
    await this.watches.startLabels();
    const further = (await this.#options.furtherPods?.()) ?? [];
    const own = [...this.#own.values()].flatMap(({ pod, ips }) => {
      const latest = checkPod(this.#latest(pod)).object;
      return ips.map((ip) => ({ pod: latest, ip }));
    });
    // A change while peers are being listed triggers another write.
    const rules = { policies: this.#ownPolicies(), namespaces: this.watches.namespaces.list() };
    this.#mayBePeer = mayBePeerOf(own, rules.policies);
    const peers = await this.#peers.follow(peerNamespacesOf(own, rules));
    const others = peers().flatMap((pod) =>
      pod.spec?.nodeName === nodeName ? [] : podAddresses(pod).map((ip) => ({ pod, ip })),
    );
    const isolations = isolationsOf(own, { ...rules, pods: [...own, ...others, ...further] });
    this.#reportOverLimit(isolations);
    return isolations;
  }

  /** Only this node knows which of its pods these are. The leader reports a policy that is too large by itself. */
  #reportOverLimit(isolations: readonly PodIsolation[]): void {
    const denied = new Set(isolations.filter(({ isOverLimit }) => isOverLimit).map(({ ip }) => ip));
    for (const own of this.#own.values()) {
      const isOverLimit = own.ips.some((ip) => denied.has(ip));
      if (isOverLimit && !own.isOverLimit) this.#options.events?.record(own.pod, 'Warning', 'NotApplied', overLimitMessage);
      own.isOverLimit = isOverLimit;
    }
  }

  /** The pod as last seen, since its labels may have changed. */
  #latest(pod: Pod): Pod {
    const { namespace, name, uid } = pod.metadata;
    const seen = this.watches.pods.get(namespace, name);
    return seen && seen.metadata.uid === uid ? seen : pod;
  }
}
