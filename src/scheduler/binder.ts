/** The scheduler's writes to pods: bindings, and the condition that explains why there is none. */

import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import type { KubeObject, Pod } from '../machinery/kinds/types.ts';
import { conditionOf, withCondition } from '../machinery/objects/conditions.ts';
import { pods, type Resource } from '../machinery/resources/resources.ts';
import { ifFound, isReason } from '../machinery/values/status.ts';
import { fitsOn } from '../machinery/volumes/replica-requests.ts';

interface Binding extends KubeObject {
  target: { apiVersion: string; kind: string; name: string };
}

const bindings: Resource<Binding> = { ...pods, kind: 'Binding' } as Resource<Binding>;

const conflictsMax = 5;

export interface BinderOptions {
  readonly client: Client;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class Binder {
  readonly #options: BinderOptions;

  constructor(options: BinderOptions) {
    this.#options = options;
  }

  /** 409 Conflict when the pod already has a node or is being deleted, 404 when it is gone. */
  async bind(pod: Pod, nodeName: string): Promise<void> {
    const { client, signal } = this.#options;
    const { namespace = '', name, uid } = pod.metadata;
    const binding = { metadata: { namespace, name, uid }, target: { apiVersion: 'v1', kind: 'Node', name: nodeName } };
    await client.create(bindings, binding, { subresource: 'binding', namespace, name, signal });
  }

  /** `nominatedNodeName` is the node where victims are preempted; '' clears it, undefined leaves it unchanged. */
  async reportUnscheduled(
    pod: Pod,
    reason: 'Unschedulable' | 'SchedulerError',
    message: string,
    nominatedNodeName = pod.status?.nominatedNodeName ?? '',
  ): Promise<void> {
    const previous = conditionOf(pod, 'PodScheduled');
    const isUnchanged = previous?.status === 'False' && previous.reason === reason && previous.message === message;
    if (isUnchanged && nominatedNodeName === (pod.status?.nominatedNodeName ?? '')) return;
    const condition = { type: 'PodScheduled', status: 'False', reason, message, observedGeneration: pod.metadata.generation };
    const conditions = this.#withCondition(pod, condition);
    await this.#patchStatus(pod, { conditions, nominatedNodeName: nominatedNodeName || null });
  }

  /** Requests replicas of the pod's volumes on one of these nodes. An empty list withdraws the request. */
  async requestReplicas({ metadata }: Pod, nodes: readonly string[]): Promise<void> {
    const { client, signal } = this.#options;
    const { namespace = '', name, uid } = metadata;
    const patch = { metadata: { uid, annotations: { [fitsOn]: nodes.join(',') || null } } };
    await ifFound(client.patch(pods, name, 'merge', patch, { namespace, subresource: 'status', signal }));
  }

  async withdrawNomination(pod: Pod): Promise<void> {
    const { resourceVersion: _, ...metadata } = pod.metadata;
    await this.#patchStatus({ ...pod, metadata }, { nominatedNodeName: null });
  }

  /** Deletes the victim with its own grace period. If it is already gone, that is fine. */
  async preempt(victim: Pod, preemptor: Pod): Promise<void> {
    const { client, signal } = this.#options;
    const { namespace = '', name, uid } = victim.metadata;
    await ifFound(this.#markPreempted(victim, preemptor));
    await ifFound(client.delete(pods, name, { namespace, ...(uid ? { preconditions: { uid } } : {}), signal }));
  }

  /** The pod's node also writes its status, so this may conflict. */
  async #markPreempted({ metadata }: Pod, preemptor: Pod): Promise<void> {
    const { client, signal } = this.#options;
    const by = preemptor.spec?.schedulerName ?? 'default-scheduler';
    const message = `${by}: preempting to accommodate a higher priority pod`;
    const condition = { type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler', message };
    for (let attempt = 1; ; attempt++) {
      const now = await client.get(pods, metadata.name, { namespace: metadata.namespace ?? '', signal });
      if (now.metadata.uid !== metadata.uid) return;
      try {
        return await this.#patchStatus(now, { conditions: this.#withCondition(now, condition) });
      } catch (error) {
        if (!isReason(error, 'Conflict') || attempt === conflictsMax) throw error;
      }
    }
  }

  #withCondition({ status }: Pod, condition: Parameters<typeof withCondition>[1]) {
    return withCondition(status?.conditions, condition, this.#options.clock.wallMs(), { always: true });
  }

  async #patchStatus(pod: Pod, status: object): Promise<void> {
    const { client, signal } = this.#options;
    const { namespace = '', name, uid, resourceVersion } = pod.metadata;
    const patch = { metadata: { uid, resourceVersion }, status };
    await ifFound(client.patch(pods, name, 'merge', patch, { namespace, subresource: 'status', signal }));
  }
}
