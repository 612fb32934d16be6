/** Shared by the volume commands. */

import type { PersistentVolume } from '../../machinery/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes, podDisruptionBudgets, pods } from '../../machinery/resources.ts';
import { isReason } from '../../machinery/status.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import type { AccessOptions, Api } from '../client/api-access.ts';
import { commandFailed } from '../terminal/errors.ts';
import { holderOf } from './volume-holders.ts';

export interface VolumeOptions extends AccessOptions {
  output?: string;
}

export const pollIntervalMs = 250;
export const contentPath = (node: string | undefined, volume: string) => `/api/v1/nodes/${node}/proxy/volumes/${volume}/backup`;

/** CliError when it does not exist. */
export async function found<T>(call: Promise<T>, otherwise: string): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!isReason(error, 'NotFound')) throw error;
    throw commandFailed(otherwise, error);
  }
}

/** CliError when the PVC has no volume of this type. */
export async function volumeOf({ client, namespace }: Api, name: string): Promise<PersistentVolume> {
  const absent = `PVC ${name} not found in namespace ${namespace}: kubectl get pvc -A lists all`;
  const claim = await found(client.get(persistentVolumeClaims, name, { namespace }), absent);
  const volume = claim.spec?.volumeName ? await client.get(persistentVolumes, claim.spec.volumeName) : undefined;
  if (volume && claim.status?.phase === 'Bound' && localVolumeOf(volume)) return volume;
  throw commandFailed(`PVC ${name} is not bound to a local or replicated volume: kontiki volume list shows those that are`);
}

/** Why the PVC's pods cannot be stopped now; undefined when they can. */
export async function waitText({ client, namespace }: Api, claim: string): Promise<string | undefined> {
  const [users, budgets] = await Promise.all([
    client.list(pods, { namespace }),
    client.list(podDisruptionBudgets, { namespace }),
  ]);
  const holder = holderOf(claim, users.items, budgets.items);
  if (!holder) return undefined;
  const { budget, pod } = holder;
  return `waiting: the PodDisruptionBudget ${budget} blocks the eviction of pod ${pod}. To continue: kubectl delete pod ${pod} -n ${namespace}`;
}
