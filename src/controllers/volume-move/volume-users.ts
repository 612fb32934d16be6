/** Finds and evicts the pods that use a volume. */

import type { EventRecorder } from '../../machinery/client/events.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { evictionRefusal } from '../../machinery/pods/evictions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { podsNaming, usingClaimOf } from '../../machinery/volumes/by-claim.ts';
import type { ControllerContext } from '../context.ts';
import { unreadyMs } from '../node-lifecycle/plan.ts';
import { controllerOf } from '../ownership.ts';
import { isFinished } from '../pod-state.ts';

/** A node whose daemon restarts is back within this time. Later steps do not wait for it, since pods are stopped by then. */
const returnMs = 60_000;

export class VolumeUsers {
  readonly #context: ControllerContext;
  readonly #recorder: EventRecorder;

  constructor(context: ControllerContext, recorder: EventRecorder) {
    this.#context = context;
    this.#recorder = recorder;
  }

  /** Scheduled pods that need the volume on their node. */
  of(volume: PersistentVolume): Pod[] {
    const claim = usingClaimOf(volume);
    if (!claim) return [];
    const pods = podsNaming(this.#context.pods, `${claim.namespace}/${claim.name}`);
    return pods.filter((pod) => pod.spec?.nodeName && !isFinished(pod));
  }

  /** Why the volume and its pods cannot move to this node; undefined if they can. */
  obstacle(users: readonly Pod[], to: string, isCopying: boolean): string | undefined {
    const { nodes, clock } = this.#context;
    const node = nodes.get(undefined, to);
    if (!node) return `node ${to} does not exist`;
    const downMs = unreadyMs(node, clock.wallMs());
    if (downMs !== undefined && (!isCopying || downMs > returnMs)) return `node ${to} is not ready`;
    const lonely = users.find((pod) => !controllerOf(pod));
    return lonely && `pod ${lonely.metadata.name} uses it and has no controller to recreate it; delete the pod first`;
  }

  /** Repeated until the pod is gone. Returns why the eviction was refused, if it was. */
  async evict(
    volume: PersistentVolume,
    pod: Pod,
    { from, to }: { from: string; to: string },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { metadata } = pod;
    if (metadata.deletionTimestamp) return undefined;

    const refusal = await evictionRefusal(this.#context.client, pod, signal);
    if (refusal === undefined) {
      const message = `Evicted because its volume is moving to node ${to}`;
      this.#recorder.record({ ...r.pods, apiVersion: 'v1', metadata }, 'Normal', 'VolumeMoving', message);
      return undefined;
    }

    // Some budgets never allow eviction: charts create them for single-replica applications.
    const message = `Pod ${metadata.name} keeps the volume on node ${from}: ${refusal}`;
    this.report(volume, 'Warning', 'VolumeMoveWaits', message);
    return message;
  }

  /** Records an event on the volume's PVC. */
  report({ spec }: PersistentVolume, type: 'Normal' | 'Warning', reason: string, message: string): void {
    const { name = '', namespace = '', uid = '' } = spec?.claimRef ?? {};
    const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name, namespace, uid } };
    if (name) this.#recorder.record(claim, type, reason, message);
  }
}
