/** Hosts from one image behind a home router, and a rented witness. Only plain `member add`, so each test fails for its own reason. */

import * as assert from 'uvu/assert';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { type Host, Hosts } from './hosts.ts';

const test = suite('member add at home');
let hosts: Hosts;
let first: Host;
let twin: Host;
let rented: Host;

test.before(async () => {
  hosts = new Hosts();
  first = await hosts.add('pi');
  const second = await hosts.add('nas');
  twin = await hosts.add('pi');
  rented = await hosts.add('rented');
  // Login greetings have their own test.
  for (const host of [second, twin, rented]) await host.run('rm /run/home/root/.bashrc');
  const router = await hosts.add('router');
  await router.run(`ip address add 10.0.0.254/24 dev eth0; ip address add 198.51.100.254/24 dev eth0
    sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.{all,eth0}.send_redirects=0
    nft 'add table ip home; add chain ip home out { type nat hook postrouting priority 100; }
      add rule ip home out ip daddr 198.51.100.0/24 masquerade
      add chain ip home through { type filter hook forward priority 0; }
      add rule ip home through ip saddr 198.51.100.0/24 ct state new drop'`);
  await rented.run('ip address flush eth0; ip address add 198.51.100.2/24 dev eth0; ip route add default via 198.51.100.254');
  await first.run('sh /run/kontiki install');
  // Under runit, `install` of release 6004f112 does not wait for the daemon.
  await until('the daemon responds', async () => (await first.attempt('kontiki kubeconfig')).code === 0);
  await first.run('kontiki member add root@10.0.0.2');
});
test.after(() => hosts.close());

const names = async () =>
  (JSON.parse(await first.run('kontiki member list -o json')) as MemberView[]).map(({ name }) => name).sort();

test('a witness that cannot connect to the nodes behind NAT joins', async () => {
  assert.is(await first.run('kontiki member add --witness root@198.51.100.2'), 'rented is ready\n');
  assert.equal(await names(), ['nas', 'pi', 'rented']);
});

test('a host whose name is taken is refused with that reason, and keeps no service', async () => {
  const before = await twin.traces();
  assert.match(await first.refusal('kontiki member add root@10.0.0.3'), /node name pi is taken/);
  assert.is(await twin.traces(), before);
});

test('it joins once it is renamed', async () => {
  await twin.run('hostname pi2');
  assert.is(await first.run('kontiki member add root@10.0.0.3'), 'pi2 is ready\n');
  assert.ok((await names()).includes('pi2'));
});

test.run();
