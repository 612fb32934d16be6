/** Host ports that forward to pods, in the kernel. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Family } from '../../../src/lib/net/addresses.ts';
import { test } from '../../support/uvu.ts';
import { run, type TestNode, TestNodes } from './test-hosts.ts';

let nodes: TestNodes;
let [one, two]: TestNode[] = [];
test.before.each(async () => {
  nodes = new TestNodes();
  [one, two] = await nodes.make(2);
  const all = [one!, two!];
  await Promise.all(all.map((node) => node.network.start(node.podCidr, node.nodeIp)));
  const peers = all.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  await Promise.all(all.map(({ network }) => network.setPeers(peers)));
});
test.after.each(() => nodes.remove());

/** The response that a client in namespace `client` gets from a server in `server`. */
function request(server: string, client: string, host: string, port: number): string {
  const script = `
    nsenter --net=${server} busybox timeout 60 busybox nc -l -p 80 -e echo hello & listener=$!
    until nsenter --net=${server} busybox netstat -ltn | grep -q ':80 '; do kill -0 $listener || exit; busybox usleep 20000; done
    nsenter --net=${client} busybox timeout 10 busybox nc ${host} ${port} < /dev/null; kill $listener 2>/dev/null; wait $listener; true`;
  return run('sh', '-c', `{ ${script}; } 2>/dev/null`).trim();
}

test('other hosts, neighbors, the node and the pod itself reach it; once it is removed, none does', async () => {
  const [web, near, far] = [nodes.pod('web'), nodes.pod('near'), nodes.pod('far')];
  const { ip } = await one!.network.attach('web', web);
  await one!.network.attach('near', near);
  await two!.network.attach('far', far);
  const forward = { protocol: 'tcp', hostPort: 8080, podIp: ip, port: 80 } as const;
  await one!.network.setHostPorts([forward]);
  await one!.network.setHostPorts([forward]);
  for (const client of [two!.netnsFile, far, near, one!.netnsFile, web]) {
    assert.is(request(web, client, one!.nodeIp, 8080), 'hello', client);
  }
  assert.is(request(web, one!.netnsFile, '127.0.0.1', 8080), 'hello', 'the node at its loopback address');
  assert.is(request(web, one!.netnsFile, '127.0.0.2', 8080), '', 'this one belongs to programs');
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8081), '', 'other ports lead nowhere');
  await one!.network.setHostPorts([{ ...forward, hostIp: '192.0.2.1' }]);
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), '', 'held at another address only');
  await one!.network.setHostPorts([{ ...forward, hostIp: one!.nodeIp }]);
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), 'hello');
  await one!.network.setHostPorts([]);
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), '');
});

test("node ports respond on 127.0.0.1; external connections to services on the host's loopback are dropped", async () => {
  const [near, far] = [nodes.pod('near'), nodes.pod('far')];
  await one!.network.attach('near', near);
  const { ip } = await two!.network.attach('far', far);
  const backends = [{ ip, port: 80 }];
  await one!.network.setServices([{ protocol: 'tcp', port: 30_080, public: true, backends }], ['10.97.0.0/16']);
  assert.is(request(far, one!.netnsFile, '127.0.0.1', 30_080), 'hello', 'a pod of another node');
  // A neighbor that sends packets for 127.0.0.1 to this node.
  run('nsenter', `--net=${near}`, 'ip', 'address', 'flush', 'dev', 'lo');
  run('nsenter', `--net=${near}`, 'ip', 'route', 'add', '127.0.0.1', 'via', '10.98.1.1', 'dev', 'eth0');
  run('nsenter', `--net=${near}`, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet');
  assert.match(run('nsenter', `--net=${near}`, 'ip', 'route', 'get', '127.0.0.1'), 'dev eth0');
  assert.is(request(one!.netnsFile, near, '127.0.0.1', 80), '');
  assert.is(request(one!.netnsFile, near, '10.98.1.1', 80), 'hello', 'at its other addresses it answers');
  one!.run('nft', 'flush chain ip kontiki loopback');
  assert.is(request(one!.netnsFile, near, '127.0.0.1', 80), 'hello', 'the kernel alone would let it in');
});

test("a firewall reload deletes Kontiki's table only until the next resync, and the firewall stays", async () => {
  const web = nodes.pod('web');
  const { ip } = await one!.network.attach('web', web);
  await one!.network.setHostPorts([{ protocol: 'tcp', hostPort: 8080, podIp: ip, port: 80 }]);
  await one!.network.setDnsAddresses([]);
  const service = { ip: '10.97.0.1', protocol: 'tcp', port: 8081, backends: [{ ip, port: 80 }] } as const;
  await one!.network.setServices([service], ['10.97.0.0/16']);
  await one!.network.setPolicies([]);
  const own = () => one!.run('nft', 'list', 'table', 'ip', 'kontiki').replace(/packets \d+ bytes \d+/g, '');
  const before = own();
  one!.run('nft', 'flush ruleset; add table inet filter');
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), '');
  await one!.network.restore!(new Set(['unknown']));
  await one!.network.restore!(new Set(['unknown']));
  assert.is(own(), before);
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), 'hello');
  assert.is(request(web, one!.netnsFile, service.ip, service.port), 'hello', 'a service');
  assert.match(one!.run('nft', 'list', 'tables'), 'table inet filter');

  // Users save the whole ruleset, including other programs' rules.
  one!.run('sh', '-c', `(echo flush ruleset; nft list ruleset) > ${nodes.dir}/saved`);
  await one!.network.setHostPorts([{ protocol: 'tcp', hostPort: 8082, podIp: ip, port: 80 }]);
  one!.run('nft', '-f', `${nodes.dir}/saved`);
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8082), '');
  await one!.network.restore!(new Set(['unknown']));
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8082), 'hello', 'what came after the rules were saved');
  assert.is(request(web, two!.netnsFile, one!.nodeIp, 8080), '', 'what had gone');
});

const socket = "const [type] = process.argv.slice(1); const socket = require('node:dgram').createSocket(type);";

/** A UDP server on port 53 of a pod that responds with its name; resolves when it listens. */
async function serve(netnsFile: string, type: string, name: string): Promise<ChildProcess> {
  const script = `${socket} socket.on('message', (_, { port, address }) => socket.send('${name}', port, address)); socket.bind(53, () => console.log('up'));`;
  const server = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', script, type], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(server.stdout!, 'data');
  return server;
}

/**
 * Sends continuously from one port, and prints the responder whenever it changes. A late reply from a previous pod comes from
 * another port.
 */
function sendSteadily(netnsFile: string, type: string, host: string, port: number): ChildProcess {
  const script = `${socket} let last;
    socket.on('message', (name, from) => { if (from.port === ${port} && last !== String(name)) console.log(last = String(name)); });
    socket.on('error', () => {}); setInterval(() => socket.send('?', ${port}, '${host}'), 20);`;
  return spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', script, type], { stdio: ['ignore', 'pipe', 'inherit'] });
}

for (const family of ['IPv4', 'IPv6'] as const) {
  test(`a steady sender of UDP reaches each pod that holds the port, whoever came first: ${family}`, () => sendTo(family));
}

async function sendTo(family: Family): Promise<void> {
  const [type, index] = family === 'IPv4' ? ['udp4', 0] : ['udp6', 1];
  const hostOf = ({ nodeIp }: TestNode) => (family === 'IPv4' ? nodeIp : nodeIp.replace('10.99.0.', 'fd99::'));
  const podCidr = family === 'IPv4' ? one!.podCidr : `${one!.podCidr},fd98::/64`;
  if (family === 'IPv6') {
    for (const node of [one!, two!]) node.run('ip', 'address', 'add', `${hostOf(node)}/64`, 'dev', 'eth0', 'nodad');
    await one!.network.start(podCidr, one!.nodeIp);
  }
  const pods = ['one', 'two', 'three'].map((name) => nodes.pod(name));
  const ips = await Promise.all(pods.map(async (file, number) => (await one!.network.attach(`pod-${number}`, file)).ips[index]!));
  const forwardTo = (number: number) => [{ protocol: 'udp', hostPort: 5353, podIp: ips[number]!, port: 53 } as const];
  const programs: ChildProcess[] = [];
  const flowIds = () =>
    one!.run('conntrack', '-L', '-f', family.toLowerCase(), '-p', 'udp', '--dport', '5353', '-o', 'id').match(/id=\d+/g);
  try {
    for (const [number, file] of pods.entries()) programs.push(await serve(file, type, `pod ${number}`));
    const sender = sendSteadily(two!.netnsFile, type, hostOf(one!), 5353);
    programs.push(sender);
    const responses = createInterface(sender.stdout!)[Symbol.asyncIterator]();
    const next = async () =>
      (await Promise.race([responses.next(), once(AbortSignal.timeout(240_000), 'abort')])) as { value?: string };
    // Its conntrack entry exists before the port is forwarded.
    while (!flowIds()) await setTimeout(20);
    await one!.network.setHostPorts(forwardTo(0));
    assert.is((await next()).value, 'pod 0');
    await one!.network.setHostPorts([]);
    await one!.network.setHostPorts(forwardTo(1));
    assert.is((await next()).value, 'pod 1');

    const before = flowIds();
    one!.restart();
    await one!.network.start(podCidr, one!.nodeIp);
    // As at agent startup: Services come first.
    await one!.network.setServices([], ['10.97.0.0/16']);
    await one!.network.setHostPorts(forwardTo(1));
    assert.equal(flowIds(), before, 'a good flow outlives a restart of the agent');
    one!.restart();
    await one!.network.start(podCidr, one!.nodeIp);
    await one!.network.setHostPorts(forwardTo(2));
    assert.is((await next()).value, 'pod 2', 'replaced while no agent ran');
  } finally {
    for (const program of programs) program.kill();
    await Promise.all(programs.map((program) => program.exitCode ?? program.signalCode ?? once(program, 'exit')));
  }
}

test.run();
