/** Rolling reboots. nodes/reboots.ts has their invariants. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { timeoutMs } from '../../../../src/cluster/reboot/plan.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import { isReady } from '../../../../src/machinery/objects/conditions.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { changedReplicaRecord, replicaRecordOf, replicaRecordPatch } from '../../../../src/machinery/volumes/replica-record.ts';
import type { RebootChange, RebootPhase, RebootReport } from '../../../../src/rpc/messages/reboot.ts';
import { test } from '../../../support/uvu.ts';
import { containerSpec } from '../agent/index.ts';
import { isLive } from '../aspects/workload-objects.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { volumes } from '../volumes/index.ts';
import { VolumeUsers } from '../volumes/users.ts';
import { eventually, isolate, withCluster } from './story.ts';

const turnsMs = 10 * 60_000;

/** An administrator, who always finds a node that responds. */
function adminOf(cluster: SimCluster) {
  const { state } = cluster;
  const api = () => cluster.client(cluster.leader!);
  const report = async () => (await cluster.call(cluster.leader, 'GET /reboot', undefined))?.reboot;
  const until = (holds: (report: RebootReport) => unknown, withinMs = turnsMs) =>
    eventually(cluster, async () => ((latest) => latest && holds(latest))(await report()), withinMs);
  const request = (nodes: readonly SimNode[]) => ({ names: nodes.map(({ name }) => name) });
  return {
    api,
    report,
    until,
    reaches: (phase: RebootPhase, { name }: SimNode) => until(({ now }) => now?.node === name && now.phase === phase),
    finishes: () => until(({ state }) => state === 'finished'),
    plan: (nodes: readonly SimNode[]) => cluster.call(cluster.leader, 'POST /reboot/plan', request(nodes)),
    async start(nodes: readonly SimNode[] = cluster.nodes) {
      cluster.reboots.allow(nodes);
      await eventually(cluster, () => cluster.call(cluster.leader, 'POST /reboot', request(nodes)));
    },
    change: async (change: RebootChange) => assert.ok(await cluster.call(cluster.leader, 'POST /reboot/change', { change })),
    events: () => state.list(r.events).filter(({ source }) => source?.component === 'reboot'),
    cordoned: () => state.list(r.nodes).flatMap(({ metadata, spec }) => (spec?.unschedulable ? metadata.name : [])),
    problems: async () => (await cluster.call(cluster.leader, 'GET /problems', undefined))?.items.map(({ name }) => name) ?? [],
  };
}

/** Two pods that take 20 s to become ready, both on `node` at first. Returns the number of ready ones. */
async function deploySite(cluster: SimCluster, node: SimNode): Promise<() => number> {
  const labels = { app: 'site' };
  const preference = { matchFields: [{ key: 'metadata.name', operator: 'In', values: [node.name] }] };
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
  const topologySpreadConstraints = [{ topologyKey: 'none', maxSkew: 1, whenUnsatisfiable: 'ScheduleAnyway' }];
  const spec = { affinity, topologySpreadConstraints, containers: [containerSpec({ readySeconds: 20 })] };
  const site = { replicas: 2, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } };
  await cluster.client(node).create(r.deployments, { metadata: { name: 'site', namespace: 'default' }, spec: site } as never);

  const ready = () => cluster.state.list(r.pods, 'default').filter((pod) => isLive(pod) && isReady(pod));
  await eventually(cluster, () => ready().filter(({ spec }) => spec?.nodeName === node.name).length === 2);
  return () => ready().length;
}

async function deployDatabase(cluster: SimCluster, readySeconds?: number) {
  volumes.create(cluster);
  const users = new VolumeUsers(cluster);
  await users.create(seededRandom(2), 'mirrored', 1, { readySeconds });
  const replicas = () => users.volumes.map(replicaRecordOf)[0];
  await eventually(cluster, () => replicas()?.current.length === 2 && replicas()?.writer);
  return () => replicas()!;
}

for (const [readySeconds, isReadyFirst] of [
  [10, true],
  [45, false],
] as const) {
  test(`a node reboots ${isReadyFirst ? 'after' : 'before'} its database is ready elsewhere, if that takes ${readySeconds} s`, () =>
    withCluster(3, async (cluster) => {
      const admin = adminOf(cluster);
      const replicas = await deployDatabase(cluster, readySeconds);
      const isServing = () => cluster.state.list(r.pods, 'volumes').some((pod) => isLive(pod) && isReady(pod));
      await eventually(cluster, isServing, 2_000 * readySeconds);
      const node = cluster.nodes.find(({ name }) => name === replicas().writer)!;

      await admin.start([node]);
      await admin.reaches('rebooting', node);
      assert.is(isServing(), isReadyFirst);
    }));
}

const budget = {
  metadata: { name: 'site', namespace: 'default' },
  spec: { selector: { matchLabels: { app: 'site' } }, maxUnavailable: 0 },
};
const three = (cluster: SimCluster) => cluster.nodes as [SimNode, SimNode, SimNode];

test("all nodes reboot, the leader last; a site stays ready, replicas resync in between, and an owner's cordon stays", () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const [first, second] = three(cluster);
    const worker = cluster.install();
    await cluster.join(worker, first, true);
    await eventually(cluster, () => isReady(cluster.state.get(r.nodes, worker.name) ?? {}));
    await admin.api().patch(r.nodes, worker.name, 'merge', { spec: { unschedulable: true } });
    const readyPods = await deploySite(cluster, second);
    const replicas = await deployDatabase(cluster);
    cluster.state.onChange(r.pods, () => readyPods() > 0 || cluster.world.fail('the site stays ready', 'no pod is ready'));
    cluster.reboots.offMs = ({ name }) => {
      if (replicas().current.every((node) => node === name)) cluster.world.fail('a last replica stays up', name);
      return 20_000;
    };

    assert.equal(
      (await admin.plan(cluster.nodes))?.plan.map(({ node }) => node),
      ['n2', 'n3', 'n4', 'n1'],
    );
    await admin.start();
    await admin.finishes();

    assert.equal(cluster.reboots.names, ['n2', 'n3', 'n4', 'n1']);
    assert.equal([admin.cordoned(), readyPods(), replicas().behind], [['n4'], 2, {}]);
  }));

test('a new leader goes on after a partition in the drain, and a power cut counts as the reboot', () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const [first, second, third] = three(cluster);
    await deploySite(cluster, second);
    await admin.start();
    await admin.reaches('draining', second);

    const heal = isolate(cluster, first);
    await eventually(cluster, () => cluster.leader && cluster.leader !== first);
    await cluster.sleep(60_000);
    assert.equal([cluster.reboots.names, admin.cordoned()], [[], []]);
    third.host.powerOff();
    third.boot();
    heal();

    await admin.finishes();
    assert.equal([cluster.reboots.names.toSorted(), admin.cordoned()], [['n1', 'n2'], []]);
  }));

test('a node that does not return stops the reboots with an alert, and resuming does not reboot it again', () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const [, second, third] = three(cluster);
    cluster.reboots.offMs = (node) => (node === second ? timeoutMs.rebooting + 60_000 : 5_000);
    await admin.start([second, third]);

    await admin.until(({ state }) => state === 'stopped', timeoutMs.rebooting + 60_000);
    assert.ok((await admin.problems()).includes('RebootFailed'));
    await eventually(cluster, () => admin.events().some(({ reason }) => reason === 'RebootFailed'));
    await eventually(cluster, () => second.isReady, 120_000);
    await cluster.sleep(30_000);
    assert.equal([cluster.reboots.names, admin.cordoned()], [['n2'], ['n2']]);

    await admin.change('resume');
    await admin.finishes();
    assert.equal([cluster.reboots.names, admin.cordoned()], [['n2', 'n3'], []]);
  }));

test('a budget holds the drain; a cancellation uncordons; a pause holds the next node', () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const [, second, third] = three(cluster);
    const readyPods = await deploySite(cluster, second);
    await admin.api().create(r.podDisruptionBudgets, budget);
    await admin.start();
    await admin.reaches('draining', second);
    await cluster.sleep(30_000);
    assert.equal([cluster.reboots.names, admin.cordoned(), readyPods()], [[], ['n2'], 2]);

    await admin.change('cancel');
    await admin.until(({ state }) => state === 'cancelled');
    assert.equal([cluster.reboots.names, admin.cordoned()], [[], []]);

    await admin.api().delete(r.podDisruptionBudgets, 'site', { namespace: 'default' });
    await admin.start([second, third]);
    await admin.reaches('draining', second);
    await admin.change('pause');
    await admin.until(({ done }) => done.length === 1);
    await cluster.sleep(30_000);
    assert.equal([cluster.reboots.names, admin.cordoned()], [['n2'], []]);
    await admin.change('resume');
    await admin.finishes();
  }));

test('a drain ends although a pod returns to the node, and builds a replica for a volume that has only one', () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const replicas = await deployDatabase(cluster);
    const writer = cluster.nodes.find(({ name }) => name === replicas().writer)!;
    const [{ metadata }] = cluster.state.list(r.persistentVolumes) as [PersistentVolume];
    const single = changedReplicaRecord(replicas(), { type: 'want', count: 1 })!;
    await admin.api().patch(r.persistentVolumes, metadata.name, 'json', replicaRecordPatch(replicas(), single));
    await eventually(cluster, () => replicas().current.length === 1);

    const labels = { app: 'operator' };
    const pod = {
      nodeSelector: { 'kubernetes.io/hostname': writer.name },
      tolerations: [{ operator: 'Exists' }],
      containers: [containerSpec()],
    };
    const spec = { replicas: 1, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } };
    await admin.api().create(r.deployments, { metadata: { name: 'operator', namespace: 'default' }, spec } as never);
    await eventually(cluster, () => cluster.state.list(r.pods, 'default').some(isReady));

    await admin.start([writer]);
    await eventually(cluster, () => !writer.host.isOn, turnsMs);
    assert.ok(replicas().current.some((name) => name !== writer.name));
    await admin.finishes();
  }));

test('a node that cannot reboot is refused before anything is cordoned', () =>
  withCluster(2, async (cluster) => {
    const admin = adminOf(cluster);
    const third = cluster.install();
    cluster.reboots.refusing.add(third);
    await cluster.join(third, cluster.leader);
    await eventually(cluster, () => admin.plan([cluster.nodes[1]!]));
    await cluster.sleep(10_000);

    assert.not(await admin.plan(cluster.nodes));
    assert.not(await cluster.call(cluster.leader, 'POST /reboot', { names: 'all' }));
    assert.equal([await admin.report(), admin.cordoned()], [null, []]);
  }));

test('the only node reboots without a drain', () =>
  withCluster(1, async (cluster) => {
    const admin = adminOf(cluster);
    const readyPods = await deploySite(cluster, cluster.nodes[0]!);
    cluster.state.onChange(r.nodes, ({ object }) => object?.spec?.unschedulable && cluster.world.fail('no cordon', 'n1'));
    await admin.start();
    await admin.finishes();
    assert.equal([cluster.reboots.names, readyPods()], [['n1'], 2]);
  }));

for (const hasWitness of [false, true]) {
  test(`two nodes ${hasWitness ? 'and a witness ' : ''}keep their quorum and their database`, () =>
    withCluster(2, async (cluster) => {
      const admin = adminOf(cluster);
      if (hasWitness) await cluster.join(cluster.install(true), cluster.leader);
      const replicas = await deployDatabase(cluster);
      await cluster.sleep(10_000);
      await admin.start();

      for (const { name } of cluster.nodes) {
        await eventually(cluster, () => cluster.nodes.some(({ host }) => !host.isOn), turnsMs);
        await eventually(cluster, () => admin.report(), 10_000);
        await admin.api().create(r.configMaps, { metadata: { name, namespace: 'default' } });
        assert.ok(cluster.nodes.some(({ host }) => !host.isOn));
        await eventually(cluster, () => cluster.nodes.every(({ host }) => host.isOn));
      }
      await admin.finishes();
      assert.equal([cluster.reboots.names.length, replicas().current.length], [cluster.nodes.length, 2]);
    }));
}

test('a window reboots the nodes that need it, once, and only while it is open', () =>
  withCluster(3, async (cluster) => {
    const admin = adminOf(cluster);
    const [, second] = three(cluster);
    cluster.reboots.needing.add(second);
    const opening = new Date(cluster.user.host.clock.wallMs() + 5 * 60_000).toUTCString();
    const closing = new Date(Date.parse(opening) + 3_600_000).toUTCString();
    const window = `${opening.slice(0, 3)} ${opening.slice(17, 22)}-${closing.slice(17, 22)} UTC`;
    await admin.api().patch(r.clusterSettings, 'cluster', 'merge', { spec: { reboots: { window } } });
    await cluster.sleep(3.5 * 60_000);
    assert.is(await admin.report(), null);

    cluster.reboots.allow([second]);
    await admin.finishes();
    cluster.reboots.needing.add(second);
    await cluster.sleep(3 * 60_000);
    assert.equal([cluster.reboots.names, admin.cordoned()], [['n2'], []]);
    assert.equal(
      admin.events().map(({ involvedObject, reason }) => `${involvedObject?.name} ${reason}`),
      ['n2 RebootStarted', 'n2 RebootFinished'],
    );
  }));

test.run();
