/** Real network namespaces as nodes, and real pings between their pods. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { NetworkError } from '../../../src/network/errors.ts';
import { bridgeName } from '../../../src/network/pod/links/bridge.ts';
import { deviceOf } from '../../../src/network/pod/links/pod-links.ts';
import { test } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { run, type TestNode, TestNodes } from './test-hosts.ts';

let nodes: TestNodes;
let [one, two, three]: TestNode[] = [];

async function begin(count: number): Promise<void> {
  const all = await nodes.make(count);
  [one, two, three] = all;
  await Promise.all(all.map((node) => node.network.start(node.podCidr, node.nodeIp)));
}
test.before.each(() => {
  nodes = new TestNodes();
});
test.after.each(async () => {
  await nodes.remove();
  assert.not(readFileSync('/proc/self/mountinfo', 'utf8').includes(nodes.dir));
});

const peersOf = (...known: TestNode[]) => known.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
const meet = (...known: TestNode[]) => Promise.all(known.map(({ network }) => network.setPeers(peersOf(...known))));

/** Whether a packet comes back. */
function reaches(netnsFile: string, ip: string, seconds = 60): boolean {
  try {
    run('nsenter', `--net=${netnsFile}`, 'busybox', 'ping', '-c', '1', '-W', String(seconds), ip);
    return true;
  } catch {
    return false;
  }
}

const inPod = (netnsFile: string, ...command: string[]) => run('nsenter', `--net=${netnsFile}`, ...command);
const links = (node: TestNode) => node.run('ip', '-o', 'link', 'show');

test('pods reach each other on one node and across nodes, with their own addresses', async () => {
  await begin(3);
  await meet(one!, two!, three!);
  const [a, b, c] = [nodes.pod('a'), nodes.pod('b'), nodes.pod('c')];
  const [first, second, far] = await Promise.all([
    one!.network.attach('pod-a', a),
    one!.network.attach('pod-b', b),
    three!.network.attach('pod-c', c),
  ]);
  assert.equal([first!.ip, second!.ip].toSorted(), ['10.98.1.2', '10.98.1.3']);
  assert.is(far!.ip, '10.98.3.2');
  assert.match(inPod(a, 'ip', '-o', 'link', 'show', 'eth0'), `0a:58:0a:62:01:0${first!.ip.at(-1)}`);
  assert.ok(reaches(a, second!.ip), 'same node');
  assert.ok(reaches(a, far!.ip), 'another node');
  assert.ok(reaches(c, first!.ip), 'and back');
  assert.ok(reaches(a, '127.0.0.1') && reaches(a, first!.ip), 'itself');
  assert.ok(reaches(two!.netnsFile, far!.ip), 'a node reaches pods of another');
  assert.ok(reaches(a, two!.nodeIp), 'a pod reaches nodes');
  assert.match(three!.run('nft', 'list', 'table', 'ip', 'kontiki'), 'packets 0', 'pods among themselves are not masqueraded');
  assert.not.match(one!.run('nft', 'list', 'table', 'ip', 'kontiki'), 'packets 0 ', 'towards nodes they are');
});

test('attach again, also after a restart, changes nothing for the pod', async () => {
  await begin(1);
  const a = nodes.pod('a');
  const { ip } = await one!.network.attach('pod-a', a);
  // The kernel adds a link-local address a moment after the device is up.
  const addresses = () => inPod(a, 'ip', '-o', 'address', 'show', 'eth0', 'scope', 'global');
  const before = addresses();
  assert.match(before, ip);
  assert.is((await one!.network.attach('pod-a', a)).ip, ip);
  one!.restart();
  await one!.network.start(one!.podCidr, one!.nodeIp);
  assert.is((await one!.network.attach('pod-a', a)).ip, ip);
  assert.is(addresses(), before);
  const other = await one!.network.attach('pod-b', nodes.pod('b'));
  assert.is.not(other.ip, ip, 'an address is not given twice');
  assert.ok(reaches(a, other.ip));
});

test('a half-made or broken connection is made whole, with the same address', async () => {
  await begin(1);
  const a = nodes.pod('a');
  const { ip } = await one!.network.attach('pod-a', a);
  for (const damage of [
    ['ip', 'link', 'delete', 'eth0'],
    ['ip', 'route', 'delete', 'default'],
    ['ip', 'address', 'flush', 'dev', 'eth0'],
  ]) {
    inPod(a, ...damage);
    assert.is((await one!.network.attach('pod-a', a)).ip, ip);
    assert.ok(reaches(a, '10.98.1.1'), damage.join(' '));
  }
  one!.run('ip', 'link', 'add', deviceOf('pod-b'), 'type', 'veth', 'peer', 'name', 'stray');
  const { ip: second } = await one!.network.attach('pod-b', nodes.pod('b'));
  assert.ok(reaches(a, second));
  const renewed = nodes.pod('renewed');
  assert.is((await one!.network.attach('pod-a', renewed)).ip, ip);
  assert.ok(reaches(renewed, second), 'a new sandbox of the same pod');
});

test('peers come, move and go; a restart finds what is there', async () => {
  await begin(3);
  await meet(one!, two!);
  const [a, b] = [nodes.pod('a'), nodes.pod('b')];
  await one!.network.attach('pod-a', a);
  const { ip } = await two!.network.attach('pod-b', b);
  assert.ok(reaches(a, ip));

  one!.restart();
  await one!.network.start(one!.podCidr, one!.nodeIp);
  assert.ok(reaches(a, ip), 'before the peers are known again');
  // Stale state: a peer that left while the agent was down, and a partial one.
  one!.run('ip', 'route', 'replace', '10.98.9.0/24', 'via', '10.98.9.0', 'dev', 'kontiki.vx', 'onlink');
  // The route as an earlier release creates it.
  one!.run('ip', 'route', 'replace', '10.98.2.0/24', 'via', '10.98.2.0', 'dev', 'kontiki.vx', 'onlink');
  await one!.network.setPeers(peersOf(one!, two!, three!));
  assert.ok(reaches(a, ip));
  const routes = one!.run('ip', 'route', 'show', 'dev', 'kontiki.vx');
  assert.match(routes, /10\.98\.2\.0\/24 .*src 10\.98\.1\.1 /);
  assert.match(routes, '10.98.3.0/24');
  assert.not.match(routes, '10.98.9.0/24');

  const [, moved] = peersOf(one!, two!);
  await one!.network.setPeers([{ ...moved!, nodeIp: '10.99.0.77' }]);
  assert.not(reaches(a, ip, 2));
  await one!.network.setPeers([moved!]);
  assert.ok(reaches(a, ip));
  await one!.network.setPeers([]);
  const left = ['route', 'neighbour'].map((what) => one!.run('ip', '-4', what, 'show', 'dev', 'kontiki.vx').trim());
  assert.equal(left, ['', '']);
  assert.not.match(one!.run('bridge', 'fdb', 'show', 'dev', 'kontiki.vx'), 'dst 10.99');
});

test('detach and sweep free addresses and devices of pods that are gone', async () => {
  await begin(1);
  const files = ['a', 'b', 'c'].map((name) => nodes.pod(name));
  for (const [index, file] of files.entries()) await one!.network.attach(`pod-${index}`, file);
  await one!.network.detach('pod-0');
  await one!.network.detach('pod-0');
  assert.not.match(links(one!), deviceOf('pod-0'));
  one!.run('ip', 'link', 'add', 'ktkstray', 'master', bridgeName, 'type', 'veth', 'peer', 'name', 'other');
  one!.restart();
  await one!.network.start(one!.podCidr, one!.nodeIp);
  await one!.network.adopt(new Map([['pod-1', files[1]!]]));
  assert.match(links(one!), deviceOf('pod-1'));
  assert.not.match(links(one!), deviceOf('pod-2'));
  assert.not.match(links(one!), 'ktkstray');
  assert.is((await one!.network.attach('pod-9', nodes.pod('d'))).ip, '10.98.1.5', 'freed addresses rest');
});

test('twenty pods at once get twenty addresses', async () => {
  await begin(1);
  const files = Array.from({ length: 20 }, (_, index) => nodes.pod(`p${index}`));
  const setups = await Promise.all(files.map((file, index) => one!.network.attach(`pod-${index}`, file)));
  assert.is(new Set(setups.map(({ ip }) => ip)).size, 20);
  assert.ok(reaches(files[0]!, setups[19]!.ip));
});

test('an exhausted pod CIDR rejects the next pod with the reason', async () => {
  await begin(2);
  two!.restart();
  await two!.network.start('10.98.200.0/30', two!.nodeIp);
  await two!.network.attach('pod-a', nodes.pod('a'));
  try {
    await two!.network.attach('pod-b', nodes.pod('b'));
    assert.unreachable();
  } catch (error) {
    assert.instance(error, NetworkError);
    assert.match((error as NetworkError).message, 'no free IP address in pod CIDR 10.98.200.0/30: all are allocated to 1 pods');
  }
  assert.not.match(two!.run('ip', 'address', 'show', bridgeName), '10.98.2.1/24', 'the former range is gone');
});

test('stop leaves the host as it was, also after a restart', async () => {
  await begin(2);
  await meet(one!, two!);
  await one!.network.attach('pod-a', nodes.pod('a'));
  one!.restart();
  for (const _ of [1, 2]) await one!.network.stop();
  assert.equal(
    links(one!)
      .trim()
      .split('\n')
      .map((line) => line.split(': ')[1]?.split('@')[0]),
    ['lo', 'eth0'],
  );
  assert.is(one!.run('nft', 'list', 'tables').trim(), '');
  assert.is(one!.run('cat', '/proc/sys/net/ipv4/ip_forward').trim(), '0');
  assert.match(one!.run('ip', 'route', 'show').trim(), /^10\.99\.0\.0\/24 dev eth0 [^\n]*$/);
  await one!.network.start(one!.podCidr, one!.nodeIp);
  assert.is((await one!.network.attach('pod-b', nodes.pod('b'))).ip, '10.98.1.2');
});

/** Sends router advertisements (RFC 4861) on the link, once a second for at most a minute. */
const announcing = `
socket(my $socket, 10, 3, 58) or die "socket: $!\\n";
setsockopt($socket, 41, 17, pack('i', $ARGV[0])) && setsockopt($socket, 41, 18, pack('i', 255)) or die "options: $!\\n";
my $everybody = pack('S n N a16 L', 10, 0, 0, pack('n8', 0xff02, 0, 0, 0, 0, 0, 0, 1), $ARGV[0]);
alarm 60;
while (1) { send($socket, pack('C2 n C2 n N2', 134, 0, 0, 64, 0, 1800, 0, 0), 0, $everybody); sleep 1 }`;

test("neither a pod nor the host accepts a neighbor as a router, but a secondary network's device does", async () => {
  await begin(1);
  const [a, b] = [nodes.pod('a'), nodes.pod('b')];
  await one!.network.attach('pod-a', a);
  await one!.network.attach('pod-b', b);
  // As in a cluster with IPv6.
  for (const pod of [a, b]) inPod(pod, 'sh', '-c', 'echo 0 > /proc/sys/net/ipv6/conf/eth0/disable_ipv6');
  // A device that receives the same advertisements, with the kernel's default settings.
  const further = nodes.pod('further');
  one!.run('ip', 'link', 'add', 'further', 'type', 'veth', 'peer', 'name', 'net1', 'netns', further);
  inPod(further, 'ip', 'link', 'set', 'net1', 'up');
  one!.run('ip', 'link', 'set', 'further', 'master', bridgeName, 'up');
  const index = JSON.parse(inPod(b, 'ip', '-j', 'link', 'show', 'eth0'))[0].ifindex;
  const router = spawn('nsenter', [`--net=${b}`, 'perl', '-e', announcing, index], { stdio: ['ignore', 'ignore', 'inherit'] });
  const learned = (netnsFile: string) => inPod(netnsFile, 'ip', '-6', 'route', 'show', 'default', 'proto', 'ra');
  await until('the other one has heard it', () => learned(further) !== '').finally(() => router.kill());
  assert.is(learned(a), '');
  assert.is(learned(one!.netnsFile), '');
});

test.run();
