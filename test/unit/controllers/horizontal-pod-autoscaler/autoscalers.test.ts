/** HorizontalPodAutoscalers: table tests of the arithmetic, and scaling in an in-memory cluster. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { applyBehavior, type History } from '../../../../src/controllers/horizontal-pod-autoscaler/behavior.ts';
import { replicasForPods } from '../../../../src/controllers/horizontal-pod-autoscaler/replicas.ts';
import type { HorizontalPodAutoscaler } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { Cluster, deploymentNamed, nodeNamed } from '../cluster.ts';

const test = suite('horizontal pod autoscalers');
const nowMs = Date.parse('2026-01-01T01:00:00Z');
const ago = (seconds: number) => new Date(nowMs - seconds * 1000).toISOString();

interface PodSample {
  /** Seconds since it was started, and since it became ready or unready. */
  started?: number;
  changed?: number;
  ready?: boolean;
  phase?: string;
  /** Usage as a percentage of the request. Undefined: no metrics. */
  percent?: number;
  /** Seconds since a container restarted. */
  restarted?: number;
}

function podOf({ started = 3_000, changed = 2_990, ready = true, phase = 'Running', restarted }: PodSample, index: number): Pod {
  const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: ago(changed) }];
  const containerStatuses = restarted === undefined ? [] : [{ name: 'web', state: { running: { startedAt: ago(restarted) } } }];
  const status = { phase, startTime: ago(started), conditions, containerStatuses };
  return { metadata: { name: `pod-${index}` }, status } as unknown as Pod;
}

/** Replicas for a target utilization of 50 %. */
function replicasOf(podSamples: PodSample[], current: number, isCpu = true): number {
  const samples = podSamples.flatMap(({ percent }, index) =>
    percent === undefined ? [] : [[`pod-${index}`, { amount: percent, atMs: nowMs, windowMs: 15_000 }] as const],
  );
  const ratioOf = (amounts: ReadonlyMap<string, number>) => [...amounts.values()].reduce((a, b) => a + b, 0) / amounts.size / 50;
  const tolerance = { up: 0.1, down: 0.1 };
  const load = { pods: podSamples.map(podOf), samples: new Map(samples), current, tolerance, ratioOf, isCpu, nowMs };
  return replicasForPods({ ...load, fullAmountOf: () => 100 }).replicas;
}

const times = (count: number, podSample: PodSample): PodSample[] => Array(count).fill(podSample);
const starting = { started: 20, changed: 20, ready: false };

const table: [why: string, samples: PodSample[], current: number, replicas: number, isCpu?: boolean][] = [
  ['twice the load', times(2, { percent: 100 }), 2, 4],
  ['a third of it', times(6, { percent: 16 }), 6, 2],
  ['a little more than wanted', times(4, { percent: 55 }), 4, 4],
  ['a little less', times(10, { percent: 45 }), 10, 10],
  ['no more than asked for: products of fractions do not add a pod', times(10, { percent: 60 }), 10, 12],
  ['one pod that nobody has measured does not keep the others from growing', [...times(3, { percent: 100 }), {}], 4, 6],
  ['nor does it count as idle when there seem to be too many', [...times(3, { percent: 20 }), {}], 4, 4],
  ['what new pods need to start is no load', [...times(2, { percent: 50 }), { ...starting, percent: 500 }], 2, 2],
  ['pods that start share the load soon', [...times(2, { percent: 100 }), ...times(2, { ...starting, percent: 0 })], 4, 4],
  ['of other resources they need as much as later', [{ percent: 50 }, { ...starting, percent: 150 }], 2, 4, false],
  ['a rollout has more pods than are wanted, which is no load', times(5, { percent: 40 }), 4, 4, false],
  ['nor do they make a high load higher', times(5, { percent: 60 }), 4, 5, false],
  ['a release that crashes is not driven to the maximum', [{ percent: 6 }, {}, { phase: 'Pending' }], 1, 1],
  [
    'nor by the restarts of a pod that has never been ready',
    [...times(2, { percent: 50 }), { changed: 3_000, ready: false, restarted: 10, percent: 900 }],
    3,
    3,
  ],
  ['an old pod that load has made unready counts', [{ percent: 200, ready: false, changed: 5 }], 1, 4],
  ['also if it has just restarted', [{ percent: 200, ready: false, changed: 12, restarted: 10 }], 1, 4],
  ['finished and leaving pods are not asked for', [{ percent: 100 }], 1, 2],
];
for (const [why, podSamples, current, replicas, isCpu] of table) {
  test(`replicas: ${why}`, () => assert.is(replicasOf(podSamples, current, isCpu), replicas));
}

const up = (scaleUp: object) => ({ scaleUp: { stabilizationWindowSeconds: 0, ...scaleUp } });
const pods = (value: number, periodSeconds = 60) => ({ type: 'Pods', value, periodSeconds });
const percent = (value: number, periodSeconds = 60) => ({ type: 'Percent', value, periodSeconds });
type TimedValues = [secondsAgo: number, value: number][];

const behaviors: [
  why: string,
  behavior: object | undefined,
  current: number,
  recommended: number,
  history: { recommendations?: TimedValues; changes?: TimedValues },
  is: unknown[],
][] = [
  ['four pods more at once', {}, 1, 9, {}, [5, 'ScaleUpLimit']],
  ['or twice as many', undefined, 10, 50, {}, [20, 'ScaleUpLimit']],
  ['never more than the most', undefined, 20, 90, {}, [30, 'TooManyReplicas']],
  ['never fewer than the least', undefined, 5, 1, {}, [2, 'TooFewReplicas']],
  [
    'the highest recommendation of five minutes',
    undefined,
    10,
    3,
    {
      recommendations: [
        [299, 8],
        [301, 10],
      ],
    },
    [8, undefined, 'ScaleDownStabilized'],
  ],
  [
    'the lowest recommendation of the window',
    up({ stabilizationWindowSeconds: 60, policies: [pods(9)] }),
    3,
    9,
    {
      recommendations: [
        [59, 4],
        [61, 3],
      ],
    },
    [4, undefined, 'ScaleUpStabilized'],
  ],
  [
    'a recommendation below what there is stops the growth, and no more',
    up({ stabilizationWindowSeconds: 60, policies: [pods(9)] }),
    3,
    9,
    { recommendations: [[30, 2]] },
    [3, undefined, 'ScaleUpStabilized'],
  ],
  [
    'so many in a period',
    up({ policies: [pods(4)] }),
    8,
    20,
    {
      changes: [
        [50, 3],
        [70, 4],
      ],
    },
    [9, 'ScaleUpLimit'],
  ],
  ['the smallest policy', up({ selectPolicy: 'Min', policies: [pods(4), percent(10)] }), 10, 20, {}, [11, 'ScaleUpLimit']],
  ['none up', up({ selectPolicy: 'Disabled', policies: [pods(4)] }), 10, 20, {}, [10, 'ScaleUpLimit']],
  ['none down', { scaleDown: { selectPolicy: 'Disabled', policies: [pods(4)] } }, 10, 2, {}, [10, 'ScaleDownLimit']],
  ['a share down, rounded down', { scaleDown: { policies: [percent(90)] } }, 30, 2, {}, [3, 'ScaleDownLimit']],
  [
    'the smallest policy down',
    { scaleDown: { selectPolicy: 'Min', policies: [pods(2), percent(50)] } },
    10,
    2,
    {},
    [8, 'ScaleDownLimit'],
  ],
  [
    'what was taken in the period counts',
    { scaleDown: { policies: [pods(4)] } },
    7,
    2,
    { changes: [[30, -3]] },
    [6, 'ScaleDownLimit'],
  ],
];
for (const [why, behavior, current, recommended, { recommendations = [], changes = [] }, is] of behaviors) {
  test(`behavior: ${why}`, () => {
    const history: History = {
      recommendations: recommendations.map(([seconds, replicas]) => ({ atMs: -seconds * 1000, replicas })),
      changes: changes.map(([seconds, by]) => ({ atMs: -seconds * 1000, by })),
    };
    const spec = { minReplicas: 2, maxReplicas: 30, behavior } as never;
    const { replicas, limited, stabilized } = applyBehavior({ spec, history, current, recommended, nowMs: 0 });
    assert.equal([replicas, limited?.reason], is.slice(0, 2));
    assert.is(stabilized.reason, is[2] ?? 'ReadyForNewScale');
  });
}

test('from any start a steady load ends in a size that stays, within the bounds and never faster than allowed', async () => {
  const bounds = fc.record({ minReplicas: fc.integer({ min: 1, max: 10 }), more: fc.nat(30) });
  await fc.assert(
    fc.property(
      bounds,
      fc.integer({ min: 1, max: 60 }),
      fc.integer({ min: 1, max: 4_000 }),
      ({ minReplicas, more }, start, load) => {
        const spec = { minReplicas, maxReplicas: minReplicas + more } as never;
        const history: History = { recommendations: [], changes: [] };
        let current = Math.min(Math.max(start, minReplicas), minReplicas + more);
        const sizes = [current];
        for (let atMs = 0; atMs < 1_200_000; atMs += 15_000) {
          const recommended = replicasOf(times(current, { percent: load / current }), current);
          const { replicas } = applyBehavior({ spec, history, current, recommended, nowMs: atMs });
          assert.ok(replicas >= minReplicas && replicas <= minReplicas + more, `${replicas}`);
          assert.ok(replicas <= Math.max(current + 4, 2 * current), `from ${current} to ${replicas}`);
          history.changes.push({ atMs, by: replicas - current });
          current = replicas;
          sizes.push(current);
        }
        assert.is(new Set(sizes.slice(-20)).size, 1, sizes.join());
        // As many as the load needs, within the tolerance.
        const each = load / current;
        assert.ok(each <= 55.01 || current === minReplicas + more, `${each} of ${current}`);
        assert.ok(load / (current - 1) > 45 || current === minReplicas, `${load} for ${current}`);
      },
    ),
    { seed: 17, numRuns: 30 },
  );
});

const cpu = (averageUtilization: number) => ({
  type: 'Resource',
  resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization } },
});

async function withAutoscaler(
  spec: object,
  run: (cluster: Cluster, is: () => HorizontalPodAutoscaler) => Promise<void>,
  request: object = { cpu: '100m', memory: '64Mi' },
): Promise<void> {
  const cluster = await new Cluster().start();
  try {
    await cluster.addNode('a', (node) => Object.assign(node, { status: { ...nodeNamed('a').status } }));
    const deployment = deploymentNamed('web', 2);
    Object.assign(deployment.spec?.template.spec?.containers[0] as object, { resources: { requests: request } });
    await cluster.client.create(r.deployments, deployment, { namespace: 'default' });
    await cluster.clock.advance(10_000);
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
    const made = { scaleTargetRef, minReplicas: 1, maxReplicas: 10, metrics: [cpu(50)], ...spec } as never;
    await cluster.client.create(r.horizontalPodAutoscalers, { metadata: { name: 'web' }, spec: made }, { namespace: 'default' });
    await run(cluster, () => cluster.client.find(r.horizontalPodAutoscalers, 'web', 'default') as HorizontalPodAutoscaler);
  } finally {
    await cluster.stop();
  }
}

const conditionOf = (autoscaler: HorizontalPodAutoscaler, type: string) => {
  const found = autoscaler.status?.conditions?.find((condition) => condition.type === type);
  return [found?.status, found?.reason, found?.message];
};

test('a deployment under load grows within 30 s, and shrinks after five minutes of calm', () =>
  withAutoscaler({}, async (cluster, is) => {
    // The total load of all pods.
    let load = 100;
    cluster.usageOf = () => ({ cpu: `${Math.round(load / Math.max(1, cluster.readyPods().length))}m`, memory: '1Mi' });
    await cluster.clock.advance(400_000);
    assert.is(cluster.deployment('web').spec?.replicas, 2);
    assert.equal(conditionOf(is(), 'AbleToScale').slice(0, 2), ['True', 'ReadyForNewScale']);
    load = 360;
    await cluster.clock.advance(30_000);
    assert.is(cluster.deployment('web').spec?.replicas, 8);
    const why = 'cpu resource utilization (percentage of request) above target';
    assert.equal(cluster.events('SuccessfulRescale'), [`New size: 4; reason: ${why}`, `New size: 8; reason: ${why}`]);
    load = 50;
    await cluster.clock.advance(280_000);
    assert.is(cluster.deployment('web').spec?.replicas, 8);
    assert.equal(conditionOf(is(), 'AbleToScale').slice(0, 2), ['True', 'ScaleDownStabilized']);
    await cluster.clock.advance(60_000);
    assert.is(cluster.deployment('web').spec?.replicas, 1);
    assert.ok(cluster.events('SuccessfulRescale').includes('New size: 1; reason: All metrics below target'));
    const { currentReplicas, desiredReplicas, currentMetrics, lastScaleTime } = is().status ?? {};
    assert.equal([currentReplicas, desiredReplicas], [1, 1]);
    assert.equal(currentMetrics?.[0]?.resource?.current, { averageUtilization: 50, averageValue: '50m' });
    assert.ok(lastScaleTime);
  }));

test('a new leader does not scale down before it has seen five minutes of low load', () =>
  withAutoscaler({}, async (cluster) => {
    let each = 90;
    cluster.usageOf = () => ({ cpu: `${each}m`, memory: '1Mi' });
    await cluster.clock.advance(40_000);
    const grown = cluster.deployment('web').spec?.replicas ?? 0;
    assert.ok(grown > 2);
    each = 5;
    cluster.changeLeader();
    await cluster.clock.advance(280_000);
    assert.is(cluster.deployment('web').spec?.replicas, grown);
    await cluster.clock.advance(60_000);
    assert.is(cluster.deployment('web').spec?.replicas, 1);
  }));

test('memory counts as a share of what is asked for, too', () => {
  const target = { type: 'Utilization', averageUtilization: 50 };
  return withAutoscaler({ metrics: [{ type: 'Resource', resource: { name: 'memory', target } }] }, async (cluster, is) => {
    cluster.usageOf = () => ({ cpu: '1m', memory: '48Mi' });
    await cluster.clock.advance(16_000);
    assert.is(cluster.deployment('web').spec?.replicas, 3);
    assert.is(is().status?.currentMetrics?.[0]?.resource?.current.averageUtilization, 75);
  });
});

test('a rollout under a steady load of memory brings no further pods', () =>
  withAutoscaler(
    { metrics: [{ type: 'Resource', resource: { name: 'memory', target: { type: 'AverageValue', averageValue: '50Mi' } } }] },
    async (cluster) => {
      cluster.usageOf = () => ({ cpu: '1m', memory: '42Mi' });
      await cluster.clock.advance(400_000);
      const sizes = new Set<number | undefined>();
      for (let release = 2; release < 6; release++) {
        await cluster.change('web', ({ spec }) =>
          Object.assign(spec?.template.spec?.containers[0] as object, { image: `web:${release}` }),
        );
        for (let step = 0; step < 20; step++) {
          await cluster.clock.advance(3_000);
          sizes.add(cluster.deployment('web').spec?.replicas);
        }
      }
      assert.equal([...sizes], [2]);
    },
  ));

const words: [why: string, spec: object, request: object | undefined, type: string, is: unknown[], event: [string, string]][] = [
  [
    'nothing is measured',
    {},
    undefined,
    'ScalingActive',
    [
      'False',
      'FailedGetResourceMetric',
      'the HPA was unable to compute the replica count: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API',
    ],
    [
      'FailedComputeMetricsReplicas',
      'invalid metrics (1 invalid out of 1), first error is: failed to get cpu resource metric value: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API',
    ],
  ],
  [
    'nobody knows the kind',
    { scaleTargetRef: { kind: 'Unknown', name: 'web' } },
    undefined,
    'AbleToScale',
    [
      'False',
      'FailedGetScale',
      'the HPA controller was unable to get the target\'s current scale: no matches for kind "Unknown" in group ""',
    ],
    ['FailedGetScale', 'no matches for kind "Unknown" in group ""'],
  ],
  [
    'nobody serves the metric',
    { metrics: [{ type: 'External', external: { metric: { name: 'jobs' }, target: { type: 'Value', value: '5' } } }] },
    undefined,
    'ScalingActive',
    [
      'False',
      'FailedGetExternalMetric',
      'the HPA was unable to compute the replica count: unable to get metric jobs: unable to fetch metrics from external metrics API: no external metrics API (external.metrics.k8s.io) registered',
    ],
    [
      'FailedGetExternalMetric',
      'unable to get metric jobs: unable to fetch metrics from external metrics API: no external metrics API (external.metrics.k8s.io) registered',
    ],
  ],
];
for (const [why, spec, , type, is, [reason, message]] of words) {
  test(`what is told when ${why}`, () =>
    withAutoscaler(spec, async (cluster, autoscaler) => {
      await cluster.clock.advance(16_000);
      assert.equal(conditionOf(autoscaler(), type), is);
      assert.ok(cluster.events(reason).includes(message), cluster.events(reason).join('\n'));
      assert.is(cluster.deployment('web').spec?.replicas, 2);
    }));
}

test('pods that ask for nothing have no share that could be measured', () =>
  withAutoscaler(
    {},
    async (cluster, is) => {
      cluster.usageOf = () => ({ cpu: '80m', memory: '1Mi' });
      await cluster.clock.advance(16_000);
      assert.match(
        String(conditionOf(is(), 'ScalingActive')[2]),
        /failed to get cpu utilization: missing request for cpu in container web of Pod web-/,
      );
    },
    { memory: '1Mi' },
  ));

test('a workload without replicas stays as it is, and two autoscalers do not share one', () =>
  withAutoscaler({}, async (cluster, is) => {
    cluster.usageOf = () => ({ cpu: '50m', memory: '1Mi' });
    const { spec } = is();
    await cluster.client.create(
      r.horizontalPodAutoscalers,
      { metadata: { name: 'other' }, spec: spec as never },
      { namespace: 'default' },
    );
    await cluster.clock.advance(31_000);
    assert.equal(conditionOf(is(), 'ScalingActive').slice(0, 2), ['False', 'AmbiguousSelector']);
    await cluster.client.delete(r.horizontalPodAutoscalers, 'other', { namespace: 'default' });
    await cluster.clock.advance(31_000);
    assert.equal(conditionOf(is(), 'ScalingActive').slice(0, 2), ['True', 'ValidMetricFound']);
    await cluster.change('web', (deployment) => Object.assign(deployment.spec as object, { replicas: 0 }));
    await cluster.clock.advance(31_000);
    assert.is(cluster.deployment('web').spec?.replicas, 0);
    assert.equal(conditionOf(is(), 'ScalingActive').slice(0, 2), ['False', 'ScalingDisabled']);
  }));

test('an autoscaler takes the last pod when no work is left, and brings pods back when there is some', () => {
  const target = { type: 'Value', value: '10' };
  const metrics = [{ type: 'External', external: { metric: { name: 'jobs' }, target } }];
  const behavior = { scaleDown: { stabilizationWindowSeconds: 0 } };
  return withAutoscaler({ metrics, behavior, minReplicas: 0 }, async (cluster, is) => {
    // The API gives autoscalers no generation.
    await cluster.client.put(r.horizontalPodAutoscalers, { ...is(), metadata: { ...is().metadata, generation: 3 } });
    let jobs = '0';
    cluster.extensionMetrics = () => ({ items: [{ value: jobs }] });
    await cluster.clock.advance(31_000);
    assert.is(cluster.deployment('web').spec?.replicas, 0);
    assert.equal(conditionOf(is(), 'ScaledToZero').slice(0, 2), ['True', 'ScaledToZero']);
    await cluster.clock.advance(31_000);
    assert.is(cluster.deployment('web').spec?.replicas, 0);
    assert.equal(conditionOf(is(), 'ScalingActive').slice(0, 2), ['True', 'ValidMetricFound']);
    jobs = '25';
    await cluster.clock.advance(16_000);
    assert.is(cluster.deployment('web').spec?.replicas, 3);
    assert.equal(conditionOf(is(), 'ScaledToZero').slice(0, 2), ['False', 'NotScaledToZero']);
    for (const condition of is().status?.conditions ?? []) assert.equal(condition, { ...condition, observedGeneration: 3 });
    // A user who scales to zero disables autoscaling.
    await cluster.change('web', (deployment) => Object.assign(deployment.spec as object, { replicas: 0 }));
    await cluster.clock.advance(61_000);
    assert.is(cluster.deployment('web').spec?.replicas, 0);
    assert.equal(conditionOf(is(), 'ScalingActive').slice(0, 2), ['False', 'ScalingDisabled']);
  });
});

test('metrics of others: of pods, of an object and from outside; the largest recommendation wins, and a missing metric forbids to shrink', () => {
  const metrics = [
    { type: 'Pods', pods: { metric: { name: 'hits' }, target: { type: 'AverageValue', averageValue: '10' } } },
    {
      type: 'Object',
      object: {
        describedObject: { apiVersion: 'v1', kind: 'Service', name: 'web' },
        metric: { name: 'open' },
        target: { type: 'Value', value: '100' },
      },
    },
    {
      type: 'External',
      external: {
        metric: { name: 'jobs', selector: { matchLabels: { queue: 'a' } } },
        target: { type: 'AverageValue', averageValue: '30' },
      },
    },
  ];
  return withAutoscaler({ metrics, behavior: { scaleDown: { stabilizationWindowSeconds: 0 } } }, async (cluster, is) => {
    const requested = new Set<string>();
    let jobs: { value: string }[] = [{ value: '100' }, { value: '20500m' }];
    cluster.extensionMetrics = ({ group, path }) => {
      requested.add(`${group}${path}`);
      if (group.startsWith('external')) return { items: jobs };
      if (path.includes('/services/')) return { items: [{ value: '90' }] };
      return { items: cluster.readyPods().map(({ metadata: { name } }) => ({ describedObject: { name }, value: '9500m' })) };
    };
    await cluster.clock.advance(16_000);
    assert.equal(
      [...requested],
      [
        'custom.metrics.k8s.io/namespaces/default/pods/*/hits?labelSelector=app%3Dweb',
        'custom.metrics.k8s.io/namespaces/default/services/web/open',
        'external.metrics.k8s.io/namespaces/default/jobs?labelSelector=queue%3Da',
      ],
    );
    assert.is(cluster.deployment('web').spec?.replicas, 5);
    const name =
      'external metric jobs(&LabelSelector{MatchLabels:map[string]string{queue: a,},MatchExpressions:[]LabelSelectorRequirement{},})';
    assert.equal(cluster.events('SuccessfulRescale'), [`New size: 5; reason: ${name} above target`]);
    assert.equal(
      is().status?.currentMetrics?.map(({ pods, object, external }) => (pods ?? object ?? external)?.current),
      [{ averageValue: '9500m' }, { value: '90' }, { averageValue: '24100m' }],
    );
    jobs = [];
    cluster.usageOf = () => undefined;
    await cluster.clock.advance(60_000);
    assert.is(cluster.deployment('web').spec?.replicas, 5);
  });
});

test('the load of one container, and a tolerance of its own', () => {
  const container = { name: 'cpu', container: 'web', target: { type: 'Utilization', averageUtilization: 50 } };
  const behavior = { scaleUp: { tolerance: '0.02' } };
  return withAutoscaler(
    { metrics: [{ type: 'ContainerResource', containerResource: container }], behavior },
    async (cluster, is) => {
      cluster.usageOf = () => ({ cpu: '51m', memory: '1Mi' });
      await cluster.clock.advance(400_000);
      assert.is(cluster.deployment('web').spec?.replicas, 2);
      cluster.usageOf = () => ({ cpu: '53m', memory: '1Mi' });
      await cluster.clock.advance(16_000);
      assert.is(cluster.deployment('web').spec?.replicas, 3);
      assert.is(is().status?.currentMetrics?.[0]?.containerResource?.current.averageUtilization, 53);
    },
  );
});

for (const apiVersion of [undefined, 'extensions/v1beta1']) {
  test(`a target with the apiVersion ${apiVersion} is scaled`, () =>
    withAutoscaler({ scaleTargetRef: { apiVersion, kind: 'Deployment', name: 'web' }, minReplicas: 3 }, async (cluster) => {
      await cluster.clock.until(() => cluster.deployment('web').spec?.replicas === 3, 'the minimum');
    }));
}

test.run();
