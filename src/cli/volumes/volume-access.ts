/** Shared by the volume commands. */

import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { podDisruptionBudgets, pods } from '../../machinery/resources/resources.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import type { AccessOptions, Api } from '../client/api-access.ts';
import { type CliError, commandFailed } from '../terminal/errors.ts';
import { holderOf } from './volume-holders.ts';

export { found, volumeOf } from '../client/claim-volume.ts';

export interface VolumeOptions extends AccessOptions {
  output?: string;
}

export const pollIntervalMs = 250;

/** For the rows of a list, whose `claim` is NAMESPACE/NAME. Without -n, a list covers all namespaces. */
export const isInNamespace =
  ({ namespace }: VolumeOptions) =>
  ({ claim }: { claim: string | null }): boolean =>
    namespace === undefined || claim?.startsWith(`${namespace}/`) === true;

/** Why the PVC's pods cannot be stopped now; undefined when they can. */
export async function waitText(
  { client, namespace }: Pick<Api, 'client' | 'namespace'>,
  claim: string,
): Promise<string | undefined> {
  const [users, budgets] = await Promise.all([
    client.list(pods, { namespace }),
    client.list(podDisruptionBudgets, { namespace }),
  ]);
  const holder = holderOf(claim, users.items, budgets.items);
  if (!holder) return undefined;
  const { budget, pod } = holder;
  return `waiting: the PodDisruptionBudget ${budget} blocks the eviction of pod ${pod}. To continue: kubectl delete pod ${pod} -n ${namespace}`;
}

export const moveStepTexts = {
  copying: 'copying',
  copied: 'stopping its pods',
  resting: 'copying the last changes',
  verified: 'switching to the copy',
};

/** For a move that has ended with the volume still on its node. */
export function moveFailure(volume: PersistentVolume): CliError {
  const { name = volume.metadata.name, namespace = 'default' } = volume.spec?.claimRef ?? {};
  const why = `the Event VolumeMoveFailed has the reason: kubectl describe pvc ${name} -n ${namespace}`;
  return commandFailed(`the volume of ${name} stays on ${localVolumeOf(volume)?.node}: ${why}`);
}
