/**
 * Computes the EndpointSlices of a service: at most 100 backends in each, with separate slices for each set of ports. Backends stay in
 * their slice, so a changed pod affects only one. Pure.
 */

import type { EndpointSlice, Service } from '../../machinery/kinds/types.ts';
import { headlessLabel, managedByLabel, serviceNameLabel, sliceManager } from '../../machinery/network/slice-labels.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { canonical } from '../same.ts';
import { type Backend, backendsOf, hostnameOf, isHeadless, podReference, portsOf } from '../service-backends.ts';
import type { VersionStateOf } from '../unready-backends.ts';
import { assignToZones, wantsZoneHints, type ZoneShares } from './zone-hints.ts';

export type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];
type SlicePort = NonNullable<EndpointSlice['ports']>[number];

/** Further endpoints go into another slice. */
export const endpointsPerSliceMax = 100;

export interface Zones {
  /** The zone of a node, if it has one. */
  of: (nodeName: string) => string | undefined;
  /** Read only for Services that request zone hints. */
  shares: () => ZoneShares;
}

export interface SliceContent {
  addressType: 'IPv4' | 'IPv6';
  ports: SlicePort[];
  endpoints: Endpoint[];
  labels: Record<string, string>;
}

export interface SlicesPlan {
  create: SliceContent[];
  update: { slice: EndpointSlice; content: SliceContent }[];
  delete: EndpointSlice[];
  /** Why each family has no hints, if the Service requests zone hints; empty if it has them. */
  zoneHints?: Record<string, string>;
}

/** `existing` are the slices that this controller has created for the service. */
export function planSlices(
  service: Service,
  pods: Parameters<typeof backendsOf>[1],
  existing: readonly EndpointSlice[],
  zones: Zones = { of: () => undefined, shares: () => '' },
  versionStateOf?: VersionStateOf,
): SlicesPlan {
  const families = service.spec?.ipFamilies?.length ? service.spec.ipFamilies : ['IPv4'];
  const plan: SlicesPlan = { create: [], update: [], delete: [] };
  const alive = existing.filter(({ metadata }) => !metadata.deletionTimestamp);
  for (const family of families) {
    const own = alive.filter(({ addressType }) => addressType === family);
    const backends = backendsOf(service, pods, versionStateOf, family);
    const hints = wantsZoneHints(service) ? hintsByZones(backends, zones) : hintsByDistance(service, backends, zones);
    if (hints.why !== undefined) plan.zoneHints = { ...plan.zoneHints, [family]: hints.why };
    const endpoint = (backend: Backend) => endpointOf(service, backend, zones, hints.of.get(backend));
    planFamily(plan, service, backends, own, family as SliceContent['addressType'], endpoint);
  }
  plan.delete.push(...alive.filter(({ addressType }) => !families.includes(addressType)));
  return plan;
}

function planFamily(
  plan: SlicesPlan,
  service: Service,
  backends: Backend[],
  existing: readonly EndpointSlice[],
  addressType: SliceContent['addressType'],
  endpoint: (backend: Backend) => Endpoint,
): void {
  const labels = labelsOf(service);
  const groups = groupByPorts(service, backends, endpoint);
  // Watchers expect at least one slice, even if it is empty.
  if (groups.size === 0) groups.set(canonical([]), { ports: [], endpoints: new Map() });
  const slicesOf = new Map<string, EndpointSlice[]>();
  for (const slice of existing) {
    const key = canonical(portList(slice.ports));
    if (!groups.has(key)) plan.delete.push(slice);
    else slicesOf.set(key, [...(slicesOf.get(key) ?? []), slice]);
  }
  for (const [key, { ports, endpoints }] of groups) {
    const content = (list: Endpoint[]): SliceContent => ({ addressType, ports, endpoints: list, labels });
    fill(plan, slicesOf.get(key) ?? [], endpoints, content);
  }
}

/** hostNetwork pods share their node's address. */
const keyOf = ({ addresses, targetRef }: Endpoint) => `${addresses[0]} ${targetRef?.uid}`;

/** Distributes `endpoints` (by key) over the slices for a set of ports. */
function fill(
  plan: SlicesPlan,
  slices: EndpointSlice[],
  endpoints: Map<string, Endpoint>,
  content: (list: Endpoint[]) => SliceContent,
): void {
  const left = new Map(endpoints);
  const kept = slices.map((slice) => {
    const list: Endpoint[] = [];
    for (const key of (slice.endpoints ?? []).map(keyOf)) {
      const wanted = left.get(key);
      if (wanted) list.push(wanted);
      left.delete(key);
    }
    return { slice, list };
  });
  for (const { list } of [...kept].sort((a, b) => b.list.length - a.list.length)) {
    for (const [key, endpoint] of left) {
      if (list.length >= endpointsPerSliceMax) break;
      list.push(endpoint);
      left.delete(key);
    }
  }
  const rest = [...left.values()];
  for (let start = 0; start < rest.length; start += endpointsPerSliceMax) {
    plan.create.push(content(rest.slice(start, start + endpointsPerSliceMax)));
  }
  let used = kept.filter(({ list }) => list.length > 0);
  if (used.length === 0 && rest.length === 0) {
    used = kept.slice(0, 1);
    if (used.length === 0) plan.create.push(content([]));
  }
  for (const entry of kept) if (!used.includes(entry)) plan.delete.push(entry.slice);
  for (const { slice, list } of used) {
    const next = content(list);
    if (!sameJson(slice.endpoints ?? [], next.endpoints) || !sameJson(slice.metadata.labels ?? {}, next.labels)) {
      plan.update.push({ slice, content: next });
    }
  }
}

function groupByPorts(service: Service, backends: Backend[], endpointFor: (backend: Backend) => Endpoint) {
  const groups = new Map<string, { ports: SlicePort[]; endpoints: Map<string, Endpoint> }>();
  // Most pods have the same ports, and a Service may have thousands.
  const normalized = new Map<string, { ports: SlicePort[]; key: string }>();
  for (const backend of backends) {
    const own = portsOf(service, backend.pod);
    const text = JSON.stringify(own);
    const { ports, key } = normalized.get(text) ?? withKey(portList(own));
    normalized.set(text, { ports, key });
    // Clients of a headless Service resolve names, which do not depend on ports.
    if (ports.length === 0 && (service.spec?.ports?.length ?? 0) > 0 && !isHeadless(service)) continue;
    const group = groups.getOrInsertComputed(key, () => ({ ports, endpoints: new Map() }));
    const endpoint = endpointFor(backend);
    group.endpoints.set(keyOf(endpoint), endpoint);
  }
  return groups;
}

const withKey = (ports: SlicePort[]) => ({ ports, key: canonical(ports) });

/** Normalized, so that equal sets of ports compare as equal. */
function portList(ports: readonly SlicePort[] | null | undefined): SlicePort[] {
  const list = (ports ?? []).map(({ name, port, protocol, appProtocol }) => ({
    name: name ?? '',
    port,
    protocol: protocol ?? 'TCP',
    ...(appProtocol ? { appProtocol } : {}),
  })) as SlicePort[];
  const keyed = list.map((port) => ({ port, key: canonical(port) }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ port }) => port);
}

function endpointOf(
  service: Service,
  { pod, ip, ready, serving, terminating }: Backend,
  zones: Zones,
  hints: Endpoint['hints'],
): Endpoint {
  const hostname = hostnameOf(service, pod);
  const nodeName = pod.spec?.nodeName;
  const zone = nodeName && zones.of(nodeName);
  return {
    addresses: [ip],
    conditions: { ready, serving, terminating },
    ...(hostname ? { hostname } : {}),
    ...(nodeName ? { nodeName } : {}),
    ...(zone ? { zone } : {}),
    ...(hints ? { hints } : {}),
    targetRef: podReference(pod),
  } as Endpoint;
}

interface Hints {
  /** The zones or nodes whose clients should use a backend. */
  of: ReadonlyMap<Backend, Endpoint['hints']>;
  why?: string;
}

function hintsByZones(backends: readonly Backend[], zones: Zones): Hints {
  const ready = backends.filter((backend) => backend.ready);
  const own = ready.map(({ pod }) => zones.of(pod.spec?.nodeName ?? ''));
  const given = assignToZones(own, zones.shares());
  if (typeof given === 'string') return { of: new Map(), why: given };
  return { of: new Map(ready.map((backend, index) => [backend, { forZones: [{ name: given[index]! }] }])), why: '' };
}

/** Hints by the service's `trafficDistribution`. */
function hintsByDistance({ spec }: Service, backends: readonly Backend[], zones: Zones): Hints {
  const hintsOf = (nodeName: string): Endpoint['hints'] => {
    const zone = zones.of(nodeName);
    const forZones = zone ? { forZones: [{ name: zone }] } : undefined;
    switch (spec?.trafficDistribution) {
      case 'PreferClose':
      case 'PreferSameZone':
        return forZones;
      case 'PreferSameNode':
        return nodeName ? { ...forZones, forNodes: [{ name: nodeName }] } : undefined;
      default:
        return undefined;
    }
  };
  const ready = backends.filter((backend) => backend.ready);
  return { of: new Map(ready.map((backend) => [backend, hintsOf(backend.pod.spec?.nodeName ?? '')])) };
}

function labelsOf(service: Service): Record<string, string> {
  return {
    ...service.metadata.labels,
    ...(isHeadless(service) ? { [headlessLabel]: '' } : {}),
    [serviceNameLabel]: service.metadata.name,
    [managedByLabel]: sliceManager,
  };
}
