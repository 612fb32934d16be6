/** Decides which pods are exempt from fencing. Pure. */
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node, Pod, PodSpec } from '../../machinery/kinds/types.ts';
import { type Exemption, exemptionOf, ownPolicyOf, runsAtMostOnce } from '../../machinery/pods/lease-loss.ts';
import { matchesRequired } from '../../machinery/pods/node-affinity.ts';
import { replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';

/** What restricts the nodes of a pod's replacement. */
export interface Replacement {
  spec: Pick<PodSpec, 'nodeName' | 'nodeSelector' | 'affinity'>;
  /** The volumes that it would take over. */
  volumes: readonly PersistentVolume[];
}

/** Whether no other node could run the pod's replacement. Taints, cordons and free resources do not count: they change too often. */
export function isTiedToNode(pod: Pod, { spec, volumes }: Replacement, nodes: readonly Node[]): boolean {
  const own = pod.spec?.nodeName;
  if (spec.nodeName) return spec.nodeName === own;

  const labels = Object.entries(spec.nodeSelector ?? {});
  const selectors = [
    spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    ...volumes.filter((volume) => !mayFailOver(volume, pod)).map((volume) => volume.spec?.nodeAffinity?.required),
  ].filter((selector) => selector !== undefined);
  if (labels.length === 0 && selectors.length === 0) return false;

  const fits = (node: Node) =>
    labels.every(([key, value]) => node.metadata.labels?.[key] === value) &&
    selectors.every(({ nodeSelectorTerms }) => matchesRequired(nodeSelectorTerms, node));
  return !nodes.some((node) => node.metadata.name !== own && fits(node));
}

/** A replica counts before it is in sync, so that the node fences the pod by then. A new volume is about to get its replicas. */
function mayFailOver(volume: PersistentVolume, { status }: Pod): boolean {
  const record = replicaRecordOf(volume);
  if (!record) return false;
  return replicaNodesOf(record).length > 1 || (record.wanted > 1 && status?.phase === 'Pending');
}

export interface FencingFacts {
  /** The cluster setting. */
  isEnabled: boolean;
  /** The pod has a volume that may be attached elsewhere. */
  hasAttached: boolean;
  isTied(): boolean;
  /** The pod waits for its node in any case, so stopping it would gain nothing. */
  writesOutside(): boolean;
}

/** The exemption that the pod should have. One that has ended becomes `Revoked`, since only the node may remove it. */
export function planExemption(pod: Pod, { isEnabled, hasAttached, isTied, writesOutside }: FencingFacts): Exemption | undefined {
  if (!ownPolicyOf(pod) && runsAtMostOnce(pod, hasAttached)) {
    if (isTied()) return 'TiedToNode';
    if (writesOutside()) return 'OutsideStorage';
    if (!isEnabled) return 'FencingDisabled';
  }
  return exemptionOf(pod) && 'Revoked';
}
