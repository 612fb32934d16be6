/** Which nodes suit the pods of a volume, whatever else runs there. Pure. */
import type { Node, Pod } from '../kinds/types.ts';
import { isReady } from '../objects/conditions.ts';
import { matchesRequired } from '../pods/node-affinity.ts';
import { toleratesAll } from '../pods/tolerations.ts';

/** Ready and schedulable for the volume's pods; otherwise the data would be useless to them there. */
export function takes(node: Node, users: readonly Pod[]): boolean {
  if (!isReady(node) || node.spec?.unschedulable) return false;
  const taints = blockingTaintsOf(node);
  return users.length === 0 ? taints.length === 0 : users.every((pod) => suits(node, taints, pod));
}

export const blockingTaintsOf = ({ spec }: Node) => (spec?.taints ?? []).filter(({ effect }) => effect !== 'PreferNoSchedule');

export function suits(node: Node, taints: ReturnType<typeof blockingTaintsOf>, { spec }: Pod): boolean {
  const { nodeSelector = {}, affinity, tolerations } = spec ?? {};
  const required = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return (
    taints.every((taint) => toleratesAll(tolerations, taint)) &&
    Object.entries(nodeSelector).every(([label, value]) => node.metadata.labels?.[label] === value) &&
    (!required || matchesRequired(required.nodeSelectorTerms, node))
  );
}
