/** Modifies CSI volumes whose PVCs request another VolumeAttributesClass. */

import { errorMessage } from '../../../lib/errors.ts';
import { keyOf } from '../../../machinery/client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim, VolumeAttributesClass } from '../../../machinery/kinds/kind-types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { isGrpcError } from '../../../protocols/grpc/grpc-error.ts';
import type { Controller, ControllerContext } from '../../context.ts';
import { objectController } from '../../queue-controller.ts';
import { secretIn } from '../../secret-refs.ts';
import { type ClaimStatusUpdate, updateClaimStatus } from '../claim-status.ts';
import { can, type DriverServices, rediscoverMs, type Service } from '../driver-service.ts';
import { cannotModify, isChanging, modifySecret, whyNotModified } from './plan.ts';

/** Retry delay after a refusal. A different or previously missing class is tried at once. */
const refusedMs = 300_000;
const modifying = 'ModifyingVolume';
const failed = 'ModifyVolumeError';
const progress = (status: string, target: string) => ({
  modifyVolumeStatus: { status, targetVolumeAttributesClassName: target },
});

export function csiModifier(context: ControllerContext, services: DriverServices): Controller {
  const { client } = context;
  const claims = context.informer(r.persistentVolumeClaims);
  const volumes = context.informer(r.persistentVolumes);
  const classes = context.informer(r.volumeAttributesClasses);
  const recorder = context.recorder('csi-modifier');
  const controller = objectController(context, r.persistentVolumeClaims, { name: 'csi-modifier', concurrency: 4, reconcile });
  const { queue } = controller;
  claims.onChange(({ type, object, previous }) => {
    const isNew = object.spec?.volumeAttributesClassName !== previous?.spec?.volumeAttributesClassName;
    const isBound = object.status?.phase !== previous?.status?.phase;
    if (type !== 'deleted' && (isNew || isBound) && isChanging(object)) queue.add(keyOf(object));
  });
  classes.onChange(({ type, object }) => {
    if (type !== 'added') return;
    for (const claim of claims.list()) {
      if (claim.spec?.volumeAttributesClassName === object.metadata.name && isChanging(claim)) queue.add(keyOf(claim));
    }
  });

  async function reconcile(claim: PersistentVolumeClaim, signal: AbortSignal, key: string): Promise<void> {
    if (!isChanging(claim)) return;
    const volume = volumes.get(undefined, claim.spec?.volumeName ?? '');
    const driver = volume?.spec?.csi?.driver ?? '';
    if (!volume || (await services.sideCars.serves(driver, 'csi-resizer'))) return queue.addAfter(key, rediscoverMs);
    const wanted = classes.get(undefined, claim.spec!.volumeAttributesClassName!);
    const why = whyNotModified(claim, volume, wanted);
    if (why) return giveUp(claim, why, signal);
    const service = await services.find(driver, { near: services.nodeNear(volume) });
    if (!service) return queue.addAfter(key, rediscoverMs);
    if (!can(service, 'modify')) return giveUp(claim, cannotModify, signal);
    return modify(claim, volume, wanted!, service, signal);
  }

  async function giveUp(claim: PersistentVolumeClaim, why: string, signal: AbortSignal): Promise<void> {
    const present = claim.status?.modifyVolumeStatus;
    if (present?.status !== 'Pending') {
      // Keep the target of a modification that has already started.
      const target = present?.targetVolumeAttributesClassName ?? claim.spec!.volumeAttributesClassName!;
      await updateStatus(claim, { fields: progress('Pending', target) }, signal);
    }
    recorder.record(claim, 'Warning', 'VolumeModifyFailed', why);
    queue.addAfter(keyOf(claim), refusedMs);
  }

  async function modify(
    claim: PersistentVolumeClaim,
    volume: PersistentVolume,
    { metadata: { name }, parameters = {} }: VolumeAttributesClass,
    service: Service,
    signal: AbortSignal,
  ): Promise<void> {
    const message = 'ModifyVolume operation in progress.';
    await updateStatus(claim, { fields: progress('InProgress', name), condition: { type: modifying, message } }, signal);
    const about = `volume ${claim.metadata.name} with vac ${name}`;
    recorder.record(claim, 'Normal', 'VolumeModify', `external resizer is modifying ${about}`);
    try {
      await services.call(service, 'csi.v1.Controller/ControllerModifyVolume', {
        volumeId: volume.spec!.csi!.volumeHandle,
        secrets: await services.secret(secretIn(volume, modifySecret), signal),
        mutableParameters: parameters,
      });
    } catch (error) {
      signal.throwIfAborted();
      const why = errorMessage(error);
      const condition = { type: failed, message: `ModifyVolume failed with error: ${why}. Waiting for retry.` };
      const isRefused = isGrpcError(error, 'InvalidArgument');
      await updateStatus(claim, { fields: progress(isRefused ? 'Infeasible' : 'InProgress', name), condition }, signal);
      recorder.record(claim, 'Warning', 'VolumeModifyFailed', why);
      if (!isRefused) throw error;
      queue.addAfter(keyOf(claim), refusedMs);
      return;
    }
    // Write the volume first: a PVC that has the class counts as done.
    const patch = { spec: { volumeAttributesClassName: name } };
    await client.patch(r.persistentVolumes, volume.metadata.name, 'merge', patch, { signal });
    await updateStatus(claim, { fields: { currentVolumeAttributesClassName: name, modifyVolumeStatus: undefined } }, signal);
    recorder.record(claim, 'Normal', 'VolumeModifySuccessful', `external resizer modified ${about} successfully`);
  }

  const updateStatus = (claim: PersistentVolumeClaim, update: Omit<ClaimStatusUpdate, 'types'>, signal: AbortSignal) =>
    updateClaimStatus(context, claim, { ...update, types: [modifying, failed] }, signal);

  return controller;
}
