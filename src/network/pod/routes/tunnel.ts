/**
 * The tunnel to pods on other nodes: one VXLAN device without learning (RFC 7348; UDP 8472 like flannel and the kernel's default). Each
 * peer has exactly three fixed entries, so nothing is ever flooded: its MAC at its node's address (forwarding), its tunnel address at that
 * MAC (neighbour), and its pod range through that address (route). A peer's tunnel address is the first of its pod range, and determines
 * its MAC.
 */

import type { Logger } from '../../../lib/logging/logger.ts';
import { bitsOf, type Family, formatAddress, parseAddress } from '../../../lib/net/addresses.ts';
import { vxlanPort } from '../../../machinery/network/tunnel-ports.ts';
import { gatewayOf, macOf, type PodRange, parseRange } from '../addresses/address.ts';
import { type IpTool, isUp, type Link } from '../kernel/ip-tool.ts';

/** The device and its number (VNI) for each family of pod addresses. */
export const tunnelNames = { IPv4: 'kontiki.vx', IPv6: 'kontiki.vx6' } as const;
const numbers = { IPv4: 4242, IPv6: 4243 } as const;
/** Per-packet overhead: Ethernet, VXLAN and UDP headers, plus the underlay's IP header. */
export const tunnelBytes = { IPv4: 50, IPv6: 70 } as const;

export interface TunnelOptions {
  ip: IpTool;
  family: Family;
  logger: Logger;
}

export interface Peer {
  nodeName: string;
  nodeIp: string;
  podCidr: string;
  /** A device to use instead of the tunnel, for example WireGuard's. */
  device?: string;
  /** Keep the tunnel route to the peer's tunnel address although `device` is set, so that probes can test it. */
  probesTunnel?: boolean;
  /** Never send through the tunnel. Without `device` or a direct route, the packets are discarded. */
  forbidsTunnel?: boolean;
  forbidsDirectRoute?: boolean;
  /** Drop tunnel packets with this node's address. */
  dropsTunnelPackets?: boolean;
}

export class Tunnel {
  readonly #ip: IpTool;
  readonly #logger: Logger;
  readonly name: string;
  readonly #number: number;
  /** Pod range, or tunnel address alone, → node address, as the kernel has it; undefined if unknown. */
  #applied: Map<string, string> | undefined;
  /** The source address of the node's own packets. */
  #source = '';

  constructor({ ip, family, logger }: TunnelOptions) {
    this.name = tunnelNames[family];
    this.#number = numbers[family];
    this.#ip = ip;
    this.#logger = logger;
  }

  /**
   * Creates the device, or adopts a correct one unchanged. `fragments` allows fragmenting packets that exceed the path MTU, which
   * is slow and fails where fragments are dropped. `links` are the node's devices.
   */
  async start(
    range: PodRange,
    nodeIp: string,
    { mtu, fragments, links }: { mtu: number; fragments: boolean; links: readonly Link[] },
  ): Promise<void> {
    this.#applied = undefined;
    this.#source = formatAddress(gatewayOf(range));
    const link = links.find(({ ifname }) => ifname === this.name);
    const data = link?.linkinfo?.info_data;
    const isRight =
      link?.address === macOf(range.first) &&
      data?.id === this.#number &&
      (data?.local ?? data?.local6) === nodeIp &&
      data?.port === vxlanPort;
    if (link && !isRight) await this.#ip.deleteLinks([this.name]);
    // Skip DAD: the address is unique, and routes use it at once, which they cannot while it is tentative.
    const unchecked = bitsOf(range.first) === 128 ? ' nodad' : '';
    const own = formatAddress(range.first);
    const hasAddress = isRight && (link.addr_info ?? []).some(({ local }) => local === own);
    const splits = data?.df !== 'set';
    await this.#ip.batch([
      ...(isRight
        ? []
        : [
            `link add ${this.name} address ${macOf(range.first)} type vxlan id ${this.#number} local ${nodeIp} dstport ${vxlanPort} nolearning`,
          ]),
      ...(isRight && link.mtu === mtu && isUp(link) ? [] : [`link set ${this.name} mtu ${mtu} up`]),
      ...(isRight && splits === fragments ? [] : [`link set ${this.name} type vxlan df ${fragments ? 'unset' : 'set'}`]),
      ...(hasAddress ? [] : [`address replace ${own}/${bitsOf(range.first)} dev ${this.name}${unchecked}`]),
    ]);
    if (!isRight) this.#applied = new Map();
  }

  /** Updates the kernel to these peers, with as few commands as possible. */
  async setPeers(peers: readonly Peer[]): Promise<void> {
    const wanted = new Map<string, string>();
    for (const { nodeName, nodeIp, podCidr, device } of peers) {
      if (parseAddress(nodeIp) === undefined)
        this.#logger.warn({ nodeName, nodeIp }, 'skipping a node without a usable IP address');
      else wanted.set(device ? tunnelOf(podCidr).tunnelIp : parseRange(podCidr).cidr, nodeIp);
    }
    const applied = this.#applied ?? (await this.#readApplied());
    // If the commands fail half-way, the kernel's state is unknown.
    this.#applied = undefined;
    const gone = [...applied].filter(([cidr]) => !wanted.has(cidr));
    const changed = [...wanted].filter(([cidr, nodeIp]) => applied.get(cidr) !== nodeIp);
    const moved = changed.filter(([cidr]) => applied.has(cidr));
    await this.#ip.batch(
      gone.flatMap(([cidr]) => {
        const { tunnelIp } = tunnelOf(cidr);
        return [`route delete ${cidr} dev ${this.name}`, `neighbour delete ${tunnelIp} dev ${this.name}`];
      }),
    );
    await this.#ip.bridgeBatch([
      ...[...gone, ...moved]
        .filter(([, nodeIp]) => nodeIp !== '')
        .map(([cidr]) => `fdb delete ${tunnelOf(cidr).mac} dev ${this.name}`),
      ...changed.map(([cidr, nodeIp]) => `fdb append ${tunnelOf(cidr).mac} dev ${this.name} dst ${nodeIp} self permanent`),
    ]);
    await this.#ip.batch(
      changed.flatMap(([cidr]) => {
        const { mac, tunnelIp } = tunnelOf(cidr);
        return [`neighbour replace ${tunnelIp} lladdr ${mac} dev ${this.name} nud permanent`, ...this.#routeTo(cidr)];
      }),
    );
    this.#applied = wanted;
  }

  #routeTo(cidr: string): string[] {
    const { tunnelIp } = tunnelOf(cidr);
    const routeOptions = `dev ${this.name} src ${this.#source}`;
    if (cidr === tunnelIp) return [`route replace ${tunnelIp} ${routeOptions}`];
    const route = `route replace ${cidr} via ${tunnelIp} ${routeOptions} onlink`;
    // Most kernels reject an IPv6 gateway while its route uses another device, as the route being replaced does.
    return cidr.includes(':')
      ? [`route replace ${tunnelIp} ${routeOptions}`, route, `route delete ${tunnelIp} dev ${this.name}`]
      : [route];
  }

  async stop(): Promise<void> {
    this.#applied = undefined;
    await this.#ip.deleteLinks([this.name]);
  }

  /**
   * Reads what an earlier agent has configured. Peers with incomplete entries are removed here, so that later steps start from a known
   * state.
   */
  async #readApplied(): Promise<Map<string, string>> {
    const [routes, neighbours, entries] = await Promise.all([
      // The kernel's own routes belong to the device's addresses.
      this.#ip.routes(['dev', this.name]).then((all) => all.filter(({ protocol }) => protocol !== 'kernel')),
      this.#ip.neighbours(this.name),
      this.#ip.forwardingEntries(this.name),
    ]);
    const applied = new Map<string, string>();
    const good = { routes: new Set<string>(), neighbours: new Set<string>(), entries: new Set<string>() };
    for (const { dst: cidr, gateway } of routes) {
      if (cidr === 'default') continue;
      const { mac, tunnelIp } = tunnelOf(cidr);
      const destinations = entries.filter((entry) => entry.mac === mac);
      const nodeIp = destinations.length === 1 ? destinations[0]?.dst : undefined;
      const hasNeighbour = neighbours.some(({ dst, lladdr }) => dst === tunnelIp && lladdr === mac);
      if ((gateway ?? cidr) !== tunnelIp || !hasNeighbour || !nodeIp) continue;
      applied.set(cidr, nodeIp);
      good.routes.add(cidr);
      good.neighbours.add(tunnelIp);
      good.entries.add(mac);
    }
    // A route with another source is corrected in place, so that no packet is lost.
    const old = routes.filter(({ dst, prefsrc }) => good.routes.has(dst) && prefsrc !== this.#source);
    await this.#ip.batch([
      ...old.flatMap(({ dst }) => this.#routeTo(dst)),
      ...routes.filter(({ dst }) => !good.routes.has(dst)).map(({ dst }) => `route delete ${dst} dev ${this.name}`),
      ...neighbours.filter(({ dst }) => !good.neighbours.has(dst)).map(({ dst }) => `neighbour delete ${dst} dev ${this.name}`),
    ]);
    const orphans = entries.filter(({ mac, dst }) => dst !== undefined && !good.entries.has(mac));
    await this.#ip.bridgeBatch(orphans.map(({ mac, dst }) => `fdb delete ${mac} dev ${this.name} dst ${dst}`));
    return applied;
  }
}

function tunnelOf(cidr: string): { mac: string; tunnelIp: string } {
  const first = parseAddress(cidr.split('/')[0]!) ?? 0;
  return { mac: macOf(first), tunnelIp: formatAddress(first) };
}
