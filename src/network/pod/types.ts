/** The pod network, as the rest of the agent sees it. */
import type { Address, Family } from '../../lib/net/addresses.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import type { MeshIdentity } from '../../machinery/network/tunnel-ports.ts';
import type { Range } from './addresses/ranges.ts';
import type { KernelChange } from './kernel/kernel-watch.ts';

export interface Match {
  field: 'interface' | 'source' | 'destination' | 'protocol' | 'port';
  /** Alternatives, such as `eth*`, `10.0.0.0/8` or `30000-30010`. */
  values: readonly string[];
  isNegated?: boolean;
}

/** In a list, the first rule that matches decides. If none does, the connection is allowed. */
export interface FilterRule {
  matches: readonly Match[];
  allows: boolean;
}

export interface ClientFilter {
  /** Each of these lists must allow a connection to a Service or a host port. */
  published: readonly (readonly FilterRule[])[];
  /** Applies in addition to ports without an address of their own: NodePorts, and host ports without `hostIP`. */
  anyAddress: readonly FilterRule[];
  /** For ClusterIPs and pod IPs. */
  internal: readonly FilterRule[];
  /** On other interfaces, a packet with the source address of a pod or a node must come by the route to it. Empty: no check. */
  nodeInterfaces: readonly string[];
}

export interface HostPortForward {
  protocol: 'tcp' | 'udp' | 'sctp';
  hostPort: number;
  /** Unset: all of the node's addresses. */
  hostIp?: string;
  podIp: string;
  port: number;
}

export interface PodNetworkSetup {
  /** The pod's address of the cluster's first family, for example 10.42.1.7. */
  ip: string;
  /** One per IP family of the pod. */
  ips: readonly string[];
  mac?: string | undefined;
}

export interface ConnectedPod {
  pod: Pod;
  signal?: AbortSignal;
  /** The ids of the pod's devices for a device plugin resource. */
  devicesOf?: (resource: string) => readonly string[];
  /** The CRI runtime requests the network while it creates the sandbox. The agent calls again once the sandbox exists. */
  isForRuntime?: boolean;
}

/**
 * `auto`: direct routes to neighbors that respond; to other nodes WireGuard if they span several networks, else the tunnel.
 * `tunnel`: always the tunnel. `wireguard`: encrypted to nodes that have a key, the tunnel to those without one yet.
 */
export type PodRoutes = 'auto' | 'tunnel' | 'wireguard';

export interface NodePeer {
  nodeName: string;
  /** The address at which other nodes reach it. */
  nodeIp: string;
  /** All its addresses. Default: `nodeIp`. */
  nodeIps?: readonly string[];
  /** The node's pod CIDRs, one per IP family: `10.42.1.0/24,fd42:0:0:1::/64`. */
  podCidr: string;
  /** The address at which other networks reach it, behind 1:1 NAT. */
  externalIp?: string | undefined;
  /** Its key for WireGuard if it has `podRoutes: wireguard`. */
  publicKey?: string | undefined;
  /** Set while it runs WireGuard in any mode, unless its release measures no paths. */
  mesh?: MeshIdentity | undefined;
}

export interface ServiceBackend {
  ip: string;
  port: number;
}

export interface ServiceFrontend {
  /** Unset: a node port, on each of the node's addresses in the family. */
  ip?: string;
  /** The IP family of a node port. Default: IPv4. */
  family?: Family;
  /** `all`: every packet to `ip` goes to a backend, and keeps its port. The ports here are then 0. */
  protocol: 'tcp' | 'udp' | 'sctp' | 'all';
  port: number;
  /** If empty, connections are rejected, or with `drop` dropped. */
  backends: readonly ServiceBackend[];
  drop?: boolean;
  /** Clients may come from anywhere, so replies must return through this node. */
  public?: boolean;
  /** The backends for clients outside of the cluster. They keep their address, and get no response if there are none. */
  outside?: readonly ServiceBackend[];
  /** The CIDRs of allowed clients. Unset: all. */
  sources?: readonly string[];
  /** This node's IP address is in `sources`, so the node is allowed whichever address the kernel gives its connections to `ip`. */
  allowsNode?: boolean;
  /** Session affinity timeout, from a client's last connection. */
  stickySeconds?: number | undefined;
}

/** The address and the dynamically chosen ports of the cluster DNS process. */
export interface DnsListener {
  address: string;
  udp: number;
  tcp: number;
  metrics: number;
}

/** A pod that network policies protect. */
export interface PodIsolation {
  ip: string;
  /** The allowed incoming traffic. Unset: all. */
  ingress?: readonly Allowance[];
  /** The allowed outgoing traffic. Unset: all. */
  egress?: readonly Allowance[];
  /** Denied packets are dropped, not rejected. */
  drops?: boolean;
  /** It has no allowances, since its namespace's policies are too large for this node. */
  isOverLimit?: boolean;
}

export interface AllowedPort {
  protocol: 'tcp' | 'udp' | 'sctp';
  /** Unset: all ports. */
  range?: Range;
}

/** Allows traffic with these pods or addresses; with neither, all traffic. */
export interface Allowance {
  /** Sets of pods with the same name have the same addresses. */
  pods?: { name: string; ips: readonly string[] };
  /** The allowed ipBlock ranges of the pod's IP family. */
  blocks?: readonly Range<Address>[];
  /** Unset: all ports, and protocols without ports. */
  ports?: readonly AllowedPort[];
}

/** A host interface that a container needs, from `netDevices` of a CDI spec. */
export interface NetDevice {
  hostInterfaceName: string;
  /** The interface's name in the pod. */
  name: string;
  /** The device and the spec file that request it, for messages. */
  definedBy: string;
}

export interface PodNetwork {
  /**
   * Creates bridge, VXLAN and forwarding for this node's ranges, one of each family: `10.42.1.0/24,fd42:0:0:1::/64`. Idempotent; adopts
   * what exists. A second family may come later.
   */
  start(podCidr: string, nodeIp: string): Promise<void>;
  /** The IP families of this node's pod CIDRs; empty before the start. */
  readonly families: readonly Family[];
  /** This node's WireGuard public key; undefined without encryption. */
  readonly publicKey?: string | undefined;
  /** Annotations of this node's Node. An undefined value removes one; a missing key leaves it as it is. */
  readonly annotations?: Readonly<Record<string, string | undefined>>;
  /** The listener is called when `annotations` or `tunnelPorts` have changed. `problem`: why WireGuard is wanted and does not run. */
  onPaths?(listener: (problem: string | undefined) => void): void;
  /** The error that currently keeps pods from being attached, if any. If omitted, attaching works once started. */
  problem?(): Promise<unknown>;
  /** The UDP ports of the tunnels between nodes. Host ports and Services never get them. */
  readonly tunnelPorts?: readonly number[];
  /** NetworkPolicies are enforced by another component. */
  readonly leavesPolicies?: boolean;
  /** Sets the routes to the other nodes. Takes the complete list after every change. `own` has the paths that this node last published. */
  setPeers(peers: readonly NodePeer[], own?: Pick<Node, 'metadata'>): Promise<void>;
  /** Restricts the clients from outside the cluster. Established connections continue. */
  setClientFilters?(filters: Record<Family, ClientFilter>): Promise<void>;
  /**
   * Connects a pod's network namespace with a veth pair, address and routes. Idempotent for each pod uid; the address survives restarts of
   * the agent. `connected` is needed for networks of CNI plugins.
   */
  attach(podUid: string, netnsFile: string, connected?: ConnectedPod): Promise<PodNetworkSetup>;
  /** Removes the veth pair and frees the address. Idempotent. */
  detach(podUid: string): Promise<void>;
  /** Ends the TCP connections of this node, its pods and its outside clients to a pod that is gone. */
  resetConnections(podIp: string): Promise<void>;
  /** Takes the complete list of host ports after every change. */
  setHostPorts(forwards: readonly HostPortForward[]): Promise<void>;
  /** Takes the complete list of services after every change. `ranges` are the service address ranges. */
  setServices(frontends: readonly ServiceFrontend[], ranges: readonly string[]): Promise<void>;
  /** Takes the complete list of this node's isolated pods after every change. Established connections continue. */
  setPolicies(isolations: readonly PodIsolation[]): Promise<void>;
  /** Assigns the cluster DNS addresses to this node, at most one per IP family. */
  setDnsAddresses(addresses: readonly string[]): Promise<void>;
  /** Redirects queries to the DNS process, one listener per address. */
  setDnsListeners(listeners: readonly DnsListener[]): Promise<void>;
  /**
   * Adopts what an earlier agent has left. `pods` maps uids to the files of network namespaces; these pods continue, with the present MTU.
   * Everything else is removed.
   */
  adopt(pods: ReadonlyMap<string, string>): Promise<void>;
  /** Checks what sends no notification, such as whether neighbours still respond. To be called regularly. */
  repair(): Promise<void>;
  /** Restores what another program has changed in the kernel. Leaves correct state alone. */
  restore?(changes: ReadonlySet<KernelChange>): Promise<void>;
  /** The sysctl files whose changes must trigger `restore`. */
  readonly sysctls?: readonly string[];
  /** Removes bridge, VXLAN and rules, which undoes start(). */
  stop(): Promise<void>;
}

export interface NodeNetwork extends PodNetwork {
  /**
   * Moves host interfaces into the pod's network, with their addresses. `detach` returns them. Idempotent. NetworkError 'Network',
   * with a fix, if one is unavailable.
   */
  lend(pod: Pod, netnsFile: string, devices: readonly NetDevice[]): Promise<void>;
}
