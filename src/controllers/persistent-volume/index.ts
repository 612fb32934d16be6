/** Binds PVCs to volumes, triggers provisioning and expansion, and reclaims volumes whose PVC is gone. */

import { destroy } from '../../lib/removal.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { withoutCondition } from '../../machinery/objects/conditions.ts';
import { storageClassOf } from '../../machinery/objects/storage-classes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, unless } from '../../machinery/values/status.ts';
import { backupChange } from '../../machinery/volumes/backups.ts';
import { selectedNode, storageProvisioners } from '../../machinery/volumes/binding.ts';
import { podsNaming, volumesFor, volumesNaming } from '../../machinery/volumes/by-claim.ts';
import {
  localFinalizer,
  localProvisioner,
  localSize,
  localVolumeOf,
  madeWith,
  wantedSize,
} from '../../machinery/volumes/local.ts';
import { lossEvent, lossOf, volumeLost } from '../../machinery/volumes/lost.ts';
import { moveTarget } from '../../machinery/volumes/moving.ts';
import { oneNodeWarning, sharedModeOf } from '../../machinery/volumes/shared.ts';
import { cloneTarget, dataSourceOf, needsPopulator } from '../../machinery/volumes/snapshots.ts';
import type { Controller, ControllerContext, PlannedEvent } from '../context.ts';
import { controllerOf } from '../ownership.ts';
import { deleteUnchanged, objectRefOf, queueController } from '../queue-controller.ts';
import { withoutFinalizer } from '../storage-protection/plan.ts';
import { type ClaimStep, planClaim, provisionedEvent } from './claim-plan.ts';
import { localVolumeName } from './local-volume.ts';
import { claimWith, volumeWith, volumeWithout, withUsageStatus } from './partners.ts';
import { retentionChange } from './trash-retention.ts';
import { planVolume } from './volume-plan.ts';

type Claim = PersistentVolumeClaim;
type Volume = PersistentVolume;

const claimKey = (key: string) => `claim/${key}`;
const volumeKey = (name: string) => `volume/${name}`;
const selectedFor = ({ metadata }: Claim) => metadata.annotations?.[selectedNode];
/** PVCs by volume name, '' for none. */
const partnerIndex = 'partner';
/** The pause before a node that has failed is tried again. Each attempt may copy a whole volume. */
const retryMs = 30_000;

export function persistentVolumeController(context: ControllerContext): Controller {
  const { client, nodes } = context;
  const claims = context.informer(r.persistentVolumeClaims);
  const volumes = context.informer(r.persistentVolumes);
  const classes = context.informer(r.storageClasses);
  const recorder = context.recorder('persistentvolume-controller');
  // A single worker, so that two PVCs never choose the same volume.
  const controller = queueController(context, { name: 'persistent-volume-binder', concurrency: 1, keysOf, reconcile });
  const { queue } = controller;
  /** When provisioning may be tried again (monotonic time), by PVC key. */
  const retriesMs = new Map<string, number>();
  const hasNode = (name: string) => nodes.get(undefined, name) !== undefined;
  claims.addIndex(partnerIndex, ({ spec }) => [spec?.volumeName ?? '']);
  const unbound = () => claims.byIndex(partnerIndex, '');
  claims.onChange(({ type, object }) => {
    if (type === 'deleted' || object.spec?.volumeName) retriesMs.delete(keyOf(object));
    for (const claim of [object, ...companionsOf(object)]) queue.add(claimKey(keyOf(claim)));
    for (const { metadata } of volumesNaming(volumes, keyOf(object))) queue.add(volumeKey(metadata.name));
    if (object.spec?.volumeName) queue.add(volumeKey(object.spec.volumeName));
    else if (needsPopulator(object))
      for (const claim of unbound()) if (populatedBy(claim) === object) queue.add(claimKey(keyOf(claim)));
  });
  volumes.onChange(({ object: { metadata, spec, status } }) => {
    queue.add(volumeKey(metadata.name));
    const { namespace, name } = spec?.claimRef ?? {};
    if (name) queue.add(claimKey(`${namespace}/${name}`));
    for (const claim of claims.byIndex(partnerIndex, metadata.name)) queue.add(claimKey(keyOf(claim)));
    if (!name && status?.phase === 'Available') for (const claim of unbound()) queue.add(claimKey(keyOf(claim)));
    if (status?.phase === 'Bound') for (const claim of unbound()) if (dataSourceOf(claim)) queue.add(claimKey(keyOf(claim)));
  });
  classes.onChange(() => {
    for (const claim of unbound()) queue.add(claimKey(keyOf(claim)));
  });
  nodes.onChange(({ type, object }) => {
    if (type !== 'deleted') return;
    for (const volume of volumes.list()) {
      if (localVolumeOf(volume)?.node !== object.metadata.name) continue;
      const { namespace, name } = volume.spec?.claimRef ?? {};
      for (const key of [volumeKey(volume.metadata.name), claimKey(`${namespace}/${name}`)]) queue.add(key);
      const claim = name === undefined ? undefined : claims.get(namespace, name);
      const loss = lossOf(volume, (node) => node !== object.metadata.name);
      if (claim && loss) recorder.record(claim, 'Warning', volumeLost, lossEvent(volume, loss));
    }
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace, name } = keysOf(key);
    if (namespace === undefined) {
      const volume = volumes.get(undefined, name);
      if (volume) await reconcileVolume(volume, signal);
      return;
    }
    const claim = claims.get(namespace, name);
    if (!claim) return;
    const populated = populatedBy(claim);
    if (populated && selectedFor(populated) !== selectedFor(claim)) return select(claim, selectedFor(populated), signal);

    const named = claim.spec?.volumeName;
    const companions = companionsOf(claim);
    const candidates = named ? [volumes.get(undefined, named) ?? []].flat() : volumesFor(volumes, [claim, ...companions]);
    const storage = { companions, volumes: candidates, classes: classes.list(), hasNode };
    const next = planClaim(claim, storage);

    const pauseMs = (retriesMs.get(keyOf(claim)) ?? 0) - context.clock.monotonicMs();
    if (pauseMs > 0 && (next.step === 'make' || next.step === 'transfer')) return queue.addAfter(key, pauseMs);
    await take(claim, next, signal);
  }

  /** Unbound PVCs that a pod needs on the same node. */
  function companionsOf({ metadata: { name, namespace, annotations } }: Claim): Claim[] {
    const others = annotations?.[madeWith]?.split(',').filter((other) => other !== name) ?? [];
    const named = others.flatMap((other) => claims.get(namespace, other) ?? []);
    return named.filter(({ spec, metadata }) => !spec?.volumeName && !metadata.deletionTimestamp);
  }

  /** The PVC for which a volume populator has created this clone, while both are unbound. It decides the clone's node. */
  function populatedBy(clone: Claim): Claim | undefined {
    const reference = controllerOf(clone);
    const owner = reference && claims.get(clone.metadata.namespace, reference.name);
    if (!owner || owner.metadata.uid !== reference.uid || !needsPopulator(owner)) return undefined;

    const isBuiltIn = classes.get(undefined, storageClassOf(clone))?.provisioner === localProvisioner;
    return isBuiltIn && dataSourceOf(clone) && !clone.spec?.volumeName && !owner.spec?.volumeName ? owner : undefined;
  }

  async function take(claim: Claim, next: ClaimStep, signal: AbortSignal): Promise<void> {
    const { namespace = '' } = claim.metadata;
    const recordEvent = (event: PlannedEvent | undefined) =>
      event && recorder.record(claim, event.type, event.reason, event.message);
    switch (next.step) {
      case 'none':
        return;
      case 'phase': {
        const status = next.phase === 'Lost' ? { phase: next.phase } : { ...claim.status, phase: next.phase };
        if (claim.status?.phase !== next.phase) await writeStatus(r.persistentVolumeClaims, { ...claim, status }, signal);
        recordEvent(next.news);
        return;
      }
      case 'class': {
        const spec = { ...claim.spec, storageClassName: next.name };
        await client.update(r.persistentVolumeClaims, { ...claim, spec }, { namespace, signal });
        return;
      }
      case 'bind':
        return bind(claim, next.volume, signal);
      case 'make':
        // The node updates the volume once it has created it.
        await unless('AlreadyExists', client.create<Volume>(r.persistentVolumes, next.volume, { signal }));
        return;
      case 'leave': {
        const annotations = Object.fromEntries(storageProvisioners.map((name) => [name, next.provisioner]));
        const metadata = { ...claim.metadata, annotations: { ...claim.metadata.annotations, ...annotations } };
        if (!sameJson(metadata, claim.metadata)) {
          await client.update(r.persistentVolumeClaims, { ...claim, metadata }, { namespace, signal });
        }
        recordEvent(next.news);
        return;
      }
      case 'reschedule': {
        recordEvent(next.news);
        // This PVC is released last, so that an interrupted run is retried.
        for (const other of companionsOf(claim)) {
          const made = volumes.get(undefined, localVolumeName(other));
          if (made) await remove(made, signal);
          await release(other, signal);
        }
        await remove(next.volume, signal);
        return retry(claim, signal);
      }
      case 'transfer':
        return annotate(next.volume, { [moveTarget]: next.node, [cloneTarget]: next.node }, signal);
      case 'transfer-failed':
        await retry(claim, signal);
        return annotate(next.volume, { [cloneTarget]: null }, signal);
      case 'grow': {
        const patch = { metadata: { annotations: { [wantedSize]: next.size } } };
        await client.patch(r.persistentVolumes, next.volume.metadata.name, 'merge', patch, { signal });
        const conditions = [...withoutCondition(claim.status?.conditions, 'Resizing'), { type: 'Resizing', status: 'True' }];
        await writeStatus(r.persistentVolumeClaims, { ...claim, status: { ...claim.status, conditions } } as Claim, signal);
        return;
      }
      case 'grown': {
        const conditions = withoutCondition(claim.status?.conditions, 'Resizing');
        const capacity = next.volume.spec?.capacity ?? {};
        await writeStatus(r.persistentVolumeClaims, { ...claim, status: { ...claim.status, conditions, capacity } }, signal);
        recordEvent({ type: 'Normal', reason: 'VolumeResizeSuccessful', message: 'Resize volume succeeded' });
      }
    }
  }

  /** A PVC keeps its node if no pod would have the scheduler select another. A populator selects one only once. */
  async function retry(claim: Claim, signal: AbortSignal): Promise<void> {
    const awaited = populatedBy(claim) ?? claim;
    const pods = podsNaming(context.pods, keyOf(awaited));
    const isPinned = pods.length > 0 ? pods.every(({ spec }) => spec?.nodeName) : dataSourceOf(claim) !== undefined;
    if (!isPinned || !hasNode(selectedFor(claim) ?? '')) return release(awaited, signal);

    retriesMs.set(keyOf(claim), context.clock.monotonicMs() + retryMs);
  }

  async function annotate({ metadata }: Volume, annotations: object, signal: AbortSignal): Promise<void> {
    const { name, resourceVersion } = metadata;
    await client.patch(r.persistentVolumes, name, 'merge', { metadata: { resourceVersion, annotations } }, { signal });
  }

  async function select({ metadata }: Claim, node: string | undefined, signal: AbortSignal): Promise<void> {
    const { namespace = '', name, resourceVersion } = metadata;
    const patch = { metadata: { resourceVersion, annotations: { [selectedNode]: node ?? null } } };
    await client.patch(r.persistentVolumeClaims, name, 'merge', patch, { namespace, signal });
  }

  /** Lets the scheduler choose another node for the PVC. */
  async function release(claim: Claim, signal: AbortSignal): Promise<void> {
    const { [selectedNode]: _refused, [madeWith]: _others, ...annotations } = claim.metadata.annotations ?? {};
    const { namespace = '' } = claim.metadata;
    const metadata = { ...claim.metadata, annotations };
    await client.update(r.persistentVolumeClaims, { ...claim, metadata }, { namespace, signal });
  }

  /** The volume's claimRef is written first. No other PVC can then take it, and an interrupted binding is completed later. */
  async function bind(claim: Claim, found: Volume, signal: AbortSignal): Promise<void> {
    const taken = volumeWith(found, claim);
    const volume = taken ? await client.update(r.persistentVolumes, taken, { signal }) : found;
    // A pod is waiting for the PVC.
    const [bound] = await Promise.all([
      completeClaim(claim, volume, signal),
      volume.status?.phase === 'Bound' || writeStatus(r.persistentVolumes, { ...volume, status: { phase: 'Bound' } }, signal),
    ]);
    if (bound.status?.phase === 'Bound') {
      const measured = withUsageStatus(bound, volume);
      if (measured) await writeStatus(r.persistentVolumeClaims, measured, signal);
      return;
    }
    const { accessModes = [], capacity = {}, volumeAttributesClassName: attributes } = volume.spec ?? {};
    const current = attributes ? { currentVolumeAttributesClassName: attributes } : {};
    const status = { phase: 'Bound', accessModes, capacity, ...current };
    await writeStatus(r.persistentVolumeClaims, { ...bound, status }, signal);
  }

  /** The events depend on this write alone: once the PVC names its volume, a retry does not report them. */
  async function completeClaim(claim: Claim, volume: Volume, signal: AbortSignal): Promise<Claim> {
    const completed = claimWith(claim, volume);
    if (!completed) return claim;
    const written = await client.update(r.persistentVolumeClaims, completed, { namespace: claim.metadata.namespace, signal });

    const event = provisionedEvent(claim, volume);
    if (event) recorder.record(claim, event.type, event.reason, event.message);
    const mode = event && sharedModeOf(claim);
    if (mode) recorder.record(claim, 'Warning', 'SharedOnOneNode', oneNodeWarning(mode, storageClassOf(claim)));
    return written;
  }

  async function reconcileVolume(volume: Volume, signal: AbortSignal): Promise<void> {
    const grown = withCapacity(volume);
    if (grown) {
      await client.update(r.persistentVolumes, grown, { signal });
      return;
    }
    const claim = await claimOf(volume, signal);
    const storageClass = classes.get(undefined, storageClassOf(volume));
    const annotations =
      (claim && backupChange(volume, claim, context.options.backsUpAllVolumes)) ??
      retentionChange(volume, claim, storageClass, context.options.trashRetention);
    if (annotations) return annotate(volume, annotations, signal);
    const next = planVolume(volume, claim, hasNode);
    switch (next.step) {
      case 'none':
        return;
      case 'phase': {
        const { phase, news } = next;
        const why = news ? { reason: news.reason, message: news.message } : {};
        await writeStatus(r.persistentVolumes, { ...volume, status: { phase, ...why } }, signal);
        if (news) recorder.record(volume, news.type, news.reason, news.message);
        return;
      }
      case 'delete': {
        const { namespace, name, uid } = volume.spec?.claimRef ?? {};
        // Otherwise the volume was never bound.
        if (claim || !uid) return remove(volume, signal);
        const reason = { type: 'object-deleted', kind: 'PersistentVolumeClaim', name: `${namespace}/${name}` } as const;
        return destroy(`persistentvolumes/${volume.metadata.name}`, { reason, logger: context.logger }, () =>
          remove(volume, signal),
        );
      }
      case 'unbind':
        await client.update(r.persistentVolumes, volumeWithout(volume), { signal });
        return;
      case 'forget':
        await client.update(r.persistentVolumes, withoutFinalizer(volume, localFinalizer), { signal });
    }
  }

  /** Reads the PVC from the API before concluding that it is gone, since the cache may be stale and data may be deleted. */
  async function claimOf({ spec }: Volume, signal: AbortSignal): Promise<Claim | undefined> {
    const { namespace = '', name = '', uid } = spec?.claimRef ?? {};
    if (!uid) return undefined;
    const known = claims.get(namespace, name);
    if (known?.metadata.uid === uid) return known;
    const found = await ifFound(client.get(r.persistentVolumeClaims, name, { namespace, signal }));
    return found?.metadata.uid === uid ? found : undefined;
  }

  async function remove(volume: Volume, signal: AbortSignal): Promise<void> {
    await ifFound(deleteUnchanged(client, r.persistentVolumes, volume, { signal }));
  }

  function writeStatus<T extends KubeObject>(resource: r.Resource<T>, object: T, signal: AbortSignal): Promise<T> {
    return client.update(resource, object, { subresource: 'status', signal });
  }

  return controller;
}

/** Updates the capacity after the node has expanded a volume. */
function withCapacity(volume: Volume): Volume | undefined {
  const { [wantedSize]: wanted, [localSize]: size, ...annotations } = volume.metadata.annotations ?? {};
  if (!wanted || !size || quantityValue(wanted) > Number(size)) return undefined;
  const metadata = { ...volume.metadata, annotations: { ...annotations, [localSize]: size } };
  return { ...volume, metadata, spec: { ...volume.spec, capacity: { storage: wanted } } };
}

function keysOf(key: string) {
  const [of, ...rest] = key.split('/');
  return objectRefOf(of === 'claim' ? r.persistentVolumeClaims : r.persistentVolumes, rest.join('/'));
}
