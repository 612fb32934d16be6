/**
 * Rolls out workloads whose image tags have moved. The nodes that run the pods query the registries, since they have the mirrors,
 * proxies, CAs and pull secrets.
 */
import { errorMessage } from '../../lib/errors.ts';
import { isReason } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { queueController } from '../queue-controller.ts';
import { changeText, type Workload, workloadAt, workloadKey, workloadKinds } from '../workload.ts';
import { followImageAnnotation, intervalOf, newlyMoved, samplePods, withImages } from './plan.ts';

/** Retry delay while no pod has pulled its images. */
const againMs = 60_000;

export function followImageController(context: ControllerContext): Controller {
  const { client, clock, pods, options } = context;
  const recorder = context.recorder('follow-image');
  const kinds = workloadKinds(context);
  const objectRefOf = (key: string) => workloadAt(kinds, key).ref;
  /** Time of the last tag check, by workload key. */
  const checkedMs = new Map<string, number>();
  const controller = queueController(context, { name: 'follow-image', keysOf: objectRefOf, concurrency: 4, reconcile });
  const { queue } = controller;
  for (const kind of kinds) {
    kind.informer.onChange(({ object, previous }) => {
      const annotation = object.metadata.annotations?.[followImageAnnotation];
      if (annotation !== previous?.metadata.annotations?.[followImageAnnotation]) queue.add(workloadKey(kind, object));
    });
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { informer, ref } = workloadAt(kinds, key);
    const { resource, namespace, name } = ref;
    const workload = informer.get(namespace, name);
    const intervalMs = workload && !workload.metadata.deletionTimestamp ? intervalOf(workload) : undefined;
    if (!workload || !intervalMs || !options.movedTags) {
      checkedMs.delete(key);
      if (workload && intervalMs === 0) warn(workload, `${followImageAnnotation} must be a duration such as 10m`);
      return;
    }
    const leftMs = (checkedMs.get(key) ?? Number.NEGATIVE_INFINITY) + intervalMs - clock.monotonicMs();
    if (leftMs > 0) return queue.addAfter(key, leftMs);
    const requests = samplePods(workload, pods.list(namespace));
    if (requests.length === 0) return queue.addAfter(key, againMs);
    const moved = await Promise.all(
      requests.map(({ metadata, spec }) => movedTags(workload, { node: spec?.nodeName ?? '', namespace, name: metadata.name })),
    );
    const changed = newlyMoved(workload, moved.flat());
    // A conflict retries the key at once, since it is not marked as checked yet.
    if (changed.length > 0) await client.update(resource, withImages(workload, changed), { signal });
    checkedMs.set(key, clock.monotonicMs());
    queue.addAfter(key, intervalMs);
    if (changed.length === 0) return;
    const images = changed.map(({ image }) => ({ kind: 'image', name: image }));
    recorder.record(workload, 'Normal', 'ImageChanged', `Rolling out new pods because ${changeText(images)}`);
    context.record(resource, workload, { type: 'reconfigured', changed: images });
  }

  /** An unreachable registry is reported, and retried at the next check. */
  async function movedTags(workload: Workload, pod: { node: string; namespace: string; name: string }) {
    try {
      return (await options.movedTags?.(pod)) ?? [];
    } catch (error) {
      // The pod has gone meanwhile.
      if (!isReason(error, 'NotFound')) warn(workload, errorMessage(error));
      return [];
    }
  }

  function warn(workload: Workload, why: string): void {
    recorder.record(workload, 'Warning', 'ImageNotFollowed', `Failed to check for image updates: ${why}`);
  }

  return controller;
}
