/** Runs in which the simulator found faults of volumes. */
import '../kernel/index.ts';
import { mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { evictPod } from '../../../../src/machinery/pods/evictions.ts';
import { events, nodes, persistentVolumes, pods } from '../../../../src/machinery/resources/resources.ts';
import { isMissing } from '../../../../src/machinery/volumes/lost.ts';
import { moveOf } from '../../../../src/machinery/volumes/moving.ts';
import { changedReplicaRecord, replicaRecordOf, replicaRecordPatch } from '../../../../src/machinery/volumes/replica-record.ts';
import { replicasDir, volumesDir } from '../../../../src/storage/local/stored-volumes.ts';
import { test } from '../../../support/uvu.ts';
import { containerHooks, runningContainers } from '../agent/index.ts';
import { operators } from '../aspects/operators.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { volumes } from '../volumes/index.ts';
import { VolumeMounts } from '../volumes/mounts.ts';
import { failingDisks, replicationProcessOf, tightDisks } from '../volumes/replication-process.ts';
import { claimOf, namespace, VolumeUsers } from '../volumes/users.ts';
import { blockBytes, blocks, dataFilesOn } from '../volumes/volume-files.ts';
import { eventually, isolate, withCluster } from './story.ts';

interface LocalVolume {
  node: SimNode;
  others: SimNode[];
  users: VolumeUsers;
  volume: () => PersistentVolume;
}

/** Runs `story` while a pod writes to a `local` volume. Then the volume must converge. */
const withLocalVolume = (story: (cluster: SimCluster, local: LocalVolume) => Promise<void>) =>
  withCluster(3, async (cluster) => {
    const aspect = volumes.create(cluster);
    await aspect.actions['volume: create'](seededRandom(1));
    await eventually(cluster, () => runningContainers(cluster.world).length > 0);
    await cluster.sleep(2_000);
    const node = cluster.nodes.find(({ host }) => host === runningContainers(cluster.world)[0]!.host)!;
    const users = new VolumeUsers(cluster);
    await story(cluster, { node, others: cluster.nodes.filter((one) => one !== node), users, volume: () => users.volumes[0]! });
    await aspect.finish!();
  });

/** Starts a pod that writes to a volume with two replicas. `converge` waits until the volume is in sync and written, or lost. */
async function startMirrored(cluster: SimCluster) {
  const aspect = volumes.create(cluster);
  const volume = () => cluster.state.list(persistentVolumes)[0]!;
  const record = () => replicaRecordOf(volume())!;

  await aspect.actions['volume: create'](seededRandom(2));
  await eventually(cluster, () => cluster.world.reached.has('volumes: acknowledged writes') && record().current.length === 2);

  const writer = cluster.nodes.find(({ name }) => name === record().writer)!;
  const follower = cluster.nodes.find((node) => node !== writer && record().current.includes(node.name))!;
  return { volume, record, writer, follower, converge: aspect.finish! };
}

test("the writer's file is deleted just before the other replica is dropped: it is saved", () =>
  withCluster(2, async (cluster) => {
    const { volume, writer, follower } = await startMirrored(cluster);
    const users = new VolumeUsers(cluster);
    const kinds = () => dataFilesOn(follower.host).map(({ kind }) => kind);

    // Until it is saved, later writes would go only to the deleted file.
    runningContainers(cluster.world)[0]!.process.pause(60_000);
    rmSync(dataFilesOn(writer.host).find(({ kind }) => kind === 'replica')!.path);
    await users.mirror(seededRandom(1), volume(), 1);
    await eventually(cluster, () => !kinds().includes('replica'));

    await users.scale(seededRandom(1), claimOf(volume()), 0);
    await eventually(cluster, () => replicaRecordOf(volume())!.writer === undefined);
    await users.scale(seededRandom(1), claimOf(volume()), 1);
    await eventually(cluster, () => runningContainers(cluster.world).length > 0);
    assert.ok(cluster.state.list(events).some(({ reason }) => reason === 'ReplicaFileSaved'));
    assert.equal([isMissing(volume()), replicaRecordOf(volume())!.line], [false, 1]);
  }));

test('a deleted file that cannot be saved is given up only when another replica is on its disk', () =>
  withCluster(3, async (cluster) => {
    const { record, writer, follower } = await startMirrored(cluster);
    const { term } = record();
    runningContainers(cluster.world)[0]!.process.pause(60_000);
    await cluster.sleep(1_000);
    for (const { host } of [writer, follower]) {
      tightDisks.add(host);
      // To the product this is a deletion, and the audit still finds the data.
      const { path, handle } = dataFilesOn(host).find(({ kind }) => kind === 'replica')!;
      renameSync(path, `${host.root}/${handle}-orphan-moved.ext4`);
    }
    await cluster.sleep(15_000);
    assert.ok(cluster.state.list(events).some(({ reason }) => reason === 'ReplicaFileNotSaved'));
    assert.equal([record().term, record().current], [term, [writer.name, follower.name]]);

    tightDisks.delete(follower.host);
    await eventually(cluster, () => record().current[0] === follower.name, 120_000);
  }));

const followerLosses = [
  { how: 'vanishes', seconds: 5, lose: async (node: SimNode) => node.host.powerOff() },
  { how: 'shuts down', seconds: 3, lose: (node: SimNode) => node.shutDownHost() },
];

for (const { how, seconds, lose } of followerLosses) {
  test(`a write that fills the socket is durable within ${seconds} s after the follower's host ${how}`, () =>
    withCluster(3, async (cluster) => {
      const { writer, follower, converge } = await startMirrored(cluster);
      const { path } = dataFilesOn(writer.host).find(({ kind }) => kind === 'replica')!;
      const loop = await VolumeMounts.of(writer.host).attach(path.replace(replicasDir, volumesDir));
      const device = loop.openIn(cluster.user);

      await lose(follower);
      let isDurable = false;
      // It begins after the blocks of the pod.
      const written = device.write(blocks * blockBytes, Buffer.alloc(128 << 10, 1));
      void written.then(() => device.flush()).then(() => (isDurable = true));
      await eventually(cluster, () => isDurable, seconds * 1_000);

      loop.detach();
      follower.boot();
      await converge();
    }));
}

test('a pod is replaced when the agent that fenced its volume dies before it has unmounted it', () =>
  withCluster(3, async (cluster) => {
    const { world } = cluster;
    const aspect = volumes.create(cluster);
    await aspect.actions['volume: create'](seededRandom(2));
    await eventually(cluster, () => runningContainers(world).length > 0);
    await cluster.sleep(5_000);
    const { host } = runningContainers(world)[0]!;
    const heals = cluster.nodes.map((node) => isolate(cluster, node));
    await new Promise((resolve) => containerHooks(world).onStop.add(resolve));
    await cluster.sleep(1);
    const processOf = (name: string) => [...host.processes].find((process) => process.name === `${host.name}/${name}`)!;
    processOf('agent').kill();
    // The next agent starts when the lease is back.
    processOf('daemon').block(4_000);
    for (const heal of heals) heal();
    await aspect.finish!();
  }));

test('a pod is replaced when its replication process dies just before a quorum recovery', () =>
  withCluster(3, async (cluster) => {
    const { volume, record, writer, follower, converge } = await startMirrored(cluster);
    const { podUid } = runningContainers(cluster.world)[0]!;

    // The next agent sees only the record that a recovery leaves, which names no writer.
    await writer.stop();
    replicationProcessOf(writer.host)!.kill();
    const patch = replicaRecordPatch(record(), changedReplicaRecord(record(), { type: 'restore' })!);
    await cluster.client(follower).patch(persistentVolumes, volume().metadata.name, 'json', patch);
    writer.start();

    await eventually(cluster, () => runningContainers(cluster.world).some((container) => container.podUid !== podUid));
    await converge();
  }));

test('a complete replica is offered although the writer died after it had recorded the start of its resync', () =>
  withCluster(3, async (cluster) => {
    const { world, state } = cluster;
    const record = () => replicaRecordOf(state.list(persistentVolumes)[0]!)!;
    const isResyncing = () => Object.values(record().behind).some(({ mixed }) => mixed);
    await volumes.create(cluster).actions['volume: create'](seededRandom(2));
    await eventually(cluster, () => runningContainers(world).length > 0);
    await cluster.sleep(5_000);
    // The next term then begins with a resync.
    replicationProcessOf(runningContainers(world)[0]!.host)!.kill();
    await new Promise<void>((resolve) => state.onChange(persistentVolumes, () => isResyncing() && resolve()));
    cluster.nodes.find(({ name }) => name === record().writer)!.host.powerOff();
    await eventually(cluster, () =>
      Object.keys(record().behind).some((node) => changedReplicaRecord(record(), { type: 'accept-loss', node, at: '' })),
    );
  }));

test('a node whose disk failed once gets a replica again as soon as its refusal ends', () =>
  withCluster(2, async (cluster) => {
    const { record, follower } = await startMirrored(cluster);
    failingDisks.add(follower.host);
    await eventually(cluster, () => record().current.length === 1);

    await cluster.sleep(55_000);
    assert.is(record().current.length, 1);
    await eventually(cluster, () => record().current.length === 2, 10_000);
  }));

test('a node whose disk fails gets its replica back after a minute, and after two the next time', () =>
  withLocalVolume(async (cluster, { others, users, volume }) => {
    const inSync = () => replicaRecordOf(volume())?.current.length;
    await users.mirror(seededRandom(1), volume(), 3);
    await eventually(cluster, () => inSync() === 3);
    for (const waitMs of [60_000, 120_000]) {
      failingDisks.add(others[0]!.host);
      await eventually(cluster, () => inSync() === 2);
      failingDisks.delete(others[0]!.host);
      await cluster.sleep(waitMs - 5_000);
      assert.is(inSync(), 2);
      await eventually(cluster, () => inSync() === 3, 10_000);
    }
  }));

test('after a restore, a replica that was out of sync waits for accept-loss if the other one is lost', () =>
  withCluster(3, async (cluster) => {
    const { state } = cluster;
    await volumes.create(cluster).actions['volume: create'](seededRandom(2));
    const volume = () => state.list(persistentVolumes)[0]!;
    const record = () => replicaRecordOf(volume())!;
    await eventually(cluster, () => runningContainers(cluster.world).length > 0 && record().current.length === 2);
    const [writer, follower] = record().current.map((name) => cluster.nodes.find((node) => node.name === name)!);
    follower!.host.powerOff();
    await eventually(cluster, () => record().current.length === 1);
    await cluster.sleep(5_000);
    const patch = replicaRecordPatch(record(), changedReplicaRecord(record(), { type: 'restore' })!);
    await cluster.client(writer!).patch(persistentVolumes, volume().metadata.name, 'json', patch);
    truncateSync(dataFilesOn(writer!.host).find(({ kind }) => kind === 'replica')!.path);
    follower!.boot();
    await eventually(cluster, () => !record().unverified);
    assert.equal(record().current, [writer!.name]);
    await eventually(cluster, () => isMissing(volume()));
  }));

test('after a restore, the loss of a replica that may have been the only one in sync is reported', () =>
  withCluster(3, async (cluster) => {
    const { state } = cluster;
    await volumes.create(cluster).actions['volume: create'](seededRandom(2));
    const volume = () => state.list(persistentVolumes)[0]!;
    const record = () => replicaRecordOf(volume())!;
    await eventually(cluster, () => runningContainers(cluster.world).length > 0 && record().current.length === 2);
    const saved = record();
    const [writer, follower] = saved.current.map((name) => cluster.nodes.find((node) => node.name === name)!);
    follower!.host.powerOff();
    await eventually(cluster, () => record().current.length === 1);
    const patch = replicaRecordPatch(record(), changedReplicaRecord(saved, { type: 'restore' })!);
    await cluster.client(writer!).patch(persistentVolumes, volume().metadata.name, 'json', patch);
    truncateSync(dataFilesOn(writer!.host).find(({ kind }) => kind === 'replica')!.path);
    follower!.boot();
    await eventually(cluster, () => state.list(events).some(({ reason }) => reason === 'ReplicaUnverified'));
    assert.ok(record().current.includes(follower!.name));
  }));

test('the empty file of a replica that a full disk kept from being created is removed once the node is dropped', () =>
  withCluster(3, async (cluster) => {
    await volumes.create(cluster).actions['volume: create'](seededRandom(2));
    const current = () => replicaRecordOf(cluster.state.list(persistentVolumes)[0]!)!.current;
    await eventually(cluster, () => runningContainers(cluster.world).length > 0 && current().length === 2);
    const { host } = runningContainers(cluster.world)[0]!;
    const other = cluster.nodes.find(({ name }) => !current().includes(name))!.host;
    const replicaOn = (on: typeof host) => dataFilesOn(on).find(({ kind }) => kind === 'replica');
    const path = replicaOn(host)!.path.replace(host.root, other.root);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, '');
    assert.ok(replicaOn(other));
    await eventually(cluster, () => dataFilesOn(other).length === 0);
    assert.is(current().length, 2);
  }));

test('a volume whose node is removed during a move is reported as lost', () =>
  withLocalVolume(async (cluster, { node, others: [target], users, volume }) => {
    node.isEnabled = false;
    node.host.powerOff();
    await cluster.sleep(10_000);
    await eventually(cluster, () => users.move(seededRandom(1), volume(), target!.name));
    await eventually(cluster, () => cluster.call(cluster.leader, 'POST /members/remove', { name: node.name }));
  }));

test('a volume moves back to a node whose disk image is from before the volume was replicated', () =>
  withLocalVolume(async (cluster, { node, users, volume }) => {
    const [random, record] = [seededRandom(1), () => replicaRecordOf(volume())];
    const image = node.host.disk.takeImage();
    await users.mirror(random, volume(), 3);
    await eventually(cluster, () => record()?.current.length === 3);
    node.host.powerOff();
    await eventually(cluster, () => (record()?.writer ?? node.name) !== node.name);
    node.host.disk.putBack(image);
    node.boot();
    // The node rejoins and restarts as a voter, which would cancel a move.
    await cluster.sleep(10_000);
    await eventually(cluster, () => users.move(random, volume(), node.name));
    await eventually(cluster, () => runningContainers(cluster.world).some(({ host }) => host === node.host));
  }));

test('a record from before the volume was replicated: no pod starts on the empty mount point, and both replicas are kept', () =>
  withLocalVolume(async (cluster, { others, users, volume }) => {
    const random = seededRandom(1);
    const orphans = () => cluster.nodes.flatMap(({ host }) => dataFilesOn(host)).filter(({ kind }) => kind === 'orphan');
    const { actions } = operators.create(cluster);

    await actions['back up'](random);
    await users.mirror(random, volume(), 2);
    await eventually(cluster, () => replicaRecordOf(volume())?.current.length === 2);
    await actions.restore(random);

    await eventually(cluster, () => isMissing(volume()) && orphans().length === 2);
    await users.move(random, volume(), others[0]!.name);
    await eventually(cluster, () => !moveOf(volume()));
    assert.equal(runningContainers(cluster.world), []);
  }));

test('writes go on when a paused agent wakes up after its daemon was replaced', () =>
  withLocalVolume(async (cluster, { others, users, volume }) => {
    const node = others.find((one) => one !== cluster.leader)!;
    [...node.host.processes].find(({ name }) => name.endsWith('/agent'))!.pause(15_000);
    await users.mirror(seededRandom(1), volume(), 3);
    await cluster.sleep(1_000);
    node.daemon!.kill();
    await cluster.sleep(8_000);
    await users.move(seededRandom(1), volume(), node.name);
    await cluster.sleep(15_000);
  }));

/** How a pod is made to leave its node. `gone` resolves when the API no longer has it. */
const departures: Record<string, (api: Client, pod: Pod, node: SimNode, gone: Promise<void>) => Promise<void>> = {
  async 'a drain'(api, pod, { name }, gone) {
    await api.patch(nodes, name, 'merge', { spec: { unschedulable: true } });
    await evictPod(api, pod);
    await gone;
  },
  async 'a drain without evictions'(api, { metadata }, { name }, gone) {
    await api.patch(nodes, name, 'merge', { spec: { unschedulable: true } });
    await api.delete(pods, metadata.name, { namespace: metadata.namespace });
    await gone;
  },
  'a shutdown': (_api, _pod, node) => node.shutDownHost(),
};

for (const [departure, leave] of Object.entries(departures)) {
  test(`after ${departure}, the volume is free for the other replica's node, even if its host is switched off at once`, () =>
    withCluster(3, async (cluster) => {
      const { record, writer, follower, converge } = await startMirrored(cluster);
      const api = cluster.client(follower);
      const pod = cluster.state.list(pods, namespace)[0]!;
      const gone = eventually(cluster, () => !cluster.state.list(pods).some(({ metadata }) => metadata.uid === pod.metadata.uid));

      await leave(api, pod, writer, gone);
      assert.is.not(record().writer, writer.name);
      writer.host.powerOff();
      await eventually(cluster, () => runningContainers(cluster.world).some(({ host }) => host === follower.host));

      writer.boot();
      await api.patch(nodes, writer.name, 'merge', { spec: { unschedulable: false } });
      await converge();
    }));
}

test.run();
