/**
 * Answers ARP and NDP for addresses of the load balancer pool. The kernel proxies an address that it routes to another device
 * (arp(7), "proxy"), here the pod bridge: host processes are not reachable at it, and ports without a Service are unreachable.
 * Adopts the addresses of an earlier agent.
 */

import type { Executor } from '../../../host/executor.ts';
import { mutex } from '../../../lib/async/keyed-mutex.ts';
import { canonical, familyOf } from '../../../lib/net/addresses.ts';
import type { AddressPool } from '../../../machinery/network/address-pool.ts';
import { hasCarrier, IpTool, type Link, linkWith } from '../kernel/ip-tool.ts';
import { bridgeName } from '../links/bridge.ts';
import { announceAddresses, linkTo, probeOwners, resolveMacs } from './neighbours.ts';

export interface AddressAnnouncerOptions {
  executor: Executor;
  pool: AddressPool;
  nodeIp: string;
  /** Gets the MAC addresses of the devices that use wanted addresses, by IP address, whenever they change. */
  onConflicts?: (conflicts: ReadonlyMap<string, string>) => void;
}

export class AddressAnnouncer {
  readonly #options: AddressAnnouncerOptions;
  readonly #ip: IpTool;
  /** The device of each address. Undefined until an earlier agent's addresses are read. */
  #announced: Map<string, string> | undefined;
  #wanted: readonly string[] = [];
  #unproven: readonly string[] = [];
  #conflicts = new Map<string, string>();
  readonly #serially = mutex();

  constructor(options: AddressAnnouncerOptions) {
    this.#options = options;
    this.#ip = new IpTool(options.executor);
  }

  /**
   * Takes the complete list after every change. The pod network must have started. Of `unproven`, it announces none that another
   * device uses. Each later call probes those again.
   */
  set(addresses: readonly string[], unproven: readonly string[] = []): Promise<void> {
    this.#wanted = addresses;
    this.#unproven = unproven;
    return this.#serially(() => this.#apply(false));
  }

  /** Updates the neighbors' caches again. */
  repeat(addresses: readonly string[]): Promise<void> {
    return this.#serially(async () => {
      const announced = addresses.filter((ip) => this.#announced?.has(ip));
      for (const [link, ips] of this.#byLink(await this.#linksFor(announced), announced)) {
        if (hasCarrier(link)) await announceAddresses(this.#options.executor, link, ips);
      }
    });
  }

  /** Those of the addresses for which another host answers, or may answer: without a carrier this node hears nobody. */
  async claimedElsewhere(addresses: readonly string[]): Promise<Set<string>> {
    const responded = new Set<string>();
    for (const [link, ips] of this.#byLink(await this.#linksFor(addresses), addresses)) {
      const found = hasCarrier(link) ? (await resolveMacs(this.#options.executor, link, ips)).keys() : ips;
      for (const ip of found) responded.add(ip);
    }
    return responded;
  }

  /** Restores what the kernel drops with a link flap or an address flush, and what a network manager resets. Follows a change of interface. */
  async repair(): Promise<void> {
    if (this.#wanted.length > 0) await this.#serially(() => this.#apply(true));
  }

  /** The kernel settings that the announced addresses depend on. `repair` restores them. */
  sysctls(): string[] {
    return [...new Set([...(this.#announced ?? [])].flatMap(([ip, device]) => Object.keys(settingsFor(device, ip))))];
  }

  async #apply(checksKernel: boolean): Promise<void> {
    const kernel = checksKernel || !this.#announced ? await this.#read() : undefined;
    this.#announced ??= kernel?.proxies ?? new Map<string, string>();
    const announced = this.#announced;
    const wanted = new Set(this.#wanted);
    const unproven = new Set([...this.#unproven, ...this.#conflicts.keys()].filter((ip) => !announced.has(ip)));
    await this.#withdraw([...announced.keys()].filter((ip) => !wanted.has(ip)));

    const due = [...wanted].filter((ip) => kernel || !announced.has(ip));
    const links = await this.#linksFor(due);
    const conflicts = new Map<string, string>();
    for (const [link, ips] of this.#byLink(links, due)) {
      // `repair` runs when the carrier is back.
      if (!hasCarrier(link)) continue;

      const isInPlace = (ip: string) => announced.has(ip) && kernel?.proxies.get(ip) === link.ifname && kernel.routed.has(ip);
      const {
        kept = [],
        fresh = [],
        taken = [],
      } = Object.groupBy(ips, (ip) => {
        if (isInPlace(ip)) return 'kept';
        return unproven.has(ip) && canProbe(links, link, ip) ? 'fresh' : 'taken';
      });
      await this.#configure(link.ifname, kept);
      await this.#announce(link, taken);

      const owners = await probeOwners(this.#options.executor, link, fresh);
      for (const [ip, mac] of owners) conflicts.set(ip, mac);
      await this.#announce(
        link,
        fresh.filter((ip) => !owners.has(ip)),
      );
    }

    const hasChanged = [...conflicts].sort().join() !== [...this.#conflicts].sort().join();
    this.#conflicts = conflicts;
    if (hasChanged) this.#options.onConflicts?.(conflicts);
  }

  async #linksFor(addresses: readonly string[]): Promise<Link[]> {
    return addresses.length > 0 ? this.#ip.links() : [];
  }

  #byLink(links: readonly Link[], addresses: readonly string[]): Map<Link, string[]> {
    return Map.groupBy(addresses, (ip) => {
      const link = linkTo(links, ip) ?? linkTo(links, this.#options.nodeIp);
      if (!link) throw new Error(`no network interface on this node has a route to ${ip}`);
      return link;
    });
  }

  /** Uses one process for all addresses, since the next announcement waits for it. */
  async #withdraw(ips: readonly string[]): Promise<void> {
    if (ips.length === 0) return;

    // The kernel drops entries with their link. -force continues after a missing route or device, but ip exits at a missing
    // proxy entry. So each one is replaced first.
    const lines = ips.flatMap((ip) => {
      const proxy = `proxy ${ip} dev ${this.#announced?.get(ip)}`;
      return [`neighbour replace ${proxy}`, `neighbour delete ${proxy}`, `route delete ${route(ip)} dev ${bridgeName}`];
    });
    await this.#options.executor.run('ip', ['-force', '-batch', '-'], { stdin: `${lines.join('\n')}\n` });
    for (const ip of ips) this.#announced?.delete(ip);
  }

  async #configure(ifname: string, ips: readonly string[]): Promise<void> {
    const settings = new Map(ips.flatMap((ip) => Object.entries(settingsFor(ifname, ip))));
    for (const [path, stdin] of settings) await this.#options.executor.check('tee', [path], { stdin });
  }

  async #announce(link: Link, ips: readonly string[]): Promise<void> {
    const { executor } = this.#options;
    const { ifname } = link;
    if (ips.length === 0) return;

    await this.#withdraw(ips.filter((ip) => (this.#announced?.get(ip) ?? ifname) !== ifname));
    await this.#configure(ifname, ips);
    await this.#ip.batch(
      ips.flatMap((ip) => [`route replace ${route(ip)} dev ${bridgeName}`, `neighbour replace proxy ${ip} dev ${ifname}`]),
    );
    await announceAddresses(executor, link, ips);
    for (const ip of ips) this.#announced?.set(ip, ifname);
  }

  /** Our proxy entries with their devices, and the addresses that have a route to the bridge. */
  async #read(): Promise<{ proxies: Map<string, string>; routed: Set<string> }> {
    const { executor, pool } = this.#options;
    const [proxies, routed] = [new Map<string, string>(), new Set<string>()];
    for (const version of ['-4', '-6']) {
      const entries = listed(await executor.check('ip', [version, '-j', 'neighbour', 'show', 'proxy']));
      if (entries.length === 0) continue;
      // The pool may have changed since. Without the bridge there are no routes to it.
      const routes = await executor.run('ip', [version, '-j', 'route', 'show', 'dev', bridgeName]);
      for (const { dst } of routes.exitCode === 0 ? listed(routes.stdout) : []) if (dst) routed.add(dst);
      for (const { dst, dev } of entries) if (dst && dev && (pool.has(dst) || routed.has(dst))) proxies.set(canonical(dst), dev);
    }
    return { proxies, routed };
  }
}

/** Routers answer for addresses of other subnets. One that this host has too is a floating IP, which is set up on several. */
const canProbe = (links: readonly Link[], link: Link, ip: string): boolean =>
  linkTo([link], ip) !== undefined && !link.flags?.includes('NOARP') && !linkWith(links, ip);

/**
 * The default of `proxy_delay` makes the kernel wait up to 0.8 s before each response. A router's reachability probe is sent to the
 * address itself, and would be forwarded without `all/proxy_ndp`.
 */
const settingsFor = (device: string, ip: string): Record<string, string> =>
  familyOf(ip) === 'IPv4'
    ? { [`/proc/sys/net/ipv4/neigh/${device}/proxy_delay`]: '0', [`/proc/sys/net/ipv4/conf/${device}/forwarding`]: '1' }
    : {
        [`/proc/sys/net/ipv6/neigh/${device}/proxy_delay`]: '0',
        [`/proc/sys/net/ipv6/conf/${device}/proxy_ndp`]: '1',
        '/proc/sys/net/ipv6/conf/all/proxy_ndp': '1',
      };

const listed = (text: string) => JSON.parse(text.trim() || '[]') as { dst?: string; dev?: string }[];
const route = (ip: string) => `${ip}/${ip.includes(':') ? 128 : 32}`;
