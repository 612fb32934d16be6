/**
 * A node whose pods are cut off reports that, with the cause; nothing else marks a node. main.ts breaks the network a hundred
 * times.
 */

import * as assert from 'uvu/assert';
import type { Finding } from '../../../src/doctor/finding.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { probeCondition, probeReportOf } from '../../../src/machinery/network/network-probe.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';
import { faultNamed, faults } from './faults.ts';
import { nodeNumbers, World } from './world.ts';

const test = suite('pod network probe');
const world = new World();
const { lab } = world;

test.before(() => world.up('tunnel'));
test.after(() => lab.vanish());

const nodeOf = (number: number) => lab.request((client) => client.get(r.nodes, `peer-${number}`));

async function kontiki<T>(number: number, ...words: string[]): Promise<T> {
  const { stdout } = await execute('./kontiki', [...words, '--config', lab.state.peers[number - 1]!.configFile, '-o', 'json']);
  return JSON.parse(stdout) as T;
}
const why = async (from: string, to: string) => (await kontiki<{ label: string }>(1, 'why', 'connection', from, to)).label;
const doctor = async (number: number) =>
  (await kontiki<Finding[]>(number, 'doctor')).find(({ about }) => about === 'pod traffic')?.state;

test('a broken probe marks no node, and neither does a NetworkPolicy', async () => {
  const policy = { metadata: { name: 'deny' }, spec: { podSelector: {}, policyTypes: ['Ingress', 'Egress'] } };
  await lab.request((client) => client.create(r.networkPolicies, policy as never, { namespace: 'default' }));
  // The pod network does not restore what is inside a namespace.
  const pid = await probeProcess(2);
  const inside = await execute('nsenter', [
    '--net',
    '-t',
    String(pid),
    'nft',
    'add table inet t; add chain inet t c { type filter hook output priority 0; policy drop; }',
  ]);
  assert.is(inside.code, 0, inside.stderr);
  await lab.eventually('a new probe', async () => ((await probeProcess(2)) === pid ? undefined : true));
  process.kill(await probeProcess(3), 'SIGKILL');
  await lab.eventually('the failure', async () => lab.logged(3, 'NetworkProbeFailed')[0]);
  await lab.request((client) => client.delete(r.networkPolicies, 'deny', { namespace: 'default' }));
  await world.healthy();
  assert.equal(
    nodeNumbers.map((number) => world.markings(number)),
    [0, 0, 0],
  );
});

/** The child of the node's agent that runs probe.pl. */
async function probeProcess(number: number): Promise<number> {
  const { stdout } = await execute('pgrep', ['-f', `${lab.state.peers[number - 1]!.dataDir}/run/agent.sock`]);
  const children = await execute('pgrep', ['-P', stdout.trim().split('\n').join(), '-f', 'probe.pl']);
  if (children.code !== 0) throw new Error('no probe process');
  return Number(children.stdout);
}

test('a firewall that drops pod traffic: condition, taint, alert, why and doctor', async () => {
  assert.equal([await why('p1', 's2:80'), await doctor(2)], ['passes', 'good']);
  const fault = faultNamed('forward chain drops');
  const { marked } = await world.break(fault, 2);
  assert.is(marked?.reason, 'FirewallDrop');
  assert.match(marked!.message, 'inet fault');
  await lab.eventually('the taint', async () =>
    (await nodeOf(2)).spec?.taints?.find(({ key }) => key === 'node.kubernetes.io/network-unavailable'),
  );
  assert.not.ok((await nodeOf(2)).spec?.taints?.some(({ effect }) => effect === 'NoExecute'));
  await lab.eventually('the alert', async () => {
    const { alerts } = await kontiki<{ alerts: { id: string }[] }>(1, 'alert', 'list');
    return alerts.find(({ id }) => id === 'pod-network/peer-2/FirewallDrop');
  });
  const responses = await Promise.all([why('p1', 's2:80'), why('p1', 'p2:53/udp'), why('p1', 's3:80'), doctor(2)]);
  assert.equal(responses, ['times out', 'times out', 'passes', 'problem']);
  await world.run(fault, 'undo', 2);
  await world.healthy();
});

test('a firewall that drops only what other nodes forward for Services is reported, and marks no node', async () => {
  const markings = () => nodeNumbers.map((number) => world.markings(number));
  const before = markings();
  // The tunnel's address, to which peer-1 masquerades.
  const [source] = (await nodeOf(1)).spec!.podCIDR!.split('/');
  const chain = `chain guard { type filter hook forward priority 5; ip saddr ${source} drop; }`;
  await lab.on('2', 'nft', `table ip fault { ${chain}; }`);
  await lab.eventually('the report', async () => probeCondition(await nodeOf(1))?.reason === 'PeerUnreachable' || undefined);
  assert.is(await doctor(1), 'problem');

  await lab.on('2', 'nft', 'delete table ip fault');
  await world.healthy();
  assert.equal(markings(), before);
});

test('after each fault traffic is back, or that node names the cause', async () => {
  const random = seededRandom(1);
  for (const fault of [faultNamed('MTU black hole'), ...[1, 2, 3].map(() => faults[random.int(faults.length)]!)]) {
    const victim = nodeNumbers[random.int(nodeNumbers.length)]!;
    const { marked } = await world.break(fault, victim);
    if (marked)
      assert.ok(
        fault.causes.some((cause) => cause === marked.reason),
        `${fault.name}: ${marked.message}`,
      );
    await world.run(fault, 'undo', victim);
    await world.healthy();
  }
});

test('an agent that stops withdraws its condition and its report', async () => {
  await lab.dev('stop', '3');
  const node = await nodeOf(3);
  assert.equal([probeCondition(node), probeReportOf(node)], [undefined, undefined]);
});

test.run();
