/**
 * The network of a local cluster: one network namespace for each peer, connected by a bridge in another namespace. Nothing
 * here touches the root namespace. Peers are cut off by rules on the bridge, so their own network looks healthy to them.
 */

import { usageError } from '../machinery/commands/errors.ts';
import { isMounted } from './disk.ts';
import { run } from './state/commands.ts';

export interface LabPeerNetwork {
  /** The file for `nsenter --net=FILE`. */
  netnsFile: string;
  address: string;
}

/** All addresses of local clusters are in `clusterRange` of leak-guard.ts, and none in the ranges that other Kubernetes systems use by default. */
const prefix = '10.77.0';
export const podCidr = '10.77.64.0/18';
export const serviceCidr = '10.77.128.0/17';
/** The bridge's address, which every peer can reach. */
export const bridgeAddress = `${prefix}.254`;

export class LabNetwork {
  readonly #name: string;

  /** `name` must be unique on this host, with at most 8 characters of [a-z0-9]. */
  constructor(name: string) {
    this.#name = name;
  }

  /** The namespace of the bridge and the load balancer. */
  get bridgeFile(): string {
    return `/run/netns/${this.#bridge}`;
  }

  get #bridge(): string {
    return `ktk-${this.#name}-br`;
  }

  #namespace(peer: number): string {
    return `ktk-${this.#name}-${peer}`;
  }

  peer(number: number): LabPeerNetwork {
    return { netnsFile: `/run/netns/${this.#namespace(number)}`, address: `${prefix}.${number}` };
  }

  /** The namespace's file may be left from before a restart, where /run is on a disk. */
  exists(): boolean {
    return isMounted(this.bridgeFile);
  }

  async up(peers: readonly number[]): Promise<void> {
    await run('ip', ['netns', 'add', this.#bridge]);
    await this.#inBridge([
      'link set lo up',
      'link add br0 type bridge',
      `address add ${bridgeAddress}/24 dev br0`,
      'link set br0 up',
    ]);
    await this.#nft(emptyCuts);
    for (const peer of peers) await this.addPeer(peer);
  }

  async addPeer(number: number): Promise<void> {
    const namespace = this.#namespace(number);
    await run('ip', ['netns', 'add', namespace]);
    await this.#inBridge([
      `link add p${number} type veth peer name eth0 netns ${namespace}`,
      `link set p${number} master br0`,
      `link set p${number} up`,
    ]);
    await batch(namespace, [
      'link set lo up',
      `address add ${prefix}.${number}/24 dev eth0`,
      'link set eth0 up',
      `route add default via ${bridgeAddress}`,
    ]);
  }

  /** Gives a peer another address. Throws CliError when it is not in the cluster's network. */
  async readdress(number: number, address: string): Promise<void> {
    if (!address.startsWith(`${prefix}.`)) throw usageError(`the IP address must be in ${prefix}.0/24`);
    await batch(this.#namespace(number), [
      'address flush dev eth0 scope global',
      `address add ${address}/24 dev eth0`,
      `route add default via ${bridgeAddress}`,
    ]);
    // Real hosts announce a new address. Without a flush, the others use stale neighbor entries for up to 10 s.
    for (const namespace of await this.#namespaces()) await batch(namespace, ['neigh flush all']);
  }

  /** Partitions these peers from all others. With `oneWay`, only their outgoing packets are dropped. */
  async cut(peers: readonly number[], all: readonly number[], oneWay = false): Promise<void> {
    const others = all.filter((peer) => !peers.includes(peer));
    const pairs = peers.flatMap((peer) => others.map((other) => [peer, other] as const));
    await this.#drop(pairs, oneWay);
  }

  /** With `oneWay`, only packets from `left` to `right` are dropped. */
  async cutPair(left: number, right: number, oneWay = false): Promise<void> {
    await this.#drop([[left, right]], oneWay);
  }

  async heal(): Promise<void> {
    await this.#nft(emptyCuts);
  }

  /**
   * Removes all namespaces and their contents. Idempotent. The bind mount that `ip` made on their directory stays: another
   * process may be creating a namespace there.
   */
  async down(): Promise<void> {
    for (const name of await this.#namespaces()) await run('ip', ['netns', 'delete', name]);
  }

  async #namespaces(): Promise<string[]> {
    const listed = await run('ip', ['netns', 'list']);
    return listed
      .split('\n')
      .map((line) => line.split(' ')[0] ?? '')
      .filter((name) => name.startsWith(`ktk-${this.#name}-`));
  }

  async #drop(pairs: (readonly [number, number])[], oneWay: boolean): Promise<void> {
    const directed = oneWay ? pairs : pairs.flatMap(([left, right]) => [[left, right] as const, [right, left] as const]);
    const rules = directed.map(([from, to]) => `"p${from}" . "p${to}"`);
    if (rules.length > 0) await this.#nft(`add element bridge cuts pairs { ${rules.join(', ')} }\n`);
  }

  #nft(script: string): Promise<string> {
    return run('ip', ['netns', 'exec', this.#bridge, 'nft', '-f', '-'], script);
  }

  #inBridge(commands: string[]): Promise<void> {
    return batch(this.#bridge, commands);
  }
}

const emptyCuts = `table bridge cuts
delete table bridge cuts
table bridge cuts {
  set pairs { typeof iifname . oifname; }
  chain forward {
    type filter hook forward priority 0;
    iifname . oifname @pairs drop
  }
}
`;

async function batch(namespace: string, commands: string[]): Promise<void> {
  await run('ip', ['-n', namespace, '-batch', '-'], `${commands.join('\n')}\n`);
}
