/** The current objects that determine Gateway routing, as a proxy or controller sees them. */

import type { ConfigMap, KubeObject, Namespace, Secret, Service } from '../../machinery/kinds/types.ts';
import type { TakenPort } from '../../machinery/network/host-ports.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import type { Middleware } from '../traefik/types.ts';
import { gatewayGroup } from './resources.ts';
import type {
  AllowedNamespaces,
  BackendTlsPolicy,
  Gateway,
  GatewayClass,
  GatewayRoute,
  Listener,
  ListenerSet,
  ObjectReference,
  ReferenceGrant,
} from './types.ts';

/** The controller name of built-in GatewayClasses. */
export const gatewayController = 'kontiki.io/gateway';

export type RouteKindName = 'HTTPRoute' | 'GRPCRoute' | 'TLSRoute' | 'TCPRoute' | 'UDPRoute';

export interface GatewayView {
  classes: readonly GatewayClass[];
  gateways: readonly Gateway[];
  listenerSets: readonly ListenerSet[];
  routes: ReadonlyMap<RouteKindName, readonly GatewayRoute[]>;
  grants: readonly ReferenceGrant[];
  policies: readonly BackendTlsPolicy[];
  /** Traefik Middlewares, usable as filters. */
  middlewares?: readonly Middleware[];
  /** They are not served, but may have access rules. */
  unreadable?: readonly { kind: string; object: KubeObject }[];
  namespace(name: string): Namespace | undefined;
  service(namespace: string, name: string): Service | undefined;
  secret(namespace: string, name: string): Secret | undefined;
  configMap(namespace: string, name: string): ConfigMap | undefined;
  /** Whether the Gateway has an address of its own. Default: none has. */
  isDedicated?(gateway: Gateway): boolean;
  /** Conflicts on a port that the Gateway needs. Omitted if unknown. */
  taken?(listener: Pick<Listener, 'port' | 'protocol'>, gateway: Gateway): TakenPort | undefined;
}

const nothing = () => undefined;

export const emptyView: GatewayView = {
  classes: [],
  gateways: [],
  listenerSets: [],
  routes: new Map(),
  grants: [],
  policies: [],
  namespace: nothing,
  service: nothing,
  secret: nothing,
  configMap: nothing,
};

/** A reference with all defaults filled in. */
export type Target = Required<ObjectReference>;

export function targetOf(reference: ObjectReference, usualKind: string, own: string): Target {
  const { group = '', kind = usualKind, name, namespace } = reference;
  return { group, kind, name, namespace: namespace ?? own };
}

/** Why a condition is false. */
export interface Verdict {
  reason: string;
  message: string;
}

/** Whether a reference is allowed: within a namespace, or by a ReferenceGrant in the target's namespace. */
export function isPermitted({ grants }: GatewayView, from: { kind: string; namespace: string }, to: Target): boolean {
  if (from.namespace === to.namespace) return true;
  return grants.some(
    ({ metadata, spec }) =>
      metadata.namespace === to.namespace &&
      spec.from.some((one) => one.group === gatewayGroup && one.kind === from.kind && one.namespace === from.namespace) &&
      spec.to.some((one) => one.group === to.group && one.kind === to.kind && (!one.name || one.name === to.name)),
  );
}

export function allowsNamespace(
  view: GatewayView,
  { from, selector }: AllowedNamespaces,
  own: string | undefined,
  other: string | undefined,
): boolean {
  if (from === 'All') return true;
  if (from === 'Selector') return labelSelectorMatches(selector ?? {}, view.namespace(other ?? '')?.metadata.labels);
  return from === 'Same' && own === other;
}

/** Ties are broken by namespace and name. */
export function oldestFirst(a: KubeObject, b: KubeObject): number {
  const order = ({ metadata }: KubeObject) => `${timeOf(metadata.creationTimestamp)} ${metadata.namespace}/${metadata.name}`;
  return order(a) < order(b) ? -1 : 1;
}

const timeOf = (time: unknown) => (time instanceof Date ? time.toISOString() : String(time ?? ''));

/** Gateways of the cluster's own classes, the oldest first. */
export function ownGateways({ classes, gateways }: Pick<GatewayView, 'classes' | 'gateways'>): Gateway[] {
  const own = new Set(
    classes.filter(({ spec }) => spec.controllerName === gatewayController).map(({ metadata }) => metadata.name),
  );
  return gateways.filter(({ spec }) => own.has(spec.gatewayClassName)).sort(oldestFirst);
}
