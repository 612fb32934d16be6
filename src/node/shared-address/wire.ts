/**
 * Gives this machine an address for a second at a time. The kernel takes it away by itself, so a machine whose daemon hangs, is paused or was
 * killed does not keep it.
 */
import { createExecutor } from '../../agent/host/executor.ts';
import type { Executor } from '../../agent/host/types.ts';
import { IpTool, type Link } from '../../agent/network/ip-tool.ts';
import { answererOf, linkTo, tellNeighbours } from '../../agent/network/neighbours.ts';
import { familyOf } from '../../lib/addresses.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { letRunFirst } from '../../lib/real-time.ts';

/** What the kernel can measure. It may take it away a quarter of a second late. */
const lifeSeconds = 1;

export class Wire {
  readonly #options: { clock: Clock; logger: Logger };
  /** Only clusters that share an address need one. */
  #executor: Promise<Executor> | undefined;
  /** The process id of an executor of its own. */
  #pid: number | undefined;

  /** `executor`: left out, it starts its own. */
  constructor({ executor, ...options }: { executor?: Executor; clock: Clock; logger: Logger }) {
    this.#options = options;
    if (executor) this.#executor = Promise.resolve(executor);
  }

  /** Starts what the others need, which takes a moment. From then on each step is quick on a busy computer, too. */
  prepare(): void {
    const { logger } = this.#options;
    const favour = async () => {
      if (this.#pid === undefined) return;
      await letRunFirst(this.#pid).catch((error: unknown) =>
        logger.debug({ error }, 'failed to raise the priority of the virtual IP helper process'),
      );
    };
    this.#run()
      .then(favour)
      .catch((error: unknown) => logger.warn({ error }, 'failed to start the virtual IP helper process'));
  }

  /** The device that leads into the network of `ip`, if there is one. */
  async linkTo(ip: string): Promise<Link | undefined> {
    return linkTo(await new IpTool(await this.#run()).links(), ip);
  }

  /** The MAC address of another machine that answers for `ip`. */
  async answererOf(ip: string, link: Link): Promise<string | undefined> {
    return answererOf(await this.#run(), link, ip);
  }

  /** This machine has the address now, and for a second. */
  async keep(ip: string, link: Link): Promise<void> {
    await new IpTool(await this.#run()).batch([`address replace ${placeOf(ip, link)} valid_lft ${lifeSeconds} ${marks(ip)}`]);
  }

  async giveUp(ip: string, link: Link): Promise<void> {
    // The kernel may have done it.
    await (await this.#run()).run('ip', ['address', 'delete', ...placeOf(ip, link).split(' ')]);
  }

  async tell(ip: string, link: Link): Promise<void> {
    await tellNeighbours(await this.#run(), link, [ip]);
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
    // Whoever needs it next tries again.
    started.catch(() => {
      if (this.#executor === started) this.#executor = undefined;
    });
    return started;
  }
}

/**
 * The kernel answers ARP for addresses of all devices. At the loopback device nobody takes this one for the machine's own. By NDP it answers only
 * for those of the device that was asked.
 */
const placeOf = (ip: string, { ifname }: Link) => (familyOf(ip) === 'IPv4' ? `${ip}/32 dev lo` : `${ip}/128 dev ${ifname}`);

/** This machine's own connections do not come from the address. */
const marks = (ip: string) => (familyOf(ip) === 'IPv4' ? `preferred_lft ${lifeSeconds} scope host` : 'preferred_lft 0 nodad');
