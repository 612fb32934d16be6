/**
 * The cluster's decisions about objects, with their inputs, as `kontiki why` shows them. Components record them through a
 * RecordDecision, which costs about as much as a log line; src/cluster/state/decision-journal.ts keeps the latest.
 */
import type { PortHolder } from '../network/host-ports.ts';
import type { Resource } from '../resources/resources.ts';

/** One reason that a pod does not fit, aggregated over the nodes where it applies. */
export interface Refusal {
  filter: string;
  /** The reason as in Kubernetes' events: `Insufficient cpu`. */
  reason: string;
  /** Missing for filters with only one reason. */
  cause?: RefusalCause;
  count: number;
  /** The first few. */
  nodes: string[];
  /** The insufficient resource: the pod's request, and the free and total amounts of the node that has most of it. */
  short?: { resource: string; wanted: number; free: number; most: number };
  /** For a device shortage, the node with the most devices. */
  devices?: DeviceShortage;
  taint?: { key: string; value: string; effect: string };
  /** The first few holders of the pod's host ports. */
  holders?: (PortHolder & { port: string })[];
}

/** Distinguishes the reasons of one filter, with their details. */
export type RefusalCause =
  /** The pod is pinned to other nodes by name, as DaemonSet pods are. */
  | { type: 'machine-not-named' }
  | { type: 'labels-missing' }
  | { type: 'topology-label-missing' }
  | { type: 'spread-too-uneven' }
  | { type: 'affinity-unmet' }
  | { type: 'anti-affinity-unmet' }
  /** The anti-affinity of an existing pod excludes this pod. */
  | { type: 'kept-off' }
  | { type: 'driver-missing'; driver: string }
  | { type: 'volumes-at-limit' }
  | { type: 'claims-unbound' }
  | { type: 'volume-unreachable' }
  | { type: 'volume-missing' }
  | { type: 'storage-short' }
  | { type: 'volume-lost'; volume: string; node: string; state: 'gone' | 'not ready' }
  | { type: 'volume-moving'; volume: string; to: string }
  | { type: 'claim'; name: string; is: 'missing' | 'not made' | 'being deleted' | 'without its volume' }
  /** Other pods use this PVC's node-local volume on `node`. */
  | { type: 'claim-shared'; name: string; node: string }
  | { type: 'devices-elsewhere' }
  | { type: 'device-claim'; name: string; is: 'missing' | 'not made' | 'being deleted' | 'in use by too many pods' }
  | { type: 'device-class-missing'; name: string }
  | { type: 'device-tainted'; device: string; claim: string }
  /** The writer of a replicated volume is unresponsive. A replica takes over once the writer has certainly stopped. */
  | { type: 'writer-silent'; volume: string; node: string; copies: string[] }
  /** Only these nodes have the latest writes of a replicated volume. `older`: nodes that could continue without them. */
  | { type: 'copies-away'; volume: string; claim: string; nodes: string[]; older: string[] };

/** Why a pod's device request cannot be met on a node. */
export interface DeviceShortage {
  /** The ResourceClaim, and its request, such as `gpu` or, for one of several alternatives, `gpu/large`. */
  claim: string;
  request: string;
  deviceClass: string;
  /** How many of the node's devices match, how many of these are free, and how many have taints that exclude the claim. */
  matching: number;
  free: number;
  tainted: number;
  wanted: number | 'all';
  /** A driver has not published all devices of a pool yet. */
  incomplete: boolean;
  /** The selector that failed, and how. */
  error?: string;
}

export interface Placed {
  type: 'placed';
  node: string;
  /** The total number of nodes; `fitting` of them were feasible. */
  nodes: number;
  fitting: number;
  points: number;
  /** The runner-up node. */
  next?: { node: string; points: number };
}

export interface Unplaced {
  type: 'unplaced';
  nodes: number;
  refusals: Refusal[];
  /** The preemption, or why there is none. */
  preemption?: { node: string; victims: number } | string;
}

export interface Evicted {
  type: 'evicted';
  how: 'taint' | 'request' | 'machine' | 'clean-up';
  message: string;
  node?: string;
  /**
   * With `taint`: the taints that the pod does not tolerate indefinitely. With `request`: whether the node is cordoned, as in a
   * drain.
   */
  taints?: string[];
  cordoned?: boolean;
  /** With `request`: the cluster itself requested it, to rebalance onto a new node. */
  rebalanced?: boolean;
}

export interface Restarted {
  type: 'restarted';
  container: string;
  restarts: number;
  /** The exit code of the run that ended. */
  exitCode?: number;
  reason?: string;
  ranSeconds?: number;
  /** The failed probe, such as `liveness`, if that caused the kill. */
  probe?: string;
}

export interface ScaledByLoad {
  type: 'scaled-by-load';
  from: number;
  to: number;
  metrics: { name: string; is: string; wanted: string }[];
  /** The limit that prevented further scaling. */
  limit?: string;
}

/** A ConfigMap, a Secret, or an image by its tag. */
export interface ChangedObject {
  kind: string;
  name: string;
}

export interface RefusedRequest {
  verb: string;
  group: string;
  resource: string;
  subresource?: string;
  namespace?: string;
  name?: string;
}

/** A pod's refused requests have a key of their own: fewer users may see them. */
export const refusedRequests = { resource: 'refused-requests' };

export type Decision =
  | { type: 'request-refused'; podUid: string; request: RefusedRequest }
  | Placed
  | Unplaced
  | { type: 'binding-failed'; node: string; message: string }
  | { type: 'preempted'; node: string; by: string }
  | Evicted
  | { type: 'eviction-refused'; message: string }
  | Restarted
  /** The pod's node was unresponsive, and had certainly stopped the pod before its name was reused. */
  | { type: 'failed-over'; node: string; silentSeconds: number; fenced: boolean }
  | { type: 'resized'; from: number; to: number }
  | ScaledByLoad
  /** The pods are replaced because an object that they use has changed. */
  | { type: 'reconfigured'; changed: ChangedObject[] }
  | { type: 'rollout-step'; set: string; from: number; to: number; wanted: number; maxSurge: number; maxUnavailable: number }
  | { type: 'rollout'; is: 'begun' | 'done' | 'stuck'; revision: string; message?: string }
  | { type: 'machine'; is: string; message?: string }
  | { type: 'ended'; is: string; reason: string; message: string };

export interface DecisionRecord {
  /** Wall time, milliseconds. */
  atMs: number;
  /** How often the same decision was repeated since the previous record. */
  times?: number;
  /** Tells namespaces of one name apart. Missing in records of releases before 1.0.0, and for cluster-scoped objects. */
  namespaceUid?: string;
  decision: Decision;
}

export type RecordDecision = (
  resource: Pick<Resource, 'resource'>,
  object: { metadata: { namespace?: string; name: string; uid?: string } },
  decision: Decision,
) => void;

export function decisionKey({ resource }: Pick<Resource, 'resource'>, namespace: string | undefined, name: string): string {
  return `${resource}/${namespace ?? ''}/${name}`;
}
