/** Two servers in one public subnet, where both direct routes and VXLAN would work. The second counts what arrives unencrypted. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { migrateNodeFiles } from '../../../src/agent/migration.ts';
import { unencryptedPodTraffic } from '../../../src/cluster/problems/detectors/pod-network.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { podPath, podPathsOf } from '../../../src/machinery/network/pod-paths.ts';
import { test } from '../../support/uvu.ts';
import { type SiteNode, SiteNodes, until } from './site-nodes.ts';
import { TestNodes } from './test-hosts.ts';

const hosts = new TestNodes();
const nodes = new SiteNodes();
let [one, two] = [] as unknown as [SiteNode, SiteNode];

test.before(async () => {
  [one, two] = (await hosts.make(2)).map(({ name, netnsFile, podCidr, run }, index) => {
    const nodeIp = `203.0.113.${index + 1}`;
    // What takes the default route arrives at the other node.
    run(
      'sh',
      '-ec',
      `ip address flush eth0; ip address add ${nodeIp}/24 dev eth0; ip route add default via 203.0.113.${2 - index}`,
    );
    return nodes.add({ name, netnsFile, nodeIp, podCidr, dataDir: join(hosts.dir, name) });
  }) as [SiteNode, SiteNode];
  await two.run(`nft 'table ip wire {
    counter plain {}
    chain in { type filter hook prerouting priority -500; udp dport 8472 counter name plain; iifname eth0 ip daddr 10.98.0.0/16 counter name plain; }
    chain block { type filter hook prerouting priority -500; }
  }'`);
});
test.after(async () => {
  await nodes.remove();
  await hosts.remove();
});
test.after.each(() => assert.equal(nodes.errors, []));

const blockWireGuard = () => two.run('nft add rule ip wire block udp dport 8473 drop');
const allowWireGuard = () => two.run('nft flush chain ip wire block');
/** Since the last call. */
const plainPackets = async () => Number(/packets (\d+)/.exec(await two.run('nft reset counter ip wire plain'))?.[1]);
const pings = async (from = one, to = '10.98.2.1') =>
  (await from.run(`busybox ping -c 1 -W 1 ${to} >/dev/null 2>&1; echo $?`)) === '0\n';
const connected = () => until(() => 'no answer', pings);
const alerts = () => unencryptedPodTraffic([one.object, two.object]).map(({ name }) => name);
const startBoth = () => Promise.all([one.startAgent(), two.startAgent()]);
const deleteDevice = "ip link delete $(ip -o link | grep -o 'kontiki.wg[0-9a-f]*')";

async function sendsNothing(): Promise<void> {
  assert.equal([await pings(), await plainPackets()], [false, 0]);
}

/** Only the data directory remains. */
async function powerOff(node: SiteNode): Promise<void> {
  await node.killAgent();
  await node.run(
    `${deleteDevice}; ip link delete kontiki.vx; ip route flush root 10.98.0.0/16; ip link delete kontiki0; nft delete table ip kontiki`,
  );
}

/** Earlier releases have no such file. */
async function forgetHistory({ options: { dataDir } }: SiteNode): Promise<void> {
  rmSync(join(dataDir, 'network', 'paths.json'), { force: true });
  await migrateNodeFiles(dataDir, silentLogger);
}

test('a new node neither sends to nor accepts from a public node without WireGuard', async () => {
  await Promise.all([one.startAgent(), two.startAgent('tunnel')]);
  await until(
    () => 'no paths',
    () => !!podPath(one.object, 'm2') && !!podPath(two.object, 'm1'),
  );
  await sendsNothing();
  assert.equal([podPath(one.object, 'm2'), podPathsOf(one.object)?.blocked], ['none', ['m2']]);

  await pings(two, '10.98.1.1');
  assert.is(JSON.parse(await one.run('ip -j -s link show kontiki.vx'))[0].stats64.rx.packets, 0);
});

test('before the first handshake the path is down, unless the setting allows plain text', async () => {
  await blockWireGuard();
  await two.startAgent();
  await until(
    () => 'no WireGuard peer',
    () => podPathsOf(one.object)?.blocked === undefined,
  );
  await sendsNothing();

  for (const { options } of nodes.all) options.allowsUnencrypted = true;
  await startBoth();
  await nodes.pathIs(one, two, 'direct');
  await connected();
  assert.ok((await plainPackets()) > 0);
  assert.equal(alerts(), []);
});

test('an upgraded cluster keeps its plain path with an alert, until WireGuard answers', async () => {
  for (const node of nodes.all) {
    await node.killAgent();
    node.options.allowsUnencrypted = false;
    await forgetHistory(node);
  }
  await startBoth();
  await until(
    () => 'no alert',
    () => nodes.all.every(({ object }) => podPathsOf(object)?.unencrypted),
  );
  await powerOff(one);
  await one.startAgent();
  await connected();
  assert.equal(alerts(), ['PodTrafficUnencrypted']);

  await allowWireGuard();
  await nodes.pathIs(one, two, 'wireguard');
  // Waits for the checks of direct routes that are still running.
  for (const node of nodes.all) await node.call('repair');
  await plainPackets();
  await connected();
  assert.equal([alerts(), await plainPackets()], [[], 0]);
});

test('a path that was encrypted stays so: with UDP 8473 dropped, without the device, and after a reboot', async () => {
  await blockWireGuard();
  await nodes.pathIs(one, two, 'none');
  await one.call('repair');
  await sendsNothing();

  await one.killAgent();
  await one.run(deleteDevice);
  await sendsNothing();

  await one.startAgent();
  await powerOff(one);
  await one.startAgent();
  await sendsNothing();
  await one.call('repair');
  await sendsNothing();
});

test('a path that an earlier release has encrypted stays so, also if the upgrade comes with a reboot', async () => {
  await allowWireGuard();
  await nodes.pathIs(one, two, 'wireguard');
  await powerOff(one);
  await forgetHistory(one);
  await blockWireGuard();
  await one.startAgent();
  await one.call('repair');
  await sendsNothing();
});

test.run();
