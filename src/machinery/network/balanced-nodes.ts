/** Which machines take connections for services of type LoadBalancer: the controller and every agent must agree. Pure. */

import { canonical } from '../../lib/addresses.ts';
import { isReady } from '../conditions.ts';
import type { Node } from '../types.ts';

const excludedLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

export function takesBalancedConnections({ metadata, spec, status }: Node): boolean {
  // Nodes with another kubelet have no pod range, and none of our rules.
  return isReady({ status }) && Boolean(spec?.podCIDR) && !(excludedLabel in (metadata.labels ?? {}));
}

/** The addresses for which a machine answers by itself, whatever the pool of the load balancer says. */
export const addressesOfNode = ({ status }: Node): string[] =>
  (status?.addresses ?? []).flatMap(({ type, address }) => (type === 'InternalIP' ? [canonical(address)] : []));
