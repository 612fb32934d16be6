/** Finds pods that no agent will clean up: on deleted machines, deleted before they had a machine, and too many finished ones. Pure. */
import { needsLease } from '../../machinery/pods/lease-loss.ts';
import type { Pod } from '../../machinery/types.ts';
import { isFinished, timeMs } from '../pod-state.ts';

export interface PodGcPlan {
  /** Bound to a node that has been missing for long enough. */
  orphaned: Pod[];
  /** Deleted while waiting for a node: no agent will confirm it. */
  unscheduled: Pod[];
  /** Deleted on a machine that is cut off but has certainly stopped them. Replacements with the same names wait for this. */
  fenced: Pod[];
  /** Deleted on a node that does not answer, of which somebody has said that it is off. */
  abandoned: Pod[];
  /** The oldest finished ones above the threshold. */
  finished: Pod[];
}

/** The states of nodes, by the node's name. */
export interface NodeStates {
  isMissing(name: string): boolean;
  isFenced(name: string): boolean;
  /** The machine is heard, or has not surely stopped its pods yet. */
  mayRun(name: string): boolean;
  isAbandoned(name: string): boolean;
  /** The pod has a volume that gets another writer when its machine was cut off, so that it stops there too. */
  hasMirrored(pod: Pod): boolean;
}

export function planPodGc(pods: readonly Pod[], node: NodeStates, finishedMax: number): PodGcPlan {
  const plan: PodGcPlan = { orphaned: [], unscheduled: [], fenced: [], abandoned: [], finished: [] };
  const finished: Pod[] = [];
  for (const pod of pods) {
    const nodeName = pod.spec?.nodeName;
    // Only finalizers keep it. Trying it again and again would delay others.
    if (isReleased(pod) && (isFinished(pod) || (nodeName && node.isFenced(nodeName)))) continue;
    if (nodeName && node.isMissing(nodeName)) {
      // Somebody may have deleted the Node of a machine whose agent alone is away: a pod of the same name must not start beside this one.
      if (!needsLease(pod) || !node.mayRun(nodeName)) plan.orphaned.push(pod);
    } else if (!nodeName && pod.metadata.deletionTimestamp) plan.unscheduled.push(pod);
    else if (nodeName && pod.metadata.deletionTimestamp && node.isFenced(nodeName) && needsLease(pod, node.hasMirrored(pod)))
      plan.fenced.push(pod);
    else if (nodeName && pod.metadata.deletionTimestamp && node.isAbandoned(nodeName)) plan.abandoned.push(pod);
    else if (isFinished(pod) && !pod.metadata.deletionTimestamp) finished.push(pod);
  }
  const age = ({ metadata }: Pod) => timeMs(metadata.creationTimestamp) ?? 0;
  finished.sort((a, b) => age(a) - age(b) || (a.metadata.name < b.metadata.name ? -1 : 1));
  plan.finished = finished.slice(0, Math.max(0, finished.length - finishedMax));
  return plan;
}

function isReleased({ metadata: { deletionTimestamp, deletionGracePeriodSeconds } }: Pod): boolean {
  return deletionTimestamp !== undefined && deletionGracePeriodSeconds === 0;
}
