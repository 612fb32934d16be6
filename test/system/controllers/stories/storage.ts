/** Random stories of volumes. */
import { type Family, podSteps } from './dice.ts';
import * as o from './objects.ts';

export const binding: Family = async (story, dice) => {
  const { id } = story;
  const traits = () => ({
    accessModes: dice.pick(['ReadWriteOnce'], ['ReadWriteOnce'], ['ReadWriteMany'], ['ReadWriteOnce', 'ReadWriteMany']),
    storageClassName: dice.pick(id, id, id, `${id}-b`),
    volumeMode: dice.maybe('Block', 0.1),
  });
  const reservation = (index: number) => dice.maybe({ namespace: id, name: `c${index}` }, 0.3);
  await story.create(
    ...o.times(4, (index) => o.volume(id, `v${index}`, `${index + 1}Gi`, { ...traits(), claimRef: reservation(index) })),
  );

  for (let index = 0; index < 4; index++) {
    const spec = { ...traits(), volumeName: dice.maybe(`${id}-v${index}`, 0.3) };
    await dice.play(story, 1, () => story.create(o.claim(id, `c${index}`, `${dice.int(1, 3)}Gi`, spec)));
  }
  await story.delete('PersistentVolumeClaim', `c${dice.int(0, 3)}`);
  await story.delete('PersistentVolume', `${id}-v${dice.int(0, 3)}`);
};

/** A StatefulSet gets its volumes from a slow driver, while its PVCs grow and are deleted under a quota. */
export const provisioning: Family = async (story, dice) => {
  const { id } = story;
  const storageClass = o.storageClass(id, {
    volumeBindingMode: dice.pick('Immediate', 'WaitForFirstConsumer'),
    reclaimPolicy: dice.pick('Delete', 'Retain'),
    allowVolumeExpansion: dice.maybe(true, 0.7),
  });
  const spec = {
    replicas: 2,
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: o.claim(id, 'data', '1Gi').spec }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: dice.maybe('Delete'), whenScaled: dice.maybe('Delete') },
  };
  await story.create(o.node(id, 0), storageClass, o.quota({ 'requests.storage': '9Gi' }));
  await story.create(o.workload(id, 'StatefulSet', spec));
  await story.driver();
  await story.ready();

  const claim = () => `data-web-${dice.int(0, 1)}`;
  const driver = () => story.driver();
  const grow = () =>
    story.patch('PersistentVolumeClaim', claim(), {
      spec: { resources: { requests: { storage: dice.pick('2Gi', '3Gi', '20Gi') } } },
    });
  const scale = () => story.change('StatefulSet', { replicas: dice.int(0, 3) });
  const remove = () => story.delete('PersistentVolumeClaim', claim());
  await dice.play(story, 14, ...podSteps(story, dice), driver, driver, driver, grow, grow, scale, remove);
  await story.delete('StatefulSet', 'web');
  await story.reap();
  await story.driver();
};
