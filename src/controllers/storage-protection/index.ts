/**
 * Removes protection finalizers from terminating storage objects that are no longer in use. Also records since when no pod
 * references a PVC, so that forgotten ones can be found.
 */

import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume, PersistentVolumeClaim, VolumeAttributesClass } from '../../machinery/kinds/kind-types.ts';
import { attributesClassProtection, claimProtection, volumeProtection } from '../../machinery/objects/finalizers.ts';
import { attributesClassesOf } from '../../machinery/objects/storage-classes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { podsNaming } from '../../machinery/volumes/by-claim.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { isKeptBy, mayGo, references, useOf, uses, withoutFinalizer } from './plan.ts';

const concurrency = 2;

export function claimProtectionController(context: ControllerContext): Controller {
  const { client, pods, clock } = context;
  const controller = objectController(context, r.persistentVolumeClaims, {
    name: 'pvc-protection',
    concurrency,
    wants: () => true,
    reconcile,
  });
  /** The latest pod list, as the keys of the PVCs in use. */
  let listed: { namespace: string; revision: number; used: ReadonlySet<string> } | undefined;
  pods.onChange(({ object }) => {
    for (const key of claimKeysOf(object)) controller.queue.add(key);
  });

  async function reconcile(claim: PersistentVolumeClaim, signal: AbortSignal, key: string): Promise<void> {
    if (!isKeptBy(claimProtection, claim)) return updateUseCondition(key, claim, signal);
    if (podsNaming(pods, key).some((pod) => uses(pod, key))) return;
    // A pod may just have been bound, which the cache does not show yet.
    if (await isUsedSinceDeletion(claim, signal)) return controller.queue.addAfter(key, recheckMs);
    await ifFound(client.update(r.persistentVolumeClaims, withoutFinalizer(claim, claimProtection), { signal }));
  }

  /** A namespace's PVCs are often deleted together. One pod list covers all that were deleted before it. */
  async function isUsedSinceDeletion(claim: PersistentVolumeClaim, signal: AbortSignal): Promise<boolean> {
    const { namespace = '', resourceVersion } = claim.metadata;
    const hasResponse = listed?.namespace === namespace && listed.revision >= Number(resourceVersion);
    if (hasResponse && !listed?.used.has(keyOf(claim))) return false;
    const list = await client.list(r.pods, { namespace, signal });
    const used = new Set(list.items.flatMap((pod) => claimKeysOf(pod).filter((key) => uses(pod, key))));
    listed = { namespace, revision: Number(list.resourceVersion), used };
    return used.has(keyOf(claim));
  }

  async function updateUseCondition(key: string, claim: PersistentVolumeClaim, signal: AbortSignal): Promise<void> {
    const isReferenced = podsNaming(pods, key).some((pod) => references(pod, key));
    const conditions = useOf(claim, isReferenced, clock.wallMs());
    if (!conditions) return;
    const status = { ...claim.status, conditions };
    await ifFound(client.update(r.persistentVolumeClaims, { ...claim, status }, { subresource: 'status', signal }));
  }

  return controller;
}

/** Time for the cache to catch up. */
const recheckMs = 1_000;

export function volumeProtectionController(context: ControllerContext): Controller {
  async function reconcile(volume: PersistentVolume, signal: AbortSignal): Promise<void> {
    if (mayGo(volume))
      await ifFound(context.client.update(r.persistentVolumes, withoutFinalizer(volume, volumeProtection), { signal }));
  }
  return objectController(context, r.persistentVolumes, { name: 'pv-protection', concurrency, wants: mayGo, reconcile });
}

export function attributesClassProtectionController(context: ControllerContext): Controller {
  const classes = context.informer(r.volumeAttributesClasses);
  const claims = context.informer(r.persistentVolumeClaims);
  const volumes = context.informer(r.persistentVolumes);
  const controller = objectController(context, r.volumeAttributesClasses, { name: 'vac-protection', concurrency, reconcile });
  const enqueueClass = (name: string | undefined) => {
    const found = name && classes.get(undefined, name);
    if (found && isKeptBy(attributesClassProtection, found)) controller.queue.add(found.metadata.name);
  };
  classes.onChange(({ type, object }) => type !== 'deleted' && enqueueClass(object.metadata.name));
  claims.onChange(({ object, previous }) => attributesClassesOf(previous ?? object).forEach(enqueueClass));
  volumes.onChange(({ object, previous }) => enqueueClass((previous ?? object).spec?.volumeAttributesClassName));

  async function reconcile(found: VolumeAttributesClass, signal: AbortSignal): Promise<void> {
    const { name } = found.metadata;
    if (!isKeptBy(attributesClassProtection, found)) return;
    const isUsed =
      volumes.list().some(({ spec }) => spec?.volumeAttributesClassName === name) ||
      claims.list().some((claim) => attributesClassesOf(claim).includes(name));
    const released = withoutFinalizer(found, attributesClassProtection);
    if (!isUsed) await ifFound(context.client.update(r.volumeAttributesClasses, released, { signal }));
  }

  return controller;
}
