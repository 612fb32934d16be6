/** PodDisruptionBudget status: table tests, and against the in-process API. */

import * as assert from 'uvu/assert';
import { planDisruptions } from '../../../../src/controllers/disruption/plan.ts';
import type { PodDisruptionBudget } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../../src/machinery/values/status.ts';
import { suite } from '../../../support/uvu.ts';
import { namespace, podOf, resourceOf } from '../../api/admission-objects.ts';
import { Cluster, deploymentNamed, isReady } from '../cluster.ts';
import { withControllers } from '../real-controllers.ts';
import { withWholeCluster } from '../whole-cluster.ts';

const test = suite('disruption controller');
const nowMs = Date.parse('2026-01-01T00:10:00Z');

const budgetOf = (spec: object, status = {}) =>
  ({ metadata: { name: 'b', generation: 3 }, spec, status }) as unknown as PodDisruptionBudget;
const ready = (name: string, more = {}) =>
  ({ metadata: { name, ...more }, status: { conditions: [{ type: 'Ready', status: 'True' }] } }) as Pod;
const five = ['a', 'b', 'c', 'd', 'e'].map((name) => ready(name));

const table: [why: string, spec: object, pods: Pod[], scale: number, desired: number, allowed: number][] = [
  ['a number that must stay', { minAvailable: 3 }, five, 0, 3, 2],
  ['a share that must stay, rounded up', { minAvailable: '50%' }, five, 5, 3, 2],
  ['a number that may be missing', { maxUnavailable: 1 }, five, 5, 4, 1],
  ['a share that may be missing, rounded up', { maxUnavailable: '30%' }, five, 5, 3, 2],
  ['of the wanted pods some are missing already', { maxUnavailable: 1 }, five, 7, 6, 0],
  ['nothing that must stay', { minAvailable: 0 }, five, 0, 0, 5],
  ['no pods at all', { minAvailable: 0 }, [], 0, 0, 0],
  ['one is on its way out', { minAvailable: 3 }, [...five.slice(1), ready('a', { deletionTimestamp: 'x' })], 0, 3, 1],
];
for (const [why, spec, pods, scale, desired, allowed] of table) {
  test(why, () => {
    const { status } = planDisruptions(budgetOf(spec), pods, scale, nowMs);
    assert.equal([status.desiredHealthy, status.disruptionsAllowed, status.observedGeneration], [desired, allowed, 3]);
    assert.is(status.conditions?.[0]?.reason, allowed > 0 ? 'SufficientPods' : 'InsufficientPods');
  });
}

test('an eviction that is under way counts as gone, until it has taken too long', () => {
  const disruptedPods = { a: '2026-01-01T00:09:00Z', b: '2026-01-01T00:07:00Z', gone: '2026-01-01T00:09:59Z' };
  const { status, recountInMs, notDeleted } = planDisruptions(budgetOf({ minAvailable: 1 }, { disruptedPods }), five, 0, nowMs);
  assert.equal(Object.keys(status.disruptedPods ?? {}), ['a']);
  assert.equal([status.currentHealthy, status.disruptionsAllowed, recountInMs, notDeleted], [4, 3, 60_000, ['b']]);
});

test('a pod that was to be disrupted and lives on is no longer marked', async () => {
  const cluster = await new Cluster({ scheduler: false }).start();
  const { client, clock } = cluster;
  const lastTransitionTime = new Date(clock.wallMs()).toISOString();
  const marked = { type: 'DisruptionTarget', status: 'True', lastTransitionTime };
  for (const reason of ['PreemptionByScheduler', 'TerminationByKubelet']) {
    const status = { phase: 'Running', conditions: [{ ...marked, reason }] };
    const spec = { containers: [{ name: 'c', image: 'c' }] };
    await client.createWithStatus(r.pods, { metadata: { name: reason.toLowerCase() }, spec, status }, { namespace });
  }
  const marks = () =>
    client.all(r.pods).map(({ status }) => status?.conditions?.find(({ type }) => type === marked.type)?.status);
  await clock.advance(119_000);
  assert.equal(marks(), ['True', 'True']);
  await clock.advance(2_000);
  assert.equal(marks(), ['False', 'True']);
  await cluster.stop();
});

test('a new pod with the name of an evicted one counts', () => {
  const disruptedPods = { a: '2026-01-01T00:09:00Z' };
  const pods = [ready('a', { creationTimestamp: '2026-01-01T00:09:01Z' }), ready('b')];
  const { status } = planDisruptions(budgetOf({ minAvailable: 1 }, { disruptedPods }), pods, 0, nowMs);
  assert.equal([status.disruptedPods, status.disruptionsAllowed], [undefined, 1]);
});

test('a budget tracks the pods of a deployment, and reports when their number is unknown', () =>
  withControllers(async ({ client, make, check, run }) => {
    const labels = { app: 'web' };
    const template = { metadata: { labels }, spec: podOf('x').spec };
    await make('Deployment', { metadata: { name: 'web' }, spec: { replicas: 4, selector: { matchLabels: labels }, template } });
    await make('PodDisruptionBudget', {
      metadata: { name: 'web' },
      spec: { maxUnavailable: '25%', selector: { matchLabels: labels } },
    });
    const status = async () => (await client.get<PodDisruptionBudget>(r.podDisruptionBudgets, 'web', { namespace })).status;
    await check(async () => (await status())?.expectedPods === 4, 'the deployment says how many');
    for (const { metadata } of (await client.list(r.pods, { namespace })).items) {
      const conditions = [{ type: 'Ready', status: 'True' }];
      await client.patch<Pod>(r.pods, metadata.name, 'merge', { status: { phase: 'Running', conditions } } as never, {
        ...{ namespace, subresource: 'status' },
      });
    }
    await check(async () => (await status())?.disruptionsAllowed === 1, 'one of four may go');
    const owner = { apiVersion: 'v1', kind: 'Nothing', name: 'n', uid: 'u', controller: true };
    await run({ ...podOf('odd'), metadata: { name: 'odd', labels, ownerReferences: [owner] } as never });
    await check(async () => (await status())?.disruptionsAllowed === 0, 'nobody can tell');
    const [condition] = (await status())?.conditions ?? [];
    assert.equal([condition?.reason, condition?.message], ['SyncFailed', 'no matches for kind "Nothing" in version "v1"']);
  }));

const labels = { app: 'web' };
const template = { metadata: { labels }, spec: podOf('x').spec };
const selector = { matchLabels: labels };
const owners: [kind: string, spec: object, expected: number, message: string][] = [
  ['StatefulSet', { replicas: 3, selector, serviceName: 'web', podManagementPolicy: 'Parallel', template }, 3, ''],
  ['ReplicationController', { replicas: 3, selector: labels, template }, 3, ''],
  ['ReplicaSet', { replicas: 3, selector, template }, 3, ''],
  [
    'Job',
    { parallelism: 3, template: { ...template, spec: { ...template.spec, restartPolicy: 'Never' } } },
    0,
    'jobs.batch does not implement the scale subresource',
  ],
];
for (const [kind, spec, expected, message] of owners) {
  test(`a budget of a ${kind}`, () =>
    withWholeCluster(async ({ clock, client }) => {
      await client.create(resourceOf(kind), { metadata: { name: 'web' }, spec } as never, { namespace });
      const budget = { metadata: { name: 'web' }, spec: { maxUnavailable: 1, selector } };
      await client.create(r.podDisruptionBudgets, budget, { namespace });
      await clock.advance(5_000);
      const { status } = await client.get<PodDisruptionBudget>(r.podDisruptionBudgets, 'web', { namespace });
      assert.equal([status?.expectedPods, status?.conditions?.[0]?.message], [expected, message]);
      assert.is(status?.disruptionsAllowed, expected > 0 ? 1 : 0);
    }));
}

test('a budget follows a scale-up without reading the scale from the API, and never allows too much', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  const status = () => client.find(r.podDisruptionBudgets, 'web', 'default')?.status;
  await cluster.addNode('one');
  await client.create(r.deployments, deploymentNamed('web', 2), { namespace });
  await client.create(
    r.podDisruptionBudgets,
    { metadata: { name: 'web' }, spec: { maxUnavailable: 1, selector } },
    { namespace },
  );
  await clock.until(() => status()?.disruptionsAllowed === 1, 'one of two may go');

  let allowedMax = 0;
  client.intercept = () => {
    allowedMax = Math.max(allowedMax, status()?.disruptionsAllowed ?? 0);
  };
  await client.patch(r.deployments, 'web', 'merge', { spec: { replicas: 6 } }, { namespace: 'default' });
  await clock.until(() => status()?.currentHealthy === 6, 'all six count');
  await cluster.stop();

  assert.equal([status()?.expectedPods, status()?.disruptionsAllowed, allowedMax], [6, 1, 1]);
  assert.not.ok(client.calls.some(({ subresource }) => subresource === 'scale'));
});

test('draining nodes never takes a workload below its budget', () =>
  withWholeCluster(async ({ clock, client, pods, addNode }) => {
    await addNode('four');
    const spec = { replicas: 6, selector, serviceName: 'web', podManagementPolicy: 'Parallel', template };
    await client.create(r.statefulSets, { metadata: { name: 'web' }, spec } as never, { namespace });
    const budget = { metadata: { name: 'web' }, spec: { minAvailable: 4, selector } };
    await client.create(r.podDisruptionBudgets, budget, { namespace });
    const there = () => pods.list(namespace).filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp);
    await clock.until(() => there().length === 6, 'all run');
    await clock.advance(1_000);
    let [least, refusals] = [6, 0];
    pods.onChange(() => {
      least = Math.min(least, there().length);
    });
    const drained = ['one', 'two', 'three'];
    for (const name of drained) await client.patch(r.nodes, name, 'merge', { spec: { unschedulable: true } });
    const left = () => pods.list(namespace).filter((pod) => drained.includes(pod.spec?.nodeName ?? ''));
    // Three concurrent administrators, each retrying.
    for (let round = 0; left().length > 0; round++) {
      assert.ok(round < 300, 'the nodes are empty in the end');
      const evictions = left().map(({ metadata: { name } }) =>
        client.create(r.pods, { metadata: { name } } as never, { namespace, name, subresource: 'eviction' }).catch((error) => {
          if (isReason(error, 'TooManyRequests')) refusals++;
          else if (!isReason(error, 'NotFound')) throw error;
        }),
      );
      await Promise.all(evictions);
      await clock.advance(round % 2 === 0 ? 20 : 700);
    }
    assert.ok(refusals > 0);
    assert.is(least, 4);
  }));

test.run();
