/** What a restored or recovered cluster keeps about the one that it comes from. Pure. */
import { encodeObject } from '../../../api/objects/stored-objects.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Node, Pod } from '../../../machinery/kinds/types.ts';
import { json } from '../../../records/record.ts';
import type { ClusterOrigin, FormerNodes } from '../../../rpc/messages/backup.ts';
import { encryptedBy, type StoreImage } from '../../../store/index.ts';
import { lastRecord, leaseRecord, makerRecords, originRecord } from '../record.ts';
import { type NewClusterResult, nodePrefix } from './force-new-cluster.ts';
import { formerNodeOf, formerNodesRecord, restoringTaint } from './former-nodes.ts';

export interface Handover {
  pause?: ClusterOrigin['pause'];
  /** Set for a full restore. */
  awaitedNodes?: number;
  /** The PersistentVolumes that must not use the files which nodes still have. */
  detachedVolumes?: readonly string[];
}

/** The backups of older ones are no longer recognized as this cluster's past. */
const predecessorsMax = 32;
export const podPrefix = '/registry/core/pods/';

/** The unencrypted values below a key prefix. */
export function valuesIn<T>(image: StoreImage, prefix: string): T[] {
  return image.records
    .flatMap((chunk) => chunk.filter(({ key, value }) => key.startsWith(prefix) && encryptedBy(value) === undefined))
    .map(({ value }) => decodeJson<T>(value));
}

/** These records describe the former cluster's backups, and would delay the first one of the new cluster. */
export const isFormerBackupRecord = (key: string): boolean => key === lastRecord.key || key === leaseRecord.key;

export function handoverRecords(
  image: StoreImage,
  { formerClusterId, nodes: deleted }: Pick<NewClusterResult, 'formerClusterId' | 'nodes'>,
  { pause, awaitedNodes }: Handover,
  nowMs: number,
): { origin: ClusterOrigin; puts: Map<string, Uint8Array> } {
  const [earlier] = valuesIn<ClusterOrigin>(image, originRecord.key);
  const predecessors = [{ clusterId: formerClusterId, untilMs: nowMs }, ...(earlier?.predecessors ?? [])];
  const needsPause = pause === 'rehearsal' || valuesIn(image, makerRecords.prefix).length > 0;
  const origin: ClusterOrigin = {
    predecessors: predecessors.slice(0, predecessorsMax),
    pause: needsPause ? (pause ?? earlier?.pause) : undefined,
  };

  const nodes = valuesIn<Node>(image, nodePrefix);
  const kept = nodes.filter(({ metadata }) => !deleted.includes(metadata.name));
  const [pending] = valuesIn<FormerNodes>(image, formerNodesRecord.key);
  const former: FormerNodes = {
    absent: [...nodes.filter((node) => !kept.includes(node)).map(formerNodeOf), ...(pending?.absent ?? [])],
    successors: Object.fromEntries(kept.map(({ metadata: { name } }) => [name, name])),
    awaited: awaitedNodes ?? pending?.awaited,
  };

  const puts = new Map([
    [originRecord.key, json().encode(origin)],
    [formerNodesRecord.key, json().encode(former)],
  ]);
  if (awaitedNodes === undefined) return { origin, puts };

  for (const node of kept) {
    const taints = [...(node.spec?.taints ?? []).filter(({ key }) => key !== restoringTaint.key), restoringTaint];
    puts.set(nodePrefix + node.metadata.name, encodeObject({ ...node, spec: { ...node.spec, taints } } as Node));
  }
  for (const pod of valuesIn<Pod>(image, podPrefix)) {
    if (!deleted.includes(pod.spec?.nodeName ?? '') || !isStandalone(pod)) continue;
    const status = { phase: 'Pending', qosClass: pod.status?.qosClass };
    const unbound = { ...pod, spec: { ...pod.spec, nodeName: undefined }, status } as Pod;
    puts.set(`${podPrefix}${pod.metadata.namespace}/${pod.metadata.name}`, encodeObject(unbound));
  }
  return { origin, puts };
}

/** The pod is meant to keep running, and no controller would replace it. */
function isStandalone({ metadata, spec, status }: Pod): boolean {
  const isLive = !metadata.deletionTimestamp && status?.phase !== 'Failed' && status?.phase !== 'Succeeded';
  return isLive && spec?.restartPolicy === 'Always' && !metadata.ownerReferences?.some(({ controller }) => controller);
}
