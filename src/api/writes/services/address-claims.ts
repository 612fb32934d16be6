/**
 * Allocates cluster IPs and node ports. Each one in use has a key of its own, written in the same transaction as its Service, which keeps
 * it unique: if two peers choose the same one, one transaction fails and chooses again. An address's key is that of its IPAddress object,
 * so users can reserve addresses.
 */
import { canonical, familyOf } from '../../../lib/net/addresses.ts';
import type { Random } from '../../../lib/random.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { ServiceCidr } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../../machinery/kinds/types.ts';
import { addressesOf, ipAddressOf } from '../../../machinery/network/ip-addresses.ts';
import { tunnelPorts } from '../../../machinery/network/tunnel-ports.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { type FieldError, failure, internalError } from '../../../machinery/values/status.ts';
import type { Condition, Operation, StoreReader } from '../../../store/types.ts';
import { ipAddressKind, serviceCidrKind } from '../../kinds/network/service-cidr.ts';
import { needsHealthPort, type ServiceSpec } from '../../kinds/network/service-validation.ts';
import { invalidValue } from '../../objects/field-errors.ts';
import { newUid, stampNew } from '../../objects/object-metadata.ts';
import { encodeObject, keyOf, objectOf, prefixOf } from '../../objects/stored-objects.ts';
import { settleFamilies } from './address-families.ts';
import { ServiceRange } from './service-range.ts';

type ServicePort = NonNullable<ServiceSpec['ports']>[number];

const addressKind = ipAddressKind as unknown as KindDefinition;
const rangeKind = serviceCidrKind as unknown as KindDefinition;
export function isServiceKind(kind: KindDefinition): boolean {
  return kind.group === '' && kind.plural === 'services';
}

export interface Claims {
  errors: FieldError[];
  conditions: Condition[];
  operations: Operation[];
}

export class ServiceClaims {
  readonly #store: StoreReader;
  readonly #clock: Clock;
  readonly #random: Random;
  /** One per IP family, the default family first. */
  readonly #ranges: readonly ServiceRange[];
  readonly #ports: { from: number; to: number };

  /** `serviceCidr` is one CIDR, or one per family, comma-separated. ApiError 'BadCidr' if they are unusable. */
  constructor(options: {
    store: StoreReader;
    clock: Clock;
    random: Random;
    serviceCidr: string;
    nodePortRange: { from: number; to: number };
  }) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#ports = options.nodePortRange;
    this.#ranges = options.serviceCidr.split(',').map((cidr) => new ServiceRange(cidr));
  }

  /** For example 10.43.0.0/16. */
  get cidrs(): readonly string[] {
    return this.#ranges.map(({ cidr }) => cidr);
  }

  /** The addresses for the `kubernetes` Service and, by convention, the cluster's DNS. */
  get apiAddress(): string {
    return this.#ranges[0]!.at(1);
  }

  get dnsAddresses(): readonly string[] {
    return this.#ranges.map((range) => range.at(10));
  }

  /**
   * Allocates addresses and ports for `next`, in place, and returns the claims to write with it, or errors when a requested one is taken or
   * out of range. Accepts specs that validation will refuse later.
   */
  claim(next: KubeObject, previous: KubeObject | undefined): Claims {
    const service = next as Service;
    const before = previous ? claimKeys(previous as Service) : new Set<string>();
    if (service.spec) {
      const old = (previous as Service | undefined)?.spec;
      inherit(service.spec, old, (port) => !before.has(portKey(port)) && this.#store.get(portKey(port)) !== undefined);
      if (service.spec.clusterIP && !service.spec.clusterIPs?.length) service.spec.clusterIPs = [service.spec.clusterIP];
      const families = this.#ranges.map(({ family }) => family);
      const errors = service.spec.type === 'ExternalName' ? [] : settleFamilies(service.spec, old, families);
      if (errors.length === 0) {
        this.#claimAddresses(service, before, errors);
        this.#claimPorts(service.spec, before, errors, old === undefined);
        if (errors.length === 0) this.#claimHealthPort(service, old);
      }
      if (errors.length > 0) return { errors, conditions: [], operations: [] };
    }
    return { errors: [], ...this.#changes(before, service) };
  }

  /** Operations that release all addresses and ports of `service`. */
  release(service: KubeObject): Operation[] {
    return [...claimKeys(service as Service)].map((key) => ({ type: 'delete', key }));
  }

  /** One for each of the service's families. */
  #claimAddresses(service: Service, before: ReadonlySet<string>, errors: FieldError[]): void {
    const spec = service.spec as ServiceSpec;
    if (spec.type === 'ExternalName') return;
    const given = spec.clusterIPs?.length ? spec.clusterIPs : spec.clusterIP ? [spec.clusterIP] : [];
    if (given[0] === 'None') spec.clusterIPs = ['None'];
    else {
      const isApi = service.metadata.namespace === 'default' && service.metadata.name === 'kubernetes';
      for (const address of given) this.#checkAddress(address, before, errors);
      spec.clusterIPs = (spec.ipFamilies ?? []).flatMap((family, index) => {
        if (given[index]) return [given[index]];
        const range = this.#ranges.find((each) => each.family === family);
        if (!range) return [];
        if (isApi && index === 0) return [this.apiAddress];
        const freeIn = (one: ServiceRange) =>
          one.findFree(this.#random, (address) => this.#store.get(addressKey(address)) !== undefined);
        const free = freeIn(range) ?? this.#added(family).map(freeIn).find(Boolean);
        return [free ?? rangeFull('service IPs', range.cidr)];
      });
    }
    spec.clusterIP = spec.clusterIPs[0] ?? '';
  }

  /** The family's additional ServiceCIDRs, used when the cluster's own CIDR is full. */
  #added(family: string): ServiceRange[] {
    const objects = this.#store.list(prefixOf(rangeKind)).records.map((record) => objectOf(record) as ServiceCidr);
    const all = objects.flatMap(({ metadata, spec }) => (metadata.deletionTimestamp ? [] : (spec?.cidrs ?? [])));
    const further = all.filter((cidr) => familyOf(cidr) === family && !this.cidrs.includes(cidr));
    return further.map((cidr) => new ServiceRange(cidr, true));
  }

  #checkAddress(address: string, before: ReadonlySet<string>, errors: FieldError[]): void {
    const key = addressKey(address);
    if (before.has(key)) return;
    const error = (why: string) => invalidValue('spec.clusterIPs', [address], `failed to allocate IP ${address}: ${why}`);
    const range = this.#ranges.find(({ family }) => family === familyOf(address)) ?? this.#ranges[0]!;
    const isIn = range.holds(address) || this.#added(range.family).some((one) => one.holds(address));
    if (!isIn) errors.push(error(`the provided IP is not in the valid range ${range.cidr}`));
    else if (this.#store.get(key)) errors.push(error('provided IP is already allocated'));
  }

  /** As in Kubernetes, a port with several protocols gets one node port in a new Service: DNS and QUIC clients expect that. */
  #claimPorts(spec: ServiceSpec, before: ReadonlySet<string>, errors: FieldError[], isNew: boolean): void {
    if (!mayHaveNodePorts(spec)) return;
    const taken = new Set<string>();
    (spec.ports ?? []).forEach((port, index) => {
      if (!port.nodePort) return;
      const detail = before.has(portKey(port)) ? undefined : this.#portProblem(port, taken);
      if (detail) errors.push({ type: 'Invalid', field: `spec.ports[${index}].nodePort`, value: port.nodePort, detail });
      taken.add(portKey(port));
    });
    if (!getsNodePorts(spec)) return;
    const byNumber = Map.groupBy(spec.ports ?? [], ({ port }) => port);
    for (const port of spec.ports ?? []) {
      // The first port of a number has its node port by the time that the others come.
      const nodePort = isNew ? byNumber.get(port.port)?.find((other) => other.nodePort)?.nodePort : undefined;
      const isOpen = nodePort !== undefined && this.#portProblem({ ...port, nodePort }, taken) === undefined;
      port.nodePort ||= isOpen ? nodePort : this.#freePort(port, taken);
      taken.add(portKey(port));
    }
  }

  /** StatusError 500, as in Kubernetes, when the requested port is not available. */
  #claimHealthPort(service: Service, previous: ServiceSpec | undefined): void {
    const spec = service.spec as ServiceSpec;
    if (!needsHealthPort(spec)) return;
    const kept = previous && needsHealthPort(previous) ? previous.healthCheckNodePort : undefined;
    spec.healthCheckNodePort ||= kept;
    const wanted = spec.healthCheckNodePort;
    // Validation refuses a change of the port.
    if (kept) return;
    const taken = claimKeys({ ...service, spec: { ...spec, healthCheckNodePort: undefined } });
    if (!wanted) {
      spec.healthCheckNodePort = this.#freePort({ port: 0 }, taken);
      return;
    }
    const why = this.#portProblem({ port: 0, nodePort: wanted }, taken);
    if (why) throw internalError(`failed to allocate requested HealthCheck NodePort ${wanted}: ${why}`);
  }

  /** Why a service cannot have this node port; undefined when it can. */
  #portProblem(port: ServicePort, taken: ReadonlySet<string>): string | undefined {
    const { from, to } = this.#ports;
    const { nodePort = 0 } = port;
    if (nodePort < from || nodePort > to) {
      return `provided port is not in the valid range. The range of valid ports is ${from}-${to}`;
    }
    if (isTunnel(port)) return 'this port is used by the pod network tunnel';
    return taken.has(portKey(port)) || this.#store.get(portKey(port)) ? 'provided port is already allocated' : undefined;
  }

  #freePort(port: ServicePort, taken: ReadonlySet<string>): number {
    const { from, to } = this.#ports;
    const count = to - from + 1;
    const start = this.#random.int(count);
    for (let i = 0; i < count; i++) {
      const nodePort = from + ((start + i) % count);
      const key = portKey({ ...port, nodePort });
      if (!taken.has(key) && !this.#store.get(key) && !isTunnel({ ...port, nodePort })) return nodePort;
    }
    return rangeFull('node ports', `${from}-${to}`);
  }

  #changes(before: ReadonlySet<string>, service: Service): Omit<Claims, 'errors'> {
    const after = claimKeys(service);
    const added = [...after].filter((key) => !before.has(key));
    const dropped = [...before].filter((key) => !after.has(key));
    const { namespace, name } = service.metadata;
    const addresses = new Map(addressesOf(service).map((address) => [addressKey(address), address]));
    const value = (key: string) => {
      const address = addresses.get(key);
      return address ? this.#ipAddress(address, service) : Buffer.from(JSON.stringify({ namespace, name }));
    };
    return {
      conditions: added.map((key) => ({ key, modRevision: 0 })),
      operations: [
        ...added.map((key): Operation => ({ type: 'put', key, value: value(key) })),
        ...dropped.map((key): Operation => ({ type: 'delete', key })),
      ],
    };
  }

  #ipAddress(address: string, { metadata }: Service): Uint8Array {
    const object = ipAddressOf(address, metadata);
    stampNew(object, addressKind, { uid: newUid(this.#random), wallMs: this.#clock.wallMs() });
    return encodeObject(object);
  }
}

/** Fields missing in an update keep their values, except those that the new type does not have. */
function inherit(next: ServiceSpec, previous: ServiceSpec | undefined, isForeign: (port: ServicePort) => boolean): void {
  if (previous && next.type !== 'ExternalName' && previous.type !== 'ExternalName') {
    inheritAddresses(next, previous);
  }
  if (!mayHaveNodePorts(next)) {
    const old = previous && mayHaveNodePorts(previous) ? previous : undefined;
    const released = new Set(old?.ports?.map(({ nodePort }) => nodePort));
    for (const port of next.ports ?? []) if (released.has(port.nodePort)) delete port.nodePort;
    return;
  }
  // Without node port allocation, a Service keeps only the node ports that it specifies.
  if (!getsNodePorts(next)) return;
  inheritNodePorts(next.ports ?? [], previous?.ports ?? []);
  // Unlike in Kubernetes, Services can share a node port across protocols. So a protocol change may need a new port.
  const kept = new Set(previous?.ports?.map(({ nodePort }) => nodePort));
  for (const port of next.ports ?? []) if (port.nodePort && kept.has(port.nodePort) && isForeign(port)) delete port.nodePort;
}

/** Ports are matched by name, or by number if the name is new. */
function inheritNodePorts(next: ServicePort[], previous: ServicePort[]): void {
  const given = new Set(next.map(({ nodePort }) => nodePort));
  const left = new Set(previous.filter(({ nodePort }) => nodePort && !given.has(nodePort)));
  const nameOf = ({ name }: ServicePort) => name ?? '';
  const numberOf = (port: ServicePort) => `${port.port}/${protocolOf(port)}`;
  for (const identityOf of [nameOf, numberOf]) {
    const candidates = Map.groupBy(left, identityOf);
    for (const port of next) {
      const old = port.nodePort ? undefined : candidates.get(identityOf(port))?.shift();
      if (!old) continue;
      left.delete(old);
      port.nodePort = old.nodePort;
    }
  }
}

/** A change to only one of the two fields applies to both. */
function inheritAddresses(next: ServiceSpec, previous: ServiceSpec): void {
  const unchanged = next.clusterIPs?.join() === previous.clusterIPs?.join();
  if (!next.clusterIP && !next.clusterIPs?.length) {
    next.clusterIP = previous.clusterIP;
    next.clusterIPs = previous.clusterIPs;
  } else if (next.clusterIP && next.clusterIP !== previous.clusterIP && unchanged) {
    next.clusterIPs = [next.clusterIP, ...(next.clusterIPs ?? []).slice(1)];
  } else if (next.clusterIP === previous.clusterIP && !next.clusterIPs?.length) next.clusterIPs = previous.clusterIPs;
  if (!next.ipFamilies?.length) next.ipFamilies = previous.ipFamilies;
}

const mayHaveNodePorts = ({ type }: ServiceSpec) => type === 'NodePort' || type === 'LoadBalancer';

/** Whether every port gets a node port, even one that names none. */
const getsNodePorts = ({ type, allocateLoadBalancerNodePorts: given }: ServiceSpec) =>
  type === 'NodePort' || (type === 'LoadBalancer' && given !== false);

function protocolOf(port: ServicePort): string {
  return port.protocol || 'TCP';
}

const isTunnel = (port: ServicePort) => protocolOf(port) === 'UDP' && tunnelPorts(true).includes(port.nodePort ?? 0);

const addressKey = (address: string) => keyOf(addressKind, undefined, canonical(address));
const portKey = (port: ServicePort) => `/claims/nodeport/${protocolOf(port)}/${port.nodePort}`;

export const isAddressTaken = (store: StoreReader, address: string): boolean => store.get(addressKey(address)) !== undefined;

export function nodePortHolder(store: StoreReader, port: ServicePort): { namespace: string; name: string } | undefined {
  const record = store.get(portKey(port));
  return record && decodeJson(record.value);
}

function claimKeys(service: Service): Set<string> {
  const { spec } = service;
  const keys = new Set(addressesOf(service).map(addressKey));
  if (!spec) return keys;
  if (mayHaveNodePorts(spec)) {
    for (const port of spec.ports ?? []) if (port.nodePort) keys.add(portKey(port));
  }
  if (needsHealthPort(spec) && spec.healthCheckNodePort) keys.add(portKey({ port: 0, nodePort: spec.healthCheckNodePort }));
  return keys;
}

function rangeFull(what: string, range: string): never {
  throw failure(500, 'InternalError', internalError(`all ${what} of ${range} are in use`).message);
}
