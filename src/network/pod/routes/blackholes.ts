/**
 * Routes of last resort for pod CIDRs that must be reached encrypted. While the WireGuard device is missing, their packets would
 * otherwise take the default route in plain text.
 */
import type { IpTool } from '../kernel/ip-tool.ts';

const protocol = '243';
/** Ranks these below all other routes to pods. */
const metric = 4_000;

export class Blackholes {
  readonly #ip: IpTool;
  /** Undefined: unknown. */
  #applied: ReadonlySet<string> | undefined;

  constructor(ip: IpTool) {
    this.#ip = ip;
  }

  async add(cidrs: readonly string[]): Promise<void> {
    this.forget();
    await this.#ip.batch(cidrs.map((cidr) => command('replace', cidr)));
  }

  async set(cidrs: readonly string[]): Promise<void> {
    const wanted = new Set(cidrs);
    const applied = this.#applied ?? new Set((await this.#ip.routes(['proto', protocol])).map(({ dst }) => dst));

    await this.add([...wanted].filter((cidr) => !applied.has(cidr)));
    await this.#ip.batch([...applied].filter((cidr) => !wanted.has(cidr)).map((cidr) => command('delete', cidr)));
    this.#applied = wanted;
  }

  /** Another program may have changed the routes. */
  forget(): void {
    this.#applied = undefined;
  }
}

const command = (verb: string, cidr: string) => `route ${verb} blackhole ${cidr} proto ${protocol} metric ${metric}`;
