/** The volumes of a pod that are on hold, read-only, stalled, hung or impossible to unmount. The pod's own status does not show them. */

import { findingOn } from '../../machinery/diagnosis/findings.ts';
import type { Event, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sinceText, withoutPeriod } from '../../machinery/values/words.ts';
import { ioFaultFix, ioFaultOf, ioFaultText } from '../../machinery/volumes/io-fault.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { isOnHold, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { type Explanation, lead, type Suggestion } from '../explanation.ts';
import { findingFix } from '../finding-fixes.ts';
import type { Sources } from '../sources.ts';

/** A repeated Event is recorded at least every five minutes. */
const recentMs = 6 * 60_000;

export async function withVolumeFaults(explanation: Explanation, pod: Pod, sources: Sources): Promise<Explanation> {
  const node = pod.spec?.nodeName;
  if (!node || pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed') return explanation;
  const why: string[] = [];
  const fixes = new Set<Suggestion>();
  for (const name of claimNamesOf(pod)) {
    const volumeName = (await sources.find(r.persistentVolumeClaims, pod.metadata.namespace, name))?.spec?.volumeName;
    const volume = volumeName ? await sources.find(r.persistentVolumes, undefined, volumeName) : undefined;
    const record = volume && replicaRecordOf(volume);
    if (record && isOnHold(record)) {
      const hold = record.conflict ? 'have diverged' : 'have not been verified since the restore';
      why.push(`the replicas of its PVC ${name} ${hold}, so it waits for that volume`);
      fixes.add(lead(`pvc/${name}`, pod.metadata.namespace));
    }

    const fault = volume && ioFaultOf(volume);
    if (fault?.node !== node) continue;
    why.push(`the volume of its PVC ${name} ${ioFaultText(fault)}`);
    fixes.add(ioFaultFix(fault));
  }

  const hung = await recentEvent(pod, 'MountUnresponsive', sources);
  if (hung) {
    why.push(`${sinceText(hung.lastTimestamp, sources.nowMs)} ago: ${hung.message}`);
    fixes.add('if that file system still hangs, bring its server or disk back');
  }

  const mounted = await recentEvent(pod, 'FailedUnmount', sources);
  if (mounted) {
    const finding = findingOn(mounted);
    why.push(`its containers have stopped, but ${node} cannot release its volumes: ${withoutPeriod(mounted.message ?? '')}`);
    fixes.add(findingFix(finding, '') ?? `repair the pod of that CSI driver on ${node}; its log may say how`);
  }
  if (why.length === 0) return explanation;
  return {
    ...explanation,
    health: 'suspect',
    isStuck: false,
    why: [...why, ...explanation.why],
    fixes: [...fixes, ...explanation.fixes],
  };
}

async function recentEvent(pod: Pod, reason: string, sources: Sources): Promise<Event | undefined> {
  const hasMounts = claimNamesOf(pod).length > 0 || pod.spec?.volumes?.some(({ hostPath, nfs, csi }) => hostPath || nfs || csi);
  if (!hasMounts) return undefined;

  const event = (await sources.events(pod)).find((each) => each.reason === reason);
  return sources.nowMs - Date.parse(event?.lastTimestamp ?? '') <= recentMs ? event : undefined;
}
