/** Removes the finalizers of pods whose job is gone or no longer owns them. Otherwise these pods would stay forever. */
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import * as r from '../../machinery/resources.ts';
import { ifFound } from '../../machinery/status.ts';
import type { Pod } from '../../machinery/types.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { addControllerIndex, controllerIndex, controllerOf } from '../ownership.ts';
import { queueController } from '../queue-controller.ts';
import { isTracked } from './pods.ts';
import { release } from './release.ts';

const concurrency = 2;

export function jobOrphansController(context: ControllerContext): Controller {
  const { client, pods } = context;
  const jobs = context.informer(r.jobs);
  const controller = queueController(context, { name: 'job-orphans', keysOf: r.pods, concurrency, reconcile });
  addControllerIndex(pods);
  pods.onChange(({ type, object }) => {
    if (type !== 'deleted' && isTracked(object) && !hasJob(object)) controller.queue.add(keyOf(object));
  });
  jobs.onChange(({ type, object }) => {
    if (type !== 'deleted') return;
    for (const pod of pods.byIndex(controllerIndex, object.metadata.uid ?? '')) controller.queue.add(keyOf(pod));
  });

  function hasJob(pod: Pod): boolean {
    const reference = controllerOf(pod);
    const job = reference?.kind === 'Job' ? jobs.get(pod.metadata.namespace, reference.name) : undefined;
    return job !== undefined && job.metadata.uid === reference?.uid;
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace, name } = splitKey(key);
    const pod = pods.get(namespace, name);
    if (!pod || !isTracked(pod) || hasJob(pod)) return;
    const reference = controllerOf(pod);
    if (reference?.kind === 'Job') {
      const live = await ifFound(client.get(r.jobs, reference.name, { namespace: namespace ?? '', signal }));
      // The Job exists; the cache was stale.
      if (live?.metadata.uid === reference.uid) return;
    }
    await release(client, pod, signal);
  }

  return controller;
}
