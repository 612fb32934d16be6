/**
 * SCTP through a Service and a NetworkPolicy, with real packets. Many kernels lack SCTP sockets but still translate and check its
 * packets, so both ends use raw sockets: one sends INIT (RFC 9260), the other INIT ACK.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import { TestNodes } from './test-hosts.ts';

const nodes = new TestNodes();
const servers: ChildProcess[] = [];
test.after(async () => {
  for (const server of servers) server.kill();
  await Promise.all(servers.map((server) => server.exitCode ?? server.signalCode ?? once(server, 'exit')));
  await nodes.remove();
});

const common = `
use strict; use Socket; $| = 1;
# The checksum is CRC32c, with its own field as zero.
sub packet {
  my ($from, $to, $tag, $chunk) = @_;
  my $crc = 0xffffffff;
  for my $byte (unpack 'C*', pack('nnNN', $from, $to, $tag, 0) . $chunk) {
    $crc ^= $byte;
    $crc = $crc & 1 ? ($crc >> 1) ^ 0x82f63b78 : $crc >> 1 for 1 .. 8;
  }
  return pack('nnN', $from, $to, $tag) . pack('V', $crc ^ 0xffffffff) . $chunk;
}
sub chunk { my ($type, $tag, $more) = @_; return pack('CCnNNnnN', $type, 0, 20 + length $more, $tag, 65536, 1, 1, 1) . $more }
socket(my $socket, AF_INET, SOCK_RAW, 132) or die "socket: $!";
sub receive {
  my $peer = recv($socket, my $data, 2000, 0);
  my $body = substr($data, 4 * (ord($data) & 15));
  my ($from, $to, $tag, undef, $type) = unpack('nnNNC', $body);
  my $right = packet($from, $to, $tag, substr($body, 12)) eq $body;
  return ($peer, $from, $to, $right ? $type : -1, unpack('x16N', $body));
}`;
/** Responds on port 5000. */
const server = `${common}
print "up\\n";
while (1) {
  my ($peer, $from, $to, $type, $tag) = receive();
  # With the smallest cookie that there can be.
  send($socket, packet($to, $from, $tag, chunk(2, 7, pack('nnN', 7, 8, 1))), 0, $peer) if $to == 5000 && $type == 1;
}`;
/** Prints the responder and its port; nothing on timeout. */
const client = `${common}
my ($host, $port, $seconds) = @ARGV;
$SIG{ALRM} = sub { exit 0 };
send($socket, packet(4000, $port, 0, chunk(1, 9, '')), 0, pack_sockaddr_in(0, inet_aton($host))) or die "send: $!";
alarm $seconds;
while (1) {
  my ($peer, $from, $to, $type) = receive();
  next unless $to == 4000 && $type == 2;
  print inet_ntoa((unpack_sockaddr_in($peer))[1]), " $from\\n";
  exit 0;
}`;

test('a Service routes SCTP to its pod on another node, and a policy denies it to others', async () => {
  const [one, two] = await nodes.make(2);
  const all = [one!, two!];
  await Promise.all(all.map(({ network, podCidr, nodeIp }) => network.start(podCidr, nodeIp)));
  const peers = all.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  await Promise.all(all.map(({ network }) => network.setPeers(peers)));
  const [friend, stranger, web] = [nodes.pod('friend'), nodes.pod('stranger'), nodes.pod('web')];
  const { ip: friendIp } = await one!.network.attach('friend', friend);
  await one!.network.attach('stranger', stranger);
  const { ip } = await two!.network.attach('web', web);
  const listening = spawn('nsenter', [`--net=${web}`, 'perl', '-e', server], { stdio: ['ignore', 'pipe', 'inherit'] });
  servers.push(listening);
  await once(listening.stdout, 'data');
  const service = { ip: '10.97.0.5', protocol: 'sctp', port: 3868, backends: [{ ip, port: 5000 }] } as const;
  await Promise.all(all.map(({ network }) => network.setServices([service], ['10.97.0.0/16'])));
  const request = async (from: string, host: string, port: number, seconds = 30) => {
    const child = spawn('nsenter', [`--net=${from}`, 'perl', '-e', client, host, String(port), String(seconds)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let text = '';
    child.stdout.on('data', (data) => {
      text += data;
    });
    await once(child, 'close');
    return text.trim();
  };
  assert.is(await request(friend, ip, 5000), `${ip} 5000`, 'without a service');
  assert.is(await request(friend, service.ip, service.port), '10.97.0.5 3868');
  assert.is(await request(stranger, service.ip, service.port), '10.97.0.5 3868');

  const friends = { name: 'friends', ips: [friendIp] };
  const allow = (protocol: 'sctp' | 'tcp') =>
    two!.network.setPolicies([{ ip, ingress: [{ pods: friends, ports: [{ protocol, range: [5000, 5000] }] }] }]);
  // Makes each connection new to conntrack.
  const forget = () => all.map((node) => node.run('sh', '-c', 'conntrack -D -p sctp 2>/dev/null || true'));
  await allow('sctp');
  forget();
  assert.is(await request(friend, service.ip, service.port), '10.97.0.5 3868');
  assert.is(await request(stranger, service.ip, service.port, 2), '');
  await allow('tcp');
  forget();
  assert.is(await request(friend, service.ip, service.port, 2), '', 'the same port of TCP');
});

test.run();
