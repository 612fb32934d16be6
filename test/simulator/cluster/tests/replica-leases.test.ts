/** A replicated volume and its pod, while their node has no contact with a quorum. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import { type ReplicaRecord, replicaRecordOf } from '../../../../src/machinery/volumes/replica-record.ts';
import { test } from '../../../support/uvu.ts';
import { runningContainers } from '../agent/index.ts';
import { nodeOf } from '../agent/node.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { volumes } from '../volumes/index.ts';
import { replicationProcessOf } from '../volumes/replication-process.ts';
import { VolumeUsers } from '../volumes/users.ts';
import { dataFilesOn, numbersIn } from '../volumes/volume-files.ts';
import { eventually, isolate, logged, withCluster } from './story.ts';

interface Database {
  writer: SimNode;
  follower: SimNode;
  /** All nodes but those two. */
  others: SimNode[];
  record(): ReplicaRecord;
  /** Checks that the first container still runs after this time, writes, and has seen no error. */
  servesFor(ms: number): Promise<void>;
  /** Waits until it runs on another node, and there only. */
  failsOverWithin(ms: number): Promise<void>;
}

/** Runs `story` while a pod writes to a volume whose replicas are in sync. Then the volume must converge. */
const withDatabase = ({ nodes = 3, replicas = 2 }, story: (cluster: SimCluster, database: Database) => Promise<void>) =>
  withCluster(nodes, async (cluster) => {
    const aspect = volumes.create(cluster);
    const users = new VolumeUsers(cluster);
    const running = () => runningContainers(cluster.world);
    const record = () => replicaRecordOf(users.volumes[0]!)!;
    await aspect.actions['volume: create'](seededRandom(2));
    await eventually(cluster, () => running().length > 0);
    await cluster.sleep(2_000);
    await users.mirror(seededRandom(1), users.volumes[0]!, replicas);
    await eventually(cluster, () => record().current.length === replicas);
    await cluster.sleep(5_000);

    const [first] = running();
    const [writer, follower] = record().current.map((name) => cluster.nodes.find((node) => node.name === name)) as [
      SimNode,
      SimNode,
    ];
    const codes = logged(cluster, writer);
    const lastWrite = () => Math.max(...numbersIn(dataFilesOn(writer.host).find(({ kind }) => kind === 'replica')!));
    await story(cluster, {
      writer,
      follower,
      others: cluster.nodes.filter((node) => node !== writer && node !== follower),
      record,
      async servesFor(ms) {
        await cluster.sleep(ms);
        assert.ok(running().length === 1 && running()[0] === first, 'the first container runs');
        const before = lastWrite();
        await eventually(cluster, () => lastWrite() > before, 7_000);
        assert.not.ok(codes.includes('volumes: I/O error'));
      },
      async failsOverWithin(ms) {
        await eventually(cluster, () => running().some(({ host }) => host !== writer.host), ms);
        assert.is(running().length, 1);
      },
    });
    await aspect.finish!();
  });

/** Cuts the links between a node and these others, until the returned function is called. */
function cut({ network }: SimCluster, { host }: SimNode, others: readonly SimNode[]): () => void {
  const heals = others.flatMap((other) => [network.cut(host, other.host), network.cut(other.host, host)]);
  return () => {
    for (const heal of heals) heal();
  };
}

const agentOf = ({ host }: SimNode) => [...host.processes].find(({ name }) => name === `${host.name}/agent`)!;

test('two survivors of five serve without quorum, through restarts and a short cut, and when the quorum returns', () =>
  withDatabase({ nodes: 5 }, async (cluster, { writer, follower, others, servesFor }) => {
    for (const { host } of others) host.powerOff();
    await servesFor(30_000);

    replicationProcessOf(follower.host)!.kill();
    await servesFor(10_000);

    // Long enough for the writer to ask for the follower's removal, which no quorum answers.
    const heal = cut(cluster, writer, [follower]);
    replicationProcessOf(follower.host)!.kill();
    await cluster.sleep(2_600);
    heal();
    await servesFor(10_000);

    agentOf(writer).kill();
    await servesFor(25_000);

    for (const { daemon } of [writer, follower]) daemon!.kill();
    await servesFor(25_000);

    for (const node of others) node.boot();
    await servesFor(30_000);
  }));

test('a minority with both replicas serves, whichever of them the partition heals for first', () =>
  withDatabase({ nodes: 5 }, async (cluster, { writer, follower, others, servesFor }) => {
    for (const order of [
      [follower, writer],
      [writer, follower],
    ]) {
      const heals = order.map((node) => cut(cluster, node, others));
      await servesFor(35_000);
      for (const heal of heals) {
        heal();
        await servesFor(25_000);
      }
    }
  }));

test('a writer that is the only in-sync replica serves without quorum', () =>
  withDatabase({}, async (cluster, { follower, others, record, servesFor }) => {
    follower.host.powerOff();
    await eventually(cluster, () => record().current.length === 1);
    others[0]!.host.powerOff();
    await servesFor(20_000);

    for (const node of [follower, ...others]) node.boot();
    await servesFor(20_000);
  }));

test('a volume fails over to its third replica if that is with the majority', () =>
  withDatabase({ nodes: 5, replicas: 3 }, async (cluster, { writer, follower, others, failsOverWithin }) => {
    const heals = [writer, follower].map((node) => cut(cluster, node, others));
    await failsOverWithin(10_000);
    for (const heal of heals) heal();
  }));

test('the lease guard alone fences a pod whose follower leaves the minority', () =>
  withDatabase({ nodes: 5 }, async (cluster, { writer, follower, others, servesFor, failsOverWithin }) => {
    const [healWriter, healFollower] = [writer, follower].map((node) => cut(cluster, node, others));
    await servesFor(15_000);

    agentOf(writer).pause(15_000);
    const heal = isolate(cluster, writer);
    healFollower!();
    await cluster.sleep(5_100);
    assert.is(runningContainers(cluster.world).length, 0);

    await failsOverWithin(30_000);
    heal();
    healWriter!();
  }));

for (const fencer of ['agent', 'lease guard']) {
  test(`the ${fencer} alone fences a pod that has the replica lease of only one of its two volumes`, () =>
    withCluster(5, async (cluster) => {
      const aspect = volumes.create(cluster);
      const users = new VolumeUsers(cluster);
      const inSync = () => users.volumes.map((volume) => replicaRecordOf(volume)?.current ?? []);
      await aspect.actions['volume: create two'](seededRandom(2));
      await eventually(cluster, () => runningContainers(cluster.world).length > 0 && inSync().flat().length === 4);
      await cluster.sleep(2_000);
      await users.mirror(seededRandom(1), users.volumes[1]!, 3);
      await eventually(cluster, () => inSync().flat().length === 5);
      await cluster.sleep(5_000);

      // The first volume keeps both of its replicas, and the second loses one at least.
      const writer = cluster.nodes.find(({ name }) => name === inSync()[0]![0])!;
      const others = cluster.nodes.filter(({ name }) => !inSync()[0]!.includes(name));
      const bystander = fencer === 'agent' ? nodeOf(writer.host).leaseGuard! : agentOf(writer);
      bystander.pause(20_000);
      for (const { host } of others) host.powerOff();
      await cluster.sleep(10_000);
      assert.is(runningContainers(cluster.world).length, 0);

      for (const node of others) node.boot();
      await aspect.finish!();
    }));
}

test('the replica lease does not delay the failover from a dead node', () =>
  withDatabase({}, async (_, { writer, failsOverWithin }) => {
    writer.host.powerOff();
    await failsOverWithin(8_000);
    writer.boot();
  }));

test('nor the failover from a frozen daemon whose replication process still runs', () =>
  withDatabase({}, async (_, { writer, failsOverWithin }) => {
    for (const process of [writer.daemon!, agentOf(writer)]) process.pause(15_000);
    await failsOverWithin(8_000);
  }));

test.run();
