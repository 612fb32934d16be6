/** Stories that aim at one case. A number in a name is an issue or pull request of kubernetes/kubernetes. */
import type { Json } from '../../differential/servers.ts';
import type { Timing } from '../stage.ts';
import type { Story } from '../story.ts';
import * as o from './objects.ts';
import { missSchedule } from './workloads.ts';

type Tell = (story: Story) => Promise<void>;

async function start(story: Story, nodes: number, kind: string, spec?: Json, options?: Json): Promise<void> {
  await story.create(...o.nodes(story.id, nodes));
  await story.create(o.workload(story.id, kind, spec, options));
}

async function advance(story: Story, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await story.reap();
    await story.ready();
  }
}

async function healthySet(story: Story, spec?: Json): Promise<void> {
  await start(story, 1, 'StatefulSet', { replicas: 3, ...spec });
  await advance(story, 3);
}

async function stalledSet(story: Story, spec?: Json): Promise<void> {
  await healthySet(story, spec);
  await story.roll('StatefulSet', 'v2');
  await story.reap();
  await story.pods('unready', /v2/);
}

async function runningJob(story: Story, spec: Json): Promise<void> {
  await story.create(o.node(story.id, 0), o.job(story.id, spec));
  await story.ready();
}

/** Two pods with an autoscaler are overloaded after `change`. */
const overloaded =
  (timing: Partial<Timing>, change: Tell): Tell =>
  async (story) => {
    await start(story, 1, 'Deployment', { replicas: 2 });
    await story.timing(timing);
    await change(story);
    await story.load(300);
    const cpu = { name: 'cpu', target: { type: 'Utilization', averageUtilization: 100 } };
    await story.create(o.autoscaler('Deployment', { maxReplicas: 4, metrics: [{ type: 'Resource', resource: cpu }] }));
    await story.wait(15);
  };

async function restartAll(story: Story): Promise<void> {
  await story.ready();
  await story.pods('restarted');
}

const surge = (maxSurge: number | string) => ({ updateStrategy: { rollingUpdate: { maxSurge, maxUnavailable: 0 } } });
const perIndex = { completionMode: 'Indexed', completions: 2, parallelism: 2, backoffLimitPerIndex: 1 };

const schedules = ['*/90 * * * *', '0 */48 * * *', '0 0 */60 * *', '0 0 1-31 * 1', '@weekly', '0 3, * * *'];

export const aimedStories: Record<string, Tell> = {
  'autoscaler-restarted-pods': overloaded({}, restartAll),
  'autoscaler-recovered-pods': overloaded({ windowSeconds: 3_000 }, (story) => restartAll(story).then(() => story.ready())),
  'autoscaler-never-ready-pods': overloaded({}, (story) => story.pods('stuck')),
  'autoscaler-young-restarted-pods': overloaded({ uptimeSeconds: 60 }, restartAll),
  'autoscaler-young-ready-pods': overloaded({ uptimeSeconds: 60, windowSeconds: 3_000 }, (story) => story.ready()),
  async 'deployment-deadline'(story) {
    await start(story, 1, 'Deployment', { replicas: 2, progressDeadlineSeconds: 15 });
    await story.ready();
    await story.roll('Deployment', 'v2');
    await story.wait(18);
    await story.roll('Deployment', 'v1');
    await story.reap();
  },
  async 'deployment-min-ready'(story) {
    await start(story, 1, 'Deployment', { replicas: 1, minReadySeconds: 8 });
    await story.ready();
    await story.wait(9);
    await story.roll('Deployment', 'v2');
    await story.ready();
    await story.wait(9);
  },
  async 'deployment-over-quota'(story) {
    await story.create(o.quota({ pods: '2' }));
    await start(story, 1, 'Deployment', { replicas: 2 });
    await story.ready();
    await story.roll('Deployment', 'v2');
    await story.roll('Deployment', 'v1');
  },
  async 'statefulset-parallel-unready-in-stalled-rollout'(story) {
    await stalledSet(story, { podManagementPolicy: 'Parallel' });
    await story.pods('unready', /v1/);
    await story.reap();
  },
  async 'statefulset-evicted-in-stalled-rollout'(story) {
    await stalledSet(story, { updateStrategy: { type: 'RollingUpdate' } });
    await story.pods('evict', /web-0/);
    await story.reap();
  },
  async 'statefulset-deleted-in-stalled-rollout'(story) {
    await stalledSet(story);
    await story.pods('delete', /web-0/);
    await story.reap();
  },
  async 'statefulset-deleted-together'(story) {
    await stalledSet(story, { podManagementPolicy: 'Parallel' });
    await story.deleteAllPods();
    await story.reap();
  },
  async 'statefulset-repaired-67250'(story) {
    await stalledSet(story);
    await story.roll('StatefulSet', 'v3');
    await advance(story, 3);
  },
  async 'statefulset-percentage'(story) {
    await healthySet(story, { updateStrategy: { rollingUpdate: { maxUnavailable: '50%' } } });
    await story.roll('StatefulSet', 'v2');
  },
  async 'statefulset-orphaned-and-adopted'(story) {
    await healthySet(story);
    await story.delete('StatefulSet', 'web', 'Orphan');
    await story.create(o.workload(story.id, 'StatefulSet', { replicas: 3 }));
  },
  async 'daemonset-surge-status'(story) {
    await start(story, 2, 'DaemonSet', surge('100%'));
    await story.ready();
    await story.roll('DaemonSet', 'v2');
    await story.pods('unready', /v2/);
  },
  async 'daemonset-surge-repair-96441'(story) {
    await start(story, 3, 'DaemonSet', surge(1), { cpu: '3' });
    await story.pods('unready');
    await story.roll('DaemonSet', 'v2');
    await advance(story, 1);
  },
  async 'daemonset-terminating-on-tainted-node'(story) {
    await start(story, 2, 'DaemonSet');
    await story.ready();
    await story.pods('delete', /-n1 /);
    await story.patch('Node', `${story.id}-n1`, { spec: { taints: [{ key: 'special', effect: 'NoSchedule' }] } });
    await story.roll('DaemonSet', 'v2');
  },
  async 'daemonset-finalizer-118587'(story) {
    await start(story, 1, 'DaemonSet', {}, { finalizers: ['example.com/hold'] });
    await story.ready();
    await story.pods(1);
    await story.reap();
  },
  async 'job-per-index-in-foreground'(story) {
    await runningJob(story, perIndex);
    await story.delete('Job', 'web', 'Foreground');
    await story.reap();
  },
  async 'job-backoff-limit-109485'(story) {
    await runningJob(story, { completions: 3, parallelism: 3, backoffLimit: 0, ttlSecondsAfterFinished: 0 });
    await story.pods(1, /./, 0);
    await story.reap();
  },
  async 'job-deadline'(story) {
    await runningJob(story, { activeDeadlineSeconds: 10 });
    await story.wait(10);
    await story.reap();
  },
  async 'budget-unready-103970'(story) {
    await healthySet(story);
    await story.create(o.budget({ maxUnavailable: 1 }));
    await story.pods('unready', /web-2/);
    await story.pods('evict');
  },
  async 'budget-unmanaged-103414'(story) {
    await start(story, 1, 'Deployment', { replicas: 2 });
    await story.create(o.pod(story.id, 'bare'), o.budget({ maxUnavailable: 1 }));
    await story.ready();
  },
  async 'volume-reserved-and-named'(story) {
    const { id } = story;
    await story.create(o.volume(id, 'v', '1Gi', { storageClassName: '', claimRef: { namespace: id, name: 'c' } }));
    await story.create(o.claim(id, 'c', '1Gi', { volumeName: `${id}-v` }));
  },
  async 'volume-of-finished-pod'(story) {
    const { id } = story;
    await story.create(o.node(id, 0), o.volume(id, 'v', '1Gi'), o.claim(id, 'c', '1Gi'));
    await story.create(o.pod(id, 'p', o.mounting('c')));
    await story.pods(0);
    await story.delete('PersistentVolumeClaim', 'c');
  },
  async 'volume-zone-label'(story) {
    const { id } = story;
    await story.create(...['x', 'y'].map((name, index) => o.node(id, index, { labels: { [o.zone]: name } })));
    await story.create(o.volume(id, 'v', '1Gi'), o.claim(id, 'c', '1Gi'));
    await story.patch('PersistentVolume', `${id}-v`, { metadata: { labels: { [o.zone]: 'x' } } });
    await story.feasible(o.pod(id, 'p', o.mounting('c')));
  },
  async 'preemption-in-a-zone'(story) {
    const { id } = story;
    const affinity = { podAntiAffinity: o.required([{ topologyKey: o.zone, labelSelector: o.selector() }]) };
    await story.create(...o.nodes(id, 2, { labels: { [o.zone]: 'x' } }), o.priority(id, 9));
    await story.create(o.workload(id, 'Deployment', { replicas: 1 }));
    await story.ready();
    await story.create(o.pod(id, 'new', { app: 'new', priorityClassName: `${id}-p9`, affinity }));
    await advance(story, 4);
  },
  async 'preemption-nominated-node-cordoned-92600'(story) {
    const { id } = story;
    const large = (name: string, priority: number, options: Json) =>
      o.pod(id, name, { cpu: '3', priorityClassName: `${id}-p${priority}`, ...options });
    await story.create(...o.nodes(id, 2), ...[1, 2, 9].map((value) => o.priority(id, value)));
    await story.create(...o.times(2, (index) => large(`p${index}`, index + 1, { nodeName: `${id}-n${index}` })));
    await story.ready();
    await story.create(large('new', 9, { labels: { located: 'yes' } }));
    await story.patch('Node', `${id}-n0`, { spec: { unschedulable: true } });
    await advance(story, 2);
  },
  // Its gaps differ, so on some dates Kubernetes' estimate would miss the latest time of a longer period.
  'cronjob 0 0 */2 * 1': (story) => missSchedule(story, '0 0 */2 * 1', undefined, 2),
  ...Object.fromEntries(
    schedules.map((text): [string, Tell] => [`cronjob ${text}`, (story) => missSchedule(story, text, undefined, 40)]),
  ),
};
