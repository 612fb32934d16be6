/** Computes the statuses of all objects of the Gateway API that the cluster itself serves. Pure. */

import type { Node } from '../../machinery/kinds/types.ts';
import { addressAnnotation } from '../../machinery/network/address-requests.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { identityOf } from '../../routing/gateway/certificates.ts';
import { clientCheckAt, isInsecure } from '../../routing/gateway/clients.ts';
import { type HeldListener, setsOf, works } from '../../routing/gateway/listeners.ts';
import * as g from '../../routing/gateway/resources.ts';
import { type GatewayRouting, gatewayRouting } from '../../routing/gateway/routing.ts';
import type { Gateway, GatewayClass, ListenerSet, ListenerStatus } from '../../routing/gateway/types.ts';
import type { Verdict } from '../../routing/gateway/view.ts';
import { type GatewayView, gatewayController, ownGateways } from '../../routing/gateway/view.ts';
import { type AddressStatus, addressStatus } from '../address-service.ts';
import { holds, type Judged, type StatusUpdate, stamped } from './conditions.ts';
import { supportedFeatures } from './features.ts';
import { policyStatuses, routeStatuses } from './route-status.ts';

/** `addressesOf`: the addresses of the nodes that serve a class. */
export function gatewayStatuses(
  view: GatewayView,
  addressesOf: (gatewayClass: GatewayClass) => readonly string[],
  nowMs: number,
  nodes: readonly Node[] = [],
): StatusUpdate[] {
  const outcome = gatewayRouting(view);
  const own = view.classes.filter(({ spec }) => spec.controllerName === gatewayController);
  const gateways = ownGateways(view).flatMap((gateway) => {
    const gatewayClass = own.find(({ metadata }) => metadata.name === gateway.spec.gatewayClassName)!;
    const address = view.isDedicated?.(gateway)
      ? addressStatus(gateway, view.service, nodes)
      : onNodes(gateway, addressesOf(gatewayClass));
    return gatewayStatus(view, outcome, gateway, address, nowMs);
  });
  return [
    ...own.map((one) => classStatus(one, nowMs)),
    ...gateways,
    ...routeStatuses(outcome, view, nowMs),
    ...policyStatuses(outcome, nowMs),
  ];
}

function classStatus(object: GatewayClass, nowMs: number): StatusUpdate {
  const { metadata, spec, status } = object;
  const message = 'This GatewayClass does not support parameters';
  const accepted = holds('Accepted', spec.parametersRef && { reason: 'InvalidParameters', message });
  const conditions = stamped([accepted], status?.conditions, metadata.generation, nowMs);
  const features = supportedFeatures.map((name) => ({ name }));
  return { resource: g.gatewayClasses as Resource, object, status: { conditions, supportedFeatures: features } };
}

function onNodes({ spec }: Gateway, nodeIps: readonly string[]): AddressStatus {
  const requested = (spec.addresses ?? []).flatMap(({ value }) => value || []);
  const foreign = requested.find((ip) => !nodeIps.includes(ip));
  if (foreign) {
    const message = `No node that serves this GatewayClass has the address ${foreign}. To take it from the pool, set the annotation ${addressAnnotation}`;
    return { addresses: [], problem: { reason: 'AddressNotUsable', message } };
  }

  if (nodeIps.length > 0) return { addresses: requested.length > 0 ? requested : [...nodeIps] };
  return { addresses: [], problem: { reason: 'AddressNotAssigned', message: 'No node that serves this GatewayClass is ready' } };
}

function gatewayStatus(
  view: GatewayView,
  outcome: GatewayRouting,
  gateway: Gateway,
  { addresses, problem }: AddressStatus,
  nowMs: number,
): StatusUpdate[] {
  const { metadata, spec, status } = gateway;
  const listeners = outcome.listeners.filter(({ owner }) => owner === gateway);
  const requested = (spec.addresses ?? []).filter(({ value }) => value);
  const odd = requested.find(({ type }) => type !== undefined && type !== 'IPAddress');
  const refused: Verdict | undefined =
    (spec.infrastructure?.parametersRef && { reason: 'InvalidParameters', message: 'Gateway parameters are not supported' }) ||
    (odd && {
      reason: 'UnsupportedAddress',
      message: `Address type ${odd.type} is not supported: use IP addresses`,
    }) ||
    (listeners.every((one) => one.refused ?? one.conflict) ? noneValid : undefined);
  const idle = refused ? { reason: 'Invalid', message: refused.message } : problem;
  const partly = listeners.some((one) => !works(one)) ? 'ListenersNotValid' : 'Accepted';
  const isOpen = listeners.some(
    ({ spec: { protocol, port } }) => protocol === 'HTTPS' && isInsecure(clientCheckAt(gateway, port)),
  );
  const message = 'Clients without a valid certificate are also allowed';
  const open: Judged = { type: 'InsecureFrontendValidationMode', status: 'True', reason: 'ConfigurationChanged', message };
  const identity = identityOf(view, gateway);
  const unresolved: Verdict | undefined =
    (identity && 'reason' in identity ? identity : undefined) ??
    (listeners.some((one) => one.unresolved ?? one.oddKinds)
      ? { reason: 'ListenersNotResolved', message: 'Some listeners have unresolved references; see their conditions' }
      : undefined);
  const judged = [
    ...[holds('Accepted', refused, partly), holds('Programmed', idle), holds('ResolvedRefs', unresolved)],
    ...(isOpen ? [open] : []),
  ];
  const sets = setsOf(view, gateway).map(({ set, allowed }) => ({ set, against: setVerdict(outcome, set, allowed, refused) }));
  const next = {
    addresses: refused ? [] : addresses.slice(0, 16).map((value) => ({ type: 'IPAddress', value })),
    attachedListenerSets: sets.filter(({ against }) => !against).length,
    conditions: stamped(judged, status?.conditions, metadata.generation, nowMs),
    listeners: listenerStatuses(outcome, listeners, gateway, nowMs),
  };
  const update = { resource: g.gateways as Resource, object: gateway, status: next };
  return [update, ...sets.map(({ set, against }) => setStatus(outcome, set, against, nowMs))];
}

const noneValid: Verdict = { reason: 'ListenersNotValid', message: 'No listener is valid; see their conditions' };

/** Unlike a Gateway, a ListenerSet is not accepted while all its listeners have unresolved references. */
function setVerdict({ listeners }: GatewayRouting, set: ListenerSet, allowed: boolean, parent?: Verdict): Verdict | undefined {
  if (!allowed)
    return {
      reason: 'NotAllowed',
      message: 'The Gateway does not allow ListenerSets from this namespace: see its allowedListeners',
    };
  if (parent) return { reason: 'ParentNotAccepted', message: 'The Gateway is not accepted' };
  return listeners.some((one) => one.owner === set && works(one)) ? undefined : noneValid;
}

function setStatus(outcome: GatewayRouting, set: ListenerSet, against: Verdict | undefined, nowMs: number): StatusUpdate {
  const listeners = outcome.listeners.filter(({ owner }) => owner === set);
  const judged = [holds('Accepted', against), holds('Programmed', against)];
  const status = {
    conditions: stamped(judged, set.status?.conditions, set.metadata.generation, nowMs),
    listeners: listenerStatuses(outcome, listeners, set, nowMs),
  };
  return { resource: g.listenerSets as Resource, object: set, status };
}

function listenerStatuses(
  { routes }: GatewayRouting,
  listeners: readonly HeldListener[],
  { metadata, status }: Gateway | ListenerSet,
  nowMs: number,
): ListenerStatus[] {
  return listeners.map((held) => {
    const { spec, kinds, refused, conflict, partly } = held;
    const unresolved = held.unresolved ?? held.oddKinds;
    const against = refused ?? conflict;
    const idle = against ?? (unresolved && !works(held) ? { reason: 'Invalid', message: unresolved.message } : partly);
    const judged: Judged[] = [
      holds('Accepted', against),
      holds('Programmed', idle),
      holds('ResolvedRefs', unresolved),
      {
        type: 'Conflicted',
        status: conflict ? 'True' : 'False',
        reason: conflict?.reason ?? 'NoConflicts',
        message: conflict?.message ?? '',
      },
    ];
    const previous = status?.listeners?.find(({ name }) => name === spec.name)?.conditions;
    const attached = routes.filter(({ attachments }) =>
      attachments.some((one) => one.listeners.some((each) => each.held === held)),
    );
    return {
      name: spec.name,
      supportedKinds: kinds.map((kind) => ({ group: g.gatewayGroup, kind })),
      attachedRoutes: attached.length,
      conditions: stamped(judged, previous, metadata.generation, nowMs),
    };
  });
}
