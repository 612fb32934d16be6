/**
 * The node's pod network: a bridge with the gateway addresses of its pod CIDRs, a veth pair per pod, and family-network.ts for
 * each IP family. All devices are in the agent's network namespace. An earlier agent's devices are adopted, so pods do not notice
 * a restart.
 */

import type { Executor } from '../../host/executor.ts';
import { attempts } from '../../lib/async/attempts.ts';
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Family, families, familyOf, parseAddress } from '../../lib/net/addresses.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { formatPodPaths, podPathsAnnotation } from '../../machinery/network/pod-paths.ts';
import { formatMeshIdentity, meshAnnotation, vxlanPort, wireguardPort } from '../../machinery/network/tunnel-ports.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { NetworkError } from '../errors.ts';
import { macOf, type PodRange, parseRange } from './addresses/address.ts';
import { FamilyNetwork } from './family-network.ts';
import { IpTool, type Link } from './kernel/ip-tool.ts';
import type { KernelChange } from './kernel/kernel-watch.ts';
import { routeAcceptSysctls } from './kernel/neighbour-settings.ts';
import { Bridge, bridgeName, bridgeSettings } from './links/bridge.ts';
import { deviceOf, isPlugged, type Namespace, namespaceAt, PodLinks, podDevices } from './links/pod-links.ts';
import { HiddenNodes } from './mesh/hidden-nodes.ts';
import { Mesh } from './mesh/mesh.ts';
import { PathHistory } from './mesh/path-history.ts';
import { wireguardBytes } from './mesh/wireguard.ts';
import { tunnelBytes, tunnelNames } from './routes/tunnel.ts';
import { uplinkOf } from './routes/uplink.ts';
import { resetConnections } from './services/connection-reset.ts';
import type {
  ClientFilter,
  DnsListener,
  HostPortForward,
  NodePeer,
  PodIsolation,
  PodNetwork,
  PodNetworkSetup,
  PodRoutes,
  ServiceFrontend,
} from './types.ts';

export interface PodNetworkOptions {
  dataDir: string;
  executor: Executor;
  logger: Logger;
  /** Path MTU to the other nodes. 0 or unset: the MTU of this node's interface. */
  underlayMtu?: number;
  /** The address at which other networks reach this node. */
  externalIp?: string | undefined;
  /** How packets are routed to pods on other nodes. Default: 'tunnel'. */
  podRoutes?: PodRoutes | undefined;
  /** `agent.allowUnencryptedPodTraffic` */
  allowsUnencrypted?: boolean | undefined;
  /**
   * If set, CNI plugins attach the pods, with addresses in these CIDRs, and this network handles only Services, host ports, DNS
   * and NetworkPolicies.
   */
  pluginRanges?: readonly string[] | undefined;
}

const ethernetMtu = 1_500;
/** A device with less loses its IPv6 addresses. The tunnels fragment what is then too large, as over Tailscale. */
const ipv6MtuMin = 1_280;

export function createPodNetwork(options: PodNetworkOptions): PodNetwork {
  return new NodePodNetwork(options);
}

/** The latest settings, replayed for an IP family that is added later. */
interface Settings {
  peers?: readonly NodePeer[];
  clientFilters?: Record<Family, ClientFilter>;
  forwards?: readonly HostPortForward[];
  services?: { frontends: readonly ServiceFrontend[]; ranges: readonly string[] };
  isolations?: readonly PodIsolation[];
  dnsAddresses?: readonly string[];
  dnsListeners?: readonly DnsListener[];
}

class NodePodNetwork implements PodNetwork {
  readonly #executor: Executor;
  readonly #logger: Logger;
  readonly #underlayMtu: number;
  readonly #ip: IpTool;
  readonly #bridge: Bridge;
  readonly #links: PodLinks;
  /** The network namespace of each connected pod, by uid. */
  readonly #pods = new Map<string, Namespace>();
  readonly #mesh: Mesh;
  readonly #history: PathHistory;
  readonly #hidden = new HiddenNodes();
  readonly #pathListeners: ((problem: string | undefined) => void)[] = [];
  readonly #encrypts: boolean;
  readonly #connects: boolean;
  readonly #all: ReadonlyMap<Family, FamilyNetwork>;
  /** The started families, in the order of the node's pod CIDRs. */
  #families: readonly FamilyNetwork[] = [];
  /** The MTU of pod devices and of the devices that carry their traffic. */
  #mtu = ethernetMtu - tunnelBytes.IPv4;
  #meshMtu = 0;
  /** The peers and their routes, as the families have them. */
  #routed = '';
  /** Empty until the peers are known, so that a restart of the agent changes no path. */
  annotations: Readonly<Record<string, string | undefined>> = {};
  #settings: Settings = {};
  #nodeIp = '';
  /** The queued check of direct routes. */
  #nextCheck: Promise<void> | undefined;
  /** Serializes node-wide changes, and the changes of each pod. */
  readonly #serializer = new KeyedMutex();

  constructor(options: PodNetworkOptions) {
    const { dataDir, executor, logger, underlayMtu = 0, podRoutes = 'tunnel', externalIp, pluginRanges } = options;
    this.#executor = executor;
    this.#logger = logger;
    this.#underlayMtu = underlayMtu;
    this.#ip = new IpTool(executor);
    this.#bridge = new Bridge(this.#ip);
    this.#links = new PodLinks(executor, this.#bridge);
    this.#connects = pluginRanges === undefined;
    this.#encrypts = podRoutes === 'wireguard' && this.#connects;
    const commit = (change: () => Promise<void>) =>
      this.#serializer.run('node', async () => {
        if (this.#families.length === 0) return;
        await change();
        await this.#route();
      });
    const mode = this.#connects ? podRoutes : 'tunnel';
    this.#history = new PathHistory(dataDir);
    const encryption = { history: this.#history, allowsUnencrypted: mode === 'tunnel' || options.allowsUnencrypted === true };
    this.#mesh = new Mesh({ executor, dataDir, logger, clock: systemClock, mode, externalIp, commit, ...encryption });
    const common = { dataDir, executor, logger, direct: podRoutes === 'auto', pluginRanges };
    this.#all = new Map(families.map((family) => [family, new FamilyNetwork({ ...common, family })]));
  }

  async start(podCidr: string, nodeIp: string): Promise<void> {
    await this.#serializer.run('node', async () => {
      const ranges = podCidr.split(',').map(parseRange);
      if (parseAddress(nodeIp) === undefined) throw new NetworkError('Network', `not an IP address: ${nodeIp}`, { nodeIp });
      const started = ranges.map((range) => this.#all.get(familyOf(range.cidr))!);
      // The rules that guard the tunnel are in the table of the family that carries it.
      if (!started.some(({ family }) => family === familyOf(nodeIp))) {
        const message = `in a single-stack cluster, nodeIp must be of the same IP family as the pod CIDR: ${nodeIp}`;
        throw new NetworkError('Network', message, { nodeIp, podCidr });
      }
      if (!this.#connects) await this.#refuseOwnPods();
      await this.#history.open();
      for (const [index, family] of started.entries()) await family.allocator.open(ranges[index]!, nodeIp);
      this.#nodeIp = nodeIp;
      const links = await this.#ip.links();
      const underlayMtu = this.#underlayMtu || uplinkOf(links, nodeIp)?.mtu || ethernetMtu;
      const mtuMin = started.some(({ family }) => family === 'IPv6') ? ipv6MtuMin : 0;
      // Where WireGuard starts by itself, pods keep their MTU and learn that of the path.
      this.#meshMtu = Math.max(mtuMin, underlayMtu - wireguardBytes);
      this.#mtu = this.#encrypts ? this.#meshMtu : Math.max(mtuMin, underlayMtu - tunnelBytes[familyOf(nodeIp)]);
      await this.#startMesh(ranges, links);
      await this.#bridge.start(ranges, this.#mtu, links, { isGateway: this.#connects });
      for (const [index, family] of started.entries()) {
        // The second IP family was added; the first keeps running.
        if (this.#families.includes(family) && family.range.cidr === ranges[index]!.cidr) continue;
        // After a reboot, pods may run before the peers are known.
        await family.blackholes.add(this.#history.encryptedCidrs.filter((cidr) => isOf(family, cidr)));
        await family.start(ranges[index]!, nodeIp, this.#mtu, links);
        if (!this.#families.includes(family)) await this.#bringUpToDate(family);
      }
      // Most nodes have only one of these devices.
      const tunnels = [...Object.values(tunnelNames), this.#mesh.device];
      started[0]!.sysctls.keep([...bridgeSettings, ...(this.#connects ? tunnels.flatMap(routeAcceptSysctls) : [])], '0');
      const meshSetting = (name: string) => [`/proc/sys/net/ipv4/conf/${this.#mesh.device}/${name}`];
      // Loose: a peer may send by WireGuard while this node still responds by VXLAN. A relay sends packets back through the same device.
      started[0]!.sysctls.keep(meshSetting('rp_filter'), '2');
      started[0]!.sysctls.keep(meshSetting('send_redirects'), '0');
      for (const { sysctls } of started) await sysctls.reapply();
      this.#routed = '';
      this.#families = started;
    });
  }

  get families(): readonly Family[] {
    return this.#families.map(({ family }) => family);
  }

  get sysctls(): readonly string[] {
    return this.#families.flatMap(({ forwarding }) => forwarding.paths);
  }

  get publicKey(): string | undefined {
    return this.#encrypts ? this.#mesh.identity?.publicKey : undefined;
  }

  get tunnelPorts(): readonly number[] {
    const port = this.#encrypts ? wireguardPort : this.#mesh.identity?.port;
    return this.#connects ? [vxlanPort, ...(port ? [port] : [])] : [];
  }

  onPaths(listener: (problem: string | undefined) => void): void {
    this.#pathListeners.push(listener);
  }

  async setPeers(all: readonly NodePeer[], node?: Pick<Node, 'metadata'>): Promise<void> {
    await this.#serializer.run('node', async () => {
      // Not by its IP address: nodes of two sites may have the same.
      const own = this.#started()[0]!.range.cidr;
      const peers = all.filter(({ podCidr }) => !podCidr.split(',').includes(own));
      if (this.#history.isUpgrading) await this.#mesh.inheritPaths(peers, node);
      this.#settings.peers = peers;
      await this.#mesh.setPeers(peers, () => this.#route());
    });
    await this.#findDirect();
  }

  async attach(podUid: string, netnsFile: string): Promise<PodNetworkSetup> {
    return this.#serializer.run(podUid, async () => {
      const setup = await this.#attach(podUid, netnsFile);
      this.#pods.set(podUid, namespaceAt(netnsFile));
      return setup;
    });
  }

  async detach(podUid: string): Promise<void> {
    await this.#serializer.run(podUid, async () => {
      this.#pods.delete(podUid);
      await this.#ip.deleteLinks([deviceOf(podUid)]);
      for (const { allocator } of this.#families) await allocator.release(podUid);
    });
  }

  async resetConnections(podIp: string): Promise<void> {
    await this.#serializer.run('reset', () => {
      const allocator = this.#all.get(familyOf(podIp))!.allocator;
      const files = new Map([...this.#pods].map(([podUid, { file }]) => [allocator.find(podUid), file]));
      return resetConnections({ executor: this.#executor, logger: this.#logger }, podIp, (ip) => files.get(ip));
    });
  }

  async setHostPorts(all: readonly HostPortForward[]): Promise<void> {
    const forwards = all.filter(({ protocol, hostPort }) => !this.#isTunnel(protocol, hostPort));
    await this.#change({ forwards }, (family) => setHostPorts(family, forwards));
  }

  async setServices(all: readonly ServiceFrontend[], ranges: readonly string[]): Promise<void> {
    const frontends = all.filter(({ ip, protocol, port }) => ip || !this.#isTunnel(protocol, port));
    await this.#change({ services: { frontends, ranges } }, (family) =>
      setServices(family, this.#hidden.translate(frontends), ranges),
    );
  }

  async setClientFilters(clientFilters: Record<Family, ClientFilter>): Promise<void> {
    await this.#change({ clientFilters }, (family) => family.setClientFilter(clientFilters[family.family]));
  }

  async setPolicies(isolations: readonly PodIsolation[]): Promise<void> {
    await this.#change({ isolations }, (family) => setPolicies(family, isolations));
  }

  async setDnsAddresses(dnsAddresses: readonly string[]): Promise<void> {
    await this.#change({ dnsAddresses }, (family) => setDnsAddress(family, dnsAddresses));
  }

  async setDnsListeners(dnsListeners: readonly DnsListener[]): Promise<void> {
    await this.#change({ dnsListeners }, (family) => applyDnsListener(family, dnsListeners));
  }

  async repair(): Promise<void> {
    await this.#serializer.run('node', () => this.#mesh.repair(() => this.#route()));
    await this.#findDirect();
  }

  async restore(changes: ReadonlySet<KernelChange>): Promise<void> {
    const has = (...kinds: KernelChange[]) => changes.has('unknown') || kinds.some((kind) => changes.has(kind));
    await this.#serializer.run('node', async () => {
      if (this.#families.length === 0) return;
      // The table comes first: some of the sysctls are safe only with its rules.
      for (const family of this.#families) {
        const table = `table ${family.family}` as const;
        if (has(table)) await family.restoreTable(changes.has(table));
      }
      try {
        if (has('routes')) await this.#restoreRoutes();
      } finally {
        // A recreated device has the default settings, and a wrong setting may be why a route is refused.
        if (has('routes', 'sysctls')) for (const family of this.#families) await family.forwarding.repair();
      }
      if (has('routes', 'pods') && this.#pods.size > 0) await this.#restorePods();
    });
    if (!has('routes')) return;
    // Not awaited: the tunnel carries the traffic meanwhile, and the next change must not wait for a silent neighbour.
    this.#findDirect().catch((error: unknown) => this.#logger.warn({ error }, 'failed to check the direct routes'));
  }

  async adopt(pods: ReadonlyMap<string, string>): Promise<void> {
    await this.#serializer.run('node', async () => {
      const known = new Set(this.#families.flatMap(({ allocator }) => allocator.pods()));
      const gone = [...known].filter((podUid) => !pods.has(podUid));
      for (const podUid of gone) await this.detach(podUid);
      const wanted = new Map([...pods].map(([podUid, netnsFile]) => [deviceOf(podUid), netnsFile]));
      const devices = podDevices(await this.#ip.links());
      const orphans = devices.flatMap(({ ifname }) => (wanted.has(ifname) ? [] : [ifname]));
      await this.#ip.deleteLinks(orphans);
      if (gone.length + orphans.length > 0)
        this.#logger.info({ pods: gone, devices: orphans }, 'removed orphaned network interfaces and IP allocations');
      for (const [podUid, netnsFile] of pods) if (known.has(podUid)) this.#pods.set(podUid, namespaceAt(netnsFile));
      const hasIpv6 = this.#families.some(({ family }) => family === 'IPv6');
      for (const device of devices) {
        const netnsFile = wanted.get(device.ifname);
        if (!netnsFile) continue;
        await this.#links.renew(device, netnsFile, this.#mtu, hasIpv6).catch((error: unknown) => {
          this.#logger.warn({ device: device.ifname, error }, "failed to update a pod's network settings");
        });
      }
    });
  }

  async stop(): Promise<void> {
    await this.#serializer.run('node', async () => {
      this.#families = [];
      this.#pods.clear();
      const links = await this.#ip.links();
      await this.#ip.deleteLinks([...podDevices(links).map(({ ifname }) => ifname), bridgeName]);
      for (const family of this.#all.values()) await family.stop();
      await this.#mesh.stop(links);
      await this.#history.remove();
    });
  }

  /** Such a rule would capture other nodes' packets before they reach the tunnel. */
  #isTunnel(protocol: string, port: number): boolean {
    return protocol === 'udp' && this.tunnelPorts.includes(port);
  }

  /** Changes one family after the other, and remembers the change for later ones. */
  async #change(settings: Settings, change: (family: FamilyNetwork) => Promise<void>): Promise<void> {
    await this.#serializer.run('node', async () => {
      for (const family of this.#started()) await change(family);
      Object.assign(this.#settings, settings);
    });
  }

  async #bringUpToDate(family: FamilyNetwork): Promise<void> {
    const { peers, forwards, services, isolations, dnsAddresses, dnsListeners, clientFilters } = this.#settings;
    if (clientFilters) await family.setClientFilter(clientFilters[family.family]);
    if (isolations) await setPolicies(family, isolations);
    if (services) await setServices(family, this.#hidden.translate(services.frontends), services.ranges);
    if (dnsAddresses) await setDnsAddress(family, dnsAddresses);
    if (dnsListeners) await applyDnsListener(family, dnsListeners);
    if (peers) await this.#applyPeers(family, peers);
    if (forwards) await setHostPorts(family, forwards);
  }

  /** Sets the routes that the mesh has chosen. Runs in the node-wide queue. */
  async #route(): Promise<void> {
    const { peers } = this.#settings;
    if (!peers) return;
    const routes = JSON.stringify(peers.map((peer) => [peer, this.#mesh.routeTo(peer)]));
    if (routes !== this.#routed) for (const family of this.#started()) await this.#applyPeers(family, peers);
    this.#routed = routes;
    await this.#pathsChanged();
  }

  /** Updates what depends on the paths: the backends of Services, and the Node. */
  async #pathsChanged(): Promise<void> {
    const { peers = [], services } = this.#settings;
    const isDirect = (peer: NodePeer) => this.#families.some((family) => family.hasPlainRoute(peer));
    const { hidden = [], visible = [] } = Object.groupBy(peers, (peer) =>
      !isDirect(peer) && this.#mesh.isHidden(peer) ? 'hidden' : 'visible',
    );
    const reachable = [this.#nodeIp, ...visible.flatMap(({ nodeIp, nodeIps = [nodeIp] }) => nodeIps)];
    if (this.#hidden.set(hidden, reachable) && services) {
      for (const family of this.#families) await setServices(family, this.#hidden.translate(services.frontends), services.ranges);
    }
    const { identity, problem } = this.#mesh;
    const paths = new Map(peers.map((peer) => [peer.nodeName, isDirect(peer) ? 'direct' : this.#mesh.describe(peer)] as const));
    const namesOf = (some: readonly NodePeer[]) => some.map(({ nodeName }) => nodeName);
    const unencrypted = namesOf(peers.filter((peer) => this.#mesh.isExposed(peer)));
    const blocked = namesOf(peers.filter((peer) => !isDirect(peer) && this.#mesh.isBlocked(peer)));
    if (!this.#settings.peers) return;
    this.#annotate({
      [meshAnnotation]: identity && formatMeshIdentity(identity),
      [podPathsAnnotation]: this.#connects ? formatPodPaths(paths, problem, { unencrypted, blocked }) : undefined,
    });
  }

  #annotate(changes: Record<string, string | undefined>): void {
    const before = this.annotations;
    this.annotations = { ...before, ...changes };
    if (sameJson(before, this.annotations)) return;
    for (const listener of this.#pathListeners) listener(this.#mesh.problem);
  }

  #startMesh(ranges: readonly PodRange[], links: readonly Link[]): Promise<void> {
    return this.#mesh.start({ nodeIp: this.#nodeIp, ranges, mtu: this.#meshMtu }, links);
  }

  async #applyPeers(family: FamilyNetwork, peers: readonly NodePeer[]): Promise<void> {
    const peerRoutes = peers.flatMap((peer) =>
      peer.podCidr
        .split(',')
        .filter((range) => range && familyOf(range) === family.family)
        .map((range) => ({ nodeName: peer.nodeName, nodeIp: peer.nodeIp, podCidr: range, ...this.#mesh.routeTo(peer) })),
    );
    const addresses = peers.flatMap(({ nodeIp, nodeIps = [nodeIp] }) => (nodeIp === this.#nodeIp ? [] : nodeIps));
    const ofFamily = addresses.filter((address) => isOf(family, address));
    await family.setPeers(peerRoutes, ofFamily);
  }

  /** Probes in a separate queue, since a reply may take a second. */
  #findDirect(): Promise<void> {
    this.#nextCheck ??= this.#serializer.run('direct', async () => {
      this.#nextCheck = undefined;
      for (const family of this.#families) {
        const found = await family.findDirect();
        await this.#serializer.run('node', async () => {
          if (!this.#families.includes(family)) return;
          if (found) await family.useDirect(found);
          await this.#pathsChanged();
        });
      }
    });
    return this.#nextCheck;
  }

  /** Runs in the pod's queue. */
  async #attach(podUid: string, netnsFile: string): Promise<PodNetworkSetup> {
    const started = this.#started();
    const known = started[0]!.allocator.find(podUid) !== undefined;
    // A pod that runs keeps the families that it has.
    const used = known ? started.filter(({ allocator }) => allocator.find(podUid) !== undefined) : started;
    const ips = await Promise.all(used.map(({ allocator }) => allocator.claim(podUid)));
    const setup = { ip: ips[0]!, ips, mac: macOf(parseAddress(ips[0]!) ?? 0) };
    const link = { podUid, netnsFile, used, ips };
    if (known && (await this.#links.isConnected(link))) return setup;
    try {
      if (known) await this.#links.disconnect(link);
      await this.#links.connect(link, this.#mtu);
    } catch (error) {
      // An attempt that was interrupted before the address was stored may have left devices.
      this.#logger.debug({ podUid, error }, "failed to set up a pod's network; retrying from scratch");
      await this.#links.disconnect(link);
      // Another program may have recreated the bridge.
      await this.#bridge.find();
      await this.#links.connect(link, this.#mtu);
    }
    return setup;
  }

  async #restoreRoutes(): Promise<void> {
    const links = await this.#ip.links();
    const ranges = this.#families.map(({ range }) => range);
    await this.#bridge.start(ranges, this.#mtu, links, { isGateway: this.#connects });
    await this.#startMesh(ranges, links);
    for (const family of this.#families) await family.restoreRoutes(links);
  }

  async #restorePods(): Promise<void> {
    const pods = [...this.#pods.keys()];
    const links = new Map((await this.#ip.links()).map((link) => [link.ifname, link]));
    const broken = pods.filter((podUid) => !isPlugged(links.get(deviceOf(podUid)), this.#mtu));
    const { attempt, end } = attempts();
    for (const podUid of broken) {
      const restored = this.#serializer.run(podUid, async () => {
        const namespace = this.#pods.get(podUid);
        // The pair goes with its namespace. The next `attach` brings a new one.
        if (namespace?.inode === undefined || namespaceAt(namespace.file).inode !== namespace.inode) return;
        if (links.has(deviceOf(podUid))) await this.#links.plug(deviceOf(podUid), this.#mtu);
        else await this.#attach(podUid, namespace.file);
        this.#logger.info({ podUid, code: 'PodLinkRestored' }, "restored a pod's network interface");
      });
      // One pod must not keep the others cut off.
      await attempt(restored);
    }
    end();
  }

  /** Such pods would silently lose their connections. */
  async #refuseOwnPods(): Promise<void> {
    const { length } = podDevices(await this.#ip.links());
    if (length === 0) return;
    const message = `${length} pods on this node use the built-in network, but agent.network is cni`;
    throw new NetworkError('Network', `${message}: reboot the node, or set agent.network back to builtin`, { pods: length });
  }

  #started(): readonly FamilyNetwork[] {
    if (this.#families.length === 0) throw new NetworkError('Network', 'the pod network is not started');
    return this.#families;
  }
}

const isOf = (family: FamilyNetwork, text: string) => familyOf(text) === family.family;

const setHostPorts = (family: FamilyNetwork, forwards: readonly HostPortForward[]) =>
  family.setHostPorts(forwards.filter(({ podIp, hostIp }) => isOf(family, podIp) && isOf(family, hostIp ?? podIp)));

const setPolicies = (family: FamilyNetwork, isolations: readonly PodIsolation[]) =>
  family.setPolicies(isolations.filter(({ ip }) => isOf(family, ip)));

const setDnsAddress = (family: FamilyNetwork, addresses: readonly string[]) =>
  family.setDnsAddress(addresses.find((address) => isOf(family, address)));

const applyDnsListener = (family: FamilyNetwork, listeners: readonly DnsListener[]) =>
  family.setDnsListener(listeners.find(({ address }) => isOf(family, address)));

const setServices = (family: FamilyNetwork, frontends: readonly ServiceFrontend[], ranges: readonly string[]) =>
  family.setServices(
    frontends.filter(({ ip, family: named = 'IPv4' }) => (ip ? familyOf(ip) : named) === family.family),
    ranges.filter((range) => isOf(family, range)),
  );
