/**
 * Assigns an IP address to this host for a second at a time. The kernel expires it, so a node whose daemon hangs, is paused or
 * was killed does not keep it.
 */

import type { Executor } from '../../../host/executor.ts';
import { createExecutor } from '../../../host/linux/executor/executor.ts';
import { makeProcessRealTime } from '../../../host/linux/processes/real-time.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { familyOf } from '../../../lib/net/addresses.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { announceAddresses, IpTool, type Link, linkTo, probeOwners, resolveMacs } from '../../../network/index.ts';

/** The kernel's granularity. It may expire the address 250 ms late. */
const lifeSeconds = 1;

/**
 * The address goes on the loopback device: there no process mistakes it for the node's own, and network managers ignore its
 * renewals. But with `arp_ignore` the kernel answers only for addresses of the receiving interface. There the label hides it from
 * the detection of the node's IP address.
 */
const assignIPv4 = `settings=/proc/sys/net/ipv4/conf
read -r all <"$settings/all/arp_ignore"; read -r own <"$settings/$2/arp_ignore"
[ "$all$own" != 00 ] || exec ip address replace "$1" dev lo valid_lft "$3" preferred_lft "$3" scope host
exec ip address replace "$1" dev "$2" valid_lft "$3" preferred_lft "$3" label kontiki.vip`;

export type Assigner = Pick<VipAssigner, keyof VipAssigner>;

export class VipAssigner {
  readonly #options: { clock: Clock; logger: Logger };
  /** Only clusters with a virtual IP need one. */
  #executor: Promise<Executor> | undefined;
  /** The PID of its own executor. */
  #pid: number | undefined;

  /** Without `executor`, it starts its own. */
  constructor({ executor, ...options }: { executor?: Executor; clock: Clock; logger: Logger }) {
    this.#options = options;
    if (executor) this.#executor = Promise.resolve(executor);
  }

  /** Starts the executor, which takes a moment. From then on each step is fast, even on a busy host. */
  prepare(): void {
    const { logger } = this.#options;
    const favour = async () => {
      if (this.#pid === undefined) return;
      await makeProcessRealTime(this.#pid).catch((error: unknown) =>
        logger.debug({ error }, 'failed to raise the priority of the virtual IP helper process'),
      );
    };
    this.#run()
      .then(favour)
      .catch((error: unknown) => logger.warn({ error }, 'failed to start the virtual IP helper process'));
  }

  /** The interface in the subnet of `ip`, if there is one. */
  async linkTo(ip: string): Promise<Link | undefined> {
    return linkTo(await new IpTool(await this.#run()).links(), ip);
  }

  /** The MAC address of another host that answers for `ip`. */
  async responderOf(ip: string, link: Link): Promise<string | undefined> {
    return (await resolveMacs(await this.#run(), link, [ip])).get(ip);
  }

  /** The MAC addresses of devices that have some of `ips`, by IP address. Proxy ARP does not count. */
  async ownersOf(ips: readonly string[], link: Link): Promise<Map<string, string>> {
    return probeOwners(await this.#run(), link, ips);
  }

  /** Assigns the address for one second. */
  async assign(ip: string, link: Link): Promise<void> {
    const executor = await this.#run();
    const lifetime = `valid_lft ${lifeSeconds}`;
    // NDP is answered only for addresses of the receiving interface. A deprecated address is not used as a source address.
    if (familyOf(ip) === 'IPv6') {
      return new IpTool(executor).batch([`address replace ${hostCidr(ip)} dev ${link.ifname} ${lifetime} preferred_lft 0 nodad`]);
    }
    await executor.check('sh', ['-c', assignIPv4, 'sh', hostCidr(ip), link.ifname, String(lifeSeconds)]);
  }

  async release(ip: string, link: Link): Promise<void> {
    // It is on one of the two devices, or has expired.
    const stdin = ['lo', link.ifname].map((device) => `address delete ${hostCidr(ip)} dev ${device}\n`).join('');
    await (await this.#run()).run('ip', ['-force', '-batch', '-'], { stdin });
  }

  async announce(ip: string, link: Link): Promise<void> {
    await announceAddresses(await this.#run(), link, [ip]);
  }

  async close(): Promise<void> {
    await (await this.#executor)?.close();
  }

  #run(): Promise<Executor> {
    const prepare = async (pid: number) => {
      this.#pid = pid;
    };
    const started: Promise<Executor> = this.#executor ?? createExecutor({ ...this.#options, prepare });
    this.#executor = started;
    // The next use retries.
    started.catch(() => {
      if (this.#executor === started) this.#executor = undefined;
    });
    return started;
  }
}

const hostCidr = (ip: string) => `${ip}/${familyOf(ip) === 'IPv4' ? 32 : 128}`;
