/** Controllers whose leader has lost its term, or whose caches are behind. */
import '../../simulator/kernel/index.ts';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { pods, replicaSets } from '../../../src/machinery/resources.ts';
import { containerSpec } from '../../simulator/agent/index.ts';
import { passes } from './passes.ts';
import { eventually, isolate, withCluster } from './story.ts';

test('a pod that the controllers of a former leader wanted to create is not created in the next term', () =>
  withCluster(3, async (cluster) => {
    const { state } = cluster;
    const former = cluster.leader!;
    const labels = { app: 'web' };
    const template = { metadata: { labels }, spec: { containers: [containerSpec()] } };
    const spec = { replicas: 1, selector: { matchLabels: labels }, template };
    const created: string[] = [];
    state.onChange(pods, ({ key, before }) => void (before || created.push(key)));
    // The followers have the ReplicaSet, but will not get the pod.
    let heal = () => {};
    state.onChange(replicaSets, ({ before }) => {
      if (!before) heal = isolate(cluster, former);
    });
    await cluster.client(former).create(replicaSets, { metadata: { name: 'web', namespace: 'default' }, spec });
    await eventually(cluster, () => created.length > 0);
    heal();
    await cluster.sleep(20_000);
    assert.is(created.length, 1);
  }));

test('a rollout does not delete pods that became ready while the leader stalled', () =>
  passes({
    seed: 2007049,
    nodes: 3,
    steps: [
      [0, 'main thread stall', 318558],
      [2466, 'roll', 41302],
    ],
  }));

test('a ReplicaSet that shrinks keeps a pod that has just become ready', () =>
  passes({
    seed: 7000332,
    nodes: 4,
    steps: [
      [0, 'roll', 279408],
      [620, 'partition', 514813],
    ],
  }));

test('a follower that lags behind a new quota admits no pod beyond it', () =>
  passes({
    seed: 5001008,
    nodes: 2,
    witness: true,
    steps: [
      [0, 'push manifests', 16639],
      [16022, 'push manifests', 74613],
      [16156, 'join', 444883],
      [16560, 'volume: move', 128582],
      [18591, 'loss and delay', 367131],
      [19971, 'exceed quota', 412480],
    ],
  }));

test('a Job gets no second pod for one whose creation timed out and then took effect', () =>
  passes({ seed: 6001993, nodes: 1, steps: [[0, 'main thread stall', 513095]] }));

test.run();
