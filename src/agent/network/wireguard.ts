/**
 * The encrypted way to other machines, also across the internet: one WireGuard device with a peer for each machine that has a key. The key
 * pair is made here, and only its public half leaves the machine. A machine behind NAT is reached as long as it can reach the other: it
 * keeps the way open, and the other answers to where its packets come from. Kernels without WireGuard use the program `wireguard-go`.
 */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { bitsOf, formatAddress, hostPort } from '../../lib/addresses.ts';
import type { Logger } from '../../lib/logger.ts';
import { wireguardPort } from '../../machinery/network/tunnel-ports.ts';
import { AgentError } from '../errors.ts';
import { readOptional, writeAtomic } from '../host/atomic-file.ts';
import { LastingProcess } from '../host/lasting-process.ts';
import type { Executor } from '../host/types.ts';
import type { PodRange } from './address.ts';
import type { IpTool, Link } from './ip-tool.ts';

/** What a packet grows by, at most: IPv6, UDP and WireGuard headers. */
export const wireguardBytes = 80;
const devicePrefix = 'kontiki.wg';
/** NAT forgets a way after 30 s without packets. */
const keepAliveSeconds = 25;

/** Runs wireguard-go as long as this shell is not ended, and says when its device is there. */
const program = `trap 'kill $child' TERM
wireguard-go -f "$1" & child=$!
until ip link show "$1" >/dev/null; do kill -0 $child || exit 1; sleep 0.05; done
echo ready >&3; exec 3>&-; wait $child`;

export interface WireGuardPeer {
  publicKey: string;
  /** Where to look for it first. */
  nodeIp: string;
  ranges: readonly string[];
}

export class WireGuard {
  readonly #ip: IpTool;
  readonly #executor: Executor;
  readonly #logger: Logger;
  /** The program's socket has the device's name, and several machines of a lab share the folder. */
  readonly device: string;
  readonly #keyFile: string;
  readonly #process: LastingProcess;
  /** Undefined: not started. */
  publicKey: string | undefined;

  constructor({ ip, executor, dataDir, logger }: { ip: IpTool; executor: Executor; dataDir: string; logger: Logger }) {
    this.#ip = ip;
    this.#executor = executor;
    this.#logger = logger;
    this.device = `${devicePrefix}${createHash('sha256').update(dataDir).digest('hex').slice(0, 4)}`;
    this.#keyFile = join(dataDir, 'network', 'wireguard.key');
    this.#process = new LastingProcess({ executor, file: join(dataDir, 'network', 'wireguard.json') });
  }

  /** Creates or adopts the device. `ranges` are this machine's. AgentError 'Network' where the machine lacks what it needs. */
  async start(mtu: number, ranges: readonly PodRange[]): Promise<void> {
    const { exitCode } = await this.#executor.run('wg', ['--version']);
    if (exitCode !== 0) {
      throw new AgentError('Network', 'agent.podRoutes is wireguard, which requires the Debian package wireguard-tools');
    }
    if (!(await this.#ip.link(this.device))) await this.#create();
    const publicKey = await this.#ownKey();
    await this.#wg(['private-key', this.#keyFile, 'listen-port', String(wireguardPort)]);
    // The addresses are as on the tunnel's device. Clients from outside are masqueraded by it; the kernel would take any other, to which nobody
    // answers.
    const own = ranges.map(({ first }) => `${formatAddress(first)}/${bitsOf(first)}`);
    const present = (await this.#ip.link(this.device))?.addr_info?.map(({ local, prefixlen }) => `${local}/${prefixlen}`) ?? [];
    await this.#ip.batch([
      `link set ${this.device} mtu ${mtu} up`,
      ...present.filter((address) => !own.includes(address)).map((address) => `address delete ${address} dev ${this.device}`),
      ...own.filter((address) => !present.includes(address)).map((address) => `address add ${address} dev ${this.device}`),
    ]);
    this.publicKey = publicKey;
  }

  async setPeers(peers: readonly WireGuardPeer[]): Promise<void> {
    const present = await this.#present();
    const gone = [...present.keys()].filter((key) => !peers.some(({ publicKey }) => publicKey === key));
    const changed = peers.filter(({ publicKey, ranges }) => present.get(publicKey) !== [...ranges].sort().join());
    const words = [
      ...gone.flatMap((key) => ['peer', key, 'remove']),
      ...changed.flatMap(({ publicKey, nodeIp, ranges }) => [
        ...['peer', publicKey, 'endpoint', hostPort(nodeIp, wireguardPort)],
        ...['persistent-keepalive', String(keepAliveSeconds), 'allowed-ips', ranges.join()],
      ]),
    ];
    if (words.length > 0) await this.#wg(words);
  }

  /** `links` are the machine's devices. */
  async stop(links: readonly Link[]): Promise<void> {
    this.publicKey = undefined;
    if (links.some(({ ifname }) => ifname === this.device)) await this.#ip.deleteLinks([this.device]);
    await this.#process.end();
  }

  async #create(): Promise<void> {
    // One from when the data folder had another name holds the port.
    const others = (await this.#ip.links()).map(({ ifname }) => ifname).filter((name) => name.startsWith(devicePrefix));
    await this.#ip.deleteLinks(others);
    const { exitCode } = await this.#executor.run('ip', ['link', 'add', this.device, 'type', 'wireguard']);
    if (exitCode === 0) return;
    try {
      await this.#process.keep('sh', ['-c', program, 'sh', this.device], String(Date.now()));
      this.#logger.info({}, 'the kernel has no WireGuard support; using wireguard-go');
    } catch (error) {
      const message =
        'agent.podRoutes is wireguard, but this kernel has no WireGuard support: install the Debian package wireguard-go';
      throw new AgentError('Network', message, {}, error);
    }
  }

  async #ownKey(): Promise<string> {
    const stored = await readOptional(this.#keyFile);
    // Earlier releases did not sync the key, so a power failure may have left the file empty, or full of zeros.
    if (!stored?.replaceAll('\0', '')) {
      const { d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
      await mkdir(dirname(this.#keyFile), { recursive: true });
      await writeAtomic(this.#keyFile, `${Buffer.from(d, 'base64url').toString('base64')}\n`);
    }
    return (await this.#executor.check('sh', ['-c', 'wg pubkey < "$1"', 'sh', this.#keyFile])).trim();
  }

  /** Public keys with their ranges, as the device has them. */
  async #present(): Promise<Map<string, string>> {
    const text = await this.#executor.check('wg', ['show', this.device, 'allowed-ips']);
    const lines = text.split('\n').filter(Boolean);
    return new Map(
      lines.map((line) => {
        const [key = '', ...ranges] = line.split(/\s+/);
        return [key, ranges.sort().join()];
      }),
    );
  }

  async #wg(words: readonly string[]): Promise<void> {
    await this.#executor.check('wg', ['set', this.device, ...words]);
  }
}
