/** Decides where a lost volume is restored. Pure. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { restoreNodeOf } from '../../machinery/volumes/restoring.ts';
import { isActive } from '../volume/future-pods.ts';
import type { PlannedVolume } from './plan.ts';

export interface Placement {
  /** The nodes of the restored cluster. */
  nodes: readonly string[];
  pods: readonly Pod[];
  /** The nodes of the lost cluster. */
  formerNodes: readonly string[];
  /** For each of `nodes` that replaces a former node, that node's name. */
  successors: Readonly<Record<string, string>>;
  /** No further pod is expected to be scheduled. */
  isSettled: boolean;
}

/** Undefined: the scheduler chooses, when it places the volume's pod. */
export function nodeFor(planned: PlannedVolume, volume: PersistentVolume, placement: Placement): string | undefined {
  const { nodes, pods, formerNodes, successors, isSettled } = placement;
  const firstExisting = (...names: (string | undefined)[]) => names.find((name) => name && nodes.includes(name));
  const users = pods.filter((pod) => !planned.isReleased && isActive(pod) && claimKeysOf(pod).includes(planned.claim));

  const decided = firstExisting(...users.map(({ spec }) => spec?.nodeName), restoreNodeOf(volume));
  if (decided) return decided;

  // Its pod may not exist yet: a StatefulSet creates one only once the previous one is Ready.
  const expectsPod = planned.hadPod || users.length > 0;
  if (expectsPod && !isSettled) return undefined;

  // Volumes that shared a node stay together, since one pod may need several.
  const successor = nodes.find((name) => successors[name] === planned.formerNode);
  if (successor) return successor;

  // Former nodes without a successor are spread round-robin.
  const formerIndex = Math.max(0, formerNodes.indexOf(planned.formerNode));
  return nodes[formerIndex % nodes.length];
}
