/**
 * Makes this machine answer for addresses of the load balancer pool, by ARP and NDP. The kernel answers for an address that it routes to
 * another device (arp(7), "proxy"), here the pod network's bridge: no program of the machine itself is reachable there, and packets for a
 * port without a service end as unreachable. The addresses of an earlier agent are adopted.
 */
import { canonical, familyOf } from '../../lib/addresses.ts';
import type { AddressPool } from '../../machinery/network/address-pool.ts';
import type { Executor } from '../host/types.ts';
import { bridgeName } from './bridge.ts';
import { IpTool, type Link } from './ip-tool.ts';
import { linkTo, tellNeighbours } from './neighbours.ts';

export interface AddressAnnouncerOptions {
  executor: Executor;
  pool: AddressPool;
  nodeIp: string;
}

export class AddressAnnouncer {
  readonly #options: AddressAnnouncerOptions;
  readonly #ip: IpTool;
  /** Keyed by address: its device. Undefined until those of an earlier agent are known. */
  #announced: Map<string, string> | undefined;

  constructor(options: AddressAnnouncerOptions) {
    this.#options = options;
    this.#ip = new IpTool(options.executor);
  }

  /** Takes the complete list after every change. The pod network must have started. */
  async set(addresses: readonly string[]): Promise<void> {
    const { executor } = this.#options;
    this.#announced ??= await this.#found();
    const wanted = new Set(addresses);
    for (const [ip, device] of [...this.#announced]) {
      if (wanted.has(ip)) continue;
      await executor.run('ip', ['neighbour', 'delete', 'proxy', ip, 'dev', device]);
      await executor.run('ip', ['route', 'delete', route(ip), 'dev', bridgeName]);
      this.#announced.delete(ip);
    }
    const added = addresses.filter((ip) => !this.#announced?.has(ip));
    if (added.length === 0) return;
    const links = await this.#ip.links();
    const byDevice = Map.groupBy(added, (ip) => linkTo(links, ip) ?? linkTo(links, this.#options.nodeIp));
    for (const [device, ips] of byDevice) {
      if (!device) throw new Error(`no network interface on this node has a route to ${ips.join(', ')}`);
      await this.#announce(device, ips);
      for (const ip of ips) this.#announced.set(ip, device.ifname);
    }
  }

  async #announce(link: Link, ips: readonly string[]): Promise<void> {
    const { executor } = this.#options;
    const { ifname } = link;
    for (const family of new Set(ips.map(familyOf))) {
      const version = family === 'IPv4' ? 'ipv4' : 'ipv6';
      // The kernel would wait up to 0.8 s before each answer.
      await executor.check('tee', [`/proc/sys/net/${version}/neigh/${ifname}/proxy_delay`], { stdin: '0' });
      if (version === 'ipv6') await executor.check('tee', [`/proc/sys/net/ipv6/conf/${ifname}/proxy_ndp`], { stdin: '1' });
    }
    await this.#ip.batch(
      ips.flatMap((ip) => [`route replace ${route(ip)} dev ${bridgeName}`, `neighbour replace proxy ${ip} dev ${ifname}`]),
    );
    await tellNeighbours(executor, link, ips);
  }

  async #found(): Promise<Map<string, string>> {
    const { executor, pool } = this.#options;
    const found = new Map<string, string>();
    for (const version of ['-4', '-6']) {
      const entries = listed(await executor.check('ip', [version, '-j', 'neighbour', 'show', 'proxy']));
      if (entries.length === 0) continue;
      // The pool may have been another one then. Without the bridge there are no routes to it.
      const routes = await executor.run('ip', [version, '-j', 'route', 'show', 'dev', bridgeName]);
      const routed = new Set(routes.exitCode === 0 ? listed(routes.stdout).map(({ dst }) => dst) : []);
      for (const { dst, dev } of entries) if (dst && dev && (pool.has(dst) || routed.has(dst))) found.set(canonical(dst), dev);
    }
    return found;
  }
}

const listed = (text: string) => JSON.parse(text.trim() || '[]') as { dst?: string; dev?: string }[];
const route = (ip: string) => `${ip}/${ip.includes(':') ? 128 : 32}`;
