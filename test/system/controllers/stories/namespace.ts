/** Random stories of Services, quotas and owners. */
import { type Family, podSteps } from './dice.ts';
import * as o from './objects.ts';

export const service: Family = async (story, dice) => {
  const { id } = story;
  const port = (index: number) => ({ name: `p${index}`, port: 80 + index, targetPort: dice.pick(8000, 'http', 'missing') });
  const pods = o.times(4, (index) => {
    const ports = dice.maybe([{ name: 'http', containerPort: dice.pick(81, 82) }], 0.8);
    return o.pod(id, `p${index}`, { hostname: dice.maybe(`h${index}`), subdomain: dice.maybe('web'), ports });
  });
  await story.create(o.node(id, 0, { labels: { [o.zone]: 'x' } }));
  await story.create(o.service({ clusterIP: dice.maybe('None'), ports: o.times(dice.int(1, 2), port) }), ...pods);
  await story.ready();

  const changes = [
    () => ({ ports: o.times(dice.int(1, 2), port) }),
    () => ({ publishNotReadyAddresses: dice.pick(true, false) }),
    () => ({ selector: dice.pick(null, { app: 'web' }, { app: 'other' }) }),
    () => ({ trafficDistribution: 'PreferClose' }),
  ];
  await dice.play(story, 8, ...podSteps(story, dice), ...changes.map((change) => () => story.change('Service', change())));
};

export const quota: Family = async (story, dice) => {
  const { id } = story;
  const scopes = dice.maybe([dice.pick('Terminating', 'NotTerminating', 'NotBestEffort')]);
  const unscoped = scopes ? {} : { 'count/pods': '5', 'requests.storage': '3Gi' };
  await story.create(o.node(id, 0), o.quota({ pods: `${dice.int(2, 4)}`, 'requests.cpu': '1500m', ...unscoped }, scopes));

  let count = 0;
  const addPod = () =>
    story.create(o.pod(id, `p${count++}`, { cpu: dice.pick('200m', '700m'), activeDeadlineSeconds: dice.maybe(9999) }));
  const addClaim = () => story.create(o.claim(id, `c${count++}`, dice.pick('1Gi', '1500Mi')));
  const endPod = () => story.pods(dice.pick(0, 'delete'), /./, dice.float());
  await dice.play(story, 12, addPod, addPod, addPod, addClaim, endPod, endPod, () => story.reap());
};

export const garbage: Family = async (story, dice) => {
  for (let index = 0; index < 6; index++) {
    const owners = o.times(index, (owner) => dice.maybe([`c${owner}`, dice.pick(true, false)], 0.45)).filter(Boolean);
    await story.create({
      kind: 'ConfigMap',
      metadata: { name: `c${index}`, finalizers: dice.maybe(['example.com/hold'], 0.25) },
      owners,
    });
  }
  await dice.play(story, 4, () =>
    story.delete('ConfigMap', `c${dice.int(0, 3)}`, dice.pick('Background', 'Foreground', 'Orphan')),
  );
};
