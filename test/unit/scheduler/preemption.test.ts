/** Preemption: table tests of victim selection, its messages, and a running cluster. */

import * as assert from 'uvu/assert';
import type { PodDisruptionBudget } from '../../../src/machinery/kinds/kind-types.ts';
import type { Node, Pod, PodSpec } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { explainUnschedulable } from '../../../src/scheduler/explain.ts';
import { needsOf } from '../../../src/scheduler/pod-needs.ts';
import { preempt } from '../../../src/scheduler/preemption.ts';
import { schedule } from '../../../src/scheduler/schedule.ts';
import { test } from '../../support/uvu.ts';
import { Cluster } from '../controllers/cluster.ts';
import { asking, cacheOf, nodeOf, podOf } from './decide.ts';

const first = { int: () => 0 };
const ranked = (name: string, priority: number, cpu: string, more: Partial<PodSpec> = {}, app = name): Pod => {
  const pod = podOf(name, { ...asking(cpu), priority, ...more });
  return { ...pod, metadata: { ...pod.metadata, labels: { app } } };
};
const budgetFor = (app: string, disruptionsAllowed: number): PodDisruptionBudget =>
  ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: app, namespace: 'default' },
    spec: { selector: { matchLabels: { app } } },
    status: { disruptionsAllowed },
  }) as PodDisruptionBudget;

function outcomeOf(pod: Pod, nodes: Node[], placed: [Pod, string][], budgets: PodDisruptionBudget[] = []): string {
  const cluster = cacheOf(nodes, placed).snapshot();
  const decision = schedule(needsOf(pod), cluster, () => 0);
  assert.is(decision.node, undefined);
  const before = cluster.nodes.map(({ podCount, requested }) => [podCount, requested.cpuMilli]);
  const outcome = preempt(needsOf(pod), cluster, decision, () => budgets, first);
  assert.equal(
    cluster.nodes.map(({ podCount, requested }) => [podCount, requested.cpuMilli]),
    before,
    'trying changes nothing',
  );
  if ('why' in outcome) return explainUnschedulable({ ...decision, preemption: outcome.why });
  return `${outcome.node}: ${outcome.victims.map(({ metadata }) => metadata.name).join(' ')}`;
}

const [a, b] = [nodeOf('a'), nodeOf('b')];
const apart: Partial<PodSpec> = {
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'low' } } },
      ],
    },
  },
};
const full = '0/1 nodes are available: 1 Insufficient cpu. preemption:';

const table: [why: string, pod: Pod, nodes: Node[], placed: [Pod, string][], budgets: PodDisruptionBudget[], outcome: string][] =
  [
    [
      'no more than needed',
      ranked('p', 10, '2'),
      [a],
      [
        [ranked('x', 1, '1'), 'a'],
        [ranked('y', 2, '1'), 'a'],
        [ranked('z', 3, '2'), 'a'],
      ],
      [],
      'a: y x',
    ],
    [
      'the lowest priorities',
      ranked('p', 10, '4'),
      [a, b],
      [
        [ranked('x', 5, '4'), 'a'],
        [ranked('y', 3, '4'), 'b'],
      ],
      [],
      'b: y',
    ],
    [
      'the fewest',
      ranked('p', 10, '4'),
      [a, b],
      [
        [ranked('x', 3, '2'), 'a'],
        [ranked('y', 3, '2'), 'a'],
        [ranked('z', 3, '4'), 'b'],
      ],
      [],
      'b: z',
    ],
    [
      'whom no budget protects, at a higher priority',
      ranked('p', 10, '4'),
      [a, b],
      [
        [ranked('x', 1, '4'), 'a'],
        [ranked('y', 5, '4'), 'b'],
      ],
      [budgetFor('x', 0)],
      'b: y',
    ],
    [
      'a protected one when nothing else helps',
      ranked('p', 10, '4'),
      [a],
      [[ranked('x', 1, '4'), 'a']],
      [budgetFor('x', 0)],
      'a: x',
    ],
    [
      'on one node, whom the budget lets go',
      ranked('p', 10, '2'),
      [a],
      [
        [ranked('x', 1, '2'), 'a'],
        [ranked('y', 1, '2'), 'a'],
      ],
      [budgetFor('x', 0)],
      'a: y',
    ],
    [
      'whom the pod must not be near',
      ranked('p', 10, '1', apart),
      [a],
      [
        [ranked('low', 1, '1'), 'a'],
        [ranked('x', 1, '1'), 'a'],
      ],
      [],
      'a: low',
    ],
    [
      'nobody of the same priority',
      ranked('p', 1, '4'),
      [a],
      [[ranked('x', 1, '4'), 'a']],
      [],
      `${full} 0/1 nodes are available: 1 No preemption victims found for incoming pod.`,
    ],
    [
      'nobody when that is not enough',
      ranked('p', 10, '2'),
      [a],
      [
        [ranked('x', 1, '1'), 'a'],
        [ranked('y', 20, '3'), 'a'],
      ],
      [],
      `${full} 0/1 nodes are available: 1 Insufficient cpu.`,
    ],
    [
      'nobody for a pod larger than the node',
      ranked('p', 10, '8'),
      [a],
      [[ranked('x', 1, '1'), 'a']],
      [],
      `${full} 0/1 nodes are available: 1 Preemption is not helpful for scheduling.`,
    ],
    [
      'nobody for a pod that does not want it',
      ranked('p', 10, '4', { preemptionPolicy: 'Never' }),
      [a],
      [[ranked('x', 1, '1'), 'a']],
      [],
      `${full} not eligible due to preemptionPolicy=Never.`,
    ],
  ];
for (const [why, pod, nodes, placed, budgets, outcome] of table) {
  test(`${why}: ${outcome}`, () => assert.is(outcomeOf(pod, nodes, placed, budgets), outcome));
}

test('resources freed for a pod are not given to lower-priority ones', () => {
  const cache = cacheOf([a], []);
  const waiting = needsOf(ranked('high', 10, '3'));
  cache.nominate(waiting, 'a');
  const nodeFor = (pod: Pod) => schedule(needsOf(pod), cache.snapshot(), () => 0).node;
  assert.is(nodeFor(ranked('low', 1, '2')), undefined);
  assert.is(nodeFor(ranked('small', 1, '1')), 'a');
  assert.is(nodeFor(ranked('higher', 20, '2')), 'a');
  assert.is(nodeFor(waiting.pod), 'a');
});

test("a nominated pod's anti-affinity keeps the replacements of its victims off the node", () => {
  const cache = cacheOf([a], []);
  cache.nominate(needsOf(ranked('high', 10, '1', apart)), 'a');
  const nodeFor = (pod: Pod) => schedule(needsOf(pod), cache.snapshot(), () => 0).node;
  assert.is(nodeFor(ranked('low', 1, '1')), undefined);
  assert.is(nodeFor(ranked('unrelated', 1, '1')), 'a');
  assert.is(nodeFor(ranked('higher', 20, '1', {}, 'low')), 'a');
});

/** Creates a pod that fills a node, with a PriorityClass of its own. */
async function addPod({ client }: Cluster, name: string, priority: number): Promise<void> {
  await client.create(r.priorityClasses, { metadata: { name }, value: priority });
  const spec = { containers: [{ name: 'c', image: 'c', resources: { requests: { cpu: '4' } } }], priorityClassName: name };
  await client.create(r.pods, { metadata: { name }, spec }, { namespace: 'default' });
}

test('a high-priority pod preempts a lower one, which shows why', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  const pod = (name: string) => client.find(r.pods, name, 'default');
  try {
    await cluster.addNode('a');
    await addPod(cluster, 'low', 1);
    await clock.until(() => pod('low')?.status?.phase === 'Running', 'the first runs');
    await addPod(cluster, 'high', 10);
    await clock.until(() => pod('low')?.metadata.deletionTimestamp !== undefined, 'it has to go');
    const condition = pod('low')?.status?.conditions?.find(({ type }) => type === 'DisruptionTarget');
    assert.equal(
      [condition?.status, condition?.reason, condition?.message],
      ['True', 'PreemptionByScheduler', 'default-scheduler: preempting to accommodate a higher priority pod'],
    );
    await clock.until(() => pod('high')?.status?.nominatedNodeName === 'a', 'the space is kept');
    await addPod(cluster, 'late', 5);
    await clock.until(() => pod('high')?.spec?.nodeName === 'a', 'placed');
    assert.is(pod('low'), undefined);
    assert.is(pod('late')?.spec?.nodeName, undefined);
    await cluster.addNode('b');
    await clock.until(() => pod('late')?.spec?.nodeName === 'b', 'the other has waited');
    assert.equal(cluster.events('Preempted'), [`Preempted by pod ${pod('high')?.metadata.uid} on node a`]);
    const found = 'found a potential placement for pod on node a, preempting 1 victims';
    assert.is(cluster.events('FailedScheduling')[0], `0/1 nodes are available: 1 Insufficient cpu. preemption: ${found}`);
    assert.equal(cluster.decisions.get('pods/default/low')?.at(-1), { type: 'preempted', node: 'a', by: 'default/high' });
  } finally {
    await cluster.stop();
  }
});

test('freed resources that no pod waits for any more go to others', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  const pod = (name: string) => client.find(r.pods, name, 'default');
  try {
    await cluster.addNode('a');
    await addPod(cluster, 'low', 1);
    await clock.until(() => pod('low')?.status?.phase === 'Running', 'the first runs');
    cluster.silent.add('a');
    await addPod(cluster, 'high', 10);
    await clock.until(() => pod('high')?.status?.nominatedNodeName === 'a', 'space is made');
    await addPod(cluster, 'late', 5);
    await client.delete(r.pods, 'low', { namespace: 'default', gracePeriodSeconds: 0 });
    await client.delete(r.pods, 'high', { namespace: 'default', gracePeriodSeconds: 0 });
    await clock.until(() => pod('late')?.spec?.nodeName === 'a', 'placed');
  } finally {
    await cluster.stop();
  }
});

test.run();
