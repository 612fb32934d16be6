/** Snapshots of built-in volumes as backup tools use them, with Kontiki's snapshot controller and with the upstream one. */
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { selectedNode } from '../../../../src/machinery/volumes/binding.ts';
import { localDriver } from '../../../../src/machinery/volumes/local.ts';
import { moveTarget } from '../../../../src/machinery/volumes/moving.ts';
import * as s from '../../../../src/machinery/volumes/snapshots.ts';
import { test } from '../../../support/uvu.ts';
import { type Snapshots, withSnapshots } from './snapshot-cluster.ts';
import { asSource } from './upstream.ts';

for (const hasUpstream of [false, true]) {
  const each = (name: string, run: (cluster: Snapshots) => Promise<void>, storageClassName = 'local') =>
    test(`${name}${hasUpstream ? ', beside the upstream controller' : ''}`, () =>
      withSnapshots({ hasUpstream, storageClassName }, run));

  for (const storageClass of ['local', 'mirrored']) {
    const moveData = async (cluster: Snapshots) => {
      const { content, handle } = await cluster.take('Delete');
      const { metadata } = await cluster.createSnapshot('tool/second', { source: { volumeSnapshotContentName: 'second' } });
      await cluster.provide('second', handle, 'Delete', 'tool/second', metadata.uid);
      await cluster.setPolicy(content, 'Retain');
      await cluster.deleteSnapshot('default/first');
      await cluster.deleteContent(content);
      assert.equal([cluster.objects(), cluster.snapshot('tool/second')?.status?.readyToUse], [['second', 'second'], true]);

      const claim = await cluster.restore('tool/second', 'b', storageClass);
      const { annotations } = cluster.volumeOf(claim)?.metadata ?? {};
      assert.is(annotations?.[s.copyOf], handle);
      assert.ok(storageClass === 'local' ? annotations?.[moveTarget] === 'b' : cluster.copies(claim)?.behind.b);

      await cluster.client.delete(r.persistentVolumeClaims, claim, { namespace: 'tool' });
      await cluster.deleteSnapshot('tool/second');
      assert.equal([cluster.objects(), cluster.held()], [[], []]);
    };
    each(`a data mover reads a ${storageClass} volume on another node, and leaves nothing`, moveData, storageClass);
  }

  for (const [earlier, later] of [
    ['Delete', 'Delete'],
    ['Retain', 'Delete'],
    ['Delete', 'Retain'],
  ] as const) {
    for (const isFirstEarlier of [true, false]) {
      each(
        `of two contents the last decides: ${earlier}, then ${later}, ${isFirstEarlier ? 'old' : 'new'} first`,
        async (cluster) => {
          const { content, handle } = await cluster.take(isFirstEarlier ? earlier : later);
          await cluster.bindSecond(handle, isFirstEarlier ? later : earlier);
          const pairs = [['default/first', content] as const, ['tool/second', 'second'] as const];
          const [gone, left] = isFirstEarlier ? [pairs[0]!, pairs[1]!] : [pairs[1]!, pairs[0]!];

          await cluster.deleteSnapshot(gone[0]);
          await cluster.deleteContent(gone[1]);
          assert.equal([await cluster.sourceOf(gone[0]), await cluster.sourceOf(left[0])], [undefined, handle]);

          await cluster.deleteContent(left[1]);
          assert.equal([cluster.held(), cluster.snapshot(left[0])?.status?.readyToUse], [[handle], true]);
          await cluster.deleteSnapshot(left[0]);
          assert.equal([cluster.objects(), cluster.held()], [[], later === 'Retain' ? [handle] : []]);
        },
      );
    }
  }

  each(
    'a snapshot that outlives its objects is restored under its old name, and freed by an unbound content',
    async (cluster) => {
      const { content, handle } = await cluster.take('Delete');
      await cluster.setPolicy(content, 'Retain');
      await cluster.deleteContent(content);
      await cluster.deleteSnapshot('default/first');
      assert.equal([cluster.objects(), cluster.held()], [[], [handle]]);

      await cluster.bindSecond(handle, 'Retain', 'default/first');
      assert.is(await cluster.sourceOf('default/first'), handle);
      await cluster.deleteSnapshot('default/first');
      await cluster.deleteContent('second');

      await cluster.provide('expired', handle, 'Delete', 'none/none');
      await cluster.settle();
      await cluster.deleteContent('expired');
      assert.equal([cluster.objects(), cluster.held()], [[], []]);
    },
  );

  each('a retained content frees the data once it has the policy Delete and is deleted', async (cluster) => {
    const { content, handle } = await cluster.take('Retain');
    await cluster.deleteSnapshot('default/first');
    await cluster.setPolicy(content, 'Delete');
    await cluster.settle();
    assert.equal(cluster.held(), [handle]);

    await cluster.deleteContent(content);
    assert.equal([cluster.objects(), cluster.held()], [[], []]);
  });

  each('a handle of nothing, or of a live volume, exposes and deletes nothing', async (cluster) => {
    const live = cluster.volumeOf()!;
    const namedAlike = { metadata: { name: 'snapshot-alike' }, spec: { ...live.spec, claimRef: { namespace: 'x', name: 'y' } } };
    await cluster.client.create(r.persistentVolumes, namedAlike);
    const handles = ['snapshot-none', '../x', '', live.metadata.name, 'snapshot-alike'];
    for (const handle of handles) {
      await cluster.bindSecond(handle, 'Delete');
      const { readyToUse, error } = cluster.snapshot('tool/second')?.status ?? {};
      assert.equal([readyToUse, error !== undefined], [false, true], handle);

      const claim = await cluster.restore('tool/second', 'a');
      assert.is(cluster.volumeOf(claim), undefined);
      await cluster.client.delete(r.persistentVolumeClaims, claim, { namespace: 'tool' });
      await cluster.deleteSnapshot('tool/second');
      assert.equal(cluster.objects(), []);
    }
    assert.is(cluster.client.all(r.persistentVolumes).filter(({ metadata }) => !metadata.deletionTimestamp).length, 2);
  });

  each('a deleted snapshot and its deleted content stay for a PVC that waits for them', async (cluster) => {
    const { handle } = await cluster.take('Delete');
    await cluster.bindSecond(handle, 'Delete');
    await cluster.deleteSnapshot('default/first');
    const claim = await cluster.restore('tool/second');
    await cluster.deleteContent('second');
    await cluster.deleteSnapshot('tool/second');

    const patch = { metadata: { annotations: { [selectedNode]: 'a' } } };
    await cluster.client.patch(r.persistentVolumeClaims, claim, 'merge', patch, { namespace: 'tool' });
    await cluster.settle();
    assert.is(cluster.volumeOf(claim)?.metadata.annotations?.[s.copyOf], handle);
    assert.equal([cluster.objects(), cluster.held()], [[], []]);
  });

  each('a snapshot that fails has no handle, reports why, and can be deleted', async (cluster) => {
    cluster.full.add('a');
    const { handle } = await cluster.take('Delete');
    assert.equal([handle, cluster.snapshot('default/first')?.status?.error?.message], ['', 'the disk is full']);

    await cluster.deleteSnapshot('default/first');
    assert.equal([cluster.objects(), cluster.held()], [[], []]);
  });

  each('a snapshot whose data was deleted is never taken again', async (cluster) => {
    const { handle } = await cluster.take('Delete');
    await cluster.client.delete(r.persistentVolumes, handle);
    await cluster.settle();
    assert.equal([cluster.held(), cluster.snapshot('default/first')?.status?.readyToUse], [[], false]);
  });
}

test('a snapshot gets no data through a content that is meant for another', () =>
  withSnapshots({}, async (cluster) => {
    const { content, handle } = await cluster.take('Retain');
    await cluster.provide('second', handle, 'Retain', 'default/later');
    for (const volumeSnapshotContentName of [content, 'second']) {
      await cluster.createSnapshot(`tool/${volumeSnapshotContentName}`, { source: { volumeSnapshotContentName } });
      await cluster.settle();
      assert.is(await cluster.sourceOf(`tool/${volumeSnapshotContentName}`), undefined);
    }
  }));

test("a snapshot holds only the data of its own PVC's volume", () =>
  withSnapshots({}, async (cluster) => {
    const { metadata, spec } = cluster.volumeOf()!;
    await cluster.claim('thief', { storageClassName: 'local', volumeName: metadata.name });
    const source = { persistentVolumeClaimName: 'thief' };
    const { uid = '' } = (await cluster.createSnapshot('default/first', { source, volumeSnapshotClassName: 'delete' })).metadata;
    await cluster.settle();
    assert.equal(cluster.objects(), ['first']);

    const volumeSnapshotRef = { namespace: 'default', name: 'first', uid };
    const given = {
      driver: localDriver,
      deletionPolicy: 'Delete' as const,
      source: { volumeHandle: spec?.csi?.volumeHandle },
      volumeSnapshotRef,
    };
    await cluster.client.create(s.volumeSnapshotContents, { metadata: { name: `snapcontent-${uid}` }, spec: given });
    await cluster.settle();
    assert.equal([cluster.held(), cluster.snapshot('default/first')?.status?.error !== undefined], [[], true]);
  }));

test('a snapshot whose content was removed by force keeps its data, whatever its class says', () =>
  withSnapshots({}, async (cluster) => {
    const { content, handle } = await cluster.take('Delete');
    await cluster.client.erase(s.volumeSnapshotContents, content);
    await cluster.settle();
    await cluster.deleteSnapshot('default/first');
    assert.equal([cluster.objects(), cluster.held()], [[], [handle]]);
  }));

for (const [what, change] of [
  ['a second content', (cluster, handle) => cluster.provide('second', handle, 'Delete', 'tool/second')],
  ['the policy Retain', (cluster, _, content) => cluster.setPolicy(content, 'Retain')],
] satisfies [string, (cluster: Snapshots, handle: string, content: string) => Promise<void>][]) {
  test(`${what} keeps the data before the cache shows it`, () =>
    withSnapshots({}, async (cluster) => {
      const { client } = cluster;
      const { content, handle } = await cluster.take('Delete');
      client.intercept = async ({ verb, resource }) => {
        if (verb !== 'list' || resource !== s.volumeSnapshotContents.resource) return;
        client.intercept = undefined;
        client.hold(s.volumeSnapshotContents);
        await change(cluster, handle, content);
      };

      await cluster.deleteSnapshot('default/first');
      assert.equal([client.intercept, cluster.content(content), cluster.held()], [undefined, undefined, [handle]]);
    }));
}

test('Kontiki writes no VolumeSnapshot that the upstream controller manages, and ends it once that is removed', () =>
  withSnapshots({ hasUpstream: true }, async (cluster) => {
    const { client, clock } = cluster;
    await cluster.take('Retain');
    assert.equal(cluster.snapshot('default/first')?.metadata.finalizers, [asSource]);

    cluster.isUpstreamRunning = false;
    await cluster.deleteSnapshot('default/first');
    const before = cluster.snapshot('default/first');
    await clock.advance(90_000);
    assert.equal([cluster.snapshot('default/first'), before?.metadata.finalizers], [before, [asSource]]);

    await client.delete(r.deployments, 'upstream', { namespace: 'kube-system' });
    await clock.until(() => !cluster.snapshot('default/first'), 'it is gone');
  }));

test('built-in snapshots work while the upstream controller is down', () =>
  withSnapshots({}, async (cluster) => {
    await cluster.installUpstream();
    await cluster.take('Delete');
    assert.is(cluster.snapshot('default/first')?.status, undefined);

    await cluster.clock.until(() => cluster.snapshot('default/first')?.status?.readyToUse === true, 'it is ready');
    await cluster.deleteSnapshot('default/first');
    assert.equal([cluster.objects(), cluster.held()], [[], []]);
  }));

test('the upstream controller takes over a snapshot without a class name whose PVC is gone', () =>
  withSnapshots({}, async (cluster) => {
    const { client, clock } = cluster;
    const annotations = { 'snapshot.storage.kubernetes.io/is-default-class': 'true' };
    await client.patch(s.volumeSnapshotClasses, 'delete', 'merge', { metadata: { annotations } });
    await cluster.createSnapshot('default/first', { source: { persistentVolumeClaimName: 'data' } });
    await cluster.settle();
    await client.delete(r.persistentVolumeClaims, 'data', { namespace: 'default' });

    await cluster.installUpstream();
    cluster.isUpstreamRunning = true;
    await cluster.deleteSnapshot('default/first');
    await clock.advance(30_000);
    await cluster.settle();
    assert.equal([cluster.objects(), cluster.held()], [[], []]);
  }));

test.run();
