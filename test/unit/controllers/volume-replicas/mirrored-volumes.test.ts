/**
 * Replicated volumes in a cluster: replica placement, and where pods start when a node dies. The test updates the record as
 * agents would.
 */

import * as assert from 'uvu/assert';
import { exemptionPatch } from '../../../../src/machinery/pods/lease-loss.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { resyncProgressAnnotation } from '../../../../src/machinery/volumes/mirrored.ts';
import { moveTarget } from '../../../../src/machinery/volumes/moving.ts';
import { suite } from '../../../support/uvu.ts';
import { copied, mirrored, withNodes } from './mirrored-cluster.ts';

const test = suite('mirrored volumes in a cluster');

test('a PVC of the class gets a volume on two nodes', () =>
  withNodes(['one', 'two', 'three'], async (cluster) => {
    const [writer, other] = await mirrored(cluster);
    assert.is.not(writer, other);
    assert.equal(cluster.copies()?.current, [writer, other]);
    assert.match(cluster.events('CopyRestored')[0] ?? '', new RegExp(`^The replica on ${other} is in sync: 2 of 2`));
  }));

test('a volume in a single-node cluster reports that, and gets its replica when a node joins', () =>
  withNodes(['one'], async (cluster) => {
    await cluster.claim();
    await cluster.pod('db');
    await cluster.clock.until(() => cluster.events('NoPlaceForCopy').length > 0, 'an event');
    assert.is(cluster.events('NoPlaceForCopy')[0], 'The volume has 1 of 2 replicas, and no other node can host one');
    await cluster.addNode('two');
    await cluster.clock.until(() => cluster.copies()?.behind.two !== undefined, 'a copy on the new node');
  }));

test('a volume moves with its pod, and the old node gives up its replica', () =>
  withNodes(['one', 'two', 'three'], async (cluster) => {
    await cluster.claim();
    await cluster.workload('Deployment');
    const [writer, other] = await copied(cluster);
    const nodes = () => cluster.readyPods().map((pod) => pod.spec?.nodeName ?? '');
    await cluster.clock.until(() => nodes()[0] === writer, 'a pod');
    const to = ['one', 'two', 'three'].find((name) => name !== writer && name !== other) ?? '';
    await cluster.annotate({ [moveTarget]: to });
    await cluster.clock.until(() => cluster.copies()?.behind[to] !== undefined, 'a third copy');
    await cluster.clock.advance(3_000);
    assert.equal(nodes(), [writer]);
    await cluster.write({ type: 'join', term: 1, node: to });
    await cluster.clock.until(() => nodes().length === 0, 'no pod');
    await cluster.clock.advance(2_000);
    assert.equal(nodes(), [], 'while the old node has not ended its term');
    await cluster.write({ type: 'end', term: 1, equal: true });
    await cluster.clock.until(() => nodes()[0] === to, `a pod on ${to}`);
    await cluster.write({ type: 'begin', node: to, at: cluster.now() });
    await cluster.clock.until(() => cluster.events('VolumeMoved').length > 0, 'the end of the move');
    assert.equal(cluster.events('VolumeMoved'), [`The volume was moved from node ${writer} to ${to}`]);
    assert.equal([cluster.copies()?.current, cluster.copies()?.behind], [[to, other], {}]);
    const left = Object.keys(cluster.volumeOf()?.metadata.annotations ?? {}).filter((name) => name.includes('move'));
    assert.equal(left, []);
  }));

test('a move to a missing node ends with the reason', () =>
  withNodes(['one', 'two'], async (cluster) => {
    await mirrored(cluster);
    await cluster.annotate({ [moveTarget]: 'nowhere' });
    await cluster.clock.until(() => cluster.events('VolumeMoveFailed').length > 0, 'an event');
    assert.match(cluster.events('VolumeMoveFailed')[0] ?? '', /node nowhere does not exist$/);
    assert.is(cluster.volumeOf()?.metadata.annotations?.[moveTarget], undefined);
  }));

for (const kind of ['StatefulSet', 'Deployment'] as const) {
  test(`the pod of a ${kind} starts with the other copy when its node has died, and not before it has certainly stopped`, () =>
    withNodes(['one', 'two', 'three'], async (cluster) => {
      await cluster.claim();
      await cluster.workload(kind);
      const [writer, other] = await copied(cluster);
      const nodes = () => cluster.readyPods().map((pod) => pod.spec?.nodeName ?? '');
      await cluster.clock.until(() => nodes()[0] === writer, 'a pod');
      cluster.silent.add(writer);
      cluster.health.set(writer, 'dead');
      // Each change of any volume retries the pending pod, which must not lengthen its final wait.
      for (let time = 0; time < 5; time += 1) {
        await cluster.annotate({ 'kontiki.io/used': `${time}Mi` });
        await cluster.clock.advance(700);
      }
      assert.equal([nodes(), cluster.copies()?.writer], [[], writer]);
      cluster.health.set(writer, 'dead', true, true);
      const fencedMs = cluster.clock.monotonicMs();
      await cluster.clock.until(() => nodes()[0] === other, `a pod on ${other}`);
      const tookMs = cluster.clock.monotonicMs() - fencedMs;
      assert.ok(tookMs < 1_000, `${tookMs} ms`);
      assert.equal([cluster.copies()?.writer, cluster.copies()?.equal], [undefined, undefined]);
    }));
}

for (const isDeleted of [false, true]) {
  test(`a ${isDeleted ? 'terminating ' : ''}pod stays while its replicas are cut off with it, and for a while after one is back`, () =>
    withNodes(['one', 'two', 'three', 'four', 'five'], async (cluster) => {
      await cluster.claim();
      await cluster.workload('StatefulSet');
      const [writer, other] = await copied(cluster);
      const pod = () => cluster.client.all(r.pods).find(({ metadata }) => metadata.name === 'db-0');
      const state = () => [cluster.copies()?.writer, pod()?.spec?.nodeName, pod()?.metadata.deletionTimestamp !== undefined];
      await cluster.clock.until(() => cluster.readyPods().length > 0, 'a pod');

      cluster.silent.add(writer);
      for (const node of [other, writer]) cluster.health.set(node, 'dead', true, true);
      if (isDeleted) await cluster.client.delete(r.pods, 'db-0', { namespace: 'default' });
      await cluster.clock.advance(30_000);
      assert.equal(state(), [writer, writer, isDeleted]);

      cluster.health.set(other, 'alive');
      await cluster.clock.advance(19_000);
      assert.equal(state(), [writer, writer, isDeleted]);

      await cluster.clock.advance(3_000);
      assert.is(cluster.copies()?.writer, undefined);
      assert.is.not(pod()?.spec?.nodeName, writer);
    }));
}

test('a raw device is mirrored too, and a pod that is bound to its claim alone is replaced', () =>
  withNodes(['one', 'two'], async (cluster) => {
    await cluster.claim('data', { volumeMode: 'Block', accessModes: ['ReadWriteOncePod'] });
    await cluster.workload('Deployment');
    const [writer, other] = await copied(cluster);
    assert.match(cluster.volumeOf()?.spec?.csi?.volumeHandle ?? '', /\.raw$/);
    const nodes = () => cluster.readyPods().map((pod) => pod.spec?.nodeName ?? '');
    await cluster.clock.until(() => nodes()[0] === writer, 'a pod');
    cluster.silent.add(writer);
    cluster.health.set(writer, 'dead', true, true);
    await cluster.clock.until(() => nodes()[0] === other, `a pod on ${other}`);
  }));

test('a replica that a Ready node does not resync for ten minutes is rebuilt elsewhere, but a slow resync may take its time', () =>
  withNodes(['one', 'two', 'three'], async (cluster) => {
    const [writer, other] = await mirrored(cluster);
    const behind = () => Object.keys(cluster.copies()?.behind ?? {});
    await cluster.write({ type: 'strike', term: 1, nodes: [other], at: cluster.now() });
    await cluster.clock.advance(6 * 60_000);
    await cluster.annotate({ [resyncProgressAnnotation]: JSON.stringify({ [other]: 0 }) });
    await cluster.clock.advance(11 * 60_000);
    assert.equal(behind(), [other]);

    await cluster.annotate({ [resyncProgressAnnotation]: '{}' });
    await cluster.clock.advance(4.1 * 60_000);
    const [, third = ''] = behind();
    await cluster.write({ type: 'join', term: 1, node: third });
    await cluster.clock.until(() => behind().length === 0, 'the stalled replica is dropped');
    assert.equal(cluster.copies()?.current, [writer, third]);
  }));

test('a move ends when its target drops the new replica', () =>
  withNodes(['one', 'two', 'three'], async (cluster) => {
    await cluster.claim();
    await cluster.workload('Deployment');
    const holders = await copied(cluster);
    const to = ['one', 'two', 'three'].find((name) => !holders.includes(name))!;
    await cluster.annotate({ [moveTarget]: to });
    await cluster.clock.until(() => to in cluster.copies()!.behind, 'the new replica');

    await cluster.write({ type: 'drop', node: to });
    await cluster.clock.until(() => cluster.events('VolumeMoveFailed').length > 0, 'the end of the move');
    assert.equal([cluster.copies()?.current, cluster.copies()?.behind], [holders, {}]);
  }));

test('a replica goes only where the class allows volumes, and where the pod could run', () =>
  withNodes([], async (cluster) => {
    const label = (name: string, labels: Record<string, string>) =>
      cluster.addNode(name, ({ metadata }) => Object.assign(metadata.labels ?? {}, labels));
    await label('first', { disk: 'fast', room: 'a' });
    await cluster.client.patch(r.storageClasses, 'mirrored', 'merge', {
      allowedTopologies: [{ matchLabelExpressions: [{ key: 'disk', values: ['fast'] }] }],
    });
    await label('slow', { disk: 'slow', room: 'a' });
    await label('elsewhere', { disk: 'fast', room: 'b' });
    await cluster.claim();
    await cluster.pod('db', 'data', { nodeSelector: { room: 'a' } });
    await cluster.clock.until(() => cluster.events('NoPlaceForCopy').length > 0, 'an event');
    await label('second', { disk: 'fast', room: 'a' });
    await cluster.clock.until(() => cluster.copies()?.behind.second !== undefined, 'a copy');
  }));

test('a node that drops its replica by itself gets a new one of that volume after 1 minute, doubled up to 10', () =>
  withNodes(['one', 'two'], async (cluster) => {
    const [, other] = await mirrored(cluster);
    await cluster.write({ type: 'want', count: 3 });
    await cluster.clock.until(() => cluster.events('NoPlaceForCopy').length > 0, 'an event');
    // The retries for the third replica are out of step with these times.
    await cluster.clock.advance(30_000);
    for (const minutes of [1, 2, 4, 8, 10]) {
      await cluster.write({ type: 'drop', node: other });
      await cluster.clock.advance(minutes * 60_000 - 5_000);
      assert.equal(cluster.copies()?.behind, {});
      await cluster.clock.advance(10_000);
      assert.equal(Object.keys(cluster.copies()?.behind ?? {}), [other]);
    }
  }));

test('a replica that a user removes can come back at once', () =>
  withNodes(['one', 'two'], async (cluster) => {
    const [writer, other] = await mirrored(cluster);
    await cluster.write({ type: 'want', count: 1 });
    await cluster.clock.until(() => cluster.copies()?.current.join() === writer, 'one copy');
    await cluster.write({ type: 'want', count: 2 });
    await cluster.clock.until(() => cluster.copies()?.behind[other] !== undefined, 'two copies');
  }));

test('the volumes of one pod are on the same nodes', () =>
  withNodes(['one', 'two', 'three', 'four', 'five'], async (cluster) => {
    const names = ['data', 'log', 'cache'];
    await Promise.all(names.map((name) => cluster.claim(name)));
    const volumes = names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
    await cluster.pod('db', 'data', { volumes });
    const copyOf = (name: string) => Object.keys(cluster.copies(name)?.behind ?? {}).join();
    await cluster.clock.until(() => names.every((name) => copyOf(name) !== ''), 'a copy of each');
    assert.is(new Set(names.map(copyOf)).size, 1);
  }));

test('many new volumes do not all go to one node', () =>
  withNodes(['one', 'two', 'three', 'four'], async (cluster) => {
    const names = Array.from({ length: 12 }, (_, index) => `data-${index}`);
    await Promise.all(names.map((name) => cluster.claim(name)));
    await Promise.all(names.map((name) => cluster.pod(name, name)));
    const isPlaced = (name: string) => Object.keys(cluster.copies(name)?.behind ?? {}).length === 1;
    await cluster.clock.until(() => names.every(isPlaced), 'a copy of each');
    const counts = new Map<string, number>();
    for (const name of names) {
      for (const node of [...(cluster.copies(name)?.current ?? []), ...Object.keys(cluster.copies(name)?.behind ?? {})])
        counts.set(node, (counts.get(node) ?? 0) + 1);
    }
    assert.ok(Math.max(...counts.values()) <= 8, JSON.stringify([...counts]));
  }));

test('a volume does not fail over from a pod that may run without a lease', () =>
  withNodes(['one', 'two', 'three'], async (cluster) => {
    await cluster.claim();
    await cluster.workload('StatefulSet');
    const [writer] = await copied(cluster);
    await cluster.clock.until(() => cluster.readyPods().length > 0, 'a pod');

    cluster.silent.add(writer);
    const pod = cluster.readyPods()[0]!;
    const { name, namespace } = pod.metadata;
    await cluster.client.patch(r.pods, name, 'merge', exemptionPatch(pod, 'Revoked'), { namespace, subresource: 'status' });
    await cluster.clock.advance(100);

    cluster.health.set(writer, 'dead', true, true);
    await cluster.clock.advance(10_000);
    assert.is(cluster.copies()?.writer, writer);
  }));

test.run();
