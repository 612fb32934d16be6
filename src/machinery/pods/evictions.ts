/** Evicts pods, subject to their disruption budgets. */
import { errorMessage } from '../../lib/errors.ts';
import type { Client } from '../client/client.ts';
import type { KubeObject, Pod } from '../kinds/types.ts';
import { pods, type Resource } from '../resources/resources.ts';
import { isReason } from '../values/status.ts';

interface Eviction extends KubeObject {
  deleteOptions: { preconditions: { uid: string } };
}

const evictions = { ...pods, kind: 'Eviction' } as Resource<Eviction>;

/** Rejects with StatusError 'TooManyRequests' while a budget forbids it, and with 'NotFound' or 'Conflict' when this pod is gone. */
export async function evictPod(client: Client, { metadata }: Pick<Pod, 'metadata'>, signal?: AbortSignal): Promise<void> {
  const { namespace = '', name, uid = '' } = metadata;
  const eviction = { metadata: { name, namespace }, deleteOptions: { preconditions: { uid } } };
  await client.create(evictions, eviction, { subresource: 'eviction', namespace, name, ...(signal && { signal }) });
}

/** Evicts the pod, or returns why that is refused for now. A pod that is gone counts as evicted. */
export async function evictionRefusal(client: Client, pod: Pod, signal?: AbortSignal): Promise<string | undefined> {
  try {
    await evictPod(client, pod, signal);
    return undefined;
  } catch (error) {
    if (isReason(error, 'NotFound') || isReason(error, 'Conflict')) return undefined;
    if (!isReason(error, 'TooManyRequests')) throw error;
    return error.status.details?.causes?.[0]?.message ?? errorMessage(error);
  }
}
