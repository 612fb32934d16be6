/** Exempts pods from fencing while no other node could or may take them over, or while fencing is disabled. */
import { assert } from '../../lib/assert.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { exemptionOf, exemptionPatch, mayRunUnfenced, runsAtMostOnce } from '../../machinery/pods/lease-loss.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { isAttachedExclusively } from '../../machinery/volumes/exclusive-attachment.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { OutsideStorage } from '../outside-storage.ts';
import { isFinished } from '../pod-state.ts';
import { objectController } from '../queue-controller.ts';
import { NodeTies } from './node-ties.ts';
import { planExemption } from './plan.ts';

export function fencingController(context: ControllerContext): Controller {
  const { client, options } = context;
  const drivers = context.informer(r.csiDrivers);
  const ties = new NodeTies(context);
  const outside = new OutsideStorage(context);
  const controller = objectController(context, r.pods, { name: 'fencing', concurrency: 4, wants, reconcile });
  const enqueue = (pods: readonly Pod[]) => {
    for (const pod of pods.filter(wants)) controller.queue.add(keyOf(pod));
  };
  ties.onChange(enqueue);
  outside.onChange(enqueue);

  async function reconcile(pod: Pod, signal: AbortSignal): Promise<void> {
    if (!wants(pod)) return;

    const exemption = planExemption(pod, {
      isEnabled: options.isFencingEnabled ?? true,
      hasAttached: ties.volumesOf(pod, claimNamesOf(pod)).some(isAttachable),
      isTied: () => ties.isTied(pod),
      // An unknown volume may turn out to be replicated, and only the node can end an exemption.
      writesOutside: () => (outside.writeOf(pod)?.storage ?? 'unknown') !== 'unknown',
    });
    if (exemption === exemptionOf(pod)) return;
    assert(exemption !== undefined, "only a pod's node removes its exemption");

    const { name, namespace = '' } = pod.metadata;
    await ifFound(
      client.patch(r.pods, name, 'merge', exemptionPatch(pod, exemption), { namespace, subresource: 'status', signal }),
    );
  }

  function isAttachable(volume: PersistentVolume): boolean {
    return replicaRecordOf(volume) !== undefined || isAttachedExclusively(volume, drivers.list());
  }

  return controller;
}

/** A terminating pod gets no exemption: its replacement may already count on fencing. */
function wants(pod: Pod): boolean {
  if (!pod.spec?.nodeName || pod.metadata.deletionTimestamp || isFinished(pod)) return false;
  return mayRunUnfenced(pod) || runsAtMostOnce(pod, claimNamesOf(pod).length > 0);
}
