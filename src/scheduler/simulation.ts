/** Simulates a node failure or drain with the real scheduler logic on a private copy of the cluster. Writes nothing. */
import { TimeSlicer } from '../lib/async/time-slicer.ts';
import type { PersistentVolumeClaim, PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, Node, Pod, Service, Taint } from '../machinery/kinds/types.ts';
import { type Port, portKey, servicePorts } from '../machinery/network/host-ports.ts';
import { lacksFencing } from '../machinery/pods/lease-loss.ts';
import { toleratedSeconds, unreachableTaint } from '../machinery/pods/tolerations.ts';
import * as r from '../machinery/resources/resources.ts';
import { localVolumeOf } from '../machinery/volumes/local.ts';
import { claimNamesOf } from '../machinery/volumes/pod-claims.ts';
import { Allowances } from './allowances.ts';
import { prepareChecks } from './checks.ts';
import { ClusterCache } from './cluster-cache.ts';
import type { WatchOptions } from './driver-storage.ts';
import { cordonTaint } from './filters/node-unschedulable.ts';
import { FreedDevices, FreedVolumes } from './freed-claims.ts';
import { needsOf } from './pod-needs.ts';
import { belongsToNode, isReplaced, type Outcome, successorOf, Trial } from './trial.ts';
import type { DefaultSpread } from './types.ts';

export interface SimulationOptions extends WatchOptions {
  readonly defaultSpread: readonly DefaultSpread[];
}

interface Misfit {
  pod: Pod;
  reasons: readonly string[];
}

interface World {
  nodes: readonly Node[];
  /** Scheduled pods, by node name. */
  pods: ReadonlyMap<string, readonly Pod[]>;
  unscheduled: readonly Pod[];
  budgets: readonly PodDisruptionBudget[];
  cache: ClusterCache;
  volumes: FreedVolumes;
  devices: FreedDevices;
  /** The failed node's pods (uids). */
  lost: Set<string>;
}

export class SchedulingSimulation {
  readonly #options: SimulationOptions;
  readonly #world: World;
  readonly #yielder: TimeSlicer;

  private constructor(options: SimulationOptions, world: World) {
    this.#options = options;
    this.#world = world;
    this.#yielder = new TimeSlicer(options.clock);
  }

  /** Reads the cluster as it is now. */
  static async open(options: SimulationOptions, signal: AbortSignal): Promise<SchedulingSimulation> {
    const { client, clock, defaultSpread } = options;
    const list = async <T extends KubeObject>(resource: r.Resource<T>) => (await client.list(resource, { signal })).items;
    const lost = new Set<string>();
    const [volumes, devices] = [new FreedVolumes(options, lost), new FreedDevices(options, lost)];
    const informers = [...volumes.informers, ...devices.informers];
    const stop = new AbortController();
    const ended = informers.map((informer) => informer.start(AbortSignal.any([signal, stop.signal])));
    try {
      await Promise.all(informers.map((informer) => informer.synced(signal)));
    } finally {
      // Stopped informers keep their caches.
      stop.abort();
      await Promise.all(ended);
    }
    const services = await list(r.services);
    const ports = Map.groupBy(
      services.flatMap((service) => servicePorts(service).map((port) => ({ service, key: portKey(port) }))),
      ({ key }) => key,
    );
    const servicesAt = (port: Port): Service[] => (ports.get(portKey(port)) ?? []).map(({ service }) => service);
    const cache = new ClusterCache(volumes, defaultSpread, servicesAt, devices);
    for (const namespace of await list(r.namespaces)) cache.setNamespace(namespace);
    const nodes = await list(r.nodes);
    for (const node of nodes) cache.setNode(node);
    const unfinished = (await list(r.pods)).filter(({ status }) => !/Succeeded|Failed/.test(status?.phase ?? ''));
    const { pods = [], unscheduled = [] } = Object.groupBy(unfinished, ({ spec }) => (spec?.nodeName ? 'pods' : 'unscheduled'));
    const yielder = new TimeSlicer(clock);
    for (const pod of pods) {
      cache.setPod(pod);
      if (yielder.over()) await yielder.next();
    }
    const byNode = Map.groupBy(pods, ({ spec }) => spec?.nodeName ?? '');
    const budgets = await list(r.podDisruptionBudgets);
    return new SchedulingSimulation(options, { nodes, pods: byNode, unscheduled, budgets, cache, volumes, devices, lost });
  }

  get nodes(): readonly Node[] {
    return this.#world.nodes;
  }

  /** Pods that run on the node or are about to. */
  podsOn(node: string): readonly Pod[] {
    return this.#world.pods.get(node) ?? [];
  }

  /** The pods that name a PVC, also those without a node. */
  usersOf(namespace: string, claim: string): Pod[] {
    const uses = (pod: Pod) => pod.metadata.namespace === namespace && claimNamesOf(pod).includes(claim);
    return [...this.#world.pods.values(), this.#world.unscheduled].flat().filter(uses);
  }

  /** The node fails, and stays down until its pods have left. `isHeld`: the pod waits for the node in any case. */
  async failing(node: Node, isHeld: (pod: Pod) => boolean): Promise<Outcome & { staying: readonly Pod[] }> {
    const { name } = node.metadata;
    const stays = (pod: Pod) =>
      isHeld(pod) || lacksFencing(pod) || toleratedSeconds(pod.spec?.tolerations, unreachableTaint) === Number.POSITIVE_INFINITY;
    const pods = this.podsOn(name);
    const leaving = pods.filter((pod) => !stays(pod));
    const after = withTaints(node, { ...unreachableTaint, effect: 'NoSchedule' }, unreachableTaint);
    const { moved, ...rest } = await this.#try(after, leaving);
    // A pod that tolerates everything may be scheduled there again.
    const returned = moved.filter(({ node }) => node === name).map(({ pod }) => pod);
    const bound = pods.filter((pod) => stays(pod) && !belongsToNode(pod) && !pod.metadata.deletionTimestamp);
    const staying = [...bound, ...returned];
    return { ...rest, moved: moved.filter(({ node }) => node !== name), staying };
  }

  /** The node is cordoned, and its pods are evicted as their budgets allow. DaemonSet pods and those in `held` stay. */
  draining(node: Node, held: readonly Pod[] = []): Promise<Outcome> {
    const leaves = (pod: Pod) => !belongsToNode(pod) && !pod.metadata.deletionTimestamp && !held.includes(pod);
    const leaving = this.podsOn(node.metadata.name).filter(leaves);
    const cordoned = { ...node, spec: { ...node.spec, unschedulable: true } };
    return this.#try(withTaints(cordoned, cordonTaint), leaving, this.#world.budgets);
  }

  /** Adds new pods, with these PVCs. Each has a uid. */
  async adding(pods: readonly Pod[], claims: readonly PersistentVolumeClaim[]): Promise<Outcome> {
    const { volumes } = this.#world;
    const trial = new Trial({ ...this.#world, random: this.#options.random, turns: this.#yielder });
    volumes.setHypothetical(claims);
    try {
      return await trial.run([], new Allowances([]), pods);
    } finally {
      await trial.undo();
      volumes.setHypothetical([]);
    }
  }

  /** The first pod of a PVC that would not fit on the node, if the volume moved there. */
  misfitOn(node: string, namespace: string, claim: string): Misfit | undefined {
    const pods = this.usersOf(namespace, claim).filter(isReplaced);
    const misfit = this.relocate(pods, node);
    if (!misfit) this.#putBack(pods);
    return misfit;
  }

  /**
   * Moves the pods to the node for all later simulations, or returns the first that does not fit and moves none. Their volumes on
   * the nodes' disks are left out, since those move with them.
   */
  relocate(pods: readonly Pod[], node: string): Misfit | undefined {
    const { cache, volumes } = this.#world;
    const isMovable = (namespace: string, name: string) => {
      const volume = volumes.volume(volumes.claim(namespace, name)?.spec?.volumeName ?? '');
      return volume !== undefined && localVolumeOf(volume) !== undefined;
    };

    for (const { metadata } of pods) cache.removePod(metadata.uid ?? '');
    for (const pod of pods) {
      const { spec, ...successor } = successorOf(pod);
      const fixed = spec?.volumes?.filter(
        ({ persistentVolumeClaim: claim, ephemeral }) =>
          !ephemeral && !(claim && isMovable(pod.metadata.namespace ?? '', claim.claimName)),
      );
      const needs = needsOf({ ...successor, spec: { ...spec!, volumes: fixed ?? [] } });
      const checks = prepareChecks(needs, cache.snapshot());
      const failure = 'reasons' in checks ? checks : checks.test(cache.snapshot().byName.get(node)!);
      if (failure) {
        this.#putBack(pods);
        return { pod, reasons: failure.reasons };
      }
      cache.assume(needs, node);
    }
    return undefined;
  }

  #putBack(pods: readonly Pod[]): void {
    const { cache } = this.#world;
    for (const pod of pods) {
      if (pod.spec?.nodeName) cache.setPod(pod);
      else cache.removePod(pod.metadata.uid ?? '');
    }
  }

  /** `node`: the simulated node. `keeping`: the budgets that block evictions. */
  async #try(node: Node, leaving: readonly Pod[], keeping: readonly PodDisruptionBudget[] = []): Promise<Outcome> {
    const { cache, nodes } = this.#world;
    const { name } = node.metadata;
    const trial = new Trial({ ...this.#world, random: this.#options.random, turns: this.#yielder, away: name });
    this.#world.volumes.left = name;
    cache.setNode(node);
    try {
      return await trial.run(leaving, new Allowances(keeping));
    } finally {
      this.#world.volumes.left = undefined;
      cache.setNode(nodes.find(({ metadata }) => metadata.name === name) as Node);
      await trial.undo();
    }
  }
}

function withTaints(node: Node, ...taints: readonly Taint[]): Node {
  const others = node.spec?.taints?.filter(({ key }) => !taints.some((taint) => taint.key === key)) ?? [];
  return { ...node, spec: { ...node.spec, taints: [...others, ...taints] } };
}
