/** The liveness of Nodes that are not cluster members comes from their Leases and their Ready condition's heartbeat. */

import * as assert from 'uvu/assert';
import { readiness } from '../../../../src/controllers/node-lifecycle/plan.ts';
import type { Node } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { Cluster, deploymentNamed, nodeNamed } from '../cluster.ts';

const test = suite<{ cluster: Cluster }>('nodes of other kubelets');
const inLeases = { namespace: 'kube-node-lease' };

test.before.each(async (context) => {
  context.cluster = await new Cluster({ isMember: (name) => name === 'own' }).start();
  await context.cluster.addNode('own');
});
test.after.each(({ cluster }) => cluster.stop());

const timeOf = ({ clock }: Cluster) => `${new Date(clock.wallMs()).toISOString().slice(0, 19)}Z`;
const stateOf = ({ client }: Cluster, name: string) => readiness(client.find(r.nodes, name) as Node);

async function beat(cluster: Cluster, name: string): Promise<void> {
  const ready = { type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: timeOf(cluster) };
  await cluster.client.patch(r.nodes, name, 'merge', { status: { conditions: [ready] } }, { subresource: 'status' });
}

async function renew(cluster: Cluster, name: string): Promise<void> {
  const spec = { holderIdentity: name, leaseDurationSeconds: 40, renewTime: timeOf(cluster).replace('Z', '.000000Z') };
  if (cluster.client.find(r.leases, name, inLeases.namespace))
    await cluster.client.patch(r.leases, name, 'merge', { spec }, inLeases);
  else await cluster.client.create(r.leases, { metadata: { name }, spec }, inLeases);
}

for (const [how, report] of [
  ['its lease', renew],
  ['its status', beat],
] as const) {
  test(`one stays ready and keeps its pods as long as ${how} is renewed, and no longer`, async ({ cluster }) => {
    const { client, clock } = cluster;
    await client.create(r.nodes, nodeNamed('virtual'));
    await client.patch(r.nodes, 'own', 'merge', { spec: { unschedulable: true } });
    await client.create(r.deployments, deploymentNamed('web', 2), { namespace: 'default' });
    await clock.until(() => cluster.readyPods().length === 2, 'its pods run');
    assert.ok(cluster.readyPods().every(({ spec }) => spec?.nodeName === 'virtual'));
    for (let count = 0; count < 30; count++) {
      await report(cluster, 'virtual');
      await clock.advance(20_000);
      assert.is(stateOf(cluster, 'virtual'), 'True');
    }
    assert.is(cluster.readyPods().length, 2);
    await clock.until(() => stateOf(cluster, 'virtual') === 'Unknown', 'it is silent', 60_000);
    const conditions = client.find(r.nodes, 'virtual')?.status?.conditions ?? [];
    assert.equal(
      conditions.map(({ type, reason }) => `${type} ${reason}`),
      [
        'Ready NodeStatusUnknown',
        'MemoryPressure NodeStatusNeverUpdated',
        'DiskPressure NodeStatusNeverUpdated',
        'PIDPressure NodeStatusNeverUpdated',
      ],
    );
    await clock.until(() => cluster.readyPods().length === 0, 'its pods are of no use');
    await beat(cluster, 'virtual');
    await clock.until(() => stateOf(cluster, 'virtual') === 'True', 'it is back');
    await clock.advance(10_000);
    assert.is(stateOf(cluster, 'virtual'), 'True');
    assert.equal(client.find(r.nodes, 'virtual')?.spec?.taints ?? [], []);
  });
}

test('the pod network is left to cluster members', async ({ cluster }) => {
  const { client, clock } = cluster;
  for (let index = 0; index < 300; index++) await client.create(r.nodes, nodeNamed(`virtual-${index}`));
  await clock.advance(1_000);
  assert.is(client.all(r.nodes).filter(({ spec }) => spec?.podCIDR).length, 1);
});

test.run();
