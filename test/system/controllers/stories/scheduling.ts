/** Random stories of placing and evicting pods. Scores differ on purpose, so each pod here has one right node. */
import type { Json } from '../../differential/servers.ts';
import { type Dice, type Family, podSteps } from './dice.ts';
import * as o from './objects.ts';

/** Topology keys include the story's ID, or the nodes of other stories would count as domains. */
function placementRules(id: string, dice: Dice): Json {
  const zone = `${id}/zone`;
  const host = `${id}/host`;
  const term = () => {
    const matchExpressions = [{ key: 'app', operator: dice.pick('In', 'NotIn'), values: ['a', 'c'] }];
    const labelSelector = dice.pick(o.selector('a'), o.selector('b'), { matchExpressions });
    return { topologyKey: dice.pick(zone, o.host), labelSelector, matchLabelKeys: dice.maybe(['version'], 0.2) };
  };
  const spread = (topologyKey: string) => ({
    ...term(),
    topologyKey,
    maxSkew: dice.pick(1, 1, 2),
    whenUnsatisfiable: 'DoNotSchedule',
    minDomains: dice.maybe(3, 0.2),
    nodeTaintsPolicy: dice.maybe('Honor'),
    nodeAffinityPolicy: dice.maybe('Ignore'),
  });
  const bySize = { key: 'size', operator: dice.pick('Gt', 'Lt', 'NotIn'), values: ['2'] };
  const expression = dice.pick(bySize, { key: zone, operator: dice.pick('Exists', 'DoesNotExist') });
  const port = { containerPort: 80, hostPort: 8111, protocol: dice.pick('TCP', 'UDP'), hostIP: dice.maybe('192.0.2.7') };

  return {
    app: dice.pick('a', 'b', 'c'),
    labels: { version: dice.pick('v1', 'v2') },
    cpu: dice.pick('100m', '500m', '1500m'),
    ports: dice.maybe([port], 0.2),
    tolerations: dice.maybe([dice.pick({ operator: 'Exists' }, { key: 'special', value: dice.pick('x', 'y') })]),
    topologySpreadConstraints: dice.maybe(dice.pick([zone], [host], [zone, host]).map(spread), 0.5),
    affinity: {
      nodeAffinity: dice.maybe(o.required({ nodeSelectorTerms: [{ matchExpressions: [expression] }] }), 0.2),
      podAffinity: dice.maybe(o.required(o.times(dice.int(1, 2), term)), 0.2),
      podAntiAffinity: dice.maybe(o.required([term()]), 0.2),
    },
  };
}

function variedNodes(id: string, dice: Dice, count: number): Json[] {
  return o.times(count, (index) => {
    const zone = dice.maybe(dice.pick('x', 'y', 'z'), 0.9);
    const labels = { [`${id}/zone`]: zone, [`${id}/host`]: `n${index}`, size: `${dice.int(1, 4)}` };
    return o.node(id, index, { labels, taints: dice.maybe([{ key: 'special', value: 'x', effect: 'NoSchedule' }], 0.15) });
  });
}

export const feasibility: Family = async (story, dice) => {
  const { id } = story;
  const placed = (index: number) => o.pod(id, `p${index}`, { ...placementRules(id, dice), nodeName: `${id}-n${dice.int(0, 3)}` });
  await story.create(...variedNodes(id, dice, 4));
  await story.create(...o.times(dice.int(2, 7), placed));
  await dice.play(story, 1, () => story.pods('delete', /./, dice.float()));

  for (let index = 0; index < 3; index++) await story.feasible(o.pod(id, `try${index}`, placementRules(id, dice)));
};

/** Distinct priorities leave one right answer. Each node is too full for the new pod. */
export const preemption: Family = async (story, dice) => {
  const { id } = story;
  const shuffled = o.times(9, (index) => ({ value: index + 1, rank: dice.float() })).sort((a, b) => a.rank - b.rank);
  const placed = shuffled.map(({ value }, index) => {
    const options = { app: dice.pick('a', 'b', 'web'), cpu: dice.pick('1100m', '1300m'), nodeName: `${id}-n${index % 3}` };
    return o.pod(id, `p${value}`, { ...options, priorityClassName: `${id}-p${value}` });
  });
  await story.create(...variedNodes(id, dice, 3), ...o.times(10, (index) => o.priority(id, index + 1)));
  await story.create(...placed, o.budget({ minAvailable: dice.int(0, 3) }));
  await story.pods('ready', /./);

  const options = { labels: { located: 'yes' }, cpu: dice.pick('1', '2', '3'), priorityClassName: `${id}-p${dice.int(5, 10)}` };
  await story.create(o.pod(id, 'new', { ...placementRules(id, dice), ...options }));
  await dice.play(story, 1, () => story.reap());
};

/** Nodes are drained and tainted under a workload with a budget, a DaemonSet and bare pods. One node at a time takes new pods. */
export const taints: Family = async (story, dice) => {
  const { id } = story;
  const options = (app: string) => {
    // Successors of pods with a short toleration would be placed and evicted without end.
    const tolerationSeconds = app === 'bare' ? dice.pick(undefined, 0, 4) : dice.pick(undefined, 3600);
    const toleration = {
      key: 'special',
      operator: 'Exists',
      effect: 'NoExecute',
      tolerationSeconds,
    };
    return { app, labels: { located: 'yes' }, tolerations: dice.maybe([toleration]) };
  };
  const bare = o.times(2, (index) => o.pod(id, `p${index}`, { ...options('bare'), nodeName: `${id}-n${index}` }));
  const daemonSet = o.workload(id, 'DaemonSet', { selector: o.selector('daemon') }, options('daemon'));
  const workload = o.workload(id, dice.pick('Deployment', 'StatefulSet'), { replicas: 2 }, options('web'));
  await story.create(o.node(id, 0), o.node(id, 1, { unschedulable: true }));
  await story.create(...bare, daemonSet, workload, o.budget({ maxUnavailable: 1 }));
  await story.ready();
  await story.ready();

  let open = 0;
  const cordon = async () => {
    await story.patch('Node', `${id}-n${open}`, { spec: { unschedulable: true } });
    open = 1 - open;
    await story.patch('Node', `${id}-n${open}`, { spec: { unschedulable: false } });
  };
  const drain = () => story.pods('evict', new RegExp(`^web.*@${id}-n${1 - open}`));
  const taint = async () => {
    const index = dice.int(0, 1);
    const cordoned = index === open ? [] : [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }];
    const special = dice.maybe([{ key: 'special', effect: 'NoExecute' }], 0.7) ?? [];
    await story.patch('Node', `${id}-n${index}`, { spec: { taints: [...cordoned, ...special] } });
    await story.wait(4);
  };
  await dice.play(story, 10, ...podSteps(story, dice), cordon, drain, drain, taint, taint, taint);
};
