/** Pods in several networks, connected by Debian's CNI plugins, with a DHCP server like a home router's. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { networkAttachmentDefinitions } from '../../../src/machinery/network/network-attachments.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { NetworkDir } from '../../../src/network/cni/network-dir.ts';
import { statusAnnotation } from '../../../src/network/cni/network-status.ts';
import { Plugins } from '../../../src/network/cni/plugins.ts';
import { withSecondaryNetworks } from '../../../src/network/cni/secondary-networks.ts';
import { networksAnnotation } from '../../../src/network/cni/selection.ts';
import type { PodNetwork } from '../../../src/network/pod/types.ts';
import { test } from '../../support/uvu.ts';
import { type TestClient, testClient } from '../../unit/api/test-client.ts';
import { run, type TestNode, TestNodes } from './test-hosts.ts';

let nodes: TestNodes;
let [one, router]: TestNode[] = [];
let api: TestClient;
let network: PodNetwork;
let dhcp: ChildProcess | undefined;

test.before(async () => {
  nodes = new TestNodes();
  [one, router] = await nodes.make(2);
  api = await testClient();
  network = open();
  await network.start(one!.podCidr, one!.nodeIp);
});
test.after(async () => {
  dhcp?.kill();
  await network.stop();
  await nodes.remove();
});

/** Opens the network, as a new agent does. */
function open(): PodNetwork {
  const { executor, network: own } = one!;
  return withSecondaryNetworks({
    network: own,
    client: api,
    executor,
    plugins: new Plugins({ executor, dirs: ['/usr/lib/cni'] }),
    networks: new NetworkDir(join(nodes.dir, 'net.d')),
    dataDir: join(nodes.dir, 'data-1'),
    logger: silentLogger,
  });
}

const define = (name: string, config: object) =>
  api.create(
    networkAttachmentDefinitions,
    { metadata: { name }, spec: { config: JSON.stringify(config) } },
    { namespace: 'default' },
  );

async function podWith(name: string, networks: unknown): Promise<{ pod: Pod; netnsFile: string }> {
  const annotations = { [networksAnnotation]: typeof networks === 'string' ? networks : JSON.stringify(networks) };
  const pod = await api.create(
    pods,
    { metadata: { name, annotations }, spec: { containers: [{ name: 'c', image: 'c:1' }] } },
    { namespace: 'default' },
  );
  return { pod, netnsFile: nodes.pod(name) };
}

async function shown(name: string) {
  const { metadata } = await api.get(pods, name, { namespace: 'default' });
  return JSON.parse(metadata.annotations?.[statusAnnotation] ?? '[]') as { name: string; interface: string; ips: string[] }[];
}

const inPod = (netnsFile: string, ...command: string[]) => run('nsenter', `--net=${netnsFile}`, ...command);
const pings = (netnsFile: string, ip: string, ...more: string[]) =>
  assert.match(inPod(netnsFile, 'busybox', 'ping', '-c', '1', '-W', '20', ...more, ip), '1 packets received');

test('a pod has a static address and its default route in the home network, and still reaches the cluster', async () => {
  const home = { cniVersion: '1.0.0', type: 'macvlan', master: 'eth0', ipam: { type: 'static' } };
  await define('home', home);
  await network.setServices([], ['10.97.0.0/16']);
  const [a, b] = [nodes.pod('a'), nodes.pod('b')];
  const { ip: neighbour } = await network.attach('neighbour', b);
  const selection = { name: 'home', ips: ['10.99.0.50/24'], mac: '02:00:00:00:00:50', 'default-route': [router!.nodeIp] };
  const { pod } = await podWith('assistant', [selection]);
  const { ip } = await network.attach(pod.metadata.uid!, a, { pod });
  pings(router!.netnsFile, '10.99.0.50');
  pings(a, neighbour);
  assert.match(inPod(a, 'ip', 'route', 'get', '192.0.2.1'), `via ${router!.nodeIp} dev net1`);
  assert.match(inPod(a, 'ip', 'route', 'get', '10.97.0.10'), 'dev eth0');
  assert.match(inPod(a, 'ip', 'route', 'get', router!.nodeIp, 'from', ip), 'dev eth0', 'answers leave where questions came in');
  await network.setPeers([{ nodeName: 'two', nodeIp: router!.nodeIp, podCidr: '10.98.2.0/24' }]);
  while (!inPod(a, 'ip', 'route', 'get', '10.98.2.7').includes('dev eth0'))
    await new Promise((resolve) => setTimeout(resolve, 20));
  const status = await shown('assistant');
  assert.equal(
    status.map(({ name, interface: device, ips }) => [name, device, ips]),
    [
      ['kontiki', 'eth0', [ip]],
      ['default/home', 'net1', ['10.99.0.50']],
    ],
  );
  await network.detach(pod.metadata.uid!);
  assert.not.match(inPod(a, 'ip', '-o', 'link'), 'net1');
});

test('an address is freed when its pod has gone, also while no agent ran', async () => {
  const dataDir = join(nodes.dir, 'leases');
  const subnet = '10.96.0.0/24';
  await define('lan', { cniVersion: '0.3.1', type: 'bridge', bridge: 'lan0', ipam: { type: 'host-local', subnet, dataDir } });
  const leases = () => readdirSync(join(dataDir, 'lan')).filter((name) => name.startsWith('10.'));
  const [first, second] = [await podWith('first', 'lan@lan'), await podWith('second', 'default/lan@lan, lan@more')];
  for (const { pod, netnsFile } of [first, second]) await network.attach(pod.metadata.uid!, netnsFile, { pod });
  pings(first.netnsFile, (await shown('second'))[2]!.ips[0]!, '-I', 'lan');
  assert.is(leases().length, 3);
  // The pod's sandbox is recreated.
  await network.attach(second.pod.metadata.uid!, second.netnsFile, { pod: second.pod });
  assert.is(leases().length, 3);
  one!.restart();
  network = open();
  await network.start(one!.podCidr, one!.nodeIp);
  await network.adopt(new Map([[first.pod.metadata.uid!, first.netnsFile]]));
  assert.is(leases().length, 1);
  await network.detach(first.pod.metadata.uid!);
  assert.equal(leases(), []);
});

test('a DHCP server gives the address, and gets it back; a new daemon knows the leases', async () => {
  const configuration = join(nodes.dir, 'udhcpd.conf');
  const leases = join(nodes.dir, 'udhcpd.leases');
  writeFileSync(leases, '');
  const lines = ['interface eth0', 'start 10.99.0.100', 'end 10.99.0.110', `lease_file ${leases}`, `pidfile ${leases}.pid`];
  writeFileSync(configuration, [...lines, 'option subnet 255.255.255.0', `option router ${router!.nodeIp}`, ''].join('\n'));
  const server = spawn('nsenter', [`--net=${router!.netnsFile}`, 'busybox', 'udhcpd', '-f', configuration], { stdio: 'pipe' });
  dhcp = server;
  let output = '';
  server.stderr.on('data', (text) => {
    output += String(text);
  });
  await define('leased', { cniVersion: '1.0.0', type: 'macvlan', master: 'eth0', ipam: { type: 'dhcp' } });
  const { pod, netnsFile } = await podWith('media', 'leased');
  const { ip } = await network.attach(pod.metadata.uid!, netnsFile, { pod });
  const [, { ips: [leased] = [] } = {}] = await shown('media');
  assert.match(leased ?? '', /^10\.99\.0\.1\d\d$/);
  pings(router!.netnsFile, leased!);
  assert.match(inPod(netnsFile, 'ip', 'route', 'get', '192.0.2.1'), `src ${ip}`, 'the default route stays in the pod network');
  const daemon = () => JSON.parse(readFileSync(join(nodes.dir, 'data-1', 'cni', 'dhcp.json'), 'utf8')) as { pid: number };
  const { pid } = daemon();
  process.kill(pid, 'SIGKILL');
  output = '';
  const renewed = () => output.includes(`sending ACK to ${leased}`);
  while (!renewed()) {
    await network.repair();
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  assert.is.not(daemon().pid, pid);
  await network.detach(pod.metadata.uid!);
  const isRunning = (one: number) => existsSync(`/proc/${one}`);
  for (const other = daemon().pid; isRunning(other);) {
    await network.repair();
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
});

test('what is missing is named, and other pods do not wait', async () => {
  const { pod, netnsFile } = await podWith('lost', 'nowhere');
  const attach = () =>
    network.attach(pod.metadata.uid!, netnsFile, { pod }).then(
      () => 'attached',
      (error: Error) => error.message,
    );
  assert.is(await attach(), 'NetworkAttachmentDefinition default/nowhere, which the pod references, was not found');
  await define('nowhere', { cniVersion: '1.0.0', type: 'warp' });
  assert.match(await attach(), /^CNI plugin warp not found in \/usr\/lib\/cni on this node; /);
  assert.ok((await network.attach('other', nodes.pod('other'))).ip);
});

test.run();
