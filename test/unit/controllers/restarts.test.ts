/** Which template the pods of a stalled rollout get when they are all deleted. */
import * as assert from 'uvu/assert';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { timestamp } from '../../../src/machinery/values/timestamps.ts';
import { test } from '../../support/uvu.ts';
import { Cluster } from './cluster.ts';

const namespace = 'default';
const nodes = ['one', 'two', 'three'];
const labels = { app: 'db' };
const templateOf = (image: string) => ({ metadata: { labels }, spec: { containers: [{ name: 'db', image }] } });
const imageOf = ({ spec }: Pod) => spec?.containers[0]?.image;
const using = (cluster: Cluster, image: string) => cluster.pods().filter((pod) => imageOf(pod) === image);

/** Each pod is gone before the next is deleted, so the first could return too early. */
async function remove({ client, clock }: Cluster, pods: Pod[], gapMs = 300): Promise<void> {
  for (const { metadata } of pods) {
    await client.delete(r.pods, metadata.name, { namespace, gracePeriodSeconds: 0 });
    await clock.advance(gapMs);
  }
}

async function report({ client }: Cluster, pods: Pod[], status: object): Promise<void> {
  for (const { metadata } of pods)
    await client.patch(r.pods, metadata.name, 'merge', { status }, { namespace, subresource: 'status' });
}

async function reportNodes({ client, clock }: Cluster, status: string): Promise<void> {
  const patch = { status: { conditions: [{ type: 'Ready', status }] } };
  for (const name of nodes) await client.patch(r.nodes, name, 'merge', patch, { subresource: 'status' });
  await clock.advance(100);
}

type Disturb = (cluster: Cluster) => Promise<void>;

const restarts: Record<string, Disturb> = {
  'the new pod first': (cluster) => remove(cluster, [...using(cluster, 'new'), ...using(cluster, 'old')]),
  'the new pod last': (cluster) => remove(cluster, [...using(cluster, 'old'), ...using(cluster, 'new')]),
  async 'with a grace period'(cluster) {
    for (const { metadata } of cluster.pods()) await cluster.client.delete(r.pods, metadata.name, { namespace });
  },
};

const noRestarts: Record<string, Disturb> = {
  'some are deleted': (cluster) => remove(cluster, using(cluster, 'old')),
  'they are deleted one by one': (cluster) => remove(cluster, cluster.pods(), 5_000),
  'they fail': (cluster) => report(cluster, cluster.pods(), { phase: 'Failed' }),
  async 'they are evicted'(cluster) {
    const lastTransitionTime = timestamp(cluster.clock.wallMs());
    await report(cluster, cluster.pods(), { conditions: [{ type: 'DisruptionTarget', status: 'True', lastTransitionTime }] });
    await remove(cluster, cluster.pods());
  },
  async 'their nodes shut down'(cluster) {
    await reportNodes(cluster, 'False');
    await remove(cluster, cluster.pods());
    await reportNodes(cluster, 'True');
  },
  async 'the new image is missing'(cluster) {
    const containerStatuses = [{ name: 'db', state: { waiting: { reason: 'ImagePullBackOff' } } }];
    await report(cluster, using(cluster, 'new'), { containerStatuses });
    await remove(cluster, cluster.pods());
  },
};

const workloads: [title: string, resource: r.Resource, spec: object][] = [
  ['an ordered StatefulSet', r.statefulSets, { replicas: 3 }],
  ['a parallel StatefulSet', r.statefulSets, { replicas: 3, podManagementPolicy: 'Parallel' }],
  ['a DaemonSet', r.daemonSets, {}],
];

for (const [title, resource, more] of workloads) {
  async function podsAfter(disturb: Disturb): Promise<{ old: number; new: number }> {
    const cluster = await new Cluster().start();
    const { client, clock } = cluster;
    try {
      for (const name of nodes) await cluster.addNode(name);
      const spec = { ...more, selector: { matchLabels: labels }, template: templateOf('old') };
      await client.create(resource, { metadata: { name: 'db' }, spec } as never, { namespace });
      await clock.until(() => cluster.readyPods().length === 3, 'three pods');

      cluster.brokenImages.add('new');
      await client.patch(resource, 'db', 'merge', { spec: { template: templateOf('new') } }, { namespace });
      await clock.until(() => using(cluster, 'new')[0]?.status?.phase === 'Running', 'the trial');

      await disturb(cluster);
      await clock.advance(10_000);
      return { old: using(cluster, 'old').length, new: using(cluster, 'new').length };
    } finally {
      await cluster.stop();
    }
  }

  for (const [how, disturb] of Object.entries(restarts)) {
    test(`${title}: pods that are deleted together get the new template, ${how}`, async () => {
      const pods = await podsAfter(disturb);
      assert.is(pods.old, 0);
      // An ordered set waits for its first pod.
      assert.ok(pods.new > 0);
    });
  }
  for (const [when, disturb] of Object.entries(noRestarts)) {
    test(`${title}: pods keep their template if ${when}`, async () => {
      assert.equal(await podsAfter(disturb), { old: 2, new: 1 });
    });
  }
}

test.run();
