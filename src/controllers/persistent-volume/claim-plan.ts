/** Plans the next step for a PVC. Pure. Source: Kubernetes documentation, "Persistent Volumes"; its events and messages. */

import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../machinery/kinds/kind-types.ts';
import { defaultClassOf, namesNoClass, storageClassOf, waitsForPod } from '../../machinery/objects/storage-classes.ts';
import { compareQuantities } from '../../machinery/values/quantity.ts';
import { fittingVolumes, isBound, isReservedForClaim, mismatch, selectedNode } from '../../machinery/volumes/binding.ts';
import { isAwaitingBackup, isProvisioned, localProvisioner, localVolumeOf, wantedSize } from '../../machinery/volumes/local.ts';
import { lossOf } from '../../machinery/volumes/lost.ts';
import { sharedModeOf } from '../../machinery/volumes/shared.ts';
import { dataSourceOf, isUnboundClone, needsPopulator, sourceVolume } from '../../machinery/volumes/snapshots.ts';
import type { PlannedEvent } from '../context.ts';
import { transferOf } from './clone-plan.ts';
import { localVolumeFor, localVolumeName, whyNotLocal } from './local-volume.ts';

export type ClaimStep =
  | { step: 'none' }
  | { step: 'phase'; phase: 'Pending' | 'Lost'; news?: PlannedEvent }
  /** The PVC has no StorageClass, and a default one now exists. */
  | { step: 'class'; name: string }
  | { step: 'bind'; volume: PersistentVolume }
  | { step: 'make'; volume: ReturnType<typeof localVolumeFor> }
  /** Another provisioner creates the volume. */
  | { step: 'leave'; provisioner: string; news: PlannedEvent }
  /** The node could not create the volume, so the scheduler must choose another. */
  | { step: 'reschedule'; volume: PersistentVolume; news: PlannedEvent }
  /** Moves a new clone to the selected node. */
  | { step: 'transfer'; volume: PersistentVolume; node: string }
  /** The clone is kept for the next attempt, since its source may be gone. */
  | { step: 'transfer-failed'; volume: PersistentVolume }
  | { step: 'grow'; volume: PersistentVolume; size: string }
  | { step: 'grown'; volume: PersistentVolume };

export interface Storage {
  /** Unbound PVCs that a pod needs on the same node as this one. */
  companions: readonly PersistentVolumeClaim[];
  /** The volume that the PVC names suffices; otherwise those that `volumesFor` finds for it and its companions. */
  volumes: readonly PersistentVolume[];
  classes: readonly StorageClass[];
  hasNode: (name: string) => boolean;
}

export function planClaim(claim: PersistentVolumeClaim, storage: Storage): ClaimStep {
  if (isBound(claim)) return planBound(claim, storage);
  if (claim.metadata.deletionTimestamp) return { step: 'none' };
  const named = claim.spec?.volumeName;
  return named ? planNamed(claim, named, storage) : planFree(claim, storage);
}

const lost = (reason: string, message: string): ClaimStep => ({ step: 'phase', phase: 'Lost', news: warning(reason, message) });
const warning = (reason: string, message: string): PlannedEvent => ({ type: 'Warning', reason, message });
const pending = (type: PlannedEvent['type'], reason: string, message: string): ClaimStep => ({
  step: 'phase',
  phase: 'Pending',
  news: { type, reason, message },
});

function planBound(claim: PersistentVolumeClaim, { volumes }: Storage): ClaimStep {
  const volume = volumes.find(({ metadata }) => metadata.name === claim.spec?.volumeName);
  if (!volume) return lost('ClaimLost', 'Bound claim has lost its PersistentVolume. Data on the volume is lost!');
  if (volume.spec?.claimRef && !isReservedForClaim(volume, claim)) {
    return lost('ClaimMisbound', 'Two claims are bound to the same volume, this one is bound incorrectly');
  }
  return planSize(claim, volume) ?? { step: 'bind', volume };
}

/** Only local volumes are expanded here; others by their provisioner. */
function planSize({ spec, status }: PersistentVolumeClaim, volume: PersistentVolume): ClaimStep | undefined {
  const wanted = spec?.resources?.requests?.storage;
  if (!localVolumeOf(volume) || !isProvisioned(volume) || !wanted || status?.phase !== 'Bound') return undefined;
  const has = volume.spec?.capacity?.storage ?? '0';
  const requested = volume.metadata.annotations?.[wantedSize];
  if (compareQuantities(wanted, has) > 0) {
    return requested === wanted ? { step: 'none' } : { step: 'grow', volume, size: wanted };
  }
  return compareQuantities(has, status.capacity?.storage ?? '0') > 0 ? { step: 'grown', volume } : undefined;
}

function planNamed(claim: PersistentVolumeClaim, name: string, { volumes }: Storage): ClaimStep {
  const volume = volumes.find(({ metadata }) => metadata.name === name);
  if (!volume) return pending('Normal', 'FailedBinding', `volume "${name}" does not exist`);
  if (volume.metadata.deletionTimestamp) return pending('Warning', 'FailedBinding', `volume "${name}" is being deleted`);
  if (volume.spec?.claimRef && !isReservedForClaim(volume, claim)) {
    return pending('Warning', 'FailedBinding', `volume "${name}" already bound to a different claim.`);
  }
  const why = mismatch(volume, claim);
  if (why) return pending('Warning', 'VolumeMismatch', `Cannot bind to requested volume "${name}": ${why}`);
  return localVolumeOf(volume) && !isProvisioned(volume) ? { step: 'phase', phase: 'Pending' } : { step: 'bind', volume };
}

function planFree(claim: PersistentVolumeClaim, storage: Storage): ClaimStep {
  const { companions, volumes, classes, hasNode } = storage;
  if (namesNoClass(claim)) {
    const found = defaultClassOf(classes);
    if (found) return { step: 'class', name: found.metadata.name };
  }
  const className = storageClassOf(claim);
  const storageClass = classes.find(({ metadata }) => metadata.name === className);
  const node = claim.metadata.annotations?.[selectedNode];
  const waits = waitsForPod(storageClass);
  const kept = volumes.filter((volume) => isReservedForClaim(volume, claim) && !isAwaitingBackup(volume));
  // For a PVC that waits for its pod, the scheduler picks a free volume: one picked here might be unreachable from the node.
  const [volume] = fittingVolumes(claim, waits ? kept : volumes).sort((a, b) => bindingRank(a) - bindingRank(b));
  if (volume && localVolumeOf(volume) && !isProvisioned(volume)) return planMaking(volume, className, hasNode);
  const transfer = volume && isUnboundClone(volume) && planTransfer(volume, node, storage);
  if (transfer) return transfer;
  // Binding on a node without space for the companions would make the pod unschedulable.
  if (volume && companions.some((other) => !hasOwnVolume(other, volumes))) return { step: 'none' };
  if (volume) return { step: 'bind', volume };
  if (waits && !node) return pending('Normal', 'WaitForFirstConsumer', 'waiting for first consumer to be created before binding');
  if (className === '') {
    const message = 'no persistent volumes available for this claim and no storage class is set';
    return pending('Normal', 'FailedBinding', message);
  }
  if (!storageClass) {
    return pending('Warning', 'ProvisioningFailed', `storageclass.storage.k8s.io "${className}" not found`);
  }
  return planProvisioning(claim, storageClass, node, storage);
}

/** Reserved volumes come first. Those with more access modes are saved for the PVCs that need them. */
const bindingRank = ({ spec }: PersistentVolume) => (spec?.claimRef ? 0 : (spec?.accessModes?.length ?? 0));

function hasOwnVolume(claim: PersistentVolumeClaim, volumes: readonly PersistentVolume[]): boolean {
  return volumes.some(
    (volume) => isReservedForClaim(volume, claim) && isProvisioned(volume) && !volume.metadata.deletionTimestamp,
  );
}

function planProvisioning(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  node: string | undefined,
  { volumes }: Storage,
): ClaimStep {
  const { provisioner } = storageClass;
  if (provisioner === 'kubernetes.io/no-provisioner') {
    const message = 'no volume plugin matched name: kubernetes.io/no-provisioner';
    return pending('Warning', 'ProvisioningFailed', message);
  }
  if (provisioner !== localProvisioner) {
    const message = `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the system administrator. If volume creation is delayed, please verify that the provisioner is running and correctly registered.`;
    return { step: 'leave', provisioner, news: { type: 'Normal', reason: 'ExternalProvisioning', message } };
  }

  if (needsPopulator(claim)) {
    const { kind, name } = dataSourceOf(claim)!;
    return pending('Normal', 'Provisioning', `Waiting for the volume populator of ${kind} "${name}" to provide the volume`);
  }

  const mode = sharedModeOf(claim);
  // The scheduler no longer looks for volumes once it has selected a node.
  const networked = mode && !dataSourceOf(claim) && fittingVolumes(claim, volumes).find(({ spec }) => !spec?.nodeAffinity);
  if (networked) return { step: 'bind', volume: networked };

  const original = sourceVolume(claim, volumes);
  const why = whyNotLocal(claim, storageClass, original);
  if (why) return pending('Warning', 'ProvisioningFailed', failed(storageClass.metadata.name, why));
  return { step: 'make', volume: localVolumeFor(claim, storageClass, node ?? '', original) };
}

/** The step for a PVC whose node has not created the volume yet. */
function planMaking(volume: PersistentVolume, className: string, hasNode: Storage['hasNode']): ClaimStep {
  const { phase, message = '' } = volume.status ?? {};
  const { node = '' } = localVolumeOf(volume) ?? {};
  const isGone = !hasNode(node);
  if (phase !== 'Failed' && !isGone) {
    if (!isUnboundClone(volume)) return { step: 'phase', phase: 'Pending' };
    return pending('Normal', 'Provisioning', `Waiting for node ${node}, which has the data source, to clone it`);
  }

  const why = isGone ? `node "${node}" no longer exists` : message;
  return { step: 'reschedule', volume, news: warning('ProvisioningFailed', failed(className, why)) };
}

/** Undefined when the clone can be bound. */
function planTransfer(volume: PersistentVolume, node: string | undefined, { hasNode }: Storage): ClaimStep | undefined {
  const loss = lossOf(volume, hasNode);
  if (loss) return { step: 'reschedule', volume, news: warning('ProvisioningFailed', `The clone ${loss}`) };
  if (node === undefined) return { step: 'phase', phase: 'Pending' };
  if (!hasNode(node)) return undefined;

  switch (transferOf(volume, node)) {
    case 'due':
      return { step: 'transfer', volume, node };
    case 'running':
      return pending('Normal', 'Provisioning', `Copying the clone from node ${localVolumeOf(volume)?.node} to ${node}`);
    case 'failed':
      return { step: 'transfer-failed', volume };
    case 'done':
      return undefined;
  }
}

const failed = (className: string, why: string) => `failed to provision volume with StorageClass "${className}": ${why}`;

/** The event when a PVC gets the volume provisioned for it. */
export function provisionedEvent(claim: PersistentVolumeClaim, volume: PersistentVolume): PlannedEvent | undefined {
  if (claim.spec?.volumeName || !localVolumeOf(volume) || volume.metadata.name !== localVolumeName(claim)) return undefined;
  const message = `Successfully provisioned volume ${volume.metadata.name} using ${localProvisioner}`;
  return { type: 'Normal', reason: 'ProvisioningSucceeded', message };
}
