/** Says what a writer of outside storage or of a host path waits for on a lost node, and how to release it. */

import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { conditionOf } from '../../machinery/objects/conditions.ts';
import { exemptionOf, lacksFencing, mayRunUnfenced, ownPolicyOf } from '../../machinery/pods/lease-loss.ts';
import { kubernetesLagMs, secondsInKubernetes, unreachableTaint } from '../../machinery/pods/tolerations.ts';
import * as r from '../../machinery/resources/resources.ts';
import { durationText, withoutPeriod } from '../../machinery/values/words.ts';
import { isAttachedExclusively } from '../../machinery/volumes/exclusive-attachment.ts';
import { readOutsideWrite } from '../../machinery/volumes/outside-lookups.ts';
import { detachFencesAnnotation, type OutsideWrite } from '../../machinery/volumes/outside-writers.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import type { Explanation, Suggestion } from '../explanation.ts';
import type { Sources } from '../sources.ts';

export const outOfServiceKey = 'node.kubernetes.io/out-of-service';

export const outOfServiceFix = (node: string | undefined): string =>
  `bring the node back online, or power it off and run: kubectl taint node ${node} ${outOfServiceKey}:NoExecute`;

export const optInFix = (driver: string): string =>
  `if the driver's detach cuts a node off, as with a cloud's disks: kubectl annotate csidriver ${driver} ${detachFencesAnnotation}=true`;

/** Only its node can end a pod's exemption, so the opt-in releases no exempt pod from a node that is already lost. */
export const forLaterOutages = (fix: string): string => `for later outages only, ${fix}`;

export const secondWriterText = 'the old pod may still write beside its replacement, as in Kubernetes';

export const hostPathText =
  'its replacement may find an empty directory, or write beside the old pod on a share, as in Kubernetes';

export const secondWriterFix = `to prevent that replacement, give the pod template a toleration for ${unreachableTaint.key} without tolerationSeconds`;

/** From when the node is declared dead. Infinity: its replacement cannot start by itself. */
export function secondsUntilReleased(pod: Pod, { storage }: OutsideWrite): number {
  const isStateful = pod.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === 'StatefulSet');
  return isStateful || storage === 'attached' ? Number.POSITIVE_INFINITY : kubernetesLagMs / 1_000 + secondsInKubernetes(pod);
}

/** Whether a controller replaces the pod although its lost node has confirmed nothing. */
export function risksSecondWriter(pod: Pod, write: OutsideWrite): boolean {
  const hasController = pod.metadata.ownerReferences?.some(({ controller }) => controller) ?? false;
  return hasController && Number.isFinite(secondsUntilReleased(pod, write));
}

export const hasUnreadyNode = (pod: Pod): boolean => conditionOf(pod, 'Ready')?.reason === 'NodeNotReady';

type Read = <T extends KubeObject>(
  resource: r.Resource<T>,
  namespace: string | undefined,
  name: string,
) => Promise<T | undefined>;

/** One for each driver of the pod's attached disks that has not opted in. */
export async function optInFixes(pod: Pod, read: Read): Promise<string[]> {
  if (ownPolicyOf(pod) === 'Keep') return [];

  const fixes = new Set<string>();
  for (const name of claimNamesOf(pod)) {
    const volumeName = (await read(r.persistentVolumeClaims, pod.metadata.namespace, name))?.spec?.volumeName;
    const volume = volumeName ? await read(r.persistentVolumes, undefined, volumeName) : undefined;
    if (!volume?.spec?.csi) continue;

    const driver = await read(r.csiDrivers, undefined, volume.spec.csi.driver);
    const hasOptedIn = driver?.metadata.annotations?.[detachFencesAnnotation] === 'true';
    if (!hasOptedIn && isAttachedExclusively(volume, driver ? [driver] : [])) fixes.add(optInFix(volume.spec.csi.driver));
  }
  return [...fixes];
}

/** Adds the wait of a pod on an unreachable node, or of a pod whose disk is still attached to one. */
export async function withOutsideWait(explanation: Explanation, pod: Pod, sources: Sources): Promise<Explanation> {
  const wait = await waitOf(pod, explanation.fixes, sources);
  return wait ? { ...explanation, ...wait, isStuck: false, why: [...explanation.why, ...wait.why] } : explanation;
}

type Wait = Pick<Explanation, 'why' | 'fixes' | 'health'>;

async function waitOf(pod: Pod, fixes: readonly Suggestion[], sources: Sources): Promise<Wait | undefined> {
  const { metadata, spec, status } = pod;
  if (!spec?.nodeName) return undefined;
  if (await isLost(spec.nodeName, sources)) {
    const isVisible = await sources.find(r.nodes, undefined, spec.nodeName);
    return ownWait(pod, `${isVisible ? '' : 'ask an administrator to '}${outOfServiceFix(spec.nodeName)}`, sources);
  }

  if (status?.phase !== 'Pending' || metadata.deletionTimestamp || claimNamesOf(pod).length === 0) return undefined;
  return (await sources.isForbidden(r.volumeAttachments)) ? failedAttachment(pod, fixes, sources) : diskWait(pod, sources);
}

async function isLost(name: string | undefined, sources: Sources): Promise<boolean> {
  return name !== undefined && (await sources.lossOf(name))?.state === 'unreachable';
}

async function diskWait(pod: Pod, sources: Sources): Promise<Wait | undefined> {
  for (const name of claimNamesOf(pod)) {
    const claim = await sources.find(r.persistentVolumeClaims, pod.metadata.namespace, name);
    if (!claim?.spec?.volumeName || claim.spec.accessModes?.some((mode) => mode.endsWith('Many'))) continue;

    const attachments = (await sources.list(r.volumeAttachments)) ?? [];
    const node = attachments.find((one) => one.spec?.source?.persistentVolumeName === claim.spec?.volumeName)?.spec?.nodeName;
    if (!(await isLost(node, sources))) continue;

    const why = `its PVC ${name} is attached to the unreachable node ${node}, which has not confirmed the unmount`;
    const optIns = await optInFixes(pod, (...named) => sources.find(...named));
    return { why: [why], fixes: [outOfServiceFix(node), ...optIns], health: 'suspect' };
  }
  return undefined;
}

/** For a caller who may not see which node has the disk. The agent's later Events would hide that of the attacher. */
async function failedAttachment(pod: Pod, fixes: readonly Suggestion[], sources: Sources): Promise<Wait | undefined> {
  const event = (await sources.events(pod)).find(
    ({ reason }) => reason === 'FailedAttachVolume' || reason === 'SuccessfulAttachVolume',
  );
  if (event?.reason !== 'FailedAttachVolume') return undefined;

  const { name, namespace } = pod.metadata;
  const request = `ask an administrator to run kontiki why pod/${name} -n ${namespace}: an unreachable node keeps a disk until it is powered off and tainted out-of-service`;
  return {
    why: [`its volume is not attached yet: ${withoutPeriod(event.message ?? '')}`],
    fixes: [request, ...fixes],
    health: 'suspect',
  };
}

async function ownWait(pod: Pod, release: string, sources: Sources): Promise<Wait | undefined> {
  const { phase } = pod.status ?? {};
  const isTied = exemptionOf(pod) === 'TiedToNode' || pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet');
  if (isTied || phase === 'Succeeded' || phase === 'Failed') return undefined;

  const read: Read = (...named) => sources.find(...named);
  const write = await readOutsideWrite(pod, read);
  if (lacksFencing(pod) && (!write || write.storage === 'unknown')) {
    const cause =
      exemptionOf(pod) === 'Revoked' ? 'its node has not confirmed that its fencing exemption is revoked' : 'fencing is disabled';
    return { why: [`${cause}, so it may still run there, and does not fail over`], fixes: [release] };
  }
  if (!write) return undefined;

  const optIns = await optInFixes(pod, read);
  return {
    why: writerText(pod, write),
    fixes: [
      release,
      ...(risksSecondWriter(pod, write) ? [secondWriterFix] : []),
      ...(mayRunUnfenced(pod) ? optIns.map(forLaterOutages) : optIns),
    ],
  };
}

function writerText(pod: Pod, write: OutsideWrite): string[] {
  const { storage, hostPath } = write;
  const seconds = secondsUntilReleased(pod, write);
  const isEvicted = pod.metadata.deletionTimestamp !== undefined;
  const unlessAttached = storage === 'unknown' ? ', unless the volume is attached to one node at a time' : '';
  const hasDeadline = Number.isFinite(seconds) && !isEvicted;
  const deadline = hasDeadline ? `, or until the node has been unreachable for ${durationText(seconds)}${unlessAttached}` : '';

  const wait = `${causeText(pod, write)} it waits until the node confirms the stop and the unmount${deadline}`;
  if (!risksSecondWriter(pod, write)) return [wait];

  const risk = hostPath ? hostPathText : secondWriterText;
  return [wait, isEvicted ? `its controller does not wait: ${risk}${unlessAttached}` : `after that time, ${risk}`];
}

function causeText(pod: Pod, { volume, storage, hostPath }: OutsideWrite): string {
  if (hostPath && storage !== 'attached') return `it writes to the hostPath ${hostPath}, so`;

  const isCertain = storage !== 'unknown' || exemptionOf(pod) === 'OutsideStorage';
  return isCertain
    ? `it is the only writer of its volume ${volume}, which is outside the node, so`
    : `if its volume ${volume} is outside the node, as with CSI or NFS,`;
}
