/**
 * Encrypts traffic to other nodes, also across the internet: one WireGuard device with a peer for each node that has a key. The
 * key pair is generated here, and only the public key leaves the node. A node behind NAT is reachable as long as it can reach its
 * peer: keepalives hold the mapping open, and the peer replies to their source. Kernels without WireGuard use `wireguard-go`.
 */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Executor } from '../../../host/executor.ts';
import { readOptional, writeAtomic } from '../../../host/linux/durable-file.ts';
import { DetachedProcess } from '../../../host/linux/processes/detached-process.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { bitsOf, formatAddress } from '../../../lib/net/addresses.ts';
import { NetworkError } from '../../errors.ts';
import type { PodRange } from '../addresses/address.ts';
import { type IpTool, isUp, type Link } from '../kernel/ip-tool.ts';
import { probeAddressOf, probeCidr } from './mesh-probes.ts';

/** Maximum per-packet overhead: IPv6, UDP and WireGuard headers. */
export const wireguardBytes = 80;
const devicePrefix = 'kontiki.wg';
/** NAT mappings expire after 30 s without packets. */
const keepAliveSeconds = 25;

/** Runs wireguard-go for the life of this shell, and reports when its device exists. */
const program = `trap 'kill $child' TERM
wireguard-go -f "$1" & child=$!
until ip link show "$1" >/dev/null; do kill -0 $child || exit 1; sleep 0.05; done
echo ready >&3; exec 3>&-; wait $child`;

export interface WireGuardPeer {
  publicKey: string;
  /** The endpoint to use while the device has none. */
  endpoint: string | undefined;
  /** `endpoint` replaces an endpoint that the device has. */
  resetsEndpoint: boolean;
  ranges: readonly string[];
}

/** A peer as the device has it. */
export interface PresentPeer {
  endpoint: string | undefined;
  ranges: readonly string[];
}

export class WireGuard {
  readonly #ip: IpTool;
  readonly #executor: Executor;
  readonly #logger: Logger;
  /** wireguard-go's socket is named after the device, and several nodes of a lab share its directory. */
  readonly device: string;
  readonly #keyFile: string;
  readonly #process: DetachedProcess;
  /** Undefined: not started. */
  publicKey: string | undefined;

  constructor({ ip, executor, dataDir, logger }: { ip: IpTool; executor: Executor; dataDir: string; logger: Logger }) {
    this.#ip = ip;
    this.#executor = executor;
    this.#logger = logger;
    this.device = `${devicePrefix}${createHash('sha256').update(dataDir).digest('hex').slice(0, 4)}`;
    this.#keyFile = join(dataDir, 'network', 'wireguard.key');
    this.#process = new DetachedProcess({ executor, file: join(dataDir, 'network', 'wireguard.json') });
  }

  /**
   * Creates or adopts the device, and returns its public key. `ranges` and `links` are this node's. NetworkError 'Network' if the
   * host lacks a prerequisite.
   */
  async start(
    { mtu, ranges, port }: { mtu: number; ranges: readonly PodRange[]; port: number },
    links: readonly Link[],
  ): Promise<string> {
    const link = links.find(({ ifname }) => ifname === this.device) ?? (await this.#create());
    const publicKey = this.publicKey ?? (await this.#ownKey());
    // Same addresses as the tunnel device, to masquerade external clients; otherwise the kernel would pick an address that gets no
    // replies. The scope keeps it from picking the probe address.
    const probeAddress = `${probeAddressOf(publicKey)}/32`;
    const own = [...ranges.map(({ first }) => `${formatAddress(first)}/${bitsOf(first)}`), probeAddress];
    const present = link?.addr_info?.map(({ local, prefixlen }) => `${local}/${prefixlen}`) ?? [];
    try {
      await this.#listen(publicKey, port);
      // The kernel binds the port when the device goes up.
      await this.#ip.batch(link && isUp(link) && link.mtu === mtu ? [] : [`link set ${this.device} mtu ${mtu} up`]);
      // wireguard-go binds it a moment later, and forgets a port that is in use.
      await this.#listen(publicKey, port);
    } catch (error) {
      throw new NetworkError('Network', `WireGuard cannot listen on UDP port ${port} (${errorMessage(error)})`, { port }, error);
    }
    await this.#ip.batch([
      ...own
        .filter((address) => !present.includes(address))
        .map((address) => `address add ${address} dev ${this.device}${address === probeAddress ? ' scope link' : ''}`),
      ...present.filter((address) => !own.includes(address)).map((address) => `address delete ${address} dev ${this.device}`),
      `route replace ${probeCidr} dev ${this.device}`,
    ]);
    this.publicKey = publicKey;
    return publicKey;
  }

  /** Returns the peers as the device had them before. */
  async setPeers(peers: readonly WireGuardPeer[]): Promise<ReadonlyMap<string, PresentPeer>> {
    const present = await this.peers();
    const gone = [...present.keys()].filter((key) => !peers.some(({ publicKey }) => publicKey === key));
    const words = peers.flatMap(({ publicKey, endpoint, resetsEndpoint, ranges }) => {
      const before = present.get(publicKey);
      const changes = [
        ...(endpoint && (resetsEndpoint || !before?.endpoint) ? ['endpoint', endpoint] : []),
        ...(before ? [] : ['persistent-keepalive', String(keepAliveSeconds)]),
        ...(before?.ranges.toSorted().join() === ranges.toSorted().join() ? [] : ['allowed-ips', ranges.join()]),
      ];
      return changes.length > 0 ? ['peer', publicKey, ...changes] : [];
    });
    if (gone.length + words.length > 0) await this.#wg([...gone.flatMap((key) => ['peer', key, 'remove']), ...words]);
    return present;
  }

  /** The device's peers, by public key. */
  async peers(): Promise<Map<string, PresentPeer>> {
    const [, ...rows] = await this.#dump();
    const unlessNone = (text: string | undefined) => (text === '(none)' ? undefined : text);
    return new Map(
      rows.map(([key = '', , endpoint, ranges]) => [
        key,
        { endpoint: unlessNone(endpoint), ranges: unlessNone(ranges)?.split(',') ?? [] },
      ]),
    );
  }

  /** `links` are the node's devices. */
  async stop(links: readonly Link[]): Promise<void> {
    this.publicKey = undefined;
    if (links.some(({ ifname }) => ifname === this.device)) await this.#ip.deleteLinks([this.device]);
    await this.#process.end();
  }

  async #create(): Promise<Link | undefined> {
    const { exitCode: missing } = await this.#executor.run('sh', ['-c', 'command -v wg']);
    if (missing)
      throw new NetworkError('Network', 'WireGuard requires the program wg: install the Debian package wireguard-tools');
    // A device from when the data directory had another name still holds the port.
    const others = (await this.#ip.links()).map(({ ifname }) => ifname).filter((name) => name.startsWith(devicePrefix));
    await this.#ip.deleteLinks(others);
    const { exitCode } = await this.#executor.run('ip', ['link', 'add', this.device, 'type', 'wireguard']);
    if (exitCode === 0) return this.#ip.link(this.device);
    try {
      await this.#process.keep('sh', ['-c', program, 'sh', this.device], String(Date.now()));
      this.#logger.info({}, 'the kernel has no WireGuard support; using wireguard-go');
      return await this.#ip.link(this.device);
    } catch (error) {
      // Most packages bring wireguard-go, but it needs that device.
      const message =
        'this kernel has no WireGuard support: load the module wireguard, or provide /dev/net/tun and, unless Kontiki brings it, install the Debian package wireguard-go';
      throw new NetworkError('Network', message, {}, error);
    }
  }

  async #ownKey(): Promise<string> {
    const stored = await readOptional(this.#keyFile);
    // A file that a power failure has left empty, or full of zeros, holds no key.
    if (!stored?.replaceAll('\0', '')) {
      const { d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
      await mkdir(dirname(this.#keyFile), { recursive: true });
      await writeAtomic(this.#keyFile, `${Buffer.from(d, 'base64url').toString('base64')}\n`);
    }
    return (await this.#executor.check('sh', ['-c', 'wg pubkey < "$1"', 'sh', this.#keyFile])).trim();
  }

  async #listen(publicKey: string, port: number): Promise<void> {
    const [[, presentKey, presentPort] = []] = await this.#dump();
    if (presentKey !== publicKey || presentPort !== String(port))
      await this.#wg(['private-key', this.#keyFile, 'listen-port', String(port)]);
  }

  /** The device's row, then one for each peer. The output has the private key, so it must not get into an error. */
  async #dump(): Promise<string[][]> {
    const { exitCode, stdout, stderr } = await this.#executor.run('wg', ['show', this.device, 'dump']);
    if (exitCode !== 0) throw new NetworkError('Network', `wg show: ${stderr.trim() || `exit code ${exitCode}`}`);
    return stdout
      .split('\n')
      .filter(Boolean)
      .map((line) => line.split('\t'));
  }

  async #wg(words: readonly string[]): Promise<void> {
    await this.#executor.check('wg', ['set', this.device, ...words]);
  }
}
