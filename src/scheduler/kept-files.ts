/** Returns the pod of a Compose service to a node that has kept its container's files. Pure. */
import type { Pod } from '../machinery/kinds/types.ts';
import { composeKeyOf, hasStableName, predecessorsOf } from '../machinery/pods/compose-kept-files.ts';
import type { Checks } from './checks.ts';
import type { NodeState } from './node-state.ts';
import type { Snapshot } from './types.ts';

/** Not a node that is down or cordoned, or that the pod's volumes have left. For one that is only full, the pod waits. */
export function nodesWithFiles(pod: Pod, { byName, servicesWithFiles }: Snapshot, checks: Checks): NodeState[] {
  const former = predecessorsOf(pod, servicesWithFiles(pod))?.pods ?? [];
  const isSibling = ({ pod: other }: { pod: Pod }) =>
    !other.metadata.deletionTimestamp && composeKeyOf(other) === composeKeyOf(pod);

  return [...Map.groupBy(former, ({ node }) => node)].flatMap(([name, there]) => {
    const node = byName.get(name);
    if (!node || checks.test(node)?.unresolvable) return [];
    return hasStableName(pod) || [...node.pods()].filter(isSibling).length < there.length ? node : [];
  });
}
