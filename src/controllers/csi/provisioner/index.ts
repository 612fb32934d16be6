/** Provisions CSI volumes for PVCs, and deletes released ones. */

import { errorMessage } from '../../../lib/errors.ts';
import { destroy } from '../../../lib/removal.ts';
import { keyOf, splitKey } from '../../../machinery/client/informer.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  VolumeAttributesClass,
} from '../../../machinery/kinds/kind-types.ts';
import { storageClassOf, waitsForPod } from '../../../machinery/objects/storage-classes.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { ifFound, isReason, unless } from '../../../machinery/values/status.ts';
import { modeOf, selectedNode, storageProvisioners } from '../../../machinery/volumes/binding.ts';
import { dataSourceOf, snapshotGroup, volumeSnapshotContents, volumeSnapshots } from '../../../machinery/volumes/snapshots.ts';
import { controllerCapabilities } from '../../../protocols/csi/calls.ts';
import { GrpcError, isGrpcError, isUncertain } from '../../../protocols/grpc/grpc-error.ts';
import type { Controller, ControllerContext } from '../../context.ts';
import { objectRefOf, queueController } from '../../queue-controller.ts';
import { secretIn } from '../../secret-refs.ts';
import { withoutFinalizer } from '../../storage-protection/plan.ts';
import { can, type DriverServices, rediscoverMs, type Service } from '../driver-service.ts';
import { cannotModify, otherDriver } from '../modifier/plan.ts';
import { claimParameters, inSameDir, refusesClaimParameters } from './claim-directories.ts';
import {
  defaultFsType,
  deletionSecret,
  isOnlyRead,
  isReleased,
  needsVolume,
  provisionerFinalizer,
  requestFor,
  settingsOf,
  type VolumePlan,
  volumeFor,
  volumeNameOf,
  whyUseless,
} from './plan.ts';
import { handleOfSnapshot } from './snapshot-source.ts';
import { topologyRequirementsFor } from './topology.ts';

const claimPrefix = 'claim/';
const volumePrefix = 'volume/';

export function csiProvisioner(context: ControllerContext, services: DriverServices): Controller {
  const { client, nodes } = context;
  const claims = context.informer(r.persistentVolumeClaims);
  const volumes = context.informer(r.persistentVolumes);
  const classes = context.informer(r.storageClasses);
  const drivers = context.informer(r.csiDrivers);
  const attachments = context.informer(r.volumeAttachments);
  const recorder = context.recorder('csi-provisioner');
  const controller = queueController(context, { name: 'csi-provisioner', concurrency: 8, keysOf, reconcile });
  const { queue } = controller;
  /** PVCs with an unconfirmed CreateVolume call. If the PVC is deleted meanwhile, the volume must not leak. */
  const begun = new Map<string, PersistentVolumeClaim>();
  claims.onChange(({ type, object }) => {
    if (type !== 'deleted' && isWaiting(object)) queue.add(`${claimPrefix}${keyOf(object)}`);
  });
  volumes.onChange(({ type, object }) => {
    if (type !== 'deleted' && object.metadata.finalizers?.includes(provisionerFinalizer))
      queue.add(`${volumePrefix}${object.metadata.name}`);
  });
  attachments.onChange(({ type, object }) => {
    if (type === 'deleted') queue.add(`${volumePrefix}${object.spec?.source?.persistentVolumeName}`);
  });
  // A driver has registered or moved.
  context.informer(r.csiNodes).onChange(() => {
    for (const claim of claims.list()) if (isWaiting(claim)) queue.add(`${claimPrefix}${keyOf(claim)}`);
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    if (key.startsWith(volumePrefix)) {
      const volume = volumes.get(undefined, key.slice(volumePrefix.length));
      if (volume?.metadata.finalizers?.includes(provisionerFinalizer)) await end(volume, signal);
      return;
    }
    const { namespace, name } = splitKey(key.slice(claimPrefix.length));
    const present = claims.get(namespace, name);
    const claim = begun.get(key) ?? present;
    if (!claim || !(begun.has(key) || isWaiting(claim))) return;
    const storageClass = classes.get(undefined, storageClassOf(claim));
    const node = claim.metadata.annotations?.[selectedNode];
    if (!storageClass || (waitsForPod(storageClass) && !node)) return;
    const driver = storageClass.provisioner;
    if (services.nodesOf(driver).length === 0) return;
    try {
      const service = await services.find(driver, { unless: 'csi-provisioner', near: node });
      if (service && can(service, 'createDelete')) {
        await make(claim, storageClass, service, signal);
        begun.delete(key);
        // A new PVC with the same name still needs its volume.
        if (present && present.metadata.uid !== claim.metadata.uid) queue.add(key);
      } else queue.addAfter(key, rediscoverMs);
    } catch (error) {
      signal.throwIfAborted();
      if (isReason(error, 'Conflict')) throw error;
      if (isUncertain(error)) begun.set(key, claim);
      else if (isGrpcError(error)) begun.delete(key);
      const message = `failed to provision volume with StorageClass "${storageClass.metadata.name}": ${errorMessage(error)}`;
      recorder.record(claim, 'Warning', 'ProvisioningFailed', message);
      // Another node may have capacity.
      if (node && waitsForPod(storageClass) && isGrpcError(error, 'ResourceExhausted')) return reschedule(claim, signal);
      throw error;
    }
  }

  async function make(
    claim: PersistentVolumeClaim,
    storageClass: StorageClass,
    service: Service,
    signal: AbortSignal,
  ): Promise<void> {
    const name = volumeNameOf(claim);
    if (volumes.get(undefined, name)) return;
    if (claim.spec?.selector) throw new Error('claim Selector is not supported');
    const settings = settingsOf(storageClass, claim);
    if (!settings.fsType && can(service, 'publish')) settings.fsType = defaultFsType(drivers.get(undefined, service.driver));
    const hasMultiWriter = service.abilities.has(controllerCapabilities.singleNodeMultiWriter);
    const entryOf = (node: string) => services.entry(service.driver, node);
    const chosen = claim.metadata.annotations?.[selectedNode];
    const requirements = service.hasTopology
      ? topologyRequirementsFor(claim, chosen, { storageClass, nodes: nodes.list(), entryOf })
      : undefined;
    const source = await sourceOf(claim, service, signal);
    const attributes = await attributesOf(claim, service, signal);
    const isReadOnly = can(service, 'publishReadonly') && isOnlyRead(claim);
    const plan = { claim, storageClass, settings, requirements, source, hasMultiWriter, attributes, isReadOnly };
    const about = `External provisioner is provisioning volume for claim "${keyOf(claim)}"`;
    recorder.record(claim, 'Normal', 'Provisioning', about);
    const secrets = await services.secret(settings.provisioner, signal);
    const send = (parameters: Record<string, string>) => {
      const request = requestFor({ ...plan, settings: { ...settings, parameters } }, secrets);
      return services.call(service, 'csi.v1.Controller/CreateVolume', request);
    };
    const { volume } = await send({ ...settings.parameters, ...claimParameters(claim) }).catch((error: unknown) => {
      if (refusesClaimParameters(error, settings.parameters)) return send(settings.parameters);
      throw error;
    });
    if (!volume?.volumeId) throw new Error('the CSI driver returned a volume without an ID');
    const why = whyUseless(volume, plan);
    // A volume that already has a PV is in use, whatever the driver returns on a retry.
    if (why && !(await ifFound(client.get(r.persistentVolumes, name, { signal })))) {
      await services.call(service, 'csi.v1.Controller/DeleteVolume', { volumeId: volume.volumeId, secrets });
      throw new GrpcError('OutOfRange', why);
    }
    await unless('AlreadyExists', client.create(r.persistentVolumes, volumeFor(plan, volume, service.driver), { signal }));
    recorder.record(claim, 'Normal', 'ProvisioningSucceeded', `Successfully provisioned volume ${name}`);
  }

  /** The content source. Rejects with an Error if it cannot be copied. */
  async function sourceOf(claim: PersistentVolumeClaim, service: Service, signal: AbortSignal): Promise<VolumePlan['source']> {
    const source = dataSourceOf(claim);
    if (!source) return undefined;
    const { namespace = '' } = claim.metadata;
    if (source.kind === volumeSnapshots.kind && source.apiGroup === snapshotGroup) {
      if (!can(service, 'snapshots')) throw new Error(`driver ${service.driver} does not support snapshots`);
      const snapshot = await client.get(volumeSnapshots, source.name, { namespace, signal });
      const contentName = snapshot.status?.boundVolumeSnapshotContentName;
      const content = contentName ? await client.get(volumeSnapshotContents, contentName, { signal }) : undefined;
      return { snapshot: { snapshotId: handleOfSnapshot({ claim, snapshot, content, driver: service.driver }) } };
    }
    if (source.kind !== 'PersistentVolumeClaim' || source.apiGroup)
      throw new Error(`a dataSource of kind ${source.kind} is not supported`);
    if (!can(service, 'clone')) throw new Error(`driver ${service.driver} does not support volume cloning`);
    const from = claims.get(namespace, source.name);
    const original = volumes.get(undefined, from?.spec?.volumeName ?? '');
    const csi = original?.spec?.csi;
    // A PVC can name anyone's volume. Only the volume says whose it is.
    if (csi?.driver !== service.driver || original?.spec?.claimRef?.uid !== from?.metadata.uid)
      throw new Error(`PVC ${source.name} is not bound to a volume of driver ${service.driver}`);
    if (modeOf(original!) !== modeOf(claim)) throw new Error(`PVC ${source.name} has volumeMode ${modeOf(original!)}`);
    return { volume: { volumeId: csi.volumeHandle } };
  }

  /** Rejects with an Error if the driver cannot apply the PVC's attributes. */
  async function attributesOf(
    { spec }: PersistentVolumeClaim,
    service: Service,
    signal: AbortSignal,
  ): Promise<VolumeAttributesClass | undefined> {
    const name = spec?.volumeAttributesClassName;
    if (!name) return undefined;
    if (!can(service, 'modify')) throw new Error(cannotModify);
    const found = await client.get(r.volumeAttributesClasses, name, { signal });
    if (found.driverName !== service.driver) throw new Error(otherDriver(found, service.driver));
    return found;
  }

  async function reschedule({ metadata }: PersistentVolumeClaim, signal: AbortSignal): Promise<void> {
    const { name, namespace = '', uid, resourceVersion } = metadata;
    const patch = { metadata: { uid, resourceVersion, annotations: { [selectedNode]: null } } };
    await ifFound(client.patch(r.persistentVolumeClaims, name, 'merge', patch, { namespace, signal }));
  }

  async function end(volume: PersistentVolume, signal: AbortSignal): Promise<void> {
    const { name, uid = '', deletionTimestamp } = volume.metadata;
    const { csi, persistentVolumeReclaimPolicy: policy } = volume.spec ?? {};
    if (isReleased(volume)) {
      // Deleting the last attachment requeues the volume.
      if (attachments.list().some(({ spec }) => spec?.source?.persistentVolumeName === name)) return;
      const contents = await ifFound(client.list(volumeSnapshotContents, { signal }));
      if (contents?.items.some((content) => needsVolume(content, volume))) {
        return queue.addAfter(`${volumePrefix}${name}`, rediscoverMs);
      }
      const other = inSameDir(volume, volumes.list());
      if (other) {
        const why = `the driver stores it in the same directory as volume "${other.metadata.name}", which is still needed`;
        recorder.record(volume, 'Warning', 'VolumeFailedDelete', why);
        return queue.addAfter(`${volumePrefix}${name}`, rediscoverMs);
      }
      try {
        const service = await services.find(csi!.driver, { unless: 'csi-provisioner', near: services.nodeNear(volume) });
        if (!service) return queue.addAfter(`${volumePrefix}${name}`, rediscoverMs);
        // The Secret may be gone with the PVC's namespace. Most drivers do not need it to delete.
        const secrets = (await ifFound(services.secret(secretIn(volume, deletionSecret), signal))) ?? {};
        // The cache may be stale: the policy may now be Retain, or the volume bound again. That update requeues the key.
        const current = await ifFound(client.get(r.persistentVolumes, name, { signal }));
        if (current?.metadata.uid !== uid || !isReleased(current) || !sameJson(current.spec, volume.spec)) return;
        const { namespace, name: claim } = volume.spec?.claimRef ?? {};
        const reason = { type: 'object-deleted', kind: 'PersistentVolumeClaim', name: `${namespace}/${claim}` } as const;
        await destroy(`volume ${csi!.volumeHandle} of ${csi!.driver}`, { reason, logger: context.logger }, () =>
          services.call(service, 'csi.v1.Controller/DeleteVolume', { volumeId: csi!.volumeHandle, secrets }),
        );
      } catch (error) {
        signal.throwIfAborted();
        if (!isUncertain(error)) recorder.record(volume, 'Warning', 'VolumeFailedDelete', errorMessage(error));
        throw error;
      }
      await ifFound(client.delete(r.persistentVolumes, name, { preconditions: { uid }, signal }));
    } else if (!deletionTimestamp || policy === 'Delete') return;
    else if (await services.sideCars.serves(csi?.driver ?? '', 'csi-provisioner')) return;
    const now = await ifFound(client.get(r.persistentVolumes, name, { signal }));
    if (now?.metadata.uid === uid)
      await ifFound(client.update(r.persistentVolumes, withoutFinalizer(now, provisionerFinalizer), { signal }));
  }

  return controller;
}

/** An unbound PVC that the binder leaves to external provisioners. */
function isWaiting({ metadata, spec }: PersistentVolumeClaim): boolean {
  return !spec?.volumeName && !metadata.deletionTimestamp && metadata.annotations?.[storageProvisioners[0]] !== undefined;
}

function keysOf(key: string) {
  if (key.startsWith(volumePrefix)) return { resource: r.persistentVolumes, name: key.slice(volumePrefix.length) };
  return objectRefOf(r.persistentVolumeClaims, key.slice(claimPrefix.length));
}
