/** Random stories of workloads, together with the budgets, Services and autoscalers that watch them. */
import type { Story } from '../story.ts';
import { type Dice, type Family, podSteps, type Step } from './dice.ts';
import * as o from './objects.ts';

async function addWatchers(story: Story, dice: Dice): Promise<void> {
  const limit = { [dice.pick('minAvailable', 'maxUnavailable')]: dice.pick(0, 1, 2, '34%', '50%') };
  const budget = o.budget({ ...limit, unhealthyPodEvictionPolicy: dice.maybe('AlwaysAllow') });
  await story.create(...[dice.maybe(budget, 0.6), dice.maybe(o.service())].filter(Boolean));
}

/** Rollouts overlap with failures of pods and with `ownStep`. Then the workload is deleted. */
async function live(story: Story, dice: Dice, kind: string, ownStep: Step): Promise<void> {
  const roll = () => story.roll(kind, `v${dice.int(1, 4)}`);
  await dice.play(story, 12, ...podSteps(story, dice), roll, roll, ownStep, ownStep);
  await story.delete(kind, 'web', dice.pick('Background', 'Foreground', 'Orphan'));
  await story.reap();
}

export const deployment: Family = async (story, dice) => {
  const [maxSurge, maxUnavailable] = dice.pick([1, 0], [0, 1], ['25%', '25%'], [2, 1], ['100%', 0], [0, '50%']);
  const strategy = dice.maybe({ type: 'Recreate' }, 0.25) ?? { rollingUpdate: { maxSurge, maxUnavailable } };
  const spec = { replicas: dice.int(1, 4), strategy, revisionHistoryLimit: dice.maybe(dice.int(0, 1)) };
  await story.create(o.node(story.id, 0), o.workload(story.id, 'Deployment', spec));
  await addWatchers(story, dice);
  await story.ready();

  const change = () => dice.pick({ replicas: dice.int(0, 5) }, { replicas: dice.int(1, 5) }, { paused: dice.pick(true, false) });
  await live(story, dice, 'Deployment', () => story.change('Deployment', change()));
};

export const statefulset: Family = async (story, dice) => {
  const { id } = story;
  const rollingUpdate = { partition: dice.int(0, 2), maxUnavailable: dice.pick(1, 2, '50%') };
  const spec = {
    replicas: 3,
    podManagementPolicy: dice.maybe('Parallel'),
    ordinals: dice.maybe({ start: 2 }, 0.1),
    updateStrategy: dice.pick(undefined, { type: 'RollingUpdate' }, { type: 'OnDelete' }, { rollingUpdate }),
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: o.claim(id, 'data', '1Gi').spec }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: dice.maybe('Delete'), whenScaled: dice.maybe('Delete') },
  };
  await story.create(o.node(id, 0), o.workload(id, 'StatefulSet', spec, { nodeName: `${id}-n0` }));
  await addWatchers(story, dice);
  for (let round = 0; round < 3; round++) await story.ready();

  await live(story, dice, 'StatefulSet', () => story.change('StatefulSet', { replicas: dice.int(0, 4) }));
};

/** Kubernetes updates nodes in random order. So either all are updated at once, or the story does not tell them apart. */
export const daemonset: Family = async (story, dice) => {
  const { id } = story;
  const anonymous = dice.maybe('yes', 0.5);
  const atOnce = dice.pick({ maxUnavailable: '100%' }, { maxSurge: '100%', maxUnavailable: 0 });
  const rollingUpdate = anonymous ? { maxUnavailable: dice.pick(1, 2, '50%') } : atOnce;
  const updateStrategy = dice.maybe({ type: 'OnDelete' }, 0.15) ?? { rollingUpdate };
  await story.create(...o.nodes(id, 3));
  await story.create(o.workload(id, 'DaemonSet', { updateStrategy }, { labels: { anonymous } }));
  await story.ready();

  const taint = () => {
    const taints = dice.pick(null, [{ key: 'special', effect: 'NoSchedule' }]);
    return story.patch('Node', `${id}-n${dice.int(0, 2)}`, { spec: { taints } });
  };
  await live(story, dice, 'DaemonSet', anonymous ? () => story.reap() : taint);
};

export const job: Family = async (story, dice) => {
  const completionMode = dice.maybe('Indexed', 0.5);
  const backoffLimitPerIndex = completionMode && dice.maybe(dice.int(0, 1), 0.5);
  const action = dice.pick('FailJob', 'Ignore', backoffLimitPerIndex === undefined ? 'Count' : 'FailIndex');
  const rules = [
    { action, onExitCodes: { operator: dice.pick('In', 'NotIn'), values: [42] } },
    { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
  ];
  const spec = {
    completionMode,
    backoffLimitPerIndex,
    parallelism: dice.int(1, 3),
    backoffLimit: dice.maybe(dice.int(0, 2), 0.6),
    completions: dice.maybe(dice.int(2, 4), completionMode ? 1 : 0.7),
    podFailurePolicy: dice.maybe({ rules }),
    podReplacementPolicy: dice.maybe('Failed', 0.2),
    successPolicy: completionMode && dice.maybe({ rules: [dice.pick({ succeededCount: 2 }, { succeededIndexes: '0' })] }, 0.3),
  };
  await story.create(o.node(story.id, 0), o.job(story.id, spec));
  await story.ready();

  const calm = [
    () => story.ready(),
    () => story.reap(),
    () => story.pods(0, /./, dice.float()),
    () => story.change('Job', dice.pick({ suspend: true }, { suspend: false }, { parallelism: 3 })),
  ];
  for (const backoffSeconds of [10, 20]) {
    await dice.play(story, 2, ...calm);
    await dice.play(story, 1, () => story.pods(dice.pick(1, 42, 'evict', 'delete'), /./, dice.float()));
    await story.reap();
    await story.wait(backoffSeconds);
  }
  await dice.play(story, 1, ...calm);
  await story.delete('Job', 'web', dice.pick('Background', 'Foreground'));
  await story.reap();
};

const dayMs = 86_400_000;

/** Makes a run due. The name of its Job tells the schedule's latest time. */
export async function missSchedule(story: Story, schedule: string, timeZone: string | undefined, days: number): Promise<void> {
  const jobTemplate = { spec: o.job(story.id, { parallelism: 0 }).spec };
  const lastScheduleTime = `${new Date(Date.now() - days * dayMs).toISOString().slice(0, 10)}T00:00:00Z`;
  await story.create(o.object('CronJob', 'web', { schedule, timeZone, suspend: true, jobTemplate }));
  await story.patch('CronJob', 'web/status', { status: { lastScheduleTime } });
  await story.change('CronJob', { suspend: false });
}

export const cronjob: Family = (story, dice) => {
  const field = (min: number, max: number) => {
    const value = dice.int(min, max);
    const stepped = [`*/${dice.int(1, max + 1)}`, `${value}/${dice.int(1, 5)}`, `${min}-${max}/2`];
    return dice.pick('*', '*', '?', `${value}`, `${min}-${value}`, `${min},${value}`, ...stepped);
  };
  const month = dice.pick('*', '*', field(1, 12), 'jan-DEC');
  const weekday = dice.pick(field(0, 6), field(0, 6), 'MON-fri', 'sun', 'SUN-TUE', 'sat,sun');
  const schedule = [dice.int(0, 59), dice.int(0, 23), field(1, 31), month, weekday].join(' ');
  // Further back than a day, Kubernetes estimates the latest time and can miss it.
  return missSchedule(story, schedule, dice.pick('Etc/UTC', 'Europe/Berlin', 'Asia/Kathmandu', 'America/New_York'), 1);
};

export const autoscaler: Family = async (story, dice) => {
  const metric = { name: 'load' };
  const average = { type: 'AverageValue', averageValue: '100m' };
  const metrics = dice.pick(
    { type: 'Resource', resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: dice.pick(80, 100) } } },
    { type: 'ContainerResource', containerResource: { name: 'cpu', container: 'main', target: average } },
    { type: 'Pods', pods: { metric, target: average } },
    { type: 'External', external: { metric, target: average } },
  );
  // The two look at different times, so only limits that outlast the story or end at once give one result.
  const scaleDown = dice.pick({ stabilizationWindowSeconds: 0 }, { stabilizationWindowSeconds: 0 }, { selectPolicy: 'Disabled' });
  const scaleUp = dice.maybe({ tolerance: '0.3' }, 0.2);
  const spec = { minReplicas: dice.int(1, 2), maxReplicas: dice.int(3, 5), metrics: [metrics], behavior: { scaleUp, scaleDown } };
  const kind = dice.pick('Deployment', 'StatefulSet');
  const parallel = kind === 'StatefulSet' ? { podManagementPolicy: 'Parallel' } : {};
  await story.create(o.node(story.id, 0), o.workload(story.id, kind, { replicas: 2, ...parallel }));
  // A story ends before a young pod's five minutes of start-up do.
  await story.timing({ uptimeSeconds: dice.pick(3_600, 3_600, 0), windowSeconds: dice.pick(0, 0, 3_000) });
  await story.ready();
  await story.load(200);
  await story.create(o.autoscaler(kind, spec));
  await story.wait(15);

  for (let round = 0; round < 3; round++) {
    await story.load(dice.maybe(dice.pick(30, 150, 260, 380, 900), 0.9));
    await dice.play(
      story,
      2,
      () => story.ready(),
      () => story.reap(),
      () => story.pods(dice.pick('unready', 'restarted'), /./, dice.float()),
    );
    await story.wait(15);
  }
};
