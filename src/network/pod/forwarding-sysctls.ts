/** The sysctls with which a node forwards the pod traffic of one IP family. */
import type { Executor } from '../../host/executor.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Family } from '../../lib/net/addresses.ts';
import { NetworkError } from '../errors.ts';
import type { Sysctls } from './kernel/sysctls.ts';
import { bridgeName } from './links/bridge.ts';
import { loopbackSetting } from './nftables/loopback.ts';

export interface ForwardingSysctlsOptions {
  family: Family;
  sysctls: Sysctls;
  /** CNI plugins attach the pods. */
  hasPlugins: boolean;
  executor: Executor;
  logger: Logger;
}

/** Sysctls of devices for pods and for guests of Docker, libvirt and others, and those not specific to a device. */
const toGuests =
  /\/(all|default|kontiki[^/]*|ktk[^/]*|veth[^/]*|tap[^/]*|vnet\d+|docker\d+|br-[\da-f]{12}|podman\d+|nerdctl\d+|cni[^/]*|cali[^/]*|lxc[^/]*|virbr\d+)\//;

export class ForwardingSysctls {
  readonly #family: Family;
  readonly #sysctls: Sysctls;
  readonly #hasPlugins: boolean;
  readonly #executor: Executor;
  readonly #logger: Logger;
  /** The `accept_ra` files of the devices that face routers. */
  readonly #routerSettings = new Set<string>();

  constructor({ family, sysctls, hasPlugins, executor, logger }: ForwardingSysctlsOptions) {
    this.#family = family;
    this.#sysctls = sysctls;
    this.#hasPlugins = hasPlugins;
    this.#executor = executor;
    this.#logger = logger;
  }

  /** The sysctls that `repair` maintains. */
  get paths(): string[] {
    return [...this.#sysctls.paths, ...this.#routerSettings];
  }

  /** Call it once the nftables table exists. Returns whether this node reports the path MTU to pods. */
  async enable(): Promise<boolean> {
    await this.#expireUnrepliedConnections();
    return this.#family === 'IPv4' ? this.#forwardIPv4() : this.#forwardIPv6();
  }

  /** `uplink` has the node's IP address. Network managers set forwarding for each device that they configure. */
  keepForDevices(own: readonly string[], uplink: string | undefined): void {
    if (this.#family === 'IPv6') {
      const disabling = own.map((device) => `/proc/sys/net/ipv6/conf/${device}/disable_ipv6`);
      this.#sysctls.keep(disabling, '0');
      return;
    }

    const forwarding = [...own, ...(uplink ? [uplink] : [])].map((device) => `/proc/sys/net/ipv4/conf/${device}/forwarding`);
    this.#sysctls.keep([...forwarding, ...own.map(loopbackSetting)], '1');
    this.#sysctls.keep([`/proc/sys/net/ipv4/conf/${bridgeName}/send_redirects`], '0');
  }

  /** For the devices of direct routes: see loopback.ts. */
  async routeLoopback(devices: readonly string[]): Promise<void> {
    if (this.#family === 'IPv6') return;
    await this.#sysctls.set(Object.fromEntries(devices.map((device) => [loopbackSetting(device), '1'])));
  }

  /** Undoes the changes of other programs. */
  async repair(): Promise<void> {
    if (this.#family === 'IPv6') await this.#acceptRouters();
    const settings = await this.#sysctls.reapply();
    if (settings.length > 0) this.#logger.info({ settings, code: 'SysctlsRestored' }, 'restored sysctls of the pod network');
  }

  /**
   * The conntrack entry of an unacknowledged SYN keeps its pod, even a dead one. Retransmissions go there too, and so do new
   * connections that reuse the client's port. The sysctl exists once a rule has loaded conntrack.
   */
  #expireUnrepliedConnections(): Promise<void> {
    return this.#sysctls.replaceDefault('/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_syn_sent', '120', '5');
  }

  /** Whether this node reports the path MTU to pods. Otherwise the tunnel would silently drop large packets. */
  async #forwardIPv4(): Promise<boolean> {
    const pathMtu = '/proc/sys/net/ipv4/ip_forward_use_pmtu';
    const present = await this.#sysctls.set({
      [pathMtu]: '1',
      '/proc/sys/net/ipv4/ip_forward': '1',
      // Pods must reach their neighbors through this node, so it must not send ICMP redirects.
      '/proc/sys/net/ipv4/conf/all/send_redirects': '0',
      ...(this.#hasPlugins && { [loopbackSetting('all')]: '1' }),
    });

    // A reply from a neighbor that was reached through a Service would have the wrong source address.
    await this.#filterBridged('iptables', 'Service traffic between pods on the same node may fail');
    return present.has(pathMtu);
  }

  /** Applies the IP rules to traffic that pods send directly to their neighbors on the bridge. */
  async #filterBridged(tables: 'iptables' | 'ip6tables', consequence: string): Promise<void> {
    const filter = `/proc/sys/net/bridge/bridge-nf-call-${tables}`;
    const enable = async () => (await this.#sysctls.set({ [filter]: '1' })).has(filter);
    if (await enable()) return;

    await this.#executor.run('modprobe', ['br_netfilter']);
    if (!(await enable())) this.#logger.warn({}, `the kernel lacks br_netfilter: ${consequence}`);
  }

  /** False if the kernel cannot report the path MTU to pods. */
  async #forwardIPv6(): Promise<boolean> {
    await this.#acceptRouters();
    await this.#filterBridged('ip6tables', "NetworkPolicies do not cover pods' link-local addresses");
    const forwarding = '/proc/sys/net/ipv6/conf/all/forwarding';
    if ((await this.#sysctls.set({ [forwarding]: '1' })).has(forwarding)) return false;
    throw new NetworkError('Network', "the cluster has an IPv6 pod CIDR, but IPv6 is disabled in this node's kernel");
  }

  /**
   * By default a forwarding host ignores router advertisements and so loses its default route. Advertisements from containers and
   * VMs stay ignored, since they could hijack the node's traffic. A `0` is kept: a network manager handles them.
   */
  async #acceptRouters(): Promise<void> {
    const { stdout } = await this.#executor.run('sh', ['-c', 'grep -lx 1 /proc/sys/net/ipv6/conf/*/accept_ra']);
    const toOthers = stdout.split('\n').filter((path) => path && !toGuests.test(path));
    for (const path of toOthers) this.#routerSettings.add(path);
    await this.#sysctls.setOnce(Object.fromEntries(toOthers.map((path) => [path, '2'])));
  }
}
