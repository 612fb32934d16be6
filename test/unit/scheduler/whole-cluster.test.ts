/** The scheduler against the real API: priority classes, nominated nodes, conditions and inter-pod rules. */

import * as assert from 'uvu/assert';
import { parseConfig } from '../../../src/config/linux/load.ts';
import type { Pod, PodSpec } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { isReady } from '../controllers/cluster.ts';
import { withWholeCluster } from '../controllers/whole-cluster.ts';

const podOf = (name: string, cpu: string, more: Partial<PodSpec> = {}) => ({
  metadata: { name, namespace: 'default', labels: { app: 'web' } },
  spec: { containers: [{ name: 'c', image: 'web:1', resources: { requests: { cpu } } }], ...more } as PodSpec,
});

test('a pod of a higher class preempts another; anti-affine replicas wait for a node', () =>
  withWholeCluster(async ({ client, clock, pods, addNode }) => {
    const pod = (name: string): Pod | undefined => pods.get('default', name);
    const scheduled = (name: string) => pod(name)?.status?.conditions?.find(({ type }) => type === 'PodScheduled');
    const nodes = ['one', 'two', 'three'];
    const add = (added: ReturnType<typeof podOf>) => client.create(r.pods, added, { namespace: 'default' });
    await client.create(r.priorityClasses, { metadata: { name: 'high' }, value: 1_000 });
    for (const name of nodes) await add(podOf(`low-${name}`, '3'));
    const low = () => nodes.map((name) => pod(`low-${name}`));
    await clock.until(() => low().every((each) => each?.status?.phase === 'Running'), 'one runs on each node');
    await add(podOf('urgent', '3', { priorityClassName: 'high' }));
    await clock.until(() => pod('urgent')?.status?.nominatedNodeName !== undefined, 'space is made');
    assert.match(
      scheduled('urgent')?.message ?? '',
      /^0\/3 nodes are available: 3 Insufficient cpu\. preemption: found a potential placement/,
    );
    await clock.until(() => pod('urgent')?.spec?.nodeName !== undefined, 'and taken');
    assert.is(low().filter((each) => each !== undefined).length, 2);

    const topology = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'web' } } };
    const apart = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [topology] } };
    await add(podOf('apart', '100m', { affinity: apart }));
    const message =
      "0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules. " +
      'preemption: 0/3 nodes are available: 3 No preemption victims found for incoming pod.';
    await clock.until(() => scheduled('apart')?.message === message, 'it says why it waits');
    await addNode('four');
    await clock.until(() => pod('apart')?.spec?.nodeName === 'four', 'the new node takes it');
  }));

test('a pod whose nominated node is cordoned preempts elsewhere, without waiting for its first victim', () =>
  withWholeCluster(async ({ client, clock, pods }) => {
    const nominated = () => pods.get('default', 'urgent')?.status?.nominatedNodeName;
    await client.create(r.priorityClasses, { metadata: { name: 'high' }, value: 1_000 });
    for (const nodeName of ['one', 'two', 'three']) {
      const pod = podOf(`low-${nodeName}`, '3', { nodeName });
      await client.create(
        r.pods,
        { ...pod, metadata: { ...pod.metadata, finalizers: ['example.com/slow'] } },
        { namespace: 'default' },
      );
    }
    await client.create(r.pods, podOf('urgent', '3', { priorityClassName: 'high' }), { namespace: 'default' });
    await clock.advance(30_000);
    const first = nominated();
    assert.ok(first);

    await client.patch(r.nodes, first, 'merge', { spec: { unschedulable: true } });
    await clock.advance(15_000);
    assert.ok(nominated());
    assert.is.not(nominated(), first);
  }));

test('after a node has returned, pods move there one at a time, as their budget allows', () =>
  withWholeCluster(
    async ({ client, clock, pods }) => {
      const cordon = (unschedulable: boolean) => client.patch(r.nodes, 'three', 'merge', { spec: { unschedulable } });
      await cordon(true);
      const labels = { app: 'web' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'web:1' }] } };
      const spec = { replicas: 6, selector: { matchLabels: labels }, template };
      await client.create(r.deployments, { metadata: { name: 'web' }, spec } as never, { namespace: 'default' });
      const budget = { metadata: { name: 'web' }, spec: { selector: { matchLabels: labels }, minAvailable: 5 } };
      await client.create(r.podDisruptionBudgets, budget as never, { namespace: 'default' });
      const on = (node: string) => pods.list('default').filter((pod) => pod.spec?.nodeName === node && isReady(pod)).length;
      await clock.until(() => on('one') + on('two') === 6, 'all run on two nodes');
      let fewest = 6;
      pods.onChange(() => {
        fewest = Math.min(fewest, pods.list('default').filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp).length);
      });
      await cordon(false);
      await clock.until(() => on('one') === 2 && on('two') === 2 && on('three') === 2, 'two on each');
      assert.is(fewest, 5);
      await clock.advance(1_000);
      const { items } = await client.list(r.events, { namespace: 'default' });
      const eventMessages = items.filter(({ reason }) => reason === 'Rebalanced').map(({ message }) => message);
      const gain = /^Evicted to rebalance onto node three: node (one|two) runs 3 pods of the same controller, node three runs 0$/;
      assert.ok(eventMessages.length === 2 && eventMessages.some((message) => gain.test(message ?? '')), eventMessages.join());
    },
    9,
    { defaultSpread: [], rebalancing: { enabled: true, pauseSeconds: 10 } },
  ));

test('after all nodes were drained in turn, pods move to the last one', () =>
  withWholeCluster(
    async ({ client, clock, pods }) => {
      const labels = { app: 'web' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'web:1' }] } };
      const spec = { replicas: 6, selector: { matchLabels: labels }, template };
      await client.create(r.deployments, { metadata: { name: 'web' }, spec } as never, { namespace: 'default' });
      const on = (node: string) => pods.list('default').filter((pod) => pod.spec?.nodeName === node);
      const allRun = () => pods.list('default').filter(isReady).length === 6;
      await clock.until(allRun, 'all run');

      for (const node of ['three', 'one', 'two', 'three']) {
        await client.patch(r.nodes, node, 'merge', { spec: { unschedulable: true } });
        for (const { metadata } of on(node)) await client.delete(r.pods, metadata.name, { namespace: 'default' });
        await clock.until(() => on(node).length === 0 && allRun(), `${node} is drained`);
        await client.patch(r.nodes, node, 'merge', { spec: { unschedulable: false } });
      }

      await clock.advance(300_000);
      assert.equal([on('one').length, on('two').length, on('three').length], [2, 2, 2]);
    },
    9,
    { defaultSpread: [], rebalancing: { enabled: true, pauseSeconds: 30 } },
  ));

test('nothing is moved to a node that has joined unless that is configured', () =>
  withWholeCluster(
    async ({ client, clock, pods }) => {
      await client.patch(r.nodes, 'three', 'merge', { spec: { unschedulable: true } });
      const labels = { app: 'web' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'web:1' }] } };
      const spec = { replicas: 6, selector: { matchLabels: labels }, template };
      await client.create(r.deployments, { metadata: { name: 'web' }, spec } as never, { namespace: 'default' });
      await clock.until(() => pods.list('default').filter(isReady).length === 6, 'all run on two nodes');
      const before = pods.list('default').map(({ metadata }) => metadata.uid);
      await client.patch(r.nodes, 'three', 'merge', { spec: { unschedulable: false } });
      await clock.advance(300_000);
      assert.equal(
        pods.list('default').map(({ metadata }) => metadata.uid),
        before,
      );
    },
    9,
    parseConfig('', 'test').scheduler,
  ));

test('the cluster’s default spread applies to the pods of controllers that set none, and to no others', () => {
  const zone = 'topology.kubernetes.io/zone';
  const defaultSpread = [{ maxSkew: 1, topologyKey: zone, whenUnsatisfiable: 'DoNotSchedule' as const }];
  return withWholeCluster(
    async ({ client, clock, pods }) => {
      const zones = { one: 'a', two: 'a', three: 'b' };
      for (const [name, of] of Object.entries(zones)) {
        await client.patch(r.nodes, name, 'merge', { metadata: { labels: { [zone]: of } } });
      }
      const deploy = (name: string, more: Partial<PodSpec> = {}) => {
        const labels = { app: name };
        const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'web:1' }], ...more } };
        const spec = { replicas: 4, selector: { matchLabels: labels }, template };
        return client.create(r.deployments, { metadata: { name }, spec } as never, { namespace: 'default' });
      };
      const of = (app: string) => pods.list('default').filter(({ metadata }) => metadata.labels?.app === app);
      const placed = (app: string) => of(app).filter(({ spec }) => spec?.nodeName !== undefined);
      await deploy('silent');
      await clock.until(() => placed('silent').length === 4, 'all have a node');
      assert.is(placed('silent').filter(({ spec }) => spec?.nodeName === 'three').length, 2, 'half of them in zone b');

      await client.patch(r.nodes, 'three', 'merge', { spec: { unschedulable: true } });
      const own = { maxSkew: 1, topologyKey: zone, whenUnsatisfiable: 'ScheduleAnyway' as const };
      await deploy('bound');
      await deploy('free', { topologySpreadConstraints: [{ ...own, labelSelector: { matchLabels: { app: 'free' } } }] });
      await client.create(r.pods, podOf('alone', '100m'), { namespace: 'default' });
      await clock.until(() => placed('free').length === 4 && placed('web').length === 1, 'who is not bound goes to zone a');
      assert.is(placed('bound').length, 1, 'a second one in zone a would be one too many');
      const waits = of('bound').find(({ spec }) => spec?.nodeName === undefined);
      const { message } = waits?.status?.conditions?.find(({ type }) => type === 'PodScheduled') ?? {};
      const why = "1 node(s) were unschedulable, 2 node(s) didn't match pod topology spread constraints";
      assert.ok(message?.startsWith(`0/3 nodes are available: ${why}.`), message);
    },
    9,
    { defaultSpread, rebalancing: { enabled: false, pauseSeconds: 1 } },
  );
});

test.run();
