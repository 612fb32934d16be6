/** Says what the only writer of outside storage waits for on a lost node, and how to release it. */

import type { Pod } from '../../machinery/kinds/types.ts';
import { isUnreachable } from '../../machinery/objects/conditions.ts';
import { exemptionOf } from '../../machinery/pods/lease-loss.ts';
import { kubernetesLagMs, secondsInKubernetes } from '../../machinery/pods/tolerations.ts';
import * as r from '../../machinery/resources/resources.ts';
import { durationText } from '../../machinery/values/words.ts';
import { readOutsideWrite } from '../../machinery/volumes/outside-lookups.ts';
import { detachFencesAnnotation, type OutsideWrite } from '../../machinery/volumes/outside-writers.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import type { Explanation } from '../explanation.ts';
import type { Sources } from '../sources.ts';

export const outOfServiceFix = (node: string | undefined): string =>
  `bring the node back online, or power it off and run: kubectl taint node ${node} node.kubernetes.io/out-of-service:NoExecute`;

export const optInFix = `if the driver's detach cuts a node off, as with a cloud's disks: kubectl annotate csidriver DRIVER ${detachFencesAnnotation}=true`;

/** From when the node is declared dead. Infinity: its replacement cannot start by itself. */
export function secondsUntilReleased(pod: Pod, { storage }: OutsideWrite): number {
  const isStateful = pod.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === 'StatefulSet');
  return isStateful || storage === 'attached' ? Number.POSITIVE_INFINITY : kubernetesLagMs / 1_000 + secondsInKubernetes(pod);
}

/** Adds the wait of a pod on an unreachable node, or of a pod whose disk is still attached to one. */
export async function withOutsideWait(explanation: Explanation, pod: Pod, sources: Sources): Promise<Explanation> {
  const wait = (await isLost(pod.spec?.nodeName, sources)) ? await ownWait(pod, sources) : await diskWait(pod, sources);
  return wait ? { ...explanation, why: [...explanation.why, ...wait.why], fixes: wait.fixes } : explanation;
}

type Wait = Pick<Explanation, 'why' | 'fixes'>;

async function isLost(name: string | undefined, sources: Sources): Promise<boolean> {
  const node = name ? await sources.find(r.nodes, undefined, name) : undefined;
  return node !== undefined && isUnreachable(node);
}

async function diskWait(pod: Pod, sources: Sources): Promise<Wait | undefined> {
  const { metadata, spec, status } = pod;
  if (status?.phase !== 'Pending' || !spec?.nodeName || metadata.deletionTimestamp) return undefined;

  for (const name of claimNamesOf(pod)) {
    const claim = await sources.find(r.persistentVolumeClaims, metadata.namespace, name);
    if (!claim?.spec?.volumeName || claim.spec.accessModes?.some((mode) => mode.endsWith('Many'))) continue;

    const attachments = (await sources.list(r.volumeAttachments)) ?? [];
    const node = attachments.find((one) => one.spec?.source?.persistentVolumeName === claim.spec?.volumeName)?.spec?.nodeName;
    if (!(await isLost(node, sources))) continue;
    const why = `its PVC ${name} is attached to the unreachable node ${node}, which has not confirmed the unmount`;
    return { why: [why], fixes: [outOfServiceFix(node), optInFix] };
  }
  return undefined;
}

async function ownWait(pod: Pod, sources: Sources): Promise<Wait | undefined> {
  const { phase } = pod.status ?? {};
  const isTied = exemptionOf(pod) === 'TiedToNode' || pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet');
  if (isTied || phase === 'Succeeded' || phase === 'Failed') return undefined;

  const write = await readOutsideWrite(pod, (...named) => sources.find(...named));
  if (!write) return undefined;

  const { volume, storage } = write;
  const isCertain = storage !== 'unknown' || exemptionOf(pod) === 'OutsideStorage';
  const cause = isCertain
    ? `it is the only writer of its volume ${volume}, which is outside the node, so`
    : `if its volume ${volume} is outside the node, as with CSI or NFS,`;
  const seconds = secondsUntilReleased(pod, write);
  const hasDeadline = Number.isFinite(seconds) && !pod.metadata.deletionTimestamp;
  const deadline = hasDeadline ? `, or until the node has been unreachable for ${durationText(seconds)}` : '';

  return {
    why: [`${cause} it waits until the node confirms the stop and the unmount${deadline}`],
    fixes: [outOfServiceFix(pod.spec?.nodeName), ...(storage === 'attached' ? [optInFix] : [])],
  };
}
