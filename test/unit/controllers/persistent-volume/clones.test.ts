/** Clones for another node than their source's. The tests take the agents' steps of the transfer. */

import * as assert from 'uvu/assert';
import type { StorageClass } from '../../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { selectedNode } from '../../../../src/machinery/volumes/binding.ts';
import { localProvisioner } from '../../../../src/machinery/volumes/local.ts';
import { moveStep, moveTarget, noMove } from '../../../../src/machinery/volumes/moving.ts';
import { evacuatedNodesOf, evacuateFrom } from '../../../../src/machinery/volumes/replica-requests.ts';
import { suite } from '../../../support/uvu.ts';
import { type Mirrored, mirrored, namespace, withNodes } from '../volume-replicas/mirrored-cluster.ts';

const test = suite('clones across nodes');

const claimOf = ({ client }: Mirrored, name = 'data') => client.find(r.persistentVolumeClaims, name, namespace);
const targetOf = (cluster: Mirrored) => cluster.volumeOf()?.metadata.annotations?.[moveTarget];
const select = ({ client }: Mirrored, name: string, node: string) =>
  client.patch(r.persistentVolumeClaims, name, 'merge', { metadata: { annotations: { [selectedNode]: node } } }, { namespace });
const failMove = (cluster: Mirrored) =>
  cluster.client.patch(r.persistentVolumes, cluster.volumeOf()!.metadata.name, 'merge', { metadata: { annotations: noMove } });

async function settlesAt(cluster: Mirrored, phase: string, name?: string): Promise<void> {
  await cluster.clock.advance(40_000);
  assert.is(claimOf(cluster, name)?.status?.phase, phase);
}

/** The PVC `data` is to be a clone of a volume on the cordoned node a. */
const withClone = (storageClassName: string, run: (cluster: Mirrored) => Promise<void>) =>
  withNodes(['a', 'b', 'c'], async (cluster) => {
    const local = { metadata: { name: 'local' }, provisioner: localProvisioner, volumeBindingMode: 'WaitForFirstConsumer' };
    await cluster.client.create<StorageClass>(r.storageClasses, local);
    await cluster.claim('source', { storageClassName: 'local' });
    await select(cluster, 'source', 'a');
    await settlesAt(cluster, 'Bound', 'source');
    await cluster.cordon('a');
    await cluster.claim('data', { storageClassName, dataSource: { kind: 'PersistentVolumeClaim', name: 'source' } });
    await run(cluster);
  });

test('a clone outlasts its source, a full node and a new leader, and is bound once it is verified', () =>
  withClone('local', async (cluster) => {
    await cluster.pod('db');
    await settlesAt(cluster, 'Pending');
    const second = 'bc'.replace(targetOf(cluster)!, '');

    await cluster.client.delete(r.persistentVolumeClaims, 'source', { namespace });
    await failMove(cluster);
    await settlesAt(cluster, 'Pending');
    cluster.changeLeader();
    await settlesAt(cluster, 'Pending');
    assert.is(targetOf(cluster), second);

    await cluster.annotate({ [moveStep]: 'verified' });
    await settlesAt(cluster, 'Bound');
    assert.is(cluster.readyPods()[0]?.spec?.nodeName, second);
  }));

test('a replicated clone is bound once the selected node is in sync', () =>
  withClone('mirrored', async (cluster) => {
    await select(cluster, 'data', 'c');
    await settlesAt(cluster, 'Pending');
    await cluster.sync();
    await settlesAt(cluster, 'Bound');
    assert.equal(cluster.copies()?.current, ['a', 'c']);
  }));

for (const [what, change] of [
  ['a label', { metadata: { labels: { tier: 'web' } } }],
  ['a taint', { spec: { taints: [{ key: 'dedicated', effect: 'NoSchedule' }] } }],
] as const) {
  test(`a replicated clone leaves the node of its source if ${what} keeps its pod from there`, () =>
    withClone('mirrored', async (cluster) => {
      await cluster.cordon('a', false);
      for (const node of ['a', 'b', 'c'])
        await cluster.client.patch(r.nodes, node, 'merge', { metadata: { labels: { tier: 'db' } } });
      await cluster.client.patch(r.nodes, 'a', 'merge', change);
      await cluster.pod('db', 'data', { nodeSelector: { tier: 'db' } });
      await settlesAt(cluster, 'Pending');
      assert.equal(cluster.copies()?.current, ['a']);

      await cluster.sync();
      await settlesAt(cluster, 'Bound');
      assert.equal(cluster.copies()?.current.toSorted(), ['b', 'c']);
      assert.equal(evacuatedNodesOf(cluster.volumeOf()!), []);
    }));
}

test('a replicated clone stays on the node of its source if no third node suits its pod', () =>
  withClone('mirrored', async (cluster) => {
    await cluster.client.patch(r.nodes, 'c', 'merge', { metadata: { labels: { tier: 'db' } } });
    await cluster.pod('db', 'data', { nodeSelector: { tier: 'db' } });
    await settlesAt(cluster, 'Pending');
    await cluster.sync();
    await settlesAt(cluster, 'Bound');
    assert.equal([cluster.copies()?.current, evacuatedNodesOf(cluster.volumeOf()!)], [['a', 'c'], []]);
  }));

test('an uncordon cancels the evacuation of a volume that is no clone, even if its pod excludes that node', () =>
  withNodes(['a', 'b', 'c'], async (cluster) => {
    const [, other] = await mirrored(cluster);
    await cluster.client.patch(r.nodes, other, 'merge', { spec: { taints: [{ key: 'dedicated', effect: 'NoSchedule' }] } });
    await cluster.cordon(other);
    await cluster.annotate({ [evacuateFrom]: other });
    await settlesAt(cluster, 'Bound');
    assert.equal(evacuatedNodesOf(cluster.volumeOf()!), [other]);

    await cluster.cordon(other, false);
    await settlesAt(cluster, 'Bound');
    assert.equal(evacuatedNodesOf(cluster.volumeOf()!), []);
  }));

test('a clone waits while the node of its source is down', () =>
  withClone('local', async (cluster) => {
    cluster.silent.add('a');
    await cluster.pod('db');
    await settlesAt(cluster, 'Pending');
    assert.is(targetOf(cluster), undefined);
  }));

test("a populator's PVC keeps its node while either disk is full", () =>
  withClone('local', async (cluster) => {
    cluster.full.add('a');
    await select(cluster, 'data', 'c');
    await settlesAt(cluster, 'Pending');
    cluster.full.clear();
    await settlesAt(cluster, 'Pending');
    assert.is(targetOf(cluster), 'c');

    await failMove(cluster);
    await cluster.clock.advance(5_000);
    assert.is(targetOf(cluster), undefined);
    await settlesAt(cluster, 'Pending');
    assert.is(targetOf(cluster), 'c');
  }));

/** As VolSync does: `data` is the populator's own PVC, with the node that was first selected for `restored`. */
async function populate(cluster: Mirrored): Promise<string> {
  const dataSourceRef = { apiGroup: 'volsync.backube', kind: 'ReplicationDestination', name: 'db' };
  const { metadata } = await cluster.claim('restored', { storageClassName: 'local', dataSourceRef });
  await cluster.pod('db', 'restored');
  await settlesAt(cluster, 'Pending', 'restored');

  const node = claimOf(cluster, 'restored')!.metadata.annotations![selectedNode]!;
  const owner = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', name: 'restored', uid: metadata.uid, controller: true };
  const patch = { metadata: { ownerReferences: [owner], annotations: { [selectedNode]: node } } };
  await cluster.client.patch(r.persistentVolumeClaims, 'data', 'merge', patch, { namespace });
  await settlesAt(cluster, 'Pending');
  assert.is(targetOf(cluster), node);
  return node;
}

for (const [fault, cause] of [
  ['is full', failMove],
  ['goes down', (cluster: Mirrored, node: string) => cluster.health.set(node, 'dead')],
] as const) {
  test(`a populator's PVC follows its owner to another node if the first ${fault}`, () =>
    withClone('local', async (cluster) => {
      const first = await populate(cluster);
      await cause(cluster, first);
      await cluster.clock.advance(10 * 60_000);

      const second = 'bc'.replace(first, '');
      assert.equal([targetOf(cluster), claimOf(cluster, 'restored')?.metadata.annotations?.[selectedNode]], [second, second]);
      await cluster.annotate({ [moveStep]: 'verified' });
      await settlesAt(cluster, 'Bound');
    }));
}

test('a PVC that waits for a populator gets no empty volume and no warning', () =>
  withNodes(['a'], async (cluster) => {
    await cluster.claim('data', { dataSourceRef: { apiGroup: 'volsync.backube', kind: 'ReplicationDestination', name: 'db' } });
    await cluster.pod('db');
    await settlesAt(cluster, 'Pending');
    assert.equal([cluster.volumeOf(), cluster.events('ProvisioningFailed')], [undefined, []]);
  }));

test.run();
