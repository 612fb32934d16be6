/** Derives decisions from a pod change: container restarts, evictions and abandoned nodes. Pure. */

import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Change } from '../../machinery/client/informer.ts';
import type { Decision, Evicted } from '../../machinery/diagnosis/decisions.ts';
import type { ContainerStatus, Node, Pod } from '../../machinery/kinds/types.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { mayRunUnfenced, ownPolicyOf } from '../../machinery/pods/lease-loss.ts';
import { toleratesAll } from '../../machinery/pods/tolerations.ts';
import { timeMs } from '../pod-state.ts';

export interface PodDecisionContext {
  node(name: string): Node | undefined;
  health(nodeName: string): NodeHealthView | undefined;
  nowMs: number;
}

/** Keyed by DisruptionTarget reason. The scheduler and the API record their own evictions. */
const causes: Record<string, Evicted['how']> = {
  DeletionByTaintManager: 'taint',
  TerminationByKubelet: 'machine',
  DeletionByPodGC: 'clean-up',
};

export function podDecisions({ type, object, previous }: Change<Pod>, around: PodDecisionContext): Decision[] {
  if (type === 'added' || !previous) return [];
  const decisions: Decision[] = restarts(object, previous);
  const eviction = evictionOf(object, around);
  if (eviction && !evictionOf(previous, around)) decisions.push(eviction);
  const { nodeName } = object.spec ?? {};
  if (type === 'deleted' && nodeName) {
    const health = around.health(nodeName);
    if (health?.verdict === 'dead') {
      const silentSeconds = Math.max(0, Math.round((around.nowMs - health.lastHeartbeatMs) / 1_000));
      // An expired lease does not stop an exempt pod.
      const fenced = health.fenced === true && !mayRunUnfenced(object) && ownPolicyOf(object) !== 'Keep';
      decisions.push({ type: 'failed-over', node: nodeName, silentSeconds, fenced });
    }
  }
  return decisions;
}

function restarts({ status }: Pod, { status: before }: Pod): Decision[] {
  if (status?.containerStatuses === before?.containerStatuses) return [];
  const all = (podStatus: Pod['status']): ContainerStatus[] => [
    ...(podStatus?.initContainerStatuses ?? []),
    ...(podStatus?.containerStatuses ?? []),
  ];
  const counts = new Map(all(before).map(({ name, restartCount }) => [name, restartCount]));
  return all(status).flatMap(({ name, restartCount, lastState }): Decision[] => {
    if (restartCount <= (counts.get(name) ?? 0)) return [];
    const { exitCode, reason, startedAt, finishedAt } = lastState?.terminated ?? {};
    const [fromMs, toMs] = [timeMs(startedAt), timeMs(finishedAt)];
    return [
      {
        type: 'restarted',
        container: name,
        restarts: restartCount,
        ...(exitCode !== undefined && { exitCode }),
        ...(reason && { reason }),
        ...(fromMs !== undefined && toMs !== undefined && { ranSeconds: Math.round((toMs - fromMs) / 1_000) }),
      },
    ];
  });
}

function evictionOf(pod: Pod, { node: nodeOf }: PodDecisionContext): Evicted | undefined {
  const { spec, status } = pod;
  const condition = conditionOf(pod, 'DisruptionTarget');
  const how = condition?.status === 'True' ? ownProperty(causes, condition.reason ?? '') : undefined;
  const node = spec?.nodeName;
  const where = node === undefined ? {} : { node };
  if (!how) {
    // Eviction for exceeding a limit is not a disruption.
    const over = status?.phase === 'Failed' && status.reason === 'Evicted';
    return over ? { type: 'evicted', how: 'machine', message: status.message ?? '', ...where } : undefined;
  }
  const decision: Evicted = { type: 'evicted', how, message: condition?.message ?? '', ...where };
  const host = nodeOf(node ?? '');
  if (how === 'taint') {
    const tolerations = spec?.tolerations?.filter(({ tolerationSeconds }) => tolerationSeconds === undefined);
    const taints = host?.spec?.taints?.filter((taint) => taint.effect === 'NoExecute' && !toleratesAll(tolerations, taint));
    if (taints?.length) decision.taints = taints.map(({ key, value }) => (value ? `${key}=${value}` : key));
  }
  return decision;
}
