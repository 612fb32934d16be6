/** `loadBalancerSourceRanges` on the node that holds the address. kube-proxy admits that node if its IP address is in a range. */
import * as assert from 'uvu/assert';
import { AddressPool } from '../../../src/machinery/network/address-pool.ts';
import { AddressAnnouncer } from '../../../src/network/pod/announcing/address-announcer.ts';
import { frontendsOf } from '../../../src/network/services/frontends.ts';
import { test } from '../../support/uvu.ts';
import { EchoPeers } from './programs.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const nodes = new TestNodes();
const speakers = new EchoPeers();
let [holder, outside] = [] as unknown as [TestNode, TestNode];
let backendIps: readonly string[] = [];
let podFile = '';

/** IPv4, then IPv6. The node announces a pool address, and has a floating one on its interface, as kube-vip sets it up. */
const poolIps = ['10.99.0.200', 'fd99::200'];
const floatingIps = ['10.99.1.1', 'fd99:1::1'];
const ipsOf = ({ nodeIp }: TestNode) => [nodeIp, nodeIp.replace('10.99.0.', 'fd99::')];
const exactly = (ips: readonly string[]) => ips.map((ip) => `${ip}/${ip.includes(':') ? 128 : 32}`);
const podCidrs = () => [holder.podCidr, 'fd98:0:0:1::/64'];

test.before(async () => {
  [holder, outside] = (await nodes.make(2)) as [TestNode, TestNode];
  for (const node of [holder, outside]) node.run('ip', 'address', 'add', `${ipsOf(node)[1]}/64`, 'dev', 'eth0', 'nodad');
  holder.run('sh', '-c', `ip address add ${floatingIps[0]} dev eth0 && ip address add ${floatingIps[1]} dev eth0 nodad`);
  await holder.network.start(podCidrs().join(), holder.nodeIp);

  const backendFile = nodes.pod('web');
  podFile = nodes.pod('client');
  backendIps = (await holder.network.attach('web', backendFile)).ips;
  await holder.network.attach('client', podFile);
  await Promise.all([
    speakers.add(backendFile, 'web', 80),
    speakers.add(holder.netnsFile, 'web', 80),
    speakers.add(podFile, 'pod'),
    speakers.add(outside.netnsFile, 'outside'),
    new AddressAnnouncer({ ...holder, pool: new AddressPool(exactly(poolIps)) }).set(poolIps),
  ]);
});
test.after(async () => {
  await speakers.end();
  await nodes.remove();
});

/** Port 8080 has the policy Cluster, 8081 Local. 8082 and 8083 are the same with a host-network pod behind them. */
async function setRanges(loadBalancerSourceRanges: string[]): Promise<number[]> {
  const ports = [8080, 8081, 8082, 8083];
  const frontends = ports.flatMap((port) => {
    const spec = {
      clusterIP: '10.43.0.9',
      clusterIPs: ['10.43.0.9', 'fd43::9'],
      ports: [{ port }],
      externalTrafficPolicy: port % 2 ? ('Local' as const) : ('Cluster' as const),
      loadBalancerSourceRanges,
    };
    const status = { loadBalancer: { ingress: [...poolIps, ...floatingIps].map((ip) => ({ ip })) } };
    const slices = (port < 8082 ? backendIps : ipsOf(holder)).map((ip) => ({
      ...{ apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', metadata: { name: 'web' } },
      addressType: ip.includes(':') ? ('IPv6' as const) : ('IPv4' as const),
      ports: [{ port: 80 }],
      endpoints: [{ addresses: [ip], nodeName: holder.name }],
    }));
    const topology = { nodeName: holder.name, zone: undefined, nodeIps: ipsOf(holder) };
    return frontendsOf({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec, status }, slices, topology);
  });
  await holder.network.setServices(frontends, ['10.43.0.0/16', 'fd43::/112']);
  return ports;
}

/** `admitted` has the addresses that each client must reach. A host-network pod is the node. */
async function check(ranges: string[], admitted: { node?: string[]; pod?: string[]; outside?: string[] }): Promise<void> {
  const ports = await setRanges(ranges);
  const both = [...poolIps, ...floatingIps];
  const clients = [
    ['node', holder.netnsFile, both],
    ['pod', podFile, both],
    ['outside', outside.netnsFile, poolIps],
  ] as const;
  const cases = clients.flatMap(([name, file, ips]) => ips.flatMap((ip) => ports.map((port) => ({ name, file, ip, port }))));

  const wrong = await Promise.all(
    cases.map(async ({ name, file, ip, port }) => {
      const isAdmitted = admitted[name]?.includes(ip);
      const [response = ''] = await speakers.request(file, ip, port, { timeoutMs: isAdmitted ? 10_000 : 400 });
      return response.startsWith(isAdmitted ? 'web ' : 'silence') ? [] : `${name} to ${ip} port ${port}: ${response}`;
    }),
  );
  assert.equal(wrong.flat(), []);
}

test('the node gets through if its IP address is in a range, and its pods do not', async () => {
  await check(exactly([...ipsOf(holder), ...ipsOf(outside)]), { node: [...poolIps, ...floatingIps], outside: poolIps });
});

test('each IP family is judged by itself', async () => {
  for (const family of [0, 1]) await check(exactly([ipsOf(holder)[family]!]), { node: [poolIps[family]!, floatingIps[family]!] });
});

test('a range with the address itself or other hosts does not admit the node', async () => {
  await check(exactly([...poolIps, ...ipsOf(outside)]), { outside: poolIps });
});

test("a range with the pods has the bridge's address too, and so admits the node to a pool address, as in 1.2.0", async () => {
  await check(podCidrs(), { node: poolIps, pod: [...poolIps, ...floatingIps] });
});

test.run();
