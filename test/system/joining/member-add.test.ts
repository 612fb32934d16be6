/** `kontiki install` and `kontiki member add` with real sshd, sudo, doas, fish, tcsh and runit. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { singleQuoted } from '../../../src/lib/text/command-line.ts';
import type { MemberView } from '../../../src/rpc/messages/membership.ts';
import { suite } from '../../support/uvu.ts';
import { until } from '../agent/support/agent-lab.ts';
import { type Host, Hosts, password } from './hosts.ts';

const test = suite('member add over SSH');
let hosts: Hosts;
let a: Host;
let b: Host;
let c: Host;
let untouched = '';

test.before(async () => {
  hosts = new Hosts();
  a = await hosts.add('pi');
  b = await hosts.add('pi');
  c = await hosts.add('far');
  // As under VirtualBox: the first interface has the default route, and no other host reaches it.
  await b.run(`ip link add nat0 type veth peer name nat1; ip address add 10.0.2.15/24 dev nat0; ip link set nat0 up; ip link set nat1 up
    ip address flush eth0; ip link add lan type bridge; ip link set eth0 master lan; ip address add 10.0.0.2/24 dev lan; ip link set lan up
    ip route add default via 10.0.2.2`);
  await a.run('sh /run/kontiki install');
  untouched = await b.traces();
});
test.after(() => hosts.close());

const piped = (text = password) => `echo ${singleQuoted(text)} |`;
const members = async () => JSON.parse(await a.run('kontiki member list -o json')) as MemberView[];

async function refused(command: string, reason: RegExp): Promise<void> {
  assert.match(await a.refusal(command), reason);
  assert.is(await b.traces(), untouched);
  assert.is(await b.run('ls -A /var/lib | grep kontiki || :'), '');
}

/** Runs a command on a terminal, and types a response at each password prompt. Resolves with all that the terminal shows. */
async function onTerminal(command: string, ...responses: string[]): Promise<string> {
  const child = spawn('nsenter', a.entering(`exec script -qec '${command}' /dev/null`));
  let shown = '';
  let typed = 0;
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    shown += text;
    if ((shown.match(/password for \S+: /g)?.length ?? 0) > typed) child.stdin.write(`${responses[typed++] ?? ''}\r`);
  });
  await once(child, 'close');
  return shown;
}

test('a host with a taken name is refused before anything is uploaded, and the token is revoked', async () => {
  await refused('kontiki member add root@10.0.0.2', /node name pi is taken: pass --node-name/);
  assert.is(await a.run('kontiki token list -o json'), '[]\n');
});

test('passwords are asked on the terminal and never shown; a wrong or missing one is reported', async () => {
  const shown = await onTerminal('kontiki member add rita@10.0.0.2', 'wrong', password);
  assert.match(shown, /Wrong password.*node name pi is taken/s);
  assert.not.match(shown, 'ecret');
  await refused('kontiki member add sue@10.0.0.2', /sudo asks for a password/);
  await refused(`${piped('wrong')} kontiki member add dora@10.0.0.2`, /cannot become root: .*Authentication failed/);
  await refused(`${piped()} kontiki member add nora@10.0.0.2`, /cannot become root: .*sudoers/);
});

test('a host whose clock is far off is refused', async () => {
  // All namespaces share the wall clock.
  await b.run(`printf '#!/bin/sh\\nexec /bin/date -d "2 hours ago" "$@"\\n' >/usr/local/bin/date; chmod +x /usr/local/bin/date`);
  await refused('kontiki member add root@10.0.0.2 --node-name b', /its clock is 7\d{3} s behind/);
  await b.run('rm /usr/local/bin/date');
});

test('a peer port that is closed in both directions is refused, and so is one that is in use', async () => {
  await b.run(`nft 'add table inet wall; add chain inet wall in { type filter hook input priority 0; }
    add rule inet wall in tcp dport 7420 drop; add rule inet wall in tcp sport 7420 drop'`);
  await refused('kontiki member add root@10.0.0.2 --node-name b', /cannot connect to 10\.0\.0\.1:7420.*open that TCP port/);
  await b.run('nft delete table inet wall; /usr/sbin/sshd -p 6443 -o PidFile=/run/other.pid');
  await refused('kontiki member add root@10.0.0.2 --node-name b', /api\.port 6443 is in use/);
  await b.run('kill $(cat /run/other.pid)');
});

test("install reports the daemon's own reason, and takes the service back", async () => {
  const token = (await a.run('kontiki token create')).trim();
  const reason = await b.refusal(`echo ${token} | sh /run/kontiki install --join 10.0.0.1:7420 --interface lan --token-file -`);
  assert.match(reason, /a node named pi is already a member/);
  assert.is(await b.traces(), untouched);
});

test('once renamed, it joins with its address towards the cluster: by sudo with a password, fish and another SSH port', async () => {
  await b.run('hostname pi2');
  assert.is(await a.run(`${piped()} kontiki member add sue@10.0.0.2:2222`), 'pi2 is ready\n');
  assert.match((await members()).find(({ name }) => name === 'pi2')?.addresses[0] ?? '', '/ip4/10.0.0.2/');
  assert.is(await a.run('kontiki member add root@10.0.0.2'), 'pi2 is ready\n', 'the command can be repeated');
  assert.match(await b.refusal('kontiki install --node-name other'), /has joined as pi2/);
});

test('a host of another cluster is refused, by both commands', async () => {
  await c.run('sh /run/kontiki install');
  const before = await c.traces();
  assert.match(await a.refusal('kontiki member add root@10.0.0.3'), /belongs to another cluster.*kontiki uninstall/);
  const command = await a.run('kontiki member add');
  assert.match(await c.refusal(command), /is node far of another cluster/);
  assert.is(await c.traces(), before);
  await c.run('kontiki uninstall --yes');
});

test('a witness behind 1:1 NAT that cannot reach the cluster joins: by doas with a password, tcsh and a remote terminal', async () => {
  await c.run(`nft 'add table inet wall; add chain inet wall out { type filter hook output priority 0; }
    add rule inet wall out tcp dport 7420 drop'`);
  for (const node of [a, b])
    await node.run(`nft 'add table ip far; add chain ip far out { type nat hook output priority -100; }
      add rule ip far out ip daddr 10.0.0.33 dnat to 10.0.0.3'`);
  assert.is(await a.run(`${piped()} kontiki member add --witness dora@10.0.0.33 --node-name w`), 'w is ready\n');
  assert.match(await c.run('kontiki config show -o json'), /"nodeExternalIp",\s*"value": "10\.0\.0\.33"/);
  assert.is(await c.run('sha256sum </usr/local/bin/kontiki'), await a.run('sha256sum </run/kontiki'));
  assert.equal((await members()).map(({ name }) => name).sort(), ['pi', 'pi2', 'w']);
});

test('a host that is installed before the cluster answers joins later by itself', async () => {
  const early = await hosts.add('early');
  const token = (await a.run('kontiki token create')).trim();
  await early.run(`nft 'add table inet wall; add chain inet wall out { type filter hook output priority 0; }
    add rule inet wall out tcp dport 7420 reject with tcp reset'`);
  assert.match(
    await early.refusal(`echo ${token} | sh /run/kontiki install --join 10.0.0.1:7420 --token-file -`),
    /keeps trying/,
  );
  await early.run('nft delete table inet wall');
  await until('it has joined', async () => (await members()).some(({ name }) => name === 'early'));
});

test.run();
