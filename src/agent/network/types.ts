/** The pod network, as the rest of the agent sees it. */
import type { Address, Family } from '../../lib/addresses.ts';
import type { MeshIdentity } from '../../machinery/network/tunnel-ports.ts';
import type { Pod } from '../../machinery/types.ts';
import type { KernelChange } from './kernel-watch.ts';
import type { Range } from './ranges.ts';

/** A port of this machine that is forwarded to a pod. */
export interface HostPortForward {
  protocol: 'tcp' | 'udp' | 'sctp';
  hostPort: number;
  /** Only at this address of the machine; left out: at all. */
  hostIp?: string;
  podIp: string;
  port: number;
}

export interface PodNetworkSetup {
  /** The pod's address of the cluster's first family, for example 10.42.1.7. */
  ip: string;
  /** One of each family that the pod has. */
  ips: readonly string[];
  mac?: string | undefined;
}

export interface ConnectedPod {
  pod: Pod;
  signal?: AbortSignal;
  /** The pod's devices of a resource that device plugins offer, by their ids. */
  devicesOf?: (resource: string) => readonly string[];
  /** The container runtime wants a network for the sandbox that it makes. The agent asks again when the sandbox is there. */
  isForRuntime?: boolean;
}

/**
 * Plain routes to neighbours that answer, and to others WireGuard if the nodes are in several networks, else the tunnel; always the tunnel; or
 * encrypted to all machines that have a key, and the tunnel to those that have none yet.
 */
export type PodRoutes = 'auto' | 'tunnel' | 'wireguard';

/** A machine of the cluster. */
export interface MachinePeer {
  nodeName: string;
  /** The address by which machines reach it. */
  nodeIp: string;
  /** All its addresses; left out: that one. */
  nodeIps?: readonly string[];
  /** The machine's pod ranges, one of each family: `10.42.1.0/24,fd42:0:0:1::/64`. */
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
  /** Left out: a node port, at each of the machine's addresses of the family. */
  ip?: string;
  /** The family of a node port; left out: IPv4. */
  family?: Family;
  protocol: 'tcp' | 'udp' | 'sctp';
  port: number;
  /** None: connections are refused, or with `drop` ignored. */
  backends: readonly ServiceBackend[];
  drop?: boolean;
  /** Clients may come from anywhere, so answers must return through this machine. */
  public?: boolean;
  /** The backends for clients outside of the cluster. They keep their address, and get no answer if there are none. */
  outside?: readonly ServiceBackend[];
  /** The ranges of allowed clients; left out: all. */
  sources?: readonly string[];
  /** How long a client keeps its pod after its last connection. */
  stickySeconds?: number | undefined;
}

/** Where the process of the cluster's DNS listens: an address, and ports that were free. */
export interface DnsPlace {
  address: string;
  udp: number;
  tcp: number;
  metrics: number;
}

/** A pod that network policies protect. */
export interface PodIsolation {
  ip: string;
  /** The allowed incoming traffic; left out: all. */
  ingress?: readonly Allowance[];
  /** The allowed outgoing traffic; left out: all. */
  egress?: readonly Allowance[];
}

export interface AllowedPort {
  protocol: 'tcp' | 'udp' | 'sctp';
  /** Left out: all. */
  range?: Range;
}

/** Allows traffic with these pods or addresses; with neither, traffic with anybody. */
export interface Allowance {
  /** Sets of pods with the same name have the same addresses. */
  pods?: { name: string; ips: readonly string[] };
  /** The blocked ranges of the pod's family. */
  blocks?: readonly Range<Address>[];
  /** Left out: all ports, and protocols without ports. */
  ports?: readonly AllowedPort[];
}

/** An interface of the machine that a container needs, as `netDevices` of a CDI specification says it. */
export interface NetDevice {
  hostInterfaceName: string;
  /** The interface's name in the pod. */
  name: string;
  /** The device and the file that ask for it, for messages. */
  definedBy: string;
}

export interface PodNetwork {
  /**
   * Creates bridge, VXLAN and forwarding for this node's ranges, one of each family: `10.42.1.0/24,fd42:0:0:1::/64`. Idempotent; adopts
   * what exists. A second family may come later.
   */
  start(podCidr: string, nodeIp: string): Promise<void>;
  /** The families of this machine's pod ranges; empty before the start. */
  readonly families: readonly Family[];
  /** This machine's key for WireGuard, which the others need; undefined without encryption. */
  readonly publicKey?: string | undefined;
  /** Annotations of this node's Node. An undefined value removes one; a missing key leaves it as it is. */
  readonly annotations?: Readonly<Record<string, string | undefined>>;
  /** The listener is called when `annotations` or `tunnelPorts` have changed. `problem`: why WireGuard is wanted and does not run. */
  onPaths?(listener: (problem: string | undefined) => void): void;
  /** The error that keeps pods from being connected at present; undefined: they can be. Left out: always, once it has started. */
  problem?(): Promise<unknown>;
  /** The UDP ports that carry packets between machines. Host ports and services never get them. */
  readonly tunnelPorts?: readonly number[];
  /** Network policies are enforced by others. */
  readonly leavesPolicies?: boolean;
  /** Sets routes and forwarding entries for the other nodes. Takes the complete list after every change. */
  setPeers(peers: readonly MachinePeer[]): Promise<void>;
  /**
   * Connects a pod's network namespace with a veth pair, address and routes. Idempotent for each pod uid; the address survives restarts of
   * the agent. `connected` is needed for networks of CNI plugins.
   */
  attach(podUid: string, netnsFile: string, connected?: ConnectedPod): Promise<PodNetworkSetup>;
  /** Removes the veth pair and frees the address. Idempotent. */
  detach(podUid: string): Promise<void>;
  /** Takes the complete list of host ports after every change. */
  setHostPorts(forwards: readonly HostPortForward[]): Promise<void>;
  /** Takes the complete list of services after every change. `ranges` are the service address ranges. */
  setServices(frontends: readonly ServiceFrontend[], ranges: readonly string[]): Promise<void>;
  /** Takes the complete list of this machine's pods that policies isolate, after every change. Established connections continue. */
  setPolicies(isolations: readonly PodIsolation[]): Promise<void>;
  /** Gives this machine the addresses of the cluster's DNS, at most one of each family. */
  setDnsAddresses(addresses: readonly string[]): Promise<void>;
  /** Leads queries to the process that listens there, one place for each address. */
  setDnsPlaces(places: readonly DnsPlace[]): Promise<void>;
  /**
   * Adopts what an earlier agent has left. `pods` maps uids to the files of network namespaces; these pods continue, with the present MTU.
   * Everything else is removed.
   */
  adopt(pods: ReadonlyMap<string, string>): Promise<void>;
  /** Checks what sends no notification, such as whether neighbours still answer. To be called regularly. */
  repair(): Promise<void>;
  /** Restores what another program has changed in the kernel. Leaves alone what is right. */
  restore?(changes: ReadonlySet<KernelChange>): Promise<void>;
  /** The files in /proc/sys whose changes `restore` must be told of. */
  readonly sysctls?: readonly string[];
  /** Removes bridge, VXLAN and rules, which undoes start(). */
  stop(): Promise<void>;
}

export interface MachineNetwork extends PodNetwork {
  /**
   * Moves interfaces of the machine into the pod's network, with their addresses. `detach` gives them back. Idempotent. AgentError 'Network'
   * with what a person can do when the pod cannot have one now.
   */
  lend(pod: Pod, netnsFile: string, devices: readonly NetDevice[]): Promise<void>;
}
