/** What the cluster needs from the host's firewall. Pure. */
import { canonicalCidr, canonicalIp } from '../../lib/net/addresses.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { vxlanPort } from '../../machinery/network/tunnel-ports.ts';

export interface Openings {
  /** The pod CIDRs of all nodes, of both IP families. */
  podCidrs: readonly string[];
  /** The IP addresses of the other nodes. */
  nodeIps: readonly string[];
  /** TCP ports of this node for pods and other nodes: the API server and the kubelet API. */
  podPorts: readonly number[];
  /** Ports for other nodes only. */
  nodePorts: { tcp: readonly number[]; udp: readonly number[] };
  /** UDP ports open to any source. WireGuard responds only to known peers, which may be behind NAT. */
  wireguardPorts: readonly number[];
  /** CNI plugins attach the pods, through interfaces with unknown names. */
  usesCni: boolean;
}

export interface ClusterFacts {
  nodeName: string;
  nodes: readonly Node[];
  podPorts: readonly number[];
  /** TCP ports for other nodes only. */
  peerPorts: readonly number[];
  tunnelPorts: readonly number[];
  /** The cluster's pod CIDRs, if CNI plugins connect the pods. */
  cniCidrs?: readonly string[] | undefined;
}

export function openingsOf({ nodeName, nodes, podPorts, peerPorts, tunnelPorts, cniCidrs }: ClusterFacts): Openings {
  const podCidrs = cniCidrs ?? nodes.flatMap(({ spec }) => spec?.podCIDRs ?? (spec?.podCIDR ? [spec.podCIDR] : []));
  const addresses = nodes.flatMap(({ metadata, status }) => (metadata.name === nodeName ? [] : (status?.addresses ?? [])));
  const nodeIps = addresses.filter(({ type }) => type === 'InternalIP' || type === 'ExternalIP').map(({ address }) => address);
  return {
    // These strings become part of firewall rules, and a Node's status can hold any text.
    podCidrs: distinct(podCidrs.flatMap((cidr) => canonicalCidr(cidr) ?? [])),
    nodeIps: distinct(nodeIps.flatMap((ip) => canonicalIp(ip) ?? [])),
    podPorts,
    nodePorts: { tcp: peerPorts, udp: tunnelPorts.filter((port) => port === vxlanPort) },
    wireguardPorts: tunnelPorts.filter((port) => port !== vxlanPort),
    usesCni: cniCidrs !== undefined,
  };
}

const distinct = (texts: readonly string[]) => [...new Set(texts)].sort();
