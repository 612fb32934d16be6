/** All that other modules may import of network. Its package.json lets bundles leave out the files that they do not use. */

// The parts that src/agent/parts.ts lists.

export { dataPathPart } from './parts/data-path.ts';
export { announcementsPart, dnsPart } from './parts/discovery.ts';
export { hostNetworkPart } from './parts/host-network.ts';
export { ingressPart } from './parts/ingress.ts';
export { probePart, probeServicePart } from './parts/probe.ts';
export { type ServiceParts, servicesPart, unreachableNodesPart } from './parts/services.ts';

// For the agent: its options, pods, Node status and server.

export { NetworkDir, ownConfiguration } from './cni/network-dir.ts';
export { type CniSettings, createNodeNetwork } from './cni/node-network.ts';
export type { ClusterDns } from './dns/cluster-dns.ts';
export { hostResolver, searchesIn } from './dns/host-resolver.ts';
export { clusterDomain, type Resolver, resolverOf } from './dns/pod-resolver.ts';
export { NetworkError } from './errors.ts';
export { deniesByDefault, runBy } from './firewall/read-host-chains.ts';
export type { TrafficSettings } from './ingress/haproxy.ts';
export type { IngressServer } from './ingress/ingress-server.ts';
export { devicePrefix } from './pod/links/pod-links.ts';
export { peersOf, rangesOf } from './pod/routes/peers.ts';
export type { NetDevice, NodeNetwork, PodNetwork, PodRoutes } from './pod/types.ts';
export type { PolicyEnforcer } from './policies/policy-enforcer.ts';
export type { HostPorts } from './ports/host-ports.ts';
export type { PortOwners } from './ports/port-owners.ts';
export type { NetworkProbe } from './probe/network-probe.ts';
export type { ProbeState } from './probe/path-monitor.ts';
export type { QuorumContact } from './quorum-contact.ts';

// For the daemon: the VIP, and the cleanup of a host.

export { HostFirewall } from './firewall/host-firewall.ts';
export { AddressAnnouncer } from './pod/announcing/address-announcer.ts';
export { announceAddresses, linkTo, probeOwners, resolveMacs } from './pod/announcing/neighbours.ts';
export { IpTool, type Link } from './pod/kernel/ip-tool.ts';

// For `kontiki why` and `upgrade check`, which evaluate Services and policies as a node does.

export { parseNetwork } from './cni/network-list.ts';
export { readNetworkStatus } from './cni/network-status.ts';
export { dnsPods, isDnsService, ownDnsAddresses } from './dns/dns-service.ts';
export { type Call, callsOfGatewayRoute, callsOfIngress, callsOfIngressRoute } from './ingress/calls.ts';
export { type ListAll, type ListedReach, listedReach, reachResources } from './ingress/listed-reach.ts';
export { nodeIpsOf, portOf, type Refusal } from './ingress/reach.ts';
export { isolationsOf, type PodWithIp, type PolicyView } from './policies/isolation.ts';
export { allows, type Packet } from './policies/policy-evaluation.ts';
export { frontendsOf } from './services/frontends.ts';
export { zoneLabel } from './services/service-proxy.ts';

// For `kontiki doctor`, which inspects the host.

export { pluginProgram } from './cni/plugins.ts';
export { readDnsFailures } from './dns/failure-file.ts';
export { type Access, accessAfterDnat, accessBy, accessThrough, leastOf, type Target } from './firewall/access.ts';
export { addressesOn, clientFilterOf, outerLinks } from './firewall/client-policy.ts';
export type { HostChain } from './firewall/host-rules.ts';
export { blockingChains, parseFilterTable } from './firewall/iptables-rules.ts';
export { type Run, readHostChains } from './firewall/read-host-chains.ts';
export { removeAddressRules } from './ingress/address-rules.ts';
export type { AddressHandover } from './ingress/handover.ts';
export { haproxyFix, haproxyMissing, haproxyProbe } from './ingress/haproxy-program.ts';
export { removeHaproxySockets } from './ingress/haproxy-sockets.ts';
export { type KernelFeatures, kernelFix, probeKernel } from './kernel-features.ts';
export { contains, isPublicIp } from './pod/addresses/ranges.ts';
export { bridgeName } from './pod/links/bridge.ts';
export { noFilter } from './pod/nftables/client-filter.ts';
export { type Content, readContent } from './pod/nftables/elements.ts';
export type { ClientFilter } from './pod/types.ts';
export { type Listener, listenersIn } from './ports/listeners.ts';
