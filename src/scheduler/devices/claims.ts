/** Resolves a pod's ResourceClaims, or why one is unusable. Pure. */

import { claimOwnershipProblem, deviceClaimsOf, isReservedFor } from '../../machinery/devices/pod-claims.ts';
import { deviceId } from '../../machinery/devices/pools.ts';
import type { RefusalCause } from '../../machinery/diagnosis/decisions.ts';
import type { ResourceClaim } from '../../machinery/kinds/device-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { toleratesAll } from '../../machinery/pods/tolerations.ts';
import type { Devices } from './offers.ts';

/** Pod limit per claim. */
const reservationsMax = 256;

/** Why a pod must wait, regardless of the node. */
export interface ClaimBlocker {
  why: string;
  cause?: RefusalCause;
  /** Transient: a claim of the pod is being created. */
  passing?: true;
}

export function claimsFor(pod: Pod, devices: Devices): ResourceClaim[] | ClaimBlocker {
  const claims: ResourceClaim[] = [];
  for (const { entry, claimName, own } of deviceClaimsOf(pod)) {
    if (claimName === null) continue;
    if (claimName === undefined) {
      const why = `waiting for resourceclaim controller to create the resourceclaim of "${entry}"`;
      return { why, cause: { type: 'device-claim', name: entry, is: 'not made' }, passing: true };
    }
    const claim = devices.claim(pod.metadata.namespace ?? '', claimName);
    if (!claim) {
      const cause = { type: 'device-claim', name: claimName, is: 'missing' } as const;
      return { why: `resourceclaim "${claimName}" not found`, cause };
    }
    const foreign = own ? claimOwnershipProblem(pod, claim) : undefined;
    const blocker = foreign === undefined ? whyUnusable(pod, claim, devices) : { why: foreign };
    if (blocker) return blocker;
    // Two entries of the pod may name one claim.
    if (!claims.includes(claim)) claims.push(claim);
  }
  const extended = requestsExtendedResources(pod) ? devices.extendedClaimOf(pod) : undefined;
  return extended ? [...claims, extended] : claims;
}

/** Whether containers request anything besides CPU, memory and storage. */
export const requestsExtendedResources = ({ spec }: Pod): boolean =>
  [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].some(({ resources }) =>
    Object.keys(resources?.requests ?? {}).some((name) => name.includes('/')),
  );

function whyUnusable(pod: Pod, claim: ResourceClaim, devices: Devices): ClaimBlocker | undefined {
  const { metadata, spec, status } = claim;
  const { name } = metadata;
  const named = `resourceclaim "${name}"`;
  if (metadata.deletionTimestamp) {
    return { why: `${named} is being deleted`, cause: { type: 'device-claim', name, is: 'being deleted' } };
  }
  if (!status?.allocation) {
    const requested = (spec.devices?.requests ?? []).flatMap(({ exactly, firstAvailable = [] }) =>
      (exactly ? [exactly] : firstAvailable).map(({ deviceClassName }) => deviceClassName),
    );
    const missing = requested.find((each) => !devices.deviceClass(each));
    if (!missing) return undefined;
    const why = `device class "${missing}" of ${named} does not exist`;
    return { why, cause: { type: 'device-class-missing', name: missing } };
  }
  if (isReservedFor(claim, pod)) return undefined;
  if ((status.reservedFor?.length ?? 0) >= reservationsMax) {
    const why = `${named} is in use by ${reservationsMax} pods`;
    return { why, cause: { type: 'device-claim', name, is: 'in use by too many pods' } };
  }
  const device = taintedDevice(claim, devices);
  if (!device) return undefined;
  const why = `device ${device} of ${named} has a taint that evicts its pods`;
  return { why, cause: { type: 'device-tainted', device, claim: name } };
}

/** A device whose taint evicts the claim's pods. */
export function taintedDevice({ status }: ResourceClaim, devices: Pick<Devices, 'pools'>): string | undefined {
  const results = status?.allocation?.devices?.results ?? [];
  if (results.length === 0) return undefined;
  const offered = new Map(devices.pools().flatMap((pool) => pool.devices.map((device) => [device.id, device] as const)));
  const found = results.find(({ driver, pool, device, tolerations }) =>
    offered
      .get(deviceId(driver, pool, device))
      ?.taints.some(({ effect, ...taint }) => effect === 'NoExecute' && !toleratesAll(tolerations, { ...taint, effect })),
  );
  return found && deviceId(found.driver, found.pool, found.device);
}
