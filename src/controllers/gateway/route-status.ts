/** Computes the statuses of routes and BackendTLSPolicies. What other controllers have written stays. Pure. */

import type { Resource } from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { closedObjects } from '../../routing/closed-objects.ts';
import type { AttachedRoute, Attachment } from '../../routing/gateway/attachment.ts';
import { servedAndClosing } from '../../routing/gateway/closed-routes.ts';
import { backendTlsPolicies, routeResources } from '../../routing/gateway/resources.ts';
import type { GatewayRouting } from '../../routing/gateway/routing.ts';
import type { GatewayRoute, ParentReference, ParentStatus } from '../../routing/gateway/types.ts';
import type { Verdict } from '../../routing/gateway/view.ts';
import { type GatewayView, gatewayController } from '../../routing/gateway/view.ts';
import { closedBy, closingProblems } from '../../routing/outcomes.ts';
import { holds, type Judged, type StatusUpdate, stamped } from './conditions.ts';

export function routeStatuses({ routes: outcomes, routing }: GatewayRouting, view: GatewayView, nowMs: number): StatusUpdate[] {
  const uses = closedBy(routing.refused ?? []).length > 0 ? servedAndClosing(view) : undefined;
  const closed = uses && closedObjects(uses.served, uses.closing);
  const served = outcomes.map((outcome) => statusOf(outcome, closed?.get(outcome.route), nowMs));
  // Remove the status entry of a parent that a route no longer has here.
  const left = [...view.routes].flatMap(([kind, routes]) =>
    routes
      .filter((route) => route.status?.parents.some(isOurs) && !outcomes.some((one) => one.route === route))
      .map((route) => update(kind, route, route.status?.parents.filter((one) => !isOurs(one)) ?? [])),
  );
  return [...served, ...left];
}

const isOurs = ({ controllerName }: { controllerName: string }) => controllerName === gatewayController;

const update = (kind: string, object: GatewayRoute, parents: ParentStatus[]): StatusUpdate => ({
  resource: routeResources.find((one) => one.kind === kind) as Resource,
  object,
  status: { parents },
});

/** `closed`: says which other route closes this one. */
function statusOf(
  { kind, route, attachments, unresolved, dropped, refused: left }: AttachedRoute,
  closed: string | undefined,
  nowMs: number,
): StatusUpdate {
  const { metadata, spec, status } = route;
  const others = (status?.parents ?? []).filter((one) => !isOurs(one));
  const [closing] = left.values().flatMap(closingProblems);
  const notes = [...[...dropped].map(([index, why]) => `Dropped Rule ${index}: ${why}`), closing?.message ?? []]
    .flat()
    .join('; ');
  const isWhole = dropped.size > 0 && dropped.size === (spec.rules?.length ?? 0);
  const unsupported: Verdict | undefined = isWhole ? { reason: 'UnsupportedValue', message: notes } : undefined;
  const partly: Judged[] =
    dropped.size > 0 && !isWhole
      ? [{ type: 'PartiallyInvalid', status: 'True', reason: 'UnsupportedValue', message: notes }]
      : [];
  const own = attachments.map(({ parentRef, refused }: Attachment) => {
    const previous = status?.parents.find((one) => isOurs(one) && sameJson(one.parentRef, parentRef))?.conditions;
    const accepted = holds('Accepted', refused ?? unsupported);
    if (closing && dropped.size === 0) accepted.message = [accepted.message, closing.message].filter(Boolean).join('; ');
    if (closed && accepted.status === 'True') accepted.message = [accepted.message, closed].filter(Boolean).join('; ');
    const judged = [accepted, holds('ResolvedRefs', unresolved), ...partly];
    const conditions = stamped(judged, previous, metadata.generation, nowMs);
    return { parentRef, controllerName: gatewayController, conditions };
  });
  return update(kind, route, [...others, ...own]);
}

/** What a route's status says of its dropped rules. Empty for other kinds. */
export function droppedRulesIn(status: { parents?: ParentStatus[] } = {}): Set<string> {
  const conditions = (status.parents ?? []).filter(isOurs).flatMap(({ conditions = [] }) => conditions);
  return new Set(conditions.flatMap(({ reason, message }) => (reason === 'UnsupportedValue' ? message : [])));
}

/** A policy's ancestors are the Gateways that route to its Services. */
export function policyStatuses({ policies, routes }: GatewayRouting, nowMs: number): StatusUpdate[] {
  return policies.flatMap(({ policy, refused, unresolved }) => {
    const { metadata, spec, status } = policy;
    const isTarget = (name: string) => spec.targetRefs.some((one) => one.kind === 'Service' && one.name === name);
    const using = routes.filter(({ route }) =>
      (route.spec.rules ?? []).some(({ backendRefs = [] }) =>
        backendRefs.some((one) => (one.namespace ?? route.metadata.namespace) === metadata.namespace && isTarget(one.name)),
      ),
    );
    const gateways = new Map(
      using.flatMap(({ attachments }) =>
        attachments.flatMap(({ listeners }) =>
          listeners.map(({ held }) => [held.gateway.metadata.uid ?? held.gateway, held.gateway] as const),
        ),
      ),
    );
    const others = (status?.ancestors ?? []).filter((one) => !isOurs(one));
    if (gateways.size === 0 && others.length === (status?.ancestors ?? []).length) return [];
    const own = [...gateways.values()].map((gateway) => {
      const { name, namespace = '' } = gateway.metadata;
      const ancestorRef: ParentReference = { group: 'gateway.networking.k8s.io', kind: 'Gateway', namespace, name };
      const previous = status?.ancestors.find((one) => isOurs(one) && sameJson(one.ancestorRef, ancestorRef))?.conditions;
      const judged = [holds('Accepted', refused), holds('ResolvedRefs', unresolved)];
      return {
        ancestorRef,
        controllerName: gatewayController,
        conditions: stamped(judged, previous, metadata.generation, nowMs),
      };
    });
    return [
      { resource: backendTlsPolicies as Resource, object: policy, status: { ancestors: [...others, ...own].slice(0, 16) } },
    ];
  });
}
