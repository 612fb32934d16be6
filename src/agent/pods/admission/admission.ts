/** Decides whether this node admits a pod, with Kubernetes' messages. Pure except for the ledger. */

import type { Node, Pod } from '../../../machinery/kinds/types.ts';
import type { PortHolder } from '../../../machinery/network/host-ports.ts';
import { matchesRequired } from '../../../machinery/pods/node-affinity.ts';
import { qosClassOf } from '../../../machinery/pods/qos.ts';
import { forbiddenSysctl } from '../../../machinery/pods/sysctls.ts';
import { toleratesAll } from '../../../machinery/pods/tolerations.ts';
import { claimNamesOf } from '../../../machinery/volumes/pod-claims.ts';
import type { HostPorts } from '../../../network/index.ts';
import { isCritical } from '../../eviction/rank.ts';
import type { PressureCondition } from '../../eviction/types.ts';
import type { Ledger } from '../../pod-facts/ledger.ts';
import { podRequests } from '../../pod-facts/needs.ts';
import type { Refusal } from './refusal.ts';
import { unsupported } from './unsupported.ts';

export interface AdmissionContext {
  node: Pick<Node, 'metadata' | 'spec'>;
  ledger: Ledger;
  hostPorts: HostPorts;
  /** What else on the node holds one of the pod's host ports. */
  holderOf?: (pod: Pod) => PortHolder | undefined;
  pressure?: ReadonlySet<PressureCondition>;
  /** The node's huge pages and extended resources. */
  scalars?: Readonly<Record<string, number>>;
  /** Sysctls that the administrator allows in addition to the safe ones. */
  sysctls?: readonly string[];
  isStatic?: boolean;
}

/** Reserves the pod's resources, or returns the rejection, which is final: the pod's phase becomes Failed. */
export function admit(pod: Pod, context: AdmissionContext): Refusal | undefined {
  const { ledger, hostPorts, pressure = new Set(), scalars, sysctls = [] } = context;
  const spec = pod.spec!;
  const uid = pod.metadata.uid!;
  const refusal = refusedUnderPressure(pod, pressure) ?? unsupported(spec);
  if (refusal) return refusal;
  if ((pod.metadata.labels?.['kubernetes.io/os'] ?? 'linux') !== 'linux') {
    const message = "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label";
    return { reason: 'PodOSSelectorNodeLabelDoesNotMatch', message };
  }
  const sysctl = forbiddenSysctl(pod, sysctls);
  if (sysctl) return { reason: 'SysctlForbidden', message: `forbidden sysctl: ${sysctl}` };
  const shortage = ledger.reserve(uid, podRequests(spec), scalars);
  if (shortage) {
    const { resource, requested, used, capacity } = shortage;
    const message = `Node didn't have enough resource: ${resource}, requested: ${requested}, used: ${used}, capacity: ${capacity}`;
    return { reason: `OutOf${resource}`, message, shortage };
  }
  const misplaced = misplacement(pod, context);
  if (misplaced) {
    hostPorts.drop(uid);
    ledger.release(uid);
  }
  return misplaced;
}

/** Ports are reserved last. */
function misplacement(pod: Pod, { node, hostPorts, holderOf, isStatic }: AdmissionContext): Refusal | undefined {
  if (isUnwanted(pod, node)) return failed('NodeAffinity', "node(s) didn't match Pod's node affinity/selector");
  if (!isStatic && isRepelled(pod, node)) return failed('TaintToleration', "node(s) had taints that the pod didn't tolerate");
  const tunnelPort = hostPorts.tunnelPortOf(pod);
  if (tunnelPort) return failed('NodePorts', `UDP port ${tunnelPort} is reserved on every node for the pod network tunnel`);
  if (holderOf?.(pod) || !hostPorts.reserve(pod))
    return failed('NodePorts', "node(s) didn't have free ports for the requested pod ports");
  return undefined;
}

function failed(predicate: string, why: string): Refusal {
  return { reason: predicate, message: `Predicate ${predicate} failed: ${why}` };
}

function isUnwanted({ spec }: Pod, node: AdmissionContext['node']): boolean {
  const labels = node.metadata.labels ?? {};
  if (Object.entries(spec?.nodeSelector ?? {}).some(([key, value]) => labels[key] !== value)) return true;
  const required = spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return required !== undefined && !matchesRequired(required.nodeSelectorTerms, node);
}

/** Only taints that would also evict the pod. */
function isRepelled({ spec }: Pod, node: AdmissionContext['node']): boolean {
  return (node.spec?.taints ?? []).some((taint) => taint.effect === 'NoExecute' && !toleratesAll(spec?.tolerations, taint));
}

/**
 * Memory pressure rejects only pods without requests; any other pressure rejects all but critical pods. Unlike the kubelet, disk
 * pressure admits a pod that tolerates it and mounts a PVC: only such a pod can delete the files that fill the disk.
 */
function refusedUnderPressure(pod: Pod, pressure: ReadonlySet<PressureCondition>): Refusal | undefined {
  if (pressure.size === 0 || isCritical(pod)) return undefined;
  if (pressure.size === 1 && pressure.has('DiskPressure') && claimNamesOf(pod).length > 0) {
    if (toleratesAll(pod.spec?.tolerations, { key: 'node.kubernetes.io/disk-pressure', effect: 'NoSchedule' })) return undefined;
  }
  if (pressure.size === 1 && pressure.has('MemoryPressure')) {
    if (qosClassOf(pod.spec!) !== 'BestEffort') return undefined;
    if (toleratesAll(pod.spec?.tolerations, { key: 'node.kubernetes.io/memory-pressure', effect: 'NoSchedule' }))
      return undefined;
  }
  return { reason: 'Evicted', message: `The node had condition: [${[...pressure].sort().join(' ')}]. ` };
}
