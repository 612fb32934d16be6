/** Validates the listeners of all Gateways together, since they share the host ports. Pure. */

import { ownProperty } from '../../lib/collections/own-property.ts';
import { asHost, type Id, type Pem } from '../checked.ts';
import { attempt, RoutingError } from '../errors.ts';
import type { RoutedCertificate } from '../model.ts';
import { certificateFor, identityOf } from './certificates.ts';
import { clientCas, clientCheckAt, requiresClients } from './clients.ts';
import { gatewayGroup } from './resources.ts';
import type { Gateway, Listener, ListenerSet } from './types.ts';
import type { Verdict } from './view.ts';
import { allowsNamespace, type GatewayView, oldestFirst, ownGateways, type RouteKindName } from './view.ts';

export interface HeldListener {
  /** The object that has the listener. */
  owner: Gateway | ListenerSet;
  ownerKind: 'Gateway' | 'ListenerSet';
  gateway: Gateway;
  spec: Listener;
  kinds: RouteKindName[];
  /** Why the port cannot be opened for it. */
  refused?: Verdict;
  conflict?: Verdict;
  /** Why some nodes do not serve it. */
  partly?: Verdict;
  /** Why a referenced object cannot be used. */
  unresolved?: Verdict;
  /** Its `allowedRoutes` name an invalid kind. It still serves the valid ones. */
  oddKinds?: Verdict;
  certificates: RoutedCertificate[];
  /** The CAs for client certificates. */
  clients?: Pem;
  /** The client certificate that its Gateway presents to backends. */
  identity?: Id;
}

export const works = ({ refused, conflict, unresolved, kinds }: HeldListener) =>
  !refused && !conflict && !unresolved && kinds.length > 0;

/** The listeners that compete with this one for hostnames, including itself. */
export const besideOf = ({ gateway, spec }: HeldListener, working: readonly HeldListener[]) =>
  working.filter((one) => one.gateway === gateway && one.spec.port === spec.port && one.spec.protocol === spec.protocol);

const kindsByProtocol: Record<string, RouteKindName[] | undefined> = {
  HTTP: ['HTTPRoute', 'GRPCRoute'],
  HTTPS: ['HTTPRoute', 'GRPCRoute'],
  TLS: ['TLSRoute'],
  TCP: ['TCPRoute'],
  UDP: ['UDPRoute'],
};

/** Listeners of one family can share a port. UDP has ports of its own. */
const families: Record<string, string> = { HTTP: 'http', HTTPS: 'tls', TLS: 'tls', TCP: 'tcp', UDP: 'udp' };

/** Skips ListenerSets that their Gateway does not allow. */
export function listenersOf(view: GatewayView): HeldListener[] {
  const ofNodes = new Claims();
  return ownGateways(view).flatMap((gateway) => {
    const claims = view.isDedicated?.(gateway) ? new Claims() : ofNodes;
    const sets = setsOf(view, gateway).filter(({ allowed }) => allowed);
    const owners = [gateway, ...sets.map(({ set }) => set)];
    return owners.flatMap((owner) => {
      const held = owner.spec.listeners.map((spec) => held1(view, gateway, owner, spec));
      return claims.add(gateway, held);
    });
  });
}

/** A Gateway's ListenerSets, oldest first, with whether it allows each. */
export function setsOf(view: GatewayView, gateway: Gateway): { set: ListenerSet; allowed: boolean }[] {
  const { name, namespace } = gateway.metadata;
  return view.listenerSets
    .filter(({ metadata, spec: { parentRef } }) => {
      return (
        (parentRef.kind ?? 'Gateway') === 'Gateway' &&
        parentRef.name === name &&
        (parentRef.namespace ?? metadata.namespace) === namespace
      );
    })
    .sort(oldestFirst)
    .map((set) => {
      const allowed = allowsNamespace(view, gateway.spec.allowedListeners?.namespaces ?? {}, namespace, set.metadata.namespace);
      return { set, allowed };
    });
}

function held1(view: GatewayView, gateway: Gateway, owner: Gateway | ListenerSet, spec: Listener): HeldListener {
  const ownerKind = owner === gateway ? 'Gateway' : 'ListenerSet';
  const base = { owner, ownerKind, gateway, spec, kinds: [], certificates: [] } as const;
  const possible = ownProperty(kindsByProtocol, spec.protocol);
  if (!possible) {
    const message = `Protocol ${spec.protocol} is not supported: use HTTP, HTTPS, TLS, TCP or UDP`;
    return { ...base, kinds: [], certificates: [], refused: { reason: 'UnsupportedProtocol', message } };
  }
  const invalid = attempt(() => asHost(spec.hostname || '*'));
  if (invalid instanceof RoutingError)
    return { ...base, kinds: [], certificates: [], refused: { reason: 'Invalid', message: invalid.message } };

  const requested = spec.allowedRoutes?.kinds ?? [];
  const kinds =
    requested.length === 0 ? possible : possible.filter((kind) => requested.some((one) => one.kind === kind && isOurs(one)));
  const odd = requested.filter((one) => !isOurs(one) || !possible.includes(one.kind as RouteKindName));
  const oddKinds = odd.length > 0 && {
    reason: 'InvalidRouteKinds',
    message: `A listener with protocol ${spec.protocol} does not support route kind ${odd.map(({ kind }) => kind).join(', ')}`,
  };
  const taken = view.taken?.(spec, gateway);
  const found = certificatesOf(view, ownerKind, owner, spec);
  const check = spec.protocol === 'HTTPS' ? clientCheckAt(gateway, spec.port) : undefined;
  const caCertificates = check && clientCas(view, gateway, check);
  const distrusted = typeof caCertificates === 'object' ? caCertificates : undefined;
  const clients = typeof caCertificates === 'string' && requiresClients(gateway, spec) ? { clients: caCertificates } : {};
  const wrong = 'reason' in found ? found : distrusted;
  const identity = identityOf(view, gateway);
  const shown = identity && 'pem' in identity ? identity : undefined;
  return {
    ...base,
    kinds,
    ...clients,
    ...(shown ? { identity: shown.name } : {}),
    certificates: [
      ...('reason' in found ? [] : found.certificates.map((one) => ({ ...one, ...clients }))),
      // Not presented to clients on any port.
      ...(shown ? [{ ...shown, hosts: [], port: 0 }] : []),
    ],
    ...(wrong ? { unresolved: wrong } : {}),
    ...(oddKinds && { oddKinds }),
    ...(taken && (taken.everywhere ? { refused: taken } : { partly: taken })),
    ...(distrusted && { refused: { reason: 'NoValidCACertificate', message: distrusted.message } }),
  };
}

const isOurs = ({ group = gatewayGroup }: { group?: string }) => group === gatewayGroup;

function certificatesOf(
  view: GatewayView,
  kind: string,
  { metadata: { namespace: own = '' } }: Gateway | ListenerSet,
  { tls, hostname, port, protocol }: Listener,
): { certificates: RoutedCertificate[] } | Verdict {
  if (!['HTTPS', 'TLS'].includes(protocol) || tls?.mode === 'Passthrough') return { certificates: [] };
  const found = (tls?.certificateRefs ?? []).map((one) => certificateFor(view, { kind, namespace: own }, one));
  const wrong = found.find((one) => 'reason' in one);
  if (wrong) return wrong;
  if (found.length === 0) return { reason: 'InvalidCertificateRef', message: 'The listener has no certificateRefs' };
  return { certificates: found.flatMap((one) => ('reason' in one ? [] : { ...one, hosts: [asHost(hostname || '*')], port })) };
}

/** Port and hostname ownership; the first claimant wins. */
class Claims {
  /** These two ports belong to Ingresses. */
  readonly #families = new Map([
    ['80', 'http'],
    ['443', 'tls'],
  ]);
  readonly #hostnames = new Set<string>();

  add(gateway: Gateway, listeners: readonly HeldListener[]): HeldListener[] {
    const judged = listeners.map((held) => ({ ...held, ...this.#conflictOf(gateway, held, listeners) }));
    for (const { spec, conflict, refused } of judged) {
      if (conflict || refused) continue;
      this.#families.set(portKey(spec), ownProperty(families, spec.protocol)!);
      this.#hostnames.add(hostKey(gateway, spec));
    }
    return judged;
  }

  #conflictOf(gateway: Gateway, { spec, ownerKind }: HeldListener, beside: readonly HeldListener[]): { conflict?: Verdict } {
    const family = ownProperty(families, spec.protocol);
    if (!family) return {};
    const others = beside.filter((one) => ownProperty(families, one.spec.protocol) && portKey(one.spec) === portKey(spec));
    const owner = this.#families.get(portKey(spec));
    // The specification picks no winner among one object's listeners, unless the port's protocol takes precedence over a ListenerSet.
    const rivals = owner && ownerKind === 'ListenerSet' ? [] : others;
    if ((owner && owner !== family) || rivals.some((one) => ownProperty(families, one.spec.protocol) !== family)) {
      const message = `Another listener uses port ${spec.port} with a protocol that conflicts with ${spec.protocol}`;
      return { conflict: { reason: 'ProtocolConflict', message } };
    }
    if (!this.#hostnames.has(hostKey(gateway, spec))) return {};
    const message = `An earlier listener of the Gateway uses this hostname on port ${spec.port}`;
    return { conflict: { reason: 'HostnameConflict', message } };
  }
}

const portKey = ({ port, protocol }: Listener) => (protocol === 'UDP' ? `udp ${port}` : String(port));
/** HTTPS and TLS listeners compete for the same SNI names. */
const hostKey = ({ metadata }: Gateway, { port, protocol, hostname = '' }: Listener) =>
  `${metadata.namespace}/${metadata.name} ${port} ${ownProperty(families, protocol)} ${hostname}`;
