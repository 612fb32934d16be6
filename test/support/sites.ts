/**
 * A cluster across sites, in network namespaces. Each site has a LAN and a router, and the routers meet in a namespace that stands for the
 * internet. Nothing leads out of it. The nodes are peer-1, peer-2 and so on, in the order of the sites, so the helpers of `Lab` work.
 *
 *     const sites = new Sites();
 *     await sites.create(threeSites);
 *     await sites.bootstrap(3);
 *     await sites.join(1, 3);
 *     await sites.ok(['get', 'nodes'], { peer: 1 });
 *     await sites.down();
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { requestJson } from '../../src/cli/client/control-client.ts';
import { pathsOf } from '../../src/config/config.ts';
import { writeDurably } from '../../src/host/linux/durable-file.ts';
import { listenLocally, portOf } from '../../src/local-cluster/balancer.ts';
import { writePeerConfig } from '../../src/local-cluster/peers.ts';
import type { Setting } from '../../src/local-cluster/settings.ts';
import { run } from '../../src/local-cluster/state/commands.ts';
import {
  kubeconfigOf,
  type LabPeer,
  labId,
  peerApiPort,
  peerOf,
  peerPort,
  saveLab,
} from '../../src/local-cluster/state/state.ts';
import { Lab } from './lab.ts';

export interface SiteNode {
  /** The last byte of its IP address. */
  host: number;
  witness?: boolean;
  /** Further configuration keys of this node. */
  settings?: readonly Setting[];
}

export interface Site {
  name: string;
  /**
   * `masquerade`: a home router, which drops new inbound connections. `symmetric`: the same, with a random source port for each connection.
   * `one-to-one`: each node has an external IP address, as in a cloud. `none`: the subnet is public.
   */
  nat: 'masquerade' | 'symmetric' | 'one-to-one' | 'none';
  /** The first three bytes of its /24. */
  subnet: string;
  nodes: readonly SiteNode[];
}

/** Two homes with the same private subnet, and a rented server. */
export const threeSites: readonly Site[] = [
  { name: 'home', nat: 'masquerade', subnet: '192.168.1', nodes: [{ host: 11 }] },
  { name: 'office', nat: 'masquerade', subnet: '192.168.1', nodes: [{ host: 12 }] },
  { name: 'cloud', nat: 'none', subnet: '192.0.2', nodes: [{ host: 13 }] },
];

/** The routers' own addresses, and the external addresses of 1:1 NAT. Both are reserved for documentation. */
const transit = '198.51.100';
const external = '203.0.113';

/** A local cluster's API listens on the node IP only. Here it has the default, since pods of other sites reach it at another address. */
const anyAddress: Setting = { path: ['api', 'address'], value: undefined };

const balancerProgram = fileURLToPath(new URL('../../src/host/linux/perl/balancer.pl', import.meta.url));
const delayProgram = fileURLToPath(new URL('../system/chaos/slow-port.pl', import.meta.url));

const ip = (namespace: string, commands: readonly string[]) =>
  run('ip', ['-n', namespace, '-batch', '-'], `${commands.join('\n')}\n`);
const inside = (namespace: string, command: readonly string[], input?: string) =>
  run('ip', ['netns', 'exec', namespace, ...command], input);
const forwarding = ['sysctl', '-qw', 'net.ipv4.ip_forward=1', 'net.ipv4.conf.all.send_redirects=0'];

export class Sites extends Lab {
  /** `kontiki dev down` removes all namespaces with this prefix. */
  readonly #prefix = `ktk-${labId(this.dir)}`;
  readonly #internet = `${this.#prefix}-br`;
  /** They exit when their standard input closes. */
  readonly #children: ChildProcess[] = [];
  #sites: readonly Site[] = [];

  /**
   * Creates the network and the nodes' configuration files, and starts no daemon. Each packet from one site to another takes `delayMs`, so a
   * round trip takes twice that.
   */
  async create(sites: readonly Site[] = threeSites, { delayMs = 40 } = {}): Promise<void> {
    this.#sites = sites;
    const peers = this.#nodes.map(({ witness }, index) => this.#newPeer(index + 1, witness));
    const state = { id: labId(this.dir), dir: this.dir, port: 0, peers };
    saveLab(state);
    await run('ip', ['netns', 'add', this.#internet]);
    await ip(this.#internet, [
      'link set lo up',
      'link add br0 type bridge',
      `address add ${transit}.254/24 dev br0`,
      'link set br0 up',
      // Packets to private addresses vanish, as on the internet.
      'route add blackhole default',
    ]);
    await inside(this.#internet, [...forwarding, 'net.ipv4.conf.br0.send_redirects=0']);
    for (const site of sites) await this.#addRouter(site);
    for (const peer of peers) {
      await this.#addNode(peer.number);
      writePeerConfig(state, peer, this.address(peer.number), [anyAddress, ...(this.#node(peer.number).settings ?? [])]);
      peer.localPort = await this.#forwardApi(peer);
    }
    saveLab(state);
    if (delayMs > 0) for (const site of sites) await this.#delay(site, delayMs);
  }

  /** Starts the first daemon. kubectl and `client()` use this node unless they are given another. */
  async bootstrap(node: number, program?: string[]): Promise<void> {
    await this.startPeer(String(node), {}, program);
    const state = { ...this.state, port: peerOf(this.state, String(node)).localPort };
    saveLab(state);
    const server = `https://127.0.0.1:${state.port}`;
    const { kubeconfig } = await this.call<{ kubeconfig: string }>(node, 'POST', '/kubeconfig', { server });
    writeDurably(kubeconfigOf(state), kubeconfig);
  }

  /**
   * Joins a node through a member, as `kontiki member add` does. `offer` is added to the token request. `address` overrides the
   * member's advertised address.
   */
  async join(
    node: number,
    through: number,
    { offer = {}, address, program }: { offer?: object; address?: string; program?: string[] } = {},
  ): Promise<void> {
    const joining = await this.call<{ address: string; token: string }>(through, 'POST', '/members/add', {
      machines: 1,
      ...offer,
    });
    await this.startPeer(String(node), { token: joining.token, address: address ?? joining.address }, program);
  }

  /** Calls the control API of a node's daemon. */
  call<T>(node: number, method: 'GET' | 'POST', path: string, body?: object): Promise<T> {
    return requestJson<T>(pathsOf(peerOf(this.state, String(node)).dataDir).controlSocket, `${method} ${path}`, body);
  }

  /** The name of a node's network namespace. */
  namespace(node: number): string {
    return `${this.#prefix}-${node}`;
  }

  /** The name of the network namespace of a site's router. Its interfaces are `wan` and `lan`. */
  router(site: string): string {
    return `${this.#prefix}-r${this.#numberOf(site)}`;
  }

  /** The IP address on the node's interface. */
  address(node: number): string {
    const { site, host } = this.#node(node);
    return `${site.subnet}.${host}`;
  }

  /** The IP address at which other sites reach the node; undefined behind a home router. */
  externalAddress(node: number): string | undefined {
    const { nat } = this.#node(node).site;
    if (nat === 'one-to-one') return `${external}.${node}`;
    return nat === 'none' ? this.address(node) : undefined;
  }

  /** `--join` for nodes of other sites. */
  externalPeerAddress(node: number): string {
    return `${this.externalAddress(node)}:${peerPort}`;
  }

  /** The site's uplink drops all packets until `restore`. Its nodes keep running, and keep their LAN. */
  async lose(site: string): Promise<void> {
    await inside(this.router(site), ['nft', 'add', 'rule', 'ip', 'site', 'outage', 'drop']);
  }

  async restore(site: string): Promise<void> {
    await inside(this.router(site), ['nft', 'flush', 'chain', 'ip', 'site', 'outage']);
  }

  override async down(): Promise<void> {
    const running = this.#children.splice(0).filter((child) => child.exitCode === null && child.signalCode === null);
    const ended = running.map((child) => once(child, 'exit'));
    for (const child of running) child.stdin?.end();
    await Promise.all(ended);
    await super.down();
  }

  get #nodes(): (SiteNode & { site: Site })[] {
    return this.#sites.flatMap((site) => site.nodes.map((node) => ({ ...node, site })));
  }

  #node(node: number): SiteNode & { site: Site } {
    const found = this.#nodes[node - 1];
    if (!found) throw new Error(`there is no node ${node}`);
    return found;
  }

  #numberOf(site: string): number {
    const index = this.#sites.findIndex(({ name }) => name === site);
    if (index < 0) throw new Error(`there is no site ${site}`);
    return index + 1;
  }

  #newPeer(number: number, witness = false): LabPeer {
    const directory = `${this.dir}/peer-${number}`;
    return {
      number,
      name: `peer-${number}`,
      dataDir: `${directory}/data`,
      configFile: `${directory}/config.yaml`,
      logFile: `${directory}/log`,
      pidFile: `${directory}/pid`,
      localPort: 0,
      ...(witness && { isWitness: true }),
    };
  }

  async #addRouter(site: Site): Promise<void> {
    const number = this.#numberOf(site.name);
    const router = this.router(site.name);
    const nodes = this.#nodes.flatMap((node, index) => (node.site === site ? index + 1 : []));
    await run('ip', ['netns', 'add', router]);
    await ip(this.#internet, [
      `link add p${number} type veth peer name wan netns ${router}`,
      `link set p${number} master br0 up`,
      ...nodes.flatMap((node) => {
        const address = this.externalAddress(node);
        return address === undefined ? [] : `route add ${address} via ${transit}.${number}`;
      }),
    ]);
    await ip(router, [
      'link set lo up',
      `address add ${transit}.${number}/24 dev wan`,
      'link set wan up',
      'link add lan type bridge',
      `address add ${site.subnet}.254/24 dev lan`,
      'link set lan up',
      `route add default via ${transit}.254`,
    ]);
    await inside(router, forwarding);
    const pairs = nodes.map((node) => ({ own: this.address(node), outer: `${external}.${node}` }));
    await inside(router, ['nft', '-f', '-'], routerRules(site.nat, pairs));
  }

  async #addNode(node: number): Promise<void> {
    const { site } = this.#node(node);
    const namespace = this.namespace(node);
    await run('ip', ['netns', 'add', namespace]);
    await ip(this.router(site.name), [
      `link add n${node} type veth peer name eth0 netns ${namespace}`,
      `link set n${node} master lan up`,
    ]);
    await ip(namespace, [
      'link set lo up',
      `address add ${this.address(node)}/24 dev eth0`,
      'link set eth0 up',
      `route add default via ${site.subnet}.254`,
    ]);
  }

  /** Returns a port on 127.0.0.1 that forwards to the node's API, even while its site is lost. */
  async #forwardApi({ number, dataDir }: LabPeer): Promise<number> {
    const server = (await listenLocally(0))!;
    const port = portOf(server);
    const { fd } = (server as unknown as { _handle: { fd: number } })._handle;
    const target = [this.address(number), String(peerApiPort), pathsOf(dataDir).apiSocket];
    const command = [`--net=/run/netns/${this.namespace(number)}`, 'perl', balancerProgram, '1', ...target];
    this.#children.push(spawn('nsenter', command, { stdio: ['pipe', 'ignore', 'inherit', fd] }));
    server.close();
    return port;
  }

  async #delay({ name }: Site, delayMs: number): Promise<void> {
    const command = ['netns', 'exec', this.#internet, 'perl', delayProgram, `p${this.#numberOf(name)}`, String(delayMs)];
    const child = spawn('ip', command, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#children.push(child);
    const [said] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    if (String(said) !== 'ready\n') throw new Error(`failed to delay the uplink of ${name}`);
  }
}

function routerRules(nat: Site['nat'], nodes: readonly { own: string; outer: string }[]): string {
  const isHome = nat === 'masquerade' || nat === 'symmetric';
  const mapped = nat === 'one-to-one' ? nodes : [];
  const closed = isHome ? 'iifname "wan" ct state new drop' : '';
  return `table ip site {
  chain outage {
    type filter hook forward priority -10;
  }
  chain forward {
    type filter hook forward priority 0;
    ${closed}
  }
  chain input {
    type filter hook input priority 0;
    ${closed}
  }
  chain prerouting {
    type nat hook prerouting priority -100;
    ${mapped.map(({ own, outer }) => `iifname "wan" ip daddr ${outer} dnat to ${own}`).join('\n')}
  }
  chain postrouting {
    type nat hook postrouting priority 100;
    ${isHome ? `oifname "wan" masquerade${nat === 'symmetric' ? ' fully-random' : ''}` : ''}
    ${mapped.map(({ own, outer }) => `oifname "wan" ip saddr ${own} snat to ${outer}`).join('\n')}
  }
}
`;
}
