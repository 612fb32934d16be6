/** Finds the pods of a claim without a look at all others. */
import type { Informer } from '../machinery/client/informer.ts';
import type { Pod } from '../machinery/types.ts';
import { claimKeysOf } from './storage-protection/plan.ts';

const claimsIndex = 'claims';

/** The pods that name the claim with this key, also those that wait for a machine or have ended. */
export function podsNaming(pods: Informer<Pod>, claimKey: string): Pod[] {
  pods.addIndex(claimsIndex, claimKeysOf);
  return pods.byIndex(claimsIndex, claimKey);
}
