/**
 * What the cluster has decided about its objects, with the numbers that it decided on: `kontiki why` tells them. Whoever decides records it
 * through a RecordDecision, which costs about as much as a line in a log; src/cluster/state/decision-journal.ts keeps the latest.
 */
import type { PortHolder } from './network/machine-ports.ts';
import type { Resource } from './resources.ts';

/** One reason that keeps a pod off machines, over all machines that it was found on. */
export interface Refusal {
  filter: string;
  /** The reason as Kubernetes' events say it: `Insufficient cpu`. */
  reason: string;
  /** Missing in records of earlier releases, and for filters with only one reason. */
  cause?: RefusalCause;
  count: number;
  /** The first few. */
  machines: string[];
  /** What there is too little of: how much the pod asks for, and what the machine with most of it has free, and has at all. */
  short?: { resource: string; wanted: number; free: number; most: number };
  /** The machine with most devices, if it is these that are missing. */
  devices?: DeviceShortage;
  taint?: { key: string; value: string; effect: string };
  /** The first few who have the pod's host ports. */
  holders?: (PortHolder & { port: string })[];
}

/** Tells the reasons of one filter apart, with what each is about. */
export type RefusalCause =
  /** The pod names the machines that can take it, as those of a DaemonSet do. */
  | { type: 'machine-not-named' }
  | { type: 'labels-missing' }
  | { type: 'topology-label-missing' }
  | { type: 'spread-too-uneven' }
  | { type: 'affinity-unmet' }
  | { type: 'anti-affinity-unmet' }
  /** The pod is kept off by the anti-affinity of a pod that is there. */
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
  | { type: 'devices-elsewhere' }
  | { type: 'device-claim'; name: string; is: 'missing' | 'not made' | 'being deleted' | 'in use by too many pods' }
  | { type: 'device-class-missing'; name: string }
  | { type: 'device-tainted'; device: string; claim: string }
  /** The machine that writes to a mirrored volume does not answer. One of the copies takes over when it has certainly stopped. */
  | { type: 'writer-silent'; volume: string; node: string; copies: string[] }
  /** Only these machines have the latest writes of a mirrored volume. `older`: those that could go on without them. */
  | { type: 'copies-away'; volume: string; claim: string; nodes: string[]; older: string[] };

/** Why a pod's request for devices gets none on a machine. */
export interface DeviceShortage {
  /** The ResourceClaim, and its request, such as `gpu` or, for one of several alternatives, `gpu/large`. */
  claim: string;
  request: string;
  deviceClass: string;
  /** How many devices of the machine match, how many of these are free, and how many have taints that keep the claim away. */
  matching: number;
  free: number;
  tainted: number;
  wanted: number | 'all';
  /** A driver has not told all devices of a pool yet. */
  incomplete: boolean;
  /** The selector that failed, and how. */
  error?: string;
}

export interface Placed {
  type: 'placed';
  node: string;
  /** How many machines there were; `fitting` of them could have taken the pod. */
  machines: number;
  fitting: number;
  points: number;
  /** The machine that would have been next. */
  next?: { node: string; points: number };
}

export interface Unplaced {
  type: 'unplaced';
  machines: number;
  refusals: Refusal[];
  /** Who goes to make room, or why nobody does. */
  preemption?: { node: string; victims: number } | string;
}

export interface Evicted {
  type: 'evicted';
  how: 'taint' | 'request' | 'machine' | 'clean-up';
  message: string;
  node?: string;
  /**
   * The taints that the pod does not tolerate for ever; comes with `taint`. With `request`: whether the machine is closed for new pods, as in a
   * drain.
   */
  taints?: string[];
  cordoned?: boolean;
  /** The cluster asked itself, to use a machine that has come; comes with `request`. */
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
  /** The probe that failed, such as `liveness`, when that is why it was ended. */
  probe?: string;
}

export interface ScaledByLoad {
  type: 'scaled-by-load';
  from: number;
  to: number;
  metrics: { name: string; is: string; wanted: string }[];
  /** What kept it from going further. */
  limit?: string;
}

/** A ConfigMap, a Secret, or an image by its tag. */
export interface ChangedObject {
  kind: string;
  name: string;
}

export type Decision =
  | Placed
  | Unplaced
  | { type: 'binding-failed'; node: string; message: string }
  | { type: 'preempted'; node: string; by: string }
  | Evicted
  | { type: 'eviction-refused'; message: string }
  | Restarted
  /** The pod's machine was silent, and had surely stopped it when its name was given to another. */
  | { type: 'failed-over'; node: string; silentSeconds: number; fenced: boolean }
  | { type: 'resized'; from: number; to: number }
  | ScaledByLoad
  /** The pods are replaced because what they use has changed. */
  | { type: 'reconfigured'; changed: ChangedObject[] }
  | { type: 'rollout-step'; set: string; from: number; to: number; wanted: number; maxSurge: number; maxUnavailable: number }
  | { type: 'rollout'; is: 'begun' | 'done' | 'stuck'; revision: string; message?: string }
  | { type: 'machine'; is: string; message?: string }
  | { type: 'ended'; is: string; reason: string; message: string };

export interface DecisionRecord {
  /** Wall time, milliseconds. */
  atMs: number;
  /** How often it was decided the same since the record before. */
  times?: number;
  decision: Decision;
}

export type RecordDecision = (
  resource: Pick<Resource, 'resource'>,
  object: { metadata: { namespace?: string; name: string; uid?: string } },
  decision: Decision,
) => void;

/** Names an object in the journal. */
export function decisionKey({ resource }: Pick<Resource, 'resource'>, namespace: string | undefined, name: string): string {
  return `${resource}/${namespace ?? ''}/${name}`;
}
