/**
 * Resets stale DisruptionTarget conditions on pods that survived. Readers such as a Job's failure policy would otherwise blame a
 * later failure on the disruption.
 */

import { periodLeftMs } from '../../lib/stored-time.ts';
import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import { conditionOf } from '../../machinery/conditions.ts';
import * as r from '../../machinery/resources.ts';
import { ifFound } from '../../machinery/status.ts';
import { timestamp } from '../../machinery/timestamps.ts';
import type { Pod } from '../../machinery/types.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { isFinished, timeMs } from '../pod-state.ts';
import { queueController } from '../queue-controller.ts';
import { evictionMs } from './plan.ts';

const concurrency = 2;
/** The reason for a node's own eviction: it deletes the pod itself, however long that takes. */
const byNode = 'TerminationByKubelet';

export function staleDisruptionController(context: ControllerContext): Controller {
  const { client, clock, pods } = context;
  const controller = queueController(context, { name: 'stale-disruption', keysOf: r.pods, concurrency, reconcile });
  pods.onChange(({ type, object }) => {
    if (type !== 'deleted' && targetSinceMs(object) !== undefined) controller.queue.add(keyOf(object));
  });

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = splitKey(key);
    const pod = pods.get(namespace, name);
    const sinceMs = pod && targetSinceMs(pod);
    if (!pod || sinceMs === undefined) return;
    const nowMs = clock.wallMs();
    const leftMs = periodLeftMs(sinceMs, evictionMs, nowMs);
    if (leftMs > 0) {
      controller.queue.addAfter(key, leftMs);
      return;
    }
    const { uid, resourceVersion } = pod.metadata;
    const type = 'DisruptionTarget';
    const conditions = pod.status?.conditions?.map((condition) =>
      condition.type === type ? { type, status: 'False', lastTransitionTime: timestamp(nowMs) } : condition,
    );
    const patch = { metadata: { uid, resourceVersion }, status: { conditions } };
    await ifFound(client.patch(r.pods, name, 'merge', patch, { namespace, subresource: 'status', signal }));
  }

  return controller;
}

/** When the pod became a disruption target (wall time in milliseconds); undefined if it is none, or is terminating. */
function targetSinceMs(pod: Pod): number | undefined {
  const condition = conditionOf(pod, 'DisruptionTarget');
  if (condition?.status !== 'True' || condition.reason === byNode) return undefined;
  if (pod.metadata.deletionTimestamp || isFinished(pod)) return undefined;
  return timeMs(condition.lastTransitionTime) ?? 0;
}
