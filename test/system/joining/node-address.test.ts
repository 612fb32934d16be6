/** The address, CIDRs and name that a node chooses by itself. */

import * as assert from 'uvu/assert';
import { kubectlDir } from '../../support/kubectl-versions.ts';
import { suite } from '../../support/uvu.ts';
import { type Host, Hosts } from './hosts.ts';

const test = suite('node address');
let hosts: Hosts;
test.before.each(() => {
  hosts = new Hosts();
});
test.after.each(() => hosts.close());

/** Waits for the Node to be Ready, through a new kubeconfig, and resolves with one of its fields. */
async function readyNode(host: Host, field: string): Promise<string> {
  // The host has the checkout at /mnt.
  const kubectl = `/mnt/${kubectlDir}/kubectl --kubeconfig /run/kubeconfig`;
  return host.run(`sh /run/kontiki kubeconfig >/run/kubeconfig
    until ${kubectl} wait --for=condition=Ready node --all >/dev/null 2>&1; do sleep 0.2; done
    ${kubectl} get nodes -o 'jsonpath={.items[*].${field}}'`);
}

test('an IPv6-only host gets IPv6 CIDRs; IPv4 ones are refused before a cluster exists', async () => {
  const host = await hosts.add('six');
  await host.run(`ip -4 address flush eth0; ip address add fd11::1/64 dev eth0 nodad; ip route add default via fd11::fe
    cp /etc/kontiki/config.yaml /run/four.yaml; echo 'cluster: {podCidr: 10.42.0.0/16}' >>/run/four.yaml`);
  assert.match(await host.refusal('sh /run/kontiki up --config /run/four.yaml'), /has no IPv6 CIDR/);
  await host.run('https_proxy=http://127.0.0.1:1 sh /run/kontiki install');
  assert.is(await readyNode(host, 'spec.podCIDR'), 'fd42::/64');

  // The service has the proxy, which is down, and the node became Ready without it.
  assert.match(await host.run('stat -c %a /etc/default/kontiki'), '600');
  assert.match(await host.run('cat /proc/$(cat /etc/sv/kontiki/supervise/pid)/environ'), 'HTTPS_PROXY=http://127.0.0.1:1');
});

test('a recreated container keeps its name, kubeconfig waits for it, and a new default route does not move it', async () => {
  const host = await hosts.add('f0183383bdda');
  const start = `export KONTIKI_CONTAINER=1
    sh /run/kontiki up >/run/log 2>&1 & echo $! >/run/pid
    sh /run/kontiki kubeconfig | grep server:`;
  const stop = 'kill $(cat /run/pid); while [ -e /var/lib/kontiki/run/daemon.pid ]; do sleep 0.1; done';
  const route = (number: number) => `ip route replace default via 10.${number}.0.254`;
  await host.run(`ip link add eth1 type veth peer name other; ip address add 10.1.0.1/24 dev eth1; ip link set eth1 up; ip link set other up
    ${route(1)}`);
  assert.match(await host.run(start), 'https://10.1.0.1:6443');
  await host.run(`${stop}; hostname d580da36e828; ${route(0)}`);
  assert.match(await host.run(start), 'https://10.1.0.1:6443');
  assert.is(await readyNode(host, 'metadata.name'), 'f0183383bdda');
});

test('after a restore in another network, the kubeconfig names the node instead of the old virtual IP', async () => {
  const [old, moved] = [await hosts.add('old'), await hosts.add('moved')];
  const backup = `${hosts.directory}/state`;
  await old.run(`echo 'api: {sharedAddress: 10.0.0.10}' >>/etc/kontiki/config.yaml; sh /run/kontiki install
    until kontiki kubeconfig | grep -q 10.0.0.10:; do sleep 0.2; done
    kontiki backup key create ${backup}.key --yes; kontiki backup create ${backup}; sv force-stop kontiki || :`);
  await moved.run(`ip address flush eth0; ip address add 10.1.0.1/24 dev eth0
    sh /run/kontiki backup restore ${backup} --recovery-key ${backup}.key --yes; sh /run/kontiki install --node-external-ip 203.0.113.7`);
  assert.match(await moved.run('kontiki status -o json'), '10.0.0.10');
  assert.is(await moved.server(), 'https://10.1.0.1:6443');
  assert.match(await readyNode(moved, 'status.addresses[?(@.type=="ExternalIP")].address'), '203.0.113.7');
});

test.run();
