/** The veth pair of each pod. The caller makes one change of a pod at a time. */
import { createHash } from 'node:crypto';
import { statfsSync, statSync } from 'node:fs';
import type { Executor } from '../../../host/executor.ts';
import { changeNetwork, setInNetwork } from '../../../host/linux/executor/system-calls.ts';
import { familyOf, parseAddress } from '../../../lib/net/addresses.ts';
import type { PodRange } from '../addresses/address.ts';
import { gatewayOf, macOf } from '../addresses/address.ts';
import { IpTool, isUp, type Link } from '../kernel/ip-tool.ts';
import { podSettings } from '../kernel/neighbour-settings.ts';
import { insideMessages, outsideMessages } from '../kernel/netlink.ts';
import { type Bridge, bridgeName } from './bridge.ts';

/** The prefix of the veth devices on the node's side. */
export const devicePrefix = 'ktk';

/** The node's end of a pod's veth pair: at most 15 characters, the same for every agent. */
export function deviceOf(podUid: string): string {
  return `${devicePrefix}${createHash('sha256').update(podUid).digest('hex').slice(0, 12)}`;
}

export const podDevices = (links: readonly Link[]) =>
  links.filter(({ ifname, master }) => ifname.startsWith(devicePrefix) && master === bridgeName);

/** Whether the node's end is as `plug` leaves it. */
export const isPlugged = (link: Link | undefined, mtu: number) =>
  link?.master === bridgeName && isUp(link) && link.mtu === mtu && link.linkinfo?.info_slave_data?.hairpin !== false;

export interface Namespace {
  file: string;
  /** Detects whether the file still refers to the same namespace. Undefined: it refers to none. */
  inode: number | undefined;
}

const nsfsMagic = 0x6e73_6673;

export function namespaceAt(file: string): Namespace {
  try {
    return { file, inode: statfsSync(file).type === nsfsMagic ? statSync(file).ino : undefined };
  } catch {
    // The file has gone with its sandbox or its process.
    return { file, inode: undefined };
  }
}

export interface PodLink {
  podUid: string;
  netnsFile: string;
  /** The pod's families, and its address in each. */
  used: readonly { range: PodRange; ip: IpTool }[];
  ips: readonly string[];
}

export class PodLinks {
  readonly #executor: Executor;
  readonly #ip: IpTool;
  readonly #bridge: Bridge;

  constructor(executor: Executor, bridge: Bridge) {
    this.#executor = executor;
    this.#ip = new IpTool(executor);
    this.#bridge = bridge;
  }

  async connect({ podUid, netnsFile, used, ips }: PodLink, mtu: number): Promise<void> {
    const device = deviceOf(podUid);
    const addresses = used.map(({ range }, index) => ({ ip: parseAddress(ips[index]!) ?? 0, gateway: gatewayOf(range) }));
    const link = { device, mac: macOf(addresses[0]!.ip), mtu, addresses };
    await changeNetwork(this.#executor, insideMessages(link), netnsFile);
    // Set before the other end is up, so that no packet has been received yet.
    await this.#configure(
      netnsFile,
      ips.some((ip) => familyOf(ip) === 'IPv6'),
    );
    await changeNetwork(this.#executor, outsideMessages(device, this.#bridge.index));
  }

  /** Makes the node's end of an existing pair a port of the bridge again. */
  async plug(device: string, mtu: number): Promise<void> {
    await this.#ip.batch([`link set dev ${device} mtu ${mtu}`]);
    await changeNetwork(this.#executor, outsideMessages(device, this.#bridge.index));
  }

  async disconnect({ podUid, netnsFile }: PodLink): Promise<void> {
    await this.#ip.deleteLinks([deviceOf(podUid)]);
    if (await this.#ip.link('eth0', netnsFile)) await this.#ip.batch(['link delete dev eth0'], netnsFile);
  }

  async isConnected({ podUid, netnsFile, used, ips }: PodLink): Promise<boolean> {
    const [outside, inside, ...routes] = await Promise.all([
      this.#ip.link(deviceOf(podUid)),
      this.#ip.link('eth0', netnsFile),
      ...used.map(({ ip }) => ip.routes(['default'], netnsFile)),
    ]);
    // Carrier on the node's end means that the other end is up. For halves of different pairs one would be down.
    const hasCarrier = outside?.master === bridgeName && outside.operstate === 'UP' && inside?.operstate === 'UP';
    const present = new Set((inside?.addr_info ?? []).map(({ local }) => local));
    return hasCarrier && routes.every((list) => list.length > 0) && ips.every((ip) => present.has(ip));
  }

  /**
   * Updates a running pod to the current settings without breaking its connections. Neighbors with different MTUs would lose each
   * other's large packets.
   */
  async renew({ ifname, mtu: present }: Link, netnsFile: string, mtu: number, hasIpv6: boolean): Promise<void> {
    await this.#configure(netnsFile, hasIpv6);
    if (present === mtu) return;
    await this.#ip.batch([`link set dev ${ifname} mtu ${mtu}`]);
    await this.#ip.batch([`link set dev eth0 mtu ${mtu}`], netnsFile);
  }

  /** Without IPv6 the node has no rules for it, so a link-local address would let the pod and its neighbors pass their policies. */
  async #configure(netnsFile: string, hasIpv6: boolean): Promise<void> {
    await setInNetwork(this.#executor, netnsFile, '0', podSettings);
    if (!hasIpv6) await setInNetwork(this.#executor, netnsFile, '1', ['/proc/sys/net/ipv6/conf/eth0/disable_ipv6']);
  }
}
