/**
 * Computes a node's conditions and taints from its agent's last report and the gossip table. Pure. The taints are those of the Kubernetes
 * documentation, "Taints and Tolerations", "Taint based Evictions".
 */

import { isInFuture } from '../../lib/time/stored-time.ts';
import type { Node, NodeCondition, Pod, Taint } from '../../machinery/kinds/types.ts';
import { staleProbeCondition } from '../../machinery/network/network-probe.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { kubernetesLagMs, toleratedSeconds, unreachableTaint } from '../../machinery/pods/tolerations.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { controllerOf } from '../ownership.ts';

export const taints = {
  notReady: 'node.kubernetes.io/not-ready',
  unreachable: 'node.kubernetes.io/unreachable',
  unschedulable: 'node.kubernetes.io/unschedulable',
  memoryPressure: 'node.kubernetes.io/memory-pressure',
  diskPressure: 'node.kubernetes.io/disk-pressure',
  pidPressure: 'node.kubernetes.io/pid-pressure',
  networkUnavailable: 'node.kubernetes.io/network-unavailable',
  unsteady: 'kontiki.io/unsteady',
} as const;

const pressure: Record<string, string> = {
  MemoryPressure: taints.memoryPressure,
  DiskPressure: taints.diskPressure,
  PIDPressure: taints.pidPressure,
  NetworkUnavailable: taints.networkUnavailable,
};
const ours = new Set<string>(Object.values(taints));

export type Lost = 'nodeSilent' | 'agentSilent' | 'neverHeard';

const lostMessages: Record<Lost, string> = {
  nodeSilent: 'The node has stopped sending heartbeats.',
  agentSilent: 'The node sends heartbeats, but its agent is not responding.',
  neverHeard: 'The node has sent no heartbeat since the current leader was elected.',
};

/** Silence timeouts, in milliseconds. */
export interface SilenceTimeouts {
  agentSilenceMs: number;
  unheardNodeMs: number;
}

/** Per-node controller state (monotonic times). */
export interface Observations {
  agentSilentSinceMs: number | undefined;
  /** When this leader started to observe the node. */
  watchedSinceMs: number;
  isDead: boolean;
  /** See wasLostWithQuorum. Reset by its next heartbeat. */
  isAwaited: boolean;
  /** Since when this leader has seen its Ready condition as Unknown. */
  unreachableSinceMs?: number | undefined;
  /** The last two times the node was declared dead. */
  lossesMs: readonly number[];
}

/** A node lost twice within this time counts as flapping for as long. */
const flappingMs = 10 * 60_000;

/** How much longer new pods should avoid the node, where they would be stopped repeatedly. A new leader uses the taint. */
export function flappingLeftMs(node: Node, { lossesMs, watchedSinceMs }: Observations, nowMs: number): number {
  const recent = lossesMs.filter((atMs) => nowMs - atMs < flappingMs);
  if (recent.length < 2 && !isFlappingNode(node)) return 0;
  return Math.max(0, (recent.at(-1) ?? watchedSinceMs) + flappingMs - nowMs);
}

export const isFlappingNode = ({ spec }: Node): boolean => spec?.taints?.some(({ key }) => key === taints.unsteady) ?? false;

/** The controllers of a dead leader's successor run well within this time. */
const electionMsMax = 8_000;

/**
 * Whether a new leader finds the node silent for longer than an election explains. After a network outage nodes reconnect one by
 * one, and the first to form a quorum must not evict the pods of the rest.
 */
export function wasLostWithQuorum(health: NodeHealthView | undefined, wallMs: number): boolean {
  return health?.verdict === 'dead' && wallMs - health.lastHeartbeatMs > electionMsMax;
}

/**
 * How long a pod that may still be serving stays Ready on an unreachable node. Kubernetes reports it 40 to 50 s after a partition,
 * and operators rely on an isolated primary having stopped itself by then.
 */
export const podGraceMs = kubernetesLagMs;

/** Whether the pod is an interchangeable replica that is evicted within `podGraceMs` anyway. */
export function isReplacedEarly(pod: Pod): boolean {
  const kind = controllerOf(pod)?.kind;
  if (kind !== 'ReplicaSet' && kind !== 'ReplicationController') return false;
  return (toleratedSeconds(pod.spec?.tolerations, unreachableTaint) ?? 0) * 1_000 < podGraceMs;
}

/** Why the node counts as lost, or the milliseconds until it does without further heartbeats. */
export function judgeHealth(
  health: NodeHealthView | undefined,
  seen: Observations,
  timeout: SilenceTimeouts,
  nowMs: number,
): { lost?: Lost; recheckMs?: number } {
  const unheardLeftMs = seen.watchedSinceMs + timeout.unheardNodeMs - nowMs;
  if (!health) return after('neverHeard', unheardLeftMs);
  // A leader that has just booted has not heard the node at all.
  const mayBeReconnecting = seen.isAwaited || health.agentReady === undefined;
  if (health.verdict === 'dead') return after('nodeSilent', mayBeReconnecting ? unheardLeftMs : 0);
  if (health.agentReady || seen.agentSilentSinceMs === undefined) return {};
  return after('agentSilent', seen.agentSilentSinceMs + timeout.agentSilenceMs - nowMs);
}

function after(lost: Lost, leftMs: number): { lost?: Lost; recheckMs?: number } {
  return leftMs <= 0 ? { lost } : { recheckMs: leftMs };
}

export function readiness(node: Node): 'True' | 'False' | 'Unknown' | undefined {
  return conditionOf(node, 'Ready')?.status as 'True' | 'False' | 'Unknown' | undefined;
}

/** How long the node has been unready; undefined if it is ready. */
export function unreadyMs(node: Node, nowMs: number): number | undefined {
  const { status, lastTransitionTime } = conditionOf(node, 'Ready') ?? {};
  const sinceMs = Date.parse(lastTransitionTime ?? '1970-01-01');
  return status === 'True' ? undefined : isInFuture(sinceMs, nowMs) ? nowMs : nowMs - sinceMs;
}

/** The conditions of a lost node: everything that its agent reported becomes Unknown. Undefined when it already has them. */
export function lostConditions(node: Node, lost: Lost, nowMs: number): NodeCondition[] | undefined {
  const types = new Set(['Ready', ...(node.status?.conditions?.map(({ type }) => type) ?? [])]);
  let changed = false;
  const conditions = [...types].map((type): NodeCondition => {
    const previous = conditionOf(node, type);
    if (previous?.status === 'Unknown') return previous;
    changed = true;
    return {
      ...previous,
      type,
      status: 'Unknown',
      reason: 'NodeStatusUnknown',
      message: lostMessages[lost],
      lastTransitionTime: timestamp(nowMs),
    };
  });
  return changed ? conditions : undefined;
}

/** The conditions without that of the pod network probe, if the node is back without one. Otherwise undefined. */
export function withoutStaleProbe(node: Node): NodeCondition[] | undefined {
  const stale = staleProbeCondition(node);
  return stale && node.status?.conditions?.filter((condition) => condition !== stale);
}

/** An agent reports again within this time after its node recovers. */
export const reportMs = 30_000;

/**
 * The taints that the conditions require, plus those set by others; undefined if unchanged. `isBack`: the node is alive again, so
 * its pods need no eviction, but its agent has not reported yet.
 */
export function planTaints(node: Node, nowMs: number, { isBack = false, isUnsteady = false } = {}): Taint[] | undefined {
  const wanted = new Map<string, Taint>();
  const want = (key: string, effect: NonNullable<Taint['effect']>) => wanted.set(`${key} ${effect}`, { key, effect });
  if (isUnsteady) want(taints.unsteady, 'PreferNoSchedule');
  const ready = readiness(node);
  if (ready === 'Unknown') {
    want(taints.unreachable, 'NoSchedule');
    if (!isBack || (unreadyMs(node, nowMs) ?? 0) > reportMs) want(taints.unreachable, 'NoExecute');
  } else if (ready !== 'True') {
    want(taints.notReady, 'NoSchedule');
    // A node that has just joined has no pods to evict; one that reports not ready may have some.
    if (ready === 'False') want(taints.notReady, 'NoExecute');
  }
  for (const [type, key] of Object.entries(pressure)) if (conditionOf(node, type)?.status === 'True') want(key, 'NoSchedule');
  if (node.spec?.unschedulable) want(taints.unschedulable, 'NoSchedule');

  const before = node.spec?.taints ?? [];
  const kept = before.filter(({ key, effect }) => !ours.has(key) || wanted.delete(`${key} ${effect}`));
  const added = [...wanted.values()].map((taint) =>
    taint.effect === 'NoExecute' ? { ...taint, timeAdded: timestamp(nowMs) } : taint,
  );
  const next = [...kept, ...added];
  return sameJson(next, before) ? undefined : next;
}
