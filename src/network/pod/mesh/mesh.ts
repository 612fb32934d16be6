/**
 * WireGuard between nodes: when it runs, each peer's endpoint, and the path of its pod traffic (docs/adr/0047). The caller makes
 * one change at a time, and runs the changes that probes cause through `commit`.
 */

import type { Server } from 'node:net';
import type { Executor } from '../../../host/executor.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { allOrFirstError } from '../../../lib/async/promises.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { familyOf, formatAddress, hostPort, parseAddress } from '../../../lib/net/addresses.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { type PodPath, podPath } from '../../../machinery/network/pod-paths.ts';
import { autoWireguardPort, type MeshIdentity, wireguardPort } from '../../../machinery/network/tunnel-ports.ts';
import { type PodRange, parseRange } from '../addresses/address.ts';
import { IpTool, type Link } from '../kernel/ip-tool.ts';
import type { Peer } from '../routes/tunnel.ts';
import { type Uplink, uplinkOf } from '../routes/uplink.ts';
import type { NodePeer, PodRoutes } from '../types.ts';
import { MeshLinks, type MeshPath, probesToDecide } from './mesh-links.ts';
import { probe, probeAddressOf, probeTimeoutMs, serveReports } from './mesh-probes.ts';
import type { PathHistory } from './path-history.ts';
import { type PathScope, scopeOf } from './path-scope.ts';
import { type PresentPeer, WireGuard, type WireGuardPeer } from './wireguard.ts';

/** The time from one round of probes to the next while all links respond. Otherwise rounds follow each other at the probes' timeout. */
const steadyRoundMs = 5_000;

export interface MeshOptions {
  executor: Executor;
  dataDir: string;
  logger: Logger;
  clock: Clock;
  mode: PodRoutes;
  externalIp: string | undefined;
  history: PathHistory;
  /** The administrator accepts plain text wherever WireGuard does not work. */
  allowsUnencrypted: boolean;
  /** Runs `change` in the caller's queue, then sets the routes from `routeTo`. */
  commit(change: () => Promise<void>): Promise<void>;
}

export interface MeshNode {
  nodeIp: string;
  ranges: readonly PodRange[];
  /** The MTU of the WireGuard device. */
  mtu: number;
}

export class Mesh {
  readonly #options: MeshOptions;
  readonly #ip: IpTool;
  readonly #wireguard: WireGuard;
  readonly #port: number;
  readonly #rounds: RepeatingTask;
  #node: MeshNode = { nodeIp: '', ranges: [], mtu: 0 };
  #uplink: Uplink | undefined;
  /** The other nodes; undefined until they are known. */
  #peers: readonly NodePeer[] | undefined;
  /** The WireGuard peers, by key. */
  #members = new Map<string, NodePeer>();
  #keysByProbeAddress = new Map<string, string>();
  /** Undefined while WireGuard is not in use. */
  #links: MeshLinks | undefined;
  #server: Server | undefined;
  #present: ReadonlyMap<string, PresentPeer> = new Map();
  /** The endpoint that was last set for each peer whose link is down. */
  #tried: ReadonlyMap<string, string | undefined> = new Map();
  /** The nodes whose path became encrypted since the last `repair`. Their last packets may still come through VXLAN. */
  readonly #switching = new Set<string>();
  #applied = '';
  #roundStartMs = 0;
  /** Why WireGuard does not run although the nodes are in several networks. */
  problem: string | undefined;

  constructor(options: MeshOptions) {
    const { executor, dataDir, logger, clock, mode } = options;
    this.#options = options;
    this.#ip = new IpTool(executor);
    this.#wireguard = new WireGuard({ ip: this.#ip, executor, dataDir, logger });
    this.#port = mode === 'wireguard' ? wireguardPort : autoWireguardPort;
    this.#rounds = new RepeatingTask({
      health: new LoopHealth('paths to other nodes', logger),
      clock,
      intervalMs: () =>
        Math.max(0, this.#roundStartMs + (this.#links?.areAllLinksUp ? steadyRoundMs : probeTimeoutMs) - clock.monotonicMs()),
      run: (signal) => this.#measure(signal),
      onError: (error) => logger.warn({ error }, 'failed to update the paths to other nodes; retrying'),
    });
  }

  get device(): string {
    return this.#wireguard.device;
  }

  /** Undefined while WireGuard is not in use. */
  get identity(): MeshIdentity | undefined {
    const { publicKey } = this.#wireguard;
    return this.#links && publicKey ? { publicKey, port: this.#port } : undefined;
  }

  /** Adopts or restores the device, also at a restart of the agent. `links` are the node's devices. */
  async start(node: MeshNode, links: readonly Link[]): Promise<void> {
    this.#node = node;
    this.#uplink = uplinkOf(links, node.nodeIp) ?? this.#uplink;
    const exists = links.some(({ ifname }) => ifname === this.device);
    if (this.#options.mode === 'tunnel') await this.#wireguard.stop(links);
    else if (this.#options.mode === 'wireguard' || this.#links || (exists && !this.#peers)) await this.#startDevice(links);
    if (this.#peers) await this.#apply();
  }

  /** Fills in a migrated history with the paths as they are. After a reboot, only the annotation of `own` still shows them. */
  async inheritPaths(peers: readonly NodePeer[], own: Pick<Node, 'metadata'> | undefined): Promise<void> {
    const { history } = this.#options;
    const routed = this.#links ? await this.#routedRanges() : new Set();
    for (const peer of peers) {
      const published = (own && podPath(own, peer.nodeName)) ?? '';
      if (routed.has(peer.podCidr.split(',')[0]!) || /^(wireguard|relay:)/.test(published)) history.addEncrypted(peer);
    }

    history.inherit(peers.filter((peer) => this.#scopeOf(peer).isPublic && !history.wasEncrypted(peer)));
    await this.#saveHistory();
  }

  /** `route` sets the routes that `routeTo` names. It runs while both the old and the new paths work. */
  async setPeers(peers: readonly NodePeer[], route: () => Promise<void>): Promise<void> {
    this.#peers = peers;
    const isWanted = this.#isWanted(peers);
    if (isWanted && !this.#links && !this.problem) await this.#startDevice(await this.#ip.links());
    const isEnding = !isWanted && this.#links !== undefined;
    if (!isWanted) this.#stopMeasuring();
    await this.#takeMembers();
    await route();
    if (isEnding) await this.#wireguard.stop(await this.#ip.links());
  }

  /** Tries again after a problem, and corrects the device's peers, whose changes send no notification. */
  async repair(route: () => Promise<void>): Promise<void> {
    if (!this.#peers) return;
    this.#switching.clear();
    if (this.problem) await this.#startDevice(await this.#ip.links());
    await this.setPeers(this.#peers, route);
  }

  async stop(links: readonly Link[]): Promise<void> {
    this.#stopMeasuring();
    this.#peers = undefined;
    await this.#wireguard.stop(links);
  }

  /** Empty: through the tunnel. */
  routeTo(peer: NodePeer): Omit<Peer, keyof NodePeer> {
    const path = this.#pathTo(peer);
    if (path.type === 'vxlan') return {};
    if (!this.#mustEncrypt(peer)) return { device: this.device, probesTunnel: path.type === 'none' };

    const { isPublic } = this.#scopeOf(peer);
    return {
      ...(!this.isBlocked(peer) && { device: this.device }),
      forbidsTunnel: true,
      forbidsDirectRoute: isPublic,
      dropsTunnelPackets: isPublic && !this.#switching.has(peer.nodeName),
    };
  }

  /** The path must be encrypted, but one of the two nodes runs no WireGuard. */
  isBlocked(peer: NodePeer): boolean {
    return !this.#isConfigured(peer) && !this.#links?.has(this.#keyOf(peer) ?? '') && this.#mustEncrypt(peer);
  }

  /** The path is public and unencrypted, and no setting allows that. */
  isExposed(peer: NodePeer): boolean {
    return !this.#options.allowsUnencrypted && this.#scopeOf(peer).isPublic && !this.#mustEncrypt(peer);
  }

  describe(peer: NodePeer): PodPath {
    const path = this.#pathTo(peer);
    if (path.type === 'relay') return `relay:${this.#members.get(path.via)?.nodeName}`;
    return this.#links?.isCutOff(this.#keyOf(peer) ?? '') ? 'none' : path.type;
  }

  /** Whether the peer is reached at another address than its own, or only through a relay. */
  isHidden(peer: NodePeer): boolean {
    const { type } = this.#pathTo(peer);
    if (type !== 'wireguard') return type !== 'vxlan';
    const endpoint = this.#present.get(this.#keyOf(peer) ?? '')?.endpoint;
    return endpoint !== undefined && !endpoint.startsWith(hostPort(peer.nodeIp, ''));
  }

  /** Two sites can have the same subnet. They also have a node in a third network then, or different external addresses. */
  #isWanted(peers: readonly NodePeer[]): boolean {
    const { mode } = this.#options;
    if (mode !== 'auto') return mode === 'wireguard';

    const scopes = peers.map((peer) => this.#scopeOf(peer));
    if (scopes.some(({ isPublic }) => isPublic)) return true;
    return this.#uplink ? scopes.some(({ isRemote }) => isRemote) : this.#links !== undefined;
  }

  #scopeOf(peer: NodePeer): PathScope {
    return scopeOf({ nodeIp: this.#node.nodeIp, externalIp: this.#options.externalIp }, peer, this.#uplink);
  }

  #mustEncrypt(peer: NodePeer): boolean {
    const { history, allowsUnencrypted } = this.#options;
    if (this.#isConfigured(peer)) return true;
    if (allowsUnencrypted) return false;

    const { isRemote, isPublic } = this.#scopeOf(peer);
    if (isPublic && !history.isInherited(peer)) return true;

    // Within a subnet, a node may stop WireGuard: after a change of `podRoutes`, a rollback, or when the last remote node has left.
    const isOffered = (this.#links ?? this.problem) !== undefined && this.#keyOf(peer) !== undefined;
    return history.wasEncrypted(peer) && (isRemote || isOffered);
  }

  #rememberEncrypted(links: MeshLinks): void {
    const { history } = this.#options;
    for (const [key, peer] of this.#members) {
      if (!links.isUp(key) && links.pathTo(key)?.type !== 'relay') continue;

      if (!this.#mustEncrypt(peer)) this.#switching.add(peer.nodeName);
      history.addEncrypted(peer);
      if (this.#mustEncrypt(peer)) links.requireEncryption(key);
    }
  }

  /** A full disk must not cut pods off. */
  async #saveHistory(): Promise<void> {
    const { history, logger } = this.#options;
    await history.save().catch((error: unknown) => logger.warn({ error }, 'failed to store which paths are encrypted; retrying'));
  }

  /** Both nodes have `podRoutes: wireguard`. */
  #isConfigured({ publicKey }: NodePeer): boolean {
    return this.#options.mode === 'wireguard' && publicKey !== undefined;
  }

  #keyOf(peer: NodePeer): string | undefined {
    return this.#isConfigured(peer) ? peer.publicKey : peer.mesh?.publicKey;
  }

  /** A peer that has published no mesh identity is not probed. */
  #pathTo(peer: NodePeer): MeshPath {
    if (this.isBlocked(peer)) return { type: 'none' };
    return this.#links?.pathTo(this.#keyOf(peer) ?? '') ?? { type: this.#isConfigured(peer) ? 'wireguard' : 'vxlan' };
  }

  async #startDevice(links: readonly Link[]): Promise<void> {
    const { mode, logger } = this.#options;
    try {
      const publicKey = await this.#wireguard.start({ ...this.#node, port: this.#port }, links);
      this.#links ??= new MeshLinks(publicKey);
      this.problem = undefined;
    } catch (error) {
      // A device that has worked is tried again by the caller.
      if (mode === 'wireguard' || this.#links) throw error;
      const problem = `the nodes are in several networks or a public one, and ${errorMessage(error)}. Paths that must be encrypted are down, and the others use VXLAN`;
      if (problem !== this.problem) logger.warn({ code: 'WireGuardUnavailable' }, problem);
      this.problem = problem;
      await this.#wireguard.stop(await this.#ip.links());
    }
  }

  #stopMeasuring(): void {
    // Not awaited: a round may be waiting in the caller's queue.
    void this.#rounds.stop();
    this.#server?.close();
    this.#server = undefined;
    this.#links = undefined;
    this.problem = undefined;
  }

  async #takeMembers(): Promise<void> {
    const links = this.#links;
    if (!links) return;
    const keyed = (this.#peers ?? []).map((peer) => [this.#keyOf(peer), peer] as const);
    this.#members = new Map(keyed.flatMap(([key, peer]) => (key === undefined ? [] : [[key, peer]])));
    const measured = [...this.#members].filter(([, { mesh }]) => mesh);
    this.#keysByProbeAddress = new Map(measured.map(([key]) => [probeAddressOf(key), key]));
    const hasNew = measured.some(([key]) => !links.has(key));
    const pathInKernel = hasNew ? await this.#pathsInKernel() : undefined;
    links.setPeers(
      measured.map(([key, peer]) => ({
        key,
        isRequired: this.#mustEncrypt(peer),
        path: pathInKernel?.(key, peer) ?? this.#pathTo(peer),
      })),
    );
    await this.#apply();
    if (measured.length === 0) return;
    this.#rounds.start();
    if (hasNew) this.#rounds.now();
    await this.#serve();
  }

  async #routedRanges(): Promise<Set<string>> {
    const ip = new IpTool(this.#options.executor, familyOf(this.#node.ranges[0]!.cidr));
    return new Set((await ip.routes(['dev', this.device])).map(({ dst }) => dst));
  }

  /** The paths that the previous agent has left. */
  async #pathsInKernel(): Promise<(key: string, peer: NodePeer) => MeshPath> {
    const routed = await this.#routedRanges();
    const owners = new Map(
      [...(await this.#wireguard.peers())].flatMap(([key, { ranges }]) => ranges.map((range) => [range, key])),
    );
    return (key, { podCidr }) => {
      const range = podCidr.split(',')[0]!;
      const via = owners.get(range) ?? key;
      if (via !== key) return { type: 'relay', via };
      return { type: routed.has(range) ? 'wireguard' : 'vxlan' };
    };
  }

  async #serve(): Promise<void> {
    if (this.#server || !this.identity) return;
    try {
      this.#server = await serveReports(probeAddressOf(this.identity.publicKey), (caller) => {
        const key = this.#keysByProbeAddress.get(caller);
        if (key === undefined || !this.#links) return undefined;
        this.#links.heardFrom(key);
        // The peer changes to this link now, and drops what still comes through a relay.
        this.#commitChanges().catch((error: unknown) =>
          this.#options.logger.warn({ error }, 'failed to update the path to a node'),
        );
        return this.#links.report;
      });
    } catch (error) {
      this.#options.logger.warn({ error }, 'failed to listen for path probes, so this node cannot be a relay');
    }
  }

  async #measure(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const [links, own] = [this.#links, this.identity];
    this.#roundStartMs = clock.monotonicMs();
    if (!links || !own) return;
    const tunnelAddress = (cidr: string) => formatAddress(parseRange(cidr.split(',')[0]!).first);
    const probes = links.nextRound().map(async ({ key, alsoVxlan }) => {
      const { podCidr } = this.#members.get(key)!;
      const throughVxlan = alsoVxlan && probe(tunnelAddress(this.#node.ranges[0]!.cidr), tunnelAddress(podCidr), clock, signal);
      links.record(key, await probe(probeAddressOf(own.publicKey), probeAddressOf(key), clock, signal));
      if (throughVxlan) links.recordVxlan(key, (await throughVxlan) !== undefined);
      if (!signal.aborted) await this.#commitChanges();
    });
    await allOrFirstError(probes);
  }

  async #commitChanges(): Promise<void> {
    this.#links?.choose();
    if (this.#state() === this.#applied) return;
    // At once: other changes in the caller's queue already see the new paths.
    if (this.#links) this.#rememberEncrypted(this.#links);
    try {
      await this.#options.commit(async () => {
        if (this.#state() !== this.#applied) await this.#apply();
      });
    } catch (error) {
      // The next probe tries again.
      this.#applied = '';
      throw error;
    }
  }

  /** Differs whenever the device or the routes must change. */
  #state(): string {
    return JSON.stringify(
      [...this.#members].map(([key, peer]) => [
        this.#links?.pathTo(key),
        this.#links?.isUp(key),
        this.#links?.isCutOff(key),
        this.#endpointToTry(key, peer),
      ]),
    );
  }

  /** The peer's addresses in the order in which they are tried. */
  #endpointsOf(peer: NodePeer): string[] {
    const { nodeIp, externalIp, mesh } = peer;
    const addresses = this.#uplink?.hasInSubnet(nodeIp) ? [nodeIp, externalIp] : [externalIp, nodeIp];
    return addresses
      .filter((address): address is string => address !== this.#node.nodeIp && parseAddress(address ?? '') !== undefined)
      .map((address) => hostPort(address, this.#isConfigured(peer) ? wireguardPort : (mesh?.port ?? wireguardPort)));
  }

  /** Undefined while the link is up: WireGuard then follows the address from which the peer's packets come. */
  #endpointToTry(key: string, peer: NodePeer): string | undefined {
    const attempt = Math.floor((this.#links?.missesOf(key) ?? 0) / probesToDecide);
    if (attempt === 0) return undefined;
    const endpoints = this.#endpointsOf(peer);
    return endpoints[attempt % endpoints.length];
  }

  async #apply(): Promise<void> {
    if (!this.#links) return;
    this.#rememberEncrypted(this.#links);
    const state = this.#state();
    const owned = Map.groupBy(this.#members, ([key, peer]) => {
      const path = this.#pathTo(peer);
      return path.type === 'relay' ? path.via : key;
    });
    const retries = new Map<string, string | undefined>();
    const peers = [...this.#members].map(([key, peer]): WireGuardPeer => {
      const retry = this.#endpointToTry(key, peer);
      retries.set(key, retry);
      const ranges = (owned.get(key) ?? []).flatMap(([, { podCidr }]) => podCidr.split(','));
      return {
        publicKey: key,
        endpoint: retry ?? this.#endpointsOf(peer)[0],
        resetsEndpoint: retry !== undefined && retry !== this.#tried.get(key),
        ranges: [...ranges, ...(peer.mesh ? [`${probeAddressOf(key)}/32`] : [])],
      };
    });
    this.#present = await this.#wireguard.setPeers(peers);
    this.#tried = retries;
    this.#applied = state;
    await this.#saveHistory();
  }
}
