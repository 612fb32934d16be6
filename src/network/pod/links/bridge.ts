/** The bridge for this node's pods. It holds their gateway address. */

import { formatAddress } from '../../../lib/net/addresses.ts';
import { NetworkError } from '../../errors.ts';
import { gatewayOf, macOf, type PodRange } from '../addresses/address.ts';
import { type IpTool, isUp, type Link } from '../kernel/ip-tool.ts';
import { routeAcceptSysctls } from '../kernel/neighbour-settings.ts';

export const bridgeName = 'kontiki0';

/**
 * Sysctls set to `0`. Otherwise the first pod triggers up to 2 s of duplicate address detection for the bridge's link-local
 * address, during which no pod is reachable.
 */
export const bridgeSettings = [...routeAcceptSysctls(bridgeName), `/proc/sys/net/ipv6/conf/${bridgeName}/accept_dad`];

export class Bridge {
  readonly #ip: IpTool;
  /** The bridge's interface index. */
  index = 0;

  constructor(ip: IpTool) {
    this.#ip = ip;
  }

  /**
   * Creates or adopts the bridge. `links` are the node's devices. It has a gateway in each CIDR, unless CNI plugins attach the
   * pods: then it is only the device for Service routes. Correct settings are not rewritten: even setting the same MAC flushes
   * the neighbor table and loses packets in flight.
   */
  async start(ranges: readonly PodRange[], mtu: number, links: readonly Link[], { isGateway = true } = {}): Promise<void> {
    const gateways = isGateway ? ranges.map((range) => formatAddress(gatewayOf(range))) : [];
    const mac = macOf(gatewayOf(ranges[0]!));
    const present = links.find(({ ifname }) => ifname === bridgeName);
    // The kernel gives it a link-local address.
    const addresses = present?.addr_info ?? [];
    const stale = addresses.filter(({ local }) => !gateways.includes(local) && !local.startsWith('fe80:'));
    const isRight = present?.address === mac && present.mtu === mtu && isUp(present);
    await this.#ip.batch([
      ...(present ? [] : [`link add ${bridgeName} address ${mac} type bridge`]),
      ...stale.map(({ local, prefixlen }) => `address delete ${local}/${prefixlen} dev ${bridgeName}`),
      ...(isRight ? [] : [`link set ${bridgeName} address ${mac} mtu ${mtu} up`]),
      ...gateways.flatMap((gateway, index) => {
        const { prefixBits } = ranges[index]!;
        if (addresses.some(({ local, prefixlen }) => local === gateway && prefixlen === prefixBits)) return [];
        // Skip DAD: the address is unique, and pods need it at once.
        const unchecked = gateway.includes(':') ? ' nodad' : '';
        return [`address replace ${gateway}/${prefixBits} dev ${bridgeName}${unchecked}`];
      }),
    ]);
    if (present) this.index = present.ifindex;
    else await this.find();
  }

  /** NetworkError 'Network' when it is gone. */
  async find(): Promise<void> {
    const bridge = await this.#ip.link(bridgeName);
    if (!bridge) throw new NetworkError('Network', `bridge ${bridgeName} no longer exists`);
    this.index = bridge.ifindex;
  }
}
