/**
 * The pod network of one IP family: IP allocation, routes to other nodes' pods, and the rules for Services, host ports and
 * NetworkPolicies. The caller makes one change at a time, except for pod addresses.
 */

import { join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { bitsOf, type Family, familyOf, formatAddress, parseAddress } from '../../lib/net/addresses.ts';
import { NetworkError } from '../errors.ts';
import { gatewayOf, type PodRange, parseRange } from './addresses/address.ts';
import { addressFiles, PodIpAllocator } from './addresses/pod-ip-allocator.ts';
import { outermost } from './addresses/ranges.ts';
import { ForwardingSysctls } from './forwarding-sysctls.ts';
import { IpTool, isUp, type Link, linkWith } from './kernel/ip-tool.ts';
import { Sysctls } from './kernel/sysctls.ts';
import { bridgeName } from './links/bridge.ts';
import { clientFilterRules } from './nftables/client-filter.ts';
import { dnsRules } from './nftables/dns.ts';
import type { Part } from './nftables/elements.ts';
import { firewalldPassRules, nodeSourceRules } from './nftables/forwarded-clients.ts';
import { hostPortPart } from './nftables/host-ports.ts';
import { loopbackRules } from './nftables/loopback.ts';
import { masqueradePart } from './nftables/masquerade.ts';
import { PolicyRules } from './nftables/policy-rules.ts';
import { redirectRules } from './nftables/redirects.ts';
import { NftTable } from './nftables/table.ts';
import { encryptedNodes, tunnelGuardRules } from './nftables/tunnel-guard.ts';
import { Blackholes } from './routes/blackholes.ts';
import { DirectRoutes } from './routes/direct-routes.ts';
import { type Peer, Tunnel } from './routes/tunnel.ts';
import { uplinkOf } from './routes/uplink.ts';
import { otherNodes, ServiceRules } from './services/service-rules.ts';
import { deleteStaleFlows, udpTargets } from './services/stale-flows.ts';
import type { ClientFilter, DnsListener, HostPortForward, PodIsolation, ServiceFrontend } from './types.ts';

export interface FamilyNetworkOptions {
  family: Family;
  dataDir: string;
  executor: Executor;
  logger: Logger;
  /** Uses direct routes to nodes that respond over them. */
  direct: boolean;
  /** If set, CNI plugins attach the pods, with addresses in these CIDRs and the nodes' own. */
  pluginRanges?: readonly string[] | undefined;
}

export class FamilyNetwork {
  readonly family: Family;
  readonly ip: IpTool;
  readonly allocator: PodIpAllocator;
  readonly sysctls: Sysctls;
  readonly forwarding: ForwardingSysctls;
  readonly blackholes: Blackholes;
  readonly #logger: Logger;
  readonly #executor: Executor;
  readonly #tunnel: Tunnel;
  readonly #directRoutes: DirectRoutes;
  readonly #findsDirect: boolean;
  readonly #pluginRanges: readonly string[] | undefined;
  readonly #table: NftTable;
  #range: PodRange | undefined;
  #nodeIp = '';
  #tunnelSettings = { mtu: 0, fragments: false };
  /** The other nodes with a pod CIDR of this family. */
  #peers: readonly Peer[] = [];
  #knowsPeers = false;
  /** The node IP of each pod CIDR that passed the last check of direct routes. */
  #responding: ReadonlyMap<string, string> = new Map();
  #otherNodes: ReadonlySet<string> = new Set();
  /** The destinations of UDP traffic when flows were last checked. */
  #udpTargets: string | undefined;
  /** Undefined until they are set, which a new agent does last. Before that no flow can be recognized as stale. */
  #forwards: readonly HostPortForward[] | undefined;
  #frontends: readonly ServiceFrontend[] = [];
  /** Until then the Services of the previous agent must stay. */
  #knowsServices = false;
  /** The Service CIDRs that have a route. */
  #serviceRanges: readonly string[] = [];
  readonly #services = new ServiceRules();
  readonly #policies: PolicyRules;
  #isolations: readonly PodIsolation[] = [];
  #dnsListener: DnsListener | undefined;
  #clientRules: readonly string[] = [];

  constructor({ family, dataDir, executor, logger, direct, pluginRanges }: FamilyNetworkOptions) {
    this.family = family;
    this.#logger = logger;
    this.#executor = executor;
    this.ip = new IpTool(executor, family);
    this.allocator = new PodIpAllocator(join(dataDir, 'network', addressFiles[family]), logger);
    this.sysctls = new Sysctls(executor, this.allocator);
    const hasPlugins = pluginRanges !== undefined;
    this.forwarding = new ForwardingSysctls({ family, sysctls: this.sysctls, hasPlugins, executor, logger });
    this.blackholes = new Blackholes(this.ip);
    this.#tunnel = new Tunnel({ ip: this.ip, family, logger });
    this.#directRoutes = new DirectRoutes({ ip: this.ip, executor, logger });
    this.#findsDirect = direct && !pluginRanges;
    this.#pluginRanges = pluginRanges?.filter((range) => familyOf(range) === family);
    this.#table = new NftTable(executor, family);
    this.#policies = new PolicyRules(family);
  }

  get range(): PodRange {
    if (!this.#range) throw new NetworkError('Network', 'the pod network is not started');
    return this.#range;
  }

  /** Called once the bridge has its address, and followed by `sysctls.reapply`. `links` are the node's earlier devices. */
  async start(range: PodRange, nodeIp: string, mtu: number, links: readonly Link[]): Promise<void> {
    // The other nodes' pod CIDRs are not known yet, but the kernel may still have them.
    const podRanges = (await this.#table.content()).get('pod_ranges')?.keys() ?? [];
    await this.#table.replace(
      { lines: this.#guards() },
      this.#masquerade([range.cidr, ...podRanges], range),
      this.#forwardedClients(range, nodeIp),
    );
    const reportsPathMtu = await this.forwarding.enable();
    this.#tunnelSettings = { mtu, fragments: !reportsPathMtu };
    if (this.#pluginRanges) await this.#removePodRoutes();
    else await this.#tunnel.start(range, nodeIp, { ...this.#tunnelSettings, links });
    this.forwarding.keepForDevices(this.#pluginRanges ? [] : [bridgeName, this.#tunnel.name], linkWith(links, nodeIp)?.ifname);
    this.#range = range;
    if (!this.#pluginRanges) await this.#directRoutes.start({ podCidr: range.cidr });
    this.#peers = [];
    this.#knowsPeers = false;
    this.#knowsServices = false;
    this.#services.forget();
    this.#policies.forget();
    this.#serviceRanges = [];
    this.#nodeIp = nodeIp;
  }

  /** `addresses` are the other nodes' addresses in this family. */
  async setPeers(peers: readonly Peer[], addresses: readonly string[]): Promise<void> {
    const own = this.range;
    this.#peers = peers.filter(({ podCidr }) => podCidr !== own.cidr);
    this.#knowsPeers = true;
    this.#otherNodes = new Set(addresses);
    // Must precede the first tunnel packets from these nodes.
    await this.#table.replace(...this.#peerParts());
    // Existing direct routes stay.
    if (!this.#pluginRanges) await this.#route((peer) => this.hasPlainRoute(peer));
    if (this.#knowsServices) await this.setServices(this.#frontends, this.#serviceRanges);
  }

  /** The peers whose pods can be reached without the tunnel. Takes up to two seconds, and changes nothing. Undefined: unknown. */
  async findDirect(): Promise<readonly Peer[] | undefined> {
    if (!this.#findsDirect) return [];
    // A direct route uses the node IP, so only that IP family has them.
    const near = this.#peers.filter(({ nodeIp, forbidsDirectRoute }) => familyOf(nodeIp) === this.family && !forbidsDirectRoute);
    return this.#directRoutes.find(near, this.#self());
  }

  async useDirect(found: readonly Peer[]): Promise<void> {
    this.#responding = new Map(found.map(({ podCidr, nodeIp }) => [podCidr, nodeIp]));
    const isPlain = (peer: Peer) => this.#hasResponded(peer);
    if (this.#peers.some((peer) => isPlain(peer) !== this.hasPlainRoute(peer))) await this.#route(isPlain);
  }

  hasPlainRoute({ nodeName, nodeIp, podCidr }: Peer): boolean {
    return this.#findsDirect && podCidr.split(',').some((range) => this.#directRoutes.has({ nodeName, nodeIp, podCidr: range }));
  }

  async setHostPorts(forwards: readonly HostPortForward[]): Promise<void> {
    await this.#table.replace(hostPortPart(forwards));
    this.#forwards = forwards;
    await this.#forgetStaleFlows();
  }

  async setServices(frontends: readonly ServiceFrontend[], ranges: readonly string[]): Promise<void> {
    const { part, done } = this.#services.change(this.#routed(frontends), ranges);
    // The node itself needs a route to Services even without a default route. The gateway is then the source address.
    if (ranges.join() !== this.#serviceRanges.join()) {
      await this.ip.batch(ranges.map((range) => this.#serviceRoute(range)));
      this.#serviceRanges = ranges;
    }
    const changed = await this.#table.replace(part);
    done();
    this.#frontends = frontends;
    this.#knowsServices = true;
    if (changed) await this.#forgetStaleFlows();
  }

  async setClientFilter(filter: ClientFilter): Promise<void> {
    const lines = clientFilterRules(filter, this.#pluginRanges !== undefined);
    await this.#table.replace({ lines });
    this.#clientRules = lines;
  }

  async setPolicies(isolations: readonly PodIsolation[]): Promise<void> {
    const { part, done } = this.#policies.change(isolations, await this.#table.content());
    await this.#table.replace(part);
    done();
    this.#isolations = isolations;
  }

  /** Restores the devices, addresses and routes. The bridge must be right; `links` are the node's devices. */
  async restoreRoutes(links: readonly Link[]): Promise<void> {
    const { range } = this;
    const { dnsAddress } = this.allocator;
    const loopback = links.find(({ ifname }) => ifname === 'lo');
    const present = new Set((await this.ip.routes(['dev', bridgeName])).map(({ dst }) => dst));
    const connected = `route replace ${range.cidr} dev ${bridgeName} proto kernel`;
    const source = this.family === 'IPv4' ? `src ${formatAddress(gatewayOf(range))}` : 'metric 256';
    await this.ip.batch([
      ...(loopback && !isUp(loopback) ? ['link set lo up'] : []),
      ...(dnsAddress && !linkWith(links, dnsAddress) ? [`address replace ${hostRange(dnsAddress)} dev lo`] : []),
      ...(this.#pluginRanges || present.has(range.cidr) ? [] : [`${connected} ${source}`]),
      ...this.#serviceRanges.filter((one) => !present.has(one)).map((one) => this.#serviceRoute(one)),
    ]);
    if (this.#pluginRanges) return;
    await this.#tunnel.start(range, this.#nodeIp, { ...this.#tunnelSettings, links });
    await this.#directRoutes.start({ podCidr: range.cidr });
    this.blackholes.forget();
    // Until the peers are known, the routes of the previous agent must stay.
    if (!this.#knowsPeers) return;
    // Direct routes come back without a new check. The peers still use theirs, and a strict rp_filter drops traffic on asymmetric routes.
    const uplink = uplinkOf(links, this.#nodeIp);
    const isNear = ({ nodeIp }: Peer) => uplink?.hasNeighbours === true && uplink.hasInSubnet(nodeIp);
    await this.#route((peer) => this.hasPlainRoute(peer) || (this.#hasResponded(peer) && isNear(peer)));
  }

  /** Restores the table if another program deleted it or restored an old one. `isChanged`: another program modified it. */
  async restoreTable(isChanged = false): Promise<void> {
    if (!isChanged && (await this.#table.isIntact())) return;
    this.#table.discard();
    this.#services.forget();
    const services = this.#services.change(this.#routed(this.#frontends), this.#serviceRanges);
    this.#policies.forget();
    const policies = this.#policies.change(this.#isolations, await this.#table.content());
    await this.#table.replace(
      { lines: this.#guards() },
      ...this.#peerParts(),
      this.#forwardedClients(this.range, this.#nodeIp),
      { lines: this.#clientRules },
      hostPortPart(this.#forwards ?? []),
      { lines: dnsRules(this.#dnsListener) },
      services.part,
      policies.part,
    );
    services.done();
    policies.done();
    await this.#table.accept();
    this.#logger.warn(
      { family: this.family, code: 'TableRestored' },
      'restored the Kontiki nftables table, which another process had changed or deleted',
    );
    this.#udpTargets = undefined;
    await this.#forgetStaleFlows();
  }

  async setDnsAddress(address: string | undefined): Promise<void> {
    const before = this.allocator.dnsAddress;
    await this.allocator.rememberDnsAddress(address);
    if (before && before !== address) await this.#dropAddress(before);
    if (address && !(await this.#hasAddress(address))) await this.ip.batch([`address replace ${hostRange(address)} dev lo`]);
    // An earlier agent's DNS process keeps serving.
    if (!address || address !== before) await this.setDnsListener(undefined);
  }

  async setDnsListener(listener: DnsListener | undefined): Promise<void> {
    await this.#table.replace({ lines: dnsRules(listener) });
    this.#dnsListener = listener;
  }

  /** Removes all but the bridge and the devices of pods. */
  async stop(): Promise<void> {
    this.#range = undefined;
    await this.allocator.load();
    // A node that never had IPv6 may lack what the removal needs.
    if (this.family === 'IPv6' && !this.allocator.isUsed) return;
    if (this.allocator.dnsAddress) await this.#dropAddress(this.allocator.dnsAddress);
    await this.#removePodRoutes();
    await this.#table.remove();
    await this.sysctls.restore();
    await this.allocator.remove();
  }

  /**
   * Each node forwards the traffic to its own addresses. A LoadBalancer Service lists those of all nodes, which would cost an
   * element for each node and pod.
   */
  #routed(frontends: readonly ServiceFrontend[]): ServiceFrontend[] {
    return frontends.filter(({ ip }) => ip === undefined || !this.#otherNodes.has(ip));
  }

  #guards(): string[] {
    const tunnelRules = tunnelGuardRules();
    return [
      // The plugins may run their own tunnel on the same port, with their own access rules.
      ...(this.#pluginRanges ? tunnelRules.filter((line) => !line.startsWith('add rule')) : tunnelRules),
      ...(this.family === 'IPv6' ? redirectRules : loopbackRules),
    ];
  }

  #forwardedClients({ cidr }: PodRange, nodeIp: string): Part {
    const sourceRules = nodeSourceRules(this.family, this.#pluginRanges ? undefined : nodeIp);
    return { lines: [...sourceRules, ...firewalldPassRules(this.#pluginRanges?.[0] ?? cidr)] };
  }

  async #removePodRoutes(): Promise<void> {
    await this.#directRoutes.stop();
    await this.#tunnel.stop();
    this.blackholes.forget();
    await this.blackholes.set([]);
  }

  #peerParts(): Part[] {
    const encrypted = this.#peers.filter(({ nodeIp, dropsTunnelPackets }) => dropsTunnelPackets && this.#otherNodes.has(nodeIp));
    return [
      this.#masquerade(this.#podRanges()),
      otherNodes([...this.#otherNodes], this.#gateways()),
      encryptedNodes(encrypted.map(({ nodeIp }) => nodeIp)),
    ];
  }

  #masquerade(ranges: readonly string[], { cidr } = this.range): Part {
    const own = this.#pluginRanges ? undefined : cidr;
    // Ranges of an earlier agent may contain others.
    return masqueradePart(own, outermost([...ranges, ...(this.#pluginRanges ?? [])]));
  }

  #hasResponded({ podCidr, nodeIp }: Peer): boolean {
    return this.#responding.get(podCidr) === nodeIp;
  }

  #self(): Peer {
    return { nodeName: '', nodeIp: this.#nodeIp, podCidr: this.range.cidr };
  }

  /** The pod CIDRs of all nodes, including this one. */
  #podRanges(): string[] {
    return [this.range.cidr, ...new Set(this.#peers.map(({ podCidr }) => podCidr))];
  }

  /** The source addresses of the other nodes' own packets. */
  #gateways(): string[] {
    if (this.#pluginRanges) return [];
    return this.#peers.map(({ podCidr }) => formatAddress(gatewayOf(parseRange(podCidr))));
  }

  #serviceRoute(range: string): string {
    // If the bridge has no address, the node IP is the source.
    const source = this.#pluginRanges && familyOf(this.#nodeIp) === this.family ? ` src ${this.#nodeIp}` : '';
    return `route replace ${range} dev ${bridgeName}${source}`;
  }

  /** A direct route, else the peer's device, else the tunnel or a blackhole. Each peer always has one of them. */
  async #route(isNeighbour: (peer: Peer) => boolean): Promise<void> {
    await this.blackholes.set(this.#peers.filter(({ forbidsTunnel }) => forbidsTunnel).map(({ podCidr }) => podCidr));

    const isPlain = (peer: Peer) => isNeighbour(peer) && !peer.forbidsDirectRoute;
    const plain = this.#peers.filter(isPlain).map(({ nodeName, nodeIp, podCidr }) => ({ nodeName, nodeIp, podCidr }));
    const others = this.#peers.filter((peer) => !isPlain(peer));
    const direct = [...plain, ...others.filter(({ device }) => device)];
    const devices = await this.#directRoutes.add(direct, this.#self());
    await this.forwarding.routeLoopback(devices);
    await this.#tunnel.setPeers(
      others.filter(({ device, probesTunnel, forbidsTunnel }) => !forbidsTunnel && (!device || probesTunnel)),
    );
    await this.#directRoutes.keep(direct);
  }

  async #dropAddress(address: string): Promise<void> {
    if (await this.#hasAddress(address)) await this.ip.batch([`address delete ${hostRange(address)} dev lo`]);
  }

  async #hasAddress(address: string): Promise<boolean> {
    const loopback = await this.ip.link('lo');
    return loopback?.addr_info?.some(({ local }) => local === address) === true;
  }

  async #forgetStaleFlows(): Promise<void> {
    if (!this.#forwards) return;
    const targets = udpTargets(this.#forwards, this.#routed(this.#frontends));
    const targetsKey = JSON.stringify(targets);
    if (targetsKey === this.#udpTargets) return;
    // Only a port of the node needs its addresses.
    const links = targets.some(({ address }) => !address) ? await this.ip.links() : [];
    const addresses = links.flatMap(({ addr_info = [] }) => addr_info.map(({ local }) => local));
    const node = { addresses, podRanges: this.#podRanges().map(parseRange) };
    await deleteStaleFlows({ executor: this.#executor, logger: this.#logger }, targets, node, this.family);
    this.#udpTargets = targetsKey;
  }
}

const hostRange = (address: string) => `${address}/${bitsOf(parseAddress(address) ?? 0)}`;
