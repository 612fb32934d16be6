/** `kontiki member remove --evacuate`: its plan and its steps, with the real controllers and scheduler. */
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { checkTurn, emptyNode, withCordonAdvice } from '../../../../../src/cli/nodes/retire/evacuation.ts';
import { type PlanApi, planRetirement, type RetirementPlan } from '../../../../../src/cli/nodes/retire/plan.ts';
import { cordon } from '../../../../../src/cli/volumes/evacuate.ts';
import type { PersistentVolume, StorageClass } from '../../../../../src/machinery/kinds/kind-types.ts';
import type { PodSpec } from '../../../../../src/machinery/kinds/types.ts';
import { shareDisk } from '../../../../../src/machinery/nodes/disk-shares.ts';
import { evacuatingAnnotation } from '../../../../../src/machinery/nodes/evacuation.ts';
import {
  imagesOf,
  nodeImagesMax,
  prefetchRequestOf,
  standbyAnnotation,
} from '../../../../../src/machinery/pods/standby-images.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { isProvisioned, localProvisioner, localVolumeOf, onNode, usedSize } from '../../../../../src/machinery/volumes/local.ts';
import { moveOf, moveStep, noMove } from '../../../../../src/machinery/volumes/moving.ts';
import { suite } from '../../../../support/uvu.ts';
import { testClient } from '../../../api/test-client.ts';
import { copied, type Mirrored, namespace, withNodes } from '../../../controllers/volume-replicas/mirrored-cluster.ts';

const test = suite('member remove --evacuate');
const names = ['one', 'two', 'three'];
const mib = 2 ** 20;
const capacityBytes = 50 * 2 ** 30;

interface Disks {
  /** What volumes may still take on each node. Default: plenty. */
  spareMib?: Record<string, number>;
  trash?: object[];
  left?: object[];
}

async function finished<T>({ clock }: Mirrored, work: Promise<T>): Promise<T> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => (isSettled = true));
  await clock.until(() => isSettled, 'the end of the command');
  return work;
}

async function planOf(cluster: Mirrored, node: string, { spareMib = {}, trash = [], left = [] }: Disks = {}) {
  const { client, clock } = cluster;
  const stream: PlanApi['stream'] = async (_, path) => {
    const availableBytes = shareDisk(capacityBytes).volumes + (spareMib[path.split('/')[4]!] ?? 20_000) * mib;
    return Readable.from([
      JSON.stringify(path.endsWith('/volumes') ? left : { node: { fs: { capacityBytes, availableBytes } } }),
    ]);
  };
  const request = async <T>() => ({ items: trash, unreachable: [] }) as T;
  return finished(cluster, planRetirement({ client, stream, request }, await client.get(r.nodes, node), clock));
}

/** The agents of this cluster get no images. */
const empty = ({ client, clock }: Mirrored, node: string, plan: RetirementPlan, awaitsImages = false) =>
  emptyNode(node, awaitsImages ? plan : { ...plan, placements: [] }, {
    client,
    clock,
    timeoutMs: 20_000,
    say: () => undefined,
  }).then(
    () => 'done',
    (error: Error) => error.message,
  );

const targetsOf = ({ moves }: RetirementPlan) => moves.map(({ volume, to }) => `${volume.spec?.claimRef?.name} ${to}`).sort();
const podNodes = (cluster: Mirrored) => cluster.readyPods().map(({ spec }) => spec?.nodeName);

/** Runs a StatefulSet on node one, with new PVCs of which 400 MiB are used. Those named `mirrored…` are replicated. */
async function deploy(cluster: Mirrored, name: string, claims: string[], more: Partial<PodSpec> = {}): Promise<void> {
  const { client, clock } = cluster;
  const local = { metadata: { name: 'plain' }, provisioner: localProvisioner, volumeBindingMode: 'WaitForFirstConsumer' };
  if (!client.find(r.storageClasses, 'plain')) await client.create<StorageClass>(r.storageClasses, local);
  const others = client.all(r.nodes).flatMap(({ metadata }) => (metadata.name === 'one' ? [] : metadata.name));

  for (const other of others) await cluster.cordon(other);
  for (const claim of claims) await cluster.claim(claim, claim.startsWith('mirrored') ? {} : { storageClassName: 'plain' });
  const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
  const template = { metadata: { labels: { app: name } }, spec: { containers: [{ name, image: 'db' }], volumes, ...more } };
  const spec = { selector: { matchLabels: { app: name } }, template, serviceName: name };
  await client.create(r.statefulSets, { metadata: { name }, spec }, { namespace });
  const isRunning = () => cluster.readyPods().some(({ metadata }) => metadata.name === `${name}-0`);
  await clock.until(() => isRunning() && claims.every((claim) => isProvisioned(cluster.volumeOf(claim)!)), 'the pod');
  for (const claim of claims) await cluster.annotate({ [usedSize]: '400Mi' }, claim);
  for (const other of others) await cluster.cordon(other, false);
  await clock.advance(1_000);
}

/** Takes a move through the steps of the two agents. */
async function copy(cluster: Mirrored, claim: string): Promise<void> {
  const { clock } = cluster;
  await clock.until(() => moveOf(cluster.volumeOf(claim)!) !== undefined, 'the move');
  await cluster.annotate({ [moveStep]: 'verified' }, claim);
  await clock.until(() => moveOf(cluster.volumeOf(claim)!) === undefined, 'the switch');
}

const requesting = (cpu: string) => ({ containers: [{ name: 'db', image: 'db', resources: { requests: { cpu } } }] });

test('the volumes of a pod move to one node, and an interrupted run continues there', () =>
  withNodes(names, async (cluster) => {
    await deploy(cluster, 'db', ['data', 'log']);
    await deploy(cluster, 'web', []);
    const plan = await planOf(cluster, 'one', { spareMib: { two: 600 } });
    assert.equal([targetsOf(plan), plan.obstacles, plan.losses], [['data three', 'log three'], [], []]);

    const first = empty(cluster, 'one', plan);
    await copy(cluster, 'data');
    await cluster.client.patch(r.persistentVolumes, cluster.volumeOf('log')!.metadata.name, 'merge', {
      metadata: { annotations: noMove },
    });
    assert.match(await finished(cluster, first), 'the volume of log stays on one');

    const again = await planOf(cluster, 'one', { spareMib: { three: 600 } });
    assert.equal(targetsOf(again), ['log three']);
    const second = empty(cluster, 'one', again);
    await copy(cluster, 'log');
    assert.is(await finished(cluster, second), 'done');
    await cluster.clock.until(() => podNodes(cluster).length === 2, 'both pods');
    assert.not.ok(podNodes(cluster).includes('one'));
    assert.is(await finished(cluster, empty(cluster, 'one', await planOf(cluster, 'one'))), 'done');
  }));

test('the space is checked for all volumes together, and the requests for all pods', () =>
  withNodes(names, async (cluster) => {
    await deploy(cluster, 'a', ['a'], requesting('1500m'));
    await deploy(cluster, 'b', ['b'], requesting('1500m'));
    const spread = await planOf(cluster, 'one', { spareMib: { two: 700, three: 600 } });
    assert.equal(spread.moves.map(({ to }) => to).sort(), ['three', 'two']);

    const full = await planOf(cluster, 'one', { spareMib: { two: 700, three: 0 } });
    assert.equal([full.moves.length, full.obstacles.length], [1, 1]);
    assert.match(full.obstacles[0]!, /two lacks .* of free space/);

    await cluster.cordon('three');
    await cluster.client.patch(r.nodes, 'two', 'merge', { status: { allocatable: { cpu: '2' } } }, { subresource: 'status' });
    const busy = await planOf(cluster, 'one');
    assert.equal([busy.moves.length, busy.obstacles.length], [1, 1]);
    assert.match(busy.obstacles[0]!, /two cannot run pod .*Insufficient cpu/);
  }));

test('a local volume goes where its pod has a replica, and then the replica leaves', () =>
  withNodes(names, async (cluster) => {
    await deploy(cluster, 'db', ['mirrored', 'log']);
    await cluster.sync('mirrored');
    const other = cluster.copies('mirrored')!.current.find((name) => name !== 'one')!;
    const plan = await planOf(cluster, 'one', { spareMib: { [other]: 600 } });
    assert.equal([targetsOf(plan), plan.obstacles], [[`log ${other}`], []]);

    const ended = empty(cluster, 'one', plan);
    await copy(cluster, 'log');
    await cluster.clock.until(() => Object.keys(cluster.copies('mirrored')!.behind).length > 0, 'a new replica');
    await cluster.sync('mirrored');
    assert.is(await finished(cluster, ended), 'done');
    assert.equal(cluster.copies('mirrored')!.current.toSorted(), ['three', 'two']);
  }));

test('a retained volume moves without the pods of a new PVC with its name', () =>
  withNodes(['one', 'two'], async (cluster) => {
    const { client, clock } = cluster;
    await deploy(cluster, 'old', ['data']);
    const { name } = cluster.volumeOf()!.metadata;
    await client.patch(r.persistentVolumes, name, 'merge', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
    await client.delete(r.statefulSets, 'old', { namespace });
    await client.delete(r.persistentVolumeClaims, 'data', { namespace });
    await clock.until(() => cluster.volumeOf()?.status?.phase === 'Released', 'the release');
    await cluster.claim('data', { storageClassName: 'plain' });
    await cluster.pod('new', 'data', { nodeSelector: { 'kubernetes.io/hostname': 'two' } });
    await clock.until(() => podNodes(cluster).length === 1, 'the new pod');

    const ended = empty(cluster, 'one', await planOf(cluster, 'one'));
    await clock.advance(5_000);
    await client.patch(r.persistentVolumes, name, 'merge', { metadata: { annotations: { [moveStep]: 'verified' } } });
    assert.is(await finished(cluster, ended), 'done');
    assert.equal([localVolumeOf(client.find(r.persistentVolumes, name)!)?.node, podNodes(cluster)], ['two', ['two']]);
  }));

test('what cannot leave is an obstacle', async () => {
  await withNodes(['one', 'two'], async (cluster) => {
    await cluster.claim();
    await cluster.pod('bare');
    const [writer, other] = await copied(cluster);
    assert.match((await planOf(cluster, other)).obstacles.join(), 'default/data: no node can take its replica');
    assert.match((await planOf(cluster, writer)).obstacles.join(), 'pod default/bare uses it, and has no controller');
  });
  await withNodes(names, async (cluster) => {
    await deploy(cluster, 'pinned', [], { nodeSelector: { 'kubernetes.io/hostname': 'one' } });
    assert.match((await planOf(cluster, 'one')).obstacles.join(), 'pod default/pinned-0 could run nowhere else');
  });
});

test('a dead node is evacuated only if the others have its data', () =>
  withNodes(names, async (cluster) => {
    await deploy(cluster, 'db', ['mirrored']);
    await deploy(cluster, 'files', ['files']);
    await cluster.sync('mirrored');
    cluster.silent.add('one');
    cluster.health.set('one', 'dead');
    await cluster.clock.advance(10_000);
    const { obstacles, losses } = await planOf(cluster, 'one');
    assert.equal([obstacles.length, losses.length], [1, 1]);
    assert.match(obstacles[0]!, 'default/files: the only copy is on one');
  }));

test('what ends with the node, or stays on its disk, is listed', () =>
  withNodes(names, async (cluster) => {
    const { client } = cluster;
    const volumes = [
      { name: 'cache', emptyDir: {} },
      { name: 'files', hostPath: { path: '/srv/files' } },
    ];
    await deploy(cluster, 'app', [], { volumes });
    await cluster.pod('bare', '', { nodeName: 'one', volumes: [] });
    const spec = {
      capacity: { storage: '1Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: '/mnt' },
      nodeAffinity: onNode('one'),
    };
    await client.create<PersistentVolume>(r.persistentVolumes, { metadata: { name: 'static' }, spec });
    const trashed = (claim: string, node: string) => ({ handle: claim, volume: claim, claim, node });
    const trash = [trashed('a/only', 'one'), trashed('a/both', 'one'), trashed('a/both', 'two')];

    const { obstacles, losses } = await planOf(cluster, 'one', { trash, left: [{ handle: 'orphan' }] });
    const items = ['default/bare', 'default/app-0', 'default/app-0 (/srv/files)', 'static', 'a/only', 'orphan'];
    assert.equal([obstacles, losses.map((loss) => loss.split(': ')[1])], [[], items]);
  }));

test('no pod is evicted before its next node has the images', () =>
  withNodes(['one', 'two'], async (cluster) => {
    await deploy(cluster, 'web', []);
    const [pod] = cluster.readyPods();
    const ended = empty(cluster, 'one', await planOf(cluster, 'one'), true);
    await cluster.clock.advance(10_000);
    assert.equal([...prefetchRequestOf(cluster.client.find(r.nodes, 'one')!)], [['two', [pod!.metadata.uid]]]);
    assert.equal(podNodes(cluster), ['one']);

    const startMs = cluster.clock.monotonicMs();
    const report = JSON.stringify({ [imagesOf(pod!)[0]!.key]: { state: 'ready' } });
    await cluster.client.patch(r.nodes, 'two', 'merge', { metadata: { annotations: { [standbyAnnotation]: report } } });
    assert.is(await finished(cluster, ended), 'done');
    assert.ok(cluster.clock.monotonicMs() - startMs < 5_000);
  }));

test('the drain waits for a disruption budget, and ends when the node is uncordoned', () =>
  withNodes(names, async (cluster) => {
    await deploy(cluster, 'web', []);
    const spec = { minAvailable: 1, selector: { matchLabels: { app: 'web' } } };
    await cluster.client.create(r.podDisruptionBudgets, { metadata: { name: 'web' }, spec }, { namespace });
    await cluster.clock.advance(1_000);
    const plan = await planOf(cluster, 'one');
    assert.is(plan.waits.length, 1);

    const ended = empty(cluster, 'one', plan);
    await cluster.clock.advance(30_000);
    assert.equal(podNodes(cluster), ['one']);
    await cluster.cordon('one', false);
    assert.match(await finished(cluster, ended), 'was uncordoned');
  }));

test('one node is evacuated at a time, and none during reboots; a failure says that the cordon stays', () =>
  withNodes(names, async (cluster) => {
    const { client } = cluster;
    const check = (name: string, state?: 'running' | 'finished') => () =>
      checkTurn(name, client.all(r.nodes), state ? { state } : null);
    const failure = () =>
      withCordonAdvice(client, 'one', () => Promise.reject(new Error('failed'))).catch((error: Error) => error.message);
    await cluster.cordon('one');
    assert.not.throws(check('two', 'finished'));
    assert.throws(check('one', 'running'), /reboots/);

    assert.is(await finished(cluster, empty(cluster, 'one', await planOf(cluster, 'one'))), 'done');
    assert.throws(check('two'), /one is being evacuated/);
    assert.not.throws(check('one', 'running'));
    assert.match(String(await failure()), /^failed\n.*kubectl uncordon one$/);

    await cluster.cordon('one', false);
    assert.not.throws(check('two'));
    assert.is(await failure(), 'failed');
  }));

test('of two evacuations that begin at once, one is refused and changes nothing', async () => {
  const client = await testClient();
  for (const name of names) await client.create(r.nodes, { metadata: { name } });
  const begin = (name: string) => cordon(name, { client, say: () => undefined }, { [evacuatingAnnotation]: 'true' });

  // The second begins after the first has passed admission.
  const { store } = client;
  const write = store.write.bind(store);
  store.write = async (...held) => {
    store.write = write;
    await begin('two');
    return write(...held);
  };
  assert.match(String(await begin('one').catch((error: unknown) => error)), 'two is being evacuated');
  assert.equal(
    client.all(r.nodes).flatMap(({ metadata, spec }) => (spec?.unschedulable ? metadata.name : [])),
    ['two'],
  );

  await begin('two');
  await client.patch(r.nodes, 'two', 'merge', { spec: { unschedulable: false } });
  await begin('one');
});

test('a pod that may not pull is an obstacle if its next node lacks the image, and is named if that is unknown', () =>
  withNodes(['one', 'two'], async (cluster) => {
    await deploy(cluster, 'web', [], { containers: [{ name: 'web', image: 'web:1', imagePullPolicy: 'Never' }] });
    async function countsWith(references: string[]) {
      const status = { images: references.map((name) => ({ names: [`docker.io/library/${name}`] })) };
      await cluster.client.patch(r.nodes, 'two', 'merge', { status }, { subresource: 'status' });
      const { obstacles, losses } = await planOf(cluster, 'one');
      return [obstacles, losses].map((lines) => lines.filter((line) => line.includes('default/web-0')).length);
    }

    assert.equal(await countsWith(['other:1']), [1, 0]);
    assert.equal(await countsWith(['web:1']), [0, 0]);
    assert.equal(await countsWith(Array.from({ length: nodeImagesMax }, (_, index) => `other:${index}`)), [0, 1]);
  }));

test.run();
