import type { DeviceShortage } from '../../machinery/diagnosis/decisions.ts';
import { matchesRequired } from '../../machinery/pods/node-affinity.ts';
import { allocate } from '../devices/allocator.ts';
import { claimsFor, requestsExtendedResources } from '../devices/claims.ts';
import { extendedClaim, isPlugged, servedByClasses } from '../devices/extended.ts';
import type { Failure, Filter } from '../types.ts';

const name = 'DynamicResources';
/** The devices of a claim are on other nodes. */
export const elsewhere: Failure = {
  filter: name,
  reasons: ['resourceclaim not available on the node'],
  cause: { type: 'devices-elsewhere' },
  unresolvable: true,
};

/** An attempt does not yield between nodes. After this many steps of selectors, it chooses among the nodes that it has checked. */
const attemptStepsMax = 200_000_000;
const unchecked: Failure = {
  filter: name,
  reasons: [
    `not checked: the device selectors took more than ${attemptStepsMax} steps on other nodes; use fewer or simpler ones`,
  ],
  unresolvable: true,
};

export interface DeviceFailure extends Failure {
  devices: DeviceShortage;
}

/** Checks that the node has devices for the pod's claims, or can use those that the claims have already. */
export const dynamicResources: Filter = {
  name,
  retryOn: ['devices', 'device-classes', 'node-labels', 'node-allocatable'],
  prepare({ pod }, { devices }) {
    const claims = claimsFor(pod, devices);
    if (!Array.isArray(claims)) {
      const { why, ...more } = claims;
      return { filter: name, reasons: [why], unresolvable: true, ...more };
    }
    const mayNeedMore = requestsExtendedResources(pod) && !devices.extendedClaimOf(pod);
    if (claims.length === 0 && !(mayNeedMore && servedByClasses(pod, devices, () => false))) return undefined;
    const waiting = claims.filter(({ status }) => !status?.allocation);
    const terms = claims.flatMap(({ status }) => {
      const selector = status?.allocation?.nodeSelector;
      return selector ? [selector.nodeSelectorTerms] : [];
    });
    const gone = new Set<string>();
    const spent = { steps: 0 };
    return {
      test({ node }) {
        if (!terms.every((each) => matchesRequired(each, node))) return elsewhere;
        const extended = mayNeedMore ? servedByClasses(pod, devices, (resource) => isPlugged(node, resource)) : undefined;
        const all = extended ? [...waiting, extendedClaim(pod, extended.requests)] : waiting;
        if (all.length === 0) return undefined;
        if (spent.steps > attemptStepsMax) return unchecked;
        const offer = {
          pools: devices.pools(),
          usage: devices.usage(gone),
          deviceClass: (className: string) => devices.deviceClass(className),
        };
        const found = allocate(all, node, offer, spent);
        return Array.isArray(found) ? undefined : failureOf(found);
      },
      // The claims of a pod that is evicted are free once it has ended.
      moved({ pod: other }, _node, by) {
        const uid = other.metadata.uid ?? '';
        if (by < 0) gone.add(uid);
        else gone.delete(uid);
      },
    };
  },
};

function failureOf(shortage: DeviceShortage): DeviceFailure {
  const { request, matching, tainted, error } = shortage;
  const what =
    error !== undefined
      ? `CEL runtime error: ${error}`
      : matching === 0
        ? `no device matches request ${request}`
        : tainted === matching
          ? `all devices for request ${request} have untolerated taints`
          : `too few free devices for request ${request}`;
  const failure = { filter: name, reasons: [`cannot allocate all claims: ${what}`], devices: shortage };
  // Placing the pod elsewhere would hide the broken selector.
  if (error !== undefined) return { ...failure, unresolvable: true, fatal: true };
  return matching === 0 ? { ...failure, unresolvable: true } : failure;
}
