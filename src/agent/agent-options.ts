import type { GarbagePolicy, RegistrySettings, SharedImages } from '../images/index.ts';
import type { TlsFiles } from '../machinery/access/credentials.ts';
import type { RecentFailure } from '../machinery/diagnosis/failing-loops.ts';
import type { Node } from '../machinery/kinds/types.ts';
import type { RuntimeName } from '../machinery/pods/runtime-names.ts';
import type { BuiltIn } from '../machinery/settings/built-ins.ts';
import type { ConfiguredDevice } from '../machinery/settings/devices.ts';
import type { EvictionSettings } from '../machinery/settings/eviction.ts';
import type { CniSettings, PodRoutes, TrafficSettings } from '../network/index.ts';
import type { HostDirs } from './layout/names.ts';
import type { LxcfsSettings } from './runtime/lxcfs.ts';

/** The agent's startup options, passed as JSON in its first argument. */
export interface AgentOptions extends RegistrySettings {
  /** The agent is spawned while the daemon is still starting, and idles until the daemon sends `begin`. */
  waits?: boolean;
  nodeName: string;
  /** The IP address at which other nodes reach this one. */
  nodeIp: string;
  /** The node's address in the other IP family, used in dual-stack clusters. */
  secondNodeIp?: string;
  /** The public address that is forwarded to `nodeIp` (1:1 NAT). */
  nodeExternalIp?: string;
  /** The interface that has `nodeIp`, if the configuration names one. */
  nodeInterface?: string;
  /** The directory for images, pods and logs. */
  dataDir: string;
  /** Where the host's programs find pods' logs and network namespaces. Unset: nowhere. */
  hostDirs?: HostDirs;
  /** Unix socket of this node's API server. */
  apiSocket: string;
  /** Unix socket at which the daemon opens streams to other nodes. Unset: volumes replicate over TCP only. */
  streamsSocket?: string;
  /** Unix socket that the agent serves. */
  agentSocket: string;
  /** The daemon's TCP ports, which the agent opens in the host firewall. */
  daemonPorts?: { api: number; peer: number };
  /** Listen address of the kubelet API. Unset: disabled. */
  kubelet?: { address: string; port: number };
  /** Unix socket where the peer thread reports the lease. Unset: no lease. */
  leaseSocket?: string;
  /** Holds the end of this node's announced downtime. */
  awayFile?: string;
  /** Exists while no other node can make decisions, so none can start this node's pods. */
  aloneFile?: string;
  /** This node's cgroup below the root of each hierarchy, for example `kontiki` or `kontiki-lab/peer-1`. */
  cgroupRoot: string;
  /** The runtime for pods without a RuntimeClass. */
  runtime: RuntimeName;
  /** CRI endpoint, such as unix:///run/containerd/containerd.sock. Unset: the built-in runtime. */
  runtimeEndpoint?: string;
  /** Unset: images are not shared between nodes. */
  sharedImages?: SharedImages;
  /** Image garbage collection policy. Unset: disabled. */
  imageGarbage?: GarbagePolicy;
  /** Reserved for the system: subtracted from the capacity to get the allocatable amounts. */
  systemReserved: { cpuMilli: number; memoryBytes: number };
  /** `static`: containers of Guaranteed pods that request whole CPUs get exclusive ones. Default: `none`. */
  cpuManager?: 'none' | 'static';
  /** Overrides the node's capacity, for several nodes on one host. */
  capacity?: { cpuMilli?: number; memoryBytes?: number };
  podsMax: number;
  /** Sysctls allowed besides the safe ones. A trailing `*` is a wildcard. */
  allowedUnsafeSysctls?: string[];
  /** `cluster.podCidr` of this node's configuration. */
  podCidrs?: readonly string[];
  /** LoadBalancer IP pool, each announced by one node at a time. Unset or empty: the node IPs. The daemon sends updates. */
  balancerAddresses?: readonly string[];
  /** The built-ins that are turned off. */
  disabled?: readonly BuiltIn[];
  /** DNS servers for pods with dnsPolicy ClusterFirst. Default: the built-in cluster DNS. */
  clusterDns?: string[];
  /** Built-in cluster DNS: static hosts, and upstream servers by suffix. */
  dns?: { hosts: Record<string, string[]>; forward: Record<string, string[]> };
  /** Ingress server settings. See TrafficSettings for the defaults. */
  ingress?: TrafficSettings;
  /** The resolv.conf for pods. Default: /etc/resolv.conf. */
  resolvConf?: string;
  /** Path MTU to the other nodes. 0 or unset: the MTU of this node's interface. */
  underlayMtu?: number;
  /** How packets are routed to pods on other nodes. Default: 'tunnel'. */
  podRoutes?: PodRoutes;
  allowUnencryptedPodTraffic?: boolean;
  servicesBypassFirewall?: boolean;
  /** Directories of CNI plugins and network configurations. Default: the standard ones. */
  cni?: CniSettings;
  eviction?: EvictionSettings;
  /** How long pods that need the lease keep running after it is lost. Default: 0. */
  stopAfterLeaseLossMs?: number;
  switchOffGrace?: SwitchOffGrace;
  /** CDI spec directories in priority order. Default: the standard ones. */
  cdiDirs?: string[];
  /** Shows containers their own limits in /proc. Unset: they see the host's. */
  lxcfs?: LxcfsSettings;
  staticPodPath?: string;
  /** Devices that need no device plugin. */
  devices?: ConfiguredDevice[];
  /** The daemon's Unix socket, which supplies the backup target for PVCs that request backups. Unset: no target. */
  controlSocket?: string;
  labels: Record<string, string>;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

/** Grace period for pods at node shutdown. */
export interface SwitchOffGrace {
  totalMs: number;
  /** The part of the period reserved for critical pods. */
  criticalMs: number;
}

/** The node's IP addresses, one for each IP family of its pod CIDRs. */
export function nodeIpsOf(
  { nodeIp, secondNodeIp }: Pick<AgentOptions, 'nodeIp' | 'secondNodeIp'>,
  node: Pick<Node, 'spec'>,
): readonly string[] {
  const hasBoth = (node.spec?.podCIDRs?.length ?? 0) > 1;
  return secondNodeIp && hasBoth ? [nodeIp, secondNodeIp] : [nodeIp];
}

/**
 * Messages from the daemon to its agent: a ping, daemon ready (see `waits`), the kubelet port's certificate, node shutdown, a trial
 * pod, or a new LoadBalancer IP pool.
 */
export type DaemonMessage =
  | 'how are you'
  | 'begin'
  | 'end your pods'
  | 'try a pod'
  | { tls: TlsFiles }
  | { tokenKey: string }
  | { balancerAddresses: readonly string[] }
  | { trustedProxies: readonly string[] };

/** The agent's reply to `end your pods`, sent once all have stopped or the grace period is over. */
export const podsEnded = 'my pods have ended';

/** The agent's reply to the daemon's health check. */
export interface AgentResponse {
  /** How long the executor has been unresponsive. */
  executorSilentMs: number;
  /** A debugger is attached and may pause the agent. */
  debugged: boolean;
  /** Its failing loops, and those of the DNS process. */
  failures?: RecentFailure[];
}

export type AgentMessage = AgentResponse | typeof podsEnded | { trialPod: { problem?: string } };
