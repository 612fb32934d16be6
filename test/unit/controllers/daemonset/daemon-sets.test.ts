/** Black-box tests of DaemonSets: one pod on each eligible node, through any change of nodes, templates and pods. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { nodeOf, podFor } from '../../../../src/controllers/daemonset/nodes.ts';
import { planPods, planStatus } from '../../../../src/controllers/daemonset/plan.ts';
import { revisionOfPod } from '../../../../src/controllers/revisions.ts';
import type { DaemonSet } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, isReady, nodeNamed } from '../cluster.ts';

const namespace = 'default';

type Spec = NonNullable<DaemonSet['spec']>;

const history = { proven: new Set(['old']), assigned: new Map() };

function daemonSetNamed(name: string, more: Partial<Spec> = {}): DaemonSet {
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { name, namespace: 'default' },
    spec: {
      selector: { matchLabels: { app: name } },
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } },
      revisionHistoryLimit: 10,
      template: { metadata: { labels: { app: name } }, spec: { containers: [{ name: 'agent', image: 'agent:1' }] } },
      ...more,
    },
  };
}

async function withCluster(run: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await new Cluster().start();
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const daemons = (cluster: Cluster) => cluster.client.find(r.daemonSets, 'd', 'default') as DaemonSet;
const readyOn = (cluster: Cluster) =>
  cluster
    .readyPods()
    .map(({ spec }) => spec?.nodeName)
    .sort();

async function changeNode({ client, clock }: Cluster, name: string, edit: (node: Node) => void): Promise<void> {
  await clock.until(() => client.find(r.nodes, name)?.spec?.podCIDR !== undefined, 'the node is set up');
  const node = structuredClone(client.find(r.nodes, name) as Node);
  edit(node);
  delete node.metadata.resourceVersion;
  await client.update(r.nodes, node);
}

test('each node has one, also new, cordoned and later labelled ones; those that do not fit have none', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const set = daemonSetNamed('d');
    set.spec!.template.spec!.nodeSelector = { disk: 'fast' };
    for (const name of ['one', 'two'])
      await changeNode(cluster, name, ({ metadata }) => Object.assign(metadata.labels!, { disk: 'fast' }));
    await changeNode(cluster, 'two', (node) => {
      node.spec = {
        ...node.spec,
        unschedulable: true,
        taints: [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }],
      };
    });
    await client.create(r.daemonSets, set, { namespace });
    await clock.until(() => readyOn(cluster).join() === 'one,two', 'on two');
    await clock.until(() => daemons(cluster).status?.numberAvailable === 2, 'counted');
    assert.is(daemons(cluster).status?.desiredNumberScheduled, 2);
    await cluster.addNode('four', ({ metadata }) => Object.assign(metadata.labels!, { disk: 'fast' }));
    await changeNode(cluster, 'three', ({ metadata }) => Object.assign(metadata.labels!, { disk: 'fast' }));
    await changeNode(cluster, 'one', ({ metadata }) => Object.assign(metadata.labels!, { disk: 'slow' }));
    await clock.until(() => readyOn(cluster).join() === 'four,three,two', 'it follows the labels');
    // A NoExecute taint evicts the pod too.
    await changeNode(cluster, 'two', (node) => node.spec!.taints!.push({ key: 'broken', effect: 'NoExecute' }));
    await clock.until(() => readyOn(cluster).join() === 'four,three', 'it obeys taints');
  }));

test('a new template reaches one node after the other, and with a surge no node is ever without', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.daemonSets, daemonSetNamed('d'), { namespace });
    await clock.until(() => readyOn(cluster).length === 3, 'on three');
    const rollOut = async (image: string, rollingUpdate: object) => {
      const next = structuredClone(daemons(cluster));
      next.spec!.template.spec!.containers[0]!.image = image;
      next.spec!.updateStrategy = { type: 'RollingUpdate', rollingUpdate };
      await client.update(r.daemonSets, next);
      let fewest = 3;
      await clock.until(() => {
        fewest = Math.min(fewest, new Set(readyOn(cluster)).size);
        const { updatedNumberScheduled, numberAvailable } = daemons(cluster).status ?? {};
        return updatedNumberScheduled === 3 && numberAvailable === 3 && cluster.pods().length === 3;
      }, image);
      assert.ok(cluster.pods().every(({ spec }) => spec?.containers[0]?.image === image));
      return fewest;
    };
    assert.is(await rollOut('agent:2', { maxUnavailable: 1, maxSurge: 0 }), 2);
    assert.is(await rollOut('agent:3', { maxUnavailable: 0, maxSurge: 2 }), 3);
    assert.equal(
      client
        .all(r.controllerRevisions)
        .map(({ revision }) => revision)
        .sort(),
      [1, 2, 3],
    );
  }));

test('OnDelete applies the new template only to pods that a user deletes', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.daemonSets, daemonSetNamed('d', { updateStrategy: { type: 'OnDelete' } }), { namespace });
    await clock.until(() => readyOn(cluster).length === 3, 'on three');
    const next = structuredClone(daemons(cluster));
    next.spec!.template.spec!.containers[0]!.image = 'agent:2';
    await client.update(r.daemonSets, next);
    await clock.advance(60_000);
    const images = () => cluster.pods().map(({ spec }) => spec?.containers[0]?.image);
    assert.equal(images(), ['agent:1', 'agent:1', 'agent:1']);
    await client.delete(r.pods, cluster.pods()[0]?.metadata.name ?? '', { namespace });
    await clock.until(() => readyOn(cluster).length === 3 && images().includes('agent:2'), 'one is new');
    await clock.advance(60_000);
    assert.equal(images().sort(), ['agent:1', 'agent:1', 'agent:2']);
    assert.is(daemons(cluster).status?.updatedNumberScheduled, 1);
  }));

test('with two that may be unavailable, two are replaced at a time', () => {
  const rollingUpdate = { maxUnavailable: 2, maxSurge: 0 };
  const daemonSet = daemonSetNamed('d', { updateStrategy: { type: 'RollingUpdate', rollingUpdate } });
  const nodes = ['a', 'b', 'c', 'd'].map((name) => nodeNamed(name));
  const pods = nodes.map(({ metadata: { name } }) => {
    const { metadata, spec } = podFor(daemonSet, name, 'old');
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    return { metadata: { ...metadata, name, uid: name }, spec, status } as Pod;
  });
  assert.is(planPods({ daemonSet, nodes, pods, hash: 'new', nowMs: 0, ...history }).delete.length, 2);
});

test('only with a surge does a deleted pod get its successor while it is still terminating', () => {
  const createdWith = (rollingUpdate: object) => {
    const daemonSet = daemonSetNamed('d', { updateStrategy: { type: 'RollingUpdate', rollingUpdate } });
    const { metadata, spec } = podFor(daemonSet, 'a', 'new');
    const deleted = { ...metadata, name: 'd-1', uid: 'd-1', deletionTimestamp: '2030-01-01T00:00:00Z' };
    const pods = [{ metadata: deleted, spec, status: { phase: 'Running' } } as Pod];
    return planPods({ daemonSet, nodes: [nodeNamed('a')], pods, hash: 'new', nowMs: 0, ...history }).create;
  };
  assert.equal(createdWith({ maxUnavailable: 0, maxSurge: 1 }), [{ node: 'a', hash: 'new' }]);
  assert.equal(createdWith({ maxUnavailable: 1, maxSurge: 0 }), []);
});

test('pods tolerate node condition taints, and with the host network also an unavailable pod network', () => {
  const daemonSet = daemonSetNamed('d');
  const keys = () => podFor(daemonSet, 'a', 'x').spec?.tolerations?.map(({ key, effect }) => `${key?.split('/')[1]}:${effect}`);
  const pressures = ['disk-pressure', 'memory-pressure', 'pid-pressure', 'unschedulable'].map((key) => `${key}:NoSchedule`);
  const always = ['not-ready:NoExecute', 'unreachable:NoExecute', ...pressures];
  assert.equal(keys(), always);
  daemonSet.spec!.template.spec!.hostNetwork = true;
  assert.equal(keys(), [...always, 'network-unavailable:NoSchedule']);
});

test('a revision is the very text that kubectl makes of the template, to see whether an undo would change anything', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.daemonSets, daemonSetNamed('d'), { namespace });
    await clock.until(() => client.all(r.controllerRevisions).length === 1, 'a revision');
    const [revision] = client.all(r.controllerRevisions);
    const metadata = '"metadata":{"creationTimestamp":null,"labels":{"app":"d"}}';
    const spec =
      '"spec":{"containers":[{"image":"agent:1","imagePullPolicy":"IfNotPresent","name":"agent","resources":{},' +
      '"terminationMessagePath":"/dev/termination-log","terminationMessagePolicy":"File"}],"dnsPolicy":"ClusterFirst",' +
      '"restartPolicy":"Always","schedulerName":"default-scheduler","securityContext":{},"terminationGracePeriodSeconds":30}';
    assert.is(JSON.stringify(revision!.data), `{"spec":{"template":{"$patch":"replace",${metadata},${spec}}}}`);
  }));

test('a pod that fails is replaced, each time later', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.daemonSets, daemonSetNamed('d'), { namespace });
    await clock.until(() => readyOn(cluster).length === 3, 'on three');
    const startedMs: number[] = [];
    for (let round = 0; round < 4; round++) {
      const { metadata } = cluster.readyPods().find(({ spec }) => spec?.nodeName === 'one') as Pod;
      const status = { phase: 'Failed', conditions: [] };
      await client.patch(r.pods, metadata.name, 'merge', { status }, { namespace: 'default', subresource: 'status' });
      const failedMs = clock.monotonicMs();
      await clock.until(() => readyOn(cluster).includes('one'), 'replaced');
      startedMs.push(clock.monotonicMs() - failedMs);
    }
    assert.ok(
      startedMs.every((ms, index) => index === 0 || ms > (startedMs[index - 1] as number)),
      startedMs.join(),
    );
    assert.match(
      cluster.events('FailedDaemonPod')[0] ?? '',
      /^Found failed daemon pod default\/d-\w+ on node one, will try to kill it$/,
    );
  }));

test('from any start, repeated planning ends with one pod on each node, and never has more unavailable than allowed', async () => {
  const start = fc.array(
    fc.record({ node: fc.nat(5), hash: fc.constantFrom('a', 'b'), ready: fc.boolean(), failed: fc.boolean() }),
    { maxLength: 8 },
  );
  const limits = fc.constantFrom(
    { maxUnavailable: 1, maxSurge: 0 },
    { maxUnavailable: 2, maxSurge: 0 },
    { maxUnavailable: 0, maxSurge: 1 },
    { maxUnavailable: 0, maxSurge: '50%' },
  );
  await fc.assert(
    fc.property(start, limits, (existing, rollingUpdate) => {
      const daemonSet = daemonSetNamed('d', { updateStrategy: { type: 'RollingUpdate', rollingUpdate } });
      const nodes = Array.from({ length: 4 }, (_, index) => nodeNamed(`n${index}`));
      let count = 0;
      const podOn = (node: string, hash: string, ready: boolean, phase = 'Running'): Pod => {
        const pod = podFor(daemonSet, node, hash);
        const name = `d-${count++}`;
        const status = { phase, conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }] };
        return { ...pod, apiVersion: 'v1', kind: 'Pod', metadata: { ...pod.metadata, name, uid: name }, status } as Pod;
      };
      let pods = existing.map(({ node, hash, ready, failed }) =>
        podOn(`n${node}`, hash, ready && !failed, failed ? 'Failed' : 'Running'),
      );
      const serving = (of: readonly Pod[]) =>
        new Set(
          of
            .filter(isReady)
            .map(nodeOf)
            .filter((node) => nodes.some(({ metadata }) => metadata.name === node)),
        ).size;
      for (let round = 0; ; round++) {
        assert.ok(round < 40, 'comes to rest');
        const proven = new Set(pods.filter(isReady).map(revisionOfPod));
        const input = { daemonSet, nodes, pods, hash: 'b', nowMs: 0, ...history, proven };
        const plan = planPods(input);
        assert.is(new Set(plan.delete).size, plan.delete.length, 'none is deleted twice');
        const left = pods.filter((pod) => !plan.delete.includes(pod));
        const takenDown = serving(pods) - serving(left);
        if (takenDown > 0) assert.ok(4 - serving(left) <= (rollingUpdate.maxUnavailable || 0), `${takenDown} more away`);
        if (plan.create.length + plan.delete.length === 0 && pods.every(isReady)) {
          assert.equal(pods.map(nodeOf).sort(), ['n0', 'n1', 'n2', 'n3']);
          assert.is(planStatus(input).updatedNumberScheduled, 4);
          return;
        }
        pods = left.map((pod) => (pod.status?.phase === 'Failed' ? pod : { ...pod, status: podOn('n0', 'b', true).status! }));
        for (const { node, hash } of plan.create) pods.push(podOn(node, hash, false));
      }
    }),
    { seed: 17, numRuns: 300 },
  );
});

test('one that is being deleted makes no new revision for a released one', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const wanted = daemonSetNamed('d');
    wanted.metadata.finalizers = ['example.com/wait'];
    await client.create(r.daemonSets, wanted, { namespace });
    await clock.until(() => readyOn(cluster).length === 3, 'on each node');
    await client.delete(r.daemonSets, 'd', { namespace });
    const [revision] = client.all(r.controllerRevisions);
    const released = { metadata: { ownerReferences: [] } };
    await client.patch(r.controllerRevisions, revision?.metadata.name ?? '', 'merge', released, { namespace });
    await client.delete(r.pods, cluster.pods()[0]?.metadata.name ?? '', { namespace });
    await clock.advance(5_000);
    assert.is(client.all(r.controllerRevisions).length, 1);
  }));

test('the pod of an abandoned rollout counts against maxSurge until it is deleted', () => {
  const updateStrategy = { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } } as const;
  const daemonSet = daemonSetNamed('d', { updateStrategy });
  const input = { daemonSet, nodes: [nodeNamed('one')], hash: 'third', nowMs: 0, ...history };
  const pods = ['first', 'second'].map((hash) => podFor(daemonSet, 'one', hash) as Pod);

  const plan = planPods({ ...input, pods });
  assert.equal(plan.create, []);
  assert.is(plan.delete.length, 1);

  const remaining = pods.filter((pod) => !plan.delete.includes(pod));
  assert.equal(planPods({ ...input, pods: remaining }).create, [{ node: 'one', hash: 'third' }]);
});

/** A rollout to `new` with a surge of one. Each pod is `NODE HASH STATE...`. Only `old` has ever been available. */
function surgeOf(...described: string[]) {
  const daemonSet = daemonSetNamed('d', { updateStrategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } } });
  const pods = described.map((name) => {
    const [node = '', hash = '', ...states] = name.split(' ');
    const { metadata, spec } = podFor(daemonSet, node, hash);
    const deletionTimestamp = states.includes('deleted') ? '2026-01-01T00:00:00Z' : undefined;
    const conditions = [{ type: 'Ready', status: states.includes('ready') ? 'True' : 'False' }];
    const status = { phase: states.includes('ended') ? 'Failed' : 'Running', conditions };
    return { metadata: { ...metadata, name, deletionTimestamp }, spec, status } as Pod;
  });
  const nodes = [...new Set(pods.map(nodeOf))].map((name) => nodeNamed(name!));
  return { daemonSet, nodes, pods, hash: 'new', nowMs: 0, ...history };
}

const surges: [what: string, pods: string[], actions: string[]][] = [
  ['broken pods get successors outside the limit', ['a bad', 'b bad'], ['create a new', 'create b new']],
  ['an unready pod makes room for its successor', ['a bad', 'a new'], ['delete a bad']],
  ['a stalled rollout reaches no further node', ['a new', 'b old', 'c old ready'], []],
  ['an ended pod with a finalizer gets a successor', ['a new deleted ended'], ['create a new']],
  ['a pod returns with its working template', ['a new', 'b old deleted ended'], ['create b old']],
];
for (const [what, pods, actions] of surges) {
  test(`a surge: ${what}`, () => {
    const plan = planPods(surgeOf(...pods));
    const created = plan.create.map(({ node, hash }) => `create ${node} ${hash}`);
    assert.equal([...created, ...plan.delete.map(({ metadata }) => `delete ${metadata.name}`)], actions);
  });
}

test('a node counts as updated only when its old pod is gone', () => {
  const status = planStatus(surgeOf('a new', 'a old ready', 'b new ready', 'b old ready deleted', 'c new ready'));
  assert.equal([status.updatedNumberScheduled, status.numberAvailable], [1, 3]);
});

test.run();
