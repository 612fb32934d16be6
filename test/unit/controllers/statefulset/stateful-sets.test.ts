/** Black-box tests of StatefulSets: names, order, PVCs, revisions, and pod and node failures. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { planPods, planStatus, rangeOf } from '../../../../src/controllers/statefulset/plan.ts';
import type { StatefulSet } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { defaultClassAnnotation } from '../../../../src/machinery/objects/storage-classes.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { localClassName, localProvisioner } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, isReady } from '../cluster.ts';

const namespace = 'default';

type Spec = NonNullable<StatefulSet['spec']>;

export const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claimSpec }] as Spec['volumeClaimTemplates'];

function setNamed(name: string, replicas: number, more: Partial<Spec> = {}): StatefulSet {
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, namespace: 'default' },
    spec: {
      replicas,
      serviceName: name,
      selector: { matchLabels: { app: name } },
      podManagementPolicy: 'OrderedReady',
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 0 } },
      revisionHistoryLimit: 10,
      template: { metadata: { labels: { app: name } }, spec: { containers: [{ name: 'db', image: 'db:1' }] } },
      ...more,
    },
  };
}

async function withCluster(run: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await new Cluster().start();
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    await cluster.client.create(r.storageClasses, {
      metadata: { name: localClassName, annotations: { [defaultClassAnnotation]: 'true' } },
      provisioner: localProvisioner,
      volumeBindingMode: 'WaitForFirstConsumer',
    });
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const set = (cluster: Cluster, name = 'db') => cluster.client.find(r.statefulSets, name, 'default') as StatefulSet;
const names = (cluster: Cluster) =>
  cluster
    .pods()
    .map(({ metadata }) => metadata.name)
    .sort();
const allReady = (cluster: Cluster, count: number) => () =>
  cluster.readyPods().length === count && cluster.pods().length === count && set(cluster).status?.readyReplicas === count;

async function change(cluster: Cluster, edit: (spec: Spec) => void): Promise<void> {
  const next = structuredClone(set(cluster));
  edit(next.spec as Spec);
  await cluster.client.update(r.statefulSets, next);
}
const useImage = (image: string) => (spec: Spec) => {
  (spec.template.spec as NonNullable<typeof spec.template.spec>).containers[0]!.image = image;
};
const images = (cluster: Cluster) =>
  Object.fromEntries(cluster.pods().map(({ metadata, spec }) => [metadata.name, spec?.containers[0]?.image]));

test('pods come one after the other, each with its name, host name, labels and claim', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const readyBefore: number[] = [];
    client.intercept = ({ verb, resource, subresource }) => {
      if (verb === 'create' && resource === 'pods' && !subresource) readyBefore.push(cluster.pods().filter(isReady).length);
    };
    await client.create(r.statefulSets, setNamed('db', 3, { volumeClaimTemplates }), { namespace });
    await clock.until(allReady(cluster, 3), 'three pods');
    assert.equal(readyBefore, [0, 1, 2]);
    assert.equal(names(cluster), ['db-0', 'db-1', 'db-2']);
    const { metadata, spec } = client.find(r.pods, 'db-1', 'default') as Pod;
    assert.is(metadata.labels?.['statefulset.kubernetes.io/pod-name'], 'db-1');
    assert.is(metadata.labels?.['apps.kubernetes.io/pod-index'], '1');
    assert.is(metadata.labels?.['controller-revision-hash'], set(cluster).status?.updateRevision);
    assert.equal([spec?.hostname, spec?.subdomain], ['db-1', 'db']);
    const volumes = spec?.volumes?.filter(({ name }) => !name.startsWith('kube-api-access-'));
    assert.equal(volumes, [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-1' } }]);
    const claims = client.all(r.persistentVolumeClaims);
    assert.equal(
      claims.map((claim) => [claim.metadata.name, claim.metadata.labels, claim.metadata.ownerReferences]),
      [0, 1, 2].map((ordinal) => [`data-db-${ordinal}`, { app: 'db' }, undefined]),
    );
    assert.ok(cluster.events('SuccessfulCreate').includes('create Pod db-0 in StatefulSet db successful'));
    assert.ok(cluster.events('SuccessfulCreate').includes('create Claim data-db-0 Pod db-0 in StatefulSet db success'));
  }));

test('an adopted pod gets the labels of its ordinal', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const { template } = setNamed('db', 1).spec as Spec;
    await client.create(
      r.pods,
      { metadata: { name: 'db-0', ...template.metadata }, spec: template.spec as never },
      { namespace },
    );
    await client.create(r.statefulSets, setNamed('db', 1, { updateStrategy: { type: 'OnDelete' } }), { namespace });
    await clock.until(allReady(cluster, 1), 'one pod');
    assert.is(cluster.pods()[0]?.metadata.labels?.['statefulset.kubernetes.io/pod-name'], 'db-0');
    assert.equal(cluster.events('SuccessfulUpdate'), ['update Pod db-0 in StatefulSet db successful']);
  }));

test('scaling down takes the highest first and keeps the claims; the policy can have them go', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete', whenScaled: 'Retain' };
    await client.create(r.statefulSets, setNamed('db', 3, { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy }), {
      namespace,
    });
    await clock.until(allReady(cluster, 3), 'three pods');
    const owners = () =>
      client.all(r.persistentVolumeClaims).map(({ metadata }) => metadata.ownerReferences?.map(({ kind }) => kind));
    await clock.until(() => owners().every((kinds) => kinds?.join() === 'StatefulSet'), 'claims go with the set');
    await change(cluster, (spec) => {
      spec.replicas = 1;
    });
    await clock.until(allReady(cluster, 1), 'one pod');
    assert.equal(cluster.events('SuccessfulDelete'), [
      'delete Pod db-2 in StatefulSet db successful',
      'delete Pod db-1 in StatefulSet db successful',
    ]);
    assert.is(client.all(r.persistentVolumeClaims).length, 3);
    await change(cluster, (spec) => {
      spec.replicas = 2;
    });
    await clock.until(allReady(cluster, 2), 'two pods');
    await change(cluster, (spec) => {
      spec.replicas = 1;
      spec.persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Retain', whenScaled: 'Delete' };
    });
    await clock.until(() => client.all(r.persistentVolumeClaims).length === 2, 'the claim of db-1 goes with its pod');
    assert.is(client.find(r.persistentVolumeClaims, 'data-db-1', 'default'), undefined);
  }));

test('a set that is being deleted takes nothing back that was released', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete', whenScaled: 'Retain' };
    const wanted = setNamed('db', 2, { volumeClaimTemplates, persistentVolumeClaimRetentionPolicy });
    wanted.metadata.finalizers = ['example.com/wait'];
    await client.create(r.statefulSets, wanted, { namespace });
    await clock.until(allReady(cluster, 2), 'two pods');
    await client.delete(r.statefulSets, 'db', { namespace });
    // As the garbage collector does for --cascade=orphan, while the set still has its pods.
    for (const resource of [r.persistentVolumeClaims, r.controllerRevisions] as unknown as r.Resource[]) {
      for (const { metadata } of client.all(resource)) {
        await client.patch(resource, metadata.name, 'merge', { metadata: { ownerReferences: [] } }, { namespace });
      }
    }
    await clock.advance(5_000);
    const released = [...client.all(r.persistentVolumeClaims), ...client.all(r.controllerRevisions)];
    assert.equal(
      released.map(({ metadata }) => metadata.ownerReferences),
      [undefined, undefined, undefined],
    );
  }));

test('a new template rolls out from the highest ordinal to the partition, and undo finds the old revision again', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 3), { namespace });
    await clock.until(allReady(cluster, 3), 'three pods');
    const first = set(cluster).status?.currentRevision;
    let fewest = 3;
    await change(cluster, (spec) => {
      useImage('db:2')(spec);
      spec.updateStrategy = { type: 'RollingUpdate', rollingUpdate: { partition: 1 } };
    });
    await clock.until(() => {
      fewest = Math.min(fewest, cluster.readyPods().length);
      return allReady(cluster, 3)() && set(cluster).status?.updatedReplicas === 2;
    }, 'two of three');
    assert.is(fewest, 2);
    assert.equal(images(cluster), { 'db-0': 'db:1', 'db-1': 'db:2', 'db-2': 'db:2' });
    assert.is(set(cluster).status?.currentRevision, first);
    // A lost pod below the partition is recreated as it was.
    await client.delete(r.pods, 'db-0', { namespace: 'default', gracePeriodSeconds: 0 });
    await clock.until(allReady(cluster, 3), 'db-0 again');
    assert.is(images(cluster)['db-0'], 'db:1');
    await change(cluster, (spec) => {
      spec.updateStrategy = { type: 'RollingUpdate', rollingUpdate: { partition: 0 } };
    });
    await clock.until(() => allReady(cluster, 3)() && set(cluster).status?.currentRevision !== first, 'all of them');
    assert.is(client.all(r.controllerRevisions).length, 2);
    await change(cluster, useImage('db:1'));
    await clock.until(() => allReady(cluster, 3)() && set(cluster).status?.currentRevision === first, 'back again');
    assert.equal(
      client
        .all(r.controllerRevisions)
        .map(({ revision }) => revision)
        .sort(),
      [2, 3],
    );
  }));

test('a rollout that is stuck on a broken template goes on when the template is repaired', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.brokenImages.add('db:broken');
    await client.create(r.statefulSets, setNamed('db', 3), { namespace });
    await clock.until(allReady(cluster, 3), 'three pods');
    await change(cluster, useImage('db:broken'));
    await clock.until(() => images(cluster)['db-2'] === 'db:broken', 'stuck');
    await clock.advance(60_000);
    assert.equal(images(cluster), { 'db-0': 'db:1', 'db-1': 'db:1', 'db-2': 'db:broken' });
    await change(cluster, useImage('db:2'));
    await clock.until(() => allReady(cluster, 3)() && set(cluster).status?.updatedReplicas === 3, 'repaired');
  }));

test('a rollout waits a minute for a pod of the old template that runs and may become ready again', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 3), { namespace });
    await clock.until(allReady(cluster, 3), 'three pods');
    const uid = () => client.find(r.pods, 'db-1', 'default')?.metadata.uid;
    const first = uid();
    const say = (status: 'True' | 'False') => {
      const lastTransitionTime = new Date(clock.wallMs()).toISOString();
      const conditions = [{ type: 'Ready', status, lastTransitionTime }];
      return client.patch(r.pods, 'db-1', 'merge', { status: { conditions } }, { namespace: 'default', subresource: 'status' });
    };
    await say('False');
    await change(cluster, useImage('db:2'));
    await clock.advance(50_000);
    assert.equal([uid(), ...Object.values(images(cluster))], [first, 'db:1', 'db:1', 'db:1']);
    await say('True');
    await clock.until(() => images(cluster)['db-2'] === 'db:2', 'the highest is the first');
    assert.is(uid(), first);
    await clock.until(() => allReady(cluster, 3)() && set(cluster).status?.updatedReplicas === 3, 'all are new');

    await say('False');
    await change(cluster, useImage('db:3'));
    await clock.advance(60_000);
    await clock.until(() => allReady(cluster, 3)() && set(cluster).status?.updatedReplicas === 3, 'it never recovers');
  }));

test('the pod of a lost node is replaced once the node is certainly fenced, not before', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.statefulSets, setNamed('db', 3), { namespace });
    await clock.until(allReady(cluster, 3), 'three pods');
    const lost = client.find(r.pods, 'db-1', 'default') as Pod;
    const node = lost.spec?.nodeName ?? '';
    cluster.silent.add(node);
    health.set(node, 'dead');
    await clock.until(() => client.find(r.pods, 'db-1', 'default')?.metadata.deletionTimestamp !== undefined, 'evicted');
    await clock.advance(120_000);
    assert.is(client.find(r.pods, 'db-1', 'default')?.metadata.uid, lost.metadata.uid, 'it may still run there');
    health.set(node, 'dead', true, true);
    await clock.until(() => {
      const next = client.find(r.pods, 'db-1', 'default');
      return next !== undefined && next.metadata.uid !== lost.metadata.uid && isReady(next);
    }, 'replaced');
    assert.is.not(client.find(r.pods, 'db-1', 'default')?.spec?.nodeName, node);
  }));

test('nor when a user deletes a Node of which only the agent is down', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.statefulSets, setNamed('db', 1), { namespace });
    await clock.until(allReady(cluster, 1), 'it runs');
    const { metadata, spec } = client.find(r.pods, 'db-0', 'default') as Pod;
    const node = spec?.nodeName ?? '';
    cluster.silent.add(node);
    await client.delete(r.nodes, node);
    await clock.advance(120_000);
    assert.is(client.find(r.pods, 'db-0', 'default')?.metadata.uid, metadata.uid, 'it still runs there');
    health.set(node, 'dead', true, true);
    await clock.until(() => client.find(r.pods, 'db-0', 'default')?.metadata.uid !== metadata.uid, 'replaced');
  }));

const history = { proven: new Set(['db-a']), assigned: new Map() };

interface Step {
  replicas: number;
  start: number;
  partition: number;
  revision: string;
}

test('from any start, repeated planning ends with the desired pods, and never has more unavailable than allowed', async () => {
  const pod = fc.record({
    ordinal: fc.nat(7),
    revision: fc.constantFrom('db-a', 'db-b', 'db-c'),
    ready: fc.boolean(),
    phase: fc.constantFrom('Pending', 'Running', 'Failed'),
  });
  const step: fc.Arbitrary<Step> = fc.record({
    replicas: fc.nat(5),
    start: fc.nat(2),
    partition: fc.nat(3),
    revision: fc.constantFrom('db-b', 'db-c'),
  });
  const parallel = fc.constantFrom('OrderedReady', 'Parallel');
  await fc.assert(
    fc.property(
      fc.uniqueArray(pod, { selector: ({ ordinal }) => ordinal }),
      step,
      parallel,
      fc.integer({ min: 1, max: 3 }),
      (start, wanted, podManagementPolicy, maxUnavailable) => {
        const owner = setNamed('db', wanted.replicas, {
          podManagementPolicy,
          ordinals: { start: wanted.start },
          updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: wanted.partition, maxUnavailable } },
        });
        let pods = start.map(({ ordinal, revision, ready, phase }) => podWith(ordinal, revision, phase, ready));
        for (let round = 0; ; round++) {
          assert.ok(round < 60, 'comes to rest');
          const input = { set: owner, pods, currentRevision: 'db-a', updateRevision: wanted.revision, nowMs: 0 };
          const plan = planPods({ ...input, ...history });
          const healthyBefore = pods.filter(isReady).length;
          const healthyTaken = plan.delete.filter((each) => isReady(each) && inRange(owner, each)).length;
          if (healthyTaken > 0) {
            const missing = wanted.replicas - pods.filter((each) => isReady(each) && inRange(owner, each)).length;
            assert.ok(missing + healthyTaken <= maxUnavailable, `${missing} missing, ${healthyTaken} more of ${healthyBefore}`);
          }
          if (plan.create.length + plan.delete.length === 0 && pods.every(isReady)) {
            assert.equal(
              pods.map(({ metadata }) => metadata.name).sort(),
              Array.from({ length: wanted.replicas }, (_, index) => `db-${wanted.start + index}`).sort(),
            );
            assert.is(planStatus(input).readyReplicas, wanted.replicas);
            return;
          }
          // The plan is applied, and pods from a good template become ready.
          pods = pods
            .filter((each) => !plan.delete.includes(each))
            .map((each) => (each.status?.phase === 'Failed' ? each : podWith(ordinal(each), revisionOf(each), 'Running', true)));
          for (const { ordinal, revision } of plan.create) pods.push(podWith(ordinal, revision, 'Pending', false));
        }
      },
    ),
    { seed: 17, numRuns: 300 },
  );
});

const stepTable: [
  what: string,
  spec: Partial<Spec>,
  pods: [ordinal: number, revision: string, ready: boolean][],
  deleted: string,
][] = [
  [
    'as many as may be unavailable are replaced at once',
    { replicas: 4, updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 2 } } },
    [0, 1, 2, 3].map((number) => [number, 'db-a', true]),
    'db-3 db-2',
  ],
  [
    'one that is missing already counts',
    {
      replicas: 4,
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 2 } },
    },
    [0, 1, 2, 3].map((number) => [number, number === 0 ? 'db-b' : 'db-a', number > 0]),
    'db-3',
  ],
  [
    'the default limit is one',
    { replicas: 4, podManagementPolicy: 'Parallel' },
    [0, 1, 2, 3].map((number) => [number, number === 1 ? 'db-b' : 'db-a', number !== 1]),
    '',
  ],
  [
    'a percentage is rounded down',
    { replicas: 3, updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: '50%' } } },
    [0, 1, 2].map((number) => [number, 'db-a', true]),
    'db-2',
  ],
  [
    'an updated pod below a raised partition is not downgraded when it is unready',
    { replicas: 2, updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 2 } } },
    [
      [0, 'db-a', true],
      [1, 'db-b', false],
    ],
    '',
  ],
  [
    'all pods of a template that never worked are replaced together, since they may need a quorum',
    { replicas: 3, podManagementPolicy: 'Parallel' },
    [0, 1, 2].map((number) => [number, 'db-c', false]),
    'db-0 db-1 db-2',
  ],
  ['nothing is replaced OnDelete', { replicas: 1, updateStrategy: { type: 'OnDelete' } }, [[0, 'db-a', true]], ''],
  [
    'a surplus pod goes although it is not ready',
    { replicas: 1 },
    [0, 1, 2].map((number) => [number, 'db-b', number < 2]),
    'db-2',
  ],
  ['and although one below it is not', { replicas: 1 }, [0, 1, 2].map((number) => [number, 'db-b', number !== 1]), 'db-2'],
  [
    'of several that are not ready none goes as long as they may recover',
    { replicas: 1 },
    [0, 1, 2].map((number) => [number, 'db-b', number < 1]),
    '',
  ],
  [
    'but those of a broken template that was replaced do',
    { replicas: 1 },
    [0, 1, 2].map((number) => [number, number < 1 ? 'db-b' : 'db-c', number < 1]),
    'db-2',
  ],
  [
    'all surplus pods go at once with Parallel, ready or not',
    { replicas: 1, podManagementPolicy: 'Parallel' },
    [0, 1, 2, 3].map((number) => [number, 'db-b', number === 2]),
    'db-3 db-2 db-1',
  ],
];
for (const [what, spec, pods, deleted] of stepTable) {
  test(`a step: ${what}`, () => {
    const plan = planPods({
      set: setNamed('db', 1, spec),
      pods: pods.map(([number, revision, ready]) => podWith(number, revision, 'Running', ready)),
      ...history,
      ...{ currentRevision: 'db-a', updateRevision: 'db-b', nowMs: 0 },
    });
    assert.is(plan.delete.map(({ metadata }) => metadata.name).join(' '), deleted);
  });
}

test('with minReadySeconds the next pod waits until the one before has been ready for so long', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 2, { minReadySeconds: 30 }), { namespace });
    await clock.until(() => cluster.readyPods().length === 1, 'the first is ready');
    await clock.advance(28_000);
    assert.equal(names(cluster), ['db-0']);
    assert.equal([set(cluster).status?.readyReplicas, set(cluster).status?.availableReplicas], [1, 0]);
    await clock.advance(4_000);
    assert.equal(names(cluster), ['db-0', 'db-1']);
  }));

test('revisions beyond the limit go, but none that pods have', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 1, { revisionHistoryLimit: 1 }), { namespace });
    await clock.until(allReady(cluster, 1), 'one pod');
    for (const image of ['db:2', 'db:3', 'db:4']) {
      await change(cluster, useImage(image));
      await clock.until(() => allReady(cluster, 1)() && images(cluster)['db-0'] === image, image);
    }
    await clock.advance(5_000);
    const revisions = client.all(r.controllerRevisions).map(({ revision }) => revision);
    assert.equal(revisions.sort(), [3, 4]);
  }));

const ordinal = ({ metadata }: Pod) => Number(metadata.name.split('-')[1]);
const revisionOf = ({ metadata }: Pod) => metadata.labels?.['controller-revision-hash'] ?? '';
const inRange = (owner: StatefulSet, pod: Pod) => ordinal(pod) >= rangeOf(owner).first && ordinal(pod) < rangeOf(owner).end;

function podWith(number: number, revision: string, phase: string, ready: boolean): Pod {
  const conditions = [{ type: 'Ready', status: ready && phase === 'Running' ? 'True' : 'False' }];
  const metadata = {
    name: `db-${number}`,
    namespace: 'default',
    uid: `${number}${revision}`,
    labels: { 'controller-revision-hash': revision },
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata, status: { phase, conditions } };
}

const withData = { volumeClaimTemplates };

test('a claim on its way out holds up its own pod alone, and no longer than it takes', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 3, { podManagementPolicy: 'Parallel', ...(withData as object) }), {
      namespace,
    });
    await clock.until(allReady(cluster, 3), 'three run');
    const inDefault = { namespace };
    await client.patch(
      r.persistentVolumeClaims,
      'data-db-0',
      'merge',
      { metadata: { finalizers: ['example.com/wait'] } },
      inDefault,
    );
    await client.delete(r.persistentVolumeClaims, 'data-db-0', inDefault);
    for (const name of ['db-0', 'db-1']) await client.delete(r.pods, name, inDefault);
    await clock.advance(120_000);
    assert.equal(names(cluster), ['db-1', 'db-2']);
    assert.ok(
      cluster.events('FailedCreate').includes('create Pod db-0 in StatefulSet db failed error: pvc data-db-0 is being deleted'),
    );
    await client.patch(r.persistentVolumeClaims, 'data-db-0', 'merge', { metadata: { finalizers: [] } }, inDefault);
    await clock.until(allReady(cluster, 3), 'a new claim and its pod', 2_000);
  }));

test('a pod does not get the claim that goes with the pod before it', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.statefulSets, setNamed('db', 1, withData), { namespace });
    await clock.until(allReady(cluster, 1), 'one runs');
    // The garbage collector has not reached it yet.
    const owner = { apiVersion: 'v1', kind: 'Pod', name: 'db-1', uid: 'gone' };
    const metadata = { name: 'data-db-1', ownerReferences: [owner], finalizers: ['example.com/wait'] };
    await client.create(r.persistentVolumeClaims, { metadata, spec: claimSpec }, { namespace });
    const former = client.find(r.persistentVolumeClaims, 'data-db-1', 'default')?.metadata.uid;
    await change(cluster, (spec) => Object.assign(spec, { replicas: 2 }));
    await clock.advance(20_000);
    assert.equal(names(cluster), ['db-0']);
    await client.patch(r.persistentVolumeClaims, 'data-db-1', 'merge', { metadata: { finalizers: [] } }, { namespace });
    await clock.until(allReady(cluster, 2), 'the second has a claim of its own');
    assert.is.not(client.find(r.persistentVolumeClaims, 'data-db-1', 'default')?.metadata.uid, former);
  }));

test('nor when the set has scaled up again before the cache shows that the PVC is being deleted', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Retain', whenScaled: 'Delete' };
    await client.create(r.statefulSets, setNamed('db', 2, { ...(withData as object), persistentVolumeClaimRetentionPolicy }), {
      namespace,
    });
    await clock.until(allReady(cluster, 2), 'two run');
    const claim = () => client.find(r.persistentVolumeClaims, 'data-db-1', 'default')?.metadata.uid;
    const former = claim();
    client.hold(r.persistentVolumeClaims);
    await change(cluster, (spec) => Object.assign(spec, { replicas: 1 }));
    await clock.until(() => names(cluster).join() === 'db-0', 'the second is gone');
    await change(cluster, (spec) => Object.assign(spec, { replicas: 2 }));
    await clock.advance(5_000);
    assert.equal([names(cluster), claim()], [['db-0'], former]);
    client.release(r.persistentVolumeClaims);
    await clock.until(allReady(cluster, 2), 'the second has a claim of its own');
    assert.is.not(claim(), former);
  }));

test('a surplus pod takes its claim with it, however new that is', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Retain', whenScaled: 'Delete' };
    await client.create(r.statefulSets, setNamed('db', 1, { ...(withData as object), persistentVolumeClaimRetentionPolicy }), {
      namespace,
    });
    await clock.until(allReady(cluster, 1), 'one runs');
    client.hold(r.persistentVolumeClaims);
    await change(cluster, (spec) => Object.assign(spec, { replicas: 2 }));
    await clock.until(() => names(cluster).join() === 'db-0,db-1', 'a second one');
    await change(cluster, (spec) => Object.assign(spec, { replicas: 1 }));
    await clock.until(() => names(cluster).join() === 'db-0', 'gone again', 5_000);
    client.release(r.persistentVolumeClaims);
    await clock.until(() => client.find(r.persistentVolumeClaims, 'data-db-1', 'default') === undefined, 'and its claim');
  }));

test('a pod that waits for a deleted PVC gets a new one', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    for (const name of ['one', 'two', 'three']) cluster.silent.add(name);
    await client.create(r.statefulSets, setNamed('db', 1, withData), { namespace });
    await clock.until(() => cluster.pods().length === 1, 'made');
    await client.patch(
      r.pods,
      'db-0',
      'merge',
      { status: { phase: 'Pending' } },
      { namespace: 'default', subresource: 'status' },
    );
    await client.delete(r.persistentVolumeClaims, 'data-db-0', { namespace });
    await clock.until(() => client.find(r.persistentVolumeClaims, 'data-db-0', 'default') !== undefined, 'made again');
  }));

for (const podManagementPolicy of ['OrderedReady', 'Parallel']) {
  const withStalledRollout = (disturb: (cluster: Cluster) => Promise<void>) =>
    withCluster(async (cluster) => {
      const { client, clock } = cluster;
      cluster.brokenImages.add('db:broken');
      await client.create(r.statefulSets, setNamed('db', 3, { podManagementPolicy, updateStrategy: { type: 'RollingUpdate' } }), {
        namespace,
      });
      await clock.until(allReady(cluster, 3), 'three pods');
      await change(cluster, useImage('db:broken'));
      await clock.until(() => images(cluster)['db-2'] === 'db:broken', 'stalled');

      await disturb(cluster);
      await clock.advance(90_000);
      assert.equal(images(cluster), { 'db-0': 'db:1', 'db-1': 'db:1', 'db-2': 'db:broken' });
    });

  test(`${podManagementPolicy}: a stalled rollout keeps unready pods, also under a leader that never saw them ready`, () =>
    withStalledRollout(async (cluster) => {
      const status = { conditions: [{ type: 'Ready', status: 'False' }] };
      for (const name of ['db-0', 'db-1']) {
        await cluster.client.patch(r.pods, name, 'merge', { status }, { namespace: 'default', subresource: 'status' });
      }
      cluster.changeLeader();
    }));

  test(`${podManagementPolicy}: in a stalled rollout, deleted pods return with their own template`, () =>
    withStalledRollout(async (cluster) => {
      const options = { namespace: 'default', gracePeriodSeconds: 0 };
      await Promise.all(['db-0', 'db-2'].map((name) => cluster.client.delete(r.pods, name, options)));
    }));
}

test('a terminating pod counts as ready while it is, but not as updated', () => {
  const pod = podWith(0, 'db-a', 'Running', true);
  pod.metadata.deletionTimestamp = '2026-01-01T00:00:00Z';
  const status = planStatus({ set: setNamed('db', 1), pods: [pod], currentRevision: 'db-a', updateRevision: 'db-a', nowMs: 0 });
  assert.equal([status.readyReplicas, status.updatedReplicas], [1, 0]);
});

test('a negative revisionHistoryLimit keeps all revisions', () =>
  withCluster(async (cluster) => {
    await cluster.client.create(r.statefulSets, setNamed('db', 0, { revisionHistoryLimit: -1 }), { namespace });
    await cluster.clock.advance(1_000);
    await change(cluster, useImage('db:2'));
    await cluster.clock.advance(1_000);
    assert.is(cluster.client.all(r.controllerRevisions).length, 2);
  }));

test('a revision that cannot be created is reported in an Event', () =>
  withCluster(async (cluster) => {
    cluster.client.intercept = ({ verb, resource }) => {
      if (verb === 'create' && resource === 'controllerrevisions') throw serviceUnavailable('the webhook is down');
    };
    await cluster.client.create(r.statefulSets, setNamed('db', 1), { namespace });
    await cluster.clock.until(() => cluster.events('FailedCreate').length > 0, 'an Event');
  }));

test.run();
