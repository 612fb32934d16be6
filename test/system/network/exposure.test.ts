/** What network neighbours reach behind the real firewalls. The dual-stack node has its node IP on eth0, and the public interface pub0. */

import * as assert from 'uvu/assert';
import { readExposure } from '../../../src/doctor/exposure.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { families } from '../../../src/lib/net/addresses.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { ClientFilterSync } from '../../../src/network/firewall/client-filter-sync.ts';
import { Firewalld } from '../../../src/network/firewall/firewalld.ts';
import { Iptables } from '../../../src/network/firewall/iptables.ts';
import { Firewalls } from '../../support/firewalls.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const hosts = new TestNodes();
const speakers = new EchoPeers();
let [node, colleague, stranger] = [] as unknown as [TestNode, TestNode, TestNode];
let firewalls: Firewalls;
let pod: { netnsFile: string; ips: readonly string[] };
const podCidrs = ['10.98.1.0/24', 'fd98:0:0:1::/64'];
const openings = { podCidrs, nodeIps: [], podPorts: [], nodePorts: { tcp: [], udp: [] }, wireguardPorts: [], usesCni: false };
const publicIp = '203.0.113.5';
const dns = '10.43.0.10';

async function startAgent(): Promise<void> {
  node.restart();
  const { network, nodeIp } = node;
  await network.start(podCidrs.join(), nodeIp);
  await network.setPeers([{ nodeName: 'other', nodeIp: '10.99.0.9', podCidr: '10.98.9.0/24' }]);
  const netnsFile = pod?.netnsFile ?? hosts.pod('web');
  pod = { netnsFile, ips: (await network.attach('web', netnsFile)).ips };

  const [podIp = '', podIp6 = ''] = pod.ips;
  const to = (ip: string) => ({ protocol: 'tcp', backends: [{ ip, port: 8080 }] }) as const;
  const frontends = [
    { ...to(podIp), ip: '10.43.0.2', port: 80 },
    { ...to(podIp6), ip: 'fd43::2', port: 80 },
    ...[nodeIp, '10.99.0.240'].map((ip) => ({ ...to(podIp), ip, port: 5432, public: true })),
    { ...to(podIp6), ip: 'fd99::1', port: 5432, public: true },
    { ...to(podIp), ip: publicIp, port: 445, public: true },
    { ...to(podIp), port: 30_001 },
    { ...to(podIp6), port: 30_001, family: 'IPv6' as const },
  ];
  await network.setServices(frontends, ['10.43.0.0/16', 'fd43::/112']);
  await network.setHostPorts([
    { protocol: 'tcp', hostPort: 81, podIp, port: 8080 },
    { protocol: 'tcp', hostPort: 82, hostIp: nodeIp, podIp, port: 8080 },
  ]);
  await network.setDnsAddresses([dns]);
  await network.setDnsListeners([{ address: dns, udp: 5300, tcp: 5300, metrics: 5301 }]);
}

test.before(async () => {
  [node, colleague, stranger] = (await hosts.make(3)) as [TestNode, TestNode, TestNode];
  const ip = (host: TestNode, ...lines: string[]) => host.run('sh', '-ec', lines.map((line) => `ip ${line}`).join('\n'));
  const cable = `link add pub0 type veth peer name pub0 netns ${stranger.netnsFile}`;
  const onPublic = (host: number) => [
    `address add 203.0.113.${host}/24 dev pub0`,
    `address add 2001:db8::${host}/64 dev pub0 nodad`,
    'link set pub0 up',
  ];
  const via = (...gateways: string[]) => gateways.map((gateway) => `route add default via ${gateway}`);
  ip(node, cable, ...onPublic(5), 'address add fd99::1/64 dev eth0 nodad');
  ip(stranger, 'link delete eth0', ...onPublic(6), ...via(publicIp, '2001:db8::5'));
  ip(
    colleague,
    'address add fd99::2/64 dev eth0 nodad',
    ...via(node.nodeIp, 'fd99::1'),
    `route add 10.99.0.240 via ${node.nodeIp}`,
  );

  await startAgent();
  await speakers.add(pod.netnsFile, 'pod', 8080);
  await speakers.add(node.netnsFile, 'host', 80, 5300);
  firewalls = new Firewalls(() => node.netnsFile, hosts.dir);
});
test.after(async () => {
  await firewalls.stop();
  await speakers.end();
  await hosts.remove();
});

/** `own` are the addresses of the node's interface that faces the client. */
const targets = (own = node.nodeIp, own6 = 'fd99::1') =>
  ({
    clusterIp: ['10.43.0.2', 80],
    clusterIp6: ['fd43::2', 80],
    podIp: [pod.ips[0]!, 8080],
    podIp6: [pod.ips[1]!, 8080],
    dns: [dns, 53],
    balancer: [node.nodeIp, 5432],
    balancer6: ['fd99::1', 5432],
    pool: ['10.99.0.240', 5432],
    externalIp: [publicIp, 445],
    nodePort: [own, 30_001],
    nodePort6: [own6, 30_001],
    hostPort: [own, 81],
    privateHostPort: [node.nodeIp, 82],
    hostProcess: [own, 80],
  }) as const;
type Target = keyof ReturnType<typeof targets>;
const nodePorts: Target[] = ['nodePort', 'nodePort6'];
const hostPorts: Target[] = ['hostPort', 'privateHostPort'];
const balancers: Target[] = ['balancer', 'balancer6', 'pool'];

async function reachesOnly(client: TestNode, expected: readonly Target[]): Promise<void> {
  const all = Object.entries(client === stranger ? targets(publicIp, '2001:db8::5') : targets());
  const responses = all.map(async ([name, [host, port]]) => {
    const timeoutMs = expected.includes(name as Target) ? 20_000 : 400;
    const [response = ''] = await speakers.request(client.netnsFile, host, port, { timeoutMs });
    return response.includes(' ') ? [name] : [];
  });
  assert.equal((await Promise.all(responses)).flat().sort(), expected.toSorted());
}

const sync = (isBypassed = false) =>
  new ClientFilterSync({ ...node, isBypassed, clock: systemClock, logger: silentLogger }).sync();

async function listedByDoctor(name: string): Promise<string[]> {
  const all = await readExposure(node, (program, args) => node.executor.check(program, args));
  const own = all.filter((each) => each.interface === name);
  return [...new Set(own.map(({ target, isForAll }) => (isForAll ? target : `some ${target}`)))].sort();
}

async function publishedOnly(): Promise<void> {
  await Promise.all([reachesOnly(stranger, ['externalIp']), reachesOnly(colleague, [...balancers, ...nodePorts, ...hostPorts])]);
  for (const name of ['clusterIp', 'clusterIp6', 'externalIp', 'nodePort', 'dns'] as const) {
    const [host, port] = targets()[name];
    assert.match((await speakers.request(pod.netnsFile, host, port))[0] ?? '', ' ', `a pod reaches ${name}`);
  }
  assert.equal(await listedByDoctor('pub0'), [`${publicIp}:445/tcp`]);
}

async function ufw(...commands: string[]): Promise<void> {
  for (const command of commands) await firewalls.run('ufw', ...command.split(' '));
  for (const family of families) await new Iptables(node.executor, 'nft', family).reconcile(openings);
  await sync();
}

test('without a firewall a neighbour reaches everything, and doctor lists it', async () => {
  await sync();
  await reachesOnly(stranger, Object.keys(targets()) as Target[]);
  const listed = await listedByDoctor('pub0');
  for (const target of ['10.43.0.0/16', '10.99.0.1:5432/tcp', '30001/tcp', '80/tcp', 'some 8472/udp'])
    assert.ok(listed.includes(target), `${target} is not in ${listed}`);
});

test('ufw: a Service is open only where it is published, also after a restart and the loss of our table', async () => {
  await ufw('allow 53', '--force enable');
  await publishedOnly();

  node.run('nft', 'delete table ip kontiki');
  await node.network.restore!(new Set(['table IPv4']));
  await reachesOnly(stranger, ['externalIp']);
  await startAgent();
  await reachesOnly(stranger, ['externalIp']);
});

test('packets with the address of a node or a pod are dropped on the public interface', async () => {
  node.run('sh', '-c', 'echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter');
  node.run(
    'nft',
    `add table ip seen; add set ip seen sources { type ipv4_addr; flags dynamic; }
    add chain ip seen in { type filter hook prerouting priority 0; }; add rule ip seen in iifname pub0 add @sources { ip saddr }`,
  );
  for (const source of ['10.99.0.9', '10.98.9.2', '10.98.1.77', '203.0.113.7']) {
    stranger.run('sh', '-ec', `ip address add ${source} dev lo; ip route replace ${publicIp} dev pub0 src ${source}`);
    await speakers.request(stranger.netnsFile, publicIp, 445, { timeoutMs: source.startsWith('10.') ? 100 : 20_000 });
    stranger.run('sh', '-ec', `ip route delete ${publicIp}; ip address delete ${source}/32 dev lo`);
  }

  const seen = node.run('nft', 'list set ip seen sources');
  assert.match(seen, '203.0.113.7');
  assert.not.match(seen, '10.9');
});

test('ufw: allow and deny apply to the port that the client uses', async () => {
  await ufw('allow 80,5432,30001/tcp');
  await reachesOnly(stranger, ['externalIp', 'hostProcess', ...nodePorts]);

  await ufw('prepend deny 30001/tcp', 'prepend deny 5432', 'route deny to any port 81', 'deny from 203.0.113.6');
  await Promise.all([reachesOnly(stranger, ['hostProcess']), reachesOnly(colleague, ['hostProcess', 'privateHostPort'])]);

  await ufw('prepend allow from 10.99.0.2 to any port 30001', 'route allow from 10.99.0.0/24 to 10.43.0.0/16');
  await reachesOnly(colleague, ['hostProcess', 'privateHostPort', 'nodePort', 'clusterIp', 'dns']);
  assert.equal(await listedByDoctor('eth0'), ['10.99.0.1:82/tcp', '80/tcp', 'some 10.43.0.0/16', 'some 30001/tcp']);
});

test('agent.servicesBypassFirewall opens all Services', async () => {
  await sync(true);
  await reachesOnly(
    stranger,
    (Object.keys(targets()) as Target[]).filter((name) => !name.startsWith('podIp')),
  );
  await firewalls.run('/lib/ufw/ufw-init', 'flush-all');
});

test('plain iptables that filters only INPUT', async () => {
  const both = (rule: string) => node.run('sh', '-ec', `iptables-legacy ${rule}; ip6tables-legacy ${rule}`);
  for (const rule of ['-p ipv6-icmp -j ACCEPT', '-j REJECT']) both(`-A INPUT ${rule}`);
  for (const family of families) await new Iptables(node.executor, 'legacy', family).reconcile(openings);
  await sync();
  await publishedOnly();

  both('-I INPUT -p tcp --dport 30000:32767 -m comment --comment "no -j ACCEPT" -j DROP');
  await sync();
  await reachesOnly(colleague, [...balancers, ...hostPorts]);
  both('-F');
});

test('a handwritten nftables ruleset that accepts all DNAT', async () => {
  const common = 'priority 0; policy drop; ct state vmap { established : accept, invalid : drop }; iifname "kontiki*" accept';
  node.run(
    'nft',
    `table inet filter {
    chain input { type filter hook input ${common}; meta l4proto ipv6-icmp accept; }
    chain forward { type filter hook forward ${common}; ct status dnat accept; }
  }`,
  );
  await sync();
  await publishedOnly();

  node.run('nft', 'add rule inet filter input iifname { "eth0", "eth1" } tcp dport { 81-82, 5432 } counter drop');
  await sync();
  await reachesOnly(colleague, nodePorts);
  node.run('nft', 'delete table inet filter');
});

test('firewalld: the same, with zones and a rich rule', async () => {
  await firewalls.startFirewalld();
  const executor = { check: (program, args) => node.executor.check(program, args, { env: firewalls.env }) } as Executor;
  const added = { get: () => [], set: async () => {} };
  await new Firewalld({ executor, nodeInterface: async () => 'eth0', added }).reconcile(openings);
  const command = (...args: string[]) => firewalls.run('firewall-cmd', ...args).then(() => sync());
  await command('--zone=dmz', '--add-interface=pub0');
  await publishedOnly();

  await command('--add-port=81/tcp');
  await command('--zone=dmz', '--add-port=30001/tcp', '--add-port=5432/tcp');
  await command('--add-rich-rule=rule port port=30001 protocol=tcp reject');
  await Promise.all([reachesOnly(stranger, ['externalIp', ...nodePorts]), reachesOnly(colleague, [...balancers, ...hostPorts])]);

  await command('--zone=drop', '--add-source=203.0.113.6');
  await command('--zone=trusted', '--add-interface=eth0');
  await Promise.all([reachesOnly(stranger, ['nodePort6']), reachesOnly(colleague, Object.keys(targets()) as Target[])]);
});

test.run();
