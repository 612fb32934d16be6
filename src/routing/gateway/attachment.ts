/** Decides which listeners accept a route. Pure. Source: Gateway API specification, "ParentReference" and "AllowedRoutes". */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Route } from '../model.ts';
import type { Refused } from '../outcomes.ts';
import { sharedHostnames } from './hostnames.ts';
import type { HeldListener } from './listeners.ts';
import { gatewayGroup } from './resources.ts';
import type { GatewayRoute, ParentReference } from './types.ts';
import type { Verdict } from './view.ts';
import { allowsNamespace, type GatewayView, type RouteKindName } from './view.ts';

export interface Attachment {
  parentRef: ParentReference;
  /** The listeners, with the hostnames that they pass to the route. */
  listeners: { held: HeldListener; hostnames: string[] }[];
  /** Why no listener accepts the route. */
  refused?: Verdict;
  /** With `refused`: the listeners that it may be meant for. */
  missed?: HeldListener[];
}

export interface AttachedRoute {
  kind: RouteKindName;
  route: GatewayRoute;
  attachments: Attachment[];
  /** Why a backend cannot be used. */
  unresolved?: Verdict;
  /** What is not supported, by rule. */
  dropped: Map<number, string>;
  /** The dropped rules of an HTTPRoute or a GRPCRoute, and where it is not served. */
  refused: Refused[];
  /** The routes of its other rules. */
  served: Route[];
}

/** One for each parent that is among the listeners' owners; other parents belong to other controllers. */
export function attachmentsOf(
  view: GatewayView,
  kind: RouteKindName,
  route: GatewayRoute,
  all: readonly HeldListener[],
): Attachment[] {
  const { namespace } = route.metadata;
  return (route.spec.parentRefs ?? []).flatMap((parentRef): Attachment[] => {
    const { group = gatewayGroup, kind: parentKind = 'Gateway', name, namespace: named = namespace } = parentRef;
    const { port, sectionName } = parentRef;
    const isParent = ({ metadata }: KubeObject) => metadata.name === name && metadata.namespace === named;
    const own = all.filter(({ owner, ownerKind }) => group === gatewayGroup && ownerKind === parentKind && isParent(owner));
    if (own.length === 0) return [];
    const meant = own.filter(({ spec }) => (!sectionName || spec.name === sectionName) && (!port || spec.port === port));
    const missed = meant.length > 0 ? meant : own;
    const refusal = (reason: string, message: string) => [{ parentRef, listeners: [], refused: { reason, message }, missed }];
    if (meant.length === 0) return refusal('NoMatchingParent', `${parentKind} ${name} has no matching listener`);
    const allowing = meant.filter(({ kinds, spec, owner }) => {
      const from = spec.allowedRoutes?.namespaces ?? { from: 'Same' };
      return kinds.includes(kind) && allowsNamespace(view, from, owner.metadata.namespace, namespace);
    });
    if (allowing.length === 0) {
      return refusal('NotAllowedByListeners', `No listener of ${parentKind} ${name} allows ${kind}s from namespace ${namespace}`);
    }
    const listeners = allowing.flatMap((held) => {
      const hostnames = sharedHostnames(held.spec.hostname, route.spec.hostnames);
      return hostnames.length > 0 ? [{ held, hostnames }] : [];
    });
    if (listeners.length > 0) return [{ parentRef, listeners }];
    return refusal('NoMatchingListenerHostname', `No listener of ${parentKind} ${name} matches the route's hostnames`);
  });
}
