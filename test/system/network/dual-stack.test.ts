/** Dual-stack pods and Services, on nodes that reach each other over IPv4. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { run, type TestNode, TestNodes } from './test-hosts.ts';

let nodes: TestNodes;
let [one, two, outside]: TestNode[] = [];
const servers: ChildProcess[] = [];
const speakers = new EchoPeers();
const pods: { name: string; netnsFile: string; ips: readonly string[] }[] = [];
const v6 = (node: TestNode) => node.nodeIp.replace('10.99.0.', 'fd99::');
const podCidr = (node: TestNode) => `${node.podCidr},fd98:0:0:${node.name.at(-1)}::/64`;

test.before(async () => {
  nodes = new TestNodes();
  [one, two, outside] = await nodes.make(3);
  for (const node of [one!, two!, outside!]) {
    node.run('ip', 'address', 'add', `${v6(node)}/64`, 'dev', 'eth0', 'nodad');
    node.run('ip', 'link', 'add', 'docker0', 'type', 'bridge');
  }
  await speakers.add(one!.netnsFile, 'node', 8_081);
});
test.after(async () => {
  for (const server of servers) server.kill();
  await Promise.all(servers.map((server) => server.exitCode ?? server.signalCode ?? once(server, 'exit')));
  await speakers.end();
  await nodes.remove();
});

const request = async (netnsFile: string, host: string, port = 80) => (await speakers.request(netnsFile, host, port)).join();

test('a cluster of one family gets the second: new pods have both, old ones go on', async () => {
  const members = [one!, two!];
  await Promise.all(members.map((node) => node.network.start(node.podCidr, node.nodeIp)));
  const old = nodes.pod('old');
  const before = await one!.network.attach('old', old);
  assert.equal(before.ips, [before.ip]);
  assert.not.match(run('nsenter', `--net=${old}`, 'ip', 'address', 'show', 'dev', 'eth0'), 'inet6', 'no policy would guard it');
  assert.is(run('nsenter', `--net=${old}`, 'cat', '/proc/sys/net/ipv6/conf/eth0/disable_ipv6').trim(), '1');
  await one!.network.setServices([], ['10.43.0.0/16', 'fd43::/112']);
  await Promise.all(members.map((node) => node.network.start(podCidr(node), node.nodeIp)));
  const peers = members.map((node) => ({
    ...{ nodeName: node.name, nodeIp: node.nodeIp, podCidr: podCidr(node) },
    nodeIps: [node.nodeIp, v6(node)],
  }));
  await Promise.all(members.map(({ network }) => network.setPeers(peers)));
  assert.equal((await one!.network.attach('old', old)).ips, before.ips);
  for (const [name, node] of [
    ['a', one],
    ['b', one],
    ['c', two],
  ] as const) {
    const netnsFile = nodes.pod(name);
    const { ips } = await node!.network.attach(name, netnsFile);
    pods.push({ name, netnsFile, ips });
    await speakers.add(netnsFile, name, 80);
  }
  assert.equal(pods[0]!.ips, ['10.98.1.3', 'fd98:0:0:1::2']);
  const [a, b, c] = pods;
  for (const [from, to] of [
    [a, b],
    [a, c],
    [c, a],
  ] as const) {
    for (const [index, ip] of to!.ips.entries()) assert.is(await request(from!.netnsFile, ip), `${to!.name} ${from!.ips[index]}`);
  }
  assert.is((await request(two!.netnsFile, a!.ips[1]!)).split(' ')[0], 'a', 'a node reaches pods of another');
});

/** Sends a router advertisement on this device. */
const announce = `
use Socket qw(AF_INET6 SOCK_RAW inet_pton pack_sockaddr_in6);
my ($index) = @ARGV;
socket my $socket, AF_INET6, SOCK_RAW, 58 or die $!;
setsockopt $socket, 41, $_->[0], pack('i', $_->[1]) or die $! for [17, $index], [18, 255];
my $message = pack('CCnCCnNN', 134, 0, 0, 64, 0, 1800, 0, 0);
send $socket, $message, 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, 'ff02::1'), $index) or die $!;`;

test('the host accepts router advertisements only from its own network, not from pods', () => {
  const send = (netnsFile: string) => {
    const inside = (...command: string[]) => run('nsenter', `--net=${netnsFile}`, ...command);
    inside('perl', '-e', announce, Number.parseInt(inside('ip', '-o', 'link', 'show', 'eth0'), 10).toString());
  };
  const routers = () => one!.run('ip', '-6', 'route', 'show', 'default');
  const setting = (device: string) => one!.run('cat', `/proc/sys/net/ipv6/conf/${device}/accept_ra`).trim();
  assert.equal(['kontiki0', 'docker0', 'eth0'].map(setting), ['0', '1', '2']);
  send(pods[0]!.netnsFile);
  // The kernel drops advertisements until both addresses have passed duplicate detection, and may process one after the sender has
  // exited.
  for (let attempts = 0; attempts < 500 && !routers().includes('eth0'); attempts++) send(outside!.netnsFile);
  assert.match(routers(), 'dev eth0 proto ra');
  assert.not.match(routers(), 'kontiki0');
});

test('services, node ports, host ports and policies hold for IPv6', async () => {
  const [a, b, c] = pods;
  const backends = [{ ip: c!.ips[1]!, port: 80 }];
  const node = { protocol: 'tcp', port: 30_080, public: true, family: 'IPv6', backends } as const;
  const services = [
    { ip: 'fd43::10', protocol: 'tcp', port: 8000, backends, stickySeconds: 60 } as const,
    { ip: 'fd43::10', protocol: 'tcp', port: 8001, backends: [] } as const,
    { ip: 'fd43::11', protocol: 'tcp', port: 80, backends: [{ ip: a!.ips[1]!, port: 80 }] } as const,
    { ip: 'fd43::12', protocol: 'all', port: 0, backends } as const,
    node,
  ];
  await Promise.all([one!, two!].map(({ network }) => network.setServices(services, ['10.43.0.0/16', 'fd43::/112'])));
  for (const { name, netnsFile } of [a!, one!, two!])
    assert.is((await request(netnsFile, 'fd43::10', 8000)).split(' ')[0], 'c', name);
  assert.is(await request(a!.netnsFile, 'fd43::12'), `c ${a!.ips[1]}`, 'all ports');
  assert.is(await request(a!.netnsFile, 'fd43::10', 8001), 'ECONNREFUSED');
  assert.is((await request(a!.netnsFile, 'fd43::11')).split(' ')[0], 'a', 'itself, through a service');
  assert.is((await request(outside!.netnsFile, v6(one!), 30_080)).split(' ')[0], 'c');

  await one!.network.setHostPorts(b!.ips.map((podIp) => ({ protocol: 'tcp', hostPort: 8080, podIp, port: 80 })));
  assert.is(await request(outside!.netnsFile, v6(one!), 8080), `b ${v6(outside!)}`);
  assert.is(await request(outside!.netnsFile, one!.nodeIp, 8080), `b ${outside!.nodeIp}`);

  const ingress = [{ pods: { name: 'c', ips: [c!.ips[1]!] }, ports: [{ protocol: 'tcp', range: [80, 80] } as const] }];
  await one!.network.setPolicies([{ ip: b!.ips[1]!, ingress }]);
  assert.is(await request(c!.netnsFile, b!.ips[1]!), `b ${c!.ips[1]}`);
  assert.is(await request(a!.netnsFile, b!.ips[1]!), 'ECONNREFUSED');
  assert.is(await request(a!.netnsFile, b!.ips[0]!), `b ${a!.ips[0]}`, 'each family has its own rules');
  assert.match(await request(one!.netnsFile, b!.ips[1]!), 'b ', 'probes pass');
  await one!.network.setPolicies([]);
});

test('egress rules hold towards the own node in both families, and neighbor discovery and probes pass', async () => {
  const [a] = pods;
  const linkLocal = /inet6 (fe80:[^/]+)/.exec(one!.run('ip', 'address', 'show', 'dev', 'kontiki0'))![1];
  const toNode = (host: string) => request(a!.netnsFile, host, 8_081);
  assert.is(await toNode(v6(one!)), `node ${a!.ips[1]}`);

  await one!.network.setPolicies(a!.ips.map((ip) => ({ ip, egress: [] })));
  one!.run('ip', 'neighbour', 'flush', 'dev', 'kontiki0');
  run('nsenter', `--net=${a!.netnsFile}`, 'ip', 'neighbour', 'flush', 'dev', 'eth0');
  for (const ip of a!.ips) assert.match(await request(one!.netnsFile, ip), 'a ');
  for (const host of [one!.nodeIp, v6(one!), 'fd98:0:0:1::1', `${linkLocal}%eth0`])
    assert.is(await toNode(host), 'ECONNREFUSED', host);
  await one!.network.setPolicies([]);
});

test("a pod cannot pass its neighbor's policies by link-local addresses", async () => {
  const [a, b] = pods;
  const linkLocalOf = ({ netnsFile }: { netnsFile: string }) =>
    until('a usable link-local address', () => {
      const shown = run('nsenter', `--net=${netnsFile}`, 'ip', 'address', 'show', 'dev', 'eth0', '-tentative');
      return /inet6 (fe80:[^/]+)/.exec(shown)?.[1];
    });
  const [, target] = await Promise.all([a!, b!].map(linkLocalOf));

  await one!.network.setPolicies(b!.ips.map((ip) => ({ ip, ingress: [] })));
  assert.is(await request(a!.netnsFile, `${target}%eth0`), 'ECONNREFUSED');
  await one!.network.setPolicies([]);
});

/** DNS servers on port 53 of all addresses, as a host may have, and on free ports of the cluster DNS addresses. */
const dnsServers = `
const serve = (text, address, port) => new Promise((resolve) => {
  const ipv6Only = address.includes(':');
  const udp = require('node:dgram').createSocket({ type: ipv6Only ? 'udp6' : 'udp4', ipv6Only });
  udp.on('message', (query, from) => udp.send(text, from.port, from.address)).bind(port, address, () => {
    const tcp = require('node:net').createServer((socket) => socket.on('error', () => {}).end(text));
    tcp.listen({ host: address, port, ipv6Only }, () =>
      resolve({ address, udp: udp.address().port, tcp: tcp.address().port, metrics: tcp.address().port }));
  });
});
Promise.all([serve('node', '0.0.0.0', 53), serve('node', '::', 53)])
  .then(() => Promise.all(process.argv.slice(1).map((address) => serve('cluster', address, 0))))
  .then((places) => console.log(JSON.stringify(places)));`;

test('DNS is served on port 53, which a host process may use as well; policies apply', async () => {
  const addresses = ['10.43.0.10', 'fd43::a'];
  const { network } = one!;
  await network.setDnsAddresses(addresses);
  const server = spawn('nsenter', [`--net=${one!.netnsFile}`, process.execPath, '-e', dnsServers, ...addresses], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  servers.push(server);
  await network.setDnsListeners(JSON.parse(String((await once(server.stdout, 'data'))[0])));
  const [a] = pods;
  const responses = async (netnsFile: string, hosts = addresses) => {
    const pending = hosts.flatMap((host) => [true, false].map((udp) => speakers.request(netnsFile, host, 53, { udp })));
    return (await Promise.all(pending)).flat();
  };
  const all = (text: string) => [text, text, text, text];
  assert.equal(await responses(a!.netnsFile), all('cluster'));
  assert.equal(await responses(one!.netnsFile), all('cluster'));
  assert.equal(await responses(outside!.netnsFile, [one!.nodeIp, v6(one!)]), all('node'));
  await network.setPolicies(a!.ips.map((ip) => ({ ip, egress: [] })));
  // Each protocol's error for "prohibited".
  assert.equal(await responses(a!.netnsFile), ['EHOSTUNREACH', 'ECONNREFUSED', 'EACCES', 'ECONNREFUSED']);
  const ports = [{ protocol: 'udp', range: [53, 53] } as const];
  const toDns = addresses.map((ip) => ({ pods: { name: 'dns', ips: [ip] }, ports }));
  await network.setPolicies(a!.ips.map((ip, index) => ({ ip, egress: [toDns[index]!] })));
  assert.equal(await responses(a!.netnsFile), ['cluster', 'ECONNREFUSED', 'cluster', 'ECONNREFUSED']);

  assert.match(one!.run('ip', 'address', 'show', 'dev', 'lo'), 'fd43::a/128');
  await one!.network.stop();
  assert.is(one!.run('nft', 'list', 'tables').trim(), '');
  assert.not.match(one!.run('ip', 'address', 'show', 'dev', 'lo'), 'fd43::a');
});

test.run();
