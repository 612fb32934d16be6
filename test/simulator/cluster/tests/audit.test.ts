/** The audit record on real daemons that stop and fail. */
import '../kernel/index.ts';
import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { type AuditReport, auditPath } from '../../../../src/machinery/access/audit-report.ts';
import { test } from '../../../support/uvu.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { eventually, withCluster } from './story.ts';

async function audit(cluster: SimCluster, node: SimNode) {
  const { items, missing } = (await json(await cluster.client(node).stream('GET', auditPath))) as AuditReport;
  const tokens = items.filter(({ detail }) => detail === '/tokens');
  const gaps = missing.filter(({ reason }) => !/horizon|history/.test(reason));
  return {
    users: tokens.map(({ user }) => user).sort(),
    gaps: gaps.map((gap) => ('node' in gap ? `${gap.reason} ${gap.node}` : gap.reason)).sort(),
  };
}

test('the record survives a stop of all nodes and the loss of one, and reports what may be missing', () =>
  withCluster(3, async (cluster) => {
    const [first, second, third] = cluster.nodes as [SimNode, SimNode, SimNode];
    const users = cluster.nodes.map(({ name }) => `root@${name}`);
    const allServe = () => eventually(cluster, () => cluster.leader && cluster.nodes.every(({ isReady }) => isReady));
    for (const node of cluster.nodes) assert.ok(await cluster.call(node, 'POST /tokens', {}));
    for (const node of cluster.nodes) await node.stop();
    for (const node of cluster.nodes) node.start();
    await allServe();
    assert.equal(await audit(cluster, first), { users, gaps: [] });

    third.host.powerOff();
    await cluster.sleep(10_000);
    assert.equal(await audit(cluster, first), { users, gaps: [`node-silent ${third.name}`] });

    second.host.powerOff();
    await cluster.sleep(10_000);
    const withoutQuorum = await audit(cluster, first);
    assert.equal([withoutQuorum.users, withoutQuorum.gaps[0]], [users, 'no-quorum']);

    for (const node of [second, third]) node.boot();
    await allServe();
    assert.equal(await audit(cluster, first), { users, gaps: [second, third].map(({ name }) => `node-lost ${name}`) });
  }));

test.run();
