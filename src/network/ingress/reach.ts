/**
 * Finds the pods at which a connection of the proxy ends, and evaluates their and the caller's NetworkPolicies. An address may be a pod's,
 * or one that the kernel forwards to pods: a Service's IP, a node port or a host port. Pure.
 */
import { isIP } from 'node:net';
import { canonicalIp, families, familyOf, formatAddress, parseAddress } from '../../lib/net/addresses.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../machinery/kinds/types.ts';
import { headlessKeyOf } from '../../machinery/network/compose-services.ts';
import { managedByLabel, sliceManager } from '../../machinery/network/slice-labels.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import { gatewayOf } from '../pod/addresses/address.ts';
import { addressesOf, cidrsOf, contains, mergeRanges, outermost, withoutRanges } from '../pod/addresses/ranges.ts';
import type { ServiceBackend, ServiceFrontend } from '../pod/types.ts';
import type { CallerPolicies, Direction } from '../policies/caller-policies.ts';
import { allowedBlocks, allows, type Packet } from '../policies/policy-evaluation.ts';
import { backendsOf, frontendsOf, type NodeTopology } from '../services/frontends.ts';
import type { Call, ServiceTarget } from './calls.ts';
import { type Destination, type DestinationMap, everywhere, ipsOf, thisNode } from './haproxy-external.ts';

export interface ReachView {
  policies: CallerPolicies;
  /** See `podCidrsOf`. */
  podCidrs: readonly string[];
  /** Only `namespacesOf` needs them. */
  serviceCidrs?: readonly string[];
  topology: NodeTopology;
  nodes: () => readonly Node[];
  services: () => readonly Service[];
  service: (namespace: string, name: string) => Service | undefined;
  /** By `NAMESPACE/NAME` of their Service. */
  slicesOf: (key: string) => readonly EndpointSlice[];
  /** At least those of the namespace, if one is given. */
  podsAt: (ip: string, namespace?: string) => readonly Pod[];
  /** The pods whose host ports the proxy's node forwards. Another node checks the proxy as an external client. */
  localPods: () => readonly Pod[];
}

export interface Refusal extends ServiceBackend {
  /** Empty if no known pod has this address of the pod network. */
  directions: Direction[];
  pod?: Pod;
  /** The Service that has this endpoint. */
  service?: Service;
  /** A host name leads to this address of a pod. See `#outsideMap`. */
  isNamedPod?: true;
}

/** The pod network: the cluster's CIDRs, as far as they are known, and those of the nodes. */
export const podCidrsOf = (nodes: readonly Node[], ofCluster: readonly string[] = []): string[] => {
  const all = [...ofCluster, ...nodes.flatMap(({ spec }) => spec?.podCIDRs ?? [])];
  return families.flatMap((family) => outermost(all.filter((one) => familyOf(one) === family)));
};

export const byAddress = (pods: readonly Pod[]): Map<string, Pod[]> => indexed(pods, podAddresses);

type Protocol = Packet['protocol'];

export class Reach {
  readonly #view: ReachView;
  readonly #frontends = new Map<Service, readonly ServiceFrontend[]>();
  #servicesByIp: ReadonlyMap<string, Service[]> | undefined;
  #servicesByNodePort: ReadonlyMap<number, Service[]> | undefined;
  #podsByHostPort: ReadonlyMap<number, Pod[]> | undefined;
  #nodesByIp: ReadonlyMap<string, Node[]> | undefined;

  /** The view must not change. */
  constructor(view: ReachView) {
    this.#view = view;
  }

  /** Those of a Service's endpoints to which the proxy may connect for the caller. */
  admitted(caller: string, service: Service, endpoints: ServiceBackend[], protocol: Protocol): ServiceBackend[] {
    if (this.#view.policies.isEmpty) return endpoints;
    return endpoints.filter((endpoint) => !this.#ofEndpoint(caller, service, endpoint, protocol));
  }

  /** `addresses`: those of a host name. Without them, it is refused unless the caller may reach every address. */
  refusals({ caller, to }: Call, addresses?: readonly string[]): Refusal[] {
    const { policies } = this.#view;
    if (policies.isEmpty) return [];
    if ('service' in to) return this.#ofService(caller, to);

    const { name, port } = to;
    const ofPod = addresses?.find((ip) => this.#isPodAddress(ip));
    if (ofPod) return [{ ip: ofPod, port, directions: [], isNamedPod: true }];

    const ips = isIP(name) ? [name] : addresses;
    if (ips) return ips.flatMap((ip) => this.#ofAddress(caller, { ip, port }, 'tcp') ?? []);
    const isOpen = allows(policies.egressOf(caller, 'IPv4'), undefined, { protocol: 'tcp', port });
    return isOpen ? [] : [{ ip: '', port, directions: ['egress'] }];
  }

  /** The namespaces whose objects decide the `refusals`. Undefined stands for any. */
  namespacesOf({ to }: Call, addresses: readonly string[] = []): (string | undefined)[] {
    if (!('service' in to)) return (isIP(to.name) ? [to.name] : addresses).flatMap((ip) => this.#namespacesAt(ip, to.port));

    const service = this.#view.service(to.namespace, to.service);
    const written = service && !this.#isSelected(service) ? this.#endpointsOf(service, to.port) : [];
    return [to.namespace, ...written.flatMap(({ ip, port }) => this.#namespacesAt(ip, port))];
  }

  #namespacesAt(written: string, port: number): (string | undefined)[] {
    const ip = unmapped(written);
    if (this.#nodes().has(ip)) return [undefined];

    const services = this.#services().get(ip) ?? [];
    if (services.length > 0)
      return services.map((one) => (this.#isSelected(one) && mayForward(one, port) ? one.metadata.namespace : undefined));

    if (!this.#isInPodNetwork(ip)) return this.#view.serviceCidrs?.some((cidr) => contains(cidr, ip)) ? [undefined] : [];
    const pods = this.#view.podsAt(ip);
    return pods.length > 0 ? pods.map(({ metadata }) => metadata.namespace) : [undefined];
  }

  /** One of the policies that limit the caller's egress. */
  egressPolicyOf(caller: string) {
    return this.#view.policies.egressPolicyOf(caller);
  }

  /** haproxy resolves a name for each request, so it needs the verdict for every address. */
  mapOf({ caller, name, port, leavesCluster }: Destination): DestinationMap {
    if (this.#view.policies.isEmpty) return everywhere('open');
    const verdictOf = (ip: string) => (this.#ofAddress(caller, { ip, port }, 'tcp') ? 'closed' : 'open');

    const map = isIP(name) ? everywhere(verdictOf(name)) : this.#outsideMap(caller, port);
    if (leavesCluster) return map;
    if (!isIP(name)) {
      const egress = this.#view.policies.egressOf(caller, 'IPv4');
      const serviceIps = this.#view.services().flatMap((one) => (mayForward(one, port) ? ipsOf(one) : []));
      for (const ip of [...this.#nodes().keys(), ...serviceIps].filter((one) => isIP(one) === 4)) {
        const verdict = verdictOf(ip);
        const isImplied = !this.#isInPodNetwork(ip) && allows(egress, ip, { protocol: 'tcp', port }) === (verdict === 'open');
        if (!isImplied) map.set(`${ip}/32`, verdict);
      }
    }
    // A node may have more addresses than it reports.
    const onNode = this.#onNodePort(caller, port, 'tcp');
    if (onNode.some(Boolean)) map.set(`${thisNode}/32`, 'forwarded');
    return map;
  }

  /** A name that leads to a pod's own address is refused: to allow it, every map would have to list every pod. */
  #outsideMap(caller: string, port: number): DestinationMap {
    const podCidrs = this.#view.podCidrs.filter((one) => familyOf(one) === 'IPv4');
    const blocks = allowedBlocks(this.#view.policies.egressOf(caller, 'IPv4'), { protocol: 'tcp', port });
    if (!blocks) return new Map([...everywhere('open'), ...podCidrs.map((cidr) => [cidr, 'closed'] as const)]);

    const podRanges = podCidrs.map((cidr) => addressesOf(cidr, 'IPv4')!);
    const open = mergeRanges(blocks).flatMap((block) => withoutRanges(block, podRanges).flatMap(cidrsOf));
    return new Map([...everywhere('closed'), ...open.map((cidr) => [cidr, 'open'] as const)]);
  }

  #ofService(caller: string, { namespace, service: name, port }: ServiceTarget): Refusal[] {
    const service = this.#view.service(namespace, name);
    if (!service) return [];

    const protocol = portOf(service, port)?.protocol === 'UDP' ? 'udp' : 'tcp';
    return this.#endpointsOf(service, port).flatMap((one) => this.#ofEndpoint(caller, service, one, protocol) ?? []);
  }

  #endpointsOf(service: Service, port: ServiceTarget['port']): ServiceBackend[] {
    const found = portOf(service, port);
    return found ? backendsOf(found, this.#slicesOf(service), this.#view.topology).flat() : [];
  }

  /** The proxy connects to the endpoint itself, so the kernel may forward a hand-written one. */
  #ofEndpoint(caller: string, service: Service, endpoint: ServiceBackend, protocol: Protocol): Refusal | undefined {
    const refusal = this.#isSelected(service)
      ? this.#ofSelected(caller, service, endpoint, protocol)
      : this.#ofAddress(caller, endpoint, protocol);
    return refusal && { service, ...refusal };
  }

  /** Whether the controller writes all its endpoints. They are then pods of its namespace, which need not be watched to know that. */
  #isSelected(service: Service): boolean {
    const { namespace = '', name } = service.metadata;
    const key = headlessKeyOf(service) ?? `${namespace}/${name}`;
    const selector = this.#view.service(namespace, key.slice(namespace.length + 1))?.spec?.selector ?? {};
    const isManaged = ({ metadata }: EndpointSlice) => metadata.labels?.[managedByLabel] === sliceManager;
    return Object.keys(selector).length > 0 && this.#view.slicesOf(key).every(isManaged);
  }

  #ofSelected(caller: string, service: Service, endpoint: ServiceBackend, protocol: Protocol): Refusal | undefined {
    const { namespace = '' } = service.metadata;
    return this.#view.policies.mayRefuse(caller, namespace) ? this.#ofFinal(caller, endpoint, protocol, namespace) : undefined;
  }

  #ofAddress(caller: string, { ip: written, port }: ServiceBackend, protocol: Protocol): Refusal | undefined {
    const ip = unmapped(written);
    const services = this.#services().get(ip) ?? [];
    const [node] = this.#nodes().get(ip) ?? [];

    const forwarded = services.flatMap((one) => this.#through(caller, one, { ip, port }, protocol));
    // Nodes hold some Service IPs themselves, such as that of the DNS.
    if (node || (services.length > 0 && forwarded.length === 0))
      forwarded.push(...this.#onNodePort(caller, port, protocol, node));
    return forwarded.length > 0 ? forwarded.find(Boolean) : this.#ofFinal(caller, { ip, port }, protocol);
  }

  /** A verdict for each pod to which the node, or else any node, forwards the port. */
  #onNodePort(caller: string, port: number, protocol: Protocol, node?: Node): (Refusal | undefined)[] {
    this.#servicesByNodePort ??= indexed(
      this.#view.services(),
      ({ spec }) => spec?.ports?.flatMap((one) => one.nodePort ?? []) ?? [],
    );
    const ofServices = (this.#servicesByNodePort.get(port) ?? []).flatMap((one) =>
      this.#through(caller, one, { port }, protocol),
    );

    this.#podsByHostPort ??= indexed(this.#view.localPods(), (pod) => portsOf(pod).flatMap(({ hostPort }) => hostPort ?? []));
    const pods = (this.#podsByHostPort.get(port) ?? []).filter(({ spec }) => !node || spec?.nodeName === node.metadata.name);
    const ofPods = pods.flatMap((pod) =>
      portsOf(pod)
        .filter((one) => one.hostPort === port && (one.protocol ?? 'TCP').toLowerCase() === protocol)
        .flatMap((one) => podAddresses(pod).map((ip) => this.#ofPod(caller, pod, { ip, port: one.containerPort }, protocol))),
    );
    return [...ofServices, ...ofPods];
  }

  /** A verdict for each endpoint to which the Service forwards the address. Without `ip`, it is a node port. */
  #through(
    caller: string,
    service: Service,
    { ip, port }: { ip?: string; port: number },
    protocol: Protocol,
  ): (Refusal | undefined)[] {
    if (!mayForward(service, port)) return [];

    const { topology } = this.#view;
    const frontends = this.#frontends.getOrInsertComputed(service, () => frontendsOf(service, this.#slicesOf(service), topology));
    const isSelected = this.#isSelected(service);
    return frontends
      .filter((one) => one.ip === ip && (one.protocol === 'all' || (one.protocol === protocol && one.port === port)))
      .flatMap(({ backends }) => backends.map((one) => ({ ip: one.ip, port: one.port || port })))
      .map((one) => (isSelected ? this.#ofSelected(caller, service, one, protocol) : this.#ofFinal(caller, one, protocol)))
      .map((refusal) => refusal && { ...refusal, service });
  }

  /** For an address that is not forwarded again. An unknown pod is refused, since its policies may isolate it. */
  #ofFinal(caller: string, to: ServiceBackend, protocol: Protocol, namespace?: string): Refusal | undefined {
    const { ip, port } = to;
    const isOfPod = this.#isPodAddress(ip);
    // A CNI plugin may have addresses of its own.
    const pods = isOfPod || namespace ? this.#view.podsAt(ip, namespace) : [];
    if (pods.length > 0) return pods.map((pod) => this.#ofPod(caller, pod, to, protocol)).find(Boolean);
    if (isOfPod) return { ip, port, directions: [] };

    const egress = this.#view.policies.egressOf(caller, familyOf(ip));
    return allows(egress, ip, { protocol, port }) ? undefined : { ip, port, directions: ['egress'] };
  }

  #ofPod(caller: string, pod: Pod, { ip, port }: ServiceBackend, protocol: Protocol): Refusal | undefined {
    const directions = this.#view.policies.refusing(caller, { pod, ip }, { protocol, port });
    return directions.length > 0 ? { ip, port, directions, pod } : undefined;
  }

  #isPodAddress(ip: string): boolean {
    return this.#isInPodNetwork(ip) && !this.#nodes().has(ip);
  }

  #isInPodNetwork(ip: string): boolean {
    return this.#view.podCidrs.some((cidr) => contains(cidr, ip));
  }

  #slicesOf(service: Service): readonly EndpointSlice[] {
    return this.#view.slicesOf(headlessKeyOf(service) ?? `${service.metadata.namespace}/${service.metadata.name}`);
  }

  #services(): ReadonlyMap<string, Service[]> {
    this.#servicesByIp ??= indexed(this.#view.services(), ipsOf);
    return this.#servicesByIp;
  }

  #nodes(): ReadonlyMap<string, Node[]> {
    this.#nodesByIp ??= indexed(this.#view.nodes(), nodeIpsOf);
    return this.#nodesByIp;
  }
}

export const portOf = ({ spec }: Service, port: ServiceTarget['port']) =>
  spec?.ports?.find((one) => one.name === port || one.port === port);

/** A virtual IP of Compose forwards all ports. */
const mayForward = (service: Service, port: number) =>
  headlessKeyOf(service) !== undefined || service.spec?.ports?.some((one) => one.port === port || one.nodePort === port);

const portsOf = ({ spec }: Pod) =>
  [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].flatMap(({ ports = [] }) => ports);

/** With those of its bridge. */
export const nodeIpsOf = ({ spec, status }: Node): string[] => [
  ...(status?.addresses ?? []).flatMap(({ address }) => canonicalIp(address) ?? []),
  ...(spec?.podCIDRs ?? []).flatMap((cidr) => {
    const [first] = addressesOf(cidr, familyOf(cidr)) ?? [];
    return first === undefined ? [] : formatAddress(gatewayOf({ first }));
  }),
];

/** The canonical text of an address. The kernel sends to an IPv4-mapped one by IPv4. */
const unmapped = (ip: string): string => canonicalIp(ip) ?? formatAddress(Number(BigInt(parseAddress(ip) ?? 0) & 0xffff_ffffn));

function indexed<K, T>(items: readonly T[], keysOf: (item: T) => readonly K[]): Map<K, T[]> {
  const index = new Map<K, T[]>();
  for (const item of items) for (const key of new Set(keysOf(item))) index.getOrInsertComputed(key, () => []).push(item);
  return index;
}
