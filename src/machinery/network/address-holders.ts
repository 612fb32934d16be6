/**
 * Decides who gets the traffic for an address and port (ADR 103). What the cluster has assigned stays with its holder, and any
 * other port goes to the Service that requested it first. Nodes, the leader and `upgrade check` all use this. Pure.
 */
import { canonical } from '../../lib/net/addresses.ts';
import type { Node, Service } from '../kinds/types.ts';
import { balancerClaim, cachedClaimsOf, hasClaims, portClaim, seniorityOf } from './address-claims.ts';
import { AddressPool } from './address-pool.ts';
import { sharingKeyOf, sharingObstacle } from './address-requests.ts';
import { isServed, isTaken, type Port } from './host-ports.ts';

/** On the Service `kubernetes`, from which nodes learn `api.sharedAddress`. */
export const apiAddressAnnotation = 'kontiki.io/api-address';

export const externalIpFix = 'use another address in spec.externalIPs, or another port';

/** Pairs of an external IP and a port, per Service. Nodes still check the others, but nothing reports them. */
const examinedMax = 1_000;

const isApiService = ({ metadata }: Service): boolean => metadata.namespace === 'default' && metadata.name === 'kubernetes';

const portsOf = ({ spec }: Service): Port[] => (spec?.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));

/** It does not name the Services of other namespaces. */
const nameFor = ({ metadata }: Service, { metadata: { namespace, name } }: Service) =>
  namespace === metadata.namespace ? `Service ${name}` : 'a Service in another namespace';

function addTo<T>(index: Map<string, T[]>, keys: Iterable<string>, value: T): void {
  for (const key of keys) index.getOrInsert(key, []).push(value);
}

/** A snapshot: make a new one after a change. */
export class AddressHolders {
  readonly #byClusterIp = new Map<string, Service[]>();
  readonly #byNodePort = new Map<string, Service[]>();
  readonly #byAssigned = new Map<string, Service[]>();
  /** The Services with claims. */
  readonly #byPort = new Map<string, Service[]>();
  /** The API's VIP can be on any node. */
  readonly #nodesByIp = new Map<string, Node[]>();
  readonly #podNetwork: AddressPool;
  readonly #firstClaimants = new Map<string, Service | undefined>();

  constructor(services: readonly Service[], nodes: readonly Node[]) {
    for (const node of nodes)
      addTo(this.#nodesByIp, node.status?.addresses?.map(({ address }) => canonical(address)) ?? [], node);
    this.#podNetwork = new AddressPool(nodes.flatMap(({ spec }) => spec?.podCIDRs ?? spec?.podCIDR ?? []));

    const claimants = services.filter(hasClaims);
    for (const service of claimants) {
      addTo(this.#byAssigned, cachedClaimsOf(service).assigned, service);
      addTo(this.#byPort, cachedClaimsOf(service).ports, service);
    }

    const vip = services.find(isApiService)?.metadata.annotations?.[apiAddressAnnotation];
    if (vip) this.#nodesByIp.set(canonical(vip), [...nodes]);

    // Only external IPs can collide with these, and most clusters have none.
    if (claimants.some(({ spec }) => spec?.externalIPs?.length)) for (const service of services) this.#addAllocations(service);
  }

  #addAllocations(service: Service): void {
    const { clusterIP = '', clusterIPs = [clusterIP], ports = [], healthCheckNodePort } = service.spec ?? {};
    const nodePorts = [...ports, { nodePort: healthCheckNodePort, protocol: 'TCP' }];
    addTo(this.#byClusterIp, clusterIPs.map(canonical), service);
    addTo(
      this.#byNodePort,
      nodePorts.flatMap(({ nodePort, protocol }) => (nodePort ? portClaim({ port: nodePort, protocol }) : [])),
      service,
    );
  }

  /** Why the Service gets no traffic at this external IP or load balancer address; undefined if it does. */
  obstacle(service: Service, address: string, port: Port): string | undefined {
    const ip = canonical(address);
    const reserved = cachedClaimsOf(service).assigned.has(ip) ? undefined : this.#reserved(service, ip, port);
    if (reserved) return reserved;

    const first = this.#firstClaimant(ip, portClaim(port));
    return first && first !== service ? `port ${portClaim(port)} of ${ip} is used by ${nameFor(service, first)}` : undefined;
  }

  /** The first obstacle at each external IP that has one. */
  *externalIpObstacles(service: Service): Generator<string> {
    const ports = portsOf(service).slice(0, examinedMax);
    const ips = cachedClaimsOf(service).externalIps.values();
    for (const ip of ips.take(examinedMax / Math.max(1, ports.length))) {
      const obstacles = ports.values().map((port) => this.obstacle(service, ip, port));
      const obstacle = obstacles.find(Boolean);
      if (obstacle) yield obstacle;
    }
  }

  /** Why a LoadBalancer Service cannot be assigned this address of a node; undefined if it can. */
  obstacleToAssigning(service: Service, ip: string): string | undefined {
    for (const port of cachedClaimsOf(service).ports) {
      const first = this.#firstClaimant(canonical(ip), port);
      if (!first || first === service) continue;
      if (seniorityAt(first, canonical(ip), port) < seniorityOf(service, [balancerClaim, port]))
        return `port ${port} of ${ip} is used by ${nameFor(service, first)}`;
    }
    return undefined;
  }

  /** What an external IP never takes, however long it has requested it. */
  #reserved(service: Service, ip: string, port: Port): string | undefined {
    const claim = portClaim(port);
    const nodes = this.#nodesByIp.get(ip);
    if (nodes) {
      const holder = this.#byNodePort.get(claim)?.find((other) => other !== service);
      if (holder) return `port ${claim} of ${ip} is a node port of ${nameFor(service, holder)}`;
      if (nodes.some((node) => isServed(node, port))) return `port ${claim} of ${ip} is used by Ingresses or Gateways`;
      return nodes.some((node) => isTaken(node, port)) ? `port ${claim} of ${ip} is used by a process of the node` : undefined;
    }

    const isNeighbor = (other: Service) => other.metadata.namespace === service.metadata.namespace;
    const isSharing = (other: Service) => sharingKeyOf(service) && !sharingObstacle(service, other);
    const hasPort = (other: Service) => other !== service && cachedClaimsOf(other).ports.has(claim);
    const assignees = this.#byAssigned.get(ip) ?? [];
    const isInvited = assignees.some((other) => isNeighbor(other) || isSharing(other));
    const holder =
      this.#byClusterIp.get(ip)?.find((other) => !isNeighbor(other) || hasPort(other)) ??
      (isInvited ? assignees.find(hasPort) : assignees[0]);
    if (holder) return `${ip} is assigned to ${nameFor(service, holder)}`;
    return this.#podNetwork.has(ip) ? `${ip} is in the pod network` : undefined;
  }

  #firstClaimant(ip: string, port: string): Service | undefined {
    const all = this.#byPort.get(port) ?? [];
    const [number, protocol = 'TCP'] = port.split('/');
    const isClaimant = (service: Service) => {
      const { assigned, externalIps } = cachedClaimsOf(service);
      return assigned.has(ip) || (externalIps.has(ip) && !this.#reserved(service, ip, { port: Number(number), protocol }));
    };
    const find = () => all.filter(isClaimant).sort((a, b) => (seniorityAt(a, ip, port) < seniorityAt(b, ip, port) ? -1 : 1))[0];
    return all.length > 1 ? this.#firstClaimants.getOrInsertComputed(`${ip} ${port}`, find) : find();
  }
}

function seniorityAt(service: Service, ip: string, port: string): string {
  const { assigned, externalIps } = cachedClaimsOf(service);
  const ways = [...(assigned.has(ip) ? [balancerClaim] : []), ...(externalIps.has(ip) ? [ip] : [])];
  return ways.map((claim) => seniorityOf(service, [claim, port])).sort()[0] ?? '';
}
