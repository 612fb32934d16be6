/** The pod network across sites: two homes behind NAT whose nodes have the same IP address, a public server, and a slower one behind 1:1 NAT. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import { podPath, podPathsOf } from '../../../src/machinery/network/pod-paths.ts';
import { execute } from '../../support/lab.ts';
import { Sites } from '../../support/sites.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers, Program } from './programs.ts';
import { type SiteNode, SiteNodes, until } from './site-nodes.ts';
import { TestNodes } from './test-hosts.ts';

const sites = new Sites();
const nodes = new SiteNodes();
const speakers = new EchoPeers();
let hosts: TestNodes;
let [home, neighbour, office, cloud, remote]: SiteNode[] = [];
let endDelay: () => void;
const pods = new Map<SiteNode | undefined, { file: string; ips: readonly string[] }>();

test.before(async () => {
  hosts = new TestNodes();
  await sites.create(
    [
      { name: 'home', nat: 'masquerade', subnet: '192.168.1', nodes: [{ host: 11 }, { host: 12 }] },
      { name: 'office', nat: 'symmetric', subnet: '192.168.1', nodes: [{ host: 11 }] },
      { name: 'cloud', nat: 'none', subnet: '192.0.2', nodes: [{ host: 13 }] },
      { name: 'remote', nat: 'one-to-one', subnet: '10.0.0', nodes: [{ host: 5 }] },
    ],
    { delayMs: 0 },
  );
  const slowPort = fileURLToPath(new URL('../chaos/slow-port.pl', import.meta.url));
  const internet = sites.router('remote').replace(/r4$/, 'br');
  const delay = spawn('ip', ['netns', 'exec', internet, 'perl', slowPort, 'p4', '200'], { stdio: ['pipe', 'pipe', 'inherit'] });
  endDelay = () => delay.stdin.end();
  assert.is(String(await Promise.race([once(delay.stdout, 'data'), once(delay, 'exit')])), 'ready\n');
  [home, neighbour, office, cloud, remote] = ['home', 'neighbour', 'office', 'cloud', 'remote'].map((name, index) =>
    nodes.add({
      name,
      netnsFile: `/run/netns/${sites.namespace(index + 1)}`,
      dataDir: join(hosts.dir, name),
      nodeIp: sites.address(index + 1),
      externalIp: name === 'remote' ? sites.externalAddress(index + 1) : undefined,
      podCidr: `10.98.${index + 1}.0/24,fd98:0:0:${index + 1}::/64`,
    }),
  );
  await Promise.all(nodes.all.map((node) => node.startAgent()));
  for (const node of nodes.all) {
    const file = hosts.pod(node.options.name);
    pods.set(node, { file, ips: (await node.call('attach', node.options.name, file)).ips });
  }
});
test.after(async () => {
  endDelay();
  await speakers.end();
  await nodes.remove();
  await hosts.remove();
  await sites.down();
});
test.after.each(() => assert.equal(nodes.errors, []));

/** Waits until packets of the pods' full MTU pass, in both families. */
async function reaches(from: SiteNode | undefined, to: SiteNode | undefined): Promise<void> {
  for (const ip of pods.get(to)!.ips) {
    const ping = [`--net=${pods.get(from)!.file}`, 'busybox', 'ping', '-c', '1', '-W', '2', '-s', '1402', ip];
    await until(
      () => `${from!.options.name} does not reach ${ip}`,
      async () => (await execute('nsenter', ping)).code === 0,
    );
  }
}

/** Runs `act` while the pod of one node pings that of another, and asserts that every packet is answered. */
async function losesNothing(from: SiteNode, to: SiteNode, act: () => Promise<void>): Promise<void> {
  const command = [`--net=${pods.get(from)!.file}`, 'busybox', 'ping', '-i', '0.1', pods.get(to)!.ips[0]!];
  const ping = spawn('nsenter', command, { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  ping.stdout.on('data', (data) => {
    text += data;
  });
  const responded = () => [...text.matchAll(/seq=(\d+)/g)].map(([, number]) => Number(number));
  try {
    await act();
    const count = responded().length;
    await until(
      () => 'more answers',
      () => responded().length > count + 10,
    );
  } finally {
    ping.kill();
  }
  // Drops the last few replies, which may have overtaken an earlier one.
  const numbers = responded()
    .sort((a, b) => a - b)
    .slice(0, -5);
  assert.equal(numbers, [...numbers.keys()]);
}

test('each pair takes the best path that works, and the nearest relay where both are behind NAT', async () => {
  for (const node of [home!, neighbour!, office!])
    for (const server of [cloud!, remote!]) await nodes.pathIs(node, server, 'wireguard');
  await nodes.pathIs(cloud!, remote!, 'wireguard');
  for (const node of [home!, neighbour!]) await nodes.pathIs(node, office!, 'relay:cloud');
  for (const node of [home!, neighbour!]) await node.call('repair');
  await nodes.pathIs(home!, neighbour!, 'direct');
  await Promise.all(nodes.all.flatMap((from) => nodes.all.map((to) => reaches(from, to))));
});

test('a node port and a Service with a backend at a node IP behind NAT work across a relay', async () => {
  await speakers.add(pods.get(office)!.file, 'pod', 80);
  await speakers.add(neighbour!.options.netnsFile, 'host', 6443);
  const frontends = [
    { protocol: 'tcp', port: 30_080, public: true, backends: [{ ip: pods.get(office)!.ips[0]!, port: 80 }] },
    { ip: '10.97.0.1', protocol: 'tcp', port: 443, backends: [{ ip: neighbour!.options.nodeIp, port: 6443 }] },
  ] as const;
  for (const node of nodes.all) await node.call('setServices', frontends, ['10.97.0.0/16']);
  const respond = async (file: string, ip: string, port: number) => (await speakers.request(file, ip, port))[0] ?? '';
  assert.match(await respond(`/run/netns/${sites.router('home')}`, home!.options.nodeIp, 30_080), /^pod /);
  for (const node of [home!, office!, cloud!]) {
    for (const file of [pods.get(node)!.file, node.options.netnsFile])
      assert.match(await respond(file, '10.97.0.1', 443), /^host /, file);
  }
});

test('restarts of the agents at both ends and at the relay lose no packet', async () => {
  await losesNothing(home!, office!, async () => {
    await cloud!.killAgent();
    for (const node of [home!, office!, cloud!]) {
      const before = node.annotations;
      await node.startAgent();
      await until(
        () => 'new annotations',
        () => node.annotations !== before,
      );
    }
    await nodes.pathIs(home!, office!, 'relay:cloud');
  });
});

test('a deleted WireGuard device comes back', async () => {
  await office!.run("ip link delete $(ip -o link | grep -o 'kontiki.wg[0-9a-f]*')");
  await reaches(home, office);
});

test('a relay that dies is replaced, and nothing for it leaves unencrypted', async () => {
  await sites.lose('cloud');
  await nodes.pathIs(home!, office!, 'relay:remote');
  await reaches(home, office);
  await until(
    () => 'no path',
    () => podPath(home!.object, 'cloud') === 'none',
  );
  assert.match(await home!.run(`ip route get ${pods.get(cloud)!.ips[0]}`), 'dev kontiki.wg');
  await sites.restore('cloud');
  await nodes.pathIs(home!, office!, 'relay:cloud');
  await Promise.all([reaches(home, office), reaches(cloud, office)]);
});

test('nodes in routed subnets: VXLAN without WireGuard, then WireGuard without loss, and VXLAN again only by the setting', async () => {
  await nodes.remove();
  const [one, two] = (await hosts.make(2)).map(({ name, netnsFile, podCidr, run }, index) => {
    const nodeIp = `10.99.${index}.1`;
    run('sh', '-c', `ip address flush dev eth0; ip address add ${nodeIp}/24 dev eth0; ip route add default dev eth0`);
    return nodes.add({
      name,
      netnsFile,
      nodeIp,
      podCidr: `${podCidr},fd98:0:0:${index + 1}::/64`,
      dataDir: join(hosts.dir, name),
    });
  }) as [SiteNode, SiteNode];
  // A host on which neither the kernel nor wireguard-go makes a device.
  const tools = join(hosts.dir, 'tools');
  mkdirSync(tools);
  writeFileSync(join(tools, 'wireguard-go'), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
  const ip = `#!/bin/sh\ncase "$*" in *'type wireguard') exit 2;; esac\nPATH='${process.env.PATH}' exec ip "$@"\n`;
  writeFileSync(join(tools, 'ip'), ip, { mode: 0o755 });
  await Promise.all([one.startAgent(), two.startAgent('auto', { PATH: `${tools}:${process.env.PATH}` })]);
  for (const node of [one, two]) {
    const file = hosts.pod(`of-${node.options.name}`);
    pods.set(node, { file, ips: (await node.call('attach', 'pod', file)).ips });
  }
  await nodes.pathIs(one, two, 'vxlan');
  assert.match(podPathsOf(two.object)?.problem ?? '', 'install the Debian package wireguard-go');
  await reaches(one, two);

  // Another program has the port.
  const { netnsFile } = two.options;
  const holder = new Program(
    netnsFile,
    `const bound = new Promise((done) => require('node:dgram').createSocket('udp4').bind(8473, done));
const answer = () => bound;`,
  );
  await holder.request('');
  await two.startAgent();
  await until(
    () => 'the taken port',
    () => podPathsOf(two.object)?.problem?.includes('UDP port 8473') === true,
  );
  await holder.end();

  await losesNothing(one, two, async () => {
    await two.call('repair');
    await nodes.pathIs(one, two, 'wireguard');
  });
  assert.is(podPathsOf(two.object)?.problem, undefined);

  // The node has removed its device, but its annotation remains.
  const stale = two.annotations;
  Object.defineProperty(two, 'annotations', { get: () => stale, set: () => undefined });
  await two.startAgent('tunnel');
  await until(
    () => 'no path',
    () => podPath(one.object, 'm2') === 'none',
  );
  assert.not.match(await one.run('ip route'), 'kontiki.vx');

  one.options.allowsUnencrypted = true;
  await one.startAgent();
  await until(
    () => 'VXLAN',
    () => podPath(one.object, 'm2') === 'vxlan',
  );
  await reaches(one, two);
});

test('over a VPN the pod network uses VXLAN alone, with the MTU of the VPN', async () => {
  const routed = nodes.all.map(({ options }) => options);
  await nodes.remove();
  const [one, two] = routed.map((options, index) => nodes.add({ ...options, nodeIp: `100.64.0.${index + 1}` })) as [
    SiteNode,
    SiteNode,
  ];
  const cable = `ip link add tailscale0 mtu 1280 type veth peer name tailscale0 mtu 1280 netns ${two.options.netnsFile}`;
  await one.run(cable);
  for (const node of [one, two]) {
    await node.run(
      `ip address add ${node.options.nodeIp}/32 dev tailscale0; ip link set tailscale0 up; ip route add 100.64.0.0/10 dev tailscale0`,
    );
    await node.startAgent();
    const file = hosts.pod(`vpn-${node.options.name}`);
    pods.set(node, { file, ips: (await node.call('attach', 'pod', file)).ips });
  }
  await nodes.pathIs(one, two, 'vxlan');
  await reaches(one, two);
  assert.not.match(await one.run('ip link'), 'kontiki.wg');
  // 1230 would be too little for IPv6.
  assert.match(await one.run('ip link show kontiki0'), 'mtu 1280');
});

test.run();
