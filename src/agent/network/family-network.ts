/**
 * The pod network of one family of addresses: who has which address, ways to the pods of other machines, and the rules for services, host
 * ports and policies. The caller makes one change at a time, except for addresses of pods.
 */

import { join } from 'node:path';
import { bitsOf, type Family, familyOf, formatAddress, parseAddress } from '../../lib/addresses.ts';
import type { Logger } from '../../lib/logger.ts';
import { AgentError } from '../errors.ts';
import type { Executor } from '../host/types.ts';
import { gatewayOf, type PodRange, parseRange } from './address.ts';
import { AddressBook } from './address-book.ts';
import { bridgeName } from './bridge.ts';
import { DirectRoutes } from './direct-routes.ts';
import { dnsRules } from './dns.ts';
import type { Part } from './elements.ts';
import { hostPortPart } from './host-ports.ts';
import { IpTool, isUp, type Link, linkWith } from './ip-tool.ts';
import { loopbackRules, loopbackSetting } from './loopback.ts';
import { masqueradePart } from './masquerade.ts';
import { PolicyRules } from './policies.ts';
import { outermost } from './ranges.ts';
import { redirectRules } from './redirects.ts';
import { otherMachines, ServiceRules } from './services.ts';
import { forgetStaleFlows, udpLeads } from './stale-flows.ts';
import { Sysctls } from './sysctls.ts';
import { NftTable } from './table.ts';
import { type Peer, Tunnel } from './tunnel.ts';
import { tunnelGuardRules } from './tunnel-guard.ts';
import type { DnsPlace, HostPortForward, PodIsolation, ServiceFrontend } from './types.ts';
import { uplinkOf } from './uplink.ts';

export interface FamilyNetworkOptions {
  family: Family;
  dataDir: string;
  executor: Executor;
  logger: Logger;
  /** Uses plain routes to machines that answer through them. */
  direct: boolean;
  /** CNI plugins connect the pods, with addresses in these ranges and those of the machines. Left out: this network does. */
  pluginRanges?: readonly string[] | undefined;
}

const addressFiles = { IPv4: 'addresses.json', IPv6: 'addresses6.json' } as const;

/** The settings of devices that lead to pods, or to what Docker, libvirt and others run here; and of none in particular. */
const toGuests =
  /\/(all|default|kontiki[^/]*|ktk[^/]*|veth[^/]*|tap[^/]*|vnet\d+|docker\d+|br-[\da-f]{12}|podman\d+|nerdctl\d+|cni[^/]*|cali[^/]*|lxc[^/]*|virbr\d+)\//;

export class FamilyNetwork {
  readonly family: Family;
  readonly ip: IpTool;
  readonly book: AddressBook;
  readonly sysctls: Sysctls;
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
  /** The `accept_ra` files of the devices that lead to routers. */
  readonly #routerSettings = new Set<string>();
  /** The other machines with a pod range of this family. */
  #peers: readonly Peer[] = [];
  #knowsPeers = false;
  /** The node IP of each pod CIDR that answered the last check of direct routes. */
  #answering: ReadonlyMap<string, string> = new Map();
  #otherMachines: readonly string[] = [];
  /** The destinations of UDP traffic when flows were last checked. */
  #udpLeads: string | undefined;
  /** Undefined until they are set, which a new agent does last. Before that no flow can be recognized as stale. */
  #forwards: readonly HostPortForward[] | undefined;
  #frontends: readonly ServiceFrontend[] = [];
  /** The ranges that have a route. */
  #serviceRanges: readonly string[] = [];
  readonly #services = new ServiceRules();
  readonly #policies = new PolicyRules();
  #isolations: readonly PodIsolation[] = [];
  #dnsPlace: DnsPlace | undefined;

  constructor({ family, dataDir, executor, logger, direct, pluginRanges }: FamilyNetworkOptions) {
    this.family = family;
    this.#logger = logger;
    this.#executor = executor;
    this.ip = new IpTool(executor, family);
    this.book = new AddressBook(join(dataDir, 'network', addressFiles[family]), logger);
    this.sysctls = new Sysctls(executor, this.book);
    this.#tunnel = new Tunnel({ ip: this.ip, family, logger });
    this.#directRoutes = new DirectRoutes({ ip: this.ip, executor, logger });
    this.#findsDirect = direct && !pluginRanges;
    this.#pluginRanges = pluginRanges?.filter((range) => familyOf(range) === family);
    this.#table = new NftTable(executor, family);
  }

  get range(): PodRange {
    if (!this.#range) throw new AgentError('Network', 'the pod network is not started');
    return this.#range;
  }

  /** The files in /proc/sys that `restoreSettings` looks after. */
  get settings(): string[] {
    return [...this.sysctls.paths, ...this.#routerSettings];
  }

  /** Called when the bridge has its address, and followed by `sysctls.reapply`. `links` are the machine's devices before. */
  async start(range: PodRange, nodeIp: string, mtu: number, links: readonly Link[]): Promise<void> {
    // The pod ranges of the other machines are not known yet, but to the kernel they may be.
    const podRanges = (await this.#table.content()).get('pod_ranges')?.keys() ?? [];
    await this.#table.replace({ lines: this.#guards() }, this.#masquerade([range.cidr, ...podRanges], range));
    const tellsPathMtu = this.family === 'IPv4' ? await this.#forwardIPv4() : await this.#forwardIPv6();
    this.#tunnelSettings = { mtu, fragments: !tellsPathMtu };
    if (this.#pluginRanges) await this.#leavePods();
    else await this.#tunnel.start(range, nodeIp, { ...this.#tunnelSettings, links });
    this.#keepDeviceSettings(linkWith(links, nodeIp));
    this.#range = range;
    if (!this.#pluginRanges) await this.#directRoutes.start({ podCidr: range.cidr });
    this.#peers = [];
    this.#knowsPeers = false;
    this.#services.forget();
    this.#policies.forget();
    this.#serviceRanges = [];
    this.#nodeIp = nodeIp;
  }

  /** `addresses` are those of the other machines, of this family. */
  async setPeers(peers: readonly Peer[], addresses: readonly string[]): Promise<void> {
    const own = this.range;
    this.#peers = peers.filter(({ podCidr }) => podCidr !== own.cidr);
    this.#knowsPeers = true;
    this.#otherMachines = [...new Set(addresses)];
    // This comes before the tunnel brings packets from them.
    await this.#table.replace(this.#masquerade(this.#podRanges()), otherMachines(this.#otherMachines, this.#gateways()));
    if (!this.#pluginRanges) await this.#routeAsBefore();
  }

  /** The peers whose pods can be reached without the tunnel. Takes up to a second, and changes nothing. Undefined: unknown. */
  async findDirect(): Promise<readonly Peer[] | undefined> {
    if (!this.#findsDirect) return [];
    // A plain route leads through the address by which machines know each other, so only its family has them.
    const near = this.#peers.filter(({ nodeIp }) => familyOf(nodeIp) === this.family);
    return this.#directRoutes.find(near, this.#self());
  }

  async useDirect(found: readonly Peer[]): Promise<void> {
    this.#answering = new Map(found.map(({ podCidr, nodeIp }) => [podCidr, nodeIp]));
    const isPlain = (peer: Peer) => this.#hasAnswered(peer);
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
    const { part, done } = this.#services.change(frontends, ranges);
    // The machine itself needs a route to services even without a default route. The kernel then uses the gateway as the source address.
    if (ranges.join() !== this.#serviceRanges.join()) {
      await this.ip.batch(ranges.map((range) => this.#serviceRoute(range)));
      this.#serviceRanges = ranges;
    }
    const changed = await this.#table.replace(part);
    done();
    if (!changed) return;
    this.#frontends = frontends;
    await this.#forgetStaleFlows();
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
    const { dnsAddress } = this.book;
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
    // Until the peers are known, the routes of the previous agent must stay.
    if (!this.#knowsPeers) return;
    // Direct routes come back without a new check. The peers still use theirs, and a strict rp_filter drops traffic on asymmetric routes.
    const uplink = uplinkOf(links, this.#nodeIp);
    const isNear = ({ nodeIp }: Peer) => uplink?.hasNeighbours === true && uplink.hasInSubnet(nodeIp);
    await this.#route((peer) => this.hasPlainRoute(peer) || (this.#hasAnswered(peer) && isNear(peer)));
  }

  async restoreSettings(): Promise<void> {
    if (this.family === 'IPv6') await this.#acceptRouters();
    const settings = await this.sysctls.reapply();
    if (settings.length > 0) this.#logger.info({ settings, code: 'SysctlsRestored' }, 'restored sysctls of the pod network');
  }

  /** Restores the table if another program has deleted it, or brought back an old one. `isChanged`: one has changed something in it. */
  async restoreTable(isChanged = false): Promise<void> {
    if (!isChanged && (await this.#table.stands())) return;
    this.#table.discard();
    this.#services.forget();
    const services = this.#services.change(this.#frontends, this.#serviceRanges);
    this.#policies.forget();
    const policies = this.#policies.change(this.#isolations, await this.#table.content());
    await this.#table.replace(
      { lines: this.#guards() },
      this.#masquerade(this.#podRanges()),
      otherMachines(this.#otherMachines, this.#gateways()),
      hostPortPart(this.#forwards ?? []),
      { lines: dnsRules(this.#dnsPlace) },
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
    this.#udpLeads = undefined;
    await this.#forgetStaleFlows();
  }

  async setDnsAddress(address: string | undefined): Promise<void> {
    const before = this.book.dnsAddress;
    await this.book.rememberDnsAddress(address);
    if (before && before !== address) await this.#dropAddress(before);
    if (address && !(await this.#hasAddress(address))) await this.ip.batch([`address replace ${hostRange(address)} dev lo`]);
    // The process of an earlier agent goes on answering.
    if (!address || address !== before) await this.setDnsPlace(undefined);
  }

  async setDnsPlace(place: DnsPlace | undefined): Promise<void> {
    await this.#table.replace({ lines: dnsRules(place) });
    this.#dnsPlace = place;
  }

  /** Removes all but the bridge and the devices of pods. */
  async stop(): Promise<void> {
    this.#range = undefined;
    await this.book.load();
    // A machine that never had IPv6 may lack what its removal needs.
    if (this.family === 'IPv6' && !this.book.isUsed) return;
    if (this.book.dnsAddress) await this.#dropAddress(this.book.dnsAddress);
    await this.#directRoutes.stop();
    await this.#tunnel.stop();
    await this.#table.remove();
    await this.sysctls.restore();
    await this.book.remove();
  }

  #guards(): string[] {
    const tunnelRules = tunnelGuardRules();
    return [
      // The plugins may have a tunnel at the same port, and know who may use it.
      ...(this.#pluginRanges ? tunnelRules.filter((line) => !line.startsWith('add rule')) : tunnelRules),
      ...(this.family === 'IPv6' ? redirectRules : loopbackRules),
    ];
  }

  /** Removes what leads to pods, if this network connected them until now. */
  async #leavePods(): Promise<void> {
    await this.#directRoutes.stop();
    await this.#tunnel.stop();
  }

  #masquerade(ranges: readonly string[], { cidr } = this.range): Part {
    const own = this.#pluginRanges ? undefined : cidr;
    // Ranges of an earlier agent may contain others.
    return masqueradePart(own, outermost([...ranges, ...(this.#pluginRanges ?? [])]));
  }

  #hasAnswered({ podCidr, nodeIp }: Peer): boolean {
    return this.#answering.get(podCidr) === nodeIp;
  }

  #self(): Peer {
    return { nodeName: '', nodeIp: this.#nodeIp, podCidr: this.range.cidr };
  }

  /** The ranges of all machines, including this one. */
  #podRanges(): string[] {
    return [this.range.cidr, ...new Set(this.#peers.map(({ podCidr }) => podCidr))];
  }

  /** Where the other machines' own packets come from. */
  #gateways(): string[] {
    if (this.#pluginRanges) return [];
    return this.#peers.map(({ podCidr }) => formatAddress(gatewayOf(parseRange(podCidr))));
  }

  #serviceRoute(range: string): string {
    // Where the bridge has no address, the machine's own is the source.
    const source = this.#pluginRanges && familyOf(this.#nodeIp) === this.family ? ` src ${this.#nodeIp}` : '';
    return `route replace ${range} dev ${bridgeName}${source}`;
  }

  /** Gives each peer a route, and keeps the plain routes that exist. */
  async #routeAsBefore(): Promise<void> {
    await this.#route((peer) => this.hasPlainRoute(peer));
  }

  /** `uplink` has the node's IP address. Network managers set forwarding for each device that they configure. */
  #keepDeviceSettings(uplink: Link | undefined): void {
    const own = this.#pluginRanges ? [] : [bridgeName, this.#tunnel.name];
    if (this.family === 'IPv6') {
      this.sysctls.keep(
        own.map((device) => `/proc/sys/net/ipv6/conf/${device}/disable_ipv6`),
        '0',
      );
      return;
    }
    const forwarding = [...own, ...(uplink ? [uplink.ifname] : [])].map(
      (device) => `/proc/sys/net/ipv4/conf/${device}/forwarding`,
    );
    this.sysctls.keep([...forwarding, ...own.map(loopbackSetting)], '1');
    this.sysctls.keep([`/proc/sys/net/ipv4/conf/${bridgeName}/send_redirects`], '0');
  }

  /** A plain route, else the peer's device, else the tunnel. Each peer has one of them at any time. */
  async #route(isPlain: (peer: Peer) => boolean): Promise<void> {
    const plain = this.#peers.filter(isPlain).map(({ nodeName, nodeIp, podCidr }) => ({ nodeName, nodeIp, podCidr }));
    const others = this.#peers.filter((peer) => !isPlain(peer));
    const direct = [...plain, ...others.filter(({ device }) => device)];
    const devices = await this.#directRoutes.add(direct, this.#self());
    if (this.family === 'IPv4') {
      await this.sysctls.set(Object.fromEntries(devices.map((device) => [loopbackSetting(device), '1'])));
    }
    await this.#tunnel.setPeers(others.filter(({ device, probesTunnel }) => !device || probesTunnel));
    await this.#directRoutes.keep(direct);
  }

  /** Whether this machine tells pods the path MTU. Otherwise large packets would disappear in the tunnel. */
  async #forwardIPv4(): Promise<boolean> {
    const pathMtu = '/proc/sys/net/ipv4/ip_forward_use_pmtu';
    // For pods of earlier releases, which see their neighbours on the bridge: the IP rules must also apply to bridged traffic. Otherwise a
    // pod that reaches a neighbour through a service address gets the answer from the wrong address.
    const filtered = { '/proc/sys/net/bridge/bridge-nf-call-iptables': '1' };
    const [filter] = Object.keys(filtered) as [string];
    const present = await this.sysctls.set({
      [pathMtu]: '1',
      '/proc/sys/net/ipv4/ip_forward': '1',
      // Pods must reach their neighbours through this machine, so it must not send ICMP redirects.
      '/proc/sys/net/ipv4/conf/all/send_redirects': '0',
      ...(this.#pluginRanges && { [loopbackSetting('all')]: '1' }),
      ...filtered,
    });
    if (!present.has(filter)) {
      await this.#executor.run('modprobe', ['br_netfilter']);
      if (!(await this.sysctls.set(filtered)).has(filter))
        this.#logger.warn({}, 'the kernel lacks br_netfilter: Service traffic between pods on the same node may fail');
    }
    return present.has(pathMtu);
  }

  /** False: the kernel cannot tell pods the path MTU. */
  async #forwardIPv6(): Promise<boolean> {
    await this.#acceptRouters();
    const forwarding = '/proc/sys/net/ipv6/conf/all/forwarding';
    if ((await this.sysctls.set({ [forwarding]: '1' })).has(forwarding)) return false;
    throw new AgentError('Network', "the cluster has an IPv6 pod CIDR, but IPv6 is disabled in this node's kernel");
  }

  /**
   * A machine that forwards ignores its routers' announcements, and with them its own default route, unless it is told otherwise. Containers and
   * virtual machines are no routers: one that says so would get this machine's traffic. A `0` stays: a network manager reads them itself.
   */
  async #acceptRouters(): Promise<void> {
    const { stdout } = await this.#executor.run('sh', ['-c', 'grep -lx 1 /proc/sys/net/ipv6/conf/*/accept_ra']);
    const toOthers = stdout.split('\n').filter((path) => path && !toGuests.test(path));
    for (const path of toOthers) this.#routerSettings.add(path);
    await this.sysctls.setOnce(Object.fromEntries(toOthers.map((path) => [path, '2'])));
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
    const leads = udpLeads(this.#forwards, this.#frontends);
    const told = JSON.stringify(leads);
    if (told === this.#udpLeads) return;
    const links = await this.ip.links();
    const addresses = links.flatMap(({ addr_info = [] }) => addr_info.map(({ local }) => local));
    const machine = { addresses, podRanges: this.#podRanges().map(parseRange) };
    await forgetStaleFlows({ executor: this.#executor, logger: this.#logger }, leads, machine, this.family);
    this.#udpLeads = told;
  }
}

const hostRange = (address: string) => `${address}/${bitsOf(parseAddress(address) ?? 0)}`;
