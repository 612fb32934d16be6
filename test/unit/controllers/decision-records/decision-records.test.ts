/** Records of other components' decisions, derived from their writes, with their numbers. */

import * as assert from 'uvu/assert';
import { podDecisions } from '../../../../src/controllers/decision-records/pods.ts';
import { jobEnd, scaledByLoad } from '../../../../src/controllers/decision-records/workloads.ts';
import { findingAnnotation } from '../../../../src/machinery/diagnosis/findings.ts';
import type { HorizontalPodAutoscaler, Job } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, deploymentNamed, nodeNamed } from '../cluster.ts';

const namespace = 'default';

test('a rollout is recorded step by step, and a pod with its candidate nodes', async () => {
  const cluster = await new Cluster().start();
  try {
    for (const name of ['a', 'b']) await cluster.addNode(name);
    await cluster.client.create(r.deployments, deploymentNamed('web', 4), { namespace });
    await cluster.clock.until(() => cluster.isRolledOut('web'), 'the first rollout');
    await cluster.change('web', ({ spec }) => {
      if (spec) spec.replicas = 5;
    });
    await cluster.clock.until(() => cluster.isRolledOut('web'), 'five');
    const recorded = () => cluster.decisions.get('deployments/default/web') ?? [];
    const steps = () => recorded().flatMap((each) => (each.type === 'rollout-step' ? [[each.from, each.to, each.maxSurge]] : []));
    assert.equal(steps(), [
      [0, 4, 1],
      [4, 5, 2],
    ]);
    assert.ok(recorded().some((each) => each.type === 'resized' && each.from === 4 && each.to === 5));
    assert.ok(recorded().some((each) => each.type === 'rollout' && each.is === 'done' && each.revision === '1'));
    const [pod] = cluster.pods();
    const [placed] = cluster.decisions.get(`pods/default/${pod?.metadata.name}`) ?? [];
    assert.is(placed?.type === 'placed' && `${placed.fitting} of ${placed.nodes}`, '2 of 2');
    await cluster.client.create(
      r.pods,
      {
        metadata: { name: 'big' },
        spec: { containers: [{ name: 'c', image: 'c', resources: { requests: { memory: '9Gi' } } }] },
        status: { phase: 'Pending' },
      },
      { namespace },
    );
    await cluster.clock.advance(100);
    const unplaced = cluster.decisions.get('pods/default/big')?.[0];
    assert.equal(unplaced?.type === 'unplaced' && unplaced.refusals, [
      {
        ...{ filter: 'NodeResourcesFit', reason: 'Insufficient memory', count: 2, nodes: ['a', 'b'] },
        short: { resource: 'memory', wanted: 9 * 2 ** 30, free: 8_580_000_000, most: 8 * 2 ** 30 },
      },
    ]);
  } finally {
    await cluster.stop();
  }
});

test('rollouts of DaemonSets and StatefulSets have the numbers of kubectl rollout history; new nodes and other changes start none', async () => {
  const cluster = await new Cluster().start();
  const { client, clock, decisions } = cluster;
  const rollouts = (of: string) =>
    (decisions.get(of) ?? []).flatMap((each) => (each.type === 'rollout' ? [`${each.is} ${each.revision}`] : []));
  const change = (resource: r.Resource, spec: object) => client.patch(resource, 'w', 'merge', { spec }, { namespace });
  const image = (value: string) => ({ template: { spec: { containers: [{ name: 'web', image: value }] } } });
  const { selector, template } = deploymentNamed('w', 1).spec ?? {};
  const daemons = { selector: { matchLabels: { app: 'd' } }, template: deploymentNamed('d', 1).spec?.template };
  try {
    for (const name of ['a', 'b']) await cluster.addNode(name);
    await client.create(r.daemonSets, { metadata: { name: 'w' }, spec: daemons } as never, { namespace });
    await client.create(r.statefulSets, { metadata: { name: 'w' }, spec: { replicas: 2, selector, template } } as never, {
      namespace,
    });
    const [set, daemonSet] = ['statefulsets/default/w', 'daemonsets/default/w'] as const;
    await clock.until(() => rollouts(set).length === 2 && rollouts(daemonSet).length === 2, 'the first rollouts');
    await cluster.addNode('c');
    await change(r.daemonSets, { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 2 } } });
    await change(r.statefulSets, { replicas: 3 });
    await clock.advance(10_000);
    assert.equal(
      [rollouts(set), rollouts(daemonSet)],
      [
        ['begun 1', 'done 1'],
        ['begun 1', 'done 1'],
      ],
    );
    for (const resource of [r.daemonSets, r.statefulSets]) await change(resource, image('web:2'));
    await clock.advance(400);
    await change(r.statefulSets, image('web:1'));
    await clock.advance(20_000);
    assert.equal(rollouts(set).slice(2), ['begun 2', 'begun 3', 'done 3']);
    assert.equal(rollouts(daemonSet).slice(2), ['begun 2', 'done 2']);
  } finally {
    await cluster.stop();
  }
});

test('another size of a ReplicationController or a ReplicaSet of its own is recorded, that of a Deployment as a step', async () => {
  const cluster = await new Cluster().start();
  const { client, clock, decisions } = cluster;
  try {
    const { selector, template } = deploymentNamed('own', 1).spec ?? {};
    await client.create(r.replicaSets, { metadata: { name: 'own' }, spec: { replicas: 1, selector, template } } as never, {
      namespace,
    });
    const plain = { replicas: 1, selector: { app: 'old' }, template: deploymentNamed('old', 1).spec?.template };
    await client.create(r.replicationControllers, { metadata: { name: 'old' }, spec: plain } as never, { namespace });
    await client.create(r.deployments, deploymentNamed('web', 1), { namespace });
    await clock.until(() => client.all(r.replicaSets).length === 2, 'all are there');
    const spec = { replicas: 3 };
    await client.patch(r.replicaSets, 'own', 'merge', { spec }, { namespace });
    await client.patch(r.replicationControllers, 'old', 'merge', { spec }, { namespace });
    await client.patch(r.deployments, 'web', 'merge', { spec }, { namespace });
    const made = client.all(r.replicaSets).find(({ metadata }) => metadata.name !== 'own');
    await clock.until(() => client.find(r.replicaSets, made?.metadata.name ?? '', 'default')?.spec?.replicas === 3, 'scaled');
    await clock.advance(100);
    const resized = { type: 'resized', from: 1, to: 3 };
    assert.equal(decisions.get('replicasets/default/own'), [resized]);
    assert.equal(decisions.get('replicationcontrollers/default/old'), [resized]);
    assert.is(decisions.get(`replicasets/default/${made?.metadata.name}`), undefined);
  } finally {
    await cluster.stop();
  }
});

test('a container that its liveness probe had ended: which probe is found in the events', async () => {
  const cluster = await new Cluster({ scheduler: false }).start();
  try {
    const metadata = { name: 'p', namespace: 'default' };
    const livenessProbe = { exec: { command: ['false'] } };
    const statuses = (restartCount: number) => ({
      containerStatuses: [{ name: 'c', restartCount, lastState: { terminated: { exitCode: 137, reason: 'Error' } } }],
    });
    await cluster.client.createWithStatus(
      r.pods,
      {
        metadata,
        spec: { containers: [{ name: 'c', image: 'c', livenessProbe }] },
        status: statuses(0),
      } as never,
      { namespace },
    );
    const finding = JSON.stringify({ type: 'probe-gave-up', probe: 'liveness', container: 'c' });
    const event = { involvedObject: { kind: 'Pod', name: 'p' }, message: 'in any words' };
    const metadataOfEvent = { name: 'e', namespace: 'default', annotations: { [findingAnnotation]: finding } };
    await cluster.client.create(r.events, { metadata: metadataOfEvent, ...event } as never, { namespace });
    await cluster.clock.advance(100);
    await cluster.client.patch(r.pods, 'p', 'merge', { status: statuses(1) }, { namespace: 'default', subresource: 'status' });
    await cluster.clock.until(() => cluster.decisions.has('pods/default/p'), 'it is recorded');
    const [decision] = cluster.decisions.get('pods/default/p') ?? [];
    assert.is(decision?.type === 'restarted' && decision.probe, 'liveness');
  } finally {
    await cluster.stop();
  }
});

const pod = (status: Pod['status']): Pod => ({
  ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p', namespace: 'default' } },
  spec: { nodeName: 'a', containers: [{ name: 'c' }] },
  status,
});
const around = {
  node: () => ({ ...nodeNamed('a'), spec: { taints: [{ key: 'gone', effect: 'NoExecute' }] } }),
  health: () => ({ nodeName: 'a', verdict: 'dead', agentReady: false, lastHeartbeatMs: 1_000, fenced: true }) as const,
  nowMs: 8_000,
};
const evicted = (reason: string) => pod({ conditions: [{ type: 'DisruptionTarget', status: 'True', reason, message: 'words' }] });

test('restarts with exit code and run time, evictions with their cause, a dead node with how long it was silent', () => {
  const ran = { exitCode: 137, reason: 'OOMKilled', startedAt: '2026-01-01T00:00:00Z', finishedAt: '2026-01-01T00:00:07Z' };
  const containers = (restartCount: number) => [
    { name: 'c', restartCount, ready: true, image: '', imageID: '', lastState: { terminated: ran } },
  ];
  const [before, now] = [pod({ containerStatuses: containers(1) }), pod({ containerStatuses: containers(2) })];
  const change = (object: Pod, previous = pod({})) => podDecisions({ type: 'updated', object, previous }, around);
  assert.equal(change(now, before), [
    { type: 'restarted', container: 'c', restarts: 2, exitCode: 137, reason: 'OOMKilled', ranSeconds: 7 },
  ]);
  const common = { type: 'evicted', message: 'words', node: 'a' };
  assert.equal(change(evicted('DeletionByTaintManager')), [{ ...common, how: 'taint', taints: ['gone'] }]);
  assert.equal(change(evicted('TerminationByKubelet')), [{ ...common, how: 'machine' }]);
  for (const reason of ['PreemptionByScheduler', 'EvictionByEvictionAPI']) {
    assert.equal(change(evicted(reason)), [], 'who evicts reports it itself');
  }
  assert.equal(change(pod({ phase: 'Failed', reason: 'Evicted', message: 'words' })), [{ ...common, how: 'machine' }]);
  assert.equal(podDecisions({ type: 'deleted', object: now, previous: now }, around), [
    { type: 'failed-over', node: 'a', silentSeconds: 7, fenced: true },
  ]);
});

test('the end of a job is recorded once, not also when it is announced', () => {
  const jobWith = (...types: string[]) =>
    ({ status: { conditions: types.map((type) => ({ type, status: 'True', reason: 'Why', message: 'words' })) } }) as Job;
  const announced = jobWith('FailureTarget');
  assert.equal(jobEnd(announced, jobWith()), []);
  assert.equal(jobEnd(jobWith('FailureTarget', 'Failed'), announced), [
    { type: 'ended', is: 'Failed', reason: 'Why', message: 'words' },
  ]);
});

test('an autoscaler with what it measured, what it wants, and what limits it', () => {
  const spec = {
    maxReplicas: 4,
    scaleTargetRef: { kind: 'Deployment', name: 'web' },
    metrics: [{ type: 'Resource', resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } } }],
  };
  const status = (lastScaleTime: string) => ({
    ...{ currentReplicas: 2, desiredReplicas: 4, lastScaleTime },
    currentMetrics: [{ type: 'Resource', resource: { name: 'cpu', current: { averageUtilization: 130, averageValue: '130m' } } }],
    conditions: [{ type: 'ScalingLimited', status: 'True', reason: 'TooManyReplicas', message: 'more than the maximum' }],
  });
  const at = (time: string) => ({ spec, status: status(time) }) as unknown as HorizontalPodAutoscaler;
  const metrics = [{ name: 'cpu', is: '130%', wanted: '50%' }];
  assert.equal(scaledByLoad(at('2'), at('1')), [
    { type: 'scaled-by-load', from: 2, to: 4, metrics, limit: 'more than the maximum' },
  ]);
  assert.equal(scaledByLoad(at('2'), at('2')), []);
});

test.run();
