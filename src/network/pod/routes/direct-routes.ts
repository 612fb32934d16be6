/**
 * Routes to other nodes' pods that bypass the tunnel: through the WireGuard device, or directly within a subnet. Some clouds drop
 * packets with unknown addresses, so a route is used only while the peer responds to probes between pod network addresses. Adopts the
 * routes of an earlier agent.
 */

import type { Executor } from '../../../host/executor.ts';
import { directRouteMetric as metric } from '../../../host/interfaces.ts';
import { namedArguments, perlProgram } from '../../../host/linux/perl/programs.ts';
import { socketAddress } from '../../../host/linux/socket-address.ts';
import { releasedLogFields } from '../../../lib/logging/codecs.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { formatAddress } from '../../../lib/net/addresses.ts';
import { gatewayOf, parseRange } from '../addresses/address.ts';
import type { IpTool } from '../kernel/ip-tool.ts';
import type { Peer } from './tunnel.ts';
import { type Uplink, uplinkOf } from './uplink.ts';

/** Marks these routes and the probe packets, and is the id of the probes' routing table. */
const number = 242;
/** A neighbor that does not respond in time is reached through the tunnel until the next check. */
const responseSeconds = 1;
/** Nothing listens on the `discard` port. */
const probePort = 9;

const probeProgram = perlProgram('direct-route-probe.pl');

export class DirectRoutes {
  readonly #ip: IpTool;
  readonly #executor: Executor;
  readonly #logger: Logger;
  /** The peers' pod CIDRs that have a direct route in the kernel. */
  #applied = new Map<string, string>();
  #requested = '';
  /** The interface of the last check, if all neighbors responded. `start` follows each change to it. */
  #working: { uplink?: Uplink } = {};

  constructor({ ip, executor, logger }: { ip: IpTool; executor: Executor; logger: Logger }) {
    this.#ip = ip;
    this.#executor = executor;
    this.#logger = logger;
  }

  /** `own` is this node. Without it the routes are removed. */
  async start(own?: Pick<Peer, 'podCidr'>): Promise<void> {
    this.#requested = '';
    this.#working = {};
    const routes = await this.#ip.routes(['proto', String(number)]);
    const source = own && sourceOf(own);
    // A route with another source is corrected in place, so that no packet is lost.
    const old = routes.filter(({ prefsrc }) => source && prefsrc !== source);
    await this.#ip.batch(
      old.map(({ dst, gateway, dev }) => `route replace ${dst} ${gateway ? `via ${gateway} ` : ''}dev ${dev} ${kindOf(source!)}`),
    );
    this.#applied = new Map(routes.map(({ dst, gateway, dev }) => [dst, gateway ?? dev]));
  }

  /** Whether the peer's pods are reached without the tunnel. */
  has({ podCidr, nodeIp, device }: Peer): boolean {
    return this.#applied.get(podCidr) === (device ?? nodeIp);
  }

  /** The peers that respond without the tunnel; undefined while the interface is down. Takes up to two seconds. */
  async find(peers: readonly Peer[], own: Peer): Promise<Peer[] | undefined> {
    // Listing the interfaces, one for each pod, costs more than the check.
    const working = this.#working;
    const known = working.uplink;
    delete working.uplink;
    const device = known ?? uplinkOf(await this.#ip.links(), own.nodeIp);
    if (!device?.hasCarrier) return undefined;
    const near = device.hasNeighbours ? peers.filter(({ nodeIp }) => device.hasInSubnet(nodeIp)) : [];
    const found = await this.#responding(near, own, device);
    if (found.length === near.length) working.uplink = device;
    // The link may have gone down a moment ago.
    return known && !working.uplink ? this.find(peers, own) : found;
  }

  async #responding(near: readonly Peer[], own: Peer, device: Uplink): Promise<Peer[]> {
    if (near.length === 0) return [];
    const from = tunnelAddress(own);
    const routes = near.map(
      (peer) => `route replace ${tunnelAddress(peer)} via ${peer.nodeIp} dev ${device.name} src ${from} table ${number}`,
    );
    if (routes.join() !== this.#requested) {
      // Set first: `start` may clear it meanwhile.
      this.#requested = routes.join();
      try {
        await this.#removeProbeRoutes();
        const rule = ['pref', number, 'fwmark', number, 'lookup', number].map(String);
        await this.#executor.check('ip', [this.#ip.family, 'rule', 'add', ...rule]);
        await this.#ip.batch(routes);
      } catch (error) {
        this.#requested = '';
        throw error;
      }
    }
    const targetOf = (peer: Peer) => socketAddress(tunnelAddress(peer), probePort);
    const args = namedArguments({ mark: number, seconds: responseSeconds, source: socketAddress(from, 0) }, near.map(targetOf));
    const responses = new Set((await this.#executor.check('perl', [probeProgram, ...args])).split('\n'));
    return near.filter((peer) => responses.has(targetOf(peer)));
  }

  /** Must be called before the tunnel gives up its routes to these peers. Returns the devices of new routes. */
  async add(peers: readonly Peer[], own: Peer): Promise<readonly string[]> {
    const added = peers.filter((peer) => !this.has(peer));
    if (added.length === 0) return [];
    const near = uplinkOf(await this.#ip.links(), own.nodeIp)?.name;
    const how = kindOf(sourceOf(own));
    await this.#ip.batch(
      added.map(({ podCidr, nodeIp, device }) =>
        device ? `route replace ${podCidr} dev ${device} ${how}` : `route replace ${podCidr} via ${nodeIp} dev ${near} ${how}`,
      ),
    );
    for (const { podCidr, nodeIp, device } of added) this.#applied.set(podCidr, device ?? nodeIp);
    this.#logger.info(
      releasedLogFields({ nodes: added.map(({ nodeName }) => nodeName) }),
      'using direct routes instead of the tunnel for pods on these nodes',
    );
    return [...new Set(added.flatMap(({ device = near }) => device ?? []))];
  }

  /** Must be called after the tunnel has routes to the peers that are not among these. */
  async keep(peers: readonly Peer[]): Promise<void> {
    const kept = new Set(peers.map(({ podCidr }) => podCidr));
    const gone = [...this.#applied.keys()].filter((podCidr) => !kept.has(podCidr));
    await this.#ip.batch(gone.map((podCidr) => `route delete ${podCidr} proto ${number} metric ${metric}`));
    for (const podCidr of gone) this.#applied.delete(podCidr);
  }

  async stop(): Promise<void> {
    await this.start();
    await this.keep([]);
    await this.#removeProbeRoutes();
  }

  async #removeProbeRoutes(): Promise<void> {
    // Neither exists on the first call.
    await this.#executor.run('ip', [this.#ip.family, 'rule', 'delete', 'pref', String(number)]);
    await this.#executor.run('ip', [this.#ip.family, 'route', 'flush', 'table', String(number)]);
  }
}

/** Pods see this node by its pod network address, as they do through the tunnel. */
const sourceOf = ({ podCidr }: Pick<Peer, 'podCidr'>) => formatAddress(gatewayOf(parseRange(podCidr)));
const kindOf = (source: string) => `src ${source} metric ${metric} proto ${number}`;
const tunnelAddress = ({ podCidr }: Peer) => formatAddress(parseRange(podCidr).first);
