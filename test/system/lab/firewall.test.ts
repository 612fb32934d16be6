/** A running cluster notices by itself when a firewall starts or reloads. test/system/network/firewall.test.ts has what the rules allow. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { Firewalls } from '../../support/firewalls.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('a cluster behind host firewalls');
const lab = new Lab();
const firewalls = new Firewalls(() => new LabNetwork(lab.state.id).peer(1).netnsFile, lab.dir);

const pod = (name: string, node: string) => `
apiVersion: v1
kind: Pod
metadata: {name: ${name}, labels: {app: ${name}}}
spec: {nodeName: ${node}, containers: [{name: web, image: 'busybox:1', command: [httpd, -f, -p, '80', -h, /etc]}]}
---
apiVersion: v1
kind: Service
metadata: {name: ${name}}
spec: {selector: {app: ${name}}, ports: [{port: 80}]}
`;

test.before(async () => {
  Object.assign(process.env, firewalls.env);
  await lab.up(2).finally(() => delete process.env.DBUS_SYSTEM_BUS_ADDRESS);
  writeImageArchive(join(lab.dir, 'image.tar'), busyboxImage('busybox:1'));
  await lab.dev('image', 'import', join(lab.dir, 'image.tar'));
  await lab.ok(['apply', '-f', '-'], { input: `${pod('a', 'peer-1')}---${pod('b', 'peer-2')}` });
  await lab.ok(['wait', '--for=condition=Ready', 'pod/a', 'pod/b', '--timeout=120s']);
});
test.after(async () => {
  await firewalls.stop();
  await lab.down();
});

const fetchFrom = (from: string, to: string) =>
  lab.ok(['exec', from, '--', 'busybox', 'timeout', '3', 'wget', '-qO-', `http://${to}/hosts`]);

/** Waits until `listing` shows Kontiki's rules, then until the pods reach each other's Service by name. */
async function recovers(what: string, listing: string[], rule: string): Promise<void> {
  const startMs = performance.now();
  await lab.eventually(what, async () => (await lab.on('1', ...listing)).includes(rule) || undefined);
  console.log(`${what}: rules after ${Math.round(performance.now() - startMs)} ms`);
  await lab.eventually(what, () => Promise.all([fetchFrom('a', 'b'), fetchFrom('b', 'a')]));
}

test("Docker's FORWARD DROP, in both backends of iptables", async () => {
  for (const iptables of ['iptables-nft', 'iptables-legacy']) {
    await lab.on('1', iptables, '-P', 'FORWARD', 'DROP');
    await recovers(iptables, [iptables, '-S', 'FORWARD'], 'KONTIKI-FORWARD');
    await lab.on('1', iptables, '-P', 'FORWARD', 'ACCEPT');
    await lab.eventually('no rules', async () => !(await lab.on('1', iptables, '-S')).includes('KONTIKI') || undefined);
  }
});

test('ufw is enabled and reloaded', async () => {
  // For kubectl.
  await firewalls.run('ufw', 'allow', '6443/tcp');
  for (const command of ['enable', 'reload']) {
    await firewalls.run('ufw', '--force', command);
    await recovers(`ufw ${command}`, ['iptables', '-S', 'FORWARD'], 'KONTIKI-FORWARD');
  }
});

test('ufw deny closes a NodePort, and doctor stops listing it', async () => {
  const spec = { type: 'NodePort', ports: [{ port: 80, nodePort: 30_001 }] };
  await lab.ok(['patch', 'service', 'a', '-p', JSON.stringify({ spec })]);
  const network = new LabNetwork(lab.state.id);
  const isOpen = async () => {
    const connect = ['timeout', '2', 'bash', '-c', `</dev/tcp/${network.peer(1).address}/30001`];
    return (await execute('nsenter', [`--net=${network.bridgeFile}`, ...connect])).code === 0;
  };
  const isListed = async () => {
    const { stdout } = await execute('./kontiki', ['doctor', '-o', 'json', '--config', lab.state.peers[0]!.configFile]);
    return stdout.includes('30001/tcp');
  };
  await lab.eventually('an open port', async () => (await isOpen()) || undefined);
  assert.ok(await isListed());

  await firewalls.run('ufw', 'deny', '30001/tcp');
  await lab.eventually('a closed port', async () => !(await isOpen()) || undefined);
  assert.not.ok(await isListed());
  await firewalls.run('/lib/ufw/ufw-init', 'flush-all');
});

test('firewalld starts and is reloaded', async () => {
  await firewalls.startFirewalld();
  await firewalls.run('firewall-cmd', '--permanent', '--add-port=6443/tcp');
  await firewalls.run('firewall-cmd', '--reload');
  await recovers('firewalld reload', ['nft', 'list', 'table', 'inet', 'firewalld'], 'dport 10260');
  assert.equal(lab.logged(2, 'HostFirewallUpdated'), [], 'a host without a firewall gets no rules');
});

test.run();
