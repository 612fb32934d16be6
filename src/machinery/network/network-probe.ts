/** What the pod network probe of a node publishes on its Node, for the other nodes, alerts and `kontiki why`. Pure. */

import { parseAddress } from '../../lib/net/addresses.ts';
import type { Node, NodeCondition } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';
import { conditionOf } from '../objects/conditions.ts';

/** Its value is a ProbeReport in JSON. */
export const probeAnnotation = 'kontiki.io/network-probe';
export const networkConditionType = 'NetworkUnavailable';

export interface ProbeReport {
  /** The pod IP addresses at which the node responds to probes, one of each family. */
  ips: string[];
  /** The addresses for a Service in front of `ips`, which each peer sets up for itself. */
  serviceIps?: string[];
  /** The pod IP addresses of other nodes' probes that it cannot reach. */
  unreachable: string[];
  /** Its condition NetworkUnavailable is true. */
  unavailable: boolean;
  /** The node has found a local cause, so its packet loss is no evidence against other nodes. */
  atFault: boolean;
}

/** The reasons of the condition while it is true, each with its fix. */
export const networkFixes = {
  FirewallDrop: 'allow traffic from and to the pod CIDR in that chain',
  TunnelPortBlocked: 'allow that UDP port between all nodes, in host firewalls and in the network (security groups, routers)',
  RouteMissing: 'stop the program that changes the route, or remove the route or rule that overrides it (ip route; ip rule)',
  ForwardingDisabled: 'set that sysctl to 1, and remove what resets it (grep -r forward /etc/sysctl.*)',
  DeviceDown: "tell the host's network manager to leave the interfaces kontiki* and ktk* unmanaged",
  NftablesTableMissing: 'stop the program that deletes or changes the nftables table kontiki, and see kontiki logs',
  PathMTUTooSmall: 'correct the MTU of the link, or set agent.underlayMtu on all nodes to the MTU of the path between them',
  WrongNodeIP: 'set nodeIp to an address that the other nodes can reach, and restart Kontiki on that node',
  PacketsLost: 'check the firewalls and routes of that node and its network; run kontiki doctor on it',
} as const;

export type NetworkCause = keyof typeof networkFixes;

/** The reasons while it is false. With PeerUnreachable a path is broken, but the fault may be at its other end. */
export type NetworkReason = NetworkCause | 'PodNetworkReady' | 'PeerUnreachable';

export const isNetworkCause = (reason = ''): reason is NetworkCause => Object.hasOwn(networkFixes, reason);

export function networkFix(reason: string | undefined): string {
  if (isNetworkCause(reason)) return networkFixes[reason];
  return 'allow the ports of the pod network between these nodes (security groups, routers), and run kontiki doctor on both';
}

type WithStatus = { status?: Node['status'] | undefined };

/** The condition, if the probe wrote it. CNI plugins and cloud controllers write one of the same type. */
export function probeCondition(node: WithStatus): NodeCondition | undefined {
  const condition = conditionOf(node, networkConditionType);
  const reason = condition?.reason;
  return isNetworkCause(reason) || reason === 'PodNetworkReady' || reason === 'PeerUnreachable' ? condition : undefined;
}

/**
 * The condition of a probe that no longer runs, if the controller made it Unknown while the node was down. An agent writes all its
 * conditions at once, so Ready then has a later heartbeat.
 */
export function staleProbeCondition(node: Node): NodeCondition | undefined {
  const condition = conditionOf(node, networkConditionType);
  const wasLost = condition?.status === 'Unknown' && node.metadata.annotations?.[probeAnnotation] !== undefined;
  return wasLost && condition.lastHeartbeatTime !== conditionOf(node, 'Ready')?.lastHeartbeatTime ? condition : undefined;
}

/** The annotation for the reduced Node that all agents watch; none if it is stale. */
export function currentProbeAnnotation(node: Node): Record<string, string> {
  const text = node.metadata.annotations?.[probeAnnotation];
  return text !== undefined && probeCondition(node) ? { [probeAnnotation]: text } : {};
}

/** Undefined for a node without a probe, and for a malformed value. */
export function probeReportOf(node: Node): ProbeReport | undefined {
  const { ips, serviceIps, unreachable, unavailable, atFault } = (jsonIn(node, probeAnnotation) ?? {}) as Record<string, unknown>;
  if (!isAddressList(ips) || !isAddressList(unreachable)) return undefined;
  return {
    ips,
    ...(isAddressList(serviceIps) && { serviceIps }),
    unreachable,
    unavailable: unavailable === true,
    atFault: atFault === true,
  };
}

const isAddressList = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((each) => typeof each === 'string' && parseAddress(each) !== undefined);

/** The agent endpoint that takes a ConnectionTest and returns a ConnectionResult. */
export const connectionTestPath = '/connection-test';

export interface ConnectionTest {
  /** A TCP connection to open, from this pod's network namespace or else from the node's. */
  connect?: { pod?: { namespace: string; name: string }; ip: string; port: number };
  /** The nodes whose probes to send small and full-size packets to. `peers`: those that this node probes all the time. */
  nodes: string[] | 'peers';
}

/** `small`: even small packets are lost. `large`: only full-size ones are. */
export type PathOutcome = 'ok' | 'small' | 'large';

export interface ConnectionResult {
  connect?: 'open' | 'refused' | 'lost';
  /** One for each node and family. `service`: through a ClusterIP. */
  paths: { node: string; ip: string; service?: boolean; outcome: PathOutcome }[];
  /** Why no probe runs on this node. */
  unprobed?: string;
  /** The node's condition, unless all is well. */
  problem?: { reason: NetworkReason; message: string };
}
