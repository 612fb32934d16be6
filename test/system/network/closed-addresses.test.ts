/** A node's report and doctor agree with what a client gets, behind the real firewalls. The pool is on the node's second interface. */

import * as assert from 'uvu/assert';
import { offerToOpenPorts, readClosedPorts } from '../../../src/cli/nodes/host-ports.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import { readExposure } from '../../../src/doctor/exposure.ts';
import { readNetworkState } from '../../../src/doctor/network-state.ts';
import { closedPorts, examinePorts } from '../../../src/doctor/ports.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Node, Service } from '../../../src/machinery/kinds/types.ts';
import { AddressPool } from '../../../src/machinery/network/address-pool.ts';
import { obstaclesAt } from '../../../src/machinery/network/address-reports.ts';
import { addressServiceLabels } from '../../../src/machinery/network/address-requests.ts';
import { servedAddressesAnnotation } from '../../../src/machinery/network/served-addresses.ts';
import { ClientFilterSync } from '../../../src/network/firewall/client-filter-sync.ts';
import { Iptables } from '../../../src/network/firewall/iptables.ts';
import { deniesByDefault } from '../../../src/network/firewall/read-host-chains.ts';
import { setListenIps } from '../../../src/network/ingress/address-rules.ts';
import { AddressAnnouncer } from '../../../src/network/pod/announcing/address-announcer.ts';
import { AddressChecks } from '../../../src/network/services/address-checks.ts';
import { Firewalls } from '../../support/firewalls.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const hosts = new TestNodes();
const speakers = new EchoPeers();
let [node, client] = [] as unknown as [TestNode, TestNode];
let firewalls: Firewalls;
let checks: AddressChecks;
let announcer: AddressAnnouncer;
let ownNode: Node;

const config = parseConfig('cluster: { podCidr: 10.98.0.0/16 }', 'test');
const podCidrs = [config.cluster.podCidr];
const ips = { service: '10.97.0.240', gateway: '10.97.0.241' };
const [listenIp, port] = ['10.43.0.7', 8443];
const pool = new AddressPool(Object.values(ips));
const run = (program: string, args: string[]) => node.executor.check(program, args);

test.before(async () => {
  [node, client] = (await hosts.make(2)) as [TestNode, TestNode];
  const { network, executor, nodeIp, podCidr } = node;
  node.run('ip', 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth1', 'netns', client.netnsFile);
  for (const [index, host] of [node, client].entries())
    host.run('sh', '-ec', `ip address add 10.97.0.${index + 1}/24 dev eth1; ip link set eth1 up`);

  await network.start(podCidr, nodeIp);
  const pod = hosts.pod('web');
  const ofPod = [{ ip: (await network.attach('web', pod)).ip, port: 8080 }];
  const ofProxy = [{ ip: listenIp, port }];
  const frontend = { protocol: 'tcp', port, public: true } as const;
  const frontends = [
    { ...frontend, ip: ips.service, backends: ofPod },
    { ...frontend, ip: ips.gateway, backends: ofProxy, outside: ofProxy },
  ];
  await network.setServices(frontends, ['10.43.0.0/16']);
  await setListenIps(executor, [listenIp]);
  await speakers.add(pod, 'pod', 8080);
  await speakers.add(node.netnsFile, 'node', port, config.api.port);
  announcer = new AddressAnnouncer({ ...node, pool });
  await announcer.set(Object.values(ips));
  firewalls = new Firewalls(() => node.netnsFile, hosts.dir);

  const served = { [servedAddressesAnnotation]: JSON.stringify([{ ip: ips.gateway, listenIp, ports: [port], blocked: 0 }]) };
  const annotate = (annotations = {}) => {
    const metadata = { name: 'a', annotations: { ...served, ...annotations } };
    ownNode = { apiVersion: 'v1', kind: 'Node', metadata, spec: { podCIDRs: [podCidr] } };
  };
  annotate();
  checks = new AddressChecks({
    ...{ pool, executor, clock: systemClock, logger: silentLogger, podCidrs },
    host: { nodeIp, filtersClients: true },
    node: () => ownNode,
    nodes: { list: () => [ownNode], get: () => ownNode },
    client: { patch: async (...args: unknown[]) => annotate((args[3] as Node).metadata.annotations) } as never,
  });
  const use = (ip: string, labels = {}) => ({
    ip,
    announcers: ['a'],
    service: { metadata: { labels }, spec: { ports: [{ port }] } } as Service,
  });
  checks.setUses([use(ips.service), use(ips.gateway, addressServiceLabels)], () => []);
});
test.after(async () => {
  await firewalls.stop();
  await speakers.end();
  await hosts.remove();
});

async function check(): Promise<void> {
  checks.hostChanged();
  await checks.check();
}

/** `restricted`: this client gets through, but the node cannot say that of all. */
async function expect(expected: Record<keyof typeof ips, 'open' | 'restricted' | 'closed'>): Promise<void> {
  await new ClientFilterSync({ ...node, clock: systemClock, logger: silentLogger }).sync();
  await check();
  const listed = (await readExposure({ ...node, podCidrs }, run)).flatMap((one) => (one.interface === 'eth1' ? one.target : []));

  for (const name of ['service', 'gateway'] as const) {
    const isClosed = expected[name] === 'closed';
    const [response = ''] = await speakers.request(client.netnsFile, ips[name], port, { timeoutMs: isClosed ? 300 : 20_000 });
    assert.is(response.includes(' '), !isClosed, `the answer of the ${name}`);

    const finding = { open: {}, restricted: { isRestricted: true }, closed: { closed: [`${port}/tcp`], isClosed: true } };
    assert.equal(obstaclesAt(ownNode, ips[name]), finding[expected[name]], `the report on the ${name}`);
    assert.is(listed.includes(`${ips[name]}:${port}/tcp`), !isClosed, `doctor on the ${name}`);
  }
}

/** Runs the commands that doctor prints for closed addresses. */
async function followDoctor(): Promise<void> {
  const findings = examinePorts(config, node.nodeIp, await readNetworkState(run));
  for (const { message, fix = '' } of findings)
    if (message.includes(`:${port}/tcp`)) await firewalls.run('sh', '-ec', fix.split(';')[0]!);
}

const closedOfNode = async () =>
  closedPorts(config, node.nodeIp, await readNetworkState(run)).flatMap(({ ports }) => ports.map(({ port }) => port));

/** As `kontiki install --open-ports` does. */
async function openNodePorts(): Promise<void> {
  const host = { ...config, nodeIp: node.nodeIp };
  const runAny = (program: string, args: string[]) =>
    ['ufw', 'firewall-cmd'].includes(program) ? firewalls.run(program, ...args) : run(program, args);
  const apiResponds = async () =>
    (await speakers.request(client.netnsFile, node.nodeIp, config.api.port, { timeoutMs: 300 }))[0]?.includes(' ');

  assert.ok(await deniesByDefault(run));
  assert.not(await apiResponds());
  const [ofWitness] = await readClosedPorts({ ...host, witness: true }, run);
  assert.equal(
    ofWitness?.ports.map(({ port }) => port),
    [7420],
  );

  await offerToOpenPorts(host, true, runAny);
  assert.equal(await closedOfNode(), []);
  await until(apiResponds);
}

test('a pulled cable is reported, and the addresses answer again when it is back', async () => {
  client.run('ip', 'link', 'set', 'eth1', 'down');
  await announcer.repair();
  await check();
  assert.equal(obstaclesAt(ownNode, ips.service), { downDevice: 'eth1' });
  assert.equal([...(await announcer.claimedElsewhere(['10.97.0.9']))], ['10.97.0.9'], 'it takes nothing over meanwhile');

  client.run('ip', 'link', 'set', 'eth1', 'up');
  await announcer.repair();
  await expect({ service: 'open', gateway: 'open' });
});

test('ufw', async () => {
  const ufw = (command: string) => firewalls.run('ufw', ...command.split(' '));
  await ufw('allow in on eth0');
  await ufw('--force enable');
  const openings = { podCidrs: [node.podCidr], nodeIps: [], podPorts: [], nodePorts: { tcp: [], udp: [] } };
  await new Iptables(node.executor, 'nft', 'IPv4').reconcile({ ...openings, wireguardPorts: [], usesCni: false });
  await expect({ service: 'open', gateway: 'closed' });

  await followDoctor();
  await expect({ service: 'open', gateway: 'open' });
  await ufw(`deny ${port}/tcp`);
  await expect({ service: 'closed', gateway: 'closed' });
  await ufw('prepend allow from 10.97.0.0/24');
  await expect({ service: 'restricted', gateway: 'restricted' });

  await ufw('delete allow in on eth0');
  await ufw('delete allow from 10.97.0.0/24');
  await openNodePorts();
  await firewalls.run('/lib/ufw/ufw-init', 'flush-all');
  assert.not(await deniesByDefault(run));
});

test('plain nftables', async () => {
  const common = 'priority 0; policy drop; ct state established,related accept; ip saddr 10.98.0.0/16 accept';
  node.run(
    'nft',
    `table inet filter {
    set web { type inet_service; elements = { ${port} }; }
    chain input { type filter hook input ${common}; iif lo accept; icmp type echo-request accept; ip6 saddr fd00::/8 accept; tcp dport 6443 accept; }
    chain forward { type filter hook forward ${common}; }
  }`,
  );
  await expect({ service: 'closed', gateway: 'closed' });
  assert.equal(await closedOfNode(), [80, 443, 7420, 10250, 10260, 5353, 8472, 8473]);

  node.run('nft', 'add rule inet filter input tcp dport @web accept');
  await expect({ service: 'closed', gateway: 'restricted' });
  await followDoctor();
  await expect({ service: 'open', gateway: 'restricted' });
  node.run('nft', 'delete table inet filter');
});

test('firewalld, which accepts translated connections', async () => {
  await firewalls.startFirewalld();
  await expect({ service: 'open', gateway: 'open' });
  assert.equal(await closedOfNode(), [80, 443, 6443, 7420, 10250, 5353]);

  await firewalls.run('firewall-cmd', `--add-rich-rule=rule port port=${port} protocol=tcp reject`);
  await expect({ service: 'closed', gateway: 'closed' });

  await firewalls.run('firewall-cmd', '--zone=work', '--change-interface=eth0');
  await openNodePorts();
  assert.match(await firewalls.run('firewall-cmd', '--permanent', '--zone=work', '--list-ports'), '7420/tcp');
});

test.run();
