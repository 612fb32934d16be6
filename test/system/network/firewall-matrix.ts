/** Every kind of Service between two dual-stack nodes that both have a firewall. A third host is the client. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { type Family, families, familyOf } from '../../../src/lib/net/addresses.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { podPath } from '../../../src/machinery/network/pod-paths.ts';
import { vxlanPort, wireguardPort } from '../../../src/machinery/network/tunnel-ports.ts';
import { ClientFilterSync } from '../../../src/network/firewall/client-filter-sync.ts';
import { HostFirewall } from '../../../src/network/firewall/host-firewall.ts';
import { openingsOf } from '../../../src/network/firewall/openings.ts';
import type { PodNetwork, PodRoutes, ServiceFrontend } from '../../../src/network/pod/types.ts';
import { Firewalls } from '../../support/firewalls.ts';
import { suite } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { type SiteNode, SiteNodes, until } from './site-nodes.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

type Step = (programs: Firewalls) => Promise<unknown>;

function docker(backend: string): { enable: Step; disable: Step } {
  const setPolicy = (policy: string) => async (programs: Firewalls) => {
    for (const program of ['iptables', 'ip6tables']) await programs.run(`${program}-${backend}`, '-P', 'FORWARD', policy);
  };
  return { enable: setPolicy('DROP'), disable: setPolicy('ACCEPT') };
}

const firewalls = {
  Docker: docker('nft'),
  'Docker with iptables-legacy': docker('legacy'),
  ufw: {
    enable: (programs) => programs.run('ufw', '--force', 'enable'),
    disable: (programs) => programs.run('/lib/ufw/ufw-init', 'flush-all'),
  },
  firewalld: { enable: (programs) => programs.startFirewalld(), disable: (programs) => programs.stop() },
} satisfies Record<string, { enable: Step; disable: Step }>;

type FirewallName = keyof typeof firewalls;
export const firewallNames = Object.keys(firewalls) as FirewallName[];

const prefixes = {
  IPv4: { lan: '10.99.0.', service: '10.43.0.', balancer: '10.97.0.' },
  IPv6: { lan: 'fd99::', service: 'fd43::', balancer: 'fd97::' },
};
const ports = { cluster: 30_001, local: 30_002, sticky: 30_003, isolated: 30_004, host: 8080, closed: 2222 };

interface Pod {
  netnsFile: string;
  ips: readonly string[];
}
interface Path {
  from: { netnsFile: string };
  to: readonly [host: string, port: number];
  /** The client's address as the pod must see it. */
  source?: string | undefined;
  udp?: boolean;
}
interface Member {
  host: TestNode;
  agent: SiteNode;
  programs: Firewalls;
}

const ipOf = ({ ips }: Pod, family: Family) => ips.find((ip) => familyOf(ip) === family)!;

/** Clients connect to the first node, which has the pod `near`. The pods `far` and `isolated` are on the second. */
class World {
  readonly members: Member[] = [];
  readonly #hosts = new TestNodes();
  readonly #agents = new SiteNodes();
  readonly #speakers = new EchoPeers();
  readonly #pods = {} as Record<'near' | 'far' | 'isolated', Pod>;
  #client!: TestNode;
  /** The family that has direct routes. */
  #direct: Family | undefined;

  async up(routes: PodRoutes, nodeFamily: Family): Promise<void> {
    const hosts = await this.#hosts.make(3);
    for (const [index, host] of hosts.entries())
      host.run('ip', 'address', 'add', `fd99::${index + 1}/64`, 'dev', 'eth0', 'nodad');
    this.#client = hosts.pop()!;
    this.#direct = routes === 'auto' ? nodeFamily : undefined;

    for (const [index, host] of hosts.entries()) {
      const { name, netnsFile } = host;
      const number = index + 1;
      const addresses = { nodeIp: prefixes[nodeFamily].lan + number, podCidr: `${host.podCidr},fd98:0:0:${number}::/64` };
      const agent = this.#agents.add({ name, netnsFile, dataDir: join(this.#hosts.dir, `data-${number}`), ...addresses });
      this.members.push({ host, agent, programs: new Firewalls(() => netnsFile, this.#hosts.dir) });
    }
    await Promise.all(this.#agents.all.map((agent) => agent.startAgent(routes)));

    const [first, second] = this.#agents.all as [SiteNode, SiteNode];
    const path = { auto: 'direct', tunnel: 'vxlan', wireguard: 'wireguard' }[routes];
    // As the agent does: the first check of a direct route may come before the interface is ready.
    const hasPath = async () => {
      await Promise.all([first.call('repair'), second.call('repair')]);
      return podPath(first.object, second.options.name) === path && podPath(second.object, first.options.name) === path;
    };
    await until(() => `the path ${path}`, hasPath);
    await this.#deploy(first, second);
  }

  async down(): Promise<void> {
    for (const { programs } of this.members) await programs.stop();
    await this.#speakers.end();
    await this.#agents.remove();
    await this.#hosts.remove();
  }

  /** Does what the agent does about a firewall. */
  async open({ host, agent, programs: { env } }: Member): Promise<HostFirewall> {
    const executor = {
      run: (command, args, options) => host.executor.run(command, args, { ...options, env }),
      check: (command, args, options) => host.executor.check(command, args, { ...options, env }),
    } as Executor;
    const common = { ...agent.options, executor, clock: systemClock, logger: silentLogger };
    const network: Pick<PodNetwork, 'setClientFilters'> = { setClientFilters: (all) => agent.call('setClientFilters', all) };
    await new ClientFilterSync({ ...common, network }).sync();

    const firewall = new HostFirewall(common);
    const nodes = this.#agents.all.map(({ object }) => object);
    await firewall.start();
    firewall.set(
      openingsOf({ nodeName: host.name, nodes, podPorts: [], peerPorts: [], tunnelPorts: [vxlanPort, wireguardPort] }),
    );
    return firewall;
  }

  openPaths(family: Family): Record<string, Path> {
    const { lan, service, balancer } = prefixes[family];
    const { near, far } = this.#pods;
    const [client, node] = [this.#client, this.members[0]!.host];
    const source = family === this.#direct ? `${lan}1` : undefined;
    return {
      'pod to pod': { from: near, to: [ipOf(far, family), 80], source: ipOf(near, family) },
      'pod to ClusterIP': { from: near, to: [`${service}1`, 80], source: ipOf(near, family) },
      'node to ClusterIP': { from: node, to: [`${service}1`, 80] },
      'ClusterIP with a local pod': { from: near, to: [`${service}2`, 80] },
      NodePort: { from: client, to: [`${lan}1`, ports.cluster], source },
      'NodePort on the node of the pod': { from: client, to: [`${lan}2`, ports.cluster] },
      'NodePort with session affinity': { from: client, to: [`${lan}1`, ports.sticky], source },
      'NodePort with the policy Local': { from: client, to: [`${lan}2`, ports.local], source: `${lan}3` },
      'pod to NodePort': { from: near, to: [`${lan}1`, ports.cluster] },
      'pod to the NodePort of another node': { from: far, to: [`${lan}1`, ports.cluster] },
      'node to NodePort with the policy Local': { from: node, to: [`${lan}1`, ports.local] },
      'load balancer at the node IP': { from: client, to: [`${lan}1`, 80], source },
      'load balancer IP or external IP': { from: client, to: [`${balancer}1`, 80], source },
      'load balancer with the policy Local': { from: client, to: [`${balancer}2`, 80], source: `${lan}3` },
      'host port': { from: client, to: [`${lan}2`, ports.host], source: `${lan}3` },
      'pod to host port': { from: near, to: [`${lan}2`, ports.host] },
      ...(family === 'IPv4' && { 'UDP NodePort': { from: client, to: [`${lan}1`, ports.cluster], source, udp: true } }),
    };
  }

  closedPaths(family: Family, closesHost: boolean): Record<string, Path> {
    const { lan, service } = prefixes[family];
    const from = this.#client;
    return {
      'pod IP': { from, to: [ipOf(this.#pods.near, family), 80] },
      'pod IP through another node': { from, to: [ipOf(this.#pods.far, family), 80] },
      ClusterIP: { from, to: [`${service}1`, 80] },
      'policy Local without a local pod': { from, to: [`${lan}1`, ports.local] },
      'against a NetworkPolicy': { from, to: [`${lan}1`, ports.isolated] },
      ...(closesHost && { 'node to a port of the host': { from: this.members[0]!.host, to: [`${lan}2`, ports.closed] } }),
    };
  }

  /** Tries the paths in both families. */
  async try(pathsIn: (family: Family) => Record<string, Path>): Promise<{ passing?: string[]; failing?: string[] }> {
    const tried = families.flatMap((family) =>
      Object.entries(pathsIn(family)).map(async ([name, { from, to, source, udp }]) => {
        const [response = ''] = await this.#speakers.request(from.netnsFile, ...to, { timeoutMs: 700, udp });
        const [, seen] = response.split(' ');
        return [`${family} ${name}: ${response}`, seen !== undefined && seen === (source ?? seen)] as const;
      }),
    );
    const passes = new Map(await Promise.all(tried));
    return Object.groupBy(passes.keys(), (name) => (passes.get(name) ? 'passing' : 'failing'));
  }

  async #deploy(first: SiteNode, second: SiteNode): Promise<void> {
    for (const name of ['near', 'far', 'isolated'] as const) {
      const netnsFile = this.#hosts.pod(name);
      const { ips } = await (name === 'near' ? first : second).call('attach', name, netnsFile);
      this.#pods[name] = { netnsFile, ips };
      await this.#speakers.add(netnsFile, name, 80);
    }
    await this.#speakers.add(second.options.netnsFile, 'host', ports.closed);

    for (const agent of [first, second]) {
      const frontends = families.flatMap((family) => this.#frontends(family, agent === second));
      await agent.call('setServices', frontends, ['10.43.0.0/16', 'fd43::/112']);
    }
    const forwards = this.#pods.far.ips.map((podIp) => ({ protocol: 'tcp', hostPort: ports.host, podIp, port: 80 }) as const);
    const isolations = this.#pods.isolated.ips.map((ip) => ({ ip, ingress: [] }));
    await second.call('setHostPorts', forwards);
    await second.call('setPolicies', isolations);

    for (const { lan, balancer } of Object.values(prefixes)) {
      this.#client.run('ip', 'route', 'add', 'default', 'via', `${lan}1`);
      this.#client.run('ip', 'route', 'add', `${balancer}2`, 'via', `${lan}2`);
    }
  }

  #frontends(family: Family, hasFarPod: boolean): ServiceFrontend[] {
    const { lan, service, balancer } = prefixes[family];
    const to = (pod: Pod) => ({ family, protocol: 'tcp', port: 80, backends: [{ ip: ipOf(pod, family), port: 80 }] }) as const;
    const cluster = { ...to(this.#pods.far), public: true };
    const local = { ...cluster, outside: hasFarPod ? cluster.backends : [] };
    return [
      { ...to(this.#pods.far), ip: `${service}1` },
      { ...to(this.#pods.near), ip: `${service}2` },
      { ...cluster, port: ports.cluster },
      { ...cluster, port: ports.cluster, protocol: 'udp' },
      { ...cluster, port: ports.sticky, stickySeconds: 60 },
      { ...cluster, ip: `${lan}1` },
      { ...cluster, ip: `${balancer}1` },
      { ...local, port: ports.local },
      { ...local, ip: `${balancer}2` },
      { ...to(this.#pods.isolated), port: ports.isolated },
    ];
  }
}

/** `nodeFamily` is that of the node IPs, which carry the tunnels and the direct routes. */
export function testFirewalls(routes: PodRoutes, nodeFamily: Family, names: readonly FirewallName[]): void {
  const test = suite(`a firewall on every node: podRoutes ${routes}, ${nodeFamily} nodes`);
  let world: World;
  test.before(() => {
    world = new World();
    return world.up(routes, nodeFamily);
  });
  test.after(() => world.down());

  async function check(closesHost: boolean): Promise<void> {
    let failing: string[] | undefined;
    const isOpen = async () => {
      ({ failing } = await world.try((family) => world.openPaths(family)));
      return failing === undefined;
    };
    await until(() => `${failing?.join('\n')}`, isOpen);

    const { passing = [] } = await world.try((family) => world.closedPaths(family, closesHost));
    assert.equal(passing, []);
  }

  for (const name of names) {
    test(name, async () => {
      const { enable, disable } = firewalls[name];
      await Promise.all(world.members.map(({ programs }) => enable(programs)));
      const opened = await Promise.all(world.members.map((member) => world.open(member)));
      try {
        await check(name === 'ufw' || name === 'firewalld');
      } finally {
        await Promise.all(opened.map((firewall) => firewall.stop()));
        await Promise.all(world.members.map(({ programs }) => disable(programs)));
      }
    });
  }
  test.run();
}
