import type { TlsFiles } from '../machinery/access/credentials.ts';
import type { Node } from '../machinery/types.ts';
import type { CniSettings } from './cni/machine-network.ts';
import type { ConfiguredDevice } from './devices/configured-devices.ts';
import type { EvictionSettings } from './eviction/types.ts';
import type { RuntimeName } from './host/types.ts';
import type { GarbagePolicy } from './images/garbage.ts';
import type { RegistryMirrors } from './images/types.ts';
import type { TrafficSettings } from './ingress/haproxy.ts';
import type { PodRoutes } from './network/types.ts';
import type { LxcfsSettings } from './runtime/lxcfs.ts';

/** Everything the agent process is told at start; JSON in its first argument. */
export interface AgentOptions {
  /** The agent is started while the daemon itself still starts, and does nothing before the daemon says `begin`. */
  waits?: boolean;
  nodeName: string;
  /** The address by which other machines reach this one. */
  nodeIp: string;
  /** The machine's address of the other family, which counts in a cluster with both. */
  secondNodeIp?: string;
  /** The public address that is forwarded to `nodeIp` (1:1 NAT). */
  nodeExternalIp?: string;
  /** The interface that has `nodeIp`, if the configuration names one. */
  nodeInterface?: string;
  /** The folder for images, pods and logs. */
  dataDir: string;
  /** Unix socket of the API on this machine. */
  apiSocket: string;
  /** Unix socket at which the daemon opens streams to other nodes. Left out: volumes replicate over TCP only. */
  streamsSocket?: string;
  /** Unix socket that the agent serves. */
  agentSocket: string;
  /** The daemon's TCP ports, which the agent opens in the host firewall. */
  daemonPorts?: { api: number; peer: number };
  /** Where a kubelet would listen; left out: nowhere. */
  kubelet?: { address: string; port: number };
  /** The Unix socket where the peer thread reports the lease; left out: there is no lease. */
  leaseSocket?: string;
  /** Says until when the others expect this machine's silence. */
  awayFile?: string;
  /** Exists while no other machine can decide anything, and so none can start this one's pods. */
  aloneFile?: string;
  /** This node's cgroup below the root of each hierarchy, for example `kontiki` or `kontiki-lab/peer-1`. */
  cgroupRoot: string;
  /** The runtime for pods without a RuntimeClass. */
  runtime: RuntimeName;
  /** The socket of another container runtime, which speaks CRI: unix:///run/containerd/containerd.sock. Left out: the built-in one. */
  runtimeEndpoint?: string;
  insecureRegistries: string[];
  /** A path only: it has passwords, and every user can read these options. */
  registriesFile?: string;
  registryMirrors?: RegistryMirrors;
  /** Left out: images are neither given to other machines nor taken from them. */
  sharedImages?: SharedImages;
  /** When unused images are removed; left out: never. */
  imageGarbage?: GarbagePolicy;
  /** Reserved for the system: subtracted from the capacity to get the allocatable amounts. */
  systemReserved: { cpuMilli: number; memoryBytes: number };
  /** `static`: containers of Guaranteed pods that request whole processors get their own; left out: none does. */
  cpuManager?: 'none' | 'static';
  /** Overrides the machine's capacity, for several peers on one machine. */
  capacity?: { cpuMilli?: number; memoryBytes?: number };
  podsMax: number;
  /** Allowed sysctls in addition to the safe ones, with `*` at the end as a wildcard; left out: none. */
  allowedUnsafeSysctls?: string[];
  /**
   * The addresses for services of type LoadBalancer, which one machine at a time announces; left out or empty: the machines' own. The daemon
   * tells changes.
   */
  balancerAddresses?: readonly string[];
  /** The cluster's DNS servers, for pods with the dnsPolicy ClusterFirst; left out: the cluster's own DNS. */
  clusterDns?: string[];
  /** The cluster's own DNS: names with fixed addresses, and servers for suffixes. */
  dns?: { hosts: Record<string, string[]>; forward: Record<string, string[]> };
  /** The server of Ingresses; left out: as TrafficSettings says. */
  ingress?: TrafficSettings;
  /** The resolver file for pods; left out: /etc/resolv.conf. */
  resolvConf?: string;
  /** The largest packet on the way to the other machines; 0 or left out: the MTU of this machine's device. */
  underlayMtu?: number;
  /** How packets get to pods of other machines; left out: 'tunnel'. */
  podRoutes?: PodRoutes;
  /** Where the machine's CNI plugins are, and their networks; left out: at the usual places. */
  cni?: CniSettings;
  eviction?: EvictionSettings;
  /** How long pods that need the lease continue after it is lost; left out: not at all. */
  stopAfterLeaseLossMs?: number;
  switchOffGrace?: SwitchOffGrace;
  /** Where CDI's specifications are, in the order of their priority; left out: the usual folders. */
  cdiFolders?: string[];
  /** Shows containers their own limits in /proc; left out: the machine's. */
  lxcfs?: LxcfsSettings;
  staticPodPath?: string;
  /** Devices for which no plugin is needed; left out: none. */
  devices?: ConfiguredDevice[];
  /** Unix socket of the daemon, which says where volumes are saved whose claims ask for it; left out: nowhere. */
  controlSocket?: string;
  labels: Record<string, string>;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

export interface SharedImages {
  /** Unix socket that the agent serves for other machines. */
  socket: string;
  /** Unix socket of the daemon where streams to other machines begin. */
  streamsSocket: string;
  /** The most that is sent. */
  bytesPerSecond: number;
}

/** How long pods have when the machine is switched off. */
export interface SwitchOffGrace {
  totalMs: number;
  /** The part of it that only critical pods have. */
  criticalMs: number;
}

/** The machine's addresses, one of each family of its pod ranges. */
export function nodeIpsOf(
  { nodeIp, secondNodeIp }: Pick<AgentOptions, 'nodeIp' | 'secondNodeIp'>,
  node: Pick<Node, 'spec'>,
): readonly string[] {
  const hasBoth = (node.spec?.podCIDRs?.length ?? 0) > 1;
  return secondNodeIp && hasBoth ? [nodeIp, secondNodeIp] : [nodeIp];
}

/**
 * What the daemon tells its agent while it runs: a question whether it responds, that the daemon is ready (see `waits`), the certificate for the
 * kubelet port, that the machine is being switched off, or other addresses for services of type LoadBalancer.
 */
export type DaemonMessage =
  | 'how are you'
  | 'begin'
  | 'end your pods'
  | { tls: TlsFiles }
  | { tokenKey: string }
  | { balancerAddresses: readonly string[] };

/** The agent's answer to `end your pods`, when none runs any more or their time is over. */
export const podsEnded = 'my pods have ended';

/** The agent's answer to the daemon that monitors it. */
export interface AgentAnswer {
  /** How long its executor has not answered. */
  executorSilentMs: number;
  /** A debugger is attached and may stop it. */
  debugged: boolean;
}
