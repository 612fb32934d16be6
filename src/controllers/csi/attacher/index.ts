/**
 * Attaches CSI volumes to the nodes whose pods need them, and detaches them when no longer needed. The node must release a volume
 * first. Without its confirmation, a volume is detached only when Kubernetes would, or if its driver's detach fences the node.
 */

import { errorMessage } from '../../../lib/errors.ts';
import type { PersistentVolume, VolumeAttachment } from '../../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import { mayRunUnfenced } from '../../../machinery/pods/lease-loss.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { ifFound, isReason, unless } from '../../../machinery/values/status.ts';
import { timestamp } from '../../../machinery/values/timestamps.ts';
import { podsNaming } from '../../../machinery/volumes/by-claim.ts';
import { claimKeysOf } from '../../../machinery/volumes/pod-claims.ts';
import { controllerCapabilities } from '../../../protocols/csi/calls.ts';
import { capabilityOf, useOf } from '../../../protocols/csi/volumes.ts';
import type { Controller, ControllerContext } from '../../context.ts';
import { readiness } from '../../node-lifecycle/plan.ts';
import { OutsideStorage } from '../../outside-storage.ts';
import { OwnWrites } from '../../own-writes.ts';
import { queueController } from '../../queue-controller.ts';
import { StoppedNodes } from '../../stopped-nodes.ts';
import { uses, withoutFinalizer } from '../../storage-protection/plan.ts';
import { can, type DriverServices, rediscoverMs } from '../driver-service.ts';
import {
  attachedElsewhere,
  attacherFinalizer,
  attachmentFor,
  driverVolumeOf,
  handleAnnotation,
  isShared,
  nodeIdAnnotation,
} from './plan.ts';

const volumeIndex = 'volume';
const againMs = 1_000;
/** Lets a fenced node unmount cleanly before a detach cuts it off. Safety does not depend on it. */
const releaseMs = 10_000;
/** How long a node that is not Ready keeps a volume whose pods are gone, as in Kubernetes. Then it is detached by force. */
const forceDetachMs = 6 * 60_000;

export function csiAttacher(context: ControllerContext, services: DriverServices): Controller {
  const { client, clock, nodes, nodeHealth, pods } = context;
  const claims = context.informer(r.persistentVolumeClaims);
  const volumes = context.informer(r.persistentVolumes);
  const drivers = context.informer(r.csiDrivers);
  const attachments = context.informer(r.volumeAttachments);
  const recorder = context.recorder('attachdetach-controller');
  const controller = queueController(context, { name: 'csi-attacher', concurrency: 8, keysOf: objectRefOf, reconcile, start });
  const { queue } = controller;
  /** Volumes with an attachment being created. No other node may get them until the cache shows it. */
  const beginning = new Set<string>();
  /** When each fenced node was first seen as such (monotonic time). */
  const fencedSinceMs = new Map<string, number>();
  /** Since when each attachment has waited for its node to release it (monotonic time), by uid. */
  const unneededSinceMs = new Map<string | undefined, number>();
  const outside = new OutsideStorage(context);
  const stopped = new StoppedNodes(context);
  const begun = new OwnWrites(clock, attachments);
  attachments.addIndex(volumeIndex, ({ spec }) => [spec?.source?.persistentVolumeName ?? []].flat());
  const attachmentsOf = (volume: string) => attachments.byIndex(volumeIndex, volume);
  const keyOf = (node: string, volume: string) => `${node}/${volume}`;
  /** Enqueues the nodes where the volume is used or attached. */
  function enqueueVolume(volume: string): void {
    for (const pod of usersOf(volumes.get(undefined, volume))) queue.add(keyOf(pod.spec!.nodeName!, volume));
    for (const { spec } of attachmentsOf(volume)) queue.add(keyOf(spec!.nodeName, volume));
  }
  pods.onChange(({ type, object, previous }) => {
    const isRelevant =
      type !== 'updated' ||
      object.spec?.nodeName !== previous?.spec?.nodeName ||
      object.status?.phase !== previous?.status?.phase;
    const isEnding = object.metadata.deletionTimestamp !== previous?.metadata.deletionTimestamp;
    if (!object.spec?.nodeName || !(isRelevant || isEnding)) return;
    for (const key of claimKeysOf(object)) {
      const [namespace, name = ''] = key.split('/');
      const volume = claims.get(namespace, name)?.spec?.volumeName;
      if (driverVolumeOf(volumes.get(undefined, volume ?? ''))) queue.add(keyOf(object.spec.nodeName, volume!));
    }
  });
  attachments.onChange(({ type, object }) => {
    const volume = object.spec?.source?.persistentVolumeName ?? '';
    if (type === 'deleted') {
      begun.ended(volume, object);
      unneededSinceMs.delete(object.metadata.uid);
    }
    enqueueVolume(volume);
  });
  volumes.onChange(({ object }) => {
    if (driverVolumeOf(object)) enqueueVolume(object.metadata.name);
  });

  outside.onChange(() => {
    for (const { spec } of attachments.list()) enqueueVolume(spec?.source?.persistentVolumeName ?? '');
  });

  /** A partitioned node releases its volumes without reporting it. */
  function start(): () => void {
    for (const { nodeName, fenced } of nodeHealth.list()) if (fenced) fencedSinceMs.set(nodeName, clock.monotonicMs());
    return nodeHealth.onChange(({ nodeName, fenced }) => {
      if (fenced) fencedSinceMs.set(nodeName, clock.monotonicMs());
      else fencedSinceMs.delete(nodeName);
      for (const { spec } of attachments.list()) {
        if (spec?.nodeName === nodeName) queue.add(keyOf(nodeName, spec.source?.persistentVolumeName ?? ''));
      }
    });
  }

  function usersOf(volume: PersistentVolume | undefined): Pod[] {
    const { namespace, name } = volume?.spec?.claimRef ?? {};
    const key = `${namespace}/${name}`;
    return driverVolumeOf(volume) ? podsNaming(pods, key).filter((pod) => uses(pod, key)) : [];
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const [node = '', name = ''] = key.split('/');
    const volume = volumes.get(undefined, name);
    const users = usersOf(volume);
    // A fenced pod has stopped, even if its object still waits for the node.
    const isCutOff = stopped.isFenced(node) && outside.detachFences(volume);
    const hasStopped = (pod: Pod) => isCutOff && pod.metadata.deletionTimestamp && !mayRunUnfenced(pod) && !outside.writeOf(pod);
    const here = users.filter((pod) => pod.spec?.nodeName === node && !hasStopped(pod));
    const attachment = attachmentsOf(name).find(({ spec }) => spec?.nodeName === node);
    if (here.length > 0 && !attachment?.metadata.deletionTimestamp) unneededSinceMs.delete(attachment?.metadata.uid);

    if (!attachment) {
      if (volume && here.length > 0) await begin(volume, node, here, users, signal);
    } else if (attachment.metadata.deletionTimestamp) await detach(attachment, key, signal);
    // Attachments created by others are theirs to delete.
    else if (here.length === 0 && attachment.metadata.annotations?.[handleAnnotation] !== undefined) {
      if (await isInUse(attachment)) queue.addAfter(key, againMs);
      else await ifFound(client.delete(r.volumeAttachments, attachment.metadata.name, { signal }));
    } else if (volume && !attachment.status?.attached) await attach(attachment, volume, here, signal);
  }

  async function begin(volume: PersistentVolume, node: string, here: readonly Pod[], users: readonly Pod[], signal: AbortSignal) {
    const { driver } = volume.spec!.csi!;
    const { name } = volume.metadata;
    if (drivers.get(undefined, driver)?.spec.attachRequired === false) return;
    // If the check fails, the next step reports the reason to the pods.
    const isOurs = !(await services.sideCars.serves(driver, 'csi-attacher').catch(() => true));
    const waitMs = isShared(volume) ? 0 : beginning.has(name) ? againMs : begun.staleMs(name);
    if (waitMs > 0) return queue.addAfter(keyOf(node, name), waitMs);
    const why = attachedElsewhere(volume, node, attachmentsOf(name), users);
    if (why) {
      for (const pod of here) recorder.record(pod, 'Warning', 'FailedAttachVolume', why);
      return;
    }
    const entry = services.entry(driver, node);
    // The driver is not registered on the node yet.
    if (!entry) return queue.addAfter(keyOf(node, name), againMs);
    beginning.add(name);
    try {
      const attachment = attachmentFor(volume, node, entry.nodeID, isOurs);
      const created = await unless('AlreadyExists', client.create(r.volumeAttachments, attachment, { signal }));
      if (created) begun.note(name, created);
    } finally {
      beginning.delete(name);
    }
  }

  async function attach(
    attachment: VolumeAttachment,
    volume: PersistentVolume,
    here: readonly Pod[],
    signal: AbortSignal,
  ): Promise<void> {
    const { name, finalizers = [] } = attachment.metadata;
    const { driver, volumeHandle, volumeAttributes, readOnly, controllerPublishSecretRef } = volume.spec!.csi!;
    const about = `volume "${volume.metadata.name}"`;
    try {
      const service = await services.find(driver, { unless: 'csi-attacher' });
      if (!service) return queue.addAfter(keyOf(attachment.spec!.nodeName, volume.metadata.name), rediscoverMs);
      if (!finalizers.includes(attacherFinalizer)) {
        const metadata = { ...attachment.metadata, finalizers: [...finalizers, attacherFinalizer] };
        await client.update(r.volumeAttachments, { ...attachment, metadata }, { signal });
        // The update requeues the key.
        return;
      }
      const { publishContext } = can(service, 'publish')
        ? await services.call(service, 'csi.v1.Controller/ControllerPublishVolume', {
            volumeId: volumeHandle,
            nodeId: nodeIdOf(attachment),
            volumeCapability: capabilityOf(useOf(volume), service.abilities.has(controllerCapabilities.singleNodeMultiWriter)),
            // Set only for drivers with this capability.
            readonly: readOnly === true && can(service, 'publishReadonly'),
            volumeContext: volumeAttributes ?? {},
            secrets: await services.secret(controllerPublishSecretRef, signal),
          })
        : { publishContext: undefined };
      await patchStatus(name, { attached: true, attachmentMetadata: publishContext ?? null, attachError: null }, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (isReason(error, 'Conflict')) throw error;
      const message = errorMessage(error);
      for (const pod of here)
        recorder.record(pod, 'Warning', 'FailedAttachVolume', `AttachVolume.Attach failed for ${about} : ${message}`);
      if (attachment.status?.attachError?.message !== message)
        await patchStatus(name, { attachError: { message, time: now() } }, signal);
      throw error;
    }
    for (const pod of here)
      recorder.record(pod, 'Normal', 'SuccessfulAttachVolume', `AttachVolume.Attach succeeded for ${about} `);
  }

  async function detach(attachment: VolumeAttachment, key: string, signal: AbortSignal): Promise<void> {
    const { name, finalizers = [] } = attachment.metadata;
    if (!finalizers.includes(attacherFinalizer)) return;
    // A pod may have arrived since the last check. None starts once the attachment is terminating, so this check is final.
    if (await isInUse(attachment)) return queue.addAfter(key, againMs);
    const { attacher, source } = attachment.spec!;
    try {
      // This controller attached it, so it detaches it, even if a sidecar has appeared since.
      const service = await services.find(attacher, {});
      if (!service) throw new Error(`no node runs the CSI controller service of ${attacher}`);
      if (can(service, 'publish')) {
        const volume = volumes.get(undefined, source?.persistentVolumeName ?? '');
        await services.call(service, 'csi.v1.Controller/ControllerUnpublishVolume', {
          volumeId: handleOf(attachment),
          nodeId: nodeIdOf(attachment),
          secrets: await services.secret(volume?.spec?.csi?.controllerPublishSecretRef, signal),
        });
      }
    } catch (error) {
      signal.throwIfAborted();
      const message = errorMessage(error);
      if (attachment.status?.detachError?.message !== message)
        await patchStatus(name, { detachError: { message, time: now() } }, signal);
      throw error;
    }
    await ifFound(client.update(r.volumeAttachments, withoutFinalizer(attachment, attacherFinalizer), { signal }));
  }

  const handleOf = ({ metadata, spec }: VolumeAttachment) =>
    metadata.annotations?.[handleAnnotation] ??
    volumes.get(undefined, spec?.source?.persistentVolumeName ?? '')?.spec?.csi?.volumeHandle ??
    '';
  const nodeIdOf = ({ metadata, spec }: VolumeAttachment) =>
    metadata.annotations?.[nodeIdAnnotation] ?? services.entry(spec?.attacher ?? '', spec?.nodeName ?? '')?.nodeID ?? '';

  /** Whether an attachment that is no longer wanted must stay, because its node may still write to the volume. */
  async function isInUse(attachment: VolumeAttachment): Promise<boolean> {
    const { nodeName = '', source } = attachment.spec ?? {};
    const { uid } = attachment.metadata;
    const sinceMs = unneededSinceMs.getOrInsertComputed(uid, () => clock.monotonicMs());

    const isMounted = await queryNode(attachment);
    if (isMounted !== undefined) return isMounted;
    if (stopped.isAbandoned(nodeName)) return false;

    const nowMs = clock.monotonicMs();
    const volume = volumes.get(undefined, source?.persistentVolumeName ?? '');
    const isFenced = nowMs >= (fencedSinceMs.get(nodeName) ?? Number.POSITIVE_INFINITY) + releaseMs;
    if (isFenced && outside.detachFences(volume)) return false;

    const node = nodes.get(undefined, nodeName);
    const isHealthy = node !== undefined && readiness(node) === 'True';
    return isHealthy || nowMs < sinceMs + forceDetachMs;
  }

  /** Whether the node has the volume mounted. Undefined: it does not respond. */
  async function queryNode(attachment: VolumeAttachment): Promise<boolean | undefined> {
    const { nodeName = '', attacher } = attachment.spec ?? {};
    if (nodeHealth.get(nodeName)?.verdict === 'dead') return undefined;

    const handle = handleOf(attachment);
    try {
      const found = await context.options.driverVolumesOn?.(nodeName);
      return found?.some((volume) => volume.begun && volume.driver === attacher && volume.handle === handle) ?? false;
    } catch (error) {
      context.logger.debug({ nodeName, error }, 'failed to get the volumes in use from a node');
      return undefined;
    }
  }

  const now = () => timestamp(clock.wallMs());

  async function patchStatus(name: string, status: object, signal: AbortSignal): Promise<void> {
    await ifFound(client.patch(r.volumeAttachments, name, 'merge', { status }, { subresource: 'status', signal }));
  }

  return controller;
}

function objectRefOf(key: string) {
  return { resource: r.persistentVolumes, name: key.split('/')[1] ?? '' };
}
