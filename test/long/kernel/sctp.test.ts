/** SCTP, which not every kernel has: through a Service to pods on two nodes, subject to NetworkPolicies. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { suite } from '../../support/uvu.ts';
import { type TestNode, TestNodes } from '../../system/network/test-hosts.ts';

const test = suite('sctp');
const sctp = 132;
const port = 80;
const clusterIp = '10.43.0.10';

/** Node.js has no SCTP sockets. */
const open = `use Socket; socket(my $s, PF_INET, SOCK_STREAM, ${sctp}) or die "socket: $!";`;
const server = `${open} bind($s, sockaddr_in(${port}, INADDR_ANY)) or die; listen($s, 9) or die; $| = 1; print "up\n";
while (accept(my $c, $s)) { syswrite($c, $ARGV[0]); close $c }`;
const client = `${open} $SIG{ALRM} = sub { print 'silence'; exit }; alarm 10;
if (connect($s, sockaddr_in($ARGV[1], inet_aton($ARGV[0])))) { sysread($s, my $said, 99); print $said } else { print 'refused' }`;

let nodes: TestNodes;
let members: TestNode[] = [];
const pods: { ip: string; netnsFile: string; server: ChildProcess }[] = [];

test.before(async () => {
  nodes = new TestNodes();
  members = await nodes.make(2);
  await Promise.all(members.map((node) => node.network.start(node.podCidr, node.nodeIp)));
  const peers = members.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  await Promise.all(members.map(({ network }) => network.setPeers(peers)));
  for (const [index, node] of members.entries()) {
    const name = 'ab'[index] as string;
    const netnsFile = nodes.pod(name);
    const { ip } = await node.network.attach(`pod-${name}`, netnsFile);
    const program = spawn('nsenter', [`--net=${netnsFile}`, 'perl', '-e', server, name], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    pods.push({ ip, netnsFile, server: program });
    await once(program.stdout, 'data');
  }
});
test.after(async () => {
  await Promise.all(pods.map(({ server }) => server.kill() && once(server, 'exit')));
  await nodes.remove();
});

const request = (netnsFile: string, ip: string, at = port) =>
  execFileSync('nsenter', [`--net=${netnsFile}`, 'perl', '-e', client, ip, String(at)], { encoding: 'utf8' });

test('a Service routes to its pods on both nodes', async () => {
  const backends = pods.map(({ ip }) => ({ ip, port }));
  const frontends = [{ ip: clusterIp, protocol: 'sctp', port: 8000, backends }] as const;
  for (const { network } of members) await network.setServices(frontends, ['10.43.0.0/16']);
  for (const { netnsFile } of [...pods, ...members]) {
    const responses = Array.from({ length: 20 }, () => request(netnsFile, clusterIp, 8000));
    assert.equal([...new Set(responses)].sort(), ['a', 'b']);
  }
});

test('a policy that allows SCTP lets it pass, one that allows TCP does not', async () => {
  const [a, b] = pods as [(typeof pods)[0], (typeof pods)[0]];
  for (const [protocol, expected] of [
    ['sctp', /^a$/],
    ['tcp', /^(silence|refused)$/],
  ] as const) {
    await members[0]?.network.setPolicies([{ ip: a.ip, ingress: [{ ports: [{ protocol, range: [port, port] }] }] }]);
    assert.match(request(b.netnsFile, a.ip), expected, protocol);
  }
});

test.run();
