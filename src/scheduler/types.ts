/** The interfaces of filters and scores, and the form of decisions. Decisions are data; explain.ts turns them into messages. */

import type { RefusalCause } from '../machinery/diagnosis/decisions.ts';
import type { Pod, Service } from '../machinery/kinds/types.ts';
import type { Port } from '../machinery/network/host-ports.ts';
import type { Devices } from './devices/offers.ts';
import type { NodeState } from './node-state.ts';
import type { PlacedPods } from './placed-pods.ts';
import type { PodNeeds } from './pod-needs.ts';
import type { Labels } from './pod-rules.ts';
import type { Storage } from './storage.ts';

/** The whole cluster at the time of a decision. */
export interface Snapshot {
  /** Sorted by name. */
  nodes: readonly NodeState[];
  byName: ReadonlyMap<string, NodeState>;
  placed: PlacedPods;
  namespaceLabels: ReadonlyMap<string, Labels>;
  /** Pods for which others were evicted, by the node that they wait for. */
  nominated: ReadonlyMap<string, readonly PodNeeds[]>;
  storage: Storage;
  devices: Devices;
  /** The Services that nodes route this port to. */
  servicesAt: (port: Port) => readonly Service[];
  /** The Services of the pod's Compose service that list kept files. */
  servicesWithFiles: (pod: Pod) => readonly Service[];
  /** The defaults for pods without constraints of their own. */
  defaultSpread: readonly DefaultSpread[];
  /** See `domainsOf`. */
  domains: Map<string, ReadonlySet<string>>;
}

/** A topology spread constraint from the configuration. It applies to pods that have a controller and no constraints of their own. */
export interface DefaultSpread {
  topologyKey: string;
  maxSkew: number;
  whenUnsatisfiable: 'DoNotSchedule' | 'ScheduleAnyway';
}

/** A rule for where a pod can run. Its file has the check, the messages, and the changes that may help. */
export interface Filter {
  name: string;
  /** A pod that failed this filter is tried again after these changes. A new node always helps. */
  retryOn: readonly ClusterChange[];
  /**
   * Called once per decision, before any node is tested. Undefined: the filter does not apply. A failure: no node can take the
   * pod, regardless of other filters.
   */
  prepare(needs: PodNeeds, cluster: Snapshot): Check | Failure | undefined;
}

export type ClusterChange =
  | 'node-opened'
  | 'node-taints'
  | 'node-labels'
  | 'node-allocatable'
  | 'node-gone'
  /** Host ports held by something other than pods. */
  | 'node-ports'
  | 'pod-placed'
  | 'pod-gone'
  | 'pod-labels'
  | 'namespace-labels'
  | 'volumes'
  /** ResourceClaims and devices. */
  | 'devices'
  /** Device classes may provide container resources that no node has. */
  | 'device-classes';

/** A filter that has been prepared for one pod. */
export interface Check {
  /** Restricts all filters to these nodes. Default: all nodes. */
  only?: ReadonlySet<string>;
  /** Undefined: the node can take the pod. */
  test(node: NodeState): Failure | undefined;
  /**
   * Preemption assumes that another pod is added to the node (1) or removed (-1). Needed only by checks that use more than the state of the
   * tested node.
   */
  moved?(other: PodNeeds, node: NodeState, by: 1 | -1): void;
}

/** Why a node cannot take a pod. Filters add details. */
export interface Failure {
  filter: string;
  /** The reasons in the words of Kubernetes' events: `Insufficient cpu`. Each is counted separately. */
  reasons: readonly string[];
  /** The machine-readable cause, if the filter has several. */
  cause?: RefusalCause;
  /** Evicting other pods would not help. */
  unresolvable?: true;
  /** The pod is at fault, so it is placed on no node, even if others pass. */
  fatal?: true;
  /** Transient, so it is not reported the first time. */
  passing?: true;
}

export type ScoreName =
  | 'LeastAllocated'
  | 'BalancedAllocation'
  | 'Spread'
  | 'NodeAffinity'
  | 'InterPodAffinity'
  | 'TaintToleration'
  | 'ImageLocality'
  | 'VolumeBinding'
  | 'CloneSource'
  | 'SharedVolumes';

/** Returns 0 to 100 points for each node, in the given order. Undefined when all are equal. */
export type Score = (needs: PodNeeds, nodes: readonly NodeState[], cluster: Snapshot) => number[] | undefined;

export interface NodeVerdict {
  node: string;
  /** The first filter failure; absent if all passed. */
  failure?: Failure;
  /** The weighted sum of points, for suitable nodes. */
  total?: number;
}

export interface Decision {
  pod: { namespace: string; name: string; uid: string };
  /** Absent if no node can take the pod. */
  node?: string;
  /** The reason why no node can take the pod, whatever its state. */
  refusal?: Failure;
  /** The victims, or the reason why there are none. */
  preemption?: { node: string; victims: readonly string[] } | string;
  /** The nodes that were tested: in a large cluster the search ends when enough are suitable. */
  nodes: NodeVerdict[];
  /** Points before weighting, for the suitable nodes in their order. Scores that are equal for all nodes are left out. */
  scores?: Partial<Record<ScoreName, readonly number[]>>;
}
