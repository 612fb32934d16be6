/** Finds pods that no agent will clean up: on deleted nodes, deleted before scheduling, and excess finished ones. Pure. */

import type { Pod } from '../../machinery/kinds/types.ts';
import { mayRunUnfenced, runsAtMostOnce } from '../../machinery/pods/lease-loss.ts';
import { isFinished, oldestFirst } from '../pod-state.ts';

export interface PodGcPlan {
  /** Bound to a node that has been missing for long enough. */
  orphaned: Pod[];
  /** Deleted while waiting for a node: no agent will confirm it. */
  unscheduled: Pod[];
  /** Terminating on a fenced node, which has certainly stopped them. Replacements with the same names wait for this. */
  fenced: Pod[];
  /** Terminating on an unreachable node that was declared shut down. */
  abandoned: Pod[];
  /** The oldest finished ones above the threshold. */
  finished: Pod[];
}

export interface NodeStates {
  isMissing(name: string): boolean;
  isFenced(name: string): boolean;
  /** The node sends heartbeats, or is not known to have stopped its pods yet. */
  mayRun(name: string): boolean;
  isAbandoned(name: string): boolean;
  /** The pod has a replicated volume, which fails over when its node is partitioned, so the pod stops there too. */
  hasMirrored(pod: Pod): boolean;
  /** The pod is the only writer of storage outside its node, so fencing does not suffice to replace it. */
  writesOutside(pod: Pod): boolean;
  /** The Node has been missing for as long as Kubernetes waits. */
  isLongMissing(name: string): boolean;
}

export function planPodGc(pods: readonly Pod[], node: NodeStates, finishedMax: number): PodGcPlan {
  const plan: PodGcPlan = { orphaned: [], unscheduled: [], fenced: [], abandoned: [], finished: [] };
  const finished: Pod[] = [];
  for (const pod of pods) {
    const nodeName = pod.spec?.nodeName;
    // Only finalizers keep the pod. Retrying it would delay others.
    if (isReleased(pod) && (isFinished(pod) || (nodeName && node.isFenced(nodeName)))) continue;
    if (nodeName && node.isMissing(nodeName)) {
      // The Node may have been deleted while only its agent is down: a pod of the same name must not start beside this one.
      const mustWait = node.writesOutside(pod)
        ? node.mayRun(nodeName) || !node.isLongMissing(nodeName)
        : runsAtMostOnce(pod) && node.mayRun(nodeName);
      if (!mustWait) plan.orphaned.push(pod);
    } else if (!nodeName && pod.metadata.deletionTimestamp) plan.unscheduled.push(pod);
    else if (nodeName && pod.metadata.deletionTimestamp && node.isFenced(nodeName) && stopsWithLease(pod, node))
      plan.fenced.push(pod);
    else if (nodeName && pod.metadata.deletionTimestamp && node.isAbandoned(nodeName)) plan.abandoned.push(pod);
    else if (isFinished(pod) && !pod.metadata.deletionTimestamp) finished.push(pod);
  }
  finished.sort(oldestFirst);
  plan.finished = finished.slice(0, Math.max(0, finished.length - finishedMax));
  return plan;
}

const stopsWithLease = (pod: Pod, node: NodeStates) =>
  !mayRunUnfenced(pod) && runsAtMostOnce(pod, node.hasMirrored(pod)) && !node.writesOutside(pod);

function isReleased({ metadata: { deletionTimestamp, deletionGracePeriodSeconds } }: Pod): boolean {
  return deletionTimestamp !== undefined && deletionGracePeriodSeconds === 0;
}
