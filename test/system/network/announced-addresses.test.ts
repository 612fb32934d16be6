/** The virtual IP and load balancer IPs on a hardened host, and after its interface has lost its state. */

import * as assert from 'uvu/assert';
import { VipAssigner } from '../../../src/cluster/vip/linux/assigner.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { AddressPool } from '../../../src/machinery/network/address-pool.ts';
import { AddressAnnouncer } from '../../../src/network/pod/announcing/address-announcer.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { until } from './site-nodes.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const nodes = new TestNodes();
const speakers = new EchoPeers();
let [node, client] = [] as unknown as [TestNode, TestNode];
const [virtualIp, balancerIp] = ['10.99.0.220', '10.99.0.200'];

const setSysctl = (name: string, value: number) => node.run('sh', '-c', `echo ${value} >/proc/sys/net/ipv4/conf/${name}`);
const disruptions = [
  () => node.run('sh', '-c', 'ip link set eth0 down && ip link set eth0 up'),
  () => node.run('sh', '-c', `ip -4 address flush dev eth0 && ip address add ${node.nodeIp}/24 dev eth0`),
];

/** A client that has to ask by ARP first. `before` runs before each attempt. */
async function responseAt(ip: string, before = async () => {}): Promise<string | undefined> {
  for (let tries = 0; tries < 10; tries++) {
    client.run('ip', 'neighbour', 'flush', 'all');
    await before();
    const [response = ''] = await speakers.request(client.netnsFile, ip, 80, { timeoutMs: 700 });
    if (response.includes(' ')) return response.split(' ')[0];
  }
  return undefined;
}

test.before(async () => {
  [node, client] = (await nodes.make(2)) as [TestNode, TestNode];
  await node.network.start(node.podCidr, node.nodeIp);
  await speakers.add(node.netnsFile, 'node', 80);
  await speakers.add(client.netnsFile, 'client');
  setSysctl('all/rp_filter', 1);
});
test.after(async () => {
  await speakers.end();
  await nodes.remove();
});

test('the virtual IP answers with arp_ignore, and the node does not take it for its own address', async () => {
  const wire = new VipAssigner({ executor: node.executor, clock: systemClock, logger: silentLogger });
  const link = (await wire.linkTo(virtualIp))!;
  const renew = () => wire.assign(virtualIp, link);
  for (const [name, value] of Object.entries({ 'all/arp_ignore': 1, 'eth0/arp_ignore': 2 })) {
    setSysctl(name, value);
    assert.is(await responseAt(virtualIp, renew), 'node', name);
    for (const disrupt of disruptions) {
      disrupt();
      assert.is(await responseAt(virtualIp, renew), 'node', name);
    }
    assert.match(node.run('ip', 'route', 'get', client.nodeIp), `src ${node.nodeIp} `);
    await renew();
    assert.not.match(node.run('ip', '-4', 'address', 'show', 'label', 'eth0'), virtualIp);
    setSysctl(name, 0);
    await wire.release(virtualIp, link);
    assert.not.match(node.run('ip', 'address'), virtualIp);
  }
});

test('a load balancer IP answers with arp_ignore, and is restored after a link flap or an address flush', async () => {
  setSysctl('all/arp_ignore', 2);
  const pod = nodes.pod('web');
  const { ip } = await node.network.attach('web', pod);
  await speakers.add(pod, 'web', 80);
  const frontend = { ip: balancerIp, protocol: 'tcp', port: 80, public: true, backends: [{ ip, port: 80 }] } as const;
  await node.network.setServices([frontend], ['10.43.0.0/16']);
  const announcer = new AddressAnnouncer({ ...node, pool: new AddressPool([`${balancerIp}/32`]) });
  await announcer.set([balancerIp]);
  assert.is(await responseAt(balancerIp), 'web');
  for (const disrupt of [...disruptions, () => node.run('ip', 'route', 'delete', balancerIp)]) {
    disrupt();
    await announcer.repair();
    assert.is(await responseAt(balancerIp), 'web');
  }
  const [delay = ''] = announcer.sysctls();
  node.run('sh', '-c', `echo 80 >${delay}`);
  await announcer.repair();
  assert.is(node.run('cat', delay), '0\n');
  await announcer.set([]);
  await announcer.repair();
  assert.is(node.run('ip', 'neighbour', 'show', 'proxy'), '');
});

test('many addresses are withdrawn with as few commands as one, also if the kernel has dropped some', async () => {
  let commands = 0;
  const counted = <T>(result: T): T => {
    commands++;
    return result;
  };
  const executor = {
    run: (...words) => counted(node.executor.run(...words)),
    check: (...words) => counted(node.executor.check(...words)),
  } as Executor;
  const announcer = new AddressAnnouncer({ ...node, executor, pool: new AddressPool(['10.99.0.128/26']) });

  async function commandsToWithdraw(count: number): Promise<number> {
    await announcer.set(Array.from({ length: count }, (_, index) => `10.99.0.${130 + index}`));
    node.run('ip', 'neighbour', 'delete', 'proxy', '10.99.0.130', 'dev', 'eth0');
    node.run('ip', 'route', 'delete', '10.99.0.130');
    commands = 0;
    await announcer.set([]);
    assert.is(node.run('ip', 'neighbour', 'show', 'proxy'), '');
    assert.is(node.run('ip', 'route', 'show', 'root', '10.99.0.128/26'), '');
    return commands;
  }
  assert.is(await commandsToWithdraw(40), await commandsToWithdraw(1));
});

const bothFamilies = ['10.99.0.201', 'fd99::201'];
const proxied = (host: TestNode) => bothFamilies.filter((ip) => host.run('ip', 'neighbour', 'show', 'proxy').includes(ip));

async function dualStackAnnouncer(): Promise<{ announcer: AddressAnnouncer; conflicts: () => string[] }> {
  for (const [index, host] of [node, client].entries()) {
    host.run(
      'sh',
      '-ec',
      `ip address replace fd99::${index + 1}/64 dev eth0 nodad; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding`,
    );
    await until('the link-local address is usable', () => host.run('ip', '-6', 'address', 'show', 'eth0', 'tentative') === '');
  }
  let found: string[] = [];
  const onConflicts = (all: ReadonlyMap<string, string>) => {
    found = [...all.keys()];
  };
  return {
    announcer: new AddressAnnouncer({ ...node, pool: new AddressPool(bothFamilies), onConflicts }),
    conflicts: () => found,
  };
}

test('a new address is not taken while another device has it, but one that is in use is kept', async () => {
  const { announcer, conflicts } = await dualStackAnnouncer();
  const device = (verb: string) =>
    client.run('sh', '-ec', `ip address ${verb} 10.99.0.201/24 dev eth0; ip address ${verb} fd99::201/64 dev eth0 nodad`);
  device('add');
  await announcer.set(bothFamilies, bothFamilies);
  assert.equal([conflicts(), proxied(node)], [bothFamilies, []]);
  await announcer.set(bothFamilies);
  assert.equal([conflicts(), proxied(node)], [bothFamilies, []]);

  device('delete');
  await announcer.set(bothFamilies);
  assert.equal([conflicts(), proxied(node)], [[], bothFamilies]);

  device('add');
  const restarted = await dualStackAnnouncer();
  await restarted.announcer.set(bothFamilies, bothFamilies);
  assert.equal([restarted.conflicts(), proxied(node)], [[], bothFamilies]);
  device('delete');
  await restarted.announcer.set([]);
});

test('neither a former holder nor proxy ARP is a conflict', async () => {
  const { announcer, conflicts } = await dualStackAnnouncer();
  await client.network.start(client.podCidr, client.nodeIp);
  const former = new AddressAnnouncer({ ...client, pool: new AddressPool(bothFamilies) });
  await former.set(bothFamilies);
  client.run('sh', '-c', 'echo 1 | tee /proc/sys/net/ipv4/conf/eth0/proxy_arp /proc/sys/net/ipv4/conf/eth0/proxy_arp_pvlan');
  assert.equal([...(await announcer.claimedElsewhere(bothFamilies))], bothFamilies);
  await announcer.set(bothFamilies, bothFamilies);
  assert.equal([conflicts(), proxied(node)], [[], bothFamilies]);
  await Promise.all([announcer.set([]), former.set([])]);

  // Like a gateway that answers every probe.
  client.run('ip', 'route', 'add', 'local', '10.99.0.0/24', 'dev', 'lo');
  await announcer.set(bothFamilies, bothFamilies);
  assert.equal([conflicts(), proxied(node)], [[], bothFamilies]);
  client.run('ip', 'route', 'delete', 'local', '10.99.0.0/24', 'dev', 'lo');
  await announcer.set([]);
});

test("an IPv6 address answers a router's unicast reachability probe", async () => {
  const { announcer } = await dualStackAnnouncer();
  await announcer.set(bothFamilies);
  const mac = /ether (\S+)/.exec(node.run('ip', 'link', 'show', 'eth0'))?.[1] ?? '';
  client.run('ip', 'neighbour', 'replace', 'fd99::201', 'dev', 'eth0', 'lladdr', mac, 'nud', 'probe');

  const entry = () => client.run('ip', 'neighbour', 'show', 'fd99::201');
  await until('the probe has ended', () => !entry().includes('PROBE'));
  assert.match(entry(), 'REACHABLE');
});

test.run();
