/** A CDI device that is a network interface, in real pods on a node with its own network namespace. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { createNodeNetwork } from '../../../src/network/cni/node-network.ts';
import { test } from '../../support/uvu.ts';
import { type TestNode, TestNodes } from '../network/test-hosts.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

const name = 'kontiki.test/nic';
let hosts: TestNodes;
let one: TestNode;
let lab: AgentLab;

test.before(async () => {
  hosts = new TestNodes();
  [one] = (await hosts.make(1)) as [TestNode];
  lab = await AgentLab.open({ clusterDns: ['10.43.0.10'] });
  const dir = join(lab.dataDir, 'cdi');
  mkdirSync(dir);
  const containerEdits = { netDevices: [{ hostInterfaceName: 'wan', name: 'net1' }] };
  const devices = [{ name: 'wan', containerEdits }];
  writeFileSync(join(dir, 'nic.json'), JSON.stringify({ cdiVersion: '1.1.0', kind: name, devices }));
  await lab.stopAgent();
  Object.assign(lab.options, { cdiDirs: [dir], nodeIp: one.nodeIp, devices: [{ name, paths: [`${name}=wan`], count: 2 }] });
  // A Node's pod CIDR is immutable.
  await lab.api.delete(nodes, lab.options.nodeName);
  await lab.create(nodes, { metadata: { name: lab.options.nodeName }, spec: { podCIDR: one.podCidr } });
  const { executor } = one;
  lab.parts = { executor, network: createNodeNetwork({ executor, dataDir: lab.dataDir, logger: silentLogger }) };
  await lab.startAgent();
  await until('the node has the device', async () => {
    return (await lab.api.get(nodes, lab.options.nodeName)).status?.allocatable?.[name] === '2';
  });
});
test.after(async () => {
  await lab.close();
  await lab.parts.network?.stop();
  await hosts.remove();
});

const start = (pod: string) => {
  const command = ['sh', '-c', 'trap "exit 1" TERM; sleep 100000 & wait'];
  return lab.createPod(pod, { containers: [{ name: 'main', image, command, resources: { limits: { [name]: '1' } } }] });
};
const waitForReport = (pod: string, what: string) =>
  until(what, () => lab.events.some((event) => event.pod === pod && event.reason === 'Failed' && event.message.includes(what)));

test('a pod waits for its interface, keeps it while containers and agents restart, and gives it back', async () => {
  await start('early');
  await waitForReport('early', 'cdi/nic.json: network interface wan not found on this node: plug it in');
  await lab.deletePod('early');

  one.run('ip', 'link', 'add', 'wan', 'type', 'veth', 'peer', 'name', 'town');
  one.run('ip', 'address', 'add', '10.93.0.9/24', 'dev', 'wan');
  await start('a');
  await lab.running('a');
  const net1Address = () => lab.shell('a', 'ip address show dev net1 | grep -o "inet [^ ]*"');
  assert.is(await net1Address(), 'inet 10.93.0.9/24\n');
  await start('b');
  await waitForReport('b', 'network interface wan is in use by pod default/a until that pod terminates');
  await lab.deletePod('b');

  await lab.stopAgent();
  await lab.startAgent();
  await lab.shell('a', 'kill 1');
  await lab.podUntil('a', 'has restarted', ({ containerStatuses }) => {
    return containerStatuses?.[0]?.restartCount === 1 && containerStatuses[0].state?.running;
  });
  assert.is(await net1Address(), 'inet 10.93.0.9/24\n');
  await lab.deletePod('a');
  await until('the node has it back', () => one.run('ip', '-o', 'address').includes('10.93.0.9/24'));
  assert.match(one.run('ip', '-o', 'address', 'show', 'dev', 'wan'), '10.93.0.9/24');
  assert.equal((await lab.api.list(pods)).items, []);
});

test.run();
