/** Notifications and reports without a quorum. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { eventually, isolate, withCluster } from './story.ts';

const receiverUrl = 'http://receiver.invalid/';
const heartbeatUrl = 'http://heartbeat.invalid/';

async function configure(cluster: SimCluster): Promise<void> {
  const alerts = { receivers: [{ type: 'webhook', url: receiverUrl }], heartbeat: { url: heartbeatUrl } };
  await cluster.client(cluster.leader!).patch(r.clusterSettings, 'cluster', 'merge', { spec: { alerts } });
  await eventually(cluster, () => pings(cluster) > 0);
}

const pings = ({ notifications }: SimCluster) => notifications.filter(({ url }) => url === heartbeatUrl).length;

const sent = ({ notifications }: SimCluster): string[] =>
  notifications
    .filter(({ url }) => url === receiverUrl)
    .map(({ body }) => JSON.parse(body))
    .filter(({ commonLabels }) => commonLabels.alertname === 'QuorumLost')
    .map(({ status }) => status);

const lossOn = async (cluster: SimCluster, node: SimNode) => (await cluster.call(node, 'GET /status', undefined))?.noQuorum;

async function respondsLocally(cluster: SimCluster, node: SimNode, unreachable: string[]): Promise<void> {
  const startMs = cluster.world.nowMs;
  const loss = await lossOn(cluster, node);
  assert.equal(loss?.unreachable, unreachable);
  assert.type(loss?.lastContactMs, 'number');
  assert.is((await cluster.call(node, 'GET /alerts', undefined))?.alerts[0]?.name, 'QuorumLost');

  const members = (await cluster.call(node, 'GET /members', undefined)) ?? [];
  assert.equal(members.find(({ name }) => name === node.name)?.noQuorum, loss);
  assert.not(members.some(({ role }) => role === 'leader'));

  for (const subject of ['cluster', 'ways', 'node/n1', 'service/kubernetes', 'namespace/default']) {
    assert.equal((await cluster.call(node, 'POST /why', { of: subject }))?.noQuorum, loss, subject);
  }
  assert.ok(cluster.world.nowMs - startMs < 3_000);
}

test('two survivors of five notify once, also when the first node restarts, and once of the end', () =>
  withCluster(5, async (cluster) => {
    await configure(cluster);
    const first = cluster.nodes[0]!;
    const lost = cluster.nodes.slice(2);
    for (const { host } of lost) host.powerOff();
    const pingsBefore = pings(cluster);
    await eventually(cluster, () => sent(cluster).length > 0, 45_000);
    await cluster.sleep(15_000);

    await first.stop();
    first.start();
    await eventually(cluster, () => first.isReady, 20_000);
    await respondsLocally(cluster, first, ['n3', 'n4', 'n5']);
    await cluster.sleep(40_000);
    assert.equal(sent(cluster), ['firing']);
    assert.is(pings(cluster), pingsBefore);

    for (const node of lost) node.boot();
    await cluster.sleep(160_000);
    assert.equal(sent(cluster), ['firing', 'resolved']);
    assert.ok(pings(cluster) > pingsBefore);
    assert.is(await lossOn(cluster, first), undefined);
  }));

test('a learner notifies when the only voter is lost, and a worker reports it', () =>
  withCluster(2, async (cluster) => {
    const [voter, learner] = cluster.nodes as [SimNode, SimNode];
    const worker = cluster.install();
    await cluster.join(worker, voter, true);
    await configure(cluster);
    assert.is(await lossOn(cluster, worker), undefined);

    voter.host.powerOff();
    await eventually(cluster, () => sent(cluster).length > 0, 45_000);
    await respondsLocally(cluster, learner, ['n1']);
    assert.equal((await lossOn(cluster, worker))?.unreachable, ['n1']);
  }));

test('a leader that is cut off notifies, and the majority reports no loss', () =>
  withCluster(3, async (cluster) => {
    await configure(cluster);
    const former = cluster.leader!;
    isolate(cluster, former);
    await cluster.sleep(60_000);

    assert.equal(sent(cluster), ['firing']);
    for (const node of cluster.nodes) assert.is((await lossOn(cluster, node)) !== undefined, node === former);
  }));

test.run();
