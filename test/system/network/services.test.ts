/** Services in the kernel: every kind of client and address, and backend churn. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { VipAssigner } from '../../../src/cluster/vip/linux/assigner.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { AddressPool } from '../../../src/machinery/network/address-pool.ts';
import { AddressAnnouncer } from '../../../src/network/pod/announcing/address-announcer.ts';
import type { ServiceBackend, ServiceFrontend } from '../../../src/network/pod/types.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers, Program } from './programs.ts';
import { until } from './site-nodes.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

let nodes: TestNodes;
let [one, two, outside]: TestNode[] = [];
let servers: ChildProcess[] = [];
const speakers = new EchoPeers();
let pods: { name: string; netnsFile: string; ip: string }[] = [];

test.before(async () => {
  nodes = new TestNodes();
  [one, two, outside] = await nodes.make(3);
  const members = [one!, two!];
  await Promise.all(members.map((node) => node.network.start(node.podCidr, node.nodeIp)));
  const peers = members.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  await Promise.all(members.map(({ network }) => network.setPeers(peers)));
  for (const [name, node] of [
    ['a', one],
    ['b', one],
    ['c', two],
  ] as const) {
    const netnsFile = nodes.pod(name);
    const { ip } = await node!.network.attach(`pod-${name}`, netnsFile);
    pods.push({ name, netnsFile, ip });
    await speakers.add(netnsFile, name, 80, 81);
  }
});
test.after(async () => {
  for (const server of servers) server.kill();
  await Promise.all(servers.map((server) => server.exitCode ?? server.signalCode ?? once(server, 'exit')));
  await speakers.end();
  servers = [];
  pods = [];
  await nodes.remove();
});

/** The responses to `count` sequential connections from there. */
const request = (netnsFile: string, host: string, port: number, count = 1) => speakers.request(netnsFile, host, port, { count });
/** For cases where no response is expected. */
const requestBriefly = (netnsFile: string, host: string, port: number) =>
  speakers.request(netnsFile, host, port, { timeoutMs: 700 });
const names = (responses: string[]) => [...new Set(responses.map((response) => response.split(' ')[0]))].sort().join('');
const backends = (wanted: string, port = 80): ServiceBackend[] =>
  pods.filter(({ name }) => wanted.includes(name)).map(({ ip }) => ({ ip, port }));
const setServices = (frontends: readonly ServiceFrontend[]) =>
  Promise.all([one!, two!].map(({ network }) => network.setServices(frontends, ranges)));
const clusterIp = '10.43.0.10';
const ranges = ['10.43.0.0/16'];
const tcp = { ip: clusterIp, protocol: 'tcp', port: 8000 } as const;

test('a virtual IP forwards all ports, and keeps the address of the client', async () => {
  const all = { ip: clusterIp, protocol: 'all', port: 0 } as const;
  const { netnsFile, ip } = pods[0]!;
  for (const name of 'bc') {
    await setServices([{ ...all, backends: backends(name, 0) }]);
    assert.equal(await request(netnsFile, clusterIp, 80), [`${name} ${ip}`]);
    assert.equal(await speakers.request(netnsFile, clusterIp, 81, { udp: true }), [`${name} ${ip}`]);
  }

  await setServices([{ ...all, backends: backends('abc', 0) }]);
  for (const from of [netnsFile, two!.netnsFile]) assert.is(names(await request(from, clusterIp, 81, 60)), 'abc');

  await setServices([{ ...all, backends: [] }]);
  assert.equal(await request(netnsFile, clusterIp, 80), ['ECONNREFUSED']);
});

test('pods and nodes reach all pods of a Service, including their own; a Service without endpoints rejects at once', async () => {
  await setServices([
    { ...tcp, backends: backends('abc') },
    { ...tcp, port: 8001, backends: [] },
  ]);
  for (const { netnsFile } of [...pods, one!, two!]) assert.is(names(await request(netnsFile, clusterIp, 8000, 40)), 'abc');
  for (const { netnsFile } of [pods[0]!, one!]) {
    assert.equal(await request(netnsFile, clusterIp, 8001), ['ECONNREFUSED'], 'without backends');
    assert.equal(await request(netnsFile, clusterIp, 8002), ['ECONNREFUSED'], 'a port that it does not have');
  }
  await setServices([{ ...tcp, backends: backends('b') }]);
  assert.is(names(await request(pods[2]!.netnsFile, clusterIp, 8000, 10)), 'b');
  await setServices([]);
  assert.equal(await request(pods[0]!.netnsFile, clusterIp, 8000), ['ECONNREFUSED'], 'an address that no service has');
});

test("node ports route to all pods; with the policy Local only to local ones, which see the client's address", async () => {
  const node = { protocol: 'tcp', port: 30080, public: true } as const;
  await setServices([{ ...node, backends: backends('abc') }]);
  for (const node of [one!, two!]) assert.is(names(await request(outside!.netnsFile, node.nodeIp, 30080, 40)), 'abc');
  assert.is(names(await request(pods[0]!.netnsFile, two!.nodeIp, 30080, 40)), 'abc');
  assert.is(names(await request(one!.netnsFile, one!.nodeIp, 30080, 40)), 'abc');

  const local = (here: string) => [{ ...node, backends: backends('ab'), outside: backends(here) }];
  await one!.network.setServices(local('ab'), ranges);
  await two!.network.setServices(local(''), ranges);
  const responses = await request(outside!.netnsFile, one!.nodeIp, 30080, 20);
  assert.is(names(responses), 'ab');
  assert.ok(
    responses.every((response) => response.endsWith(` ${outside!.nodeIp}`)),
    'the client keeps its address',
  );
  assert.equal(await requestBriefly(outside!.netnsFile, two!.nodeIp, 30080), ['silence'], 'no pod there');
  assert.is(names(await request(pods[2]!.netnsFile, two!.nodeIp, 30080, 20)), 'ab', 'from inside all count');
});

test('with the policy Local, pods keep their address too; with the policy Cluster they do not', async () => {
  const client = pods[0]!;
  const seen = async (host: string, port: number) => {
    const responses = await request(client.netnsFile, host, port, 30);
    assert.match(names(responses), /^(b|c|bc)$/);
    return [...new Set(responses.map((response) => response.split(' ')[1]))];
  };
  for (const sticky of [{}, { stickySeconds: 60 }]) {
    const open = { protocol: 'tcp', public: true, backends: backends('bc'), ...sticky } as const;
    const local = { ...open, outside: backends('b') };
    const ip = '198.51.100.7';
    await setServices([
      { ...local, ip, port: 80 },
      { ...local, port: 30081 },
      { ...open, ip, port: 81 },
    ]);
    assert.equal(await seen(ip, 80), [client.ip]);
    assert.equal(await seen(one!.nodeIp, 30081), [client.ip]);
    assert.not((await seen(ip, 81)).includes(client.ip));
    assert.match(names(await request(one!.netnsFile, one!.nodeIp, 30081, 30)), /^(b|c|bc)$/, 'the node reaches them too');
  }
});

test("a node's address routes to pods on that node only, unless a host process listens", async () => {
  const on = ({ nodeIp }: TestNode, port: number) =>
    ({ ip: nodeIp, protocol: 'tcp', port, public: true, backends: backends('ac') }) as const;
  await setServices([on(one!, 8080), on(two!, 8080), on(one!, 22), on(two!, 22)]);
  const listen = `require('node:net').createServer((socket) => socket.end('node')).listen(22, '0.0.0.0', () => console.log('up'))`;
  const program = spawn('nsenter', [`--net=${two!.netnsFile}`, process.execPath, '-e', listen], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  servers.push(program);
  await once(program.stdout!, 'data');
  for (const { netnsFile } of [outside!, one!, two!, pods[0]!])
    assert.is(names(await request(netnsFile, two!.nodeIp, 8080, 20)), 'ac');
  for (const { netnsFile } of [outside!, one!, pods[0]!]) assert.equal(await request(netnsFile, two!.nodeIp, 22), ['node']);
  assert.is(names(await request(outside!.netnsFile, one!.nodeIp, 22, 20)), 'ac', 'where nobody listens');
});

test("a node has no elements for another node's address, until that address is no longer a node's", async () => {
  const nodeIp = '198.51.100.9';
  const peers = [one!, two!].map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  const third = { nodeName: 'third', nodeIp, podCidr: '10.42.200.0/24' };
  const on = (ip: string) => ({ ip, protocol: 'tcp', port: 8080, public: true, backends: backends('ac') }) as const;
  const routed = () => {
    const slots = one!.run('nft', 'list', 'map', 'ip', 'kontiki', 'service_slots');
    return [one!.nodeIp, two!.nodeIp, nodeIp].filter((ip) => slots.includes(`${ip} . tcp`));
  };
  await one!.network.setPeers([...peers, third]);
  await setServices([on(one!.nodeIp), on(two!.nodeIp)]);
  await setServices([on(one!.nodeIp), on(two!.nodeIp), on(nodeIp)]);
  assert.equal(routed(), [one!.nodeIp]);
  await one!.network.setPeers(peers);
  assert.equal(routed(), [one!.nodeIp, nodeIp]);
  await one!.network.setPeers([...peers, third]);
  assert.equal(routed(), [one!.nodeIp]);
  await one!.network.setPeers(peers);
});

test('one node answers for a pool address; when another takes it over, the neighbors learn that at once', async () => {
  const ips = ['10.99.0.200', 'fd99::200'];
  const pool = new AddressPool(['10.99.0.200-10.99.0.210', 'fd99::200/124']);
  for (const [index, node] of [one!, two!, outside!].entries())
    node.run('ip', 'address', 'add', `fd99::${index + 1}/64`, 'dev', 'eth0', 'nodad');
  // As the pod network does where pods have IPv6.
  for (const node of [one!, two!]) node.run('sh', '-c', 'echo 1 > /proc/sys/net/ipv6/conf/all/forwarding');
  const announcerOf = ({ executor, nodeIp }: TestNode) => new AddressAnnouncer({ executor, nodeIp, pool });
  const [first, second] = [announcerOf(one!), announcerOf(two!)];
  await setServices([{ ip: ips[0]!, protocol: 'tcp', port: 80, public: true, backends: backends('ac') }]);
  const holder = (ip: string) => /lladdr (\S+)/.exec(outside!.run('ip', 'neighbour', 'show', ip))?.[1];
  const macOf = (node: TestNode) => /ether (\S+)/.exec(node.run('ip', 'link', 'show', 'eth0'))?.[1];

  await first.set(ips);
  assert.is(names(await request(outside!.netnsFile, ips[0]!, 80, 20)), 'ac');
  assert.not.equal(await requestBriefly(outside!.netnsFile, ips[0]!, 22), ['node'], 'no program of the node is reached there');
  for (let tries = 0; tries < 30 && !holder(ips[1]!); tries++) await requestBriefly(outside!.netnsFile, ips[1]!, 80);
  for (const ip of ips) assert.is(holder(ip), macOf(one!));

  const probed = [...ips, '10.99.0.201', 'fd99::201'];
  assert.equal([...(await second.claimedElsewhere(probed))], ips);
  assert.equal([...(await first.claimedElsewhere(probed))], [], 'its own answers do not count');

  await second.set(ips);
  for (const ip of ips) assert.is(holder(ip), macOf(two!), 'nobody has asked');
  assert.equal([...(await first.claimedElsewhere(probed))], ips, 'it finds the conflict');
  await first.repeat(ips);
  for (const ip of ips) assert.is(holder(ip), macOf(one!));
  // A restarted agent knows what its predecessor announced.
  await announcerOf(one!).set([]);
  assert.is(one!.run('ip', 'neighbour', 'show', 'proxy').trim(), '');
  outside!.run('ip', 'neighbour', 'flush', 'all');
  assert.is(names(await request(outside!.netnsFile, ips[0]!, 80, 20)), 'ac');
  assert.is(holder(ips[0]!), macOf(two!));
  await second.set([]);
  assert.not.match(two!.run('ip', 'route'), '10.99.0.200');
});

test('a node holds a VIP for one second at a time, and its neighbors find it there', async () => {
  const wire = ({ executor }: TestNode) => new VipAssigner({ executor, clock: systemClock, logger: silentLogger });
  const [first, second] = [wire(one!), wire(two!)];
  for (const ip of ['10.99.0.220', 'fd99::220']) {
    const [here, there] = [await first.linkTo(ip), await second.linkTo(ip)];
    assert.is(await second.responderOf(ip, there!), undefined);
    // On a slow host it can expire before it is asked for.
    await until('the first node answers', async () => {
      await first.assign(ip, here!);
      await first.announce(ip, here!);
      return (await second.responderOf(ip, there!)) === here!.address;
    });
    // The kernel removes it unless it is renewed.
    const endMs = systemClock.monotonicMs() + 5_000;
    while ((await second.responderOf(ip, there!)) && systemClock.monotonicMs() < endMs);
    assert.is(await second.responderOf(ip, there!), undefined);
    await until('the second node answers', async () => {
      await second.assign(ip, there!);
      return (await first.responderOf(ip, here!)) === there!.address;
    });
    await second.release(ip, there!);
    assert.is(await first.responderOf(ip, here!), undefined);
  }
  assert.is(await first.linkTo('192.0.2.1'), undefined);
});

test('public addresses let in whom the ranges name', async () => {
  const frontend = { ip: '192.0.2.7', protocol: 'tcp', port: 80, public: true, backends: backends('ac') } as const;
  outside!.run('ip', 'route', 'add', '192.0.2.7/32', 'via', one!.nodeIp);
  await setServices([{ ...frontend, sources: [`${outside!.nodeIp}/32`, '10.1.0.0/16'] }]);
  assert.is(names(await request(outside!.netnsFile, '192.0.2.7', 80, 20)), 'ac');
  await setServices([{ ...frontend, sources: ['10.1.0.0/16'] }]);
  assert.equal(await requestBriefly(outside!.netnsFile, '192.0.2.7', 80), ['silence']);
});

test('a client stays with its pod, on all ports of the service, until the pod is gone', async () => {
  const sticky = (wanted: string) => [
    { ...tcp, backends: backends(wanted), stickySeconds: 60 },
    { ...tcp, port: 8001, backends: backends(wanted, 81), stickySeconds: 60 },
    { protocol: 'tcp', port: 30081, public: true, backends: backends(wanted), stickySeconds: 60 } as const,
  ];
  await setServices(sticky('abc'));
  const first = names(await request(pods[0]!.netnsFile, clusterIp, 8000, 20));
  assert.is(first.length, 1);
  assert.is(names(await request(pods[0]!.netnsFile, clusterIp, 8001, 20)), first);
  assert.is(names(await request(outside!.netnsFile, one!.nodeIp, 30081, 20)).length, 1);
  const others = 'abc'.replace(first, '');
  await setServices(sticky(others));
  const second = names(await request(pods[0]!.netnsFile, clusterIp, 8000, 20));
  assert.ok(second.length === 1 && others.includes(second), second);
  one!.restart();
  await one!.network.start(one!.podCidr, one!.nodeIp);
  await one!.network.setServices(sticky(others), ranges);
  assert.is(names(await request(pods[0]!.netnsFile, clusterIp, 8000, 20)), second, 'also after a restart of the agent');
});

test('a connection attempt to a dead pod moves to its replacement', async () => {
  const [client, dead] = [pods[0]!, pods[2]!];
  const drop = `chain in { type filter hook prerouting priority 0; ip daddr ${dead.ip} drop; }`;
  two!.run('nft', `table ip dead { ${drop}; }`);
  try {
    await setServices([{ ...tcp, port: 8003, backends: backends('c') }]);
    const responses = request(client.netnsFile, clusterIp, 8003);
    const isTracked = async () => one!.run('conntrack', '-L', '-p', 'tcp', '--dport', '8003').includes(dead.ip);
    await until(() => 'no conntrack entry', isTracked);

    await setServices([{ ...tcp, port: 8003, backends: backends('b') }]);
    assert.is(names(await responses), 'b');
  } finally {
    two!.run('nft', 'delete table ip dead');
  }
});

/** Holds one connection for each address, and says how it is. */
const holder = `
const net = require('node:net');
net.createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(82);
const held = {};
const answer = ([step, host, port]) => new Promise((resolve) => {
  if (step === 'listen') return resolve('');
  const socket = held[host + port] ??= net.connect({ host, port }).on('error', () => {});
  if (socket.destroyed) return resolve('reset');
  socket.once('data', () => resolve('open')).once('close', () => resolve('reset'));
  if (step === 'send') socket.write('x');
});`;

test('connections to a dead pod are reset, also those that only wait, and no others', async () => {
  const [client, alive, dead] = [pods[0]!, pods[1]!, pods[2]!];
  const programs = [client, one!, outside!, alive, dead].map(({ netnsFile }) => new Program(netnsFile, holder));
  const [inPod, onHost, fromOutside] = programs as [Program, Program, Program];
  const drop = `chain in { type filter hook prerouting priority 0; ip daddr ${dead.ip} drop; }`;
  try {
    // An earlier test has restarted the agent, which then learns its pods' namespaces again.
    await one!.network.attach(`pod-${client.name}`, client.netnsFile);
    for (const program of programs) await program.request(['listen']);
    const route = (name: string) =>
      setServices([
        { ...tcp, port: 8004, backends: backends(name, 82) },
        { protocol: 'tcp', port: 30082, public: true, backends: backends(name, 82) },
      ]);
    await route('b');
    assert.is(await inPod.request(['send', one!.nodeIp, 30082]), 'open');
    await route('c');
    const local = [
      [inPod, clusterIp, 8004],
      [inPod, dead.ip, 82],
      [onHost, clusterIp, 8004],
    ] as const;
    for (const [program, ...target] of local) assert.is(await program.request(['send', ...target]), 'open');
    assert.is(await fromOutside.request(['send', one!.nodeIp, 30082]), 'open');

    two!.run('nft', `table ip dead { ${drop}; }`);
    await route('');
    await one!.network.resetConnections(dead.ip);
    for (const [program, ...target] of local) assert.is(await program.request(['wait', ...target]), 'reset');
    assert.is(await fromOutside.request(['send', one!.nodeIp, 30082]), 'reset');
    assert.is(await inPod.request(['send', one!.nodeIp, 30082]), 'open');
  } finally {
    two!.run('nft', 'add table ip dead; delete table ip dead');
    await Promise.all(programs.map((program) => program.end()));
  }
});

test("removing the network restores the timeout of connection attempts, and an administrator's value stays", async () => {
  const { network, podCidr, nodeIp } = outside!;
  const name = 'net.netfilter.nf_conntrack_tcp_timeout_syn_sent';
  const timeout = () => Number(outside!.run('sysctl', '-n', name));
  await network.start(podCidr, nodeIp);
  assert.is(timeout(), 5);
  await network.stop();
  assert.is(timeout(), 120);

  outside!.run('sysctl', '-w', `${name}=60`);
  await network.start(podCidr, nodeIp);
  assert.is(timeout(), 60);
  await network.stop();
});

test("a continuous UDP sender moves to a Service's next pod, and reached none before", async () => {
  const udp = { ip: clusterIp, protocol: 'udp', port: 53 } as const;
  await one!.network.setHostPorts([]);
  await setServices([{ ...udp, backends: [] }]);
  // A late reply from a previous pod comes from the pod's own port.
  const script = `const socket = require('node:dgram').createSocket('udp4'); let last;
    socket.on('message', (text, { port }) => { const name = String(text)[0]; if (port === 53 && name !== last) console.log(last = name); });
    socket.on('error', () => {}); setInterval(() => socket.send('?', 53, '${clusterIp}'), 20);`;
  const sender = spawn('nsenter', [`--net=${pods[0]!.netnsFile}`, process.execPath, '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  servers.push(sender);
  for (const name of ['b', 'c', 'a']) {
    const [heard] = await Promise.all([
      once(sender.stdout!, 'data', { signal: AbortSignal.timeout(240_000) }),
      setServices([{ ...udp, backends: backends(name) }]),
    ]);
    assert.is(String(heard[0]).trim(), name);
  }
});

test.run();
