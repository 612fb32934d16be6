/**
 * The nodes and their pods for the next decision: the informers' state, plus recently placed pods whose binding the informers do not show
 * yet (assumed). Bounded by the numbers of nodes and pods.
 */

import type { Namespace, Node, Pod } from '../machinery/kinds/types.ts';
import type { Measures } from '../machinery/pods/pod-resources.ts';
import { type Devices, noDevices } from './devices/offers.ts';
import { NodeState } from './node-state.ts';
import { PlacedPods } from './placed-pods.ts';
import { needsOf, type PodNeeds } from './pod-needs.ts';
import type { Labels } from './pod-rules.ts';
import { noStorage, type Storage } from './storage.ts';
import type { DefaultSpread, Snapshot } from './types.ts';

interface Placed {
  nodeName: string;
  needs: PodNeeds;
  assumed: boolean;
}

export class ClusterCache {
  readonly #nodes = new Map<string, NodeState>();
  /** Keyed by pod uid. Includes pods whose node is unknown. */
  readonly #placed = new Map<string, Placed>();
  readonly #namespaceLabels = new Map<string, Labels>();
  readonly #placedPods = new PlacedPods(this.#namespaceLabels);
  readonly #nominated = new Map<string, PodNeeds[]>();
  readonly #storage: Storage;
  readonly #defaultSpread: readonly DefaultSpread[];
  readonly #servicesAt: Snapshot['servicesAt'];
  readonly #devices: Devices;
  readonly #servicesWithFiles: Snapshot['servicesWithFiles'];
  #snapshot: Snapshot | undefined;

  constructor(
    storage: Storage = noStorage,
    defaultSpread: readonly DefaultSpread[] = [],
    servicesAt: Snapshot['servicesAt'] = () => [],
    devices: Devices = noDevices,
    servicesWithFiles: Snapshot['servicesWithFiles'] = () => [],
  ) {
    this.#servicesWithFiles = servicesWithFiles;
    this.#devices = devices;
    this.#storage = storage;
    this.#defaultSpread = defaultSpread;
    this.#servicesAt = servicesAt;
  }

  setNode(node: Node): void {
    const state = new NodeState(node);
    const previous = this.#nodes.get(state.name);
    this.#nodes.set(state.name, state);
    this.#snapshot = undefined;
    if (previous) for (const needs of previous.pods()) state.add(needs.pod.metadata.uid ?? '', needs);
    else for (const [uid, placed] of this.#placed) if (placed.nodeName === state.name) state.add(uid, placed.needs);
  }

  removeNode(name: string): void {
    this.#nodes.delete(name);
    this.#snapshot = undefined;
  }

  setNamespace({ metadata: { name, labels = {} } }: Namespace): void {
    this.#namespaceLabels.set(name, labels);
    this.#placedPods.namespacesChanged();
  }

  removeNamespace(name: string): void {
    this.#namespaceLabels.delete(name);
    this.#placedPods.namespacesChanged();
  }

  /** Reserves space on the nominated node until the pod is placed or gone. */
  nominate(needs: PodNeeds, nodeName: string): void {
    this.withdraw(needs.pod.metadata.uid ?? '');
    this.#nominated.set(nodeName, [...(this.#nominated.get(nodeName) ?? []), needs]);
  }

  /** Removes the pod's reservation. Returns whether there was one. */
  withdraw(uid: string): boolean {
    for (const [nodeName, nominated] of this.#nominated) {
      const others = nominated.filter(({ pod }) => pod.metadata.uid !== uid);
      if (others.length === nominated.length) continue;
      if (others.length > 0) this.#nominated.set(nodeName, others);
      else this.#nominated.delete(nodeName);
      return true;
    }
    return false;
  }

  /** Adds a bound pod, replacing any assumed entry. Returns whether it requests less than before. */
  setPod(pod: Pod): boolean {
    const nodeName = pod.spec?.nodeName ?? '';
    const known = this.#placed.get(pod.metadata.uid ?? '');
    if (known?.nodeName === nodeName && needsTheSame(pod, known.needs.pod)) {
      known.needs.pod = pod;
      known.assumed = false;
      return false;
    }
    const { requests } = this.#assign(pod, nodeName, false);
    return known !== undefined && isLess(requests, known.needs.requests);
  }

  assume(needs: PodNeeds, nodeName: string): void {
    this.#assign(needs.pod, nodeName, true, needs);
  }

  /** Removes the assumption after a failed binding, unless the server has shown the pod on a node meanwhile. */
  unassume(uid: string): void {
    if (this.#placed.get(uid)?.assumed) this.removePod(uid);
  }

  /** Marks a preempted pod as being deleted before the server shows it. */
  assumeLeaving(pod: Pod): void {
    const placed = this.#placed.get(pod.metadata.uid ?? '');
    if (!placed) return;
    const conditions = [{ type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler' }];
    const metadata = { ...pod.metadata, deletionTimestamp: pod.metadata.deletionTimestamp ?? '' };
    this.#assign({ ...pod, metadata, status: { ...pod.status, conditions } }, placed.nodeName, placed.assumed);
  }

  /** Returns whether the pod was on a node. */
  removePod(uid: string): boolean {
    const placed = this.#placed.get(uid);
    if (!placed) return false;
    this.#placed.delete(uid);
    this.#placedPods.change(placed.needs, placed.nodeName, -1);
    this.#nodes.get(placed.nodeName)?.remove(uid);
    return true;
  }

  isAssumed(uid: string): boolean {
    return this.#placed.get(uid)?.assumed ?? false;
  }

  /** Valid until the next change of the cache. Nodes are sorted by name. */
  snapshot(): Snapshot {
    this.#snapshot ??= {
      nodes: [...this.#nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
      byName: this.#nodes,
      placed: this.#placedPods,
      namespaceLabels: this.#namespaceLabels,
      nominated: this.#nominated,
      storage: this.#storage,
      devices: this.#devices,
      servicesAt: this.#servicesAt,
      servicesWithFiles: this.#servicesWithFiles,
      defaultSpread: this.#defaultSpread,
      domains: new Map(),
    };
    return this.#snapshot;
  }

  #assign(pod: Pod, nodeName: string, assumed: boolean, needs = needsOf(pod)): PodNeeds {
    const uid = pod.metadata.uid ?? '';
    this.removePod(uid);
    this.withdraw(uid);
    this.#placed.set(uid, { nodeName, needs, assumed });
    this.#placedPods.change(needs, nodeName, 1);
    this.#nodes.get(nodeName)?.add(uid, needs);
    return needs;
  }
}

/** True if it is less in any resource that can change while a pod runs. */
function isLess(now: Measures, before: Measures): boolean {
  return now.cpuMilli < before.cpuMilli || now.memoryBytes < before.memoryBytes;
}

/**
 * Conservative check: usually the server only confirms the assumed pod. A node that has started on it may have allocated other
 * resources.
 */
function needsTheSame({ metadata, status }: Pod, { metadata: before, status: previous }: Pod): boolean {
  const { generation, deletionTimestamp, labels, ownerReferences } = metadata;
  return (
    generation !== undefined &&
    generation === before.generation &&
    deletionTimestamp === before.deletionTimestamp &&
    !status?.containerStatuses &&
    !status?.initContainerStatuses &&
    !previous?.containerStatuses &&
    !previous?.initContainerStatuses &&
    JSON.stringify([labels, ownerReferences]) === JSON.stringify([before.labels, before.ownerReferences])
  );
}
