/** The pod network behind the real iptables, ufw and firewalld. Node one has the firewall, node two has none, and a third host is a client. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { ClientFilterSync } from '../../../src/network/firewall/client-filter-sync.ts';
import { HostFirewall } from '../../../src/network/firewall/host-firewall.ts';
import type { Openings } from '../../../src/network/firewall/openings.ts';
import { Firewalls } from '../../support/firewalls.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const nodes = new TestNodes();
const speakers = new EchoPeers();
let [one, two, client] = [] as unknown as [TestNode, TestNode, TestNode];
let firewalls: Firewalls;
const pods = {} as Record<'a' | 'b' | 'isolated' | 'far', { ip: string; netnsFile: string }>;
const dns = '10.43.0.10';
const openings: Openings = {
  podCidrs: ['10.98.1.0/24', '10.98.2.0/24'],
  nodeIps: ['10.99.0.2'],
  podPorts: [6443],
  nodePorts: { tcp: [7420], udp: [8472] },
  wireguardPorts: [51_820],
  usesCni: false,
};

async function connectNodes(podRoutes: 'auto' | 'tunnel'): Promise<void> {
  const peers = [one, two].map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  for (const node of [one, two]) {
    node.restart(0, podRoutes);
    await node.network.start(node.podCidr, node.nodeIp);
  }
  for (const node of [one, two]) await node.network.setPeers(peers);
}

async function setServices(): Promise<void> {
  const to = (ip: string, port = 80) => ({ protocol: 'tcp', backends: [{ ip, port }] }) as const;
  const frontends = [
    { ...to(one.nodeIp, 6443), ip: '10.43.0.1', port: 443 },
    { ...to(pods.b.ip), ip: '10.43.0.2', port: 80 },
    { ...to(pods.b.ip), port: 30_001, outside: [{ ip: pods.b.ip, port: 80 }] },
    { ...to(pods.far.ip), port: 30_002 },
    { ...to(two.nodeIp, 6443), port: 30_003 },
  ];
  for (const { network } of [one, two]) await network.setServices(frontends, ['10.43.0.0/16']);
  await one.network.setPolicies([{ ip: pods.isolated.ip, ingress: [] }]);
  await one.network.setDnsAddresses([dns]);
  await one.network.setDnsListeners([{ address: dns, udp: 5300, tcp: 5300, metrics: 5301 }]);
}

test.before(async () => {
  [one, two, client] = (await nodes.make(3)) as [TestNode, TestNode, TestNode];
  await connectNodes('tunnel');
  for (const name of ['a', 'b', 'isolated', 'far'] as const) {
    const netnsFile = nodes.pod(name);
    pods[name] = { netnsFile, ip: (await (name === 'far' ? two : one).network.attach(name, netnsFile)).ip };
    await speakers.add(netnsFile, name, 80);
  }
  await setServices();
  await speakers.add(one.netnsFile, 'one', 2222, 5300, 6443, 7420);
  await speakers.add(two.netnsFile, 'two', 6443);
  client.run('ip', 'route', 'add', one.podCidr, 'via', one.nodeIp);
  firewalls = new Firewalls(() => one.netnsFile, nodes.dir);
});
test.after(async () => {
  await firewalls.stop();
  await speakers.end();
  await nodes.remove();
});

type Path = readonly [from: { netnsFile: string }, host: string, port: number];
const needed = (): Record<string, Path> => ({
  'pod to pod': [pods.a, pods.b.ip, 80],
  'pod to a pod of another node': [pods.a, pods.far.ip, 80],
  'pod of another node to pod': [pods.far, pods.a.ip, 80],
  'pod to Service': [pods.a, '10.43.0.2', 80],
  'pod to the API': [pods.a, '10.43.0.1', 443],
  'pod of another node to the API': [pods.far, '10.43.0.1', 443],
  'pod to DNS': [pods.a, dns, 53],
  'node to pod': [one, pods.a.ip, 80],
  'node to node': [two, one.nodeIp, 7420],
  'node port with a local pod': [client, one.nodeIp, 30_001],
  'node port with a remote pod': [client, one.nodeIp, 30_002],
  'node port with a host as endpoint': [client, one.nodeIp, 30_003],
});
const forwardingDenied = (): Record<string, Path> => ({
  'against a NetworkPolicy': [pods.a, pods.isolated.ip, 80],
  'client to a pod IP': [client, pods.a.ip, 80],
});
const inputDenied = (): Record<string, Path> => ({
  'client to the API': [client, one.nodeIp, 6443],
  'client to the peer port': [client, one.nodeIp, 7420],
  'node to a port of the host': [two, one.nodeIp, 2222],
});

/** The names of the paths that work. */
async function passing(paths: Record<string, Path>): Promise<string[]> {
  const request = async ([name, [{ netnsFile }, host, port]]: [string, Path]) => {
    const [response = ''] = await speakers.request(netnsFile, host, port, { timeoutMs: 700 });
    return response.includes(' ') ? [name] : [];
  };
  return (await Promise.all(Object.entries(paths).map(request))).flat();
}

async function untilOpen(): Promise<void> {
  const all = Object.keys(needed());
  let found = await passing(needed());
  for (let tries = 0; tries < 100 && found.length < all.length; tries++) found = await sleep(200).then(() => passing(needed()));
  assert.equal(found, all);
}

function newFirewall(): HostFirewall {
  const withBus = <T>(call: (command: string, args: readonly string[], options: object) => T) => {
    return (command: string, args: readonly string[], options = {}) => call(command, args, { ...options, env: firewalls.env });
  };
  const { executor: own } = one;
  const executor = { run: withBus(own.run.bind(own)), check: withBus(own.check.bind(own)) } as Executor;
  const dataDir = join(nodes.dir, 'data-1');
  return new HostFirewall({ executor, dataDir, nodeIp: one.nodeIp, clock: systemClock, logger: silentLogger });
}

/** The firewall is in force. `listing` shows its rules, which must be the same in the end. */
async function check(listing: () => Promise<string>, reload: () => Promise<unknown>, denied: Record<string, Path>) {
  const original = await listing();
  assert.not.ok((await passing(needed())).includes('pod to pod'), 'the firewall blocks pods');
  let firewall = newFirewall();
  try {
    await firewall.start();
    firewall.set(openings);
    await untilOpen();
    assert.equal(await passing(denied), []);
    await new ClientFilterSync({ ...one, clock: systemClock, logger: silentLogger }).sync();
    await reload();
    firewall.refresh();
    await untilOpen();

    await firewall.stop();
    await reload();
    // As after a reboot, when the API server is not available yet.
    firewall = newFirewall();
    await firewall.start();
    await untilOpen();
  } finally {
    await firewall.stop();
  }
  await newFirewall().remove();
  assert.is(await listing(), original);
}

for (const iptables of ['iptables-nft', 'iptables-legacy']) {
  test(`${iptables}: Docker's FORWARD DROP, and a final REJECT`, async () => {
    const run = (...args: string[]) => firewalls.run(iptables, ...args);
    const flush = () => run('-F').then(() => run('-X'));
    await run('-P', 'FORWARD', 'DROP');
    await check(() => run('-S'), flush, forwardingDenied());
    await run('-P', 'FORWARD', 'ACCEPT');

    const reject = () => flush().then(() => run('-A', 'FORWARD', '-j', 'REJECT'));
    await reject();
    await check(() => run('-S'), reject, forwardingDenied());
    await flush();
  });
}

test("ufw: it denies in every direction, and the administrator's own rules still hold", async () => {
  await firewalls.run('ufw', 'route', 'deny', 'from', pods.b.ip);
  await firewalls.run('ufw', '--force', 'enable');
  one.run('iptables', '-P', 'OUTPUT', 'DROP');
  one.run('iptables', '-F', 'ufw-track-output');
  const denied: Record<string, Path> = {
    ...forwardingDenied(),
    ...inputDenied(),
    'pod to a port of the host': [pods.a, one.nodeIp, 2222],
    'against ufw route deny': [pods.b, pods.a.ip, 80],
  };
  const restart = async () => {
    await firewalls.run('/lib/ufw/ufw-init', 'flush-all');
    await firewalls.run('/lib/ufw/ufw-init', 'start');
    one.run('iptables', '-P', 'OUTPUT', 'DROP');
    one.run('iptables', '-F', 'ufw-track-output');
  };
  await restart();
  await check(() => firewalls.run('iptables', '-S'), restart, denied);
  await firewalls.run('/lib/ufw/ufw-init', 'flush-all');
});

test("firewalld, with direct routes: the administrator's own entries stay", async () => {
  await connectNodes('auto');
  await setServices();
  assert.match(one.run('ip', 'route', 'get', pods.far.ip), 'dev eth0');
  await firewalls.startFirewalld();
  const command = (...args: string[]) => firewalls.run('firewall-cmd', ...args);
  await command('--permanent', '--zone=trusted', `--add-source=${two.podCidr}`);
  await command('--reload');
  const denied = { ...forwardingDenied(), ...inputDenied() };
  await check(
    () => command('--list-all-zones'),
    () => command('--reload'),
    denied,
  );
});

test.run();
